//! Upgrading a cluster one node at a time, while its services run.
//!
//! Whenever a node joins, all introduce themselves: their release, the message [formats](Release::formats) that they
//! speak, and the features of their program. Introductions travel in the total order like all messages, so every member
//! comes to the same answer at the same point.
//!
//! 1. Each node is stopped, gets the new release, and is started again. Members use the oldest format meanwhile, and
//!    each node can go back.
//! 2. When [`Node::upgrade`](super::Node::upgrade) shows that all nodes run the new release, an administrator confirms
//!    the upgrade: [`Node::confirm_upgrade`](super::Node::confirm_upgrade).
//! 3. From then on members use the newer format, keep its number on their disks, and the old release can no longer take
//!    part.
//!
//! ```
//! # use harness::node::{Node, NodeConfig, Stored};
//! # use std::time::Duration;
//! # let conf = "totem {\n version: 2\n transport: udpu\n}\nnodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n}\n";
//! # let config = NodeConfig::new("n1", &["10.0.0.1".parse()?], conf, Duration::ZERO)?;
//! # let mut node = Node::new(config, Stored::default(), Duration::ZERO)?;
//! # let now = Duration::ZERO;
//! println!("{}", node.upgrade());
//! match node.confirm_upgrade(now, &[]) {
//!     Ok(format) => println!("asked for: done when the status says that format {format} is confirmed"),
//!     Err(why) => println!("not yet: {why}"),
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod members;
mod status;

pub use status::{Refusal, Release, Status, Waits};

pub(super) use members::{Confirmation, Introduction, Members};
pub(super) use status::PACEMAKERS;

use super::wire::{Envelope, Message, Stamp, Unread};
use super::{Event, Services};
use policy_core::coordinator::controller;
use std::time::Duration;

/// Exit code of a node that ends and stays down, because the cluster was upgraded to a format that it does not speak.
pub(super) const STAY_DOWN: u8 = 100;

impl Services {
    /// The releases and message formats of all nodes, and what keeps the upgrade from being confirmed.
    pub fn upgrade(&self) -> Status {
        let mut status = self.releases.status(&self.names, &self.in_group, self.quorate);
        if self.is_beside_pacemaker() {
            status.in_use = PACEMAKERS;
            status.nodes.iter_mut().filter(|node| self.runs_pacemaker(node.id)).for_each(Release::make_pacemaker);
        }
        status
    }

    /// Asks the cluster to give up its old message format, and with it the releases that speak no other. `without`
    /// names nodes that are gone for good. Returns the new format. It is in force when [`Status::confirmed`] shows it;
    /// from then on the old release cannot come back.
    ///
    /// # Errors
    /// Something has to be done first; nothing has changed.
    pub fn confirm_upgrade(&mut self, now: Duration, without: &[String]) -> Result<u32, Refusal> {
        let format = self.take_confirmation(without)?;
        self.pump(now);
        Ok(format)
    }

    pub(super) fn take_confirmation(&mut self, without: &[String]) -> Result<u32, Refusal> {
        let without: Vec<String> = without.iter().map(|name| self.canonical_name(name)).collect();
        let format = self.upgrade().may_confirm(&without)?;
        if format > self.releases.confirmed() {
            self.say(&Message::Confirmation(Confirmation { format, without }));
        }
        Ok(format)
    }

    /// Tells the parts of this node at its start which format its disk and configuration name.
    pub(super) fn begin_formats(&mut self) {
        let format = self.releases.confirmed();
        self.controller.handle_formats(self.releases.formats());
        self.attributes.handle_confirmed_format(format);
    }

    /// Nodes have joined the group, perhaps this one: every member introduces itself.
    pub(super) fn introduce(&mut self, joined: &[u32]) {
        self.releases.joined(joined);
        self.heed_signs();
        self.tell_name();
        if let Some(introduction) = self.releases.introduction(self.config.life) {
            self.say(&Message::Introduction(introduction));
        }
    }

    /// Reads a message. Returns its envelope if it is for the other parts of this node.
    pub(super) fn read(
        &mut self,
        now: Duration,
        from: u32,
        stamp: Option<Stamp>,
        message: Result<Message, Unread>,
    ) -> Option<Envelope> {
        match message {
            Ok(Message::First(envelope)) if self.is_beside_pacemaker() => {
                self.overhear(from, &envelope);
                None
            }
            Ok(Message::First(envelope)) => self.heeds(from, stamp?, &envelope).then_some(envelope),
            Ok(Message::Introduction(introduction)) => {
                let confirmed = introduction.confirmed;
                self.releases.introduced(from, introduction);
                self.heed_signs();
                self.heed_bulk();
                self.learn_format(now, confirmed, &self.name_of(from));
                None
            }
            Ok(Message::Confirmation(Confirmation { format, .. })) => {
                self.learn_format(now, format, &self.name_of(from));
                None
            }
            Ok(Message::Inquiry(inquiry)) => {
                self.hear_inquiry(from, inquiry);
                None
            }
            Ok(Message::Finding(finding)) => {
                self.hear_finding(finding);
                None
            }
            Ok(Message::Orders(orders)) => {
                self.take_orders(now, from, stamp, orders);
                None
            }
            Err(unread) => {
                self.passed_over(from, unread);
                None
            }
        }
    }

    /// Logs an unreadable message, once for each sender and kind.
    pub(super) fn passed_over(&mut self, from: u32, unread: Unread) {
        if self.releases.is_news(from, &unread) {
            let name = self.name_of(from);
            let release =
                self.releases.release_of(from).map_or(String::new(), |release| format!(" (release {release})"));
            self.tell(Event::Warning(format!("{name}{release} sent a message {unread}. It was ignored")));
        }
    }

    /// Whether to act on a message. A member that does not speak the confirmed format can still ask to join, so that it
    /// can be refused, but it gives no orders and fences nobody.
    fn heeds(&mut self, from: u32, stamp: Stamp, envelope: &Envelope) -> bool {
        use controller::Message::{DoShutdown, Invoke, JoinOffer, JoinRequest};
        if !self.releases.speaks_newer() {
            return true;
        }
        if let Envelope::Controller(_, JoinOffer { feature_set, .. } | JoinRequest { feature_set, .. }) = envelope
            && let Some(misfit) = self.releases.formats().misfit(feature_set)
            && self.releases.is_news_of(from, stamp.life)
        {
            self.tell(Event::Warning(format!("{} cannot be a member: {misfit}", self.name_of(from))));
        }
        let orders = matches!(envelope, Envelope::Fencer(..) | Envelope::Controller(_, Invoke { .. } | DoShutdown));
        !orders || self.releases.confirmed() == 1 || self.releases.knows(from, stamp.life)
    }

    /// A member says that the cluster was confirmed for a format.
    fn learn_format(&mut self, now: Duration, format: u32, by: &str) {
        if format <= self.releases.confirmed() || !self.releases.speaks_newer() {
            return;
        }
        let newest = self.releases.formats().newest;
        if format > newest {
            self.tell(Event::Warning(format!(
                "The cluster was upgraded to message format {format}, as {by} says, and this release speaks {newest} \
                 at most. This node ends and stays down: install the release of the other nodes here, then start it \
                 again"
            )));
            self.ending = Some(STAY_DOWN);
            return;
        }
        if self.in_group.iter().any(|&id| self.runs_pacemaker(id)) {
            let text =
                "has confirmed the upgrade, but Pacemaker runs in this cluster: it goes on in Pacemaker's protocol";
            return self.tell(Event::Warning(format!("{by} {text}")));
        }
        self.releases.confirm(format);
        self.store_format(format);
        if self.is_beside_pacemaker() {
            self.leave_pacemaker(now);
        } else {
            self.begin_formats();
        }
        self.tell(Event::Warning(format!(
            "{by} has confirmed the upgrade: members now use message format {format}, and releases that do not support \
             it cannot join any more"
        )));
    }
}

#[cfg(test)]
mod tests;

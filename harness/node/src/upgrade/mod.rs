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
//! # use harness_node::{Node, NodeConfig, Stored};
//! # use std::time::Duration;
//! # let conf = "totem {\n version: 2\n transport: udpu\n}\n\
//! #     nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n}\n";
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

pub(crate) use members::Members;

use crate::Services;
use crate::supervisor::STAY_DOWN;
use crate::wire::{Confirmation, Envelope, Message, PACEMAKERS, Stamp, Unread};
use policy_core::coordinator::controller;
use std::time::Duration;

impl Services {
    /// The releases and message formats of all nodes, and what keeps the upgrade from being confirmed.
    pub fn upgrade(&self) -> Status {
        let mut status =
            self.releases.status(self.membership.names(), self.membership.group(), self.membership.is_quorate());
        if self.is_beside_pacemaker() {
            status.in_use = PACEMAKERS;
            status.nodes.iter_mut().filter(|node| self.runs_pacemaker(node.id)).for_each(Release::make_pacemaker);
        }
        status
    }

    /// Asks the cluster to give up its old message format, and with it the releases that speak no other. `without`
    /// names nodes that are gone permanently. Returns the new format. It is in force when [`Status::confirmed`] shows
    /// it; from then on the old release cannot come back.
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
            // The format changes on delivery, not here, so all members switch at the same point in the total order.
            self.send_message(&Message::Confirmation(Confirmation { format, without }));
        }
        Ok(format)
    }

    /// Passes the supported and confirmed formats to the components.
    pub(super) fn begin_formats(&mut self) {
        let format = self.releases.confirmed();
        self.controller.handle_formats(self.releases.formats());
        self.attributes.handle_confirmed_format(format);
    }

    /// Nodes have joined the group, perhaps this one: every member introduces itself.
    pub(super) fn introduce(&mut self, joined: &[u32]) {
        // First, because a joining node may have been downgraded: it counts as format 1 until it introduces itself.
        self.releases.joined(joined);
        self.update_failure_detection();
        if let Some(message) = crate::membership::name_announcement(&self.config, &self.attributes) {
            self.broadcast(Envelope::Attributes(message));
        }
        if let Some(introduction) = self.releases.introduction(self.config.life) {
            self.send_message(&Message::Introduction(introduction));
        }
    }

    /// Reads a message. Returns its envelope if it is for the other components of this node.
    pub(super) fn read(
        &mut self,
        now: Duration,
        from: u32,
        stamp: Option<Stamp>,
        message: Result<Message, Unread>,
    ) -> Option<Envelope> {
        match message {
            Ok(Message::First(envelope)) if self.is_beside_pacemaker() => {
                self.receive_native(from, &envelope);
                None
            }
            Ok(Message::First(envelope)) => self.accepts(from, stamp?, &envelope).then_some(envelope),
            Ok(Message::Introduction(introduction)) => {
                let confirmed = introduction.confirmed;
                self.releases.introduced(from, introduction);
                self.update_failure_detection();
                self.update_controller_features();
                self.update_ownership_support();
                self.learn_format(now, confirmed, &self.name_of(from));
                None
            }
            Ok(Message::Confirmation(Confirmation { format, .. })) => {
                self.learn_format(now, format, &self.name_of(from));
                None
            }
            Ok(Message::Inquiry(inquiry)) => {
                self.receive_record_request(from, inquiry);
                None
            }
            Ok(Message::Finding(finding)) => {
                self.receive_record_response(finding);
                None
            }
            Ok(Message::Orders(orders)) => {
                self.take_orders(now, from, stamp, orders);
                None
            }
            Ok(Message::Ownership(message)) => {
                self.receive_ownership(now, from, message);
                None
            }
            Ok(Message::Migration(message)) => {
                self.receive_migration(now, from, message);
                None
            }
            Ok(Message::Watchdogs(message)) => {
                self.receive_promises(now, from, message);
                None
            }
            Err(unread) => {
                self.log_unreadable(from, unread);
                None
            }
        }
    }

    /// Logs an unreadable message, once for each sender and kind.
    pub(super) fn log_unreadable(&mut self, from: u32, unread: Unread) {
        if self.releases.is_first_unreadable(from, &unread) {
            let name = self.name_of(from);
            let release =
                self.releases.release_of(from).map_or(String::new(), |release| format!(" (release {release})"));
            self.warn(format!("{name}{release} sent a message {unread}. It was ignored"));
        }
    }

    /// Whether to act on a message. A member that does not speak the confirmed format can still ask to join, so that it
    /// can be refused, but its operation, shutdown and fencing requests are ignored.
    fn accepts(&mut self, from: u32, stamp: Stamp, envelope: &Envelope) -> bool {
        use controller::Message::{DoShutdown, Invoke, JoinOffer, JoinRequest};
        if !self.releases.supports_negotiation() {
            return true;
        }
        if let Envelope::Controller(_, JoinOffer { feature_set, .. } | JoinRequest { feature_set, .. }) = envelope
            && let Some(mismatch) = self.releases.formats().misfit(feature_set)
            && self.releases.is_first_refusal(from, stamp.incarnation)
        {
            self.warn(format!("{} cannot be a member: {mismatch}", self.name_of(from)));
        }
        let orders = matches!(envelope, Envelope::Fencer(..) | Envelope::Controller(_, Invoke { .. } | DoShutdown));
        // The incarnation must match: an introduction from before a restart says nothing about the release that runs
        // now.
        !orders || self.releases.confirmed() == 1 || self.releases.knows(from, stamp.incarnation)
    }

    /// A member says that the cluster was confirmed for a format.
    fn learn_format(&mut self, now: Duration, format: u32, by: &str) {
        // The confirmed format only grows. A node that missed the confirmation still announces the old one.
        if format <= self.releases.confirmed() || !self.releases.supports_negotiation() {
            return;
        }
        let newest = self.releases.formats().newest;
        // A node that cannot read the cluster's messages would act on a stale CIB.
        if format > newest {
            self.warn(format!(
                "The cluster was upgraded to message format {format}, as {by} says, and this release speaks {newest} \
                 at most. This node ends and stays down: install the release of the other nodes here, then start it \
                 again"
            ));
            self.ending = Some(STAY_DOWN);
            return;
        }
        // Switching now would leave two clusters on one ring, both with quorum.
        if self.membership.group().iter().any(|&id| self.runs_pacemaker(id)) {
            let text =
                "has confirmed the upgrade, but Pacemaker runs in this cluster: it goes on in Pacemaker's protocol";
            return self.warn(format!("{by} {text}"));
        }
        self.releases.confirm(format);
        self.store_format(format);
        if self.is_beside_pacemaker() {
            self.leave_pacemaker(now);
        } else {
            self.begin_formats();
        }
        self.warn(format!(
            "{by} has confirmed the upgrade: members now use message format {format}, and releases that do not support \
             it cannot join any more"
        ));
    }
}

#[cfg(test)]
mod tests;

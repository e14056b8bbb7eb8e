//! Exchanges introductions, and switches the components to a confirmed format.

use super::Services;
use crate::supervisor::STAY_DOWN;
use crate::upgrade::{NewFormat, Refusal, Status};
use crate::wire::{Confirmation, Envelope, Introduction, Message};
use policy_core::coordinator::controller::NodeId;
use std::time::Duration;

impl Services {
    /// The releases and message formats of all nodes, and what keeps the upgrade from being confirmed.
    pub fn upgrade(&self) -> Status {
        let mut status = self.releases.status(self.names(), self.group(), self.is_quorate());
        if self.is_beside_pacemaker() {
            status.set_beside_pacemaker(|id| self.peers.runs_pacemaker(&self.last_context(), id));
        }
        status
    }

    /// Asks the cluster to give up its old message format, and with it the releases that speak no other. `without`
    /// names nodes that are gone permanently. Returns the new format. It is in force when [`Status::confirmed`]
    /// shows it; from then on the old release cannot come back.
    ///
    /// # Errors
    /// Something has to be done first; nothing has changed.
    pub fn confirm_upgrade(&mut self, now: Duration, without: &[String]) -> Result<u32, Refusal> {
        let format = self.take_confirmation(without)?;
        self.pump(now);
        Ok(format)
    }

    pub(crate) fn take_confirmation(&mut self, without: &[String]) -> Result<u32, Refusal> {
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
        let quorums = self.ownership.absences.quorums();
        self.send_message(&Message::Introduction(Introduction {
            quorums,
            ..self.releases.introduction(self.config.life)
        }));
    }

    pub(super) fn take_introduction(&mut self, now: Duration, from: NodeId, introduction: Introduction) {
        let confirmed = introduction.confirmed;
        let Introduction { incarnation, quorums, .. } = &introduction;
        self.ownership.absences.handle_report(&context!(self, now), from, *incarnation, quorums);
        self.releases.introduced(from, introduction);
        if self.releases.is_introduced(from) {
            self.update_failure_detection();
            self.update_controller_features();
            self.update_ownership_support();
        } else if self.is_beside_pacemaker() {
            // Both speak Pacemaker's protocol until the upgrade is confirmed, and that waits for this member.
            self.call_attention(self.releases.describe_unsupported(from, &self.name_of(from)));
        }
        self.learn_format(now, confirmed, from);
    }

    pub(super) fn learn_format(&mut self, now: Duration, format: u32, from: NodeId) {
        let pacemaker_runs = self.group().iter().any(|&id| self.peers.runs_pacemaker(&self.last_context(), id));
        match self.releases.learn_format(format, &self.membership.name_of(from), pacemaker_runs) {
            None => {}
            Some(NewFormat::Ignored(text)) => self.warn(text),
            Some(NewFormat::Unknown(text)) => {
                self.warn(text);
                self.ending = Some(STAY_DOWN);
            }
            Some(NewFormat::Adopted(text)) => {
                self.with_storage(now, |it, _| it.store_format(format));
                if self.is_beside_pacemaker() {
                    self.leave_pacemaker(now);
                } else {
                    self.begin_formats();
                }
                self.warn(text);
            }
        }
    }
}

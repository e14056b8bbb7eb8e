//! A node that is back before the end of the fencing operation that has reset it.
//!
//! A Pacemaker coordinator applies the result to the running node: it drops its join and deletes its history
//! ([PP-8.9]). So nothing may run here before that result, and the node must ask to join again after it.

use crate::Services;
use crate::wire::Envelope;
use agents::fencer::Record;
use policy_core::coordinator::controller::{Message, NodeId, Receiver};
use std::time::Duration;

impl Services {
    /// Sends what must precede the answer to an offer. Returns whether the message is dropped, because it would
    /// complete this node's join too early; the controller then retries.
    pub(super) fn defers_join(&mut self, now: Duration, from: NodeId, to: Receiver, message: &Message) -> bool {
        if to != Receiver::Node(self.config.id) || !self.runs_pacemaker(from) {
            return false;
        }
        if matches!(message, Message::JoinOffer { .. }) {
            // The answers name the pending operations. They take one round trip, and the join takes two more.
            self.fencer.synchronize(now);
            if self.controller.status().join_asked.is_none() {
                // Otherwise the coordinator may ask a node that has left for the CIB ([PP-4.10]).
                self.send_to_peers(now, &Envelope::Controller(Receiver::Dc, Message::JoinAnnounce));
            }
        }
        matches!(message, Message::JoinResult { accepted: true, .. })
            && self.fencer.history().into_iter().any(|record| self.awaits_result(now, record))
    }

    fn awaits_result(&self, now: Duration, record: &Record) -> bool {
        !record.state.is_final()
            && record.action != "on"
            && record.target.eq_ignore_ascii_case(&self.config.name)
            && self.may_predate_start(now, record)
            // Only the origin announces the result.
            && self.fencers().into_iter().any(|id| self.name_of(id) == record.origin)
    }

    /// An earlier incarnation of this node was fenced. If this one has joined all the same, it must not end: the
    /// coordinator waits for the probes of a pending node, but would start the services of a departed one elsewhere.
    pub(crate) fn rejoin_after_fencing(&mut self, now: Duration) {
        if self.controller.status().dc.is_some_and(|dc| self.runs_pacemaker(dc)) {
            self.controller.restart_join(now);
        }
    }
}

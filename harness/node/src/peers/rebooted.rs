//! A node that is back before the end of the fencing operation that has reset it.
//!
//! A Pacemaker coordinator applies the result to the running node: it drops its join and deletes its history
//! ([PP-8.9]). So nothing may run here before that result, and the node must ask to join again after it.

use super::{Output, Peers, Pending, Standing};
use crate::context::Context;
use crate::pacemaker::codec::{DEFAULT_FENCING_TIMEOUT_MS, Group};
use crate::wire::Envelope;
use agents::fencer::Record;
use bytes::Bytes;
use policy_core::coordinator::controller::{Message, NodeId, Receiver};
use std::time::Duration;

/// What this node knows about the fencing of its earlier incarnations.
#[derive(Clone, Debug, Default)]
pub(super) struct Rebooted {
    /// A coordinator's fencer has sent all operations that this node lacked.
    has_history: bool,
    /// The coordinator has deleted this node's attributes from the CIB, while the attribute managers keep them.
    lost_attributes: bool,
}

impl Peers {
    /// Sends what must precede the answer to an offer. Returns whether the message is dropped, because it would
    /// complete this node's join too early; the controller then retries.
    pub(super) fn defers_join(
        &mut self,
        cx: &Context<'_>,
        standing: Standing<'_>,
        from: NodeId,
        to: Receiver,
        message: &Message,
    ) -> bool {
        if to != Receiver::Node(cx.config.id) {
            return false;
        }
        match message {
            Message::JoinOffer { .. } if self.runs_pacemaker(cx, from) => {
                self.request_fencing_history(cx, standing, from);
                self.continue_with(Pending::AnnounceJoin);
            }
            Message::JoinResult { accepted: true, join, .. } => {
                if self.runs_pacemaker(cx, from) && self.fencing_may_be_pending(cx, standing) {
                    return true;
                }
                if cx.controller.status().join_asked == Some((from, *join))
                    && self.rebooted().is_some_and(|rebooted| std::mem::take(&mut rebooted.lost_attributes))
                {
                    self.outbox.push(Output::ElectAttributeWriter);
                }
            }
            _ => {}
        }
        false
    }

    fn rebooted(&mut self) -> Option<&mut Rebooted> {
        self.joined.as_mut().map(|joined| &mut joined.rebooted)
    }

    /// A fencer sends its history only if it has something to add, so a ping follows the request.
    fn request_fencing_history(&mut self, cx: &Context<'_>, standing: Standing<'_>, coordinator: NodeId) {
        self.outbox.push(Output::SyncFencing);
        if self.awaits_history(cx, standing) {
            self.outbox.push(Output::Drain);
            self.continue_with(Pending::PingFencer(coordinator));
        }
    }

    pub(super) fn ping_fencer(&mut self, cx: &Context<'_>, node: NodeId) {
        let to = cx.name_of(node);
        if let Some(ping) = self.with_codec(cx, |codec, scene| codec.encode_fencer_ping(&to, scene)) {
            self.send_to(Group::Fencers, ping);
        }
    }

    pub(super) fn announce_join(&mut self, cx: &Context<'_>) {
        if cx.controller.status().join_asked.is_none() {
            // Otherwise the coordinator may ask a node that has left for the CIB ([PP-4.10]).
            self.send(cx, &Envelope::Controller(Receiver::Dc, Message::JoinAnnounce));
        }
    }

    pub(super) fn answer_fencer_ping(&mut self, reply: Bytes) {
        self.outbox.push(Output::Drain);
        self.send_to(Group::Fencers, reply);
    }

    pub(super) fn note_fencing_history(&mut self) {
        self.rebooted().into_iter().for_each(|rebooted| rebooted.has_history = true);
    }

    fn fencing_may_be_pending(&self, cx: &Context<'_>, standing: Standing<'_>) -> bool {
        self.awaits_history(cx, standing)
            || standing.fencer.history().into_iter().any(|record| self.awaits_result(cx, standing, record))
    }

    /// After the default timeout, no entry of the history would defer the join.
    fn awaits_history(&self, cx: &Context<'_>, standing: Standing<'_>) -> bool {
        self.joined.as_ref().is_some_and(|joined| !joined.rebooted.has_history)
            && standing.fencing.uptime(cx.now) < Duration::from_millis(DEFAULT_FENCING_TIMEOUT_MS)
    }

    fn awaits_result(&self, cx: &Context<'_>, standing: Standing<'_>, record: &Record) -> bool {
        !record.state.is_final()
            && record.action != "on"
            && record.target.eq_ignore_ascii_case(&cx.config.name)
            && standing.fencing.may_predate_start(cx, standing.fencer, record)
            // Only the origin announces the result.
            && self.fencers(cx).into_iter().any(|id| cx.name_of(id) == record.origin)
    }

    /// An earlier incarnation of this node was fenced. If this one has joined all the same, it must not end: the
    /// coordinator waits for the probes of a pending node, but would start the services of a departed one elsewhere.
    pub(crate) fn rejoin_after_fencing(&mut self, cx: &Context<'_>) {
        if cx.controller.status().dc.is_some_and(|dc| self.runs_pacemaker(cx, dc)) {
            self.rebooted().into_iter().for_each(|rebooted| rebooted.lost_attributes = true);
            self.outbox.push(Output::RestartJoin);
        }
    }
}

//! Routes the steps of a [`Shutdown`] and of a forced stop.

use super::Services;
use crate::RingCommand;
use crate::context::Context;
use crate::shutdown::{Conditions, Hindrance, Output, Shutdown};
use crate::storage::QUORUMS_FILE;
use crate::watchdog::Watchdog;
use crate::wire::Envelope;
use agents::executor;
use harness_ownership::Outcome;
use policy_core::coordinator::controller::{Message, NodeId, Receiver};
use std::time::Duration;

impl Services {
    fn with_shutdown<T>(&mut self, now: Duration, input: impl FnOnce(&mut Shutdown, &Context<'_>) -> T) -> T {
        let result = input(&mut self.shutdown, &context!(self, now));
        self.route(|it| it.shutdown.outbox(), |it, output| it.on_shutdown(now, output));
        result
    }

    fn on_shutdown(&mut self, now: Duration, output: Output) {
        match output {
            Output::Drain => self.controller.shutdown(now),
            Output::Resign => {
                let must_be_told = self.ownership.resign();
                self.with_shutdown(now, |it, cx| it.handle_resigned(cx, must_be_told));
            }
            Output::WithdrawVotes => {
                self.drain_ownership(now);
                self.outgoing.push(RingCommand::WithdrawVotes);
            }
            Output::LeaveGroups => self.outgoing.push(RingCommand::LeaveGroups),
            Output::Exit => {
                if self.ownership.fencing_is_survivable(&context!(self, now)) {
                    self.store_file(QUORUMS_FILE, &self.ownership.absences.history(self.config.life));
                }
                self.ending = Some(0);
            }
        }
    }

    pub(crate) fn take_shutdown(&mut self, now: Duration) {
        let is_outside = self.outgoing.is_held() || self.replica.conflict().is_some();
        if self.is_drained() || (is_outside && !self.executor.may_hold_something()) {
            // No coordinator can give its permission, and this process has nothing to stop.
            self.ending.get_or_insert(0);
            return;
        }
        self.with_shutdown(now, |it, _| it.request(now));
        self.advance_shutdown(now);
    }

    /// The controller has ended without an error.
    pub(super) fn exit_cleanly(&mut self, now: Duration) {
        self.shutdown.handle_controller_exit(now);
        self.with_watchdog_here(now, Watchdog::announce_departure);
    }

    /// Nodes that join after the controller has ended have missed its request to shut down, and would count this node as
    /// lost. They have not got its status either, so they must do that if it leaves resources running.
    pub(super) fn repeat_shutdown_request(&mut self, joined: &[NodeId]) {
        if !joined.is_empty() && self.shutdown.is_leaving() && self.machines.is_idle() && !self.is_beside_pacemaker() {
            self.shutdown.note_newcomer();
            self.broadcast(Envelope::Controller(Receiver::All, Message::ShutdownRequest));
        }
    }

    /// Takes the next step, if it can. Returns whether it has.
    pub(super) fn advance_shutdown(&mut self, now: Duration) -> bool {
        if !self.shutdown.is_requested() {
            return false;
        }
        let is_held = self.outgoing.is_held();
        let conditions = Conditions {
            hindrance: if self.shutdown.is_waiting(&self.context(now), is_held) { self.hindrance(now) } else { None },
            is_held,
            awaits_members: self.watchdog.awaits_members(),
            has_resigned: self.ownership.has_resigned(),
            may_leave: self.may_leave(),
        };
        self.with_shutdown(now, |it, cx| it.advance(cx, conditions))
    }

    fn hindrance(&mut self, now: Duration) -> Option<Hindrance> {
        if self.machines.awaits_probes(&context!(self, now), &mut self.ownership.claims()) {
            return Some(Hindrance::Probes);
        }
        let is_allowed = self.with_watchdog_here(now, Watchdog::allows_shutdown);
        (!is_allowed)
            .then(|| Hindrance::Watchdog { can_extend_lease: self.watchdog.can_extend_lease(&self.context(now)) })
    }

    pub(super) fn begin_forced_stop(&mut self, now: Duration) {
        let text = self.forced_stop.begin(&context!(self, now), self.machines.inventory());
        self.call_attention(text);
        self.continue_forced_stop(now);
    }

    /// An operation has ended that the controller has not asked for.
    pub(super) fn take_forced_result(&mut self, now: Duration, report: &executor::Report) {
        let Some(seen) = self.forced_stop.handle_report(report) else { return };
        self.machines.record_forced(&seen);
        if seen.outcome() == Outcome::Stopped {
            self.ownership.release_claims(&context!(self, now), None, &report.resource);
            self.controller.forget_resource(now, None, &report.resource);
        }
        self.continue_forced_stop(now);
    }

    fn continue_forced_stop(&mut self, now: Duration) {
        let start = |operation| self.executor.request(now, operation).is_ok();
        if self.forced_stop.advance(self.machines.inventory(), start) && !self.may_leave() {
            self.call_attention("resources may still be active, so the watchdog will reset this machine");
        }
    }

    /// While this is set, a node that has shut down stays in the ring, as a [held](crate::Node::held) one does.
    #[doc(hidden)]
    pub fn keep_ring(&mut self, now: Duration, keeps: bool) {
        self.shutdown.keep_ring(keeps);
        self.pump(now);
    }

    /// Whether the node has shut down, and only keeps its ring.
    #[doc(hidden)]
    pub fn is_drained(&self) -> bool {
        self.shutdown.is_drained()
    }
}

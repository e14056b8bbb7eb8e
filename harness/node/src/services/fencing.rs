//! Routes between [`Fencing`], the fencer and the controller.

use super::Services;
use crate::context::Context;
use crate::fencing::{Fencing, Output};
use crate::watchdog::Watchdog;
use crate::wire::Envelope;
use crate::{Caller, FencingQuestion, FencingReply, RequestError};
use agents::fencer::{self, Fencer, OperationState};
use std::time::Duration;

impl Services {
    pub(super) fn with_fencing<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Fencing, &Context<'_>, &mut Fencer) -> T,
    ) -> T {
        let result = input(&mut self.fencing, &context!(self, now), &mut self.fencer);
        self.route(|it| it.fencing.outbox(), |it, output| it.on_fencing(now, output));
        result
    }

    fn on_fencing(&mut self, now: Duration, output: Output) {
        match output {
            Output::Member(id, name) => self.controller.know_node(id, &name),
            Output::Fenced(outcome) => self.controller.handle_fenced(now, &outcome),
            Output::FencedBefore(outcome) => self.controller.handle_fenced_before(now, &outcome),
            Output::Reset(outcome) => self.controller.handle_reset(now, &outcome),
            Output::Answer { token, ok, no_device } => {
                self.controller.handle_fencing_answer(now, &token, ok, no_device)
            }
            Output::Rebooted => self.with_peers(now, |it, cx, _| it.rejoin_after_fencing(cx)),
            Output::Reply(number, reply) => self.output(crate::Output::Reply { number, reply }),
        }
    }

    pub(super) fn on_fencer(&mut self, now: Duration, output: fencer::Output) {
        match output {
            fencer::Output::Run(call) => self.output(crate::Output::Run(call)),
            fencer::Output::Kill { run, scope } => self.output(crate::Output::Kill { run, scope }),
            fencer::Output::Send { to, message } => {
                let to = match to {
                    fencer::Destination::All => None,
                    fencer::Destination::Peer(name) => Some(name),
                };
                self.broadcast(Envelope::Fencer(to, message));
            }
            fencer::Output::Done(verdict) => self.with_fencing(now, |it, cx, _| it.handle_verdict(cx, &verdict)),
            fencer::Output::Notify { mut record, .. } => {
                // Pacemaker passes the name on as it was typed.
                record.target = self.canonical_name(&record.target);
                self.with_ownership(now, |it, cx, _| it.note_fencing_result(cx, &record));
                self.machines.note_claims_changed();
                let has_failed = record.state == OperationState::Failed && record.action != "on";
                if has_failed && record.target == self.config.name && self.shutdown.is_requested() {
                    self.watchdog.note_failed_fencing();
                }
                self.with_fencing(now, |it, cx, fencer| it.handle_result(cx, fencer, record));
            }
            fencer::Output::Device { run, exit } => self.executor.handle_exit(now, run, exit),
            fencer::Output::Panic { .. } => self.reset_machine("it was asked to fence itself by its watchdog"),
            fencer::Output::TimeoutUpdate { .. } => {}
        }
    }

    /// The configuration has changed.
    pub(super) fn configure_fencer(&mut self, now: Duration) {
        self.with_fencing(now, Fencing::configure);
        self.with_watchdog(now, Watchdog::review);
        self.update_failure_detection();
    }

    /// Whether no other node could run a fence device, so that this one may fence itself.
    pub(super) fn is_only_fencer(&self) -> bool {
        self.peers.fencers(&self.last_context()).into_iter().all(|id| id == self.config.id)
    }

    pub(crate) fn take_fencing_question(
        &mut self,
        now: Duration,
        number: u64,
        caller: Caller,
        question: FencingQuestion,
    ) -> Result<Option<FencingReply>, RequestError> {
        let allow_self = self.is_only_fencer();
        self.with_fencing(now, |it, cx, fencer| it.ask(cx, fencer, (number, &caller), allow_self, question))
    }

    pub(crate) fn next_fencing(&mut self) -> Option<(u64, FencingReply)> {
        self.fencing.poll_reply(&mut self.fencer)
    }

    pub(super) fn update_fencer_peers(&mut self, now: Duration) {
        let names: Vec<String> =
            self.peers.fencers(&self.last_context()).into_iter().map(|id| self.name_of(id)).collect();
        self.fencer.handle_peers(now, names.iter().map(String::as_str));
    }

    /// Answers an administrator at once, or later by [`Services::poll`] with this number: then this gives `None`.
    ///
    /// # Errors
    /// It was refused, and nothing is changed.
    pub fn ask_fencing(
        &mut self,
        now: Duration,
        number: u64,
        caller: Caller,
        question: FencingQuestion,
    ) -> Result<Option<FencingReply>, RequestError> {
        let reply = self.take_fencing_question(now, number, caller, question);
        self.pump(now);
        reply
    }
}

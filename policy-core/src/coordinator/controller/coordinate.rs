//! The coordinator's loop: schedule, execute, abort, complete ([CT-5]).

use super::fsa::{Act, Input};
use super::{Abort, Advance, CallId, Controller, Coordinating, Event, Output, State, Timer, Transitions, WriteEnd};
use crate::coordinator::transition::{Completion, INFINITY, Transition};
use crate::scheduler::ScheduleRequest;
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::planner::correct_orderings;
use std::time::Duration;

/// If the scheduler takes longer than this, the node leaves the cluster ([CT-5.1]).
const SCHEDULER_TIMEOUT: Duration = Duration::from_secs(120);

impl Controller {
    // --- scheduling --------------------------------------------------------------------------------------------------

    pub(super) fn ask_schedule(&mut self, now: Duration) {
        if !self.is_dc() || self.state() != State::PolicyEngine {
            return;
        }
        // Until the join has distributed the newest CIB, this copy may not show all running resources.
        if !self.cib_consistent() {
            self.machine.prepend(Input::Election);
            return;
        }
        self.reprobe_migration_targets();
        self.expect_absent_nodes();
        self.write_reprobes();
        let Some(role) = &mut self.coordinating else { return };
        role.calculation_mut().forget();
        if self.calls.is_writing() || role.counts().hold_plans() {
            // Its own writes must be in the CIB before that is scheduled [CT-5.1].
            self.start_timer(Timer::ScheduleRetry, now, Duration::from_secs(1));
            return;
        }
        let reference = self.plans + 1;
        role.calculation_mut().request(reference);
        // Transitions count from 0, so the request is made before it is counted.
        self.outputs.push_back(Output::Schedule(ScheduleRequest { reference, ..self.schedule_request() }));
        self.plans = reference;
        self.timers.remove(&Timer::SchedulerReply);
        self.start_timer(Timer::SchedulerReply, now, SCHEDULER_TIMEOUT);
        self.timers.remove(&Timer::Withheld);
    }

    /// Whether a member wants to leave, and its fencing has failed. Under `no-quorum-policy=suicide` it could do
    /// neither, so the partition stops its resources instead.
    fn has_unfenced_leaving_member(&self) -> bool {
        let mut leaving = self.coordinating.iter().flat_map(Coordinating::leaving);
        leaving
            .any(|(&id, _)| self.peers.get(id).is_some_and(|it| it.is_active() && self.fencing.failures(&it.name) > 0))
    }

    /// What this node would tell the scheduler now, apart from the CIB.
    pub fn schedule_request(&self) -> ScheduleRequest {
        ScheduleRequest {
            reference: self.plans,
            transition: self.plans as u32,
            dc_uuid: self.me.id.to_string(),
            have_quorum: self.quorum.is_held(),
            have_watchdog: self.me.watchdog,
            no_quorum_panic: self.quorum.loss_counts() && !self.has_unfenced_leaving_member(),
            leaving: self
                .coordinating
                .iter()
                .flat_map(Coordinating::leaving)
                .map(|(&id, &epoch)| (id, epoch))
                .collect(),
        }
    }

    /// A write has ended.
    pub fn handle_written(&mut self, now: Duration, call: CallId, ok: bool) {
        let Some(end) = self.calls.end_write(call) else { return };
        match (end, ok) {
            (WriteEnd::JoinCommitted, true) => {
                self.join_check();
            }
            (WriteEnd::JoinCommitted, false) => self.machine.raise_error(Input::Error),
            // Without this write every plan would fence the node again. Let another coordinator take over.
            (WriteEnd::Fenced, false) => {
                self.abort(now, Abort::new(INFINITY, Completion::Shutdown, "CIB update failed"));
            }
            (WriteEnd::Nothing | WriteEnd::Fenced, _) => {}
        }
        self.resume_scheduling();
        self.run(now);
    }

    /// When the last write is done, there is no need to wait for the rest of the second.
    fn resume_scheduling(&mut self) {
        if !self.calls.is_writing() && self.timers.remove(&Timer::ScheduleRetry).is_some() {
            self.machine.append_acts(super::Acts::of(&[Act::Schedule]));
        }
    }

    /// Stops waiting for fail counts.
    pub(super) fn forget_counts(&mut self) {
        self.timers.remove(&Timer::Counts);
        if self.coordinating.as_mut().is_some_and(|role| role.counts_mut().forget()) {
            self.resume_scheduling();
        }
    }

    /// Aborts the transition and schedules again, because an input outside the CIB has changed. Has no effect unless
    /// this node is the coordinator.
    pub fn plan_again(&mut self, now: Duration, reason: &str) {
        if self.is_dc() {
            self.abort(now, Abort::restart(reason));
            self.run(now);
        }
    }

    /// The schedule is ready; `source` names the stored input, for the log.
    pub fn handle_graph(&mut self, now: Duration, reference: u64, graph: CompactGraph, source: &str) {
        if self.coordinating.as_mut().is_some_and(|role| role.calculation_mut().answer(reference, graph, source)) {
            self.timers.remove(&Timer::SchedulerReply);
            self.machine.append(Input::PeSuccess);
        }
        self.run(now);
    }

    /// Starts to execute the graph ([CT-5.2]).
    pub(super) fn run_graph(&mut self, now: Duration) {
        let Some(role) = &mut self.coordinating else { return };
        let Some((reference, mut graph, source)) = role.calculation_mut().take_answer() else { return };
        // The new graph respects only the actions of superseded transitions.
        if role.transitions().current().is_active() {
            self.abort(now, Abort::restart("Transition active"));
            return;
        }
        // Checked again, because an abort may have come while the graph was queued.
        if !role.calculation().expects(reference) {
            self.abort(now, Abort::restart("Transition redundant"));
            return;
        }
        if self.timers.contains_key(&Timer::TransitionDelay) {
            return;
        }
        role.calculation_mut().accept(reference, &graph);
        if role.repetitions_mut().must_wait(now, &graph) {
            return self.become_idle(now);
        }
        // A program may pass a graph of `schedule`. One of `plan_transition` has these corrections already.
        correct_orderings(&mut graph);
        role.begin(graph, source);
        self.note_use_of_quorum();
        if let Some(left) = self.until_expiry(now).filter(|_| self.runs_concurrently()) {
            self.timers.insert(Timer::Recheck, now + left);
        }
    }

    // --- execution ---------------------------------------------------------------------------------------------------

    pub(super) fn pass(&mut self, now: Duration) {
        if self.machine.is_ending() {
            return;
        }
        // The superseded transitions come first: their actions use job slots that the current one has to respect.
        self.advance_superseded(now);
        let sends_ahead = self.compatibility.allows_probes_ahead();
        if let Some(transitions) = self.transitions_mut().filter(|it| it.current().is_active()) {
            transitions.send_ahead(sends_ahead);
            let number = transitions.current().number();
            self.advance(now, number);
        }
        self.timers.remove(&Timer::SlowAction);
        if self.current_transition().is_some_and(Transition::is_active) {
            self.supersede_if_slow(now);
        } else if let Some(completion) = self.transitions_mut().and_then(Transitions::take_completion) {
            self.completed(now, completion);
        }
    }

    /// Starts the actions of a transition until it has to wait, or is complete.
    pub(super) fn advance(&mut self, now: Duration, number: i64) {
        let Some(others) = self.transitions().map(|it| it.occupancy_beside(number)) else { return };
        let active = self.peers.active();
        while let Some(role) = &mut self.coordinating
            && let Some(advance) = role.transitions_mut().pass(number, self.throttle.limits(active), &others)
        {
            match advance {
                Advance::Fired(actions) => self.start_routed(now, number, &actions),
                Advance::Pending => return self.start_routed(now, number, &[]),
                Advance::Ended(event) => self.log(event),
            }
        }
    }

    /// The graph is complete or superseded: does what its completion asks for ([CT-5.11]).
    pub(super) fn completed(&mut self, now: Duration, completion: Completion) {
        let Some(role) = &mut self.coordinating else { return };
        role.repetitions_mut().ended(now);
        match (completion, self.state()) {
            (Completion::Done | Completion::Wait, State::TransitionEngine) => self.become_idle(now),
            (Completion::Restart, State::TransitionEngine) => self.schedule_later(now),
            (Completion::Restart, State::PolicyEngine) => self.machine.add_act(Act::Schedule),
            (Completion::Shutdown, _) => {
                self.machine.append(if self.shutdown.has_begun() { Input::Stop } else { Input::Terminate });
            }
            _ => {}
        }
    }

    /// There is nothing to start. Tools wait for the idle state, so that begins only when all actions have ended.
    fn become_idle(&mut self, now: Duration) {
        let Some(role) = &mut self.coordinating else { return };
        let are_complete = role.transitions().are_complete();
        if are_complete && role.repetitions().due().is_none() {
            role.reprobes_mut().relist();
        }
        self.write_reprobes();
        match are_complete {
            true => self.machine.append(Input::TeSuccess),
            false => self.start_recheck(now),
        }
    }

    fn schedule_later(&mut self, now: Duration) {
        if self.options().transition_delay.is_zero() {
            self.machine.append(Input::PeCalc);
        } else {
            self.timers.remove(&Timer::TransitionDelay);
            self.start_timer(Timer::TransitionDelay, now, self.options().transition_delay);
        }
    }

    // --- aborts ------------------------------------------------------------------------------------------------------

    /// Has no effect unless this node coordinates.
    pub(super) fn abort(&mut self, now: Duration, abort: Abort) {
        let Some(role) = self.coordinating.as_mut().filter(|_| !self.machine.is_ending()) else { return };
        let (number, runs) = (role.transitions().current().number(), role.abort(&abort));
        self.timers.remove(&Timer::DelayedAbort);
        self.log(Event::Aborted { number, reason: abort.into_reason() });
        if !runs {
            self.schedule_later(now);
        }
    }

    pub(super) fn delay_abort(&mut self, now: Duration, wait: Duration, reason: &str) {
        let Some(role) = &mut self.coordinating else { return };
        role.delay_abort(reason);
        self.timers.remove(&Timer::DelayedAbort);
        self.start_timer(Timer::DelayedAbort, now, wait);
    }

    pub(super) fn delayed_abort(&mut self, now: Duration) {
        if let Some(abort) = self.coordinating.as_mut().and_then(Coordinating::take_delayed_abort) {
            self.abort(now, abort);
        }
    }

    /// On becoming idle ([CT-5.15]).
    pub(super) fn start_recheck(&mut self, now: Duration) {
        let interval = Some(self.options().recheck_interval).filter(|interval| !interval.is_zero());
        let expiry = self.until_expiry(now);
        let due = self.coordinating.as_ref().and_then(|role| role.repetitions().due());
        let repetition = due.map(|due| due.saturating_sub(now).max(Duration::from_millis(1)));
        if let Some(period) = [interval, expiry, repetition].into_iter().flatten().min() {
            self.timers.insert(Timer::Recheck, now + period);
        }
    }

    fn until_expiry(&self, now: Duration) -> Option<Duration> {
        let expires = self.coordinating.as_ref()?.calculation().expires()?;
        let left = Duration::from_secs(expires.max(0) as u64).saturating_sub(self.me.epoch + now);
        Some(left.max(Duration::from_millis(500)))
    }
}

//! The coordinator's loop: schedule, execute, abort, complete ([CT-5]).

use super::fsa::{Act, Input};
use super::{CallId, Controller, Event, Output, State, Timer, WriteEnd};
use crate::coordinator::transition::{Completion, Exempt, INFINITY, Progress, Transition};
use crate::scheduler::ScheduleRequest;
use crate::scheduler::graph::{CompactGraph, Graph};
use crate::scheduler::planner::correct_orderings;
use std::time::Duration;

/// If the scheduler takes longer than this, the node leaves the cluster ([CT-5.1]).
const SCHEDULER_TIMEOUT: Duration = Duration::from_secs(120);

/// Why and how a transition is aborted ([CT-5.10]).
#[derive(Clone, Debug)]
pub(super) struct Abort {
    priority: i32,
    completion: Completion,
    reason: String,
    exempt: Exempt,
}

impl Abort {
    pub(super) fn new(priority: i32, completion: Completion, reason: &str) -> Self {
        Abort { priority, completion, reason: reason.to_owned(), exempt: Exempt::Nothing }
    }

    /// Highest priority, schedule again.
    pub(super) fn restart(reason: &str) -> Self {
        Abort::new(INFINITY, Completion::Restart, reason)
    }

    /// An abort because a remote node has joined. Other connections still start.
    pub(super) fn for_remote(reason: &str) -> Self {
        Abort { exempt: Exempt::Connections, ..Abort::restart(reason) }
    }

    /// The same abort, except that probes still start.
    pub(super) fn except_probes(self) -> Self {
        Abort { exempt: Exempt::ConnectionsAndProbes, ..self }
    }
}

/// The state of the outstanding request to the scheduler.
#[derive(Clone, Debug, Default)]
pub(super) struct Scheduling {
    last: u64,
    expected: Option<u64>,
    graph: Option<(u64, CompactGraph, String)>,
    runs: u32,
    delayed: Option<String>,
    /// When the last plan has to be recomputed, even if it was not carried out, in seconds since 1970.
    expires: Option<i64>,
}

impl Scheduling {
    pub(super) fn forget(&mut self) {
        self.expected = None;
    }

    pub(super) fn expects(&self, reference: u64) -> bool {
        self.expected == Some(reference)
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.expected.is_some()
    }
}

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
        self.schedule.forget();
        self.reprobe_migration_targets();
        self.expect_absent_nodes();
        self.write_reprobes();
        if self.calls.is_writing() || self.counts.hold_plans() {
            // Its own writes must be in the CIB before that is scheduled [CT-5.1].
            self.start_timer(Timer::ScheduleRetry, now, Duration::from_secs(1));
            return;
        }
        self.timers.remove(&Timer::SchedulerReply);
        self.start_timer(Timer::SchedulerReply, now, SCHEDULER_TIMEOUT);
        self.timers.remove(&Timer::Withheld);
        self.schedule.last += 1;
        self.schedule.expected = Some(self.schedule.last);
        self.outputs.push_back(Output::Schedule(self.schedule_request()));
        self.schedule.runs += 1;
    }

    /// What this node would tell the scheduler now, apart from the CIB.
    pub fn schedule_request(&self) -> ScheduleRequest {
        ScheduleRequest {
            reference: self.schedule.last,
            transition: self.schedule.runs,
            dc_uuid: self.me.id.to_string(),
            have_quorum: self.quorum.is_held(),
            have_watchdog: self.me.watchdog,
            no_quorum_panic: self.quorum.loss_counts(),
            leaving: self.leaving.iter().map(|(&id, &epoch)| (id, epoch)).collect(),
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
    pub(super) fn resume_scheduling(&mut self) {
        if !self.calls.is_writing() && self.timers.remove(&Timer::ScheduleRetry).is_some() {
            self.machine.append_acts(super::Acts::of(&[Act::Schedule]));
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
    pub fn handle_graph(&mut self, now: Duration, reference: u64, graph: Graph, source: &str) {
        self.handle_compact_graph(now, reference, graph.into(), source);
    }

    /// Like [`Self::handle_graph`], with a graph that contains each action only once.
    pub fn handle_compact_graph(&mut self, now: Duration, reference: u64, graph: CompactGraph, source: &str) {
        if self.schedule.expects(reference) {
            self.timers.remove(&Timer::SchedulerReply);
            self.schedule.graph = Some((reference, graph, source.to_owned()));
            self.machine.append(Input::PeSuccess);
        }
        self.run(now);
    }

    /// Starts to execute the graph ([CT-5.2]).
    pub(super) fn run_graph(&mut self, now: Duration) {
        let Some((reference, mut graph, source)) = self.schedule.graph.take() else { return };
        // The new graph respects only the actions of superseded transitions.
        if self.transitions.current.is_active() {
            self.abort(now, Abort::restart("Transition active"));
            return;
        }
        // Checked again, because an abort may have come while the graph was queued.
        if !self.schedule.expects(reference) {
            self.abort(now, Abort::restart("Transition redundant"));
            return;
        }
        if self.timers.contains_key(&Timer::TransitionDelay) {
            return;
        }
        self.schedule.forget();
        self.schedule.expires = graph.header.recheck_by;
        if self.repetitions.must_wait(now, &graph) {
            return self.become_idle(now);
        }
        self.note_use_of_quorum();
        // A program may pass a graph of `schedule`. One of `plan_transition` has these corrections already.
        correct_orderings(&mut graph);
        self.transitions.begin(Transition::of(graph), source);
        if let Some(left) = self.until_expiry(now).filter(|_| self.runs_concurrently()) {
            self.timers.insert(Timer::Recheck, now + left);
        }
        self.pass_wanted = true;
    }

    // --- execution ---------------------------------------------------------------------------------------------------

    pub(super) fn pass(&mut self, now: Duration) {
        if matches!(self.state(), State::Starting | State::Pending | State::NotDc | State::Stopping | State::Terminate)
        {
            return;
        }
        self.advance_superseded(now);
        if self.transitions.current.is_active() {
            self.transitions.current.send_ahead(self.compatibility.allows_probes_ahead());
            self.advance(now, self.transitions.current.number());
        }
        self.timers.remove(&Timer::SlowAction);
        if self.transitions.current.is_active() {
            self.supersede_if_slow(now);
        } else if self.transitions.current.is_complete() {
            let completion = self.transitions.current.take_completion();
            self.completed(now, completion);
        }
    }

    /// Starts the actions of a transition until it has to wait, or is complete.
    pub(super) fn advance(&mut self, now: Duration, number: i64) {
        let others = self.transitions.occupancy_beside(number);
        let active = self.peers.active();
        while let Some(transition) = self.transitions.get_mut(number) {
            let pass = transition.pass_beside(self.throttle.limits(active), &others);
            match pass.progress {
                Progress::Active => self.start_routed(now, number, &pass.fired),
                Progress::Pending => return self.start_routed(now, number, &[]),
                Progress::Complete | Progress::Terminated => {
                    let (tally, aborted) = (transition.tally(), transition.reason().is_some());
                    let (source, terminated) = (self.transitions.end(number), pass.progress == Progress::Terminated);
                    self.log(Event::TransitionEnd { number, tally, aborted, source, terminated });
                }
            }
        }
    }

    /// The graph is complete or superseded: does what its completion asks for ([CT-5.11]).
    pub(super) fn completed(&mut self, now: Duration, completion: Completion) {
        self.repetitions.ended(now);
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
        if self.transitions.are_complete() && self.repetitions.due().is_none() {
            self.relist_reprobes();
        }
        self.write_reprobes();
        match self.transitions.are_complete() {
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

    pub(super) fn abort(&mut self, now: Duration, abort: Abort) {
        if matches!(self.state(), State::Starting | State::Pending | State::NotDc | State::Stopping | State::Terminate)
        {
            return;
        }
        self.timers.remove(&Timer::DelayedAbort);
        self.schedule.delayed = None;
        // A graph that is still being computed predates the cause of this abort, and must not run.
        self.schedule.forget();
        self.log(Event::Aborted { number: self.transitions.current.number(), reason: abort.reason.clone() });
        if self.transitions.current.abort_except(abort.exempt, abort.priority, abort.completion, &abort.reason) {
            self.pass_wanted = true;
        } else {
            self.schedule_later(now);
        }
    }

    pub(super) fn delay_abort(&mut self, now: Duration, wait: Duration, reason: &str) {
        self.timers.remove(&Timer::DelayedAbort);
        self.schedule.delayed = Some(reason.to_owned());
        self.start_timer(Timer::DelayedAbort, now, wait);
    }

    pub(super) fn delayed_abort(&mut self, now: Duration) {
        if let (Some(reason), true) = (self.schedule.delayed.take(), self.is_dc()) {
            self.abort(now, Abort::restart(&reason));
        }
    }

    /// On becoming idle ([CT-5.15]).
    pub(super) fn start_recheck(&mut self, now: Duration) {
        let interval = Some(self.options().recheck_interval).filter(|interval| !interval.is_zero());
        let expiry = self.until_expiry(now);
        let repetition = self.repetitions.due().map(|due| due.saturating_sub(now).max(Duration::from_millis(1)));
        if let Some(period) = [interval, expiry, repetition].into_iter().flatten().min() {
            self.timers.insert(Timer::Recheck, now + period);
        }
    }

    fn until_expiry(&self, now: Duration) -> Option<Duration> {
        let left = Duration::from_secs(self.schedule.expires?.max(0) as u64).saturating_sub(self.me.epoch + now);
        Some(left.max(Duration::from_millis(500)))
    }
}

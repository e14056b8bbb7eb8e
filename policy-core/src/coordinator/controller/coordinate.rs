//! The coordinator's loop: schedule, execute, abort, complete ([CT-5]).

use super::ahead::QUEUE_TIMEOUT;
use super::fsa::{Act, Input};
use super::{
    ActionEnd, CallId, Clearing, Controller, Deletion, Event, Message, Output, Receiver, State, Timer, WriteEnd,
};
use crate::coordinator::transition::{Completion, Exempt, INFINITY, Progress, Transition, TransitionKey};
use crate::scheduler::ScheduleRequest;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind, Graph};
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
    source: String,
    delayed: Option<String>,
    /// When the last plan has to be recomputed, even if it was not carried out, in seconds since 1970.
    expires: Option<i64>,
}

impl Scheduling {
    pub(super) fn forget(&mut self) {
        self.expected = None;
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.expected.is_some()
    }
}

impl Controller {
    // --- scheduling --------------------------------------------------------------------------------------------------

    pub(super) fn ask_schedule(&mut self, now: Duration) {
        if !self.is_dc || self.state != State::PolicyEngine {
            return;
        }
        // Until the join has distributed the newest CIB, this copy may not show all running resources.
        if !self.cib_consistent() {
            self.prepend(Input::Election);
            return;
        }
        self.schedule.forget();
        self.reprobe_migration_targets();
        if !self.writing.is_empty() || self.counts.hold_plans() {
            // Its own writes must be in the CIB before that is scheduled [CT-5.1].
            self.start_timer(Timer::ScheduleRetry, now, Duration::from_secs(1));
            return;
        }
        self.timers.remove(&Timer::SchedulerReply);
        self.start_timer(Timer::SchedulerReply, now, SCHEDULER_TIMEOUT);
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
            have_quorum: self.quorate,
            have_watchdog: self.me.watchdog,
            no_quorum_panic: self.last_quorum.counts && !self.quorate,
            leaving: self.leaving.iter().map(|(&id, &epoch)| (id, epoch)).collect(),
        }
    }

    /// A write has ended.
    pub fn handle_written(&mut self, now: Duration, call: CallId, ok: bool) {
        let Some(end) = self.writing.remove(&call) else { return };
        match (end, ok) {
            (WriteEnd::JoinCommitted, true) => {
                self.join_check();
            }
            (WriteEnd::JoinCommitted, false) => self.raise_error(Input::Error),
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
        if self.writing.is_empty() && self.timers.remove(&Timer::ScheduleRetry).is_some() {
            self.append_acts(super::Acts::of(&[Act::Schedule]));
        }
    }

    /// Aborts the transition and schedules again, because an input outside the CIB has changed. Has no effect unless
    /// this node is the coordinator.
    pub fn plan_again(&mut self, now: Duration, reason: &str) {
        if self.is_dc {
            self.abort(now, Abort::restart(reason));
            self.run(now);
        }
    }

    /// The schedule is ready; `source` names the stored input, for the log.
    pub fn handle_graph(&mut self, now: Duration, reference: u64, graph: Graph, source: &str) {
        self.handle_compact_graph(now, reference, graph.into(), source);
    }

    /// The same with a graph that contains each action only once.
    pub fn handle_compact_graph(&mut self, now: Duration, reference: u64, graph: CompactGraph, source: &str) {
        if self.schedule.expected == Some(reference) {
            self.timers.remove(&Timer::SchedulerReply);
            self.schedule.graph = Some((reference, graph, source.to_owned()));
            self.append(Input::PeSuccess);
        }
        self.run(now);
    }

    /// Starts to execute the graph ([CT-5.2]).
    pub(super) fn run_graph(&mut self, now: Duration) {
        let Some((reference, graph, source)) = self.schedule.graph.take() else { return };
        // Only one graph runs at a time: the new one does not know the results of the actions in flight.
        if !self.transition.is_complete() {
            self.abort(now, Abort::restart("Transition active"));
            return;
        }
        // Checked again, because an abort may have come while the graph was queued.
        if self.schedule.expected != Some(reference) {
            self.abort(now, Abort::restart("Transition redundant"));
            return;
        }
        if self.timers.contains_key(&Timer::TransitionDelay) {
            return;
        }
        self.schedule.forget();
        self.schedule.expires = graph.header.recheck_by;
        if self.repetitions.must_wait(now, &graph) {
            return self.append(Input::TeSuccess);
        }
        self.last_quorum.counts |= self.quorate;
        self.schedule.source = source;
        // Timers are keyed by action id, which the new graph reuses.
        self.drop_action_timers();
        self.transition = Transition::of(graph);
        self.transition.add_orderings();
        self.pass_wanted = true;
    }

    // --- execution ---------------------------------------------------------------------------------------------------

    pub(super) fn pass(&mut self, now: Duration) {
        if matches!(self.state, State::Starting | State::Pending | State::NotDc | State::Stopping | State::Terminate) {
            return;
        }
        self.limits.active = self.peers.active();
        self.transition.send_ahead(self.sends_ahead);
        loop {
            if self.transition.is_complete() {
                self.completed(now);
                return;
            }
            let pass = self.transition.pass(&self.limits);
            self.start_routed(now, &pass.fired);
            match pass.progress {
                Progress::Active => {}
                Progress::Pending => return,
                Progress::Terminated if self.transition.break_cycle() => {}
                Progress::Complete | Progress::Terminated => {
                    self.log(Event::TransitionEnd {
                        number: self.transition.number(),
                        tally: self.transition.tally(),
                        aborted: self.transition.reason().is_some(),
                        source: self.schedule.source.clone(),
                        terminated: pass.progress == Progress::Terminated,
                    });
                }
            }
        }
    }

    /// The graph is complete: does what its completion asks for ([CT-5.11]).
    fn completed(&mut self, now: Duration) {
        self.repetitions.ended(now);
        match (self.transition.take_completion(), self.state) {
            (Completion::Done | Completion::Wait, State::TransitionEngine) => self.append(Input::TeSuccess),
            (Completion::Restart, State::TransitionEngine) => self.schedule_later(now),
            (Completion::Restart, State::PolicyEngine) => self.acts.insert(Act::Schedule),
            (Completion::Shutdown, _) => {
                self.append(if self.shutting_down { Input::Stop } else { Input::Terminate });
            }
            _ => {}
        }
    }

    fn schedule_later(&mut self, now: Duration) {
        if self.options.transition_delay.is_zero() {
            self.append(Input::PeCalc);
        } else {
            self.timers.remove(&Timer::TransitionDelay);
            self.start_timer(Timer::TransitionDelay, now, self.options.transition_delay);
        }
    }

    pub(super) fn key_of(&self, action: &Action) -> TransitionKey {
        TransitionKey {
            action: i64::from(action.element.id),
            transition: self.transition.number(),
            target_rc: action.target_rc(),
            uuid: self.me.uuid.clone(),
        }
    }

    /// Starts one action ([CT-5.6]).
    pub(super) fn start_action(&mut self, now: Duration, id: u32) {
        let Some(action) = self.transition.action(id).cloned() else { return };
        match (action.element.kind, action.element.operation.as_str()) {
            // To every controller, this one included.
            (ElementKind::Pseudo, "maintenance_nodes") => {
                self.send(Receiver::All, Message::MaintenanceNodes(action.maintenance));
            }
            (ElementKind::Pseudo, "stonith") => {
                if let [name] = action.downed.as_slice()
                    && self.place_with_id(name).is_some_and(|p| self.is_remote(&p.name))
                {
                    self.remote_down(name, true);
                }
            }
            (ElementKind::Pseudo, _) => {}
            (ElementKind::Cluster, "stonith") => self.start_fencing(&action),
            (ElementKind::Cluster, "do_shutdown") => self.start_shutdown(now, &action),
            (ElementKind::Cluster, "clear_failcount") => self.start_clearing(now, &action),
            (ElementKind::Cluster, "lrm_delete") | (ElementKind::Resource, "delete") => {
                self.start_deletion(now, &action)
            }
            (ElementKind::Cluster | ElementKind::Resource, _) => {
                let key = self.key_of(&action).to_string();
                let feature_set = self.me.feature_set.to_string();
                self.start_remote(
                    now,
                    &action,
                    Message::Invoke { action: self.request_for(&action), key, feature_set },
                );
            }
        }
    }

    /// Sends an action to the node that carries it out, and waits for its end if the action asks for that.
    fn start_remote(&mut self, now: Duration, action: &Action, message: Message) {
        let Some(to) = self.receiver_of(action).map(|p| p.id) else { return self.end_undeliverable(now, action) };
        self.send(Receiver::Node(to), message);
        if action.no_wait() {
            self.log_initiating(action, false, None);
            self.transition.confirm(action.element.id, false);
        } else {
            let timeout = self.timeout_for(action);
            self.log_initiating(action, true, Some(timeout));
            self.start_timer(Timer::Action(action.element.id), now, timeout);
        }
    }

    /// How long to wait for the end of an action ([CT-5.8]).
    fn timeout_for(&self, action: &Action) -> Duration {
        let network = self.transition.network_delay_ms();
        let own = match action.timeout_ms() {
            0 => network,
            timeout => timeout,
        };
        let queued = self.transition.probes_at_once(action.element.id).map_or(Duration::ZERO, |_| QUEUE_TIMEOUT);
        // Longer than the executor's own timeout, so that a node that is alive reports the real result first.
        Duration::from_millis(own.saturating_add(network)) + queued
    }

    pub(super) fn log_initiating(&mut self, action: &Action, awaited: bool, within: Option<Duration>) {
        let element = &action.element;
        self.log(Event::Initiating {
            number: self.transition.number(),
            action: element.id,
            task: element.operation.clone(),
            operation_key: element.key.clone(),
            node: element.node.as_ref().map_or_else(String::new, |p| p.name.clone()),
            awaited,
            within,
        });
    }

    fn start_shutdown(&mut self, now: Duration, action: &Action) {
        let Some(peer) = action.receiver().and_then(|name| self.peers.named(name)).map(|p| p.id) else {
            return self.end_undeliverable(now, action);
        };
        if peer == self.me.id {
            self.transition.complete_with(Completion::Shutdown);
            self.transition.confirm(action.element.id, false);
            return;
        }
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.expected = Some(super::Expected::Down);
        }
        self.start_remote(now, action, Message::DoShutdown);
    }

    fn start_clearing(&mut self, now: Duration, action: &Action) {
        let (Some(primitive), Some(place)) = (&action.primitive, &action.element.node) else {
            return self.end_undeliverable(now, action);
        };
        let operation = action.meta("clear_failure_op").map(|task| {
            let interval = action.meta("clear_failure_interval").and_then(|t| t.parse().ok()).unwrap_or(0);
            (task.to_owned(), interval)
        });
        let message = Message::ClearFailures(Clearing {
            resource: primitive.id.clone(),
            operation,
            place: place.clone(),
            key: self.key_of(action).to_string(),
        });
        self.start_remote(now, action, message);
    }

    fn start_deletion(&mut self, now: Duration, action: &Action) {
        let mut action = action.clone();
        if action.element.on_cib {
            action.element.router = Some(self.me.name.clone());
        }
        let deletion = Deletion {
            resource: action.primitive.as_ref().map(|p| p.id.clone()),
            place: action.element.node.clone(),
            cib_only: action.element.on_cib,
            key: Some(self.key_of(&action).to_string()),
        };
        self.start_remote(now, &action, Message::DeleteHistory(deletion));
    }

    /// The end of an action is known.
    pub(super) fn confirm(&mut self, id: u32, failed: bool) {
        self.end_action(id, ActionEnd::Confirmed, failed);
        self.pass_wanted = true;
    }

    /// Records the end of an action. Only the first call for an action counts.
    pub(super) fn end_action(&mut self, id: u32, end: ActionEnd, failed: bool) {
        self.timers.remove(&Timer::Action(id));
        if self.transition.is_in_flight(id) && !self.transition.is_deferred(id) {
            self.log(Event::ActionEnded { number: self.transition.number(), action: id, end });
        }
        if let Some(action) = self.transition.action(id).filter(|_| failed) {
            self.repetitions.note_failure(action.name());
        }
        match end {
            ActionEnd::LostWithNode => self.transition.fail(id),
            ActionEnd::Confirmed | ActionEnd::Lost => self.transition.confirm(id, failed),
        }
    }

    pub(super) fn drop_action_timers(&mut self) {
        self.timers.retain(|timer| !matches!(timer, Timer::Action(_)));
    }

    // --- aborts ------------------------------------------------------------------------------------------------------

    pub(super) fn abort(&mut self, now: Duration, abort: Abort) {
        if matches!(self.state, State::Starting | State::Pending | State::NotDc | State::Stopping | State::Terminate) {
            return;
        }
        self.timers.remove(&Timer::DelayedAbort);
        self.schedule.delayed = None;
        // A graph that is still being computed predates the cause of this abort, and must not run.
        self.schedule.forget();
        self.log(Event::Aborted { number: self.transition.number(), reason: abort.reason.clone() });
        if self.transition.abort_except(abort.exempt, abort.priority, abort.completion, &abort.reason) {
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
        if let (Some(reason), true) = (self.schedule.delayed.take(), self.is_dc) {
            self.abort(now, Abort::restart(&reason));
        }
    }

    /// On becoming idle ([CT-5.15]).
    pub(super) fn start_recheck(&mut self, now: Duration) {
        let interval = Some(self.options.recheck_interval).filter(|interval| !interval.is_zero());
        let expiry = self.schedule.expires.map(|due| {
            let left = Duration::from_secs(due.max(0) as u64).saturating_sub(self.me.epoch + now);
            left.max(Duration::from_millis(500))
        });
        let repetition = self.repetitions.due().map(|due| due.saturating_sub(now).max(Duration::from_millis(1)));
        if let Some(period) = [interval, expiry, repetition].into_iter().flatten().min() {
            self.start_timer(Timer::Recheck, now, period);
        }
    }

    /// A node was lost, and will not answer for its actions any more: they fail ([CT-5.13]).
    pub(super) fn fail_actions_of(&mut self, now: Duration, node: &str) {
        if !self.is_dc || self.transition.is_complete() {
            return;
        }
        // Fencing is exempt: the loss of its target is expected, and only the fencer can tell whether the node is off
        // or merely unreachable.
        let lost: Vec<u32> = self
            .transition
            .unconfirmed()
            .filter(|a| a.element.kind != ElementKind::Pseudo && a.element.operation != "stonith")
            .filter(|a| {
                a.element.router.as_deref() == Some(node) || a.element.node.as_ref().is_some_and(|p| p.name == node)
            })
            .map(|a| a.element.id)
            .collect();
        for &id in &lost {
            self.end_action(id, ActionEnd::LostWithNode, true);
        }
        if !lost.is_empty() {
            self.abort(now, Abort::restart("Node failure"));
        }
    }
}

//! Execution of a graph: which actions may start, which have failed, and when to stop ([CT-5.3] to [CT-5.11]).
//!
//! [`Transition`] keeps the state of one graph: it returns the actions that may start next, takes their results, and
//! reports when nothing is left to wait for. It sends nothing itself: the coordinator carries out the actions.
//!
//! ```
//! use policy_core::scheduler::graph::{Action, ElementKind, Graph, Synapse};
//! use policy_core::coordinator::transition::{Limits, Transition};
//!
//! let stop = Action::new(1, ElementKind::Resource, "stop", "db_stop_0").on("n1", "1");
//! let start = Action::new(2, ElementKind::Resource, "start", "db_start_0").on("n2", "2");
//! let mut graph = Graph::default();
//! graph.synapses.push(Synapse { id: 0, priority: 0, inputs: vec![], action: stop.clone() });
//! graph.synapses.push(Synapse { id: 1, priority: 0, inputs: vec![stop.element], action: start });
//! let mut transition = Transition::new(graph);
//! assert_eq!(transition.pass(&Limits::default()).fired, [1]);
//! transition.confirm(1, false);
//! assert_eq!(transition.pass(&Limits::default()).fired, [2]);
//! ```

mod action;
mod concurrent;
mod invariants;
mod key;
mod load;
mod queue;
mod routes;

pub(super) use concurrent::Occupancy;
pub use key::{KeyError, TransitionKey, TransitionMagic};
pub use load::{Limits, LoadMode, NodeLimit};

use crate::scheduler::graph::{Action, CompactGraph, ElementKind, Graph, Step, Steps};
use cib_core::rules::{parse_integer, parse_interval};
use queue::Queue;
use std::collections::{BTreeMap, BTreeSet};

/// The priority of bookkeeping actions, which nothing may hold back, and of aborts that hold back everything else.
pub const INFINITY: i32 = 1_000_000;

/// What to do when the graph is complete. The highest value that was requested wins ([CT-5.10]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Completion {
    /// Become idle.
    #[default]
    Done,
    /// Become idle and wait for the next event.
    Wait,
    /// Schedule again.
    Restart,
    /// Leave.
    Shutdown,
}

/// The actions that are exempt from an abort, so that one new plan covers all their results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exempt {
    Nothing,
    /// The actions that connect remote nodes, and all that only wait for a job slot: without limits they would have
    /// begun.
    Connections,
    ConnectionsAndProbes,
}

/// How a pass ended ([CT-5.4]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// Something was started.
    Active,
    /// Nothing to start, results are awaited.
    Pending,
    /// Nothing to start and nothing awaited.
    Complete,
    /// The transition has ended, but some actions could never start, although nothing was aborted.
    Terminated,
}

/// The outcome of one pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pass {
    /// Numbers of the actions to carry out, in order. They include pseudo-actions, which are already confirmed, so
    /// another pass may start more.
    pub fired: Vec<u32>,
    /// The state of the graph after the pass.
    pub progress: Progress,
}

/// Counters of a graph, as the log line of its end shows them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Tally {
    /// Confirmed synapses.
    pub completed: usize,
    /// Started and awaited.
    pub pending: usize,
    /// Started in the last pass.
    pub fired: usize,
    /// Synapses held back by a failure or by the abort priority.
    pub skipped: usize,
    /// Synapses that wait for others.
    pub incomplete: usize,
}

/// The execution state of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Its inputs are not done.
    Waiting,
    /// In the queue.
    Ready,
    /// Its inputs are done, but its priority is below that of the abort.
    HeldBack,
    InFlight,
    Confirmed,
    /// It will never end.
    Failed,
}

#[derive(Clone, Debug)]
struct StepState {
    /// It was confirmed with the expected result, and no other has followed.
    succeeded: bool,
    stage: Stage,
    executed: bool,
    /// Inputs not confirmed yet.
    waiting: usize,
}

impl StepState {
    fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Confirmed | Stage::Failed)
    }
}

/// How many steps are at a stage.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    held_back: usize,
    confirmed: usize,
    failed: usize,
}

/// One graph being carried out.
#[derive(Clone, Debug)]
pub struct Transition {
    number: i64,
    /// The actions and their priorities; `states` counts their inputs.
    synapses: Vec<Step>,
    states: Vec<StepState>,
    by_action: BTreeMap<u32, usize>,
    /// For each synapse those that wait for it.
    followers: Vec<Vec<u32>>,
    queue: Queue,
    in_flight: BTreeSet<usize>,
    routes: routes::Routes,
    counts: Counts,
    /// The synapses that take a node down, by its id.
    downing: BTreeMap<String, Vec<usize>>,
    /// The synapses that cancel an operation, by its key.
    cancelling: BTreeMap<String, Vec<usize>>,
    abort_priority: i32,
    /// The same for actions that connect remote nodes.
    connection_priority: i32,
    /// The same for other probes.
    probe_priority: i32,
    completion: Completion,
    /// Whether the planner asks for another plan. That does not override [`Completion::Wait`], which ends the attempts
    /// at a fencing.
    pub(in crate::coordinator) needs_next_plan: bool,
    reason: Option<String>,
    complete: bool,
    /// Whether a new plan may be executed before this one is complete ([CT-5.16]).
    superseded: bool,
    tally: Tally,
    batch_limit: i64,
    /// Whether probes may be sent ahead.
    sends_ahead: bool,
    network_delay_ms: u64,
    fencing_timeout_ms: u64,
    failed_stop_infinite: bool,
    failed_start_infinite: bool,
    recheck_by: Option<i64>,
}

impl Transition {
    /// A graph, ready to start ([CT-5.3]).
    pub fn new(graph: Graph) -> Self {
        Transition::of(graph.into())
    }

    /// Creates a transition from a graph that contains each action only once.
    pub fn of(graph: CompactGraph) -> Self {
        let by_action: BTreeMap<u32, usize> = (0..graph.count()).map(|i| (graph.step(i).0.element.id, i)).collect();
        let mut followers = vec![Vec::new(); graph.count()];
        let mut states =
            vec![StepState { stage: Stage::Waiting, executed: false, succeeded: false, waiting: 0 }; graph.count()];
        for (i, state) in states.iter_mut().enumerate() {
            state.waiting = graph.inputs(i).len();
            for input in graph.inputs(i) {
                // An input outside the graph can never be confirmed [OR-9.3]; the synapse stays incomplete.
                if let Some(&first) = by_action.get(&input) {
                    followers[first].push(i as u32);
                }
            }
        }
        let CompactGraph { header, steps: mut synapses, .. } = graph;
        let (mut downing, mut cancelling) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for (i, synapse) in synapses.iter_mut().enumerate() {
            synapse.inputs = Vec::new();
            for node in &synapse.action.downed {
                downing.entry(node.clone()).or_default().push(i);
            }
            if synapse.action.element.operation == "cancel" {
                cancelling.entry(synapse.action.element.key.clone()).or_default().push(i);
            }
        }
        let migration_limit = header.migration_limit.as_deref().and_then(|t| usize::try_from(parse_integer(t)?).ok());
        let queue = Queue::new(&synapses, migration_limit.filter(|&limit| limit > 0).unwrap_or(usize::MAX));
        let parse = |text: &str| parse_interval(text).ok().map(u64::from);
        let infinite = |text: &str| text != "1";
        let network_delay_ms = parse(&header.cluster_delay).unwrap_or(60_000);
        let mut transition = Transition {
            number: i64::from(header.transition_id),
            synapses,
            states,
            by_action,
            followers,
            queue,
            in_flight: BTreeSet::new(),
            routes: routes::Routes::default(),
            counts: Counts::default(),
            downing,
            cancelling,
            abort_priority: 0,
            connection_priority: 0,
            probe_priority: 0,
            completion: Completion::Done,
            needs_next_plan: false,
            reason: None,
            complete: false,
            superseded: false,
            tally: Tally::default(),
            batch_limit: parse_integer(&header.batch_limit).unwrap_or(0),
            sends_ahead: false,
            network_delay_ms,
            fencing_timeout_ms: parse(&header.fencing_timeout).unwrap_or(network_delay_ms),
            failed_stop_infinite: infinite(&header.failed_stop_offset),
            failed_start_infinite: infinite(&header.failed_start_offset),
            recheck_by: header.recheck_by,
        };
        for i in 0..transition.states.len() {
            transition.note_inputs(i);
        }
        transition
    }

    /// A complete graph without actions, whose completion is to schedule ([CT-2.4]).
    pub fn blank() -> Self {
        let mut blank = Transition::new(Graph::default());
        blank.number = -1;
        blank.complete = true;
        blank.completion = Completion::Restart;
        blank
    }

    /// Number of the graph.
    pub fn number(&self) -> i64 {
        self.number
    }

    /// `cluster-delay`: how much longer than the timeout of its action an answer may take, in milliseconds.
    pub fn network_delay_ms(&self) -> u64 {
        self.network_delay_ms
    }

    /// `fencing-timeout`, milliseconds.
    pub fn fencing_timeout_ms(&self) -> u64 {
        self.fencing_timeout_ms
    }

    /// Whether a failed `start` or `stop` counts as INFINITY ([CT-5.14]).
    pub fn failure_is_infinite(&self, task: &str) -> bool {
        match task {
            "start" => self.failed_start_infinite,
            "stop" => self.failed_stop_infinite,
            _ => false,
        }
    }

    /// Epoch second at which to schedule again at the latest.
    pub fn recheck_by(&self) -> Option<i64> {
        self.recheck_by
    }

    /// Nothing is left to start or to wait for.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// Counters as of the last pass.
    pub fn tally(&self) -> Tally {
        self.tally
    }

    /// Why the transition was aborted, if it was.
    pub fn reason(&self) -> Option<&str> {
        self.reason.as_deref()
    }

    /// An action by number.
    pub fn action(&self, id: u32) -> Option<&Action> {
        self.by_action.get(&id).map(|&i| &self.synapses[i].action)
    }

    /// Priority of the synapse of an action.
    pub fn priority(&self, id: u32) -> i32 {
        self.by_action.get(&id).map_or(0, |&i| self.synapses[i].priority)
    }

    /// Whether an action has ended, or is known to have no end.
    pub fn has_ended(&self, id: u32) -> bool {
        self.by_action.get(&id).is_some_and(|&i| self.states[i].has_ended())
    }

    /// Whether an action was started and has not ended.
    pub fn is_in_flight(&self, id: u32) -> bool {
        self.by_action.get(&id).is_some_and(|&i| self.states[i].stage == Stage::InFlight)
    }

    /// All actions that were started, in graph order.
    pub fn executed(&self) -> impl Iterator<Item = &Action> {
        self.synapses.iter().zip(&self.states).filter(|(_, s)| s.executed).map(|(s, _)| &s.action)
    }

    /// Started actions whose end has not been seen, in graph order.
    pub fn in_flight(&self) -> impl Iterator<Item = &Action> {
        self.in_flight.iter().map(|&i| &self.synapses[i].action)
    }

    /// Actions neither confirmed nor failed, in graph order.
    pub fn unconfirmed(&self) -> impl Iterator<Item = &Action> {
        self.synapses.iter().zip(&self.states).filter(|(_, s)| !s.has_ended()).map(|(s, _)| &s.action)
    }

    /// The executed action that takes the node with this XML id down, if any ([CT-5.12]).
    pub fn takes_down(&self, node_id: &str) -> Option<&Action> {
        let mut all = self.downing.get(node_id)?.iter();
        all.find(|&&i| self.states[i].executed).map(|&i| &self.synapses[i].action)
    }

    /// The actions that cancel the operation with this key, one for each node, and have not ended.
    pub(super) fn cancelling(&self, operation_key: &str) -> impl Iterator<Item = &Action> {
        let all = self.cancelling.get(operation_key).into_iter().flatten();
        all.filter(|&&i| !self.states[i].has_ended()).map(|&i| &self.synapses[i].action)
    }

    /// One pass over the graph ([CT-5.4]). It costs as much as has changed since the last one, not as much as the graph
    /// is long.
    pub fn pass(&mut self, limits: &Limits) -> Pass {
        self.pass_beside(limits, &Occupancy::default())
    }

    /// The same, while actions of other transitions use a part of the limits.
    pub(super) fn pass_beside(&mut self, limits: &Limits, others: &Occupancy) -> Pass {
        let left = (self.batch_limit > 0).then(|| self.batch_limit - others.total as i64);
        // If the others have used up the batch, nodes take no jobs, but fencing still starts.
        let batch = limits.batch(left.map_or(0, |left| left.max(1)));
        // Probes that wait on one node would use up the limit of all.
        self.queue.send_ahead(self.sends_ahead && batch == 0 && others.total == 0);
        self.queue.limit(limits, others, left.is_none_or(|left| left > 0));
        let completed = self.counts.confirmed;
        let mut fired = Vec::new();
        let mut from = 0;
        while batch == 0 || (self.in_flight.len() as i64) < batch {
            let Some(i) = self.queue.start(from) else { break };
            self.assert_may_start(i);
            from = i + 1;
            self.states[i].stage = Stage::InFlight;
            self.states[i].executed = true;
            self.in_flight.insert(i);
            let element = &self.synapses[i].action.element;
            fired.push(element.id);
            if element.kind == ElementKind::Pseudo {
                self.confirm(element.id, false);
            }
        }
        let (pending, counts) = (self.in_flight.len(), self.counts);
        self.tally = Tally {
            completed,
            pending,
            fired: fired.len(),
            skipped: counts.failed + counts.held_back,
            incomplete: self.synapses.len() - counts.confirmed - counts.failed - pending,
        };
        let progress = match (pending, fired.is_empty()) {
            (0, true) if others.total > 0 && self.queue.iter().next().is_some() => Progress::Pending,
            (0, true) if self.tally.incomplete > 0 && self.abort_priority <= 0 => Progress::Terminated,
            (0, true) => Progress::Complete,
            (_, true) => Progress::Pending,
            (_, false) => Progress::Active,
        };
        self.complete |= matches!(progress, Progress::Complete | Progress::Terminated);
        Pass { fired, progress }
    }

    /// Whether passes may exceed a member's job limit with probes, which the member then queues.
    pub(super) fn send_ahead(&mut self, may: bool) {
        self.sends_ahead = may;
    }

    /// For a probe that the last pass has started: how many may run at once on its node, if the node has to enforce the
    /// limit.
    pub(super) fn probes_at_once(&self, id: u32) -> Option<usize> {
        self.queue.probes_at_once(*self.by_action.get(&id)?)
    }

    /// A probe in flight has not begun, and is to be started again. Returns whether there is such a probe.
    pub(super) fn requeue_probe(&mut self, id: u32) -> bool {
        let is_probe = self.is_in_flight(id) && self.action(id).is_some_and(Action::is_probe);
        let Some(i) = is_probe.then(|| self.end(id, Stage::Waiting)).flatten() else { return false };
        self.states[i].executed = false;
        self.queue.shrink_window(i);
        self.note_inputs(i);
        true
    }

    /// Puts a synapse into the queue once all its inputs are confirmed, unless an abort holds it back.
    fn note_inputs(&mut self, i: usize) {
        if self.states[i].waiting > 0 {
            return;
        }
        if self.is_held_back(i) {
            self.states[i].stage = Stage::HeldBack;
            self.counts.held_back += 1;
        } else {
            self.states[i].stage = Stage::Ready;
            self.queue.add(i);
        }
    }

    /// Whether an abort keeps a synapse from starting. Nothing holds back a pseudo-action.
    fn is_held_back(&self, i: usize) -> bool {
        let Step { priority, action, .. } = &self.synapses[i];
        let least = match action {
            _ if action.connects() => self.connection_priority,
            _ if action.is_probe() => self.probe_priority,
            _ => self.abort_priority,
        };
        let is_outdated = self.superseded && action.element.operation != "notify";
        (*priority < least || is_outdated) && action.element.kind != ElementKind::Pseudo
    }

    /// The end of an action ([CT-5.5]); `failed` stops what depends on it, except bookkeeping of priority INFINITY.
    /// Unknown actions and those that have ended change nothing: a result may come after its node was taken for lost.
    pub fn confirm(&mut self, id: u32, failed: bool) {
        if let Some(i) = self.end(id, Stage::Confirmed) {
            self.states[i].executed = true;
            self.states[i].succeeded = !failed;
            self.counts.confirmed += 1;
            self.release_followers(i, failed);
        }
    }

    /// A recurring action that has ended reports a failure. Returns whether it is its first.
    pub(in crate::coordinator) fn note_later_failure(&mut self, id: u32) -> bool {
        self.by_action.get(&id).is_some_and(|&i| std::mem::take(&mut self.states[i].succeeded))
    }

    /// Fails an action that will never end, and its synapse ([CT-5.13]).
    pub fn fail(&mut self, id: u32) {
        if let Some(i) = self.end(id, Stage::Failed) {
            self.counts.failed += 1;
            self.release_followers(i, true);
        }
    }

    /// Takes an action out of the queue or out of flight, gives it another stage, and returns its index, unless it is
    /// unknown or has ended before.
    fn end(&mut self, id: u32, last: Stage) -> Option<usize> {
        let i = self.by_action.get(&id).copied().filter(|&i| !self.states[i].has_ended())?;
        match std::mem::replace(&mut self.states[i].stage, last) {
            Stage::InFlight => {
                self.in_flight.remove(&i);
                self.queue.end(i);
            }
            Stage::Ready => self.queue.withdraw(i),
            Stage::HeldBack => self.counts.held_back -= 1,
            Stage::Waiting | Stage::Confirmed | Stage::Failed => {}
        }
        Some(i)
    }

    /// Releases the synapses that wait for this one; after a failure, only bookkeeping of priority INFINITY ([CT-5.5]).
    fn release_followers(&mut self, i: usize, failed: bool) {
        for f in std::mem::take(&mut self.followers[i]) {
            let f = f as usize;
            if self.states[f].stage == Stage::Waiting && (!failed || self.synapses[f].priority == INFINITY) {
                self.states[f].waiting -= 1;
                self.note_inputs(f);
            }
        }
    }

    /// Raises priority and completion action of a running graph; `true` if the graph runs ([CT-5.10]).
    pub fn abort(&mut self, priority: i32, completion: Completion, reason: &str) -> bool {
        self.abort_except(Exempt::Nothing, priority, completion, reason)
    }

    /// Whether the connection to this remote node is being started.
    pub(super) fn is_connecting(&self, node: &str) -> bool {
        let of_node = |action: &Action| action.primitive.as_ref().is_some_and(|primitive| primitive.id == node);
        self.in_flight().any(|action| action.element.operation == "start" && of_node(action) && action.connects())
    }

    /// As [`abort`](Self::abort), but what is `exempt` still starts, unless another abort holds it back.
    pub(super) fn abort_except(&mut self, exempt: Exempt, priority: i32, completion: Completion, reason: &str) -> bool {
        if !self.is_active() {
            return false;
        }
        if priority > self.abort_priority {
            self.reason = Some(reason.to_owned());
        }
        let (of_connections, of_probes) = match exempt {
            Exempt::Nothing => (priority, priority),
            Exempt::Connections => (0, priority),
            Exempt::ConnectionsAndProbes => (0, 0),
        };
        let rises = priority > self.abort_priority
            || of_connections > self.connection_priority
            || of_probes > self.probe_priority;
        self.probe_priority = self.probe_priority.max(of_probes);
        // The priority only rises: a later, weaker abort must not release actions that an earlier one held back.
        self.abort_priority = self.abort_priority.max(priority);
        self.connection_priority = self.connection_priority.max(of_connections);
        if rises && exempt != Exempt::Connections {
            self.hold_back_queued();
        }
        self.completion = self.completion.max(completion);
        true
    }

    fn hold_back_queued(&mut self) {
        let held_back: Vec<usize> = self.queue.iter().filter(|&i| self.is_held_back(i)).collect();
        for i in held_back {
            self.queue.withdraw(i);
            self.states[i].stage = Stage::HeldBack;
            self.counts.held_back += 1;
        }
    }

    /// Takes the completion action, so that a second call returns `Done` ([CT-5.11]).
    pub fn take_completion(&mut self) -> Completion {
        self.reason = None;
        match (std::mem::take(&mut self.completion), std::mem::take(&mut self.needs_next_plan)) {
            (Completion::Done, true) => Completion::Restart,
            (completion, _) => completion,
        }
    }

    /// Asks for a shutdown at the end, as the DC's own `do_shutdown` does ([CT-5.6]).
    pub fn complete_with(&mut self, completion: Completion) {
        self.completion = self.completion.max(completion);
    }

    /// Leaves the DC's own shutdown to the next transition.
    pub(super) fn postpone_shutdown(&mut self) {
        self.completion = self.completion.min(Completion::Restart);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_has_the_spellings_of_the_cluster_options() {
        let mut graph = Graph::default();
        graph.header.cluster_delay = "PT90S".into();
        graph.header.fencing_timeout = "PT5M".into();
        graph.header.batch_limit = "4.0".into();
        let it = Transition::new(graph);
        assert_eq!((it.network_delay_ms, it.fencing_timeout_ms, it.batch_limit), (90_000, 300_000, 4));
    }
}

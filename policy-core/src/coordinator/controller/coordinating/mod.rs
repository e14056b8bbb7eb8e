//! The state that only a coordinator has.
//!
//! Nothing here knows the [`Controller`](super::Controller), sends a message or starts a timer.

mod abort;
mod backoff;
mod calculation;
mod failcounts;
mod reprobes;
mod round;
mod transitions;

pub(super) use abort::Abort;
pub use backoff::Repetition;
pub(super) use failcounts::COUNT_TIMEOUT;
pub(super) use transitions::{ActionRef, Advance, Transitions};

use super::{ActionEnd, NodeId};
use crate::coordinator::transition::Transition;
use crate::scheduler::graph::CompactGraph;
use backoff::Repetitions;
use calculation::Calculation;
use failcounts::Counts;
use reprobes::ReprobeLists;
use round::Round;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The coordinator's role. It is created when a node wins an election, lasts through further elections that the node
/// wins, and is dropped when the node steps down or exits.
#[derive(Clone, Debug)]
pub(super) struct Coordinating {
    /// When this node last won an election.
    elected: Duration,
    round: Round,
    /// The nodes that want to leave, with the epoch second of their request.
    leaving: BTreeMap<NodeId, u64>,
    counts: Counts,
    calculation: Calculation,
    repetitions: Repetitions,
    reprobes: ReprobeLists,
    transitions: Transitions,
    /// Whether to make a pass over the graph after the current input.
    pass_wanted: bool,
    /// The reason for the abort whose timer runs.
    delayed_abort: Option<String>,
    /// The action ids of the results from outside any transition that the current change of the CIB has shown.
    handled_outside: BTreeSet<i64>,
}

impl Coordinating {
    pub(super) fn new(elected: Duration) -> Self {
        Coordinating {
            elected,
            round: Round::default(),
            leaving: BTreeMap::new(),
            counts: Counts::default(),
            calculation: Calculation::default(),
            repetitions: Repetitions::default(),
            reprobes: ReprobeLists::default(),
            transitions: Transitions::default(),
            pass_wanted: false,
            delayed_abort: None,
            handled_outside: BTreeSet::new(),
        }
    }

    /// The coordinator has won another election. It gives up its transitions: all nodes join again, and report what
    /// they are running.
    pub(super) fn reelect(&mut self, now: Duration) {
        self.elected = now;
        self.transitions = Transitions::default();
        self.repetitions.forget();
    }

    pub(super) fn elected(&self) -> Duration {
        self.elected
    }

    // --- parts -------------------------------------------------------------------------------------------------------

    pub(super) fn round(&self) -> &Round {
        &self.round
    }

    pub(super) fn round_mut(&mut self) -> &mut Round {
        &mut self.round
    }

    pub(super) fn counts(&self) -> &Counts {
        &self.counts
    }

    pub(super) fn counts_mut(&mut self) -> &mut Counts {
        &mut self.counts
    }

    pub(super) fn calculation(&self) -> &Calculation {
        &self.calculation
    }

    pub(super) fn calculation_mut(&mut self) -> &mut Calculation {
        &mut self.calculation
    }

    pub(super) fn repetitions(&self) -> &Repetitions {
        &self.repetitions
    }

    pub(super) fn repetitions_mut(&mut self) -> &mut Repetitions {
        &mut self.repetitions
    }

    pub(super) fn reprobes_mut(&mut self) -> &mut ReprobeLists {
        &mut self.reprobes
    }

    pub(super) fn transitions(&self) -> &Transitions {
        &self.transitions
    }

    pub(super) fn transitions_mut(&mut self) -> &mut Transitions {
        &mut self.transitions
    }

    // --- nodes that leave --------------------------------------------------------------------------------------------

    /// A node asks to leave. Returns whether a plan is under way that does not know that.
    pub(super) fn note_leaving(&mut self, node: NodeId, epoch: u64) -> bool {
        let is_new = self.leaving.insert(node, epoch).is_none();
        let outdates_plan = is_new && (!self.transitions.are_complete() || self.calculation.is_awaited());
        if outdates_plan {
            self.transitions.hold_back_deferred();
        }
        outdates_plan
    }

    pub(super) fn note_left(&mut self, node: NodeId) {
        self.leaving.remove(&node);
    }

    pub(super) fn leaving(&self) -> &BTreeMap<NodeId, u64> {
        &self.leaving
    }

    // --- execution ---------------------------------------------------------------------------------------------------

    /// Starts to execute the graph that was accepted last.
    pub(super) fn begin(&mut self, graph: CompactGraph, source: String) {
        debug_assert!(!self.calculation.is_awaited(), "a graph runs although a newer one is requested");
        let needs_next_plan = graph.needs_next_plan;
        let mut transition = Transition::of(graph);
        transition.needs_next_plan = needs_next_plan;
        self.transitions.begin(transition, source);
        self.pass_wanted = true;
    }

    pub(super) fn want_pass(&mut self) {
        self.pass_wanted = true;
    }

    pub(super) fn take_pass_wanted(&mut self) -> bool {
        std::mem::take(&mut self.pass_wanted)
    }

    /// Records the end of an action. Returns whether it had been sent, and had not ended before.
    pub(super) fn end_action(&mut self, at: ActionRef, end: ActionEnd, failed: bool) -> bool {
        let was_sent = self.transitions.end_action(at, end, failed);
        let Some(transition) = self.transitions.get(at.transition) else { return false };
        let Some(action) = transition.action(at.id) else { return false };
        if failed {
            self.repetitions.note_failure(action.name());
        }
        self.pass_wanted |= transition.is_superseded();
        was_sent
    }

    /// Notes a result that no transition has asked for. Returns `false` if it was handled already: a failure has two
    /// entries in a history.
    pub(super) fn note_outside(&mut self, action: i64) -> bool {
        self.handled_outside.insert(action)
    }

    /// A change of the CIB was handled.
    pub(super) fn forget_outside(&mut self) {
        self.handled_outside.clear();
    }

    // --- aborts ------------------------------------------------------------------------------------------------------

    /// Aborts the plan, at whatever stage it is. Returns whether a transition runs, whose end leads to the next plan.
    pub(super) fn abort(&mut self, abort: &Abort) -> bool {
        self.delayed_abort = None;
        // A graph that is still being computed predates the cause of this abort, and must not run.
        self.calculation.forget();
        let runs = self.transitions.abort(abort);
        self.pass_wanted |= runs;
        runs
    }

    pub(super) fn delay_abort(&mut self, reason: &str) {
        self.delayed_abort = Some(reason.to_owned());
    }

    pub(super) fn take_delayed_abort(&mut self) -> Option<Abort> {
        self.delayed_abort.take().map(|reason| Abort::restart(&reason))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduler::graph::{Action, ElementKind, Step};

    fn graph() -> CompactGraph {
        let start = Action::new(1, ElementKind::Resource, "start", "a_start_0").on("n1", "1");
        CompactGraph { steps: vec![Step::new(0, start, vec![])], ..CompactGraph::default() }
    }

    #[test]
    fn an_abort_rejects_a_graph_that_is_computed_or_queued() {
        for is_queued in [false, true] {
            let mut role = Coordinating::new(Duration::ZERO);
            role.calculation_mut().request(1);
            if is_queued {
                role.calculation_mut().answer(1, graph(), "");
            }
            assert!(!role.abort(&Abort::restart("test")), "no transition runs");
            assert!(!role.calculation().expects(1));
            assert_eq!(role.calculation_mut().take_answer().map(|it| it.0), is_queued.then_some(1));
        }
    }

    #[test]
    fn another_election_ends_the_transitions_but_no_request_to_leave() {
        let mut role = Coordinating::new(Duration::ZERO);
        role.begin(graph(), String::new());
        assert!(role.note_leaving(2, 100), "the plan may start something there");
        assert!(!role.note_leaving(2, 101), "one abort is enough");
        role.reelect(Duration::from_secs(1));
        assert!(role.transitions().are_complete());
        assert!(role.leaving().contains_key(&2));
    }
}

//! The queue of ready actions, and the job limits of nodes ([CT-5.4], [CT-5.7]).
//!
//! Nothing here searches the graph. A step whose inputs are done, but whose node has no free job slot, waits at that
//! node, and is looked at again when something ends there.

use std::collections::{BTreeMap, BTreeSet};

use super::Occupancy;
use super::load::{Limits, NodeLimit};
use crate::scheduler::graph::{Action, ElementKind, Step};
use smallvec::SmallVec;

/// The most probes in flight on a node, if they are sent ahead.
const WINDOW: usize = 64;

/// What an action needs to start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Nothing,
    /// A free job slot on its nodes. An action whose result is not awaited does not occupy the slot.
    Slot {
        awaited: bool,
        migration: bool,
    },
    /// The end of all jobs on the node, which it takes down. Graphs order stops, but not probes, before the end of a
    /// node. If a probe finds a running resource there, as after the cleanup of a resource on a leaving node, that must
    /// be stopped first.
    Idle,
}

/// The nodes that a step uses.
#[derive(Clone, Debug)]
struct Demand {
    need: Need,
    /// The nodes to whose load it adds.
    loads: SmallVec<usize, 2>,
    /// The node that carries it out.
    receiver: usize,
    /// Whether it is a probe that a member runs itself, and so can be sent ahead.
    is_own_probe: bool,
}

/// A node, with what runs there and what waits for it.
#[derive(Clone, Debug, Default)]
struct Node {
    name: String,
    /// Whether these are the node's job slots for connections.
    for_connections: bool,
    /// How many jobs and migrations of this graph it takes.
    limit: usize,
    migration_limit: usize,
    jobs: usize,
    migrations: usize,
    /// Those of its jobs that can be sent ahead.
    probes: usize,
    /// How many probes it has rejected.
    rejected: usize,
    /// Jobs that run there or could start.
    open: usize,
    for_job: BTreeSet<usize>,
    for_migration: BTreeSet<usize>,
    for_idle: BTreeSet<usize>,
    /// Probes that wait while they may be sent ahead. Otherwise they wait for a job.
    for_probe: BTreeSet<usize>,
}

impl Node {
    /// Whether a probe can be sent ahead. The node counts only its probes, so it must have no other jobs, and those
    /// that wait must not be overtaken.
    fn takes_probe(&self) -> bool {
        let only_probes = self.jobs == self.probes && self.for_job.is_empty();
        self.jobs < self.limit || only_probes && self.jobs + self.rejected < WINDOW
    }
}

/// Steps whose inputs are done, by their index in the graph.
#[derive(Clone, Debug)]
pub(super) struct Queue {
    demands: Vec<Demand>,
    nodes: Vec<Node>,
    /// The steps to look at in the next pass; the others wait at nodes.
    next: BTreeSet<usize>,
    /// How many migrations a node takes.
    migration_limit: usize,
    /// The limits of nodes as of the last pass, unless other transitions have reduced them.
    limits: Option<(BTreeMap<String, NodeLimit>, usize)>,
    /// Whether probes are sent ahead.
    ahead: bool,
}

impl Queue {
    /// An empty queue for the steps of a graph.
    pub(super) fn new(steps: &[Step], migration_limit: usize) -> Self {
        // Connections to remote nodes run no agent and have their own job slots, so hundreds of them do not delay the
        // node's services.
        let mut pools = BTreeMap::new();
        let mut number = |name, for_connections: bool| {
            let next = pools.len();
            *pools.entry((name, for_connections)).or_insert(next)
        };
        let mut demands = Vec::with_capacity(steps.len());
        for Step { action, .. } in steps {
            demands.push(Demand {
                need: Need::of(action),
                loads: action.loaded_nodes().into_iter().map(|name| number(name, action.connects())).collect(),
                receiver: number(action.receiver().unwrap_or(""), false),
                is_own_probe: action.is_own_probe(),
            });
        }
        let mut nodes = vec![Node::default(); pools.len()];
        for ((name, for_connections), at) in pools {
            nodes[at].for_connections = for_connections;
            name.clone_into(&mut nodes[at].name);
        }
        Queue { demands, nodes, next: BTreeSet::new(), migration_limit, limits: None, ahead: false }
    }

    /// The inputs of a step are done.
    pub(super) fn add(&mut self, step: usize) {
        self.next.insert(step);
        self.note_open(step, true);
    }

    /// Takes out the next step that may start, at or after `from`.
    pub(super) fn start(&mut self, mut from: usize) -> Option<usize> {
        loop {
            let step = *self.next.range(from..).next()?;
            self.next.remove(&step);
            let held = self.hold(step);
            if !held {
                self.count(step, true);
            }
            self.wake_waiters(step);
            if !held {
                return Some(step);
            }
            from = step + 1;
        }
    }

    /// A step that was started has ended.
    pub(super) fn end(&mut self, step: usize) {
        self.count(step, false);
        self.note_open(step, false);
        self.wake_waiters(step);
    }

    /// A step will not start any more.
    pub(super) fn withdraw(&mut self, step: usize) {
        self.next.remove(&step);
        let Demand { loads, receiver, .. } = &self.demands[step];
        for &node in loads.iter().chain([receiver]) {
            let Node { for_job, for_migration, for_idle, for_probe, .. } = &mut self.nodes[node];
            for waiting in [for_job, for_migration, for_idle, for_probe] {
                waiting.remove(&step);
            }
        }
        self.note_open(step, false);
        self.wake_waiters(step);
    }

    /// All steps that have not started.
    pub(super) fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        let waiting = self.nodes.iter().flat_map(|n| [&n.for_job, &n.for_migration, &n.for_idle, &n.for_probe]);
        std::iter::once(&self.next).chain(waiting).flatten().copied()
    }

    /// Takes over the limits of a pass, less what other transitions use.
    pub(super) fn limit(&mut self, limits: &Limits, others: &Occupancy, takes_jobs: bool) {
        let is_alone = others.total == 0;
        let is_same = |(nodes, max): &(_, _)| *nodes == limits.nodes && *max == limits.default_max;
        if is_alone && self.limits.as_ref().is_some_and(is_same) {
            return;
        }
        self.limits = is_alone.then(|| (limits.nodes.clone(), limits.default_max));
        for at in 0..self.nodes.len() {
            let node = &mut self.nodes[at];
            let (jobs, migrations) = others.on(&node.name, node.for_connections);
            node.limit = if takes_jobs { limits.jobs(&node.name).saturating_sub(jobs) } else { 0 };
            node.migration_limit = self.migration_limit.saturating_sub(migrations);
            self.wake(at);
        }
    }

    /// Whether probes are sent ahead from here on.
    pub(super) fn send_ahead(&mut self, ahead: bool) {
        if std::mem::replace(&mut self.ahead, ahead) != ahead {
            for node in &mut self.nodes {
                self.next.extend(std::mem::take(&mut node.for_job));
                self.next.extend(std::mem::take(&mut node.for_probe));
            }
        }
    }

    /// The limit of the node of a probe, if more than that are in flight there.
    pub(super) fn probes_at_once(&self, step: usize) -> Option<usize> {
        let Demand { receiver, is_own_probe, .. } = self.demands[step];
        let Node { jobs, limit, .. } = self.nodes[receiver];
        (self.ahead && is_own_probe && jobs > limit).then_some(limit)
    }

    /// Shrinks the probe window of a step's node, which has rejected the step.
    pub(super) fn shrink_window(&mut self, step: usize) {
        self.nodes[self.demands[step].receiver].rejected += 1;
    }

    /// Makes a step wait, if a node has no free slot for it.
    fn hold(&mut self, step: usize) -> bool {
        let Demand { need, loads, receiver, is_own_probe } = &self.demands[step];
        let waiting = match need {
            _ if self.ahead && *is_own_probe => {
                Some(&mut self.nodes[*receiver]).filter(|n| !n.takes_probe()).map(|n| &mut n.for_probe)
            }
            Need::Nothing => None,
            Need::Idle => Some(&mut self.nodes[*receiver]).filter(|n| n.open > 0).map(|n| &mut n.for_idle),
            Need::Slot { migration, .. } => {
                let full = |n: &Node| n.jobs >= n.limit || (*migration && n.migrations >= n.migration_limit);
                let node = loads.iter().copied().find(|&node| full(&self.nodes[node]));
                node.map(|node| &mut self.nodes[node]).map(|n| match n.jobs >= n.limit {
                    true => &mut n.for_job,
                    false => &mut n.for_migration,
                })
            }
        };
        waiting.is_some_and(|waiting| waiting.insert(step))
    }

    /// Counts a job that begins or ends.
    fn count(&mut self, step: usize, begins: bool) {
        let Demand { need, loads, is_own_probe, .. } = &self.demands[step];
        let Need::Slot { awaited: true, migration } = need else { return };
        for &node in loads {
            let node = &mut self.nodes[node];
            let step = |count: &mut usize| *count = if begins { *count + 1 } else { *count - 1 };
            step(&mut node.jobs);
            if *migration {
                step(&mut node.migrations);
            }
            if *is_own_probe {
                step(&mut node.probes);
            }
        }
    }

    fn note_open(&mut self, step: usize, open: bool) {
        let Demand { need: Need::Slot { .. }, receiver, .. } = self.demands[step] else { return };
        let node = &mut self.nodes[receiver];
        if open {
            node.open += 1;
            return;
        }
        node.open -= 1;
        if node.open == 0 {
            self.next.extend(std::mem::take(&mut node.for_idle));
        }
    }

    /// Wakes the next steps that wait at the nodes of this step.
    fn wake_waiters(&mut self, step: usize) {
        for at in 0..self.demands[step].loads.len() {
            self.wake(self.demands[step].loads[at]);
        }
    }

    /// Wakes the first waiting step if the node has a free slot. That step wakes the next, so free slots are filled in
    /// graph order.
    fn wake(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        if node.jobs < node.limit {
            self.next.extend(node.for_job.pop_first());
        }
        if node.takes_probe() {
            self.next.extend(node.for_probe.pop_first());
        }
        if node.migrations < node.migration_limit {
            self.next.extend(node.for_migration.pop_first());
        }
    }
}

impl Need {
    fn of(action: &Action) -> Self {
        match action.element.kind {
            ElementKind::Resource => Need::Slot { awaited: !action.no_wait(), migration: action.is_migration() },
            ElementKind::Cluster if action.element.operation == "do_shutdown" => Need::Idle,
            ElementKind::Cluster | ElementKind::Pseudo => Need::Nothing,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Progress, Transition};
    use super::*;
    use crate::scheduler::graph::{Graph, Synapse};
    use proptest::prelude::*;

    const NODES: [&str; 2] = ["a", "b"];

    /// For each step: its node, whether it is a start and not a probe, and how many steps before it the one is for
    /// which it waits.
    fn transition(steps: &[(usize, bool, Option<usize>)]) -> Transition {
        let mut graph = Graph::default();
        for (id, &(node, starts, waits)) in steps.iter().enumerate() {
            let task = if starts { "start" } else { "monitor" };
            let action = Action::new(id as u32, ElementKind::Resource, task, task).on(NODES[node], NODES[node]);
            let input = waits.and_then(|back| graph.synapses.get(id.checked_sub(back)?));
            let inputs = input.map(|synapse| synapse.action.element.clone()).into_iter().collect();
            graph.synapses.push(Synapse { id: id as u32, priority: 0, inputs, action });
        }
        Transition::new(graph)
    }

    #[test]
    fn a_start_that_waits_for_a_slot_is_not_starved() {
        let mut steps = [(0, false, None); 200];
        steps[1] = (0, true, Some(1));
        let mut transition = transition(&steps);
        transition.send_ahead(true);
        let mut pass = |ended: &[u32]| {
            ended.iter().for_each(|&id| transition.confirm(id, false));
            transition.pass(&Limits::default()).fired
        };
        let sent = pass(&[]);
        assert_eq!(sent.len(), WINDOW);
        assert_eq!(pass(&sent[..10]), [0; 0], "the start waits, and no probe fills the gaps");
        assert_eq!(pass(&sent[10..]), [1, 65, 66, 67]);
        assert_eq!(pass(&[1]).len(), WINDOW - 3);
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(48))]

        #[test]
        fn only_probes_that_know_the_limit_exceed_it_and_all_end(
            steps in prop::collection::vec(
                (0..NODES.len(), prop::bool::weighted(0.05), prop::option::weighted(0.2, 1..9_usize)),
                0..200,
            ),
            turns in prop::collection::vec((any::<prop::sample::Index>(), 0..20_u8), 200),
        ) {
            let (mut transition, limits, mut turns) = (transition(&steps), Limits::default(), turns.into_iter());
            let (limit, mut ahead) = (limits.jobs("a"), true);
            loop {
                transition.send_ahead(ahead);
                let pass = transition.pass(&limits);
                for id in pass.fired {
                    let node = transition.action(id).unwrap().receiver();
                    let there: Vec<&Action> = transition.in_flight().filter(|other| other.receiver() == node).collect();
                    let may_exceed =
                        transition.probes_at_once(id) == Some(limit) && there.iter().all(|job| job.is_probe());
                    let most = if may_exceed { WINDOW } else { limit };
                    prop_assert!(there.len() <= most);
                }
                let in_flight: Vec<u32> = transition.in_flight().map(|action| action.element.id).collect();
                match turns.next() {
                    _ if in_flight.is_empty() => {
                        prop_assert_eq!(pass.progress, Progress::Complete);
                        prop_assert_eq!(transition.tally().completed, steps.len());
                        break;
                    }
                    Some((_, 0)) => ahead = !ahead,
                    Some((which, 1..6)) => _ = transition.requeue_probe(*which.get(&in_flight)),
                    Some((which, _)) => transition.confirm(*which.get(&in_flight), false),
                    None => transition.confirm(in_flight[0], false),
                }
            }
        }
    }
}

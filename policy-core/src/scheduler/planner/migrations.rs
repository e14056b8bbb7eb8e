//! Orders migrations that compete for limits. A migration takes its place on the target before it frees the one on its
//! source, so it cannot simply wait for all that leave the target: they may be waiting for it.
//!
//! The graph is simulated. An arrival begins when it fits, and is then ordered after the departures that have ended.

use super::presence::{action_of, action_with_id, planned};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{ActionFlags, ActionIx, Kinds, Model, Task};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A limit that has room for its arrivals only after some departures. Each of those comes with its amount.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    pub(super) free: i64,
    pub(super) arrivals: Vec<(ActionIx, i64)>,
    pub(super) departures: Vec<(ActionIx, i64)>,
}

/// Pools by position, with amounts.
type Amounts = BTreeMap<ActionIx, Vec<(usize, i64)>>;

#[derive(Default)]
struct Simulation {
    /// For each pool, its free amount and the departures that have ended.
    pools: Vec<(i64, Vec<ActionIx>)>,
    /// The arrivals and departures that are still to come.
    takes: Amounts,
    frees: Amounts,
    orderings: Vec<(ActionIx, ActionIx)>,
    /// The migrations that have to become restarts, because nothing could go on.
    restarts: Vec<ActionIx>,
}

impl Simulation {
    fn run(m: &Model, graph: &CompactGraph, pools: &[Pool]) -> Simulation {
        let mut it = Simulation::default();
        for (at, pool) in pools.iter().enumerate() {
            it.pools.push((pool.free, Vec::new()));
            pool.arrivals.iter().for_each(|&(a, amount)| it.takes.entry(a).or_default().push((at, amount)));
            pool.departures.iter().for_each(|&(a, amount)| it.frees.entry(a).or_default().push((at, amount)));
        }
        let (mut followers, mut inputs) = (vec![Vec::new(); m.actions.len()], vec![0; m.actions.len()]);
        for step in &graph.steps {
            inputs[action_of(step).index()] = step.inputs.len();
            step.inputs.iter().for_each(|&id| followers[action_with_id(id).index()].push(action_of(step)));
        }
        let mut ready = Vec::from_iter(graph.steps.iter().filter(|step| step.inputs.is_empty()).map(action_of));
        let mut queued = Vec::new();
        loop {
            while let Some(a) = ready.pop() {
                if it.takes.contains_key(&a) {
                    queued.push(a);
                    continue;
                }
                it.depart(a);
                for &next in &followers[a.index()] {
                    inputs[next.index()] -= 1;
                    ready.extend((inputs[next.index()] == 0).then_some(next));
                }
            }
            if !it.admit(m, &mut queued, &mut ready) {
                return it;
            }
        }
    }

    /// Lets queued arrivals begin, or else makes one a restart. Returns whether either was possible.
    fn admit(&mut self, m: &Model, queued: &mut Vec<ActionIx>, ready: &mut Vec<ActionIx>) -> bool {
        let source_stop = |a: ActionIx| planned(m, m[a].resource?, Task::Stop, m[a].node);
        // Large ones are the hardest to fit later. Those that make no room for others go singly, when nothing else can.
        queued.sort_by_key(|a| Reverse(self.takes[a].iter().map(|it| it.1).sum::<i64>()));
        let makes_room = |it: &Self, a| source_stop(a).is_some_and(|stop| it.frees.contains_key(&stop));
        ready.extend(queued.extract_if(.., |&mut a| makes_room(self, a) && self.arrive(a)));
        if ready.is_empty() {
            ready.extend(queued.extract_if(.., |&mut a| self.arrive(a)).next());
        }
        let Some(&stuck) = queued.iter().find(|&&a| ready.is_empty() && makes_room(self, a)) else {
            return !ready.is_empty();
        };
        self.restarts.push(stuck);
        source_stop(stuck).into_iter().for_each(|stop| self.depart(stop));
        true
    }

    fn arrive(&mut self, a: ActionIx) -> bool {
        let fits = self.takes[&a].iter().all(|&(at, amount)| amount <= self.pools[at].0);
        for (at, amount) in fits.then(|| self.takes.remove(&a)).flatten().unwrap_or_default() {
            self.pools[at].0 -= amount;
            self.orderings.extend(self.pools[at].1.iter().map(|&departure| (departure, a)));
        }
        fits
    }

    fn depart(&mut self, a: ActionIx) {
        for (at, amount) in self.frees.remove(&a).unwrap_or_default() {
            self.pools[at].0 += amount;
            self.pools[at].1.push(a);
        }
    }
}

/// The scheduler lets some migrations wait for all that leave their target [OR-5.2]. This keeps only the plain stops.
fn relax_load_orderings(m: &Model, graph: &mut CompactGraph) {
    for step in graph.steps.iter_mut().filter(|step| m[action_of(step)].task == Task::MigrateTo) {
        for load in m[action_of(step)].before.iter().filter(|it| it.graphed && it.kinds == Kinds::LOAD) {
            let stops = m[load.first].before.iter().filter(|it| it.graphed).map(|it| it.first);
            step.inputs.retain(|&id| id != load.first.number());
            step.inputs.extend(stops.filter(|&a| !m[a].flags.has(ActionFlags::MIGRATABLE)).map(ActionIx::number));
        }
    }
}

impl Safeguards {
    pub(super) fn order_migrations(&mut self, m: &Model, graph: &mut CompactGraph, pools: &[Pool]) {
        let mut simulation = Simulation::run(m, graph, pools);
        if !simulation.restarts.is_empty() || !simulation.takes.is_empty() {
            relax_load_orderings(m, graph);
            simulation = Simulation::run(m, graph, pools);
        }
        if !simulation.restarts.is_empty() {
            let arrivals = pools.iter().flat_map(|pool| &pool.arrivals);
            let restarted = simulation.restarts.iter().filter_map(|&a| m[a].resource);
            self.revisions.extend(restarted.map(|r| (Revision::WithoutMigration(r), String::new())));
            self.blocked.extend(arrivals.map(|it| (it.0, "migrations wait for each other's places".to_owned())));
            return;
        }
        simulation.orderings.into_iter().for_each(|(first, then)| self.order(first, then));
        for (a, amounts) in simulation.takes {
            amounts.iter().flat_map(|it| &pools[it.0].departures).for_each(|it| self.order(it.0, a));
        }
    }
}

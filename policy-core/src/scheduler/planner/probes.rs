//! Actions that wait for probes, because an unexpected result aborts the transition.

use super::guests::probed;
use super::presence::{action_of, action_with_id, hosted, planned, primitives};
use super::reprobes::REPROBE;
use super::safeguards::Safeguards;
use super::surplus::whole;
use super::urgency::must_end;
use super::withhold::{relations, uses_capacity};
use crate::scheduler::actions::{is_discoverable, load_stopped_key};
use crate::scheduler::graph::{CompactGraph, Step};
use crate::scheduler::model::{ActionIx, Model, NodeFlags, NodeIx, NodeKind, ResourceFlags, ResourceIx, Task};
use petgraph::graphmap::DiGraphMap;
use petgraph::unionfind::UnionFind;
use petgraph::visit::{Dfs, Walker};
use rustc_hash::FxBuildHasher;
use std::collections::BTreeMap;

/// Actions by their top-level resources.
type ByResource = BTreeMap<ResourceIx, Vec<ActionIx>>;

impl Safeguards {
    /// Nothing is done to a resource while its history, or that of one that it depends on, is in doubt.
    pub(super) fn act_after_reprobes(&mut self, m: &Model, graph: &CompactGraph) {
        if m.strict.reprobes.planned.is_empty() {
            return;
        }
        let [mut probes, mut others] = [(); 2].map(|()| ByResource::new());
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(top) = m[a].resource.filter(|_| !m[a].pseudo()).map(|r| m.top_with_bundle(r)) else { continue };
            if step.inputs.is_empty() && step.action.meta(REPROBE).is_some() {
                probes.entry(top).or_default().push(a);
            } else if probed(step).is_none() && m[a].task != Task::Cancel {
                others.entry(top).or_default().push(a);
            }
        }
        let needs_all = |&a: &ActionIx| m[a].task == Task::DoShutdown && m.options.have_watchdog;
        for a in graph.steps.iter().map(action_of).filter(needs_all) {
            probes.values().flatten().for_each(|&probe| self.order(probe, a));
        }
        let colocated = m.colocations.iter().filter(|it| it.score.is_infinite()).map(|it| (it.dependent, it.primary));
        let prerequisites = m.strict.dependencies.iter().map(|it| (it.then.0, it.first.0)).chain(colocated);
        self.order_after(m, &probes, &others, prerequisites, true);
    }

    /// A remote node that the status knows nothing of may run a resource that is not probed there. Its inventory comes
    /// with its connection ([OW-9.3]). One that waits for other resources cannot come first.
    pub(super) fn start_after_first_connections(&mut self, m: &Model, graph: &CompactGraph) {
        let is_unknown = |&node: &NodeIx| {
            matches!(m[node].kind, NodeKind::Remote | NodeKind::Guest)
                && m[node].histories.is_empty()
                && !m[node].is(NodeFlags::REMOTE_FENCED)
        };
        let connection = |step: &Step| {
            let a = Some(action_of(step)).filter(|&a| m[a].task == Task::Start && step.action.connects())?;
            let r = m[a].resource.filter(|&r| m[r].active.is_empty() || m[r].is(ResourceFlags::START_PENDING))?;
            let is_free = step.inputs.iter().all(|&input| m[action_with_id(input)].task == Task::Monitor);
            Some((a, m.node(m.id(r)).filter(|node| is_free && is_unknown(node))?))
        };
        let connections: Vec<(ActionIx, NodeIx)> = graph.steps.iter().filter_map(connection).collect();
        for a in graph.steps.iter().map(action_of).filter(|&a| !connections.is_empty() && !m[a].pseudo()) {
            let internal = ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
            let is_service =
                |&r: &ResourceIx| m[r].is(ResourceFlags::NEEDS_FENCING) && !m[r].flags.any(internal) && !m.in_bundle(r);
            let Some(r) = m[a].resource.filter(is_service) else { continue };
            if m[a].task == Task::Promote || (m[a].task == Task::Start && m[r].active.is_empty()) {
                let unprobed = connections.iter().filter(|it| !is_discoverable(m, r, it.1));
                unprobed.for_each(|&(connect, _)| self.order(connect, a));
            }
        }
    }

    /// After a refresh, a resource counts as stopped until its probes find it. So these wait for them:
    ///
    /// - the stops and demotions of what it depends on, which would otherwise end under it, and of what runs on its node;
    /// - those of healthy resources, if they may be due only to its absence, or may have to be postponed;
    /// - whatever takes capacity on the probed node.
    pub(super) fn act_after_probes(&mut self, m: &Model, graph: &CompactGraph) {
        let [mut probes, mut delayed, mut ends, mut deferrable] = [(); 4].map(|()| ByResource::new());
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(r) = m[a].resource.filter(|_| !m[a].pseudo() && !self.blocked.contains_key(&a)) else { continue };
            let top = whole(m, r);
            // A probe with inputs, such as a connection or an unfencing, could hold up a recovery for long.
            if step.inputs.is_empty() && probed(step).is_some() {
                probes.entry(top).or_default().push(a);
                let freed = m[a].node.filter(|_| uses_capacity(m, r)).and_then(|node| capacity_freed(m, node));
                freed.into_iter().for_each(|freed| self.order(a, freed));
            } else if probed(step).is_some() && m[a].node.is_some_and(|node| has_moving_connection(m, node)) {
                delayed.entry(top).or_default().push(a);
            } else if matches!(m[a].task, Task::Stop | Task::Demote | Task::MigrateTo) {
                let can_wait = !m[r].is(ResourceFlags::FAILED) && !must_end(m, r);
                ends.entry(top).or_default().extend((m[a].task != Task::MigrateTo).then_some(a));
                deferrable.entry(top).or_default().extend(can_wait.then_some(a));
            }
        }
        let dependents = m.strict.dependencies.iter().filter(|it| it.symmetric).map(|it| (it.first.0, it.then.0));
        self.order_after(m, &probes, &ends, dependents.clone().chain(hosted(m)), false);
        self.order_after(m, &delayed, &ends, dependents, false);
        self.order_after_influences(m, &probes, &deferrable);
    }

    /// Orders actions after the probes of the resources that `edges` lead to, directly or not, and perhaps after their
    /// own.
    fn order_after(
        &mut self,
        m: &Model,
        probes: &ByResource,
        actions: &ByResource,
        edges: impl Iterator<Item = (ResourceIx, ResourceIx)>,
        awaits_own: bool,
    ) {
        if probes.is_empty() || actions.is_empty() {
            return;
        }
        let next: DiGraphMap<_, (), FxBuildHasher> = edges.map(|it| (whole(m, it.0), whole(m, it.1))).collect();
        for (&top, actions) in actions {
            let reached = Dfs::new(&next, top).iter(&next).filter(|&it| awaits_own || it != top);
            for &probe in reached.filter_map(|it| probes.get(&it)).flatten() {
                actions.iter().for_each(|&a| self.order(probe, a));
            }
        }
    }

    /// Orders actions after the probes of each resource that may have changed their placement by a chain of constraints,
    /// or by its need for capacity.
    fn order_after_influences(&mut self, m: &Model, probes: &ByResource, actions: &ByResource) {
        if probes.is_empty() || actions.is_empty() {
            return;
        }
        let (mut sets, users) = (connected(m, 0), Vec::from_iter(primitives(m).filter(|&r| uses_capacity(m, r))));
        users.iter().for_each(|&r| _ = sets.union(whole(m, users[0]).index(), whole(m, r).index()));
        let mut by_set = BTreeMap::<usize, Vec<ActionIx>>::new();
        for (top, probes) in probes {
            // Any instance of an anonymous clone may stand for the one on the probed node.
            let is_absent =
                |&&a: &&ActionIx| m[a].resource.is_some_and(|r| m[r].active.is_empty() || m.is_anonymous(r));
            by_set.entry(sets.find(top.index())).or_default().extend(probes.iter().filter(is_absent));
        }
        for (top, actions) in actions {
            for &probe in by_set.get(&sets.find(top.index())).into_iter().flatten() {
                actions.iter().for_each(|&a| self.order(probe, a));
            }
        }
    }
}

/// The sets of top-level resources that constraints connect, or that provide each other's nodes. There is room for
/// further elements after them.
pub(super) fn connected(m: &Model, further: usize) -> UnionFind<usize> {
    let mut sets = UnionFind::new(m.resources.len() + further);
    let related = relations(m);
    let pairs = related.all_edges().map(|(a, b, ())| (a, b)).chain(hosted(m));
    pairs.for_each(|(a, b)| _ = sets.union(whole(m, a).index(), whole(m, b).index()));
    sets
}

/// Whether a remote host is connected, and its operations wait only until another member has taken that over.
fn has_moving_connection(m: &Model, node: NodeIx) -> bool {
    let connection = m[node].connection.filter(|_| m[node].is_remote() && m[node].online());
    connection.is_some_and(|it| planned(m, it, Task::MigrateFrom, None).is_some())
}

/// The pseudo-action that all starts and migrations wait for if they need capacity on this node.
pub(super) fn capacity_freed(m: &Model, node: NodeIx) -> Option<ActionIx> {
    m.singletons.get(&m.symbols.find(&load_stopped_key(m, node))?).copied()
}

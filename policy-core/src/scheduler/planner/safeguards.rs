//! The corrections of one graph, and the rules for single actions, most of which keep a service from running twice.

use super::guests::probed;
use super::migrations::Pool;
use super::presence::{Level, action_of, is_connected, is_planned, is_probe, planned, presences};
use super::quorum::uncertain_without_quorum;
use super::revisions::{Revision, Revisions};
use super::unprobed::{Unprobed, launcher_probes};
use super::withhold::{Pending, dependent_actions, pending_actions};
use super::{correct_orderings, deadlocks};
use crate::scheduler::actions::{first, is_unfenced};
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use crate::scheduler::model::{
    ActionFlags, ActionIx, ActionKey, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task, sym,
};
use crate::scheduler::survivors;
use cib_core::rules::is_true;
use std::collections::{BTreeMap, BTreeSet};

/// The actions that must be left out of a graph.
#[derive(Clone, Debug, Default)]
pub(super) struct Safeguards {
    /// The inputs that have yet to be added to the graph, by action id.
    inputs: BTreeMap<u32, Vec<u32>>,
    /// Why each blocked action is blocked.
    pub(super) blocked: BTreeMap<ActionIx, String>,
    /// The same for an administrator.
    pub(super) reasons: Vec<(Option<ActionIx>, String)>,
    /// The primitives that end under an unmanaged or blocked dependent, each with that one.
    pub(super) conflicts: BTreeMap<ResourceIx, ResourceIx>,
    /// The top-level resources that end under a dependent, although nothing is urgent.
    pub(super) in_use: BTreeSet<ResourceIx>,
    /// For each postponed change, the prerequisite that it would end, and the reason.
    pub(super) postponed: BTreeMap<String, String>,
    /// What would make a better plan than blocking does.
    pub(super) revisions: Revisions,
    /// The limits for which migrations compete.
    pub(super) pools: Vec<Pool>,
    pub(super) cycles: Vec<Vec<Action>>,
    /// Actions that count as done without being executed.
    pub(super) skipped: BTreeSet<u32>,
    /// Actions that depend on unfinished ones, with all that wait for them.
    withheld: BTreeSet<u32>,
    /// The actions that are under way according to the status.
    pub(super) pending: Vec<String>,
}

impl Model {
    /// Like [`Model::decide_compact`], with the orderings and safeguards that the execution of the graph needs.
    pub(super) fn decide_with_safeguards(&mut self) -> (CompactGraph, Safeguards) {
        let mut graph = self.decide_compact();
        let unprobed = Unprobed::of(self, &graph);
        let uncertain = uncertain_without_quorum(self);
        let mut safeguards = Safeguards::default();
        for step in &graph.steps {
            let a = action_of(step);
            safeguards.stop_after_notifications(self, a);
            if self[a].task == Task::Stonith {
                safeguards.fence_after_probes(self, a);
                if step.action.meta("stonith_action") == Some("on") {
                    safeguards.keep_duplicates_fenced(self, a);
                }
            } else if self[a].task == Task::DoShutdown {
                safeguards.leave_after_probes(self, &graph, a);
                safeguards.leave_after_stops(self, &graph, a);
            } else if step.action.element.kind == ElementKind::Resource {
                safeguards.stop_source_first(self, a);
                safeguards.require_connection(self, a);
                safeguards.keep_deleted_connection(self, a);
                safeguards.require_migrate_to(self, a);
                safeguards.require_connected_target(self, a);
                safeguards.respect_standby(self, a);
                safeguards.require_start(self, a, step.action.interval_ms());
                safeguards.skip_failed_demotion(self, a);
                safeguards.skip_repeated_promotion(self, a);
                safeguards.require_quorum(self, a, &uncertain);
                safeguards.start_on_known_members(self, a);
                safeguards.wait_for_unprobed(self, a, &unprobed);
            }
        }
        let changes = graph.steps.iter().map(action_of).filter(|&a| self[a].task != Task::Monitor);
        let changing = changes.filter_map(|a| Some(self.top_with_bundle(self[a].resource?))).collect();
        safeguards.keep_dependencies(self, &changing);
        safeguards.keep_limits(self, &changing);
        safeguards.order_surplus(self);
        safeguards.order_handovers(self, &graph);
        safeguards.order_renamed(self, &graph);
        safeguards.act_after_reprobes(self, &graph);
        safeguards.start_after_first_connections(self, &graph);
        safeguards.act_after_probes(self, &graph);
        safeguards.add_inputs(&mut graph);
        deadlocks::bypass_missing_inputs(self, &mut graph, &safeguards.in_use);
        deadlocks::bypass_probes_of_fenced_hosts(self, &mut graph);
        let mut sequence = correct_orderings(&mut graph);
        let pools = std::mem::take(&mut safeguards.pools);
        if !pools.is_empty() {
            safeguards.order_migrations(self, &mut graph, &pools);
            safeguards.add_inputs(&mut graph);
            sequence = correct_orderings(&mut graph);
        }
        self.strict.requested.append(&mut safeguards.revisions);
        safeguards.remove_unreachable(self, &graph, &sequence);
        safeguards.blocked.keys().for_each(|&a| self[a].flags.remove(ActionFlags::IN_GRAPH));
        (graph, safeguards)
    }
}

impl Safeguards {
    /// Also leaves out what depends on the unfinished actions of earlier transitions ([CT-5.16]), and on those that are
    /// pending in the status. `model` has decided `graph` and these safeguards.
    pub(super) fn withhold(&mut self, model: &Model, graph: &CompactGraph, unfinished: &[Action]) {
        let task = |it: &Pending<'_>| ActionKey::of(it.task).text(it.primitive, &model.symbols);
        self.pending =
            pending_actions(model).iter().map(|it| format!("{} on {}", task(it), model.node_name(it.node))).collect();
        if !unfinished.is_empty() || !self.pending.is_empty() {
            self.withheld = dependent_actions(model, graph, unfinished, &mut self.skipped);
        }
    }

    /// Removes the blocked and withheld actions from the graph, and all that wait for them.
    pub(super) fn apply(&self, graph: &mut CompactGraph) {
        let blocked: BTreeSet<u32> = self.blocked.keys().map(|a| a.number()).collect();
        graph.steps.retain(|step| ![&blocked, &self.withheld].iter().any(|it| it.contains(&step.action.element.id)));
        graph.others.clear();
        for step in &mut graph.steps {
            step.inputs.retain(|input| !self.withheld.contains(input));
            if self.skipped.contains(&step.action.element.id) {
                step.action.element.kind = ElementKind::Pseudo;
            }
        }
    }

    /// Asks for a revision, and blocks an action in case there is none, or it does not help.
    pub(super) fn revise(&mut self, revision: Revision, a: ActionIx, reason: String) {
        self.revisions.insert(revision, reason.clone());
        self.blocked.insert(a, reason);
    }

    pub(super) fn add_inputs(&mut self, graph: &mut CompactGraph) {
        for step in &mut graph.steps {
            step.inputs.extend(self.inputs.remove(&step.action.element.id).into_iter().flatten());
            step.inputs.sort_unstable();
            step.inputs.dedup();
        }
    }

    pub(super) fn order(&mut self, first: ActionIx, then: ActionIx) {
        self.inputs.entry(then.number()).or_default().push(first.number());
    }

    /// A stop or demotion waits for the notifications that end those of a clone that depends on it. The graph lacks that
    /// input if the clone goes down only because of another ordering.
    fn stop_after_notifications(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| matches!(m[a].task, Task::Stop | Task::Demote)) else { return };
        for first in m[a].before.iter().filter(|it| !it.graphed && !it.kinds.is_empty()).map(|it| it.first) {
            let is_of_another = m[first].resource.is_some_and(|other| m.top_with_bundle(other) != m.top_with_bundle(r));
            let may_migrate = m[first].flags.has(ActionFlags::MIGRATABLE);
            if m[first].task == Task::Notified && is_of_another && is_planned(m, first) && !may_migrate {
                self.order(first, a);
            }
        }
    }

    /// A guest counts as fenced only when the probes of its launcher have not found it elsewhere.
    fn fence_after_probes(&mut self, m: &Model, fencing: ActionIx) {
        let probes = m[fencing].node.into_iter().flat_map(|node| launcher_probes(m, node));
        probes.for_each(|probe| self.order(probe, fencing));
    }

    /// Blocks the unfencing of a node with a second copy of a resource that may not be stopped. It waits for the probes
    /// that could find the first.
    fn keep_duplicates_fenced(&mut self, m: &Model, unfencing: ActionIx) {
        let Some(node) = m[unfencing].node else { return };
        let has_disk = |&a: &ActionIx| m[a].node.is_some_and(|it| is_unfenced(m, it) && !m[it].is_remote_type());
        for r in survivors::unstoppable(m, node) {
            // The status of a partition without quorum lacks what the majority has started.
            if !m.has_or_ignores_quorum() || survivors::is_duplicate(m, r, survivors::pending_probes(m, r)) {
                self.blocked.insert(unfencing, format!("{} may be active there and on another node", m.id(r)));
            }
            let actions = survivors::instances(m, r).flat_map(|instance| m[instance].actions.iter().copied());
            actions
                .filter(|&a| is_probe(m, a) && is_planned(m, a))
                .filter(has_disk)
                .for_each(|probe| self.order(probe, unfencing));
        }
    }

    /// A node leaves only when its probes have found nothing that it would leave running.
    fn leave_after_probes(&mut self, m: &Model, graph: &CompactGraph, shutdown: ActionIx) {
        let probes = graph.steps.iter().filter(|step| probed(step).is_some()).map(action_of);
        probes.filter(|&a| m[a].node == m[shutdown].node).for_each(|a| self.order(a, shutdown));
    }

    /// A node takes its votes along, so it waits for the stops on all leaving nodes: those may need quorum. With
    /// watchdogs, a coordinator plans without quorum while the leaving nodes still provide it, and every stop comes first
    /// ([OW-10.4]).
    fn leave_after_stops(&mut self, m: &Model, graph: &CompactGraph, shutdown: ActionIx) {
        let ends_quorum = m.options.have_watchdog && !m.quorate;
        let actions = || graph.steps.iter().map(action_of);
        // The coordinator is fenced only after the shutdowns, and stops can depend on that.
        let follows = |a: ActionIx| m[a].task == Task::Stonith && m[a].before.iter().any(|it| it.first == shutdown);
        if !ends_quorum && actions().any(follows) {
            return;
        }
        let is_stop = |&a: &ActionIx| m[a].task == Task::Stop && !m[a].pseudo() && m[a].runnable();
        let is_leaving = |&a: &ActionIx| {
            ends_quorum || m[a].node.is_some_and(|node| m[node].is(NodeFlags::SHUTDOWN) && !m[node].is_remote_type())
        };
        actions().filter(is_stop).filter(is_leaving).for_each(|stop| self.order(stop, shutdown));
    }

    /// A migration that counts as failed can still complete, until the resource is stopped on its source.
    fn stop_source_first(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|&r| m[a].task == Task::Stop && m[r].active.len() > 1) else { return };
        let failed = m.failed.iter().filter(|it| it.resource == r && m[it.entry].task == Some(Task::MigrateTo));
        let source = failed.max_by_key(|it| m[it.entry].last_change).map(|it| it.node);
        let stop = source.and_then(|source| first(m, r, Task::Stop, Some(source)));
        if let Some(stop) = stop.filter(|&stop| stop != a && is_planned(m, stop)) {
            self.order(stop, a);
        }
    }

    /// Blocks an operation on a node to which no member is or will be connected.
    fn require_connection(&mut self, m: &Model, a: ActionIx) {
        let Some(connection) = m[a].node.and_then(|node| m[node].connection) else { return };
        // The scheduler leaves this out if the start was meant to be a migration.
        if let Some(opening) = planned(m, connection, Task::Start, None).filter(|_| m[a].task == Task::Start) {
            self.order(opening, a);
        }
        let goes_down = matches!(m[a].task, Task::Stop | Task::Demote | Task::MigrateTo);
        let is_lost = m.is_lost(connection) && (goes_down || planned(m, connection, Task::Start, None).is_none());
        // The coordinator ends these two itself.
        if (is_lost || !is_connected(m, connection)) && !matches!(m[a].task, Task::Notify | Task::Cancel) {
            let reason = format!("no node is connected to {}", m.id(connection));
            self.blocked.insert(a, reason);
        }
    }

    /// A deleted connection stays open while an unmanaged resource runs on its host. Nothing else could stop that.
    fn keep_deleted_connection(&mut self, m: &Model, a: ActionIx) {
        let is_closed = m[a].task == Task::Stop && m[a].node.is_some_and(|member| !m[member].is(NodeFlags::SHUTDOWN));
        let is_deleted =
            |&r: &ResourceIx| is_closed && m[r].is(ResourceFlags::REMOVED) && !m[r].is(ResourceFlags::FAILED);
        let host = m[a].resource.filter(is_deleted).and_then(|r| m[r].remote_node).filter(|&it| m[it].is_remote());
        let mut active = host.iter().flat_map(|&host| &m[host].active);
        if let Some(&r) = active.find(|&&r| !m[r].flags.any(ResourceFlags::MANAGED | ResourceFlags::REMOVED)) {
            self.blocked.insert(a, format!("{} is unmanaged, and runs on its host", m.id(r)));
        }
    }

    /// The instances of a deleted clone share one role. One whose demotion has failed is stopped without another.
    fn skip_failed_demotion(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|&r| m[a].task == Task::Demote && m[r].is(ResourceFlags::REMOVED)) else {
            return;
        };
        let mut failures = m.failed.iter().filter(|failed| failed.resource == r && Some(failed.node) == m[a].node);
        if failures.any(|failed| m[failed.entry].task == Some(Task::Demote)) {
            self.skipped.insert(a.number());
        }
    }

    /// An ordering can imply the promotion of an instance that stays promoted. That would only end its monitor.
    fn skip_repeated_promotion(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|&r| m[a].task == Task::Promote && !m[r].is(ResourceFlags::FAILED)) else {
            return;
        };
        let stays = matches!(presences(m, r, Level::Promoted)[..], [it] if it.before && it.end.is_none());
        self.skipped.extend((stays && m[r].pending.is_none()).then_some(a.number()));
    }

    /// Blocks the monitor of a stopped resource whose start is blocked by a colocation. It could only fail.
    fn require_start(&mut self, m: &Model, a: ActionIx, interval_ms: u64) {
        let Some(r) = m[a].resource.filter(|_| m[a].task == Task::Monitor && interval_ms > 0) else { return };
        let is_stuck = |start: ActionIx| m[start].node == m[a].node && !m[start].flags.has(ActionFlags::RUNNABLE);
        if m[r].active.is_empty() && first(m, r, Task::Start, None).is_some_and(is_stuck) {
            self.blocked.insert(a, format!("{} cannot start", m.id(r)));
        }
    }

    /// Blocks a start on a remote node or guest in standby. The scheduler reads that attribute only once it is
    /// connected.
    fn respect_standby(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| matches!(m[a].task, Task::Start | Task::MigrateTo)) else { return };
        let in_standby = |&node: &NodeIx| m[node].is_remote_type() && is_true(m.attribute(node, sym::STANDBY));
        if let Some(node) = m[r].assigned.map(|assigned| assigned.node).filter(in_standby) {
            self.blocked.insert(a, format!("{} is in standby", m.node_name(node)));
        }
    }

    /// The second half of a migration waits for the first, and needs it in the plan.
    fn require_migrate_to(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| m[a].task == Task::MigrateFrom) else { return };
        let Some(migrate_to) = first(m, r, Task::MigrateTo, None) else { return };
        if is_planned(m, migrate_to) {
            return self.order(migrate_to, a);
        }
        self.revise(Revision::WithoutMigration(r), a, format!("{} cannot run", m.key(migrate_to)));
    }

    /// The scheduler orders a migration like a stop, so it would not wait for the connection to its target.
    fn require_connected_target(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| matches!(m[a].task, Task::MigrateTo | Task::MigrateFrom)) else {
            return;
        };
        let Some(connection) = m[r].assigned_node().and_then(|node| m[node].connection) else { return };
        if !presences(m, connection, Level::Active).iter().any(|it| it.before && (it.end.is_none() || it.migrates)) {
            let reason = format!("{} is not connected all the time", m.id(connection));
            self.revise(Revision::WithoutMigration(r), a, reason);
        }
    }
}

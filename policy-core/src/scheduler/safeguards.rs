//! What a coordinator changes in a plan before it executes it, so that nothing runs twice.
//!
//! The scheduler makes Pacemaker's plan, which takes a guest without a connection to be down. But its resources keep
//! running, for example when the cluster software of its host is restarted. And it takes a resource whose probe has
//! failed to be active, which lets a partition without quorum start it.

use super::actions::{first, is_discoverable, is_unfenced, launcher};
use super::graph::sequence::Sequence;
use super::graph::{Action, CompactGraph, ElementKind, Step};
use super::model::{
    ActionFlags, ActionIx, ActionKey, Document, EntryIx, Model, Needs, NodeFlags, NodeIx, QuorumPolicy, ResourceFlags,
    ResourceIx, Task, sym,
};
use super::survivors;
use crate::Options;
use cib_core::rules::is_true;
use std::collections::{BTreeMap, BTreeSet};

/// Additional orderings for a graph, and the actions that must be left out of it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Safeguards {
    /// Additional inputs, by action id.
    inputs: BTreeMap<u32, Vec<u32>>,
    /// Why each blocked action is blocked, by its id.
    blocked: BTreeMap<u32, String>,
    /// Actions that count as done without being executed.
    skipped: BTreeSet<u32>,
    /// Actions that depend on unfinished ones, with all that wait for them.
    withheld: BTreeSet<u32>,
    /// The actions that are under way according to the status.
    pending: Vec<String>,
}

pub(super) fn action_of(step: &Step) -> ActionIx {
    ActionIx::new(step.action.element.id as usize - 1)
}

fn is_planned(m: &Model, a: ActionIx) -> bool {
    m[a].flags.has(ActionFlags::IN_GRAPH)
}

/// Guests that are offline although their launcher is active.
fn disconnected_guests(m: &Model) -> impl Iterator<Item = NodeIx> {
    let runs = |node| launcher(m, node).is_some_and(|launcher| !m[launcher].active.is_empty());
    m.nodes_in_order().filter(move |&node| m[node].is_guest() && !m[node].online() && runs(node))
}

/// The resources whose probe has failed, if the lack of quorum allows only the recovery of active resources.
fn with_failed_probes(m: &Model) -> BTreeSet<ResourceIx> {
    let only_recovers = !m.quorate && matches!(m.options.no_quorum_policy, QuorumPolicy::Freeze | QuorumPolicy::Demote);
    let is_probe = |entry: EntryIx| m[entry].task == Some(Task::Monitor) && m[entry].interval_ms == 0;
    m.failed.iter().filter(|failed| only_recovers && is_probe(failed.entry)).map(|failed| failed.resource).collect()
}

impl Model {
    /// Like [`Model::decide_compact`], with the safeguards that the execution of the graph needs.
    pub fn decide_for_execution(&mut self) -> (CompactGraph, Safeguards) {
        let graph = self.decide_compact();
        let is_unprobed = |&n: &NodeIx| self[n].histories.is_empty() && self[n].is(NodeFlags::PROBES_ALLOWED);
        let unprobed: Vec<NodeIx> = disconnected_guests(self).filter(is_unprobed).collect();
        let uncertain = with_failed_probes(self);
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
            } else if step.action.element.kind == ElementKind::Resource {
                safeguards.stop_source_first(self, a);
                safeguards.require_connection(self, a);
                safeguards.require_migrate_to(self, a);
                safeguards.respect_standby(self, a);
                safeguards.require_start(self, a, step.action.interval_ms());
                safeguards.require_demotions(self, a);
                safeguards.skip_failed_demotion(self, a);
                safeguards.require_quorum(self, a, &uncertain);
                unprobed.iter().for_each(|&guest| safeguards.wait_for_guest(self, a, guest));
            }
        }
        safeguards.count_surplus_instances(self);
        safeguards.order_surplus_instances(self);
        safeguards.report_stuck(self, &graph);
        (graph, safeguards)
    }
}

impl Safeguards {
    /// Why actions are blocked, as text for an administrator.
    pub fn reasons(&self) -> impl Iterator<Item = &str> {
        self.blocked.values().map(String::as_str)
    }

    /// Also leaves out what depends on the unfinished actions of earlier transitions ([CT-5.16]), and on those that are
    /// pending in the status. `model` has decided `graph` and these safeguards.
    pub fn withhold(&mut self, model: &Model, graph: &CompactGraph, unfinished: &[Action]) {
        let pending = super::withhold::pending_actions(model).into_iter();
        self.pending = pending
            .map(|it| {
                format!("{} on {}", ActionKey::of(it.task).text(it.primitive, &model.symbols), model.node_name(it.node))
            })
            .collect();
        if !unfinished.is_empty() || !self.pending.is_empty() {
            let found = super::withhold::dependent_actions(model, graph, &self.inputs, unfinished);
            self.withheld = found.removed;
            self.skipped.extend(found.skipped);
        }
    }

    /// The pending actions that [`withhold`](Self::withhold) has found, as operation keys with nodes.
    pub fn pending(&self) -> impl Iterator<Item = &str> {
        self.pending.iter().map(String::as_str)
    }

    /// Adds the orderings to the graph, and removes the blocked and withheld actions and all that wait for them.
    pub fn apply(&self, graph: &mut CompactGraph) {
        graph.steps.retain(|step| !self.withheld.contains(&step.action.element.id));
        for step in &mut graph.steps {
            step.inputs.retain(|input| !self.withheld.contains(input));
            if self.skipped.contains(&step.action.element.id) {
                step.action.element.kind = ElementKind::Pseudo;
            }
            if let Some(more) = self.inputs.get(&step.action.element.id) {
                step.inputs = step.inputs.iter().chain(more).copied().collect::<BTreeSet<_>>().into_iter().collect();
            }
        }
        if self.blocked.is_empty() {
            return;
        }
        let mut removed: BTreeSet<u32> = self.blocked.keys().copied().collect();
        // In topological order, one pass also finds the steps that wait for a blocked one indirectly.
        for step in Sequence::of(&*graph).order.into_iter().map(|at| &graph.steps[at]) {
            if step.inputs.iter().any(|input| removed.contains(input)) {
                removed.insert(step.action.element.id);
            }
        }
        graph.steps.retain(|step| !removed.contains(&step.action.element.id));
    }

    fn order(&mut self, first: ActionIx, then: ActionIx) {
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
        let Some(launcher) = m[fencing].node.and_then(|node| launcher(m, node)) else { return };
        for &a in m[launcher].actions.iter().filter(|&&a| is_planned(m, a)) {
            if m[a].key == ActionKey::of(Task::Monitor) {
                self.order(a, fencing);
            }
        }
    }

    /// Blocks the unfencing of a node with a second copy of a resource that may not be stopped. It waits for the probes
    /// that could find the first.
    fn keep_duplicates_fenced(&mut self, m: &Model, unfencing: ActionIx) {
        let Some(node) = m[unfencing].node else { return };
        let is_probe = |&a: &ActionIx| m[a].key == ActionKey::of(Task::Monitor) && is_planned(m, a);
        let has_disk = |&a: &ActionIx| m[a].node.is_some_and(|it| is_unfenced(m, it) && !m[it].is_remote_type());
        for r in survivors::unstoppable(m, node) {
            if survivors::is_duplicate(m, r, survivors::pending_probes(m, r)) {
                let (name, id) = (m.node_name(node), m.id(r));
                let reason =
                    format!("the unfencing of {name} is blocked: {id} may be active there and on another node");
                self.blocked.insert(unfencing.number(), reason);
            }
            let actions = survivors::instances(m, r).flat_map(|instance| m[instance].actions.iter().copied());
            actions.filter(is_probe).filter(has_disk).for_each(|probe| self.order(probe, unfencing));
        }
    }

    /// A node leaves only when its probes have found nothing that it would leave running.
    fn leave_after_probes(&mut self, m: &Model, graph: &CompactGraph, shutdown: ActionIx) {
        let probes = graph.steps.iter().filter(|step| probed(step).is_some()).map(action_of);
        probes.filter(|&a| m[a].node == m[shutdown].node).for_each(|a| self.order(a, shutdown));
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
        let is_open = m[connection].active.iter().any(|&member| m[member].online());
        let opens = first(m, connection, Task::Start, None).is_some_and(|start| is_planned(m, start));
        // The coordinator ends these two itself.
        if !is_open && !opens && !matches!(m[a].task, Task::Notify | Task::Cancel) {
            let reason = format!("{} is blocked: no node is connected to {}", m.key(a), m.id(connection));
            self.blocked.insert(a.number(), reason);
        }
    }

    /// Blocks the recovery of a resource that may never have run in this partition, and may run in the one with quorum.
    fn require_quorum(&mut self, m: &Model, a: ActionIx, uncertain: &BTreeSet<ResourceIx>) {
        if m[a].needs != Needs::Nothing && m[a].resource.is_some_and(|r| uncertain.contains(&r)) {
            let reason = format!("{} is blocked: a probe has failed, and there is no quorum", m.key(a));
            self.blocked.insert(a.number(), reason);
        }
    }

    /// Blocks a promotion while another instance has to be demoted and cannot be, as on a node that is pending. The
    /// scheduler lets a clone go on if any of its demotions is runnable, even one that is not needed.
    fn require_demotions(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| m[a].task == Task::Promote) else { return };
        let others = m.leaves(m.top(r)).into_iter().filter(|&other| other != r && m[other].is(ResourceFlags::MANAGED));
        let is_stuck = |&&d: &&ActionIx| {
            m[d].task == Task::Demote
                && !m[d].flags.has(ActionFlags::OPTIONAL)
                && !m[d].flags.has(ActionFlags::RUNNABLE)
        };
        if let Some(&demotion) = others.flat_map(|other| &m[other].actions).find(is_stuck) {
            self.blocked.insert(a.number(), format!("{} is blocked: {} cannot run", m.key(a), m.key(demotion)));
        }
    }

    /// Blocks the starts that would exceed a lowered `clone-max`, because a surplus instance cannot be stopped.
    fn count_surplus_instances(&mut self, m: &Model) {
        let planned = |r: ResourceIx, task| first(m, r, task, None).filter(|&a| is_planned(m, a));
        let stays = |r: ResourceIx| !m[r].active.is_empty() && planned(r, Task::Stop).is_none();
        let primitives = || (0..m.resources.len()).map(ResourceIx::new).filter(|&r| m[r].is_primitive());
        // The surplus of a unique clone is not a part of it any more.
        let name = |r: ResourceIx| m.id(r).split_once(':').map(|(name, _)| name);
        let surplus = primitives().filter(|&r| m[r].is(ResourceFlags::REMOVED) && stays(r));
        for primitive in surplus.filter_map(name).collect::<BTreeSet<_>>() {
            let instances: Vec<ResourceIx> = primitives().filter(|&r| name(r) == Some(primitive)).collect();
            let Some(clone) = instances.iter().find_map(|&r| m[m.top(r)].clone_state()) else { continue };
            let (staying, others): (Vec<_>, Vec<_>) = instances.into_iter().partition(|&r| stays(r));
            let free = usize::try_from(clone.clone_max).unwrap_or(0).saturating_sub(staying.len());
            for a in others.into_iter().filter_map(|r| planned(r, Task::Start)).skip(free) {
                let reason = format!("{} is blocked: an instance beyond clone-max cannot be stopped", m.key(a));
                self.blocked.insert(a.number(), reason);
            }
        }
    }

    /// An instance beyond the `clone-max` of a unique clone is not a part of it any more, so the graph lacks its
    /// orderings. It goes down after the resources that the clone has to wait for.
    fn order_surplus_instances(&mut self, m: &Model) {
        let instances =
            (0..m.resources.len()).map(ResourceIx::new).filter_map(|r| Some((m.id(r).split_once(':')?.0, r)));
        let (surplus, others): (Vec<_>, Vec<_>) = instances.partition(|&(_, r)| m[r].parent.is_none());
        let going_down = |r: ResourceIx, task: Task| {
            // The stop that ends a migration may wait for a start of the clone, which waits for its surplus.
            let counts =
                move |&a: &ActionIx| m[a].task == task && is_planned(m, a) && !m[a].flags.has(ActionFlags::MIGRATABLE);
            m.leaves(r).into_iter().flat_map(move |leaf| m[leaf].actions.iter().copied().filter(counts))
        };
        let task_of = |key: Option<ActionKey>| {
            let tasks = [(Task::Stop, Task::Stopped), (Task::Demote, Task::Demoted)];
            tasks.into_iter().find(|it| [it.0, it.1].map(ActionKey::of).map(Some).contains(&key)).map(|it| it.0)
        };
        for (primitive, r) in surplus {
            let Some(clone) = others.iter().find(|it| it.0 == primitive).map(|it| m.top(it.1)) else { continue };
            for order in m.orders.iter().filter(|order| order.then.resource == Some(clone)) {
                let first = order.first.resource.filter(|&first| m.top(first) != clone).zip(task_of(order.first.key));
                let Some(((first, task), then)) = first.zip(task_of(order.then.key)) else { continue };
                going_down(first, task).for_each(|a| going_down(r, then).for_each(|b| self.order(a, b)));
            }
        }
    }

    /// Beside a failed resource that is blocked or unmanaged, actions may wait for one that the graph lacks.
    fn report_stuck(&mut self, m: &Model, graph: &CompactGraph) {
        let Some(missing) = graph.others.first() else { return };
        let is_left_alone = |r: ResourceIx| m[r].is(ResourceFlags::BLOCKED) || !m[r].is(ResourceFlags::MANAGED);
        if !m.failed.iter().any(|failed| is_left_alone(failed.resource)) {
            return;
        }
        let deadlocks = Sequence::of(graph).deadlocks.into_iter().filter(|deadlock| deadlock.cycle.is_empty());
        let stuck = deadlocks.flat_map(|deadlock| deadlock.stuck).map(|at| &graph.steps[at].action.element);
        for element in stuck.filter(|element| element.kind != ElementKind::Pseudo) {
            self.blocked.insert(element.id, format!("{} is blocked: {} cannot run", element.key, missing.key));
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

    /// Blocks the monitor of a stopped resource whose start is blocked by a colocation. It could only fail.
    fn require_start(&mut self, m: &Model, a: ActionIx, interval_ms: u64) {
        let Some(r) = m[a].resource.filter(|_| m[a].task == Task::Monitor && interval_ms > 0) else { return };
        let is_stuck = |start: ActionIx| m[start].node == m[a].node && !m[start].flags.has(ActionFlags::RUNNABLE);
        if m[r].active.is_empty() && first(m, r, Task::Start, None).is_some_and(is_stuck) {
            self.blocked.insert(a.number(), format!("{} is blocked: {} cannot start", m.key(a), m.id(r)));
        }
    }

    /// Blocks a start on a remote node or guest in standby. The scheduler reads that attribute only once it is
    /// connected.
    fn respect_standby(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| matches!(m[a].task, Task::Start | Task::MigrateTo)) else { return };
        let in_standby = |&node: &NodeIx| m[node].is_remote_type() && is_true(m.attribute(node, sym::STANDBY));
        if let Some(node) = m[r].assigned.map(|assigned| assigned.node).filter(in_standby) {
            self.blocked.insert(a.number(), format!("{} is blocked: {} is in standby", m.key(a), m.node_name(node)));
        }
    }

    /// The second half of a migration waits for the first, or is blocked if that is not in the plan.
    fn require_migrate_to(&mut self, m: &Model, a: ActionIx) {
        let Some(r) = m[a].resource.filter(|_| m[a].task == Task::MigrateFrom) else { return };
        let Some(migrate_to) = first(m, r, Task::MigrateTo, None) else { return };
        if is_planned(m, migrate_to) {
            return self.order(migrate_to, a);
        }
        self.blocked.insert(a.number(), format!("{} is blocked: {} cannot run", m.key(a), m.key(migrate_to)));
    }

    /// A start or promotion waits for the stop of a guest that has not been probed, or is blocked if there is none.
    fn wait_for_guest(&mut self, m: &Model, a: ActionIx, guest: NodeIx) {
        let Some(r) = m[a].resource.filter(|&r| m[r].is(ResourceFlags::NEEDS_FENCING)) else { return };
        let may_run_there = |r: ResourceIx| is_discoverable(m, r, guest);
        let conflicts = match m[a].task {
            Task::Start => m[r].is(ResourceFlags::UNIQUE) && m[r].active.is_empty() && may_run_there(r),
            Task::Promote => m.leaves(m.top(r)).into_iter().any(may_run_there),
            _ => false,
        };
        let Some(launcher) = launcher(m, guest).filter(|_| conflicts) else { return };
        if let Some(stop) = first(m, launcher, Task::Stop, None).filter(|&stop| is_planned(m, stop)) {
            return self.order(stop, a);
        }
        let (key, name) = (m.key(a), m.node_name(guest));
        let reason = format!("{key} is blocked: the guest {name} runs, but is not connected and cannot be probed");
        self.blocked.insert(a.number(), reason);
    }
}

/// The document from which to plan instead of `prepared`, if running guests only lack their connection; `read` is the
/// model of `prepared` before any decision.
///
/// The scheduler would restart a guest with active resources. Without its history, it connects and probes them. That is
/// done only if nothing has failed, and the resulting plan probes each of them.
#[must_use]
pub fn reconnect_guests(prepared: &Document, read: &Model, options: &Options) -> Option<Document> {
    let is_closed = |c: ResourceIx| read[c].active.is_empty() && read.failed.iter().all(|failed| failed.resource != c);
    let in_use = disconnected_guests(read).filter(|&node| !read[node].active.is_empty() && !has_failures(read, node));
    let mut guests: Vec<NodeIx> = in_use.filter(|&node| read[node].connection.is_some_and(is_closed)).collect();
    while !guests.is_empty() {
        let cib = without_histories(prepared, guests.iter().map(|&guest| read.node_name(guest)).collect())?;
        let graph = Model::read(&cib, options).ok()?.decide_compact();
        let probes: BTreeSet<(&str, &str)> = graph.steps.iter().filter_map(probed).collect();
        let is_probed = |guest, r| probes.contains(&(read.node_name(guest), read.text(read.history_name(r))));
        let before = guests.len();
        guests.retain(|&guest| read[guest].active.iter().all(|&r| is_probed(guest, r)));
        if guests.len() == before {
            return Some(cib);
        }
    }
    None
}

/// Whether the history of a node has an unexpected result, other than that of a probe.
fn has_failures(m: &Model, node: NodeIx) -> bool {
    let entries = m[node].histories.iter().flat_map(|&history| m[history].entries()).map(|entry| &m[entry]);
    let mut ended = entries.filter(|entry| entry.call_id >= 0);
    ended.any(|entry| entry.rc != Some(entry.expected) && (entry.task != Some(Task::Monitor) || entry.interval_ms > 0))
}

/// The node and the resource of a probe.
fn probed(step: &Step) -> Option<(&str, &str)> {
    let action = &step.action;
    let (place, primitive) = (action.element.node.as_ref()?, action.primitive.as_ref()?);
    (action.element.operation == "monitor" && action.interval_ms() == 0).then_some((&place.name, &primitive.id))
}

fn without_histories(prepared: &Document, nodes: BTreeSet<&str>) -> Option<Document> {
    let mut cib = prepared.clone();
    let states = cib.children(cib.child(cib.root(), "status")?);
    let states = states.filter(|&state| cib.attr(state, "uname").is_some_and(|name| nodes.contains(name)));
    for history in states.filter_map(|state| cib.child(state, "lrm")).collect::<Vec<_>>() {
        cib.remove(history);
    }
    Some(cib)
}

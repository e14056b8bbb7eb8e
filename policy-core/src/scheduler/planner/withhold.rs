//! Finds the actions of a plan that depend on unfinished actions of earlier plans ([CT-5.16]).
//!
//! The status cannot be trusted for a resource with an unfinished action: that may not be recorded yet, and may fail.
//! So dependencies are taken from the constraints, not only from the orderings of the graph.

use super::presence::{action_of, is_open};
use super::surplus::whole;
use crate::scheduler::actions::launcher;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use crate::scheduler::model::{
    ActionIx, ActionKey, End, Model, NodeFlags, NodeIx, PlacementStrategy, ResourceFlags, ResourceIx, Task, base_name,
};
use crate::scheduler::status::entry::status;
use crate::scheduler::survivors;
use petgraph::graphmap::UnGraphMap;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// The resources and nodes that unfinished actions affect.
#[derive(Default)]
struct Busy {
    /// Top-level resources, with the nodes of their actions.
    resources: BTreeMap<ResourceIx, BTreeSet<NodeIx>>,
    /// The names of their primitives in the history.
    primitives: BTreeSet<String>,
    /// Whether one of them is no longer configured.
    has_deleted: bool,
    /// Nodes that run them or pass them on.
    nodes: BTreeSet<NodeIx>,
    /// Nodes on which they may use capacity that the plan considers free.
    unreserved: BTreeSet<NodeIx>,
    /// Nodes that are being fenced or unfenced.
    fenced: BTreeSet<NodeIx>,
}

/// The nodes on which an action changes something.
fn places(m: &Model, action: &Action) -> impl Iterator<Item = NodeIx> {
    let own = action.element.node.as_ref().map(|place| place.name.as_str());
    [own, action.meta("migrate_source"), action.meta("migrate_target")].into_iter().filter_map(|name| m.node(name?))
}

/// The same, and the member that passes it on.
fn involved(m: &Model, action: &Action) -> impl Iterator<Item = NodeIx> {
    places(m, action).chain(action.element.router.as_deref().and_then(|name| m.node(name)))
}

/// The connection and the launcher of a remote node or guest.
fn providers(m: &Model, node: NodeIx) -> impl Iterator<Item = ResourceIx> {
    m[node].connection.into_iter().chain(launcher(m, node))
}

pub(super) fn uses_capacity(m: &Model, r: ResourceIx) -> bool {
    m.options.placement != PlacementStrategy::Default && !m[r].utilization.is_empty()
}

fn changes_state(task: Task) -> bool {
    !matches!(task, Task::Monitor | Task::Notify | Task::Cancel | Task::ClearFailcount)
}

/// An action that changes a resource, and is under way according to the status. Another coordinator may have ordered it.
pub(crate) struct Pending<'m> {
    pub(crate) primitive: &'m str,
    pub(crate) task: Task,
    pub(crate) node: NodeIx,
    /// The source and the target of a migration, and then the node.
    pub(crate) places: Vec<NodeIx>,
    /// The member that runs it or passes it on.
    member: NodeIx,
}

/// The pending actions whose result will come. The others are ended by fencing, or by the recovery of a connection.
pub(crate) fn pending_actions(m: &Model) -> Vec<Pending<'_>> {
    let is_up = |node: NodeIx| m[node].online() && !m[node].unclean();
    let works = |r: ResourceIx| !m[r].is(ResourceFlags::FAILED) && matches!(m[r].active[..], [node] if is_up(node));
    let mut found = Vec::new();
    for node in m.nodes_in_order().filter(|&node| is_up(node) && providers(m, node).all(works)) {
        let member = m[node].connection.map_or(node, |connection| m[connection].active[0]);
        for history in m[node].histories.iter().map(|&history| &m[history]) {
            for entry in history.entries().map(|it| &m[it]).filter(|it| it.status == Some(status::PENDING)) {
                let is_awaited = entry.on_node.is_none_or(|name| m.node(m.text(name)) == Some(member));
                let Some(task) = entry.task.filter(|&task| changes_state(task) && is_awaited) else { continue };
                let ends =
                    [entry.migrate_source, entry.migrate_target].into_iter().filter_map(|it| m.node(m.text(it?)));
                let (primitive, places) = (m.text(history.id), ends.chain([node]).collect());
                found.push(Pending { primitive, task, node, places, member });
            }
        }
    }
    found
}

impl Busy {
    fn of(m: &Model, unfinished: &[Action]) -> Self {
        let mut instances = FxHashMap::<&str, Vec<ResourceIx>>::default();
        for r in (0..m.resources.len()).map(ResourceIx::new).filter(|&r| m[r].is_primitive()) {
            instances.entry(base_name(m.id(r))).or_default().push(r);
        }
        let instances = |primitive: &str| instances.get(base_name(primitive)).map_or(&[][..], |all| all);
        let mut busy = Busy::default();
        for action in unfinished {
            if action.element.operation == "stonith" {
                busy.fenced.extend(places(m, action));
            } else if let Some(primitive) = &action.primitive {
                busy.nodes.extend(involved(m, action));
                busy.add(m, &primitive.id, &Vec::from_iter(places(m, action)), instances(&primitive.id));
            }
        }
        for Pending { primitive, places, member, .. } in pending_actions(m) {
            busy.nodes.extend(places.iter().chain([&member]));
            busy.add(m, primitive, &places, instances(primitive));
        }
        busy
    }

    fn add(&mut self, m: &Model, primitive: &str, places: &[NodeIx], instances: &[ResourceIx]) {
        self.primitives.insert(primitive.to_owned());
        for &r in instances {
            self.resources.entry(whole(m, r)).or_default().extend(places);
        }
        let is_deleted = instances.iter().all(|&r| m[r].is(ResourceFlags::REMOVED));
        self.has_deleted |= is_deleted;
        if is_deleted || instances.iter().any(|&r| uses_capacity(m, r)) {
            let is_reserved = |node| instances.iter().any(|&r| m[r].assigned_node() == Some(node));
            self.unreserved.extend(places.iter().copied().filter(|&node| !is_reserved(node)));
        }
    }

    /// Whether an action must wait whatever the constraints of its resource are: step 4 of the rule.
    fn conflicts_with(&self, m: &Model, a: ActionIx, action: &Action) -> bool {
        let is_changing =
            |node: NodeIx| self.fenced.contains(&node) || providers(m, node).any(|r| self.primitives.contains(m.id(r)));
        let is_fencing = m[a].task == Task::Stonith;
        if action.element.kind == ElementKind::Pseudo && !is_fencing {
            return false;
        }
        // The inventory of a host that is about to lose its power would bring claims that the fencing does not end.
        let host = m[a].resource.filter(|_| m[a].task == Task::Start).and_then(|r| m[r].remote_node);
        if involved(m, action).any(is_changing) || host.is_some_and(|host| self.fenced.contains(&host)) {
            return true;
        }
        let Some(r) = m[a].resource else {
            // An unfinished action may start or find another copy of what has survived on the node.
            let mut survivors = m[a].node.into_iter().flat_map(|node| survivors::unstoppable(m, node));
            let is_unsafe = action.meta("stonith_action") == Some("on")
                && survivors.any(|r| self.resources.contains_key(&whole(m, r)));
            return is_unsafe || (is_fencing && !m.options.concurrent_fencing && !self.fenced.is_empty());
        };
        let arrives = matches!(m[a].task, Task::Start | Task::MigrateTo | Task::MigrateFrom) && uses_capacity(m, r);
        let may_be_same = m[r].is(ResourceFlags::REMOVED) || m[a].key == ActionKey::of(Task::Monitor);
        (arrives && m[r].assigned_node().is_some_and(|node| self.unreserved.contains(&node)))
            || (self.has_deleted && may_be_same)
    }
}

/// The related top-level resources.
pub(super) fn relations(m: &Model) -> UnGraphMap<ResourceIx, (), FxBuildHasher> {
    let mut related = UnGraphMap::default();
    let mut relate = |a, b| {
        let (a, b) = (whole(m, a), whole(m, b));
        related.extend((a != b).then_some((a, b)));
    };
    m.colocations.iter().for_each(|colocation| relate(colocation.dependent, colocation.primary));
    for r in (0..m.resources.len()).map(ResourceIx::new) {
        m[r].launched.iter().for_each(|&inner| relate(r, inner));
    }
    // `require-all=false` and `clone-min` order resources through a pseudo-action.
    let mut gates = FxHashMap::<ActionIx, [BTreeSet<ResourceIx>; 2]>::default();
    let gate = |end: End| end.action.filter(|&a| m[a].required_count > 0);
    for order in &m.orders {
        let (side, r, gate) = match (order.first.resource, order.then.resource) {
            (Some(first), Some(then)) => {
                relate(first, then);
                continue;
            }
            (first, None) => (0, first, gate(order.then)),
            (None, then) => (1, then, gate(order.first)),
        };
        if let Some((r, gate)) = r.zip(gate) {
            gates.entry(gate).or_default()[side].insert(m.top_with_bundle(r));
        }
    }
    for [firsts, thens] in gates.into_values() {
        firsts.iter().for_each(|&first| thens.iter().for_each(|&then| relate(first, then)));
    }
    related
}

/// Whether a resource is a clone whose instances do not depend on each other, and `clone-max` allows its planned
/// instances however the unfinished actions end.
fn has_independent_instances(m: &Model, top: ResourceIx, busy_nodes: &BTreeSet<NodeIx>) -> bool {
    let cooperates = m[top].flags.any(ResourceFlags::PROMOTABLE | ResourceFlags::NOTIFY | ResourceFlags::UNIQUE);
    let Some(clone) = m[top].clone_state().filter(|clone| !clone.ordered && !cooperates) else { return false };
    let (leaves, mut possible) = (m.leaves(top), busy_nodes.clone());
    possible.extend(leaves.iter().flat_map(|&r| m[r].active.iter().copied().chain(m[r].assigned_node())));
    leaves.iter().all(|&r| !uses_capacity(m, r) && !m[r].is(ResourceFlags::MIGRATABLE))
        && usize::try_from(clone.clone_max).is_ok_and(|max| possible.len() <= max)
}

/// The notifying resources whose only stops and demotions are implied by a fencing that this plan starts.
fn only_fenced(m: &Model, graph: &CompactGraph, busy: &Busy) -> BTreeSet<ResourceIx> {
    let mut found = BTreeMap::new();
    for action in graph.steps.iter().map(|step| &m[action_of(step)]) {
        if let (Task::Stop | Task::Demote, Some(r), Some(node)) = (action.task, action.resource, action.node) {
            let is_implied =
                m[r].is(ResourceFlags::NOTIFY) && action.pseudo() && m[node].unclean() && !busy.fenced.contains(&node);
            *found.entry(m.top_with_bundle(r)).or_insert(true) &= is_implied;
        }
    }
    found.into_iter().filter_map(|(r, is_implied)| is_implied.then_some(r)).collect()
}

/// A conclusion of the search. Each is drawn once.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Fact {
    /// The step at this position in the graph is withheld.
    Step(usize),
    /// All steps of this top-level resource are withheld.
    Resource(ResourceIx),
    /// This top-level resource may not get to its planned state, so related ones are withheld.
    Unsettled(ResourceIx),
}

/// The ids of the actions that are left out, also as inputs of others. It adds to `skipped` those that count as done, so
/// that the other instances of their clone go on.
pub(super) fn dependent_actions(
    m: &Model,
    graph: &CompactGraph,
    unfinished: &[Action],
    skipped: &mut BTreeSet<u32>,
) -> BTreeSet<u32> {
    let mut search = Search::new(m, graph, Busy::of(m, unfinished));
    search.conclude(search.direct(skipped));
    search.conclude(search.shutdowns());
    search.withheld().map(|action| action.element.id).collect()
}

struct Search<'a> {
    m: &'a Model,
    graph: &'a CompactGraph,
    busy: Busy,
    only_fenced: BTreeSet<ResourceIx>,
    related: UnGraphMap<ResourceIx, (), FxBuildHasher>,
    /// The steps of each [owner](Self::owner).
    steps: FxHashMap<ResourceIx, Vec<usize>>,
    /// The steps that wait for the action with an id.
    followers: FxHashMap<u32, Vec<usize>>,
    known: FxHashSet<Fact>,
}

impl<'a> Search<'a> {
    fn new(m: &'a Model, graph: &'a CompactGraph, busy: Busy) -> Self {
        let (steps, followers, known) = Default::default();
        let (only_fenced, related) = (only_fenced(m, graph, &busy), relations(m));
        let mut search = Search { m, graph, busy, only_fenced, related, steps, followers, known };
        for (at, step) in graph.steps.iter().enumerate() {
            for &input in &step.inputs {
                search.followers.entry(input).or_default().push(at);
            }
            if let Some(owner) = search.owner(at) {
                search.steps.entry(owner).or_default().push(at);
            }
        }
        search
    }

    /// The top-level resource with which a step is withheld. Pseudo-actions do nothing, and no later plan would have
    /// the notifications of a fencing.
    fn owner(&self, at: usize) -> Option<ResourceIx> {
        let step = &self.graph.steps[at];
        let action = &self.m[action_of(step)];
        let top = whole(self.m, action.resource.filter(|_| step.action.element.kind != ElementKind::Pseudo)?);
        let announces_loss = matches!(action.key, ActionKey::Notify { operation: Task::Stop | Task::Demote, .. });
        (!(announces_loss && self.only_fenced.contains(&top))).then_some(top)
    }

    /// What follows from the unfinished actions themselves.
    fn direct(&self, skipped: &mut BTreeSet<u32>) -> Vec<Fact> {
        let Search { m, busy, .. } = self;
        let mut facts: Vec<Fact> = busy.resources.keys().copied().map(Fact::Unsettled).collect();
        let in_use = busy.nodes.iter().flat_map(|&node| providers(m, node));
        let on_fenced =
            busy.fenced.iter().filter(|&&node| m[node].online()).flat_map(|&node| m[node].active.iter().copied());
        facts.extend(in_use.chain(on_fenced).map(|r| Fact::Resource(whole(m, r))));
        for (&top, nodes) in &busy.resources {
            if has_independent_instances(m, top, nodes) {
                let own = self.steps.get(&top).into_iter().flatten().map(|&at| &self.graph.steps[at].action);
                skipped
                    .extend(own.filter(|it| places(m, it).any(|node| nodes.contains(&node))).map(|it| it.element.id));
            } else {
                facts.push(Fact::Resource(top));
            }
        }
        for (at, step) in self.graph.steps.iter().enumerate() {
            facts.extend(busy.conflicts_with(m, action_of(step), &step.action).then_some(Fact::Step(at)));
        }
        facts
    }

    /// The shutdowns that have to wait. The graph orders only stops before them. A leaving node that is still busy may
    /// need the votes of all others.
    fn shutdowns(&self) -> Vec<Fact> {
        let m = self.m;
        let real = self.withheld().filter(|action| action.element.kind != ElementKind::Pseudo);
        let busy: BTreeSet<NodeIx> =
            real.flat_map(|action| involved(m, action)).chain(self.busy.nodes.iter().copied()).collect();
        let needs_votes = busy.iter().any(|&node| m[node].is(NodeFlags::SHUTDOWN) && !m[node].is_remote_type());
        let is_needed = |node: NodeIx| needs_votes || busy.contains(&node) || m.dc == Some(node);
        let waits = |a: ActionIx| m[a].task == Task::DoShutdown && m[a].node.is_some_and(is_needed);
        (0..self.graph.steps.len()).filter(|&at| waits(action_of(&self.graph.steps[at]))).map(Fact::Step).collect()
    }

    fn conclude(&mut self, mut open: Vec<Fact>) {
        while let Some(fact) = open.pop() {
            match fact {
                _ if !self.known.insert(fact) => {}
                Fact::Unsettled(r) => open.extend(self.related.neighbors(r).map(Fact::Resource)),
                Fact::Resource(r) => open.extend(self.steps.get(&r).into_iter().flatten().copied().map(Fact::Step)),
                Fact::Step(at) => self.follow(at, &mut open),
            }
        }
    }

    /// Adds the consequences of withholding a step.
    fn follow(&self, at: usize, open: &mut Vec<Fact>) {
        let action = |at: usize| &self.m[action_of(&self.graph.steps[at])];
        let top = |at: usize| action(at).resource.map(|r| self.m.top_with_bundle(r));
        for &next in self.followers.get(&self.graph.steps[at].action.element.id).into_iter().flatten() {
            let goes_down = matches!(action(next).task, Task::Stop | Task::Demote);
            match top(at).zip(top(next)) {
                // Fencing takes it down whatever the other resource does, and its notifications must not be lost.
                Some((first, then)) if first != then && goes_down && self.only_fenced.contains(&then) => {
                    open.extend([Fact::Resource(then), Fact::Unsettled(then)]);
                }
                _ => open.push(Fact::Step(next)),
            }
        }
        if let Some(owner) = self.owner(at) {
            open.push(Fact::Resource(owner));
            open.extend(changes_state(action(at).task).then_some(Fact::Unsettled(owner)));
        }
        // Until a lost connection is opened again, the resources on its host cannot be relied on.
        let is_lost = |&r: &ResourceIx| action(at).task == Task::Start && !is_open(self.m, r);
        if let Some(host) = action(at).resource.filter(is_lost).and_then(|r| self.m[r].remote_node) {
            open.extend(self.m[host].active.iter().map(|&r| Fact::Unsettled(whole(self.m, r))));
        }
    }

    fn withheld(&self) -> impl Iterator<Item = &Action> {
        let steps = self.graph.steps.iter().enumerate();
        steps.filter(|&(at, _)| self.known.contains(&Fact::Step(at))).map(|(_, step)| &step.action)
    }
}

//! Strict planning: the rules by which a coordinator decides differently from Pacemaker's scheduler.
//!
//! They are switched on by options that the coordinator adds to its input. So `crm_simulate` gives Pacemaker's answer
//! for any CIB, and the coordinator's for a saved input. `docs/differences.md` lists the rules.

use super::actions::{first, mark_for_fencing};
use super::graph::CompactGraph;
use super::graph::sequence::Sequence;
use super::model::{
    ActionFlags, ActionIx, ActionKey, Colocation, Document, EntryIx, Kind, Kinds, Model, NodeIx, Order,
    PlacementStrategy, ResourceFlags, ResourceIx, Role, Score, Task,
};
use super::safeguards::action_of;
use super::withhold::uses_capacity;
use cib_core::cib::pairs;
use cib_core::rules::is_true;
use std::collections::BTreeSet;

const ENABLED: &str = "strict-planning";
const WITHOUT_MIGRATION: &str = "strict-planning-without-migration";
const FENCING: &str = "strict-planning-fencing";
const NOT_STARTING: &str = "strict-planning-not-starting";

/// The options of strict planning.
#[derive(Clone, Debug, Default)]
pub(crate) struct Strict {
    pub(crate) enabled: bool,
    /// Resources that are stopped and started, because their migration would keep the plan from finishing.
    pub(crate) without_migration: BTreeSet<String>,
    /// Clones and bundles whose starts are all blocked, and therefore restart nothing else.
    not_starting: BTreeSet<String>,
    /// Nodes that are fenced if they are offline.
    fencing: BTreeSet<String>,
    /// The targets of interrupted migrations whose state is not known until all histories are read.
    pub(crate) migration_ends: Vec<(ResourceIx, NodeIx)>,
    /// Nodes that cannot be unfenced.
    pub(crate) kept_fenced: Vec<NodeIx>,
    /// Instances that an interleaved ordering has taken from their nodes after the placement.
    pub(crate) unassigned: Vec<(ResourceIx, NodeIx)>,
}

impl Strict {
    pub(crate) fn read<'a>(option: impl Fn(&str) -> &'a str) -> Self {
        let ids = |name| option(name).split_whitespace().map(str::to_owned).collect();
        let enabled = is_true(Some(option(ENABLED)));
        Strict {
            enabled,
            without_migration: ids(WITHOUT_MIGRATION),
            not_starting: ids(NOT_STARTING),
            fencing: ids(FENCING),
            ..Strict::default()
        }
    }
}

pub(super) fn enable(input: &mut Document) {
    set_option(input, ENABLED, "true");
}

fn set_option(input: &mut Document, name: &str, value: &str) {
    if let Some(options) = input.path(input.root(), &["configuration", "crm_config"]) {
        pairs::put(input, options, "cluster_property_set", "cib-bootstrap-options", name, value);
    }
}

/// Has the scheduler fence these nodes if they are offline, although the status shows them as cleanly down ([OW-8]).
pub fn require_fencing(input: &mut Document, nodes: &[String]) {
    if !nodes.is_empty() {
        set_option(input, FENCING, &nodes.join(" "));
    }
}

/// See [`require_fencing`].
pub(super) fn fence_required(m: &mut Model) {
    for name in std::mem::take(&mut m.strict.fencing) {
        if let Some(node) = m.node(&name).filter(|&n| m.options.fencing_enabled && !m[n].online() && !m[n].unclean()) {
            mark_for_fencing(m, node, "it may still run resources", false);
        }
    }
}

fn ban_prefix(resource: &str) -> String {
    format!("{ENABLED}-ban-{resource}-")
}

/// Whether an earlier revision has banned the resource from the node.
fn is_banned(input: &Document, resource: &str, node: &str) -> bool {
    let constraints = input.path(input.root(), &["configuration", "constraints"]).into_iter();
    let mut bans = constraints.flat_map(|all| input.children(all)).filter(|&it| input.attr(it, "node") == Some(node));
    bans.any(|it| input.id(it).is_some_and(|id| id.starts_with(&ban_prefix(resource))))
}

fn ban(input: &mut Document, resource: &str, node: &str) {
    if let Some(constraints) = input.path(input.root(), &["configuration", "constraints"]) {
        let location = input.append(constraints, "rsc_location");
        let id = format!("{}{}", ban_prefix(resource), input.children(constraints).count());
        for (name, value) in [("id", id.as_str()), ("rsc", resource), ("node", node), ("score", "-INFINITY")] {
            input.set_attr(location, name, value);
        }
    }
}

/// Fences the members that were lost during a stop. The pending stop has replaced the start in the history, so the
/// resource may not count as active, and a node that had asked to shut down is not fenced for being lost.
pub(super) fn fence_unfinished_stops(m: &mut Model) {
    if !m.strict.enabled {
        return;
    }
    let is_lost =
        |&n: &NodeIx| m.options.fencing_enabled && !m[n].is_remote_type() && !m[n].online() && !m[n].unclean();
    let is_pending_stop = |e: EntryIx| m[e].task == Some(Task::Stop) && m[e].call_id < 0;
    let was_stopping = |&n: &NodeIx| m[n].histories.iter().flat_map(|&h| m[h].entries()).any(is_pending_stop);
    for node in m.nodes_in_order().filter(is_lost).filter(was_stopping).collect::<Vec<_>>() {
        mark_for_fencing(m, node, "peer was lost during a stop", false);
    }
}

/// Keeps a clone that starts nothing from restarting the resources that are ordered after it, in every plan.
pub(super) fn spare_dependents(m: &mut Model) {
    if m.strict.not_starting.is_empty() {
        return;
    }
    let mut orders = std::mem::take(&mut m.orders);
    for order in &mut orders {
        let (Some(first), Some(then)) = (order.first.resource, order.then.resource) else { continue };
        let starts = [Task::Start, Task::Running].iter().any(|&task| order.first.key == Some(ActionKey::of(task)));
        if starts && m.strict.not_starting.contains(m.id(first)) && m.top_with_bundle(then) != first {
            order.kinds = order.kinds.without(Kinds::FIRST_IMPLIES_THEN) | Kinds::ORDERED;
        }
    }
    m.orders = orders;
}

impl Model {
    /// The input from which to plan again, if the graph that was decided from `input` could never finish, would be
    /// needed again each time, or would break a mandatory colocation. A revision only adds to the earlier ones.
    #[must_use]
    pub fn revised_input(&self, input: &Document, graph: &CompactGraph) -> Option<Document> {
        let revisions = [
            (WITHOUT_MIGRATION, &self.strict.without_migration, self.stuck_migrations(graph)),
            (NOT_STARTING, &self.strict.not_starting, self.clones_without_starts(graph)),
        ];
        let mut revised = None;
        for (option, earlier, mut ids) in revisions {
            ids.retain(|id| !earlier.contains(*id));
            if !ids.is_empty() {
                ids.extend(earlier.iter().map(String::as_str));
                set_option(revised.get_or_insert_with(|| input.clone()), option, &ids.join(" "));
            }
        }
        for (resource, node) in self.missing_primaries().into_iter().chain(self.blocked_arrivals()) {
            let (resource, node) = (self.id(resource), self.node_name(node));
            if !is_banned(input, resource, node) {
                ban(revised.get_or_insert_with(|| input.clone()), resource, node);
            }
        }
        revised
    }

    /// The resources that cannot start on their new node, because they take the capacity of a prerequisite there.
    fn blocked_arrivals(&self) -> Vec<(ResourceIx, NodeIx)> {
        let arrival = |order: &Order| {
            let (prerequisite, then) = (order.first.resource?, order.then.resource?);
            (self[then].parent.is_none() && self[then].kind() < Kind::Clone).then_some(())?;
            let leaves = self.leaves(then);
            let node = self[*leaves.first()?].assigned_node()?;
            let is_evicted = |&r: &ResourceIx| {
                let is_wanted = self[r].target_role != Some(Role::Stopped) && !self[r].is(ResourceFlags::FAILED);
                self[r].assigned.is_none() && is_wanted && uses_capacity(self, r) && self.is_ancestor(prerequisite, r)
            };
            let is_blocked = |&r: &ResourceIx| {
                !self[r].active.contains(&node) && first(self, r, Task::Start, None).is_none_or(|a| !self[a].runnable())
            };
            // Its ban would also count against a resource that it follows.
            let follows = |&r: &ResourceIx| self[r].this_with.iter().any(|&it| self[it].explicit);
            let evicts = leaves.iter().any(|&r| uses_capacity(self, r)) && self[node].active.iter().any(is_evicted);
            (evicts && leaves.iter().all(is_blocked) && !leaves.iter().chain([&then]).any(follows))
                .then_some((then, node))
        };
        if !self.quorate || self.options.placement == PlacementStrategy::Default {
            return Vec::new();
        }
        let is_start = |it: &&Order| it.kinds.has(Kinds::BLOCKS) && it.then.key == Some(ActionKey::of(Task::Start));
        self.orders.iter().filter(is_start).filter_map(arrival).collect()
    }

    /// The clones and bundles that a resource has followed to a node where they will not run, with all such nodes.
    fn missing_primaries(&self) -> BTreeSet<(ResourceIx, NodeIx)> {
        let start_flags = |r: ResourceIx| first(self, r, Task::Start, None).map(|start| self[start].flags);
        let cannot_start = |r: ResourceIx| {
            let node = self[r].assigned_node().filter(|node| !self[r].active.contains(node))?;
            // The connection of a replica is given a node even if its container has none.
            let is_instance = self[r].is_primitive()
                && !self[r].is(ResourceFlags::REMOTE_CONNECTION)
                && self[self.top_with_bundle(r)].kind() >= Kind::Clone;
            (is_instance && !start_flags(r)?.has(ActionFlags::RUNNABLE)).then_some((r, node))
        };
        let blocked = (0..self.resources.len()).map(ResourceIx::new).filter_map(cannot_start);
        let instances = self.strict.unassigned.iter().copied().chain(blocked);
        let mut missing: BTreeSet<_> = instances.map(|(r, node)| (self.top_with_bundle(r), node)).collect();
        if missing.is_empty() {
            return missing;
        }
        let runs_on = |r: ResourceIx| {
            let starts = start_flags(r).is_some_and(|flags| flags.has(ActionFlags::RUNNABLE));
            self[r].assigned_node().filter(|node| starts || self[r].active.contains(node))
        };
        let needed_primary = |colocation: &Colocation| {
            let primary = self.top_with_bundle(colocation.primary);
            let is_apart = |r: ResourceIx| runs_on(r).is_some_and(|node| missing.contains(&(primary, node)));
            let counts = colocation.score >= Score::INFINITY && self.top_with_bundle(colocation.dependent) != primary;
            (counts && self.leaves(colocation.dependent).into_iter().any(is_apart)).then_some(primary)
        };
        let needed: BTreeSet<ResourceIx> = self.colocations.iter().filter_map(needed_primary).collect();
        missing.retain(|(primary, _)| needed.contains(primary));
        missing
    }

    /// The resources whose migration is deadlocked, or cannot run although another action waits for it.
    fn stuck_migrations(&self, graph: &CompactGraph) -> Vec<&str> {
        let missing = graph.others.iter().map(|element| &self[ActionIx::new(element.id as usize - 1)]);
        let migrations = missing.filter(|action| matches!(action.task, Task::MigrateTo | Task::MigrateFrom));
        let resources = migrations.filter_map(|action| action.resource);
        let ids = resources.filter(|&r| !self[r].is(ResourceFlags::REMOTE_CONNECTION)).map(|r| self.id(r));
        ids.chain(self.deadlocked_migrations(graph)).collect()
    }

    fn deadlocked_migrations(&self, graph: &CompactGraph) -> Vec<&str> {
        let migrated = |at: usize| {
            let action = &self[action_of(&graph.steps[at])];
            action
                .resource
                .filter(|&r| action.task == Task::MigrateFrom && !self[r].is(ResourceFlags::REMOTE_CONNECTION))
        };
        if (0..graph.steps.len()).all(|at| migrated(at).is_none()) {
            return Vec::new();
        }
        let has_migration = |cycle: &[usize]| cycle.iter().any(|&at| migrated(at).is_some());
        let deadlocks = Sequence::of(graph).deadlocks.into_iter().filter(|deadlock| has_migration(&deadlock.cycle));
        deadlocks.flat_map(|deadlock| deadlock.stuck).filter_map(migrated).map(|r| self.id(r)).collect()
    }

    fn clones_without_starts(&self, graph: &CompactGraph) -> Vec<&str> {
        let doing = |task: Task| {
            let resource = move |a: ActionIx| self[a].resource.filter(|_| self[a].task == task);
            graph.steps.iter().map(action_of).filter_map(resource)
        };
        let primitives = doing(Task::Start).filter(|&r| self[r].is_primitive());
        let starting: BTreeSet<_> = primitives.map(|r| self.top_with_bundle(r)).collect();
        let clones = doing(Task::Running).filter(|&r| self[r].kind() >= Kind::Clone && self[r].parent.is_none());
        clones.filter(|r| !starting.contains(r)).map(|r| self.id(r)).collect()
    }
}

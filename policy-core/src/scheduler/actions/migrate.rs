//! Live migration `[AC-12]`.

use super::create::{create_op, first, set_meta};
use crate::scheduler::graph::{self, CompactGraph, Step};
use crate::scheduler::model::{
    ActionFlags, ActionIx, ActionKey, Kind, Kinds, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task,
};
use crate::scheduler::ordering::order;
use crate::scheduler::planner::{Level, Revision, ordered_pairs};
use crate::scheduler::status::digest::{self, Match};
use crate::scheduler::survivors::instances;
use std::collections::{BTreeMap, BTreeSet};

/// Whether a moving resource may be migrated `[AC-12.1]`.
pub(super) fn may_migrate(m: &Model, r: ResourceIx, from: Option<NodeIx>, to: Option<NodeIx>) -> bool {
    let resource = &m[r];
    let is_reset = |node: NodeIx| m.strict.enabled && m[node].is(NodeFlags::REMOTE_RESET);
    let clean = |node: Option<NodeIx>| node.is_some_and(|node| !m[node].unclean() && !is_reset(node));
    let is_occupied = || m.strict.enabled && to.is_some_and(|node| has_other_instance(m, r, node));
    resource.is(ResourceFlags::MIGRATABLE | ResourceFlags::MANAGED)
        && !resource.flags.any(ResourceFlags::FAILED | ResourceFlags::START_PENDING)
        && ![Revision::WithoutMigration(r), Revision::Hold(r, Level::Active)].into_iter().any(|it| m.is_revised(it))
        && !is_occupied()
        && clean(from)
        && clean(to)
}

/// Whether another instance of an anonymous clone is active on a node. An agent cannot tell the two apart.
fn has_other_instance(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    !m[r].is(ResourceFlags::UNIQUE) && m[node].active.iter().any(|&other| other != r && m[other].xml_id == m[r].xml_id)
}

/// Creates the actions of a migration, all optional: propagation later decides whether it happens `[AC-12.2]`.
pub(super) fn migrate(m: &mut Model, r: ResourceIx, from: NodeIx, to: NodeIx) {
    let start = create_op(m, r, Task::Start, Some(to), true);
    let stop = create_op(m, r, Task::Stop, Some(from), true);
    let partial = m[r].partial_target.is_some();
    let migrate_to = (!partial).then(|| create_op(m, r, Task::MigrateTo, Some(from), true));
    let migrate_from = create_op(m, r, Task::MigrateFrom, Some(to), true);
    for a in [Some(start), Some(stop), migrate_to, Some(migrate_from)].into_iter().flatten() {
        m[a].flags.insert(ActionFlags::MIGRATABLE);
    }
    m[start].flags.insert(ActionFlags::PSEUDO);
    let chain = Kinds::ORDERED | Kinds::MIGRATION_CHAIN;
    let needs = m[start].needs;
    if let Some(migrate_to) = migrate_to {
        m[migrate_to].needs = needs;
        order(m, (r, Task::Monitor), (r, Task::MigrateTo), Kinds::ORDERED);
        order(m, (r, Task::MigrateTo), (r, Task::MigrateFrom), chain);
    } else {
        m[migrate_from].needs = needs;
        order(m, (r, Task::Monitor), (r, Task::MigrateFrom), Kinds::ORDERED);
    }
    order(m, (r, Task::MigrateFrom), (r, Task::Stop), chain);
    order(m, (r, Task::MigrateFrom), (r, Task::Start), chain | Kinds::ELSE_REAL);
    for a in [migrate_to, Some(migrate_from)].into_iter().flatten() {
        set_ends(m, a, from, to);
    }
    if let Some(migrate_to) = migrate_to.filter(|_| !m[r].is(ResourceFlags::REMOTE_CONNECTION)) {
        set_meta(m, migrate_to, "record-pending", "true");
    }
}

fn set_ends(m: &mut Model, a: ActionIx, source: NodeIx, target: NodeIx) {
    for (name, node) in [("migrate_source", source), ("migrate_target", target)] {
        let (name, value) = (m.symbols.intern(name), m[node].name);
        m[a].meta.set(name, value);
    }
}

/// Adds to a decided graph the next step of each half-done migration that it would break off ([CT-5.17]), and returns
/// their ids. They have no inputs, so all that is related to them has to be left to the next plan.
pub(crate) fn finish_migrations(m: &mut Model, graph: &mut CompactGraph) -> BTreeSet<u32> {
    let all = (0..m.resources.len()).map(ResourceIx::new);
    let departures: Vec<_> = all.filter_map(|r| Some((r, m[r].departure?))).collect();
    let mut ids = BTreeSet::new();
    if departures.is_empty() {
        return ids;
    }
    let mut prerequisites = BTreeMap::<_, Vec<_>>::new();
    ordered_pairs(m).into_iter().for_each(|(first, then)| prerequisites.entry(then).or_default().push(first));
    for (r, (entry, source, target)) in departures {
        let needed = prerequisites.get(&m.top(r)).into_iter().flatten().copied();
        let is_wanted = |m: &mut Model| {
            instances(m, r).any(|it| keeps_running(m, it))
                && !needed.clone().chain([m.top(r)]).any(|it| is_broken(m, it, target))
                && digest::compare(m, r, source, entry) == Match::Same
        };
        if !may_finish(m, r, [source, target]) || !(cannot_stop(m, r, source) || is_wanted(m)) {
            continue;
        }
        // After a refresh, only their probes show whether the prerequisites run.
        let absent = Vec::from_iter(needed.filter(|&it| is_absent(m, it, target)).flat_map(|it| m.leaves(it)));
        if !absent.is_empty() {
            let is_due = |step: &&Step| step.inputs.is_empty() && step.action.is_probe();
            let probes = graph.steps.iter().filter(is_due).map(|step| step.action.element.id);
            ids.extend(
                probes.filter(|&id| m[ActionIx::new(id as usize - 1)].resource.is_some_and(|it| absent.contains(&it))),
            );
            continue;
        }
        let Some(a) = next_step(m, r, source, target) else { continue };
        m[a].flags.insert(ActionFlags::RUNNABLE | ActionFlags::IN_GRAPH);
        graph.steps.retain(|step| step.action.element.id != a.number());
        graph.steps.push(Step::new(m[r].priority.max(0), graph::action(m, a), Vec::new()));
        ids.insert(a.number());
    }
    ids
}

/// Whether a final graph has one of the last two steps of a migration that an earlier one has begun.
pub(crate) fn ends_migration(m: &Model, graph: &CompactGraph) -> bool {
    let mut actions = graph.steps.iter().map(|step| &m[ActionIx::new(step.action.element.id as usize - 1)]);
    actions.any(|it| {
        matches!(it.task, Task::MigrateFrom | Task::Stop)
            && !it.pseudo()
            && it.resource.is_some_and(|r| m[r].departure.is_some())
    })
}

impl Model {
    /// Whether an action stops the source of a migration that has succeeded in an earlier transition.
    pub(crate) fn is_stop_after_migration(&self, a: ActionIx) -> bool {
        self[a].flags.has(ActionFlags::MIGRATION_ABORT) && self[a].resource.is_some_and(|r| self[r].departure.is_some())
    }
}

fn is_up(m: &Model, node: NodeIx) -> bool {
    m[node].online() && !m[node].flags.any(NodeFlags::UNCLEAN | NodeFlags::REMOTE_RESET | NodeFlags::MAINTENANCE)
}

fn keeps_running(m: &Model, r: ResourceIx) -> bool {
    m[r].assigned.is_some() && first(m, r, Task::Start, None).is_some_and(|a| m[a].runnable())
}

/// Whether the stop on the source is blocked, as by a dependent, so that the migration cannot be broken off either.
fn cannot_stop(m: &Model, r: ResourceIx, source: NodeIx) -> bool {
    !m.has_failed_on(r, source) && first(m, r, Task::Stop, Some(source)).is_some_and(|a| !m[a].runnable())
}

/// Whether a resource is managed, and both ends of its migration can be told what to do.
fn may_finish(m: &Model, r: ResourceIx, ends: [NodeIx; 2]) -> bool {
    let is_open = |connection: ResourceIx| {
        !m[connection].is(ResourceFlags::FAILED) && matches!(m[connection].active[..], [member] if is_up(m, member))
    };
    let is_usable = |node: NodeIx| is_up(m, node) && m[node].connection.is_none_or(is_open);
    m.has_or_ignores_quorum()
        && m[r].is(ResourceFlags::MANAGED)
        && !m[r].flags.any(ResourceFlags::START_PENDING | ResourceFlags::BLOCKED | ResourceFlags::REMOVED)
        && m[r].active.iter().all(|node| ends.contains(node))
        && ends.into_iter().all(is_usable)
}

/// Whether a part of a top-level resource has failed or is lost. Of a clone, only the instance on the node counts.
fn is_broken(m: &Model, top: ResourceIx, node: NodeIx) -> bool {
    m.leaves(top).into_iter().any(|r| {
        let mut nodes = m[r].active.iter().copied().filter(|&it| it == node || m[top].kind() < Kind::Clone);
        nodes.any(|it| m[it].unclean() || m.has_failed_on(r, it))
    })
}

/// Whether a prerequisite runs nowhere, or is a clone that has yet to be probed or started on the node.
fn is_absent(m: &Model, top: ResourceIx, node: NodeIx) -> bool {
    let leaves = m.leaves(top);
    let is_due = |&r: &ResourceIx| {
        let mut actions = m[r].actions.iter().map(|&a| &m[a]).filter(|it| it.flags.has(ActionFlags::IN_GRAPH));
        actions.any(|it| it.node == Some(node) && [Task::Monitor, Task::Start].map(ActionKey::of).contains(&it.key))
    };
    leaves.iter().all(|&r| m[r].active.is_empty()) || (m[top].kind() == Kind::Clone && leaves.iter().any(is_due))
}

/// The `migrate_from` or the stop on the source, unless the plan goes on with the migration by itself.
fn next_step(m: &mut Model, r: ResourceIx, source: NodeIx, target: NodeIx) -> Option<ActionIx> {
    let is_blocked = cannot_stop(m, r, source);
    if m[r].dangling.contains(&source) {
        let is_planned = |&a: &ActionIx| m[a].flags.has(ActionFlags::IN_GRAPH);
        let mut stops = instances(m, r).filter_map(|it| first(m, it, Task::Stop, Some(target)));
        let leaves_again = stops.any(|a| is_planned(&a));
        return first(m, r, Task::Stop, Some(source)).filter(|a| is_blocked || (leaves_again && is_planned(a)));
    }
    // An ordering can have created one that is part of no migration.
    let continues = |a: ActionIx| m[a].flags.has(ActionFlags::MIGRATABLE);
    (is_blocked || !first(m, r, Task::MigrateFrom, Some(target)).is_some_and(continues)).then(|| {
        let a = create_op(m, r, Task::MigrateFrom, Some(target), false);
        set_ends(m, a, source, target);
        a
    })
}

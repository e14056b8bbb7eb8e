//! The planner's corrections to placement: pins, bans, and instances that would only swap their nodes.

use super::primitive::assign_to;
use super::queries::{available_with_score, host_of};
use super::utilization::{charge, fits};
use crate::scheduler::model::{
    Cause, Model, NodeFlags, NodeIx, NodeKind, PlacementStrategy, ResourceFlags, ResourceIx, Role, Score, Symbol,
};
use crate::scheduler::planner::{Level, Revision};
use std::collections::{BTreeMap, BTreeSet};

/// A role of a primitive on a node. It has no number of an anonymous instance, which changes from plan to plan.
pub(crate) type Placement = (Symbol, Level, NodeIx);
pub(crate) type Placements = BTreeSet<Placement>;

pub(crate) fn placement(m: &Model, r: ResourceIx, level: Level, node: NodeIx) -> Placement {
    (if m[r].is(ResourceFlags::UNIQUE) { m[r].id } else { m[r].xml_id }, level, node)
}

/// The node of a healthy primitive, if its scores so far allow it there.
fn home(m: &Model, r: ResourceIx) -> Option<NodeIx> {
    let [node] = m[r].active[..] else { return None };
    let is_healthy = m[r].is(ResourceFlags::MANAGED) && !m[r].flags.any(ResourceFlags::FAILED | ResourceFlags::REMOVED);
    let is_wanted = m[r].next_role != Role::Stopped && !m.options.stop_all_resources;
    let is_allowed = m[r].table.score(node).is_some_and(|score| available_with_score(m, node, score));
    (m[r].is_primitive() && is_healthy && is_wanted && is_allowed).then_some(node)
}

/// Records what the planner needs of the state before placement, and reserves the capacity of pinned primitives.
pub(super) fn prepare(m: &mut Model) {
    let has_capacities = m.options.placement != PlacementStrategy::Default;
    if has_capacities {
        m.strict.capacities = m.nodes.iter().map(|node| node.utilization.clone()).collect();
    }
    for revision in Vec::from_iter(m.strict.revisions.keys().copied()) {
        if let Revision::Reserve(r) = revision
            && let Some(node) = m.current_node(r).filter(|_| !m[r].is(ResourceFlags::MANAGED))
        {
            charge(m, node, r, false);
            m.strict.pinned.insert(r, node);
        }
    }
    let homes: Vec<_> = (0..m.resources.len()).map(ResourceIx::new).filter_map(|r| Some((r, home(m, r)?))).collect();
    m.strict.may_stay = homes.iter().map(|it| it.0).collect();
    let is_on_best_node = |&&(r, node): &&(ResourceIx, NodeIx)| {
        // The planner checks mandatory colocations afterwards.
        let is_alone = m[r].parent.is_none()
            && m[r].this_with.iter().all(|&it| m[it].score.is_infinite())
            && m[r].with_this.is_empty();
        has_capacities && is_alone && m[r].table.iter().all(|(_, it)| Some(it.score) <= m[r].table.score(node))
    };
    m.strict.on_best_node = homes.iter().filter(is_on_best_node).map(|it| it.0).collect();
    // A pin holds a whole group.
    let unit = |m: &Model, r: ResourceIx| m[r].parent.filter(|&parent| m[parent].group().is_some()).unwrap_or(r);
    let named = homes.iter().filter(|&&(r, node)| {
        // What has just arrived stays, so that the rest of its group follows it.
        let is_up = |source: NodeIx| m[source].online() && !m[source].is(NodeFlags::MAINTENANCE);
        (unit(m, r) != r && m[r].departure.is_some_and(|(_, source, _)| is_up(source)))
            || m.strict.pins.contains(&placement(m, r, Level::Active, node))
            || m.is_revised(Revision::Reserve(r))
    });
    let units: BTreeSet<_> = named.map(|&(r, node)| (unit(m, r), node)).collect();
    for (r, node) in homes {
        let is_wanted = units.contains(&(unit(m, r), node)) && m.revised_ban(r, Level::Active, node).is_none();
        if is_wanted && (!has_capacities || fits(m, r, node)) {
            charge(m, node, r, false);
            m.strict.pinned.insert(r, node);
        }
    }
}

/// Whether a primitive within this resource is pinned, and not yet assigned.
pub(super) fn has_pin(m: &Model, r: ResourceIx) -> bool {
    !m.strict.pinned.is_empty() && m.leaves(r).iter().any(|leaf| m.strict.pinned.contains_key(leaf))
}

/// Assigns a pinned primitive to its node, and returns whether it did. A pin overrides colocations, which the planner
/// checks later, but does not separate a group.
pub(super) fn assign_pinned(m: &mut Model, r: ResourceIx) -> bool {
    let Some(node) = m.strict.pinned.remove(&r) else { return false };
    charge(m, node, r, true);
    let mut implied = m[r].this_with.iter().filter(|&&it| !m[it].explicit).map(|&it| m[it].primary);
    if home(m, r).is_none() || implied.any(|primary| m[primary].assigned_node() != Some(node)) {
        return false;
    }
    let text = "taking it from there would achieve nothing";
    m.reason(r, Some(node), Score::INFINITY, |_| Cause::Verbatim { text: text.to_owned(), resource: None });
    m.adjust(r, Some(node), Score::INFINITY);
    assign_to(m, r, Some(node), false, true);
    true
}

/// Applies the bans of revisions to a primitive.
pub(super) fn apply_bans(m: &mut Model, r: ResourceIx) {
    let is_inside_replica = m[r].replica.is_some() && !m[r].is(ResourceFlags::REPLICA_CONTAINER);
    if m.strict.revisions.is_empty() || is_inside_replica {
        return;
    }
    for node in m.nodes_in_order() {
        if let Some(text) = m.revised_ban(r, Level::Active, node).cloned() {
            m.ban(r, Some(node), |_| Cause::Verbatim { text, resource: None });
        }
    }
}

/// Applies pins and the bans of revisions to the promotion priority of an assigned instance.
pub(super) fn correct_promotion(m: &mut Model, instance: ResourceIx, node: NodeIx) {
    if (m.strict.revisions.is_empty() && m.strict.pins.is_empty()) || !m[instance].is(ResourceFlags::MANAGED) {
        return;
    }
    let host = host_of(m, node).filter(|_| m[node].kind == NodeKind::Bundle).unwrap_or(node);
    let is_pinned = |&r: &ResourceIx| {
        let is_there = m[r].role == Role::Promoted && m[r].active.contains(&node) && !m[r].is(ResourceFlags::FAILED);
        is_there && m.strict.pins.contains(&placement(m, r, Level::Promoted, node))
    };
    if m.revised_ban(instance, Level::Promoted, host).is_some() {
        m[instance].promotion_priority = Score::NEG_INFINITY.value();
    } else if m.leaves(instance).iter().any(is_pinned) {
        // A later plan would promote it here, so only a colocation can have made its priority negative.
        m.family(instance).into_iter().for_each(|r| m[r].priority = m[r].priority.max(0));
        m[instance].promotion_priority = Score::INFINITY.value();
    }
}

/// Leaves two instances of a unique clone where they are, if each is assigned to the node of the other.
pub(super) fn undo_swaps(m: &mut Model, clone: ResourceIx) {
    let is_special = |&r: &ResourceIx| {
        let mut colocations = m[r].this_with.iter().chain(&m[r].with_this);
        r != clone && (!m[r].locations.is_empty() || colocations.any(|&it| m[it].explicit))
    };
    // Only then are all instances alike.
    if !m[clone].is(ResourceFlags::UNIQUE)
        || m[clone].is(ResourceFlags::PROMOTABLE)
        || m.family(clone).iter().any(is_special)
    {
        return;
    }
    let mut moving = BTreeMap::<(NodeIx, NodeIx), Vec<ResourceIx>>::new();
    for instance in m[clone].children.clone() {
        let Some((from, to)) = m.current_location(instance).zip(m.assigned_location(instance)) else { continue };
        let may_stay = |&r: &ResourceIx| m.strict.may_stay.binary_search(&r).is_ok() && m[r].assigned.is_some();
        if from == to || !m.leaves(instance).iter().all(may_stay) {
            continue;
        }
        match moving.get_mut(&(to, from)).and_then(Vec::pop) {
            Some(other) => {
                assign_to(m, instance, Some(from), true, true);
                assign_to(m, other, Some(to), true, true);
            }
            None => moving.entry((from, to)).or_default().push(instance),
        }
    }
}

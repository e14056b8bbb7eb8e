//! Whether a primitive that the plan stops could stay where it is without breaking a mandatory constraint.

use super::dependencies::Dependency;
use super::minimums::lacks_minimum;
use super::presence::{Presence, host, instances, is_reachable, members, presences};
use super::urgency::{is_urgent, level};
use crate::scheduler::model::{Model, NodeIx, ResourceFlags, ResourceIx, Role};
use crate::scheduler::placement::queries::attribute_for;
use std::collections::BTreeSet;
use std::iter::successors;

/// What the primitive is ordered after would have to stay too, so the same is asked of that.
pub(super) fn can_stay(m: &Model, r: ResourceIx) -> bool {
    let (mut kept, mut open) = (BTreeSet::from([r]), vec![r]);
    while let Some(r) = open.pop() {
        for dependency in m.strict.dependencies.iter().filter(|it| it.symmetric && m.leaves(it.then.0).contains(&r)) {
            for &node in &m[r].active {
                let Some(prerequisites) = prerequisites_to_keep(m, dependency, node) else { return false };
                open.extend(prerequisites.into_iter().filter(|&it| kept.insert(it)));
            }
        }
    }
    kept.iter().all(|&r| {
        m[r].target_role != Some(Role::Stopped)
            && !lacks_minimum(m, r)
            && m[r].active.iter().all(|&node| keeps_primaries(m, r, node, &kept))
    })
}

/// The fewest primitives that must stay against the plan, so that a dependent on `node` keeps a whole instance of its
/// prerequisite. `None` if each instance lacks a member, or has one that would not wait.
fn prerequisites_to_keep(m: &Model, dependency: &Dependency, node: NodeIx) -> Option<Vec<ResourceIx>> {
    let Dependency { first: (first, level), is_local, .. } = *dependency;
    let serves = |it: &Presence| {
        let is_in_place = !is_local || host(m, it.node, false) == host(m, node, false);
        let is_broken = m[it.resource].is(ResourceFlags::BLOCKED | ResourceFlags::FAILED);
        it.before && is_in_place && is_reachable(m, it.node) && !is_broken
    };
    let of_instance = |instance: &ResourceIx| {
        let mut to_keep = Vec::new();
        for &member in members(m, instance) {
            let it = presences(m, member, level).into_iter().find(serves)?;
            if it.end.is_some() && (is_local || !it.migrates) {
                (!is_urgent(m, member, it.node, node)).then(|| to_keep.push(member))?;
            }
        }
        Some(to_keep)
    };
    instances(m, first, level).iter().filter_map(of_instance).min_by_key(Vec::len)
}

/// Whether a primitive on `node` still has all that it is colocated with, if `kept` stay where they are.
fn keeps_primaries(m: &Model, r: ResourceIx, node: NodeIx, kept: &BTreeSet<ResourceIx>) -> bool {
    let colocations = successors(Some(r), |&r| m[r].parent).flat_map(|r| &m[r].this_with).map(|&it| &m[it]);
    colocations.filter(|it| it.explicit && it.score.is_infinite()).all(|colocation| {
        let level = level(colocation.primary_role);
        let value = |r, node| attribute_for(m, host(m, node, false), colocation.node_attribute, r);
        let is_there = |it: &Presence| {
            let stays = if kept.contains(&it.resource) { it.before } else { it.after() };
            stays && value(it.resource, it.node) == value(r, node)
        };
        let holds = |&member: &ResourceIx| presences(m, member, level).iter().any(is_there);
        instances(m, colocation.primary, level).iter().any(|it| members(m, it).iter().all(holds))
    })
}

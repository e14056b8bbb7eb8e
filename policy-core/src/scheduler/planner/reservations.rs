//! Healthy resources keep their nodes if a plan in which they do so is better.

use super::presence::{Level, presences, primitives};
use super::revisions::{Revision, Revisions};
use super::withhold::uses_capacity;
use crate::scheduler::model::{Model, ResourceIx};
use std::collections::{BTreeSet, BinaryHeap};

fn goes_down(m: &Model, r: ResourceIx, level: Level) -> bool {
    presences(m, r, level).iter().any(|it| it.end.is_some() && !it.migrates)
}

/// Spreading or packing the load is worth a live migration, but no restart. One becomes a restart if migrations wait for
/// each other's capacity.
fn moved_for_balance(m: &Model) -> Vec<ResourceIx> {
    let moves = |&r: &ResourceIx| m[r].assigned_node().is_some_and(|node| !m[r].active.contains(&node));
    let moving = m.strict.on_best_node.iter().copied().filter(moves);
    let restarts = |r| m.is_revised(Revision::WithoutMigration(r)) && goes_down(m, r, Level::Active);
    if moving.clone().any(restarts) { moving.collect() } else { Vec::new() }
}

/// The resources that stop for one that then cannot start: by a `-inf` colocation, or prerequisites for its capacity.
fn evicted_in_vain(m: &Model) -> Vec<ResourceIx> {
    let evicted = BTreeSet::from_iter(m.strict.may_stay.iter().filter(|&&r| m[r].assigned.is_none()));
    let is_idle = |&r: &ResourceIx| !evicted.is_empty() && !presences(m, r, Level::Active).iter().any(|it| it.after());
    let idle = Vec::from_iter(primitives(m).filter(is_idle).filter_map(|r| Some((r, m[r].assigned_node()?))));
    let wasted = BTreeSet::from_iter(idle.iter().filter(|it| uses_capacity(m, it.0)).map(|it| it.1));
    let needed = m.strict.dependencies.iter().filter(|_| !wasted.is_empty()).flat_map(|it| m.leaves(it.first.0));
    let needed = needed.filter(|&r| uses_capacity(m, r) && m[r].active.iter().any(|node| wasted.contains(node)));
    let idle = BTreeSet::from_iter(idle.iter().map(|it| m.top_with_bundle(it.0)));
    let repelling = m.colocations.iter().filter(|it| it.score.is_neg_infinite() && idle.contains(&m.top(it.primary)));
    repelling
        .flat_map(|it| m.leaves(it.dependent))
        .chain(needed)
        .filter(|r| m.has_or_ignores_quorum() && evicted.contains(r))
        .collect()
}

/// The reservations that are worth a try.
pub(super) fn candidates(m: &Model) -> impl Iterator<Item = Revisions> + use<> {
    let reserve = |all: Vec<ResourceIx>| all.into_iter().map(|r| (Revision::Reserve(r), String::new())).collect();
    [moved_for_balance(m), evicted_in_vain(m)].into_iter().filter(|it| !it.is_empty()).map(reserve)
}

/// Whether a plan runs more than another for the same input, by priority. Or else whether it takes down less, and gives
/// each resource as good a node and role.
pub(super) fn is_better(m: &Model, other: &Model) -> bool {
    let roles = || primitives(m).flat_map(|r| Level::ALL.map(|level| (r, level)));
    let score = |m: &Model, r: ResourceIx, level| {
        m[r].assigned.filter(|_| presences(m, r, level).iter().any(|it| it.after())).map(|it| it.entry.score)
    };
    let is_spared = |m, other, (r, level)| !goes_down(m, r, level) && goes_down(other, r, level);
    let running = |m| Vec::from_iter(roles().filter(|it| score(m, it.0, it.1).is_some()).map(|it| m[it.0].priority));
    let [own, others] = [m, other].map(|m| BinaryHeap::from(running(m)).into_sorted_vec());
    let is_as_good = |it @ (r, level)| score(m, r, level) >= score(other, r, level) && !is_spared(other, m, it);
    own.iter().rev().gt(others.iter().rev()) || (roles().any(|it| is_spared(m, other, it)) && roles().all(is_as_good))
}

//! Spreading or packing the load is worth a live migration, but no restart.
//!
//! If migrations wait for each other's capacity, one becomes a restart. The planner then tries a plan in which the
//! resources stay that gain nothing by their move, and takes it if no other resource is worse off.

use super::presence::{Level, presences, primitives};
use super::revisions::{Revision, Revisions};
use crate::scheduler::model::{Model, ResourceIx, Score};

fn restarts_instead_of_migrating(m: &Model, r: ResourceIx) -> bool {
    m.is_revised(Revision::WithoutMigration(r)) && presences(m, r, Level::Active).iter().any(|it| it.end.is_some())
}

/// The revisions that keep in place what moves only to balance the load, if one of those moves takes a restart.
pub(super) fn reservations(m: &Model) -> Option<Revisions> {
    let moves = |&r: &ResourceIx| m[r].assigned_node().is_some_and(|node| !m[r].active.contains(&node));
    let moving = m.strict.on_best_node.iter().copied().filter(moves);
    let has_restart = moving.clone().any(|r| restarts_instead_of_migrating(m, r));
    has_restart.then(|| moving.map(|r| (Revision::Reserve(r), String::new())).collect())
}

/// The score of the node on which a primitive has a role after the plan.
fn outcome(m: &Model, r: ResourceIx, level: Level) -> Option<Score> {
    let has_role = presences(m, r, level).iter().any(|it| it.after());
    m[r].assigned.filter(|_| has_role).map(|it| it.entry.score)
}

/// Whether a plan has fewer restarts than another for the same input, and gives each resource as good a node and role.
pub(super) fn is_better(m: &Model, other: &Model) -> bool {
    let restarts = |m: &Model| primitives(m).filter(|&r| restarts_instead_of_migrating(m, r)).count();
    let is_as_good = |r| Level::ALL.into_iter().all(|level| outcome(m, r, level) >= outcome(other, r, level));
    restarts(m) < restarts(other) && primitives(m).all(is_as_good)
}

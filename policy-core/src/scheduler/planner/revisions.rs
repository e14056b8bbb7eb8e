//! Decisions that the planner imposes on the scheduler's next attempt, because its last graph was wrong.

use super::presence::{Level, action_of, is_planned, planned, primitives};
use super::{colocations, deadlocks};
use crate::scheduler::actions::first;
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{
    ActionFlags, ActionIx, ActionKey, Cause, Kind, Kinds, Model, NodeIx, ResourceIx, Role, Task,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Revision {
    /// The resource, and all within it, does not get this role on this node.
    Ban(ResourceIx, Level, NodeIx),
    /// The primitive keeps its node, and its capacity there is taken before anything is placed.
    Reserve(ResourceIx),
    /// The failure of the primitive's monitor does not expire.
    KeepFailure(ResourceIx),
    /// The primitive moves by a stop and a start.
    WithoutMigration(ResourceIx),
    /// The primitive gives up this role, and takes it again if it can.
    Restart(ResourceIx, Level),
    /// The start or promotion of the primitive is not runnable.
    Hold(ResourceIx, Level),
    /// The resource cannot begin this role, so it causes no restart: a clone or bundle none of what is ordered after
    /// it, and a primitive none for its new parameters.
    SkipRestart(ResourceIx, Level),
}

/// Revisions with their reasons. The reason is empty where nobody is shown one.
pub(crate) type Revisions = BTreeMap<Revision, String>;

impl Revision {
    /// A new revision voids those of higher ranks, which have only answered actions that it may change.
    pub(super) fn rank(self) -> u8 {
        match self {
            Revision::Ban(..) | Revision::Reserve(_) | Revision::KeepFailure(_) | Revision::WithoutMigration(_) => 0,
            Revision::SkipRestart(..) | Revision::Hold(..) => 1,
            Revision::Restart(..) => 2,
        }
    }
}

impl Model {
    pub(crate) fn is_revised(&self, revision: Revision) -> bool {
        self.strict.revisions.contains_key(&revision)
    }

    /// Why a primitive keeps running with its old parameters, if it does.
    pub(crate) fn skipped_restart(&self, r: ResourceIx) -> Option<&String> {
        self.strict.revisions.get(&Revision::SkipRestart(r, Level::Active))
    }

    /// Why a revision keeps a resource from having a role on a node, if one does.
    pub(crate) fn revised_ban(&self, r: ResourceIx, level: Level, node: NodeIx) -> Option<&String> {
        let mut family = std::iter::successors(Some(r), |&r| self[r].parent);
        family.find_map(|r| self.strict.revisions.get(&Revision::Ban(r, level, node)))
    }

    /// The new revisions that a graph calls for.
    pub(in crate::scheduler) fn next_revisions(&self, graph: &CompactGraph) -> Revisions {
        let mut found = self.strict.requested.clone();
        let migrations = deadlocks::stuck_migrations(self, graph).into_iter().map(Revision::WithoutMigration);
        let silent = migrations.chain(idle_clones(self, graph)).chain(missing_promotions(self));
        found.extend(silent.map(|it| (it, String::new())));
        found.retain(|&revision, _| !self.is_revised(revision));
        // A restart can add the very start or promotion for lack of which another one would be held.
        if found.keys().any(|it| matches!(it, Revision::Restart(..))) {
            found.retain(|it, _| !matches!(it, Revision::Hold(..)));
        }
        // A clone may look idle only because its actions are blocked until another revision is made.
        if found.keys().any(|it| !matches!(it, Revision::SkipRestart(..) | Revision::Hold(..))) {
            found.retain(|it, _| !matches!(it, Revision::SkipRestart(..)));
        }
        // Colocations are judged by the state that the plan ends in, so its actions have to be final.
        if found.is_empty() {
            found = colocations::bans(self);
            found.retain(|&revision, _| !self.is_revised(revision));
        }
        found
    }
}

pub(super) fn block(m: &mut Model, a: ActionIx, reason: &str) {
    m[a].flags.remove(ActionFlags::RUNNABLE | ActionFlags::MIGRATABLE);
    m[a].reason = Some(reason.into());
    if m.wants.trace {
        m.decisions.actions.insert(a, Cause::Verbatim { text: reason.to_owned(), resource: None });
    }
}

/// Applies [`Revision::Hold`] and [`Revision::SkipRestart`], before the orderings pass their effects on.
pub(in crate::scheduler) fn revise_actions(m: &mut Model) {
    if m.strict.revisions.is_empty() {
        return;
    }
    for (revision, reason) in m.strict.revisions.clone() {
        if let Revision::Hold(r, level) = revision
            && let Some(a) = first(m, r, level.tasks()[0], None)
        {
            block(m, a, &reason);
        }
    }
    let mut orders = std::mem::take(&mut m.orders);
    for order in &mut orders {
        let (Some(first), Some(then)) = (order.first.resource, order.then.resource) else { continue };
        let is_spared = |level: Level| {
            level.tasks().map(|task| Some(ActionKey::of(task))).contains(&order.first.key)
                && m.is_revised(Revision::SkipRestart(first, level))
        };
        if !m[first].is_primitive() && Level::ALL.into_iter().any(is_spared) && m.top_with_bundle(then) != first {
            order.kinds = order.kinds.without(Kinds::FIRST_IMPLIES_THEN) | Kinds::ORDERED;
        }
    }
    m.orders = orders;
}

/// A clone whose starts or promotions are all blocked would restart its dependents in every plan.
fn idle_clones(m: &Model, graph: &CompactGraph) -> Vec<Revision> {
    let mut found = Vec::new();
    let doing = |task: Task| {
        graph.steps.iter().map(action_of).filter(move |&a| m[a].task == task).filter_map(|a| Some((m[a].resource?, a)))
    };
    for level in Level::ALL {
        let [begin, completion] = level.tasks();
        let beginning = doing(begin).filter(|&(r, a)| m[r].is_primitive() && is_planned(m, a));
        let busy: BTreeSet<_> = beginning.map(|(r, _)| m.top_with_bundle(r)).collect();
        let is_idle = |r: &ResourceIx| m[*r].kind() >= Kind::Clone && m[*r].parent.is_none() && !busy.contains(r);
        found.extend(doing(completion).map(|it| it.0).filter(is_idle).map(|r| Revision::SkipRestart(r, level)));
    }
    found
}

/// If only an ordering restarts a promoted instance, the scheduler leaves out its promotion, but not its monitor.
fn missing_promotions(m: &Model) -> impl Iterator<Item = Revision> {
    let is_left_out = |&r: &ResourceIx| {
        m[r].next_role == Role::Promoted
            && planned(m, r, Task::Demote, None).is_some()
            && first(m, r, Task::Promote, None).is_some_and(|a| m[a].optional() && m[a].runnable())
    };
    primitives(m).filter(is_left_out).map(|r| Revision::Restart(r, Level::Promoted))
}

//! The instances of a unique clone beyond `clone-max`, and the replicas of a bundle beyond `replicas`.
//!
//! The scheduler takes their primitives for separate removed resources, which have no constraints. These rules order
//! their stops and demotions as those of the configured instances are ordered.

use super::presence::{is_planned, primitives};
use super::safeguards::Safeguards;
use crate::scheduler::model::{ActionFlags, ActionIx, ActionKey, End, Model, ResourceFlags, ResourceIx, Task};
use std::collections::{BTreeMap, BTreeSet};

/// The top-level resource, to which the surplus of a clone or bundle also belongs.
pub(super) fn whole(m: &Model, r: ResourceIx) -> ResourceIx {
    m.top_with_bundle(m.counterpart(r).unwrap_or(r))
}

/// The surplus primitives of each clone or bundle.
fn by_collective(m: &Model) -> BTreeMap<ResourceIx, Vec<ResourceIx>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for (r, configured) in primitives(m).filter_map(|r| Some((r, m.counterpart(r)?))) {
        all.entry(m.top_with_bundle(configured)).or_default().push(r);
    }
    all
}

/// The task of the primitives that one end of an ordering stands for.
fn task_of(end: End) -> Option<Task> {
    let tasks = [
        (Task::Stop, Task::Stopped),
        (Task::Demote, Task::Demoted),
        (Task::Start, Task::Running),
        (Task::Promote, Task::Promoted),
    ];
    tasks.into_iter().find(|it| [it.0, it.1].map(ActionKey::of).map(Some).contains(&end.key)).map(|it| it.0)
}

/// The planned actions of primitives. Those that the fencing of a guest implies are left out: they follow the stop of
/// its VM or container.
fn actions(m: &Model, primitives: &[ResourceIx], task: Task) -> Vec<ActionIx> {
    let is_implied = |a: ActionIx| m[a].pseudo() && m[a].node.is_some_and(|node| m[node].is_guest());
    let counts = |&a: &ActionIx| m[a].task == task && is_planned(m, a) && !is_implied(a);
    primitives.iter().flat_map(|&r| m[r].actions.iter().copied()).filter(counts).collect()
}

impl Safeguards {
    pub(super) fn order_surplus(&mut self, m: &Model) {
        for (collective, surplus) in by_collective(m) {
            self.order_by_constraints(m, collective, &surplus);
            self.order_members(m, &surplus);
            self.order_addresses(m, &surplus);
            // One whose demotion has failed, or that cannot be reached, may have a role that the status does not show.
            let services = Vec::from_iter(m.leaves(collective).into_iter().filter(|&r| m.id(r).contains(':')));
            for task in [Task::Start, Task::Promote] {
                self.order_all(m, &actions(m, &surplus, Task::Stop), &actions(m, &services, task));
            }
        }
    }

    fn order_all(&mut self, m: &Model, firsts: &[ActionIx], thens: &[ActionIx]) {
        for &then in thens.iter().filter(|&&then| !m[then].pseudo()) {
            firsts.iter().for_each(|&first| self.order(first, then));
        }
    }

    fn order_by_constraints(&mut self, m: &Model, collective: ResourceIx, surplus: &[ResourceIx]) {
        let goes_down = |task| matches!(task, Task::Stop | Task::Demote);
        // The stop that ends a migration may wait for a start of the clone, which waits for its surplus. That costs the
        // resource a restart, so it counts only beside the surplus.
        let counts = |&a: &ActionIx| {
            !m[a].flags.has(ActionFlags::MIGRATABLE)
                || m[a].node.is_some_and(|node| surplus.iter().any(|&r| m[r].active.contains(&node)))
        };
        let is_other = |r| m.top_with_bundle(r) != collective;
        let others = |r, task| Vec::from_iter(actions(m, &m.leaves(r), task).into_iter().filter(counts));
        for order in &m.orders {
            let Some((first, then)) = order.first.resource.zip(order.then.resource) else { continue };
            let Some((before, after)) = task_of(order.first).zip(task_of(order.then)) else { continue };
            if then == collective && is_other(first) && goes_down(before) && goes_down(after) {
                self.order_all(m, &others(first, before), &actions(m, surplus, after));
            } else if first == collective && is_other(then) && goes_down(before) {
                self.order_all(m, &actions(m, surplus, before), &others(then, after));
            }
        }
    }

    /// The address of a replica outlasts the containers that stop on its node.
    fn order_addresses(&mut self, m: &Model, surplus: &[ResourceIx]) {
        let part = |a: ActionIx| m[a].resource.and_then(|r| m.counterpart(r));
        let is_container = |&a: &ActionIx| part(a).is_some_and(|it| m[it].is(ResourceFlags::REPLICA_CONTAINER));
        let mut stops = actions(m, surplus, Task::Stop);
        stops.sort_by_key(|&a| m[a].node);
        for stops in stops.chunk_by(|&a, &b| m[a].node == m[b].node) {
            let (containers, mut others): (Vec<_>, Vec<_>) = stops.iter().copied().partition(is_container);
            others.retain(|&a| part(a).is_some_and(|it| m[it].instance.is_none() && m[it].remote_node.is_none()));
            self.order_all(m, &containers, &others);
        }
    }

    /// The members of a group go down from the last to the first.
    fn order_members(&mut self, m: &Model, surplus: &[ResourceIx]) {
        let position = |&r: &ResourceIx| {
            let member = m.counterpart(r)?;
            let group = m[member].parent.filter(|&it| m[it].group().is_some_and(|group| group.ordered))?;
            Some((m.id(r).split_once(':')?.1, m[group].children.iter().position(|&it| it == member)?, r))
        };
        let members: BTreeSet<_> = surplus.iter().filter_map(position).collect();
        for task in [Task::Demote, Task::Stop] {
            let real = |r| actions(m, &[r], task).into_iter().filter(|&a| !m[a].pseudo());
            let ends = Vec::from_iter(members.iter().flat_map(|&(instance, _, r)| real(r).map(move |a| (instance, a))));
            for [earlier, later] in ends.array_windows().filter(|[a, b]| a.0 == b.0) {
                self.order(later.1, earlier.1);
            }
        }
    }
}

//! When a resource has to go down although something that depends on it cannot.

use super::presence::{Level, host};
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{
    ActionFlags, LossPolicy, Model, NodeFlags, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, Role, Task,
};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

pub(super) fn level(role: Option<Role>) -> Level {
    if role == Some(Role::Promoted) { Level::Promoted } else { Level::Active }
}

/// The roles that end because a ticket is not granted. A guest is fenced by the stop of its launcher.
fn revoked_roles(m: &Model) -> Vec<(ResourceIx, Level)> {
    let mut roles = Vec::new();
    for r in (0..m.resources.len()).map(ResourceIx::new) {
        for ticket in m[r].tickets.iter().filter(|it| !m[it.ticket].granted) {
            match ticket.loss {
                LossPolicy::Stop => roles.push((r, Level::Active)),
                LossPolicy::Demote => roles.push((r, level(ticket.role))),
                LossPolicy::Fence => {
                    let fenced = m[r].active.iter().filter(|&&node| m[node].is(NodeFlags::REMOTE_RESET));
                    roles.extend(fenced.filter_map(|&node| Some((launcher(m, node)?, Level::Active))));
                }
                LossPolicy::Freeze => {}
            }
        }
    }
    roles
}

/// The primitives that another site may take over, with the collectives around them: those whose ticket is not granted,
/// and all that cannot run without those.
pub(in crate::scheduler) fn without_ticket(m: &Model) -> BTreeSet<ResourceIx> {
    let (mut open, mut found) = (revoked_roles(m), BTreeSet::new());
    if open.is_empty() {
        return found;
    }
    let mut dependents = BTreeMap::<_, Vec<_>>::new();
    for it in m.strict.dependencies.iter().filter(|it| it.symmetric) {
        dependents.entry(it.first).or_default().push(it.then);
    }
    for it in m.colocations.iter().filter(|it| it.score.is_infinite()) {
        let (primary, dependent) = ((it.primary, level(it.primary_role)), (it.dependent, level(it.dependent_role)));
        dependents.entry(primary).or_default().push(dependent);
    }
    while let Some((r, ended)) = open.pop() {
        for leaf in m.leaves(r) {
            for r in successors(Some(leaf), |&r| m[r].parent) {
                found.extend((ended == Level::Active || m[leaf].role == Role::Promoted).then_some(r));
                let roles = [(r, ended), (r, Level::Promoted)];
                open.extend(roles.iter().filter_map(|it| dependents.remove(it)).flatten());
            }
        }
    }
    found
}

/// Names the primitives that another site may take over, although the cluster may not stop them here.
pub(super) fn left_without_ticket(m: &Model) -> impl Iterator<Item = String> {
    let left = m.strict.without_ticket.iter().filter(|&&r| m[r].is_primitive() && !m[r].is(ResourceFlags::MANAGED));
    let places = left.flat_map(|&r| m[r].active.iter().map(move |&node| (r, node)));
    places.filter(|&(_, node)| !m[node].unclean()).map(|(r, node)| {
        format!(
            "{} is left on {} without the ticket that it needs, because it is unmanaged or blocked: stop it before \
             another site starts it",
            m.id(r),
            m.node_name(node)
        )
    })
}

/// Whether another partition or site may take the resource over.
pub(super) fn must_end(m: &Model, r: ResourceIx) -> bool {
    let stops = matches!(m.options.no_quorum_policy, QuorumPolicy::Stop | QuorumPolicy::Demote);
    (stops && !m.quorate) || m.strict.without_ticket.contains(&r)
}

/// Whether `r` goes down although `other` cannot. Within a group that takes a lost ticket: if only quorum is lost,
/// fencing ends the whole group.
pub(in crate::scheduler) fn must_end_despite(m: &Model, r: ResourceIx, other: ResourceIx) -> bool {
    let is_separate = m.top_with_bundle(other) != m.top_with_bundle(r) || m.strict.without_ticket.contains(&r);
    other != r && is_separate && must_end(m, r)
}

/// Whether waiting for a dependent on the node `waiting` would leave a primitive on `node` broken, or running where
/// others count it as down.
pub(super) fn is_urgent(m: &Model, r: ResourceIx, node: NodeIx, waiting: NodeIx) -> bool {
    let node = host(m, node, false);
    // A shutdown that cannot end anyway is no reason.
    let mut shutdowns = m.actions.iter().filter(|it| it.task == Task::DoShutdown && it.node == Some(node));
    let is_leaving = m[node].is(NodeFlags::SHUTDOWN)
        && node != host(m, waiting, false)
        && shutdowns.all(|it| it.flags.has(ActionFlags::IN_GRAPH));
    !m.has_or_ignores_quorum() || must_end(m, r) || is_leaving || m[r].is(ResourceFlags::FAILED)
}

//! Mandatory colocations hold when a plan has ended. The scheduler follows a primary to its assigned node, even if an
//! ordering then keeps it from getting there.

use super::dependencies::is_promotable;
use super::presence::{Level, Presence, action_of, host, instances, members, planned, presences};
use super::revisions::{Revision, Revisions};
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{Colocation, Model, NodeIx, ResourceFlags, ResourceIx, Role, Task};
use crate::scheduler::placement::pins::placement;
use crate::scheduler::placement::queries::attribute_for;
use std::collections::BTreeSet;

/// The mandatory colocations. Without quorum nothing can follow its primary, and the policy decides what stops.
fn mandatory(m: &Model) -> impl Iterator<Item = &Colocation> {
    // In an ordered group, a member stops with the one before it anyway.
    let is_unordered = |r: ResourceIx| m[r].parent.and_then(|it| m[it].group()).is_some_and(|it| !it.ordered);
    let are_separate = |it: &Colocation| m.top_with_bundle(it.dependent) != m.top_with_bundle(it.primary);
    let counts = move |it: &&Colocation| if it.explicit { are_separate(it) } else { is_unordered(it.dependent) };
    m.colocations.iter().filter(|it| it.score.is_mandatory() && m.has_or_ignores_quorum()).filter(counts)
}

/// Bans each dependent that would end up on a wrong node from all such nodes. A primary that starts or stops may get its
/// role with the next plan, as a replica does. Until then a dependent stays, or starts beside the replica.
pub(super) fn bans(m: &Model) -> Revisions {
    let of = |it: &Colocation| {
        let may_wait = it.explicit && it.score.is_infinite() && !m.strict.without_ticket.contains(&it.dependent);
        let real = |r, task| planned(m, r, task, None).is_some_and(|a| !m[a].pseudo());
        let does = |task| may_wait && m.leaves(it.primary).into_iter().any(|r| real(r, task));
        let stays = |r| Level::ALL.iter().flat_map(|&level| presences(m, r, level)).all(|it| it.begin.is_none());
        let waits = (does(Task::Start) || does(Task::Stop)) && m.leaves(it.dependent).into_iter().all(stays);
        let primary_role = it.primary_role.filter(|_| !(m[it.primary].bundle().is_some() && does(Task::Start)));
        bans_of(m, &Colocation { primary_role, ..*it }).filter(|_| !waits)
    };
    mandatory(m).filter_map(of).flatten().collect()
}

/// Whether a final graph changes the primary of a colocation that is left to the next plan.
pub(super) fn are_left_open(m: &Model, graph: &CompactGraph) -> bool {
    let changes = graph.steps.iter().map(|it| &m[action_of(it)]).filter(|it| !it.pseudo());
    let changes = changes.filter(|it| matches!(it.task, Task::Start | Task::Stop));
    let changing = BTreeSet::from_iter(changes.filter_map(|it| Some(m.top_with_bundle(it.resource?))));
    mandatory(m).any(|it| changing.contains(&m.top_with_bundle(it.primary)) && bans_of(m, it).is_some())
}

/// The role that one side of a colocation refers to, unless placement alone has to deal with that side.
fn level(m: &Model, r: ResourceIx, role: Option<Role>) -> Option<Level> {
    let is_spread = m[r].group().is_some_and(|group| !group.colocated || m[r].children.is_empty());
    match role {
        None if !is_spread => Some(Level::Active),
        Some(Role::Promoted) if m.leaves(r).iter().any(|&r| is_promotable(m, r)) => Some(Level::Promoted),
        _ => None,
    }
}

fn bans_of(m: &Model, colocation: &Colocation) -> Option<Revisions> {
    let Colocation { dependent, primary, .. } = *colocation;
    let is_unpromoted = colocation.primary_role == Some(Role::Unpromoted);
    let needed = level(m, primary, colocation.primary_role.filter(|_| !is_unpromoted))?;
    let own = level(m, dependent, colocation.dependent_role)?;
    let together = !colocation.score.is_negative();
    let value = |r, node| attribute_for(m, node, colocation.node_attribute, r).map(str::to_ascii_lowercase);
    let nodes = |r, level| presences(m, r, level).into_iter().filter(|it| it.after()).map(|it| host(m, it.node, true));
    // A group attracts only if it runs as a whole, and repels as soon as its first member runs [PL-12.5].
    let leader = |it: &ResourceIx| if together { members(m, it).last() } else { members(m, it).first() }.copied();
    let mut leaders: Vec<_> = instances(m, primary, needed).iter().filter_map(leader).collect();
    if is_unpromoted {
        // The scheduler ignores this role of a bundle [CL-5.5].
        leaders.iter().all(|&r| is_promotable(m, r)).then_some(())?;
        leaders.retain(|&r| nodes(r, Level::Promoted).next().is_none());
    }
    let taken: BTreeSet<_> = leaders.iter().flat_map(|&r| nodes(r, needed).map(move |node| value(r, node))).collect();
    let is_wrong = |r, node: NodeIx| taken.contains(&value(r, node)) != together;

    let all = instances(m, dependent, own);
    let mut managed = all.iter().flat_map(|it| members(m, it)).filter(|&&r| m[r].is(ResourceFlags::MANAGED));
    let &misplaced = managed.find(|&&r| nodes(r, own).any(|node| is_wrong(r, node)))?;
    let (id, verb) = (m.text(colocation.id), if together { "will not be" } else { "will be" });
    let reason = format!("constraint {id}, and {} {verb} there", m.id(primary));
    // A pinned dependent keeps its place against a primary that is only arriving.
    let is_pinned = |it: &&Presence| it.before && m.strict.pins.contains(&placement(m, misplaced, own, it.node));
    if let Some(kept) = presences(m, misplaced, own).iter().filter(|_| !together).find(is_pinned) {
        let node = host(m, kept.node, true);
        let arrives = |it: Presence| !it.before && host(m, it.node, true) == node;
        if leaders.iter().flat_map(|&r| presences(m, r, needed)).any(arrives) {
            let reason = format!("constraint {id}, and {} stays there", m.id(dependent));
            return Some(Revisions::from([(Revision::Ban(primary, needed, node), reason)]));
        }
    }
    let wrong = m.nodes_in_order().filter(|&node| is_wrong(misplaced, node));
    Some(wrong.map(|node| (Revision::Ban(dependent, own, node), reason.clone())).collect())
}

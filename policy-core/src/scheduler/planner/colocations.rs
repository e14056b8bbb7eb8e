//! Mandatory colocations hold when a plan has ended. The scheduler follows a primary to its assigned node, even if an
//! ordering then keeps it from getting there.

use super::dependencies::is_promotable;
use super::presence::{Level, Presence, host, instances, members, presences};
use super::revisions::{Revision, Revisions};
use crate::scheduler::actions::first;
use crate::scheduler::model::{Colocation, Kind, Model, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, Role, Task};
use crate::scheduler::placement::pins::placement;
use crate::scheduler::placement::queries::attribute_for;
use std::collections::BTreeSet;

/// Bans each dependent that would end up on a wrong node from all such nodes.
pub(super) fn bans(m: &Model) -> Revisions {
    let mut bans = Revisions::new();
    // Without quorum nothing can follow its primary, and the policy decides what stops.
    if m.quorate || m.options.no_quorum_policy == QuorumPolicy::Ignore {
        // In an ordered group, a member stops with the one before it anyway.
        let is_unordered = |r: ResourceIx| m[r].parent.and_then(|it| m[it].group()).is_some_and(|it| !it.ordered);
        let are_separate = |it: &Colocation| m.top_with_bundle(it.dependent) != m.top_with_bundle(it.primary);
        let counts = |it: &&Colocation| if it.explicit { are_separate(it) } else { is_unordered(it.dependent) };
        for colocation in m.colocations.iter().filter(|it| it.score.is_mandatory()).filter(counts) {
            bans.extend(bans_of(m, colocation).into_iter().chain(idle_primary(m, colocation)).flatten());
        }
    }
    bans
}

/// Bans a primary that an ordering keeps from starting, if a healthy dependent would stop to make room for it.
fn idle_primary(m: &Model, colocation: &Colocation) -> Option<Revisions> {
    let Colocation { dependent, primary, score, .. } = *colocation;
    (score.is_negative() && m[primary].parent.is_none() && m[primary].kind() < Kind::Clone).then_some(())?;
    let leader = *members(m, &primary).first()?;
    let start = first(m, leader, Task::Start, None).filter(|&a| !m[a].runnable())?;
    let node =
        m[leader].assigned_node().filter(|_| !presences(m, leader, Level::Active).iter().any(Presence::after))?;
    let is_evicted = |r: &ResourceIx| m[*r].assigned.is_none() && m.strict.may_stay.binary_search(r).is_ok();
    m.leaves(dependent).iter().any(|r| is_evicted(r) && m[*r].active.contains(&node)).then_some(())?;
    let cause = m[start].reason.as_deref().unwrap_or("a prerequisite is missing");
    let reason = format!("it cannot start ({cause}), so it takes no node from {}", m.id(dependent));
    Some(m.nodes_in_order().map(|node| (Revision::Ban(primary, Level::Active, node), reason.clone())).collect())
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

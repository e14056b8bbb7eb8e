//! Copies of resources that have survived the storage fencing of their node.
//!
//! Unfencing gives such a copy the disk back. So it is probed and stopped first. If it may not be stopped, as in
//! maintenance, its node is unfenced only when no other copy can conflict with it.

use super::actions::{histories, is_unfenced};
use super::model::{HistoryIx, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Role};

/// Whether an unprobed resource may have survived on this member or remote host.
pub(super) fn may_have_survived(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m.strict.enabled
        && m[r].is(ResourceFlags::NEEDS_UNFENCING)
        && !m[node].is_guest()
        && !is_unfenced(m, node)
        && histories(m, r, node).next().is_some()
}

/// The copies on a node that is not unfenced that may not be stopped.
pub(super) fn unstoppable(m: &Model, node: NodeIx) -> impl Iterator<Item = ResourceIx> {
    let stays = |r: ResourceIx| !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::BLOCKED);
    let active = m[node].active.iter().copied().filter(move |_| !is_unfenced(m, node));
    active.filter(move |&r| m[r].is(ResourceFlags::NEEDS_UNFENCING) && stays(r))
}

/// All instances of the same primitive, or just that primitive.
pub(super) fn instances(m: &Model, r: ResourceIx) -> impl Iterator<Item = ResourceIx> {
    m.leaves(m.top(r)).into_iter().filter(move |&other| m[other].xml_id == m[r].xml_id)
}

/// Whether a copy would exceed a limit beside those that have the disk, and `unknown` further ones.
pub(super) fn is_duplicate(m: &Model, r: ResourceIx, unknown: usize) -> bool {
    let has_disk = |r: ResourceIx| m[r].active.iter().any(|&node| is_unfenced(m, node));
    let Some(clone) = m[m.top(r)].clone_state() else { return has_disk(r) || unknown > 0 };
    let reaches = |count: usize, limit| usize::try_from(limit).is_ok_and(|limit| count + unknown >= limit);
    let others = || instances(m, r).filter(|&other| has_disk(other));
    let primaries = others().filter(|&other| m[other].role == Role::Promoted);
    has_disk(r)
        || (m[r].is(ResourceFlags::UNIQUE) && unknown > 0)
        || reaches(others().count(), clone.clone_max)
        || (m[r].role == Role::Promoted && reaches(primaries.count(), clone.promoted_max))
}

/// The number of unfenced nodes on which a probe of the resource is under way.
pub(super) fn pending_probes(m: &Model, r: ResourceIx) -> usize {
    let is_pending = |h: HistoryIx| !m[h].entries.is_empty() && m[h].entries().all(|entry| m[entry].call_id < 0);
    let is_unknown = |&node: &NodeIx| !instances(m, r).any(|instance| m[instance].active.contains(&node));
    let unfenced = m.nodes_in_order().filter(|&node| m[node].online() && is_unfenced(m, node));
    unfenced.filter(|&node| histories(m, r, node).any(is_pending)).filter(is_unknown).count()
}

/// Puts the nodes in standby that cannot be unfenced, so that no other resource waits for them.
pub(super) fn exclude_fenced_nodes(m: &mut Model) {
    let stays_fenced = |&node: &NodeIx| m[node].online() && unstoppable(m, node).any(|r| is_duplicate(m, r, 0));
    if m.strict.enabled && m.unfencing {
        for node in m.nodes_in_order().filter(stays_fenced).collect::<Vec<_>>() {
            m[node].flags.insert(NodeFlags::STANDBY);
            m.strict.kept_fenced.push(node);
        }
    }
}

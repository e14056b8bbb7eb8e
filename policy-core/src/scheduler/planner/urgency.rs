//! When a resource has to go down although something that depends on it cannot.

use super::presence::host;
use crate::scheduler::model::{
    LossPolicy, Model, NodeFlags, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, TicketUse,
};

/// Whether a ticket that stops or demotes this resource, or a part of it, is not granted. Another site may have it.
pub(in crate::scheduler) fn has_lost_ticket(m: &Model, r: ResourceIx) -> bool {
    let is_lost = |it: &TicketUse| !m[it.ticket].granted && matches!(it.loss, LossPolicy::Stop | LossPolicy::Demote);
    let parents = std::iter::successors(m[r].parent, |&r| m[r].parent);
    m.tickets.iter().any(|it| !it.granted) && parents.chain(m.family(r)).any(|r| m[r].tickets.iter().any(is_lost))
}

/// Whether another partition or site may take the resource over.
pub(super) fn must_end(m: &Model, r: ResourceIx) -> bool {
    let stops = matches!(m.options.no_quorum_policy, QuorumPolicy::Stop | QuorumPolicy::Demote);
    (stops && !m.quorate) || has_lost_ticket(m, r)
}

/// Whether waiting for an administrator would leave a primitive broken, or running where others count it as down.
pub(super) fn is_urgent(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let is_leaving = m[host(m, node, false)].is(NodeFlags::SHUTDOWN);
    !m.quorate || has_lost_ticket(m, r) || is_leaving || m[r].is(ResourceFlags::FAILED)
}

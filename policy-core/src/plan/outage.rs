//! Reports results of a plan that are valid, but that hardly anybody wants.

use super::places::Places;
use super::{Change, Problem};
use crate::display::report::displayed_id;
use crate::scheduler::model::{Model, NodeFlags, QuorumPolicy, ResourceFlags, ResourceIx, Role};
use rustc_hash::FxHashSet;

fn may_run(m: &Model) -> bool {
    !m.options.stop_all_resources && (m.quorate || m.options.no_quorum_policy == QuorumPolicy::Ignore)
}

/// The services for which a blocked change is already among the problems.
fn blocked(known: &[Problem]) -> FxHashSet<&str> {
    let changes =
        known.iter().filter_map(|it| if let Problem::Blocked { change, .. } = it { Some(change) } else { None });
    changes.map(Change::service).collect()
}

/// The services that stop for good while a node is drained. `m` has decided the changes, and `after` is their result.
pub(super) fn without_room(m: &Model, changes: &[Change], after: &Places, known: &[Problem]) -> Vec<Problem> {
    if !may_run(m) || !m.nodes_in_order().any(|node| m[node].is(NodeFlags::STANDBY) && !m[node].active.is_empty()) {
        return Vec::new();
    }
    let is_wanted = |&r: &ResourceIx| !m[r].is(ResourceFlags::REMOVED) && m[r].target_role != Some(Role::Stopped);
    let services = m.top.iter().flat_map(|&top| m.leaves(top)).filter(is_wanted).map(|r| displayed_id(m, r));
    let (wanted, blocked): (FxHashSet<_>, _) = (services.collect(), blocked(known));
    let stops =
        changes.iter().filter_map(|it| if let Change::Stop { service, on } = it { Some((service, on)) } else { None });
    let lasting =
        stops.filter(|(it, _)| wanted.contains(&***it) && !blocked.contains(&***it) && after.of(it).is_empty());
    lasting.map(|(service, on)| Problem::NoRoom { service: service.clone(), on: on.clone() }).collect()
}

/// The promotable clones that will run without a primary. `m` is the cluster after the plan. Agents report scores only
/// once they run, so a clone counts only if `is_scored` holds for it.
pub(super) fn without_primary(m: &Model, known: &[Problem], is_scored: impl Fn(&str) -> bool) -> Vec<Problem> {
    let blocked = blocked(known);
    let lacks_primary = |&clone: &ResourceIx| {
        let copies = m.leaves(clone);
        let is_exempt = |&r: &ResourceIx| {
            m[r].role == Role::Promoted
                || matches!(m[r].target_role, Some(Role::Stopped | Role::Unpromoted))
                || blocked.contains(displayed_id(m, r))
        };
        m[clone].is(ResourceFlags::PROMOTABLE | ResourceFlags::MANAGED)
            && m[clone].tickets.is_empty()
            && m[clone].clone_state().is_some_and(|it| it.promoted_max > 0)
            && copies.iter().any(|&r| !m[r].active.is_empty())
            && !copies.iter().any(is_exempt)
    };
    let clones = m.top.iter().copied().filter(|_| may_run(m)).filter(lacks_primary).map(|clone| m.id(clone));
    clones.filter(|clone| is_scored(clone)).map(|clone| Problem::NoPrimary { clone: clone.to_owned() }).collect()
}

//! The state in which planning comes to rest: mandatory colocations hold, and so do tickets and the `no-quorum-policy`.

use crate::Scope;
use crate::constraints::{Side, colocations, instances, orderings, without_ticket};
use crate::execution::{Copy, Execution, service};
use crate::limits::exceeded;
use policy_core::scheduler::model::{NodeFlags, QuorumPolicy, ResourceFlags, ResourceIx, Role};
use std::collections::BTreeSet;

/// Whether a copy is blocked, or has to wait for one that is: a dependent, another instance of an ordered clone, or a
/// resource on its guest or remote node.
/// An unmanaged member holds the rest of its group. With `beyond_group`, anything unmanaged holds what it depends on.
pub(crate) fn is_held(x: &Execution<'_>, copy: &Copy, beyond_group: bool) -> bool {
    let (m, orderings) = (x.m, orderings(x.m));
    let mut open: Vec<ResourceIx> = x.copies.values().flatten().map(|it| it.resource).collect();
    let is_member = |r: ResourceIx| m[r].parent.is_some_and(|it| m[it].group().is_some());
    let holds = |r: ResourceIx| beyond_group || (is_member(r) && m.top(r) == m.top(copy.resource));
    open.retain(|&r| m[r].is(ResourceFlags::BLOCKED) || (!m[r].is(ResourceFlags::MANAGED) && holds(r)));
    let mut held = BTreeSet::new();
    while let Some(r) = open.pop() {
        if held.insert(service(m, r)) {
            let has_it = |side: Side| m.leaves(side.0).iter().any(|&it| service(m, it) == service(m, r));
            open.extend(orderings.iter().filter(|it| has_it(it.then)).flat_map(|it| m.leaves(it.first.0)));
            if m[m.top(r)].clone_state().is_some_and(|it| it.ordered) {
                open.extend(m.leaves(m.top(r)));
            }
            open.extend(x.of(r, Role::Started).iter().filter_map(|it| m[it.node].connection).chain(m[r].launcher));
        }
    }
    held.contains(service(m, copy.resource))
}

/// No managed copy is on a node in standby, or outlasts a managed prerequisite.
fn check_leftovers(x: &Execution<'_>, found: &mut Vec<String>) {
    let m = x.m;
    let is_managed = |it: &&Copy| m[it.resource].is(ResourceFlags::MANAGED);
    let in_standby = |it: &&Copy| m[it.node].is(NodeFlags::STANDBY);
    let copies = x.copies.values().flatten().filter(is_managed).filter(in_standby);
    found.extend(copies.map(|copy| format!("standby: {} stays", x.describe(copy))));
    for it in orderings(m).into_iter().filter(|it| it.symmetric) {
        let is_down = |&r: &ResourceIx| m[r].is(ResourceFlags::MANAGED) && x.of(r, it.first.1).is_empty();
        if instances(m, it.first).iter().all(|members| members.iter().any(is_down)) {
            let copies = instances(m, it.then).concat().into_iter().flat_map(|r| x.of(r, it.then.1)).filter(is_managed);
            found.extend(copies.map(|copy| format!("end: {} has ended under {}", m.id(it.first.0), x.describe(copy))));
        }
    }
}

pub(crate) fn check(x: &Execution<'_>, scope: Scope, found: &mut Vec<String>) {
    let m = x.m;
    if scope == Scope::Complete {
        check_leftovers(x, found);
    }
    let can_stop = |copy: &Copy| {
        let is_exempt = || scope != Scope::Complete && is_held(x, copy, m.quorate);
        m[copy.resource].is(ResourceFlags::MANAGED) && x.is_reachable(copy.node) && !is_exempt()
    };
    for (limit, copies) in exceeded(x).filter(|_| scope == Scope::Postponed) {
        if copies.iter().all(|it| m[it.resource].is(ResourceFlags::MANAGED) && x.is_reachable(it.node)) {
            found.push(format!("limit: {} stays beyond {limit}", x.describe(copies[0])));
        }
    }
    for (r, role) in without_ticket(m, |r| m[r].is(ResourceFlags::MANAGED)) {
        let is_managed = |it: &&Copy| m[it.resource].is(ResourceFlags::MANAGED) && x.is_reachable(it.node);
        for copy in m.leaves(r).into_iter().flat_map(|r| x.of(r, role)).filter(is_managed) {
            found.push(format!("ticket: {} stays {role}", x.describe(copy)));
        }
    }
    if m.quorate || m.options.no_quorum_policy == QuorumPolicy::Ignore {
        for (dependent, primary, together) in colocations(m).into_iter().filter(|_| scope != Scope::Postponed) {
            let leader = |members: &Vec<ResourceIx>| if together { members.last() } else { members.first() }.copied();
            let leaders: Vec<_> = instances(m, primary).iter().filter_map(leader).collect();
            let taken: Vec<_> =
                leaders.iter().flat_map(|&r| x.of(r, primary.1)).map(|it| x.host(it.node, true)).collect();
            for copy in instances(m, dependent).concat().into_iter().flat_map(|r| x.of(r, dependent.1)) {
                if taken.contains(&x.host(copy.node, true)) != together && can_stop(copy) {
                    let relation = if together { "without" } else { "with" };
                    found.push(format!("colocation: {} stays {relation} {}", x.describe(copy), m.id(primary.0)));
                }
            }
        }
        return;
    }
    for (&(_, role), copy) in x.copies.iter().flat_map(|(key, all)| all.iter().map(move |copy| (key, copy))) {
        let it = &m[copy.resource];
        let has_to_end = match m.options.no_quorum_policy {
            QuorumPolicy::Stop => true,
            QuorumPolicy::Demote => role == Role::Promoted || !m[m.top(copy.resource)].is(ResourceFlags::PROMOTABLE),
            _ => false,
        };
        if has_to_end && it.flags.any(ResourceFlags::NEEDS_QUORUM | ResourceFlags::NEEDS_FENCING) && can_stop(copy) {
            found.push(format!("quorum: {} stays {role}", x.describe(copy)));
        }
    }
}

//! No role begins before what it is ordered after, or ends under an active dependent.

use crate::constraints::{Ordering, instances, orderings, without_ticket};
use crate::execution::{Copy, Execution, service};
use crate::limits::exceeded;
use crate::outcome::is_held;
use policy_core::scheduler::model::{NodeFlags, NodeIx, ResourceFlags, ResourceIx, Role};

pub(crate) fn check(x: &Execution<'_>, found: &mut Vec<String>) {
    let probes = Vec::from_iter(x.first_probes());
    for ordering in orderings(x.m) {
        if ordering.symmetric {
            check_probes(x, &ordering, &probes, found);
        }
        for dependent in instances(x.m, ordering.then).concat().into_iter().flat_map(|r| x.of(r, ordering.then.1)) {
            check_beginning(x, &ordering, dependent, found);
            if ordering.symmetric && dependent.initial {
                check_end(x, &ordering, dependent, found);
            }
        }
    }
    for copy in x.copies.values().flatten() {
        let mut ends = copy.ends.iter().filter(|&&end| x.does(end, &["stop", "demote"]));
        if let Some(&end) = ends.find(|&&end| copy.begins.iter().any(|&begin| !x.precedes(end, begin))) {
            found.push(format!("begin: {} can be undone by {}", x.describe(copy), x.name(end)));
        }
    }
}

/// Whether all members of some instance of the prerequisite have a copy that serves this dependent and passes a test.
fn is_supported(x: &Execution<'_>, it: &Ordering, dependent: &Copy, after: bool, test: &dyn Fn(&Copy) -> bool) -> bool {
    let serves = |copy: &Copy| !it.local || x.host(copy.node, after) == x.host(dependent.node, after);
    instances(x.m, it.first).iter().any(|members| {
        let on = |node: Option<NodeIx>| {
            let counts = |copy: &Copy| node.is_none_or(|node| copy.node == node) && serves(copy) && test(copy);
            members.iter().all(|&r| x.of(r, it.first.1).iter().any(counts))
        };
        // Only their node tells which members of an anonymous group belong together.
        let is_anonymous = members.iter().any(|&r| !x.m[r].is(ResourceFlags::UNIQUE));
        let migrates = members.iter().flat_map(|&r| x.of(r, it.first.1)).any(|copy| copy.migrates);
        if is_anonymous && !migrates { x.m.nodes_in_order().map(Some).any(on) } else { on(None) }
    })
}

/// Whether a copy has its role from the beginning, and all steps that end it pass a test.
fn lasts(x: &Execution<'_>, ordering: &Ordering, copy: &Copy, test: impl Fn(usize) -> bool) -> bool {
    let is_harmless = |&end: &usize| (copy.migrates && !ordering.local) || x.is_probe(end) || test(end);
    copy.initial && copy.ends.iter().all(is_harmless) && x.is_reachable(copy.node)
}

/// With interleaving, only an instance beside one that ends up promoted is ordered after the promotion.
fn is_void(x: &Execution<'_>, ordering: &Ordering, dependent: &Copy) -> bool {
    let is_promoted = || is_supported(x, ordering, dependent, true, &|copy| !copy.begins.is_empty());
    ordering.local && ordering.first.1 == Role::Promoted && !is_promoted()
}

/// What runs in a guest cannot be a prerequisite of that guest.
fn is_inside(x: &Execution<'_>, copy: &Copy, dependent: &Copy) -> bool {
    x.m[copy.node].connection.is_some_and(|r| x.m[r].launcher == Some(dependent.resource))
}

/// A probe may find the dependent, so its prerequisite has to last until then.
fn check_probes(x: &Execution<'_>, ordering: &Ordering, probes: &[(usize, ResourceIx)], found: &mut Vec<String>) {
    let [firsts, thens] = [ordering.first, ordering.then].map(|side| instances(x.m, side).concat());
    let is_dependent = |r| thens.iter().any(|&then| service(x.m, then) == service(x.m, r));
    let is_apart = x.m.top(ordering.first.0) != x.m.top(ordering.then.0);
    for &(probe, _) in probes.iter().filter(|it| is_apart && is_dependent(it.1)) {
        let ends = firsts.iter().flat_map(|&r| x.of(r, ordering.first.1)).flat_map(|copy| &copy.ends);
        for &end in ends.filter(|&&end| x.does(end, &["stop", "demote"]) && !x.precedes(probe, end)) {
            found.push(format!("probe: {} does not wait for {}", x.name(end), x.name(probe)));
        }
    }
}

fn check_beginning(x: &Execution<'_>, ordering: &Ordering, dependent: &Copy, found: &mut Vec<String>) {
    for &at in dependent.begins.iter().filter(|_| ordering.local || !dependent.migrates) {
        let has_begun = |copy: &Copy| !copy.begins.is_empty() && copy.begins.iter().all(|&it| x.precedes(it, at));
        // The status may show a remote host as lost, although the graph reconnects it for this very step.
        let stays_beside = |copy: &Copy| copy.initial && copy.ends.is_empty() && copy.node == dependent.node;
        let holds = |copy: &Copy| {
            has_begun(copy)
                || lasts(x, ordering, copy, |_| false)
                || stays_beside(copy)
                || is_inside(x, copy, dependent)
        };
        if !is_supported(x, ordering, dependent, true, &holds) && !is_void(x, ordering, dependent) {
            found.push(format!("begin: {} can run without {}", x.name(at), x.m.id(ordering.first.0)));
        }
    }
}

/// Whether an empty graph would cost a service: something has to end, to be recovered or to leave its node, or the graph
/// leaves more of a service active or promoted than there is now.
fn cannot_wait(x: &Execution<'_>) -> bool {
    let m = x.m;
    let needs_recovery = |it: &Copy| {
        let r = &m[it.resource];
        let is_migrating = r.partial_target.is_some() || !r.dangling.is_empty();
        let is_broken = r.is(ResourceFlags::FAILED) || r.active.len() > 1 || is_migrating;
        let is_leaving = m[x.host(it.node, false)].is(NodeFlags::SHUTDOWN);
        let is_alone = || !x.copies.values().flatten().any(|other| other.node == it.node && is_fixed(x, other));
        it.initial && !is_fixed(x, it) && (is_broken || !x.is_reachable(it.node) || (is_leaving && is_alone()))
    };
    let gain = |it: &Copy| {
        let is_lost = it.initial && !it.ends.iter().all(|&end| x.is_probe(end));
        i32::from(!it.begins.is_empty()) - i32::from(is_lost)
    };
    let mut revoked = without_ticket(m, |_| true).into_iter().flat_map(|it| m.leaves(it.0));
    exceeded(x).next().is_some()
        || revoked.any(|r| !m[r].active.is_empty())
        || x.copies.values().any(|all| all.iter().any(needs_recovery) || all.iter().map(gain).sum::<i32>() > 0)
}

fn is_fixed(x: &Execution<'_>, copy: &Copy) -> bool {
    let it = &x.m[copy.resource];
    !it.is(ResourceFlags::MANAGED) || it.is(ResourceFlags::BLOCKED)
}

fn check_end(x: &Execution<'_>, ordering: &Ordering, dependent: &Copy, found: &mut Vec<String>) {
    let m = x.m;
    // A guest is fenced by a stop.
    if m[dependent.node].is_guest() && !x.is_reachable(dependent.node) {
        return;
    }
    // The ordering of an unmanaged or blocked dependent is kept only while waiting costs no service.
    if is_fixed(x, dependent) && (m[dependent.node].unclean() || cannot_wait(x)) {
        return;
    }
    // The fencing of its node is no stop of a held copy, and nothing is ordered after it for that copy.
    let is_left_running = dependent.ends.iter().all(|&end| x.fences(end)) && is_held(x, dependent, true);
    let cannot_stop = is_left_running || (dependent.ends.is_empty() && !x.is_reachable(dependent.node));
    let outlasts = |copy: &Copy| {
        let lacks_ticket = || without_ticket(m, |_| true).iter().any(|it| m.leaves(it.0).contains(&copy.resource));
        let host = &m[x.host(copy.node, false)];
        let closes = |r| x.of(r, Role::Started).iter().all(|it| !it.ends.is_empty() && it.begins.is_empty());
        let is_leaving =
            (host.is(NodeFlags::SHUTDOWN) || host.connection.is_some_and(closes)) && copy.node != dependent.node;
        let guests = || m[copy.resource].launched.iter().filter_map(|&connection| m[connection].remote_node);
        let fences_guest = || x.steps().any(|at| x.fences(at) && guests().any(|guest| x.node(at) == Some(guest)));
        let is_urgent = || {
            !m.quorate || fences_guest() || is_leaving || m[copy.resource].is(ResourceFlags::FAILED) || lacks_ticket()
        };
        let is_gone = |end| !x.may_remain(dependent, end) && (ordering.local || !dependent.migrates);
        lasts(x, ordering, copy, |end| is_gone(end) || (cannot_stop && is_urgent()) || is_inside(x, copy, dependent))
    };
    let is_at_stake = is_supported(x, ordering, dependent, false, &|copy| lasts(x, ordering, copy, |_| true));
    let may_stay = || dependent.ends.is_empty() && is_void(x, ordering, dependent);
    if is_at_stake && !is_supported(x, ordering, dependent, false, &outlasts) && !may_stay() {
        found.push(format!("end: {} can end under {}", m.id(ordering.first.0), x.describe(dependent)));
    }
}

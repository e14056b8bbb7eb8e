//! No start, migration or promotion can exceed a limit on instances, promotions or capacity.

use crate::execution::{Copy, Execution};
use cib_core::rules::parse_integer;
use policy_core::scheduler::model::{NodeIx, PlacementStrategy, ResourceFlags, ResourceIx, Role, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// By the limit's name, its resource or attribute, and its node: its value, and its users with their amounts.
type Limits<'e> = BTreeMap<(&'static str, &'e str, Option<NodeIx>), (i64, Vec<(&'e Copy, i64)>)>;

fn limits<'e>(x: &'e Execution<'_>) -> Limits<'e> {
    let (m, mut limits) = (x.m, Limits::new());
    for (&(name, role), copy) in x.copies.iter().flat_map(|(key, all)| all.iter().map(move |copy| (key, copy))) {
        let (it, here, base) = (&m[copy.resource], Some(copy.node), base_name(name));
        // An administrator has said that it may be recovered without fencing.
        if copy.initial && !it.is(ResourceFlags::NEEDS_FENCING) && !x.is_reachable(copy.node) {
            continue;
        }
        let mut add =
            |key, limit: i32, need| limits.entry(key).or_insert((limit.into(), Vec::new())).1.push((copy, need));
        match (m.resource(format!("{base}:0").as_str()).and_then(|r| m[m.top(r)].clone_state()), role) {
            (Some(clone), Role::Started) => {
                add(("clone-max", base, None), clone.clone_max, 1);
                add(("clone-node-max", base, here), clone.clone_node_max, 1);
            }
            (Some(clone), _) => {
                add(("promoted-max", base, None), clone.promoted_max, 1);
                add(("promoted-node-max", base, here), clone.promoted_node_max, 1);
            }
            (None, _) => {}
        }
        if role == Role::Promoted {
            continue;
        }
        if it.is(ResourceFlags::UNIQUE) {
            add(("one instance", name, None), 1, 1);
        }
        if let Some(parent) = it.parent.filter(|_| it.is(ResourceFlags::REPLICA_CONTAINER)) {
            add(("replicas-per-host", m.id(parent), here), m[parent].bundle().map_or(1, |it| it.replicas_per_host), 1);
        }
        for (what, need) in it.utilization.iter().filter(|_| m.options.placement != PlacementStrategy::Default) {
            let capacity = m[copy.node]
                .utilization
                .iter()
                .find(|it| it.0 == *what)
                .and_then(|it| parse_integer(&it.1)?.try_into().ok());
            add(("capacity", m.text(*what), here), capacity.unwrap_or(0), parse_integer(need).unwrap_or(0));
        }
    }
    limits
}

/// The limits of clones that are exceeded before the first step, each with the copies that count.
pub(crate) fn exceeded<'e>(x: &'e Execution<'_>) -> impl Iterator<Item = (&'static str, Vec<&'e Copy>)> {
    limits(x).into_iter().filter_map(|((limit, ..), (value, users))| {
        let present = Vec::from_iter(users.into_iter().map(|it| it.0).filter(|it| it.initial));
        let is_exceeded = usize::try_from(value).is_ok_and(|value| present.len() > value);
        (matches!(limit, "clone-max" | "promoted-max") && is_exceeded).then_some((limit, present))
    })
}

pub(crate) fn check<'e>(x: &'e Execution<'_>, found: &mut Vec<String>) {
    for ((limit, of, node), (value, mut users)) in limits(x) {
        // In the whole cluster, a migration is one instance all the time. Its source stands for it.
        let is_whole = |copy: &Copy| node.is_none() && copy.migrates;
        users.retain(|(copy, _)| !is_whole(copy) || copy.begins.is_empty());
        // A restart in place makes nothing worse, but a single service must be gone elsewhere first.
        let arrivals = users.iter().filter(|(copy, need)| *need > 0 && (!copy.initial || limit == "one instance"));
        let gone = |at| BTreeSet::from_iter((0..users.len()).filter(|&user| !x.may_remain(users[user].0, at)));
        let arrivals: BTreeMap<usize, _> = arrivals.flat_map(|it| &it.0.begins).map(|&at| (at, gone(at))).collect();
        for (&at, gone) in &arrivals {
            // If another arrival waits for these departures and more, the state with both is checked for that one.
            let is_later = |it| arrivals.get(it).is_some_and(|more| more.len() > gone.len() && more.is_superset(gone));
            let is_there = |it: &'e Copy| x.possibly(it, at) && (it.initial || !it.begins.iter().all(is_later));
            if users.iter().filter(|(it, _)| is_whole(it) || is_there(it)).map(|it| it.1).sum::<i64>() > value {
                found.push(format!("limit: {} can exceed {limit} of {of}", x.name(at)));
            }
        }
    }
    let uses_capacity =
        |r: ResourceIx| x.m.options.placement != PlacementStrategy::Default && !x.m[r].utilization.is_empty();
    for (probe, _) in x.first_probes().filter(|it| uses_capacity(it.1)) {
        // The probe may find it, and then its capacity is not free.
        let copies = x.copies.iter().filter(|(key, _)| key.1 == Role::Started).flat_map(|(_, all)| all);
        let arrivals = copies.filter(|it| !it.initial && Some(it.node) == x.node(probe) && uses_capacity(it.resource));
        for &at in arrivals.filter_map(|it| it.begins.first()).filter(|&&at| !x.precedes(probe, at)) {
            found.push(format!("probe: {} does not wait for {}", x.name(at), x.name(probe)));
        }
    }
    for probe in x.steps().filter(|&at| x.is_probe(at)) {
        let Some(r) = x.resource(probe) else { continue };
        // The probe may find it, and then it would be one too many.
        let started = x.of(r, Role::Started).iter().filter(|_| x.m[r].is(ResourceFlags::UNIQUE));
        for &at in started.chain(x.of(r, Role::Promoted)).filter(|it| !it.initial).flat_map(|it| &it.begins) {
            if !x.precedes(probe, at) && !x.precedes(at, probe) {
                found.push(format!("probe: {} does not wait for {}", x.name(at), x.name(probe)));
            }
        }
    }
}

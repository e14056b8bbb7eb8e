//! The resources that may fare worse than with Pacemaker, because its plans break a rule for them.

use crate::cluster::Cluster;
use crate::oracle::{settle, trace};
use crate::run::Planner;
use crate::services::service;
use harness_plans::{Scope, check};
use policy_core::display::simulate::parse_key;
use policy_core::scheduler::model::{
    ActionKey, Kinds, Model, PlacementStrategy, ResourceFlags, ResourceIx, Task, base_name,
};
use std::collections::BTreeSet;

/// Names of services.
pub(crate) struct Excuses(BTreeSet<String>);

fn primitives(m: &Model) -> impl Iterator<Item = ResourceIx> {
    (0..m.resources.len()).map(ResourceIx::new).filter(|&r| m[r].is_primitive())
}

fn uses_capacity(m: &Model, r: ResourceIx) -> bool {
    m.options.placement != PlacementStrategy::Default && !m[r].utilization.is_empty()
}

/// The services that have to give way if a plan has this violation. `m` has decided that plan.
fn subjects(cluster: &Cluster, m: &Model, violation: &str) -> Vec<String> {
    // The ordering of an unmanaged or blocked dependent does not count.
    let managed = |word: &str, node: &str| {
        let is_named = |name| primitives(m).any(|r| base_name(m.id(r)) == base_name(name));
        let name = parse_key(word).filter(|_| !is_named(word)).map_or(word, |key| key.resource);
        let named = Vec::from_iter(primitives(m).filter(|&r| base_name(m.id(r)) == base_name(name)));
        let is_fixed = |r: ResourceIx| !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::BLOCKED);
        let is_here = |r: ResourceIx| m.node(node).is_some_and(|node| m[r].active.contains(&node));
        let is_left_alone = named.iter().all(|&r| is_fixed(r)) || named.iter().any(|&r| is_here(r) && is_fixed(r));
        Vec::from_iter(named.first().filter(|_| !is_left_alone).map(|&r| service(m, r)))
    };
    let finds = |key, node| {
        parse_key(key).is_some_and(|key| {
            [key.resource, base_name(key.resource)].iter().any(|id| cluster.services.probe(node, id) != 7)
        })
    };
    match violation.split(' ').collect::<Vec<_>>()[..] {
        ["limit:" | "begin:" | "ticket:" | "quorum:" | "standby:" | "colocation:", name, "on", node, ..]
        | ["end:", .., name, "on", node] => managed(name, node),
        // An action that does not wait for a probe breaks a rule only if that finds something.
        ["probe:", action, "on", here, .., probe, "on", node] if finds(probe, node) => {
            let begins = parse_key(action).is_some_and(|key| !matches!(key.task, "stop" | "demote"));
            if begins { managed(action, here) } else { managed(probe, node) }
        }
        _ => Vec::new(),
    }
}

/// Each resource that another one needs, with that one.
fn needs(m: &Model) -> Vec<(ResourceIx, ResourceIx)> {
    let begins = [Task::Start, Task::Promote].map(|task| Some(ActionKey::of(task)));
    let binds = Kinds::BLOCKS | Kinds::FIRST_IMPLIES_THEN | Kinds::ASYMMETRIC;
    let orders = m.orders.iter().filter(|it| it.kinds.any(binds) && begins.contains(&it.then.key));
    let colocations = m.colocations.iter().filter(|it| it.score.is_mandatory());
    let all = orders.filter_map(|it| it.first.resource.zip(it.then.resource));
    let all = all.chain(colocations.map(|it| (it.primary, it.dependent)));
    all.filter(|&(first, then)| !m.is_ancestor(first, then) && !m.is_ancestor(then, first)).collect()
}

impl Excuses {
    /// Checks Pacemaker's plans from a state. `ours` is where our plans have led.
    pub(crate) fn find(start: &Cluster, ours: &Cluster) -> Excuses {
        let mut open = Vec::new();
        let mut note = |cluster: &Cluster, scope| {
            let plan = Planner::Pacemaker.plan(cluster);
            for violation in check(&cluster.cib, &plan.1, &cluster.options(), scope) {
                trace(&format!("    {violation}"));
                open.extend(subjects(cluster, &plan.0, &violation));
            }
            plan
        };
        trace("Pacemaker, with the checker:");
        let end = settle(start, &mut |cluster| note(cluster, Scope::Transition)).cluster;
        let (m, ..) = note(&end, Scope::Complete);
        let (needs, mut names) = (needs(&m), BTreeSet::new());
        let name = |r| service(&m, r);
        while let Some(next) = open.pop() {
            if !names.insert(next.clone()) {
                continue;
            }
            for r in primitives(&m).filter(|&r| name(r) == next) {
                // The capacity that one resource takes or frees decides where the others run.
                open.extend(primitives(&m).filter(|&it| uses_capacity(&m, r) && uses_capacity(&m, it)).map(name));
                let dependents = needs.iter().filter(|it| m.is_ancestor(it.0, r));
                open.extend(dependents.flat_map(|it| m.leaves(it.1)).chain(m[r].launched.iter().copied()).map(name));
                if let Some(node) = m[r].remote_node.map(|it| m.node_name(it)) {
                    open.extend([start, ours, &end].into_iter().flat_map(|it| it.services.on(node)));
                }
            }
        }
        Excuses(names)
    }

    /// Whether a service is excused, or a remote node by its connection.
    pub(crate) fn cover(&self, name: &str) -> bool {
        self.0.contains(name)
    }
}

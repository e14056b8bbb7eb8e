//! The resources that may fare worse than with Pacemaker, because its plans break a rule for them.

use crate::cluster::Cluster;
use crate::oracle::{settle, trace};
use crate::run::Planner;
use harness_plans::{Scope, check};
use policy_core::display::simulate::parse_key;
use policy_core::scheduler::model::{ActionKey, Kinds, Model, ResourceFlags, ResourceIx, Task, base_name};
use std::collections::BTreeSet;

/// Names of primitives.
pub(crate) struct Excuses(BTreeSet<String>);

fn primitives<'m>(m: &'m Model, name: &'m str) -> impl Iterator<Item = ResourceIx> {
    let all = (0..m.resources.len()).map(ResourceIx::new);
    all.filter(move |&r| m[r].is_primitive() && base_name(m.id(r)) == base_name(name))
}

/// The primitive that has to give way if a plan has this violation. The ordering of an unmanaged or blocked dependent
/// does not count.
fn subject<'v>(m: &Model, violation: &'v str) -> Option<&'v str> {
    let name = match violation.split(' ').collect::<Vec<_>>()[..] {
        ["limit:" | "begin:", first, ..] => parse_key(first).map_or(first, |key| key.resource),
        ["ticket:" | "quorum:" | "colocation:", name, ..] | ["end:", .., name, "on", _] => name,
        _ => return None,
    };
    let is_fixed = |r: ResourceIx| !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::BLOCKED);
    let on = violation.rsplit(' ').next().and_then(|node| m.node(node));
    let is_left_alone = primitives(m, name).any(|r| on.is_some_and(|node| m[r].active.contains(&node)) && is_fixed(r));
    (!is_left_alone).then(|| base_name(name))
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
                open.extend(subject(&plan.0, &violation).map(str::to_owned));
            }
            plan
        };
        trace("Pacemaker, with the checker:");
        let end = settle(start, &mut |cluster| note(cluster, Scope::Transition)).cluster;
        let (m, ..) = note(&end, Scope::Rest);
        let (needs, mut names) = (needs(&m), BTreeSet::new());
        let name = |r| base_name(m.id(r)).to_owned();
        while let Some(next) = open.pop() {
            if !names.insert(next.clone()) {
                continue;
            }
            for r in primitives(&m, &next) {
                let dependents = needs.iter().filter(|it| m.is_ancestor(it.0, r));
                open.extend(dependents.flat_map(|it| m.leaves(it.1)).chain(m[r].launched.iter().copied()).map(name));
                let places = [start, ours, &end].into_iter().flat_map(|it| it.services.places());
                let inside = places.filter(|it| m[r].remote_node.is_some_and(|node| m.node_name(node) == it.0));
                open.extend(inside.map(|it| base_name(&it.1).to_owned()));
            }
        }
        Excuses(names)
    }

    /// Whether a primitive is excused, or a node by its connection.
    pub(crate) fn cover(&self, name: &str) -> bool {
        self.0.contains(name)
    }
}

//! The resources that may fare worse than with Pacemaker, because its plans break a rule or leave work undone.

use crate::cluster::Cluster;
use crate::oracle::{Outcome, Pass, number, settle, trace};
use crate::run::Planner;
use crate::services::service;
use harness_plans::{Scope, check};
use policy_core::display::simulate::parse_key;
use policy_core::scheduler::model::{
    ActionKey, Kinds, Model, PlacementStrategy, ResourceFlags, ResourceIx, Task, base_name,
};
use std::collections::BTreeSet;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Harm {
    /// Less runs in the end, or a node is fenced.
    Outage,
    /// A further stop or demotion.
    Interruption,
}

pub(crate) struct Excuses {
    /// The services for which Pacemaker breaks a rule, and those that depend on them.
    broken: BTreeSet<String>,
    /// The services that Pacemaker leaves down, outdated, or in a transition that cannot go on, and their dependents.
    unfinished: BTreeSet<String>,
    /// Whether Pacemaker leaves something where it may not run. The load of the nodes breaks all ties between them.
    is_misplaced: bool,
}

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
    let has_unmanaged_member = |name| {
        let mut members =
            primitives(m).filter(|&r| base_name(m.id(r)) == base_name(name)).flat_map(|r| m.leaves(m.top(r)));
        members.any(|r| !m[r].is(ResourceFlags::MANAGED) && base_name(m.id(r)) != base_name(name))
    };
    match violation.split(' ').collect::<Vec<_>>()[..] {
        // Another instance may be blocked on that node.
        ["limit:", action, "on", _, "can", ..] => managed(action, ""),
        // The prerequisite has to stay, if an unmanaged member keeps its dependent from stopping.
        ["end:", first, "can", .., name, "on", node] if has_unmanaged_member(name) => {
            let kept = m.resource(first).into_iter().flat_map(|r| m.leaves(r)).map(|r| service(m, r));
            let dependents = managed(name, node);
            kept.filter(|_| !dependents.is_empty()).chain(dependents.clone()).collect()
        }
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

/// Each resource that another one needs, follows or avoids, with that one.
fn needs(m: &Model) -> Vec<(ResourceIx, ResourceIx)> {
    let begins = [Task::Start, Task::Promote].map(|task| Some(ActionKey::of(task)));
    let binds = Kinds::BLOCKS | Kinds::FIRST_IMPLIES_THEN | Kinds::ASYMMETRIC;
    let orders = m.orders.iter().filter(|it| it.kinds.any(binds) && begins.contains(&it.then.key));
    let colocations = m.colocations.iter();
    let all = orders.filter_map(|it| it.first.resource.zip(it.then.resource));
    let all = all.chain(colocations.map(|it| (it.primary, it.dependent)));
    all.filter(|&(first, then)| !m.is_ancestor(first, then) && !m.is_ancestor(then, first)).collect()
}

/// The service whose stop or demotion never begins in the last plan, or whose operation may not reach its node.
fn stuck(m: &Model, violation: &str, scope: Scope) -> Option<String> {
    let (rule, rest) = violation.split_once(": ")?;
    let key = parse_key(rest.split(' ').next()?)?;
    let is_stuck = rule == "finish" && scope == Scope::Complete && matches!(key.task, "stop" | "demote");
    (is_stuck || rule == "route").then_some(())?;
    primitives(m).find(|&r| base_name(m.id(r)) == base_name(key.resource)).map(|r| service(m, r))
}

/// Adds the services whose state or node depends on these. `states` say what runs on remote nodes.
fn with_dependents(m: &Model, states: [&Cluster; 3], mut open: Vec<String>) -> BTreeSet<String> {
    let (needs, mut names) = (needs(m), BTreeSet::new());
    let name = |r| service(m, r);
    while let Some(next) = open.pop() {
        if !names.insert(next.clone()) {
            continue;
        }
        for r in primitives(m).filter(|&r| name(r) == next) {
            // The capacity that one resource takes or frees decides where the others run.
            open.extend(primitives(m).filter(|&it| uses_capacity(m, r) && uses_capacity(m, it)).map(name));
            let dependents = needs.iter().filter(|it| m.is_ancestor(it.0, r));
            open.extend(dependents.flat_map(|it| m.leaves(it.1)).chain(m[r].launched.iter().copied()).map(name));
            if let Some(node) = m[r].remote_node.map(|it| m.node_name(it)) {
                open.extend(states.into_iter().flat_map(|it| it.services.on(node)));
            }
        }
    }
    names
}

impl Excuses {
    /// Checks Pacemaker's plans from a state.
    pub(crate) fn find(start: &Cluster, ours: &Outcome, theirs: &Outcome) -> Excuses {
        let (mut broken, mut unfinished, mut is_misplaced) = (Vec::new(), Vec::new(), false);
        let mut note = |cluster: &Cluster, scope| {
            let plan = Planner::Pacemaker.plan(cluster);
            for violation in check(&cluster.cib, &plan.1, &cluster.options(), scope) {
                trace(&format!("    {violation}"));
                let subjects = subjects(cluster, &plan.0, &violation);
                is_misplaced |= !subjects.is_empty() && (scope == Scope::Complete || violation.starts_with("limit:"));
                broken.extend(subjects);
                unfinished.extend(stuck(&plan.0, &violation, scope));
            }
            plan
        };
        trace("Pacemaker, with the checker:");
        let end = settle(start, &mut |cluster| note(cluster, Scope::Transition)).cluster;
        let (m, ..) = note(&end, Scope::Complete);
        let gains = ours.running.iter().filter(|&(key, &count)| count > number(&theirs.running, key));
        unfinished.extend(gains.map(|(key, _)| key.0.clone()).chain(end.services.outdated()));
        let [broken, unfinished] = [broken, unfinished].map(|it| with_dependents(&m, [start, &ours.cluster, &end], it));
        Excuses { broken, unfinished, is_misplaced }
    }

    /// Why a harm to a service is excused, or one to a remote node by its connection.
    pub(crate) fn cover(&self, harm: Harm, name: &str) -> Option<Pass> {
        match harm {
            _ if self.broken.contains(name) => Some(Pass::PacemakerBreaksARule),
            Harm::Interruption if self.unfinished.contains(name) => Some(Pass::PacemakerDoesNotFinish),
            Harm::Interruption if self.is_misplaced => Some(Pass::LoadDiffers),
            _ => None,
        }
    }
}

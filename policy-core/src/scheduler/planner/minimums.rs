//! Mandatory orderings that need only some of their prerequisites: `clone-min` and `require-all=false`.
//!
//! The scheduler counts a group or clone as soon as it begins to start. Here it counts once its members have the role.

use super::dependencies::Support;
use super::presence::{Level, awaits_connection, instances, members, presences};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::scheduler::model::{ActionIx, End, Kinds, Model, ResourceIx};
use std::collections::BTreeMap;

type Side = (ResourceIx, Level);

/// The prerequisites and the dependents of each pseudo-action that counts prerequisites.
fn gates(m: &Model) -> BTreeMap<ActionIx, [Vec<Side>; 2]> {
    let mut found = BTreeMap::<_, [Vec<Side>; 2]>::new();
    let gate = |end: End| end.action.filter(|&a| m[a].required_count > 0);
    let side = |end: End| end.resource.zip(Level::begun_by(end.key));
    for order in &m.orders {
        if let Some(gate) = gate(order.then) {
            found.entry(gate).or_default()[0].extend(side(order.first));
        }
        if let Some(gate) = gate(order.first).filter(|_| order.kinds.any(Kinds::FIRST_IMPLIES_THEN | Kinds::ASYMMETRIC))
        {
            found.entry(gate).or_default()[1].extend(side(order.then));
        }
    }
    found
}

/// The actions after which enough prerequisites have their role, or `None` if too few will. Those on a host that has
/// yet to be connected are awaited only if the others are too few.
fn awaited(m: &Model, firsts: &[Side], minimum: usize) -> Option<Vec<ActionIx>> {
    let (mut steady, mut early, mut late) = (0, 0, 0);
    let (mut early_actions, mut late_actions) = (Vec::new(), Vec::new());
    for &(first, level) in firsts {
        let of_instance = |instance| {
            let mut support = Support::default();
            support.add(m, instance, level, None);
            support
        };
        let supports = Vec::from_iter(instances(m, first, level).into_iter().map(of_instance));
        if supports.iter().any(|it| it.is_steady) {
            steady += 1;
            continue;
        }
        let complete = supports.iter().filter_map(|it| it.begins.as_ref());
        let (later, sooner): (Vec<_>, Vec<_>) = complete.partition(|it| it.iter().any(|&a| awaits_connection(m, a)));
        if !sooner.is_empty() {
            early += 1;
            early_actions.extend(sooner.into_iter().flatten().chain(supports.iter().flat_map(|it| &it.partial)));
        } else if !later.is_empty() {
            late += 1;
            late_actions.extend(later.into_iter().flatten());
        }
    }
    if steady >= minimum {
        return Some(Vec::new());
    }
    if steady + early < minimum {
        early_actions.append(&mut late_actions);
    }
    (steady + early + late >= minimum).then_some(early_actions)
}

fn minimum(m: &Model, gate: ActionIx) -> usize {
    usize::try_from(m[gate].required_count).unwrap_or_default()
}

/// Whether too few of the prerequisites of a primitive have their role throughout the plan.
pub(super) fn lacks_minimum(m: &Model, r: ResourceIx) -> bool {
    gates(m).into_iter().any(|(gate, [firsts, thens])| {
        thens.iter().any(|it| m.leaves(it.0).contains(&r))
            && awaited(m, &firsts, minimum(m, gate)).is_none_or(|actions| !actions.is_empty())
    })
}

impl Safeguards {
    pub(super) fn keep_minimums(&mut self, m: &Model) {
        for (gate, [firsts, thens]) in gates(m) {
            if firsts.iter().all(|it| m[it.0].is_primitive()) {
                continue;
            }
            let minimum = minimum(m, gate);
            let awaited = awaited(m, &firsts, minimum);
            for (then, level) in thens {
                let instances = instances(m, then, level);
                let dependents = instances.iter().flat_map(|it| members(m, it)).flat_map(|&r| presences(m, r, level));
                for (it, (begin, _)) in dependents.filter(|it| !it.migrates).filter_map(|it| Some((it, it.begin?))) {
                    match &awaited {
                        Some(actions) => self.begin_after_all(m, actions, it.resource, begin),
                        None => {
                            let reason = format!("it needs {minimum} of its prerequisites, and fewer will be complete");
                            self.revise(Revision::Hold(it.resource, level), begin, reason);
                        }
                    }
                }
            }
        }
    }
}

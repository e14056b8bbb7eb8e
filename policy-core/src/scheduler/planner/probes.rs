//! A healthy resource goes down only after the probes of all that it depends on. After a refresh, those count as
//! stopped until their probes find them, which aborts the transition.

use super::guests::probed;
use super::presence::action_of;
use super::safeguards::Safeguards;
use super::urgency::must_end;
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{ActionIx, Model, ResourceIx, Task};
use std::collections::{BTreeMap, BTreeSet};

impl Safeguards {
    pub(super) fn stop_after_probes(&mut self, m: &Model, graph: &CompactGraph) {
        let [mut probes, mut ends] = [(); 2].map(|()| BTreeMap::<ResourceIx, Vec<ActionIx>>::new());
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(r) = m[a].resource.filter(|_| !m[a].pseudo() && !self.blocked.contains_key(&a)) else { continue };
            let goes_down = matches!(m[a].task, Task::Stop | Task::Demote);
            // A probe with inputs, such as a connection or an unfencing, could hold up a recovery for long.
            if step.inputs.is_empty() && probed(step).is_some() {
                probes.entry(m.top_with_bundle(r)).or_default().push(a);
            } else if goes_down && m.strict.may_stay.binary_search(&r).is_ok() && !must_end(m, r) {
                ends.entry(m.top_with_bundle(r)).or_default().push(a);
            }
        }
        if probes.is_empty() || ends.is_empty() {
            return;
        }
        let colocated = m.colocations.iter().filter(|it| it.score.is_infinite()).map(|it| (it.dependent, it.primary));
        let mut needs = BTreeMap::<ResourceIx, BTreeSet<ResourceIx>>::new();
        for (then, first) in m.strict.dependencies.iter().map(|it| (it.then.0, it.first.0)).chain(colocated) {
            needs.entry(m.top_with_bundle(then)).or_default().insert(m.top_with_bundle(first));
        }
        for (top, ends) in ends {
            let (mut seen, mut open) = (BTreeSet::from([top]), vec![top]);
            while let Some(r) = open.pop() {
                for &needed in needs.get(&r).into_iter().flatten().filter(|&&needed| seen.insert(needed)) {
                    open.push(needed);
                    for &probe in probes.get(&needed).into_iter().flatten() {
                        ends.iter().for_each(|&end| self.order(probe, end));
                    }
                }
            }
        }
    }
}

//! Orderings in which an executed graph differs from the scheduler's, which is the same as Pacemaker's.

use super::{Stage, Transition};
use crate::scheduler::graph::{Action, ElementKind};
use sorted_runs::{SortedMap, SortedSet};

/// Whether an ordering is one that the scheduler adds by itself, and that safety does not need.
fn is_dispensable(first: &Action, then: &Action) -> bool {
    let fences_guest = first.element.kind == ElementKind::Pseudo && first.element.operation == "stonith";
    let takes_down = matches!(then.element.operation.as_str(), "stop" | "demote");
    // Connections never run on guests. A probe comes before a stop elsewhere only to avoid a needless restart.
    (fences_guest && then.connects()) || (first.is_probe() && takes_down && first.element.node != then.element.node)
}

impl Transition {
    /// Makes each promotion wait for all probes of its resource, except those that themselves wait for it. Call this
    /// before the first pass.
    ///
    /// The scheduler orders only the start of a clone after its probes. But an instance that has not been probed may
    /// be promoted already, as on a remote node whose history was deleted when its connection moved.
    pub(in crate::coordinator) fn promote_after_probes(&mut self) {
        let mut probes = SortedMap::<&str, Vec<usize>>::new();
        let mut promotions = Vec::new();
        for (at, step) in self.synapses.iter().enumerate() {
            // Instances of a unique clone have their number in their id.
            let Some(resource) = step.action.primitive.as_ref().and_then(|p| p.id.split(':').next()) else { continue };
            if step.action.is_probe() {
                probes.entry(resource).or_default().push(at);
            } else if step.action.element.operation == "promote" {
                promotions.push((at, resource));
            }
        }
        for (promotion, resource) in promotions {
            let Some(probes) = probes.get(resource) else { continue };
            let later = self.waiting_for(promotion);
            for &probe in probes.iter().filter(|probe| !later.contains(*probe)) {
                self.followers[probe].push(promotion as u32);
                self.states[promotion].waiting += 1;
                if std::mem::replace(&mut self.states[promotion].stage, Stage::Waiting) == Stage::Ready {
                    self.queue.withdraw(promotion);
                }
            }
        }
    }

    /// Lets a graph go on whose remaining actions wait for each other, by dropping one dispensable ordering of a cycle.
    /// Returns whether there was one. The next plan would have the same cycle.
    pub(in crate::coordinator) fn break_cycle(&mut self) -> bool {
        let of =
            |first: usize| self.followers[first].iter().enumerate().map(move |(at, &then)| (first, at, then as usize));
        let found = (0..self.followers.len()).flat_map(of).find(|&(first, _, then)| {
            is_dispensable(&self.synapses[first].action, &self.synapses[then].action)
                && self.waiting_for(then).contains(&first)
        });
        let Some((first, at, then)) = found else { return false };
        self.followers[first].remove(at);
        self.states[then].waiting -= 1;
        self.note_inputs(then);
        self.complete = false;
        true
    }

    /// All synapses that wait for this one, directly or not.
    fn waiting_for(&self, first: usize) -> SortedSet<usize> {
        let (mut found, mut open) = (SortedSet::new(), vec![first]);
        while let Some(at) = open.pop() {
            open.extend(self.followers[at].iter().map(|&next| next as usize).filter(|&next| found.insert(next)));
        }
        found
    }
}

//! Orderings in which an executed graph differs from the scheduler's, which is the same as Pacemaker's.

use super::{Stage, Transition};
use crate::scheduler::graph::{Action, ElementKind};
use std::collections::{BTreeMap, BTreeSet};

/// Whether an ordering is one that the scheduler adds by itself, and that safety does not need.
fn is_dispensable(first: &Action, then: &Action) -> bool {
    let fences_guest = first.element.kind == ElementKind::Pseudo && first.element.operation == "stonith";
    let takes_down = matches!(then.element.operation.as_str(), "stop" | "demote");
    let is_down = matches!(then.element.operation.as_str(), "stopped" | "demoted");
    let is_elsewhere = then.element.router.is_none() && primitive(first) != primitive(then);
    // Connections never run on guests. A probe comes before another stop only to avoid a needless restart, and the
    // connection to a resource's next node only to shorten its outage.
    (fences_guest && then.connects())
        || (first.connects() && takes_down && is_elsewhere)
        || (first.is_probe() && (takes_down || is_down) && instance(first) != instance(then))
}

/// The primitive of an action, without the number that instances of a unique clone have in their id.
fn primitive(action: &Action) -> Option<&str> {
    action.primitive.as_ref()?.id.split(':').next()
}

fn unique_clone(action: &Action) -> Option<&str> {
    Some(action.primitive.as_ref()?.id.split_once(':')?.0)
}

/// The unique clone of an action, and its node or the target of its migration.
fn clone_on_target(action: &Action) -> Option<(&str, &str)> {
    let target = action.meta("migrate_target").filter(|_| action.element.operation == "migrate_to");
    Some((unique_clone(action)?, target.or(Some(&action.element.node.as_ref()?.name))?))
}

fn instance(action: &Action) -> Option<(&str, &str)> {
    Some((&action.primitive.as_ref()?.id, &action.element.node.as_ref()?.name))
}

impl Transition {
    /// Adds orderings that the scheduler lacks, except those that would close a cycle. Call this before the first pass.
    pub(in crate::coordinator) fn add_orderings(&mut self) {
        let does = |task: &'static str| move |action: &Action| action.element.operation == task;
        let monitors = |action: &Action| does("monitor")(action) && !action.is_probe();
        let added = [
            // Only the start of a clone is ordered after its probes. But an instance that has not been probed may be
            // promoted already, as on a remote node whose history was deleted when its connection moved.
            self.pairs(primitive, Action::is_probe, does("promote")),
            // An instance beyond a lowered `clone-max` is stopped as an orphan, apart from its clone.
            self.pairs(unique_clone, does("stop"), does("start")),
            // Unlike a start, a migration does not wait for the stops that keep its target within `clone-node-max`.
            self.pairs(clone_on_target, does("stop"), does("migrate_to")),
            // With `on-fail=demote` an unpromoted instance may be demoted again, which would cancel its new monitor.
            self.pairs(instance, does("demote"), monitors),
        ];
        for (firsts, then) in added.into_iter().flatten() {
            let later = self.waiting_for(then);
            for first in firsts.into_iter().filter(|first| !later.contains(first)) {
                self.followers[first].push(then as u32);
                self.states[then].waiting += 1;
                if std::mem::replace(&mut self.states[then].stage, Stage::Waiting) == Stage::Ready {
                    self.queue.withdraw(then);
                }
            }
        }
    }

    /// Each synapse that `is_then` selects, after those with the same key that `is_first` selects.
    fn pairs<'t, K: Ord>(
        &'t self,
        key: fn(&'t Action) -> Option<K>,
        is_first: impl Fn(&Action) -> bool,
        is_then: impl Fn(&Action) -> bool,
    ) -> Vec<(Vec<usize>, usize)> {
        let actions = || self.synapses.iter().map(|step| &step.action).enumerate();
        let mut firsts = BTreeMap::<K, Vec<usize>>::new();
        for (at, key) in actions().filter(|(_, a)| is_first(a)).filter_map(|(at, a)| Some((at, key(a)?))) {
            firsts.entry(key).or_default().push(at);
        }
        actions().filter(|(_, a)| is_then(a)).filter_map(|(at, a)| Some((firsts.get(&key(a)?)?.clone(), at))).collect()
    }

    /// Resolves a deadlock among the remaining actions by dropping one dispensable ordering of a cycle. Returns whether
    /// there was one. Scheduling again would produce the same cycle.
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

    /// All synapses that wait for this one, directly or not. `followers` is not a `petgraph` graph because it can have
    /// millions of edges, which take 4 bytes each here and 16 there.
    fn waiting_for(&self, first: usize) -> BTreeSet<usize> {
        let (mut found, mut open) = (BTreeSet::new(), vec![first]);
        while let Some(at) = open.pop() {
            open.extend(self.followers[at].iter().map(|&next| next as usize).filter(|&next| found.insert(next)));
        }
        found
    }
}

//! Resources that the cluster cannot stop, and what they need.

use super::presence::primitives;
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{Model, ResourceFlags, ResourceIx};
use std::collections::BTreeMap;

/// Whether a resource cannot go down until an administrator has cleaned up a failure.
pub(super) fn is_held(m: &Model, r: ResourceIx) -> bool {
    m[r].is(ResourceFlags::BLOCKED | ResourceFlags::FAILED)
}

/// Whether the cluster cannot take a resource down, because it is held or unmanaged.
pub(super) fn is_fixed(m: &Model, r: ResourceIx) -> bool {
    is_held(m, r) || !m[r].is(ResourceFlags::MANAGED)
}

/// The state of such a resource, and what an administrator can do about it.
pub(super) fn obstacle(m: &Model, r: ResourceIx) -> [&'static str; 2] {
    match () {
        () if is_held(m, r) => ["has failed and is blocked", "Clean up"],
        () if m[r].is(ResourceFlags::MAINTENANCE) => ["is in maintenance", "End the maintenance of"],
        () => ["is unmanaged", "Manage"],
    }
}

/// Each primitive that has to outlast one of these, directly or not, with that dependent.
pub(super) fn needed_by(m: &Model, dependents: impl Iterator<Item = ResourceIx>) -> BTreeMap<ResourceIx, ResourceIx> {
    let (mut prerequisites, mut needed) = (BTreeMap::<ResourceIx, Vec<ResourceIx>>::new(), BTreeMap::new());
    for dependency in m.strict.dependencies.iter().filter(|it| it.symmetric) {
        prerequisites.entry(dependency.then.0).or_default().push(dependency.first.0);
    }
    let mut open = Vec::from_iter(dependents.map(|r| (r, r)));
    while let Some((r, dependent)) = open.pop() {
        open.extend(m[r].parent.map(|parent| (parent, dependent)));
        let ordered = prerequisites.remove(&r).into_iter().flatten().flat_map(|first| m.leaves(first));
        for first in ordered.chain(m[r].active.iter().filter_map(|&node| launcher(m, node))) {
            needed.entry(first).or_insert_with(|| {
                open.push((first, dependent));
                dependent
            });
        }
    }
    needed
}

impl Safeguards {
    /// A dead service may not be restarted under a fixed one. If its failure were cleared, it would count as running.
    pub(super) fn keep_failures(&mut self, m: &Model) {
        if !m.strict.expired_monitors.is_empty() {
            let needed = needed_by(m, primitives(m).filter(|&r| is_fixed(m, r) && !m[r].active.is_empty()));
            let kept = m
                .strict
                .expired_monitors
                .iter()
                .filter(|&&r| needed.get(&r).is_some_and(|&it| is_held(m, it) || !is_fixed(m, r)));
            self.revisions.extend(kept.map(|&r| (Revision::KeepFailure(r), String::new())));
        }
    }
}

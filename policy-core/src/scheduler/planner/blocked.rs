//! What follows for other resources when a failure with `on-fail=block` keeps one from stopping.

use super::presence::{Level, presences, primitives};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use super::staying::can_stay;
use super::urgency::is_urgent;
use crate::scheduler::model::{ActionIx, Colocation, Model, ResourceFlags, ResourceIx};
use std::collections::BTreeMap;

/// Whether a resource cannot go down until an administrator has cleaned up a failure.
pub(super) fn is_held(m: &Model, r: ResourceIx) -> bool {
    m[r].is(ResourceFlags::BLOCKED | ResourceFlags::FAILED) || m.is_revised(Revision::Freeze(r))
}

/// Whether the cluster cannot take a resource down, because it is held or unmanaged.
pub(super) fn is_fixed(m: &Model, r: ResourceIx) -> bool {
    is_held(m, r) || !m[r].is(ResourceFlags::MANAGED)
}

/// The primitives that the planner keeps as they are.
pub(super) fn frozen(m: &Model) -> impl Iterator<Item = ResourceIx> {
    m.strict.revisions.keys().filter_map(|it| if let Revision::Freeze(r) = *it { Some(r) } else { None })
}

/// The resources that must be on a node with this primitive, or with a collective around it.
pub(super) fn followers(m: &Model, r: ResourceIx) -> impl Iterator<Item = ResourceIx> {
    let colocations = std::iter::successors(Some(r), |&r| m[r].parent).flat_map(|r| &m[r].with_this).map(|&it| &m[it]);
    colocations.filter(|it: &&Colocation| it.score.is_infinite()).flat_map(|it| m.leaves(it.dependent))
}

impl Safeguards {
    /// A node would leave without waiting for a frozen primitive, as for an unmanaged one.
    pub(super) fn stay_with_frozen(&mut self, m: &Model, shutdown: ActionIx) {
        let mut active = m[shutdown].node.iter().flat_map(|&node| &m[node].active);
        if let Some(&r) = active.find(|&&r| m.is_revised(Revision::Freeze(r))) {
            self.blocked.insert(shutdown, format!("{} cannot stop", m.id(r)));
        }
    }

    /// A frozen primitive keeps the rest of its replica. On a node in standby it also keeps its followers, such as a
    /// primary's address, if they can run nowhere else and their own constraints hold there.
    pub(super) fn freeze_companions(&mut self, m: &Model) {
        for frozen in frozen(m) {
            let replica = m[frozen].replica.and_then(|(bundle, at)| m[bundle].bundle()?.replicas.get(at as usize));
            let is_stranded = |&r: &ResourceIx| {
                let is_evicted = m[r].active == m[frozen].active && m[r].active.iter().all(|&it| !m[it].available());
                is_evicted && m[r].assigned.is_none() && can_stay(m, r)
            };
            for r in replica.into_iter().flat_map(|it| it.parts()).chain(followers(m, frozen).filter(is_stranded)) {
                if presences(m, r, Level::Active).iter().any(|it| !it.after() && !is_urgent(m, r, it.node, it.node)) {
                    self.revisions.insert(Revision::Freeze(r), format!("it belongs to {}, which stays", m.id(frozen)));
                }
            }
        }
    }

    /// A dead service under a blocked one cannot be restarted. If its failure expired, it would count as running.
    pub(super) fn keep_failures(&mut self, m: &Model) {
        if m.strict.expired_monitors.is_empty() {
            return;
        }
        let mut prerequisites = BTreeMap::<ResourceIx, Vec<ResourceIx>>::new();
        for dependency in m.strict.dependencies.iter().filter(|it| it.symmetric) {
            prerequisites.entry(dependency.then.0).or_default().push(dependency.first.0);
        }
        let mut open: Vec<ResourceIx> = primitives(m).filter(|&r| is_held(m, r)).collect();
        while let Some(r) = open.pop() {
            open.extend(m[r].parent);
            for first in prerequisites.remove(&r).into_iter().flatten().flat_map(|first| m.leaves(first)) {
                open.push(first);
                if m.strict.expired_monitors.contains(&first) {
                    self.revisions.insert(Revision::KeepFailure(first), String::new());
                }
            }
        }
    }
}

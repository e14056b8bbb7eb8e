//! The table of hosts, which caches their deadlines.
//!
//! Drivers ask for the next timeout after every datagram, and a datagram concerns one host. Every mutable access
//! invalidates the deadlines of the hosts that it reaches, so callers cannot leave a wrong one behind.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use super::Host;
use crate::wire::NodeId;

/// Hosts in the order of their ids.
#[derive(Clone, Default)]
pub(super) struct Hosts {
    ids: Vec<NodeId>,
    hosts: Vec<Host>,
    /// [`Host::deadline`] of each, except for those in `stale`.
    deadlines: Vec<Duration>,
    stale: Range<usize>,
}

impl Hosts {
    /// Removes all other hosts, and adds the missing ones without links.
    pub(super) fn set_ids(&mut self, ids: BTreeSet<NodeId>) {
        let mut old: BTreeMap<_, _> = self.ids.drain(..).zip(self.hosts.drain(..)).collect();
        self.hosts.extend(ids.iter().map(|id| old.remove(id).unwrap_or_else(Host::new)));
        self.ids.extend(ids);
        (self.deadlines, self.stale) = (vec![Duration::MAX; self.len()], 0..self.len());
    }

    pub(super) fn len(&self) -> usize {
        self.ids.len()
    }

    pub(super) fn ids(&self) -> &[NodeId] {
        &self.ids
    }

    pub(super) fn get(&self, id: &NodeId) -> Option<&Host> {
        Some(&self.hosts[self.ids.binary_search(id).ok()?])
    }

    pub(super) fn get_mut(&mut self, id: &NodeId) -> Option<&mut Host> {
        let at = self.ids.binary_search(id).ok()?;
        let Range { start, end } = self.stale;
        self.stale = if start == end { at..at + 1 } else { start.min(at)..end.max(at + 1) };
        Some(&mut self.hosts[at])
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&NodeId, &Host)> {
        self.ids.iter().zip(&self.hosts)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&NodeId, &mut Host)> {
        self.stale = 0..self.len();
        self.ids.iter().zip(&mut self.hosts)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter()
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Host> {
        self.iter_mut().map(|(_, host)| host)
    }

    /// Updates the cache.
    pub(super) fn refresh(&mut self) {
        for at in std::mem::take(&mut self.stale) {
            self.deadlines[at] = self.hosts[at].deadline();
        }
    }

    /// The earliest deadline of any host.
    pub(super) fn deadline(&self) -> Option<Duration> {
        let first = if self.stale.is_empty() {
            self.deadlines.iter().copied().min()
        } else {
            self.hosts.iter().map(Host::deadline).min()
        };
        first.filter(|at| *at != Duration::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(testkit::seeded_cases!(256))]

        #[test]
        fn the_cached_deadline_equals_the_computed_one(steps: Vec<(u8, u8, u8)>) {
            let mut hosts = Hosts::default();
            for (step, id, at) in steps {
                let id = u32::from(id % 5);
                let change = |host: &mut Host| {
                    host.is_watched = true;
                    host.pings.heard();
                    host.pings.asked(Duration::from_secs(at.into()));
                };
                match step % 8 {
                    0 => hosts.set_ids((0..5).filter(|other| *other != id).map(NodeId).collect()),
                    1 => hosts.values_mut().for_each(change),
                    2 | 3 => hosts.refresh(),
                    _ => hosts.get_mut(&NodeId(id)).into_iter().for_each(change),
                }
                let computed = hosts.values().map(Host::deadline).filter(|at| *at != Duration::MAX).min();
                prop_assert_eq!(hosts.deadline(), computed);
            }
        }
    }
}

//! Devices that nodes replicate over the network: which nodes are connected, and which have the newest data.

use core::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// How long a peer that was away needs until it has everything again.
const RESYNC: Duration = Duration::from_secs(10);

/// The state of a local disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Disk {
    Inconsistent,
    Outdated,
    #[default]
    UpToDate,
}

/// One node's side of a resource. Disk and generations outlive a boot.
#[derive(Debug, Clone, Default)]
pub(super) struct Side {
    pub(super) up: bool,
    pub(super) primary: bool,
    /// Disconnected after a split brain, until an operator decides.
    pub(super) stand_alone: bool,
    pub(super) disk: Disk,
    /// Generations of the data, the present one last.
    generations: Vec<u64>,
    sync_ends: Option<Duration>,
}

/// All replicated devices of the cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Replicas {
    pub(super) sides: BTreeMap<String, BTreeMap<String, Side>>,
    connected: BTreeMap<String, BTreeSet<(String, String)>>,
    pub(super) split: BTreeSet<String>,
    pub(super) two_primaries: BTreeSet<String>,
    next_generation: u64,
}

impl Replicas {
    fn resource_of(device: &str) -> Option<&str> {
        device.strip_prefix("/dev/drbd/by-res/").and_then(|rest| rest.split('/').next())
    }

    pub(super) fn is_device(device: &str) -> bool {
        Self::resource_of(device).is_some()
    }

    pub(super) fn is_primary(&self, device: &str, node: &str) -> bool {
        let side = Self::resource_of(device).and_then(|r| self.sides.get(r)?.get(node));
        side.is_some_and(|side| side.up && side.primary)
    }

    pub(super) fn side(&self, resource: &str, node: &str) -> Option<&Side> {
        self.sides.get(resource)?.get(node)
    }

    pub(super) fn side_mut(&mut self, resource: &str, node: &str) -> &mut Side {
        self.sides.entry(resource.to_owned()).or_default().entry(node.to_owned()).or_default()
    }

    pub(super) fn primaries(&self) -> impl Iterator<Item = (&str, Vec<String>)> {
        self.sides.iter().map(|(resource, sides)| {
            (resource.as_str(), sides.iter().filter(|(_, s)| s.up && s.primary).map(|(n, _)| n.clone()).collect())
        })
    }

    pub(super) fn node_down(&mut self, now: Duration, node: &str, cut: &BTreeSet<(String, String)>) {
        for sides in self.sides.values_mut() {
            if let Some(side) = sides.get_mut(node) {
                (side.up, side.primary, side.stand_alone, side.sync_ends) = (false, false, false, None);
            }
        }
        self.settle(now, cut);
    }

    /// The other nodes that this one is connected to.
    pub(super) fn peers(&self, resource: &str, node: &str) -> Vec<&str> {
        let pairs = self.connected.get(resource).into_iter().flatten();
        pairs
            .filter_map(|(a, b)| if a == node { Some(b.as_str()) } else { (b == node).then_some(a.as_str()) })
            .collect()
    }

    /// Brings connections and disks in line with what is up and who can reach whom.
    pub(super) fn settle(&mut self, now: Duration, cut: &BTreeSet<(String, String)>) {
        let resources: Vec<String> = self.sides.keys().cloned().collect();
        for resource in resources {
            let Some(sides) = self.sides.get(&resource) else { continue };
            let live: Vec<&String> = sides.iter().filter(|(_, s)| s.up && !s.stand_alone).map(|(n, _)| n).collect();
            let mut wanted = BTreeSet::new();
            for (at, a) in live.iter().enumerate() {
                for b in live.iter().skip(at + 1) {
                    let pair = ((*a).clone(), (*b).clone());
                    if !cut.contains(&pair) {
                        wanted.insert(pair);
                    }
                }
            }
            let old = self.connected.insert(resource.clone(), wanted.clone()).unwrap_or_default();
            for (a, b) in old.difference(&wanted) {
                self.lost(&resource, a);
                self.lost(&resource, b);
            }
            for (a, b) in wanted.difference(&old) {
                self.meet(now, &resource, a, b);
            }
            self.synchronized(now, &resource);
        }
    }

    /// A peer is gone: a Primary continues with a new generation of data, a resynchronization stops.
    fn lost(&mut self, resource: &str, node: &str) {
        let alone = self.peers(resource, node).is_empty();
        self.next_generation += 1;
        let generation = self.next_generation;
        let side = self.side_mut(resource, node);
        side.sync_ends = None;
        if side.primary && alone {
            side.generations.push(generation);
        }
    }

    fn meet(&mut self, now: Duration, resource: &str, a: &str, b: &str) {
        let (left, right) = (self.side_mut(resource, a).clone(), self.side_mut(resource, b).clone());
        let (newest_a, newest_b) = (left.generations.last(), right.generations.last());
        let behind = if newest_a == newest_b {
            match (left.disk, right.disk) {
                (Disk::UpToDate, Disk::UpToDate) => return,
                (Disk::UpToDate, _) => b,
                (_, Disk::UpToDate) => a,
                _ => return,
            }
        } else if newest_a.is_none_or(|g| right.generations.contains(g)) {
            a
        } else if newest_b.is_none_or(|g| left.generations.contains(g)) {
            b
        } else {
            // Neither side has the other's data, so only an operator can decide.
            self.split.insert(resource.to_owned());
            self.side_mut(resource, a).stand_alone = true;
            self.side_mut(resource, b).stand_alone = true;
            self.connected.remove(resource);
            return;
        };
        let side = self.side_mut(resource, behind);
        side.disk = Disk::Inconsistent;
        side.sync_ends = Some(now.saturating_add(RESYNC));
    }

    fn synchronized(&mut self, now: Duration, resource: &str) {
        let Some(sides) = self.sides.get(resource) else { return };
        let done: Vec<String> = sides
            .iter()
            .filter(|(_, side)| side.sync_ends.is_some_and(|end| end <= now))
            .map(|(node, _)| node.clone())
            .collect();
        for node in done {
            let source = self.peers(resource, &node).into_iter().find_map(|p| {
                self.side(resource, p).filter(|s| s.disk == Disk::UpToDate).map(|s| s.generations.clone())
            });
            if let Some(generations) = source {
                let side = self.side_mut(resource, &node);
                (side.disk, side.generations, side.sync_ends) = (Disk::UpToDate, generations, None);
            }
        }
    }

    /// Whether this node could become Primary.
    pub(super) fn may_promote(&self, resource: &str, node: &str) -> bool {
        let Some(side) = self.side(resource, node) else { return false };
        let good = |s: &Side| s.disk == Disk::UpToDate;
        let peers = self.peers(resource, node);
        let data = good(side) || peers.iter().any(|p| self.side(resource, p).is_some_and(good));
        let taken = peers.iter().any(|p| self.side(resource, p).is_some_and(|s| s.primary));
        data && (!taken || self.two_primaries.contains(resource))
    }

    pub(super) fn promote(&mut self, resource: &str, node: &str) {
        let alone = self.peers(resource, node).is_empty();
        self.next_generation += 1;
        let generation = self.next_generation;
        let side = self.side_mut(resource, node);
        if alone && !side.primary {
            side.generations.push(generation);
        }
        side.primary = true;
    }
}

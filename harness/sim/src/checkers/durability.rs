//! Invariant 2: an acknowledged change of the configuration is kept. The changes are numbered marks.
//!
//! A mark that most nodes have stored is kept whatever happens, if every quorum is a majority. With `two_node`, an
//! arbiter or `last_man_standing`, or with full or erased disks, two quorums need not have a disk in common. Then a
//! mark may be lost in one way only: apart from all that stored it, nodes that do not have it got as far with the
//! configuration, or acknowledged a later mark that is kept [CB-14.12]. Two copies are never merged. Such a loss is
//! reported as a known defect.

use cib_core::xml::Document;
use harness_node::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// `admin_epoch` and `epoch`: the version of a configuration.
pub(crate) type Epoch = (i64, i64);

pub(crate) fn epoch(node: &Node) -> Epoch {
    let (admin_epoch, epoch, _) = node.cib_version();
    (admin_epoch, epoch)
}

/// An acknowledged mark.
#[derive(Clone, Debug)]
pub(crate) struct Mark {
    pub(crate) time: Duration,
    pub(crate) epoch: Epoch,
    /// The ids of the nodes that have stored it.
    pub(crate) stored_by: Vec<u32>,
    /// Whether every later quorum has one of these nodes.
    pub(crate) in_every_quorum: bool,
}

/// A configuration that a group of nodes had.
#[derive(Clone, Debug)]
struct Seen {
    epoch: Epoch,
    group: Vec<u32>,
    marks: BTreeSet<u64>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    acknowledged: BTreeMap<u64, Mark>,
    /// For a mark, the later ones that were acknowledged without it, and without any node that has stored it.
    conflicts: BTreeMap<u64, BTreeSet<u64>>,
    seen: Vec<Seen>,
    /// The version and the group that each node had last.
    last: BTreeMap<u32, (Epoch, Vec<u32>)>,
    /// The highest version that each node had when its disk was full or erased.
    unstored: BTreeMap<u32, Epoch>,
}

impl Marks {
    /// A node with this CIB and this group has acknowledged a mark.
    pub(crate) fn acknowledged(&mut self, number: u64, mark: Mark, cib: &Document, group: &[u32]) {
        for (earlier, Mark { stored_by, .. }) in &self.acknowledged {
            if !stored_by.iter().any(|id| group.contains(id)) && !marks_in(cib).contains(earlier) {
                self.conflicts.entry(*earlier).or_default().insert(number);
            }
        }
        self.acknowledged.insert(number, mark);
    }

    /// One of so many `nodes` has lost its disk.
    pub(crate) fn erased(&mut self, id: u32, nodes: usize) {
        self.not_stored(id);
        for mark in self.acknowledged.values_mut() {
            mark.stored_by.retain(|other| *other != id);
            mark.in_every_quorum &= mark.stored_by.len() * 2 > nodes;
        }
    }

    /// The disk of a node does not have the version that the node had last.
    pub(crate) fn not_stored(&mut self, id: u32) {
        if let Some((epoch, _)) = self.last.get(&id) {
            self.unstored.entry(id).and_modify(|known| *known = (*known).max(*epoch)).or_insert(*epoch);
        }
    }

    /// Whether a node has had this version or a later one, which its disk did not keep. It may then have been in two
    /// quorums that know nothing of each other.
    pub(crate) fn has_forgotten(&self, id: u32, epoch: Epoch) -> bool {
        self.unstored.get(&id).is_some_and(|unstored| *unstored >= epoch)
    }

    /// Call this after every input to a node.
    pub(crate) fn inspect(&mut self, id: u32, node: &Node) {
        let epoch = epoch(node);
        if self.last.get(&id).is_some_and(|(known, group)| *known == epoch && group == node.group()) {
            return;
        }
        self.last.insert(id, (epoch, node.group().to_vec()));
        if self.seen.last().is_none_or(|last| last.epoch != epoch || last.group != node.group()) {
            let mut group = node.group().to_vec();
            group.extend(group.is_empty().then_some(id));
            self.seen.push(Seen { epoch, group, marks: marks_in(node.cib()) });
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.acknowledged.is_empty()
    }

    /// The marks that a member of `group` had stored before a time, and that are not in its CIB: those that are
    /// [lost](Self::lost), and those that another copy has outvoted.
    pub(crate) fn missing(&self, cib: &Document, group: &[u32], before: Duration) -> (Vec<u64>, Vec<u64>) {
        let kept = marks_in(cib);
        let missing = self.acknowledged.iter().filter(|(number, mark)| {
            mark.time < before && !kept.contains(number) && mark.stored_by.iter().any(|id| group.contains(id))
        });
        missing.map(|(number, _)| *number).partition(|number| self.lost(cib, group).contains(number))
    }

    /// The marks that a stable `group` must have, and that are not in its CIB.
    pub(crate) fn lost(&self, cib: &Document, group: &[u32]) -> Vec<u64> {
        let kept = marks_in(cib);
        let is_owed = |number: &u64, mark: &Mark| {
            let is_in = |group: &[u32]| mark.stored_by.iter().any(|id| group.contains(id));
            let outvotes =
                |seen: &Seen| seen.epoch >= mark.epoch && !seen.marks.contains(number) && !is_in(&seen.group);
            let is_replaced = self.conflicts.get(number).is_some_and(|later| !later.is_disjoint(&kept));
            mark.in_every_quorum || (is_in(group) && !is_replaced && !self.seen.iter().any(outvotes))
        };
        let lost = self.acknowledged.iter().filter(|(number, mark)| !kept.contains(number) && is_owed(number, mark));
        lost.map(|(number, _)| *number).collect()
    }
}

fn marks_in(cib: &Document) -> BTreeSet<u64> {
    let set = cib.path(cib.root(), &["configuration", "crm_config"]).and_then(|options| cib.find_id(options, "marks"));
    let pairs = set.into_iter().flat_map(|set| cib.children(set));
    pairs.filter_map(|pair| cib.id(pair)?.strip_prefix("mark-")?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(marks: &[u64]) -> Document {
        let mut cib = harness_node::empty_cib();
        let options = cib.path(cib.root(), &["configuration", "crm_config"]).unwrap();
        let set = cib.append_with(options, "cluster_property_set", &[("id", "marks")]);
        for mark in marks {
            cib.append_with(set, "nvpair", &[("id", &format!("mark-{mark}"))]);
        }
        cib
    }

    #[test]
    fn only_a_separate_quorum_may_outvote_a_mark() {
        let is_reported = |in_every_quorum, group: &[u32], epoch, has: &[u64]| {
            let mut marks = Marks::default();
            marks.acknowledged(
                7,
                Mark { time: Duration::ZERO, epoch: (0, 5), stored_by: vec![1, 2], in_every_quorum },
                &cib(&[7]),
                &[1, 2],
            );
            marks.seen.push(Seen { epoch: (0, epoch), group: group.to_vec(), marks: has.iter().copied().collect() });
            marks.lost(&harness_node::empty_cib(), &[1, 2, 3]) == [7]
        };
        assert!(!is_reported(false, &[3], 5, &[]));
        assert!(is_reported(true, &[3], 5, &[]), "a minority had no right to");
        assert!(is_reported(false, &[2, 3], 5, &[]), "one of them had stored it");
        assert!(is_reported(false, &[3], 4, &[]), "its configuration was older");
        assert!(is_reported(false, &[3], 6, &[7]), "it had the mark");
    }

    #[test]
    fn a_lower_epoch_outvotes_a_mark_only_with_a_later_one_that_is_kept() {
        let lost = |in_every_quorum, group: &[u32], had: &[u64], kept: &[u64]| {
            let mut marks = Marks::default();
            marks.acknowledged(
                7,
                Mark { time: Duration::ZERO, epoch: (0, 5), stored_by: vec![3], in_every_quorum },
                &cib(&[7]),
                &[1, 3],
            );
            let later = Mark { time: Duration::ZERO, epoch: (0, 4), stored_by: vec![1, 2], in_every_quorum: true };
            marks.acknowledged(8, later, &cib(had), group);
            marks.seen.push(Seen { epoch: (0, 4), group: vec![1], marks: [8].into() });
            marks.lost(&cib(kept), &[1, 2, 3])
        };
        assert!(lost(false, &[1, 2], &[8], &[8]).is_empty());
        assert_eq!(lost(true, &[1, 2], &[8], &[8]), [7], "most nodes had stored it");
        assert_eq!(lost(false, &[1, 2, 3], &[8], &[8]), [7], "one of them had stored it");
        assert_eq!(lost(false, &[1, 2], &[7, 8], &[8]), [7], "they had the mark");
        assert_eq!(lost(false, &[1, 2], &[8], &[7]), [8], "the majority's mark must win");
        assert_eq!(lost(false, &[1, 2], &[8], &[]), [7, 8]);
    }
}

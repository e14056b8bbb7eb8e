//! Invariant 2: an acknowledged change of the configuration is kept. The changes are numbered marks.
//!
//! A mark that most nodes have stored is kept whatever happens, if every quorum is a majority. With `two_node`, an
//! arbiter or `last_man_standing`, or with full or erased disks, two quorums need not have a disk in common. Then a
//! mark may lose in one way only: apart from all that stored it, a client has changed a copy that does not have it
//! [CB-14.13]. Two copies are never merged, so the losing one has to be in a file.

use cib_core::xml::{Document, XmlNode};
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
    /// The ids of the nodes that have stored it.
    pub(crate) stored_by: Vec<u32>,
    /// Whether every later quorum has one of these nodes.
    pub(crate) in_every_quorum: bool,
}

/// A configuration that a group of nodes had.
#[derive(Clone, Debug)]
struct Seen {
    time: Duration,
    group: Vec<u32>,
    marks: BTreeSet<u64>,
    /// A client has changed it in this group.
    is_changed: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    acknowledged: BTreeMap<u64, Mark>,
    /// For a mark, the later ones that were acknowledged without it, and without any node that has stored it.
    conflicts: BTreeMap<u64, BTreeSet<u64>>,
    seen: Vec<Seen>,
    /// The version, the group and the settings that each node had last.
    last: BTreeMap<u32, (Epoch, Vec<u32>, String)>,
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
        // The node comes back as another copy, which has taken part in none of the earlier changes.
        self.seen.iter_mut().for_each(|seen| seen.group.retain(|other| *other != id));
        for mark in self.acknowledged.values_mut() {
            mark.stored_by.retain(|other| *other != id);
            mark.in_every_quorum &= mark.stored_by.len() * 2 > nodes;
        }
    }

    /// The disk of a node does not have the version that the node had last.
    pub(crate) fn not_stored(&mut self, id: u32) {
        if let Some((epoch, ..)) = self.last.get(&id) {
            self.unstored.entry(id).and_modify(|known| *known = (*known).max(*epoch)).or_insert(*epoch);
        }
    }

    /// Whether a node has had this version or a later one, which its disk did not keep. It may then have been in two
    /// quorums that know nothing of each other.
    pub(crate) fn has_forgotten(&self, id: u32, epoch: Epoch) -> bool {
        self.unstored.get(&id).is_some_and(|unstored| *unstored >= epoch)
    }

    /// Call this after every input to a node.
    pub(crate) fn inspect(&mut self, time: Duration, id: u32, node: &Node) {
        let epoch = epoch(node);
        if self.last.get(&id).is_some_and(|(known, group, _)| *known == epoch && group == node.group()) {
            return;
        }
        let (mut group, settings) = (node.group().to_vec(), settings_in(node.cib()));
        let before = self.last.insert(id, (epoch, group.clone(), settings.clone()));
        let is_changed = before.is_some_and(|before| before.2 != settings);
        group.extend(group.is_empty().then_some(id));
        if is_changed || self.seen.last().is_none_or(|last| last.group != group) {
            self.seen.push(Seen { time, group, marks: marks_in(node.cib()), is_changed });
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
            // A change that the mark's own copy may have had does not compete with it.
            // The position gives the order, because a group can split and be changed at one instant.
            let was_merged = |at: usize| {
                let mut since = self.seen[at..].iter().take_while(|it| it.time < mark.time);
                since.any(|it| is_in(&it.group) && self.seen[at].group.iter().all(|id| it.group.contains(id)))
            };
            let outvotes = |(at, seen): (usize, &Seen)| {
                seen.is_changed && !seen.marks.contains(number) && !is_in(&seen.group) && !was_merged(at)
            };
            let is_replaced = self.conflicts.get(number).is_some_and(|later| !later.is_disjoint(&kept));
            mark.in_every_quorum || (is_in(group) && !is_replaced && !self.seen.iter().enumerate().any(outvotes))
        };
        let lost = self.acknowledged.iter().filter(|(number, mark)| !kept.contains(number) && is_owed(number, mark));
        lost.map(|(number, _)| *number).collect()
    }
}

/// What clients have configured, as text.
fn settings_in(cib: &Document) -> String {
    const OWN: [&str; 6] =
        ["last-lrm-refresh", "dc-version", "cluster-infrastructure", "cluster-name", "have-watchdog", "watchdog"];
    let all = cib.child(cib.root(), "configuration").into_iter().flat_map(|it| cib.descendants(it));
    let is_set_by_client = |&it: &XmlNode| match cib.name(it) {
        "nvpair" => cib.attr(it, "name").is_none_or(|name| !OWN.contains(&name)),
        name => !matches!(name, "node" | "instance_attributes" | "cluster_property_set"),
    };
    let texts = all.filter(is_set_by_client).flat_map(|it| cib.attrs(it).map(|(_, value)| value));
    texts.chain(cib.attr(cib.root(), "admin_epoch")).collect()
}

pub(super) fn marks_in(cib: &Document) -> BTreeSet<u64> {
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
    fn only_a_client_of_a_separate_quorum_may_outvote_a_mark() {
        let is_reported = |in_every_quorum, group: &[u32], is_changed, has: &[u64]| {
            let mut marks = Marks::default();
            marks.acknowledged(
                7,
                Mark { time: Duration::ZERO, stored_by: vec![1, 2], in_every_quorum },
                &cib(&[7]),
                &[1, 2],
            );
            marks.seen.push(Seen {
                time: Duration::ZERO,
                group: group.to_vec(),
                marks: has.iter().copied().collect(),
                is_changed,
            });
            marks.lost(&harness_node::empty_cib(), &[1, 2, 3]) == [7]
        };
        assert!(!is_reported(false, &[3], true, &[]));
        assert!(is_reported(true, &[3], true, &[]), "a minority had no right to");
        assert!(is_reported(false, &[2, 3], true, &[]), "one of them had stored it");
        assert!(is_reported(false, &[3], false, &[]), "only the cluster has written to it");
        assert!(is_reported(false, &[3], true, &[7]), "it had the mark");
    }

    #[test]
    fn a_change_outvotes_a_mark_unless_the_groups_have_merged_after_it() {
        let lost = |groups: [&[u32]; 2]| {
            let mut marks = Marks::default();
            let mark = Mark { time: Duration::from_secs(1), stored_by: vec![1], in_every_quorum: false };
            marks.acknowledged(7, mark, &cib(&[7]), &[1]);
            for group in groups.map(<[u32]>::to_vec) {
                marks.seen.push(Seen { time: Duration::ZERO, is_changed: group == [2], group, marks: [].into() });
            }
            marks.lost(&cib(&[]), &[1, 2])
        };
        assert!(lost([&[1, 2], &[2]]).is_empty());
        assert_eq!(lost([&[2], &[1, 2]]), [7]);
    }

    #[test]
    fn a_lower_epoch_outvotes_a_mark_only_with_a_later_one_that_is_kept() {
        let lost = |in_every_quorum, group: &[u32], had: &[u64], kept: &[u64]| {
            let mut marks = Marks::default();
            marks.acknowledged(
                7,
                Mark { time: Duration::ZERO, stored_by: vec![3], in_every_quorum },
                &cib(&[7]),
                &[1, 3],
            );
            let later = Mark { time: Duration::ZERO, stored_by: vec![1, 2], in_every_quorum: true };
            marks.acknowledged(8, later, &cib(had), group);
            marks.seen.push(Seen { time: Duration::ZERO, group: vec![1], marks: [8].into(), is_changed: false });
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

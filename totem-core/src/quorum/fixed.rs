//! Quorum among a fixed set of nodes.

use std::collections::{BTreeMap, BTreeSet};

use twox_hash::XxHash3_128;

use super::{Decision, History, TieBreaker};
use crate::wire::NodeId;

/// Decides which partitions of a fixed set of nodes may act. Two partitions without a common node never both may.
///
/// ```
/// use totem_core::{NodeId, Quorum, TieBreaker};
///
/// let quorum = Quorum::new([1, 2, 3, 4].map(NodeId)).tie_breaker(TieBreaker::Lowest);
/// assert!(quorum.decide([1, 2].map(NodeId)).is_quorate());
/// assert!(!quorum.decide([3, 4].map(NodeId)).is_quorate());
/// ```
///
/// A [`Member`](crate::Member) takes it with [`Config::quorum`](crate::Config::quorum()), and then decides the same.
///
/// It has no memory: each partition is judged as if the whole cluster had just split. For quorum devices, `two_node`,
/// `wait_for_all` and changing votes, use [`threshold`](super::threshold) and [`decide`](super::decide).
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Quorum {
    votes: BTreeMap<NodeId, u32>,
    tie_breaker: TieBreaker,
}

impl Quorum {
    /// One vote for each node. A partition needs more than half of all votes.
    pub fn new(nodes: impl IntoIterator<Item = NodeId>) -> Self {
        Self { votes: nodes.into_iter().map(|node| (node, 1)).collect(), tie_breaker: TieBreaker::Off }
    }

    /// Sets the votes of a node, and adds the node if it is new.
    #[must_use]
    pub fn votes(mut self, node: NodeId, votes: u32) -> Self {
        self.votes.insert(node, votes);
        self
    }

    /// Sets which partition with exactly half of the votes may act. By default none may.
    #[must_use]
    pub fn tie_breaker(self, tie_breaker: TieBreaker) -> Self {
        Self { tie_breaker, ..self }
    }

    /// Whether these nodes may act, and why. Unknown nodes and repetitions do not count.
    pub fn decide(&self, partition: impl IntoIterator<Item = NodeId>) -> Decision {
        let present = partition.into_iter().filter_map(|node| Some((node, *self.votes.get(&node)?))).collect();
        let sum = |votes: &BTreeMap<NodeId, u32>| votes.values().copied().map(u64::from).sum::<u64>();
        let ours = sum(&present);
        let others = sum(&self.votes) - ours;
        if ours > others {
            Decision::Votes
        } else if ours == others && self.wins_tie(&Vec::from_iter(present.into_keys())) {
            Decision::TieBreaker
        } else {
            Decision::Inquorate
        }
    }

    /// The nodes that were given votes.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.votes.keys().copied()
    }

    pub(crate) fn with_tie_breaker_of(self, other: &Quorum) -> Self {
        self.tie_breaker(other.tie_breaker.clone())
    }

    pub(super) fn breaks_ties_by(&self) -> &TieBreaker {
        &self.tie_breaker
    }

    pub(super) fn votes_of(&self, node: NodeId) -> u32 {
        self.votes.get(&node).copied().unwrap_or(0)
    }

    pub(super) fn total(&self) -> u32 {
        self.votes.values().copied().fold(0, u32::saturating_add)
    }

    /// Whether each partition that may act shares a node with each one that may by `other`. With tie breakers or
    /// unequal votes, the answer can be no although they do.
    pub(super) fn overlaps(&self, other: &Quorum) -> bool {
        let least = |quorum: &Quorum| {
            let total: u64 = quorum.votes.values().copied().map(u64::from).sum();
            if quorum.tie_breaker.is_on() { total.div_ceil(2) } else { total / 2 + 1 }
        };
        // Two partitions without a common node have at most these votes together.
        let nodes: BTreeSet<NodeId> = self.nodes().chain(other.nodes()).collect();
        let most: u64 = nodes.into_iter().map(|node| u64::from(self.votes_of(node).max(other.votes_of(node)))).sum();
        least(self) + least(other) > most
    }

    /// A number other than 0 that stands for the votes and the tie breaker.
    pub(super) fn digest(&self) -> u32 {
        let mut numbers = vec![self.tie_breaker.number(), self.votes.len() as u32];
        numbers.extend(self.votes.iter().flat_map(|(node, &votes)| [node.0, votes]));
        if let TieBreaker::List(nodes) = &self.tie_breaker {
            numbers.extend(nodes.iter().map(|node| node.0));
        }
        let bytes: Vec<u8> = numbers.into_iter().flat_map(u32::to_le_bytes).collect();
        (XxHash3_128::oneshot(&bytes) as u32).max(1)
    }

    fn wins_tie(&self, present: &[NodeId]) -> bool {
        let all = || self.votes.keys().copied();
        let history = History { previous: all().collect(), lowest: all().min(), highest: all().max() };
        self.tie_breaker.wins(&history, present, present)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use itertools::{Itertools, iproduct};

    #[test]
    fn rules_that_overlap_let_no_two_partitions_act() {
        let nodes = [1, 2, 3, 4].map(NodeId);
        let with = |votes: Vec<u32>| nodes.into_iter().zip(votes).fold(Quorum::new([]), |it, (n, v)| it.votes(n, v));
        let weights = nodes.map(|_| 0..3).into_iter().multi_cartesian_product().map(with);
        let rules = iproduct!(weights, [TieBreaker::Off, TieBreaker::Highest]).map(|(it, tie)| it.tie_breaker(tie));
        let side = |bits: usize| nodes.into_iter().filter(move |node| bits >> (node.0 - 1) & 1 == 1);
        let acting = |rule: &Quorum| (0..16).map(|bits| rule.decide(side(bits)).is_quorate()).collect_vec();
        let rules = rules.map(|rule| (acting(&rule), rule)).collect_vec();
        for ((old_acts, old), (new_acts, new)) in iproduct!(&rules, &rules) {
            let both_act = (0..16).any(|bits| old_acts[bits] && new_acts[15 - bits]);
            assert!(!both_act || !old.overlaps(new), "{old:?} and {new:?}");
        }
    }

    #[test]
    fn majorities_overlap_if_one_node_is_added_or_removed() {
        let of = |count| Quorum::new((1..=count).map(NodeId));
        assert!((1..20).all(|count| of(count).overlaps(&of(count + 1)) && of(count + 1).overlaps(&of(count))));
        assert!(!of(3).overlaps(&of(5)) && !of(3).overlaps(&Quorum::new([1, 2, 4].map(NodeId))));
    }
}

//! Quorum among a fixed set of nodes.

use std::collections::BTreeMap;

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

    fn wins_tie(&self, present: &[NodeId]) -> bool {
        let all = || self.votes.keys().copied();
        let history = History { previous: all().collect(), lowest: all().min(), highest: all().max() };
        self.tie_breaker.wins(&history, present, present)
    }
}

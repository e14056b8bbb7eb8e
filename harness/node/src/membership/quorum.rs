//! Whether the members keep their quorum when some of them leave.

use super::Membership;
use crate::NodeConfig;
use harness_ownership::leases::Votes;
use policy_core::coordinator::controller::NodeId;
use std::collections::BTreeSet;
use totem_core::quorum::TieBreaker;

/// What decides whether the members keep their quorum when some of them leave.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    votes: Votes,
    members: BTreeSet<NodeId>,
    needed: u32,
    /// The member with which half of the votes are a quorum.
    tie_breaker: Option<NodeId>,
}

impl Quorum {
    pub(crate) fn ends_without(&self, leaving: &BTreeSet<NodeId>) -> bool {
        let staying = &self.members - leaving;
        let tie = u64::from(self.tie_breaker.is_some_and(|node| staying.contains(&node)));
        !leaving.is_empty() && self.votes.of(&staying) + tie < self.needed.into()
    }
}

impl Membership {
    /// The present quorum, for which so many votes are `needed`. Those of the `waiting` members do not count.
    pub(crate) fn quorum(
        &self,
        config: &NodeConfig,
        votes: &Votes,
        needed: u32,
        waiting: &BTreeSet<NodeId>,
    ) -> Option<Quorum> {
        self.quorate.then(|| Quorum {
            votes: votes.clone(),
            members: &BTreeSet::from_iter(self.members.iter().copied()) - waiting,
            needed,
            tie_breaker: self.tie_breaker(config),
        })
    }

    fn tie_breaker(&self, config: &NodeConfig) -> Option<NodeId> {
        let members = self.members.iter().copied();
        let is_even = config.totem.nodes.iter().filter(|it| it.votes % 2 == 1).count() % 2 == 0;
        match config.quorum_options().filter(|_| is_even)?.tie_breaker {
            TieBreaker::Off => None,
            TieBreaker::Lowest => members.min(),
            TieBreaker::Highest => members.max(),
            TieBreaker::List(nodes) => nodes.iter().map(|node| node.0).find(|id| self.members.contains(id)),
        }
    }
}

//! Safety rule 16: no two partitions have quorum, unless the cluster is configured so.

use crate::{NodeIx, Simulation};
use std::time::Duration;
use totem_core::ring::State;

/// How long the vote of a quorum device counts without being renewed: the default of `device.timeout`.
const VOTE_LIFETIME: Duration = Duration::from_secs(10);

/// How long a node may take to count the votes again when that vote has expired. It sends a message in its ring.
const RECOUNT: Duration = Duration::from_secs(1);

impl Simulation {
    /// A node continues after a pause, during which its clock may have stopped.
    pub(crate) fn note_resumption(&mut self, at: NodeIx, clock_has_stopped: bool) {
        if let Some(oracles) = &mut self.oracles {
            let delay = if clock_has_stopped { VOTE_LIFETIME } else { RECOUNT };
            let until = oracles.stale_votes.entry(self.hosts[at].name.clone()).or_default();
            *until = (self.now + delay).max(*until);
        }
    }

    /// Whether the vote of a quorum device may have expired during a pause, and the node cannot know that yet.
    fn may_have_stale_vote(&self, at: NodeIx) -> bool {
        let until = self.oracles.as_ref().and_then(|oracles| oracles.stale_votes.get(&self.hosts[at].name));
        until.is_some_and(|until| self.now < *until)
            && self.corosync.script.scenario.quorum.iter().any(|(key, _)| key == "device.model")
    }

    pub(crate) fn judge_quorum(&mut self, at: NodeIx) {
        let is_partial = |node: &harness_node::Node| node.group().len() < self.hosts.len();
        if self.oracles.is_none() || !self.hosts[at].node().is_some_and(is_partial) || self.allows_two_quorums() {
            return;
        }
        let Some(own) = self.quorate_group(at) else { return };
        let mut others = (0..self.hosts.len()).filter(|&other| !own.contains(&self.hosts[other].config.id));
        if let Some(other) =
            others.find_map(|it| self.quorate_group(it).filter(|it| it.iter().all(|id| !own.contains(id))))
        {
            let text = format!("the partitions {own:?} and {other:?} both have quorum");
            self.check.broken(self.now, 16, text);
        }
    }

    /// Whether two nodes have separate quorums, one of them by an incomplete node list.
    pub(super) fn old_list_splits_quorum(&self, at: NodeIx, other: &str) -> bool {
        let Some((one, other)) = self.hosts[at].node().zip(self.node(other)) else { return false };
        one.status().quorate
            && other.status().quorate
            && !(self.lists_all(one) && self.lists_all(other))
            && one.group().iter().all(|id| !other.group().contains(id))
    }

    fn lists_all(&self, node: &harness_node::Node) -> bool {
        node.member().config().peers.len() == self.hosts.len()
    }

    fn allows_two_quorums(&self) -> bool {
        let script = &self.corosync.script;
        let votes = |name| script.votes.iter().find(|(node, _)| node == name).map_or(1, |(_, votes)| *votes);
        script.scenario.quorum.iter().any(|(key, value)| match &**key {
            "two_node" => value != "0",
            "expected_votes" => value.parse::<u32>().is_ok_and(|it| it < self.names().map(votes).sum()),
            _ => false,
        })
    }

    /// The members of a node's ring, if that works and has quorum by the whole node list.
    fn quorate_group(&self, at: NodeIx) -> Option<&[u32]> {
        let host = &self.hosts[at];
        let can_know = host.paused.is_none() && !self.may_have_stale_vote(at);
        let node = host.node().filter(|_| can_know && self.check.has_settled(at, self.now))?;
        let member = node.member().status();
        // The node hears of the result of a synchronisation a moment after its member.
        let works = member.ring.state == State::Operational && !member.synchronising && member.quorate;
        (works && self.lists_all(node) && node.status().quorate).then(|| node.group()).filter(|group| !group.is_empty())
    }
}

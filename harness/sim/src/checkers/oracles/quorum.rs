//! Safety rule 16: no two partitions have quorum, unless the cluster is configured so.
//!
//! As in the model of [QG-4.12], only rings count that work: all their members run, and are in that ring.

use crate::{NodeIx, Simulation};
use std::time::Duration;
use totem_core::quorum::Flags;
use totem_core::ring::State;
use totem_core::wire::NodeId;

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

    /// Whether two nodes have separate quorums, one of them by an incomplete node list, and the first cannot tell that
    /// from its own list.
    pub(super) fn old_list_splits_quorum(&self, at: NodeIx, other: &str) -> bool {
        let id = self.hosts.iter().find(|host| host.name == other).map(|host| NodeId(host.config.id));
        let Some((one, other)) = self.hosts[at].node().zip(self.node(other)) else { return false };
        one.status().quorate
            && one.member().config().peers.iter().any(|peer| Some(peer.node) == id)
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

    /// The members of a node's ring, if that works and has quorum by the whole node list. Its members tell each other
    /// how many votes they expect, so all of them must have that list.
    fn quorate_group(&self, at: NodeIx) -> Option<Vec<u32>> {
        let host = &self.hosts[at];
        let can_know = host.paused.is_none() && !self.may_have_stale_vote(at);
        let node = host.node().filter(|node| can_know && node.member().status().quorate)?;
        let (ring, ids) = node.member().status().votes?.members();
        let members = || self.hosts.iter().filter(|it| ids.iter().any(|id| id.0 == it.config.id));
        let is_in_ring = |host: &crate::Host| {
            let node = host.node().filter(|node| host.paused.is_none() && self.lists_all(node));
            node.map(|node| node.member().status()).is_some_and(|it| {
                it.ring.state == State::Operational
                    && !it.synchronising
                    && it.votes.is_some_and(|v| v.members().0 == ring)
            })
        };
        // A member that has returned the vote of the device tells the others by a message, which takes a rotation.
        let own = |host: &crate::Host| host.node()?.member().status().votes?.info(NodeId(0)).ok();
        let has_vote = members().filter_map(own).any(|info| info.flags.has(Flags::CAST_VOTE));
        let votes = members().filter_map(own).map(|info| info.votes).sum::<u32>();
        let is_recounting = own(host).is_some_and(|info| info.device_votes > 0 && votes < info.quorum && !has_vote);
        (!ids.is_empty() && members().all(is_in_ring) && !is_recounting).then(|| ids.iter().map(|id| id.0).collect())
    }
}

//! Decides when there is no node left to wait for before the first election.
//!
//! During `dc-deadtime` a node waits for a coordinator, which may still come, and which has the history of the cluster.
//! Once all configured nodes are present and none of them is coordinator, no other node can come, and the election
//! begins.

use super::{Controller, Message, NodeId, Peer, State, Timer};
use std::time::Duration;

use std::collections::BTreeSet;

/// The expected nodes, and those that have announced that they are not coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct Discovery {
    listed: BTreeSet<NodeId>,
    not_dc: BTreeSet<NodeId>,
}

impl Controller {
    /// Names all nodes of the cluster, including this one. Without this the first election always waits for
    /// `dc-deadtime`.
    pub fn set_nodes(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        self.discovery.listed = nodes.into_iter().collect();
    }

    /// Records whether a message shows that its sender is not coordinator.
    pub(super) fn note_sender_role(&mut self, from: NodeId, message: &Message) {
        let not_dc = &mut self.discovery.not_dc;
        match message {
            // Only nodes that are not coordinator send these.
            Message::Hello | Message::Noop { from_dc: false } => {
                not_dc.insert(from);
            }
            // An election is already running, so there is no need to start one early.
            Message::Vote(_) | Message::NoVote(_) => not_dc.clear(),
            other if other.of_dc().is_some() => not_dc.clear(),
            _ => {}
        }
    }

    /// Ends the search for a coordinator if all nodes are present and none is coordinator, or if this node only wants
    /// to leave.
    pub(super) fn check_discovery(&mut self, now: Duration) {
        if self.state != State::Pending || self.dc.is_some() || !self.timers.contains_key(&Timer::Dc) {
            return;
        }
        let Discovery { listed, not_dc } = &self.discovery;
        let there = |id: &NodeId| {
            *id == self.me.id && self.am_active()
                || not_dc.contains(id) && self.peers.get(*id).is_some_and(Peer::is_active)
        };
        // Without quorum its election starts nothing and fences nobody, and only a coordinator can stop what runs here.
        let alone = || self.am_active() && self.peers.active() == 1 && !self.quorate && !self.options.ignores_quorum;
        if (self.shutting_down && alone())
            || (not_dc.len() + 1 >= listed.len() && !listed.is_empty() && listed.iter().all(there))
        {
            self.discovery.not_dc.clear();
            self.timers.insert(Timer::Dc, now);
        }
    }
}

//! Decides when there is no node left to wait for before the first election.
//!
//! During `dc-deadtime` a node waits for a coordinator, which may still come, and which has the history of the cluster.
//! Once all configured nodes are present and none of them is coordinator, no other node can come, and the election
//! begins.

use super::{Message, NodeId, Peer, Peers};
use std::collections::BTreeSet;

/// More timeouts in a row than this are logged as an election loop.
const MAX_TIMEOUTS: u32 = 5;

/// The search for a coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct Discovery {
    /// The configured nodes.
    listed: BTreeSet<NodeId>,
    /// Those that have announced that they are not coordinator.
    not_dc: BTreeSet<NodeId>,
    /// How often the search has timed out since a coordinator was found.
    timeouts: u32,
}

impl Discovery {
    pub(super) fn set_nodes(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        self.listed = nodes.into_iter().collect();
    }

    /// Records whether a message shows that its sender is not coordinator.
    pub(super) fn note_message(&mut self, from: NodeId, message: &Message) {
        match message {
            // Only nodes that are not coordinator send these.
            Message::Hello | Message::Noop { from_dc: false } => {
                self.not_dc.insert(from);
            }
            // An election is already running, so there is no need to start one early.
            Message::Vote(_) | Message::NoVote(_) => self.not_dc.clear(),
            other if other.of_dc().is_some() => self.not_dc.clear(),
            _ => {}
        }
    }

    /// Whether all configured nodes are active, and none of the others is coordinator.
    pub(super) fn has_heard_all(&self, me: NodeId, peers: &Peers) -> bool {
        let is_heard =
            |&id: &NodeId| (id == me || self.not_dc.contains(&id)) && peers.get(id).is_some_and(Peer::is_active);
        self.not_dc.len() + 1 >= self.listed.len() && !self.listed.is_empty() && self.listed.iter().all(is_heard)
    }

    /// The search ends early. The announcements say nothing about the time after the election that follows.
    pub(super) fn end_early(&mut self) {
        self.not_dc.clear();
    }

    /// The search has timed out. Returns whether that has happened so often that it should be logged.
    pub(super) fn note_timeout(&mut self) -> bool {
        debug_assert!(self.timeouts <= MAX_TIMEOUTS);
        self.timeouts = (self.timeouts + 1) % (MAX_TIMEOUTS + 1);
        self.timeouts == 0
    }

    /// This node has joined a coordinator, which may be itself.
    pub(super) fn found(&mut self) {
        self.timeouts = 0;
    }
}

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
pub(super) struct RollCall {
    listed: BTreeSet<NodeId>,
    free: BTreeSet<NodeId>,
}

impl Controller {
    /// Names all nodes of the cluster, including this one. Without this the first election always waits for
    /// `dc-deadtime`.
    pub fn set_nodes(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        self.roll_call.listed = nodes.into_iter().collect();
    }

    /// Records whether a message shows that its sender is not coordinator.
    pub(super) fn note_part(&mut self, from: NodeId, message: &Message) {
        let free = &mut self.roll_call.free;
        match message {
            // Only nodes that are not coordinator send these.
            Message::Hello | Message::Noop { from_dc: false } => {
                free.insert(from);
            }
            // An election is already running, so there is no need to start one early.
            Message::Vote(_) | Message::NoVote(_) => free.clear(),
            other if other.of_dc().is_some() => free.clear(),
            _ => {}
        }
    }

    /// Ends the search for a coordinator if all nodes are present and none is coordinator, or if this node only wants
    /// to leave.
    pub(super) fn call_roll(&mut self, now: Duration) {
        if self.state != State::Pending || self.dc.is_some() || !self.timers.contains_key(&Timer::Dc) {
            return;
        }
        let RollCall { listed, free } = &self.roll_call;
        let there = |id: &NodeId| {
            *id == self.me.id && self.am_active()
                || free.contains(id) && self.peers.get(*id).is_some_and(Peer::is_active)
        };
        // Without quorum its election starts nothing and fences nobody, and only a coordinator can stop what runs here.
        let alone = || self.am_active() && self.peers.active() == 1 && !self.quorate && !self.options.ignores_quorum;
        if (self.shutting_down && alone())
            || (free.len() + 1 >= listed.len() && !listed.is_empty() && listed.iter().all(there))
        {
            self.roll_call.free.clear();
            self.timers.insert(Timer::Dc, now);
        }
    }
}

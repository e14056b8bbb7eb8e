//! What a node remembers of joins for the time when it leads one ([CT-4.5]).

use super::NodeId;
use std::collections::BTreeSet;

/// The part of the join that outlasts the coordinator's role.
#[derive(Clone, Debug, Default)]
pub(super) struct JoinRounds {
    /// The number of the last round. If a number were used again, a late request or confirmation would count for the
    /// new round.
    number: u32,
    /// Nodes whose CIB could not be distributed. That holds until they leave, whoever coordinates meanwhile.
    failed_sync: BTreeSet<NodeId>,
    /// The nodes that have acted as coordinator since they came. A node learns that while it follows them.
    led: BTreeSet<NodeId>,
}

impl JoinRounds {
    /// The new number invalidates the requests and confirmations that are still in flight.
    pub(super) fn begin(&mut self) {
        self.number += 1;
    }

    pub(super) fn number(&self) -> u32 {
        self.number
    }

    pub(super) fn note_failed_sync(&mut self, holder: NodeId) {
        self.failed_sync.insert(holder);
    }

    pub(super) fn has_failed_sync(&self, node: NodeId) -> bool {
        self.failed_sync.contains(&node)
    }

    pub(super) fn note_leader(&mut self, node: NodeId) {
        self.led.insert(node);
    }

    pub(super) fn has_led(&self, node: NodeId) -> bool {
        self.led.contains(&node)
    }

    /// A node has left.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.failed_sync.remove(&node);
        self.led.remove(&node);
    }
}

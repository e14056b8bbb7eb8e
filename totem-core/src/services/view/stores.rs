//! What the members have reported about their disks in one view. [SV-10.6]

use crate::services::Position;
use crate::wire::NodeId;
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet};

/// Reports of earlier views do not count: a snapshot may have replaced the files that they describe.
#[derive(Default)]
pub(in crate::services) struct Stores {
    /// The durable position of each member. It never decreases.
    positions: BTreeMap<NodeId, Position>,
    /// The position that this member has last announced in the total order, and whether that message is in flight.
    announced: Position,
    is_announcing: bool,
    /// This member has sent the extension `Durable`.
    has_sent_durable: bool,
    /// The members whose extension `Durable` was delivered.
    durable: BTreeSet<NodeId>,
}

impl Stores {
    pub(in crate::services) fn note(&mut self, node: NodeId, at: Position) {
        let known = self.positions.entry(node).or_default();
        // Direct reports bypass the total order, and may arrive out of order.
        *known = at.max(*known);
    }

    /// A member's durable position; `None` until it has stored this view.
    pub(in crate::services) fn position_of(&self, node: &NodeId) -> Option<Position> {
        self.positions.get(node).copied()
    }

    /// The last position that a majority of these voters has on disk.
    pub(in crate::services) fn majority_position(&self, voters: &BTreeSet<NodeId>) -> Option<Position> {
        let mut stored: SmallVec<Position, 8> = voters.iter().filter_map(|node| self.position_of(node)).collect();
        stored.sort_unstable();
        stored.iter().nth_back(voters.len() / 2).copied()
    }

    /// Returns whether to announce this member's durable position: it is new, and no announcement is in flight.
    pub(in crate::services) fn announce(&mut self, at: Position) -> bool {
        let is_due = at > self.announced && !self.is_announcing;
        if is_due {
            (self.announced, self.is_announcing) = (at, true);
        }
        is_due
    }

    /// This member's announcement was delivered.
    pub(in crate::services) fn end_announcement(&mut self) {
        self.is_announcing = false;
    }

    /// Returns true the first time, when this member has to say that it has stored the activation of this view.
    pub(in crate::services) fn announce_durable(&mut self) -> bool {
        !std::mem::replace(&mut self.has_sent_durable, true)
    }

    /// A member has stored the activation of this view. Returns all that have.
    pub(in crate::services) fn note_durable(&mut self, node: NodeId) -> &BTreeSet<NodeId> {
        self.durable.insert(node);
        &self.durable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_voters_count_and_a_late_report_takes_nothing_back() {
        let (mut stores, voters) = (Stores::default(), [1, 2, 3].map(NodeId).into());
        let mut note = |node, number| {
            stores.note(NodeId(node), Position { ring: 4, number });
            stores.majority_position(&voters).map(|at| at.number)
        };
        assert_eq!(
            [note(1, 9), note(4, 9), note(2, 5), note(2, 3), note(3, 7)],
            [None, None, Some(5), Some(5), Some(7)]
        );
    }
}

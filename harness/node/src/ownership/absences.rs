//! Shows that nodes which were down when this one lost quorum have been in no quorum since ([OW-5.4]).
//!
//! Such a quorum would have had one of the present members, and not this node. So each member tells the last ring in
//! which it had quorum without each other node.

use crate::context::Context;
use policy_core::coordinator::controller::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// For each node, a ring sequence after which this node has had no quorum without it.
pub(crate) type Missed = BTreeMap<NodeId, u64>;

/// What a node stores when it has shut down.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct History {
    /// The stored ring sequence. Each later process stores a higher one before it joins a ring.
    stored_sequence: u64,
    missed: Missed,
}

/// What this node knows of the quorums that it and the members have been in.
#[derive(Clone, Debug, Default)]
pub(crate) struct Absences {
    history: History,
    /// The last ring in which this node had quorum.
    last_quorum: u64,
    /// The nodes that were down when this node was last an in-sync replica, and the ring of that time.
    down: (BTreeSet<NodeId>, u64),
    /// What the members have told of this node since they joined.
    reports: BTreeMap<NodeId, u64>,
}

impl Absences {
    /// The `history` counts only if no process has run since it was stored.
    pub(crate) fn new(history: History, stored_sequence: u64) -> Self {
        let missed = if history.stored_sequence == stored_sequence { history.missed } else { Missed::new() };
        Absences { history: History { stored_sequence, missed }, ..Absences::default() }
    }

    pub(crate) fn history(&self) -> &History {
        &self.history
    }

    pub(crate) fn missed(&self) -> Missed {
        self.history.missed.clone()
    }

    pub(crate) fn note_stored_sequence(&mut self, sequence: u64) {
        self.history.stored_sequence = sequence;
    }

    /// The ring has decided on quorum.
    pub(crate) fn handle_quorum(&mut self, cx: &Context<'_>) {
        let has_quorum = cx.is_quorate() && !cx.membership.is_changing();
        let Some(sequence) = cx.membership.sequence().filter(|_| has_quorum) else { return };
        self.last_quorum = sequence;
        self.down.0.retain(|node| !cx.members().contains(node));
        for &node in cx.names().keys().filter(|&&node| node != cx.config.id) {
            let missed = self.history.missed.entry(node).or_insert(sequence);
            if !cx.members().contains(&node) {
                *missed = sequence;
            }
        }
    }

    /// This node is no in-sync replica any more. It knew that these nodes were down.
    pub(super) fn handle_resignation(&mut self, down: BTreeSet<NodeId>) {
        self.down = (down, self.last_quorum);
    }

    pub(crate) fn handle_departures(&mut self, left: &[NodeId]) {
        self.reports.retain(|member, _| !left.contains(member));
    }

    /// A member has introduced itself.
    pub(crate) fn handle_report(&mut self, cx: &Context<'_>, from: NodeId, missed: &Missed) {
        self.reports.insert(from, missed.get(&cx.config.id).copied().unwrap_or(u64::MAX));
    }

    /// Whether the members prove that a node is still down.
    pub(super) fn is_still_down(&self, cx: &Context<'_>, node: NodeId) -> bool {
        let (down, ring) = &self.down;
        let witnesses = self.reports.iter().filter(|(_, missed)| *missed <= ring).map(|(member, _)| *member);
        down.contains(&node) && cx.config.are_in_every_quorum(&witnesses.chain([cx.config.id]).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_node_is_still_down_only_if_a_quorum_of_members_has_had_no_later_one() {
        let node = Fixture::new(3, "").with_group(&[1, 2]);
        for (missed, is_proved) in [(Missed::new(), false), ([(1, 12)].into(), false), ([(1, 8)].into(), true)] {
            let mut absences = Absences { last_quorum: 8, ..Absences::default() };
            absences.handle_resignation([3].into());
            assert!(!absences.is_still_down(&node.at(0), 3));
            absences.handle_report(&node.at(0), 2, &missed);
            assert_eq!(absences.is_still_down(&node.at(0), 3), is_proved, "{missed:?}");
        }
    }

    #[test]
    fn a_history_is_void_once_another_process_has_stored_a_ring() {
        let history = History { stored_sequence: 100, missed: [(1, 8)].into() };
        assert_eq!([100, 200].map(|stored| Absences::new(history.clone(), stored).missed().len()), [1, 0]);
    }
}

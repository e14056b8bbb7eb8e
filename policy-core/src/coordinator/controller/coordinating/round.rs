//! The coordinator's side of the join ([CT-4.3] to [CT-4.8]). The phase of each node is in its [`Peer`].
//!
//! [`Peer`]: crate::coordinator::controller::Peer

use crate::coordinator::controller::{CallId, Generation, NodeId};

/// Which view the offers cover, and which CIB all nodes get.
#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    /// Membership sequence when the last offer was made.
    offered_at: u64,
    /// Highest sequence the join check has seen.
    checked_at: u64,
    /// The newest CIB among the accepted nodes, and its holder.
    best: Option<(Generation, NodeId)>,
    /// Whether the coordinator's copy is that one.
    consistent: bool,
    /// The distribution that is in flight. It may be of an earlier round.
    syncing: Option<CallId>,
}

impl Round {
    /// All nodes join again, so nothing is known of their copies.
    pub(crate) fn restart(&mut self) {
        self.best = None;
        self.consistent = false;
    }

    pub(crate) fn note_offer(&mut self, sequence: u64) {
        self.offered_at = sequence;
    }

    /// Whether the last offer was made in this view.
    pub(crate) fn covers(&self, sequence: u64) -> bool {
        self.offered_at == sequence
    }

    /// The offers do not cover this view. Returns whether to make more: not if a later view was seen already.
    pub(crate) fn note_uncovered(&mut self, sequence: u64) -> bool {
        debug_assert!(!self.covers(sequence));
        self.checked_at = self.checked_at.max(sequence);
        self.checked_at == sequence
    }

    /// An accepted node has this CIB. On a tie the coordinator, `me`, keeps its own copy.
    pub(crate) fn note_copy(&mut self, generation: Generation, holder: NodeId, me: NodeId) {
        if self.best.is_none_or(|(best, _)| best < generation || (best == generation && holder == me)) {
            self.best = Some((generation, holder));
        }
    }

    /// The node with the newest CIB, if any has reported one.
    pub(crate) fn holder(&self) -> Option<NodeId> {
        self.best.map(|(_, holder)| holder)
    }

    /// Chooses the node whose CIB is distributed. Unless that is the coordinator, its copy is outdated until then.
    pub(crate) fn choose_holder(&mut self, me: NodeId) -> NodeId {
        let holder = self.holder().unwrap_or(me);
        self.consistent = holder == me;
        holder
    }

    pub(crate) fn begin_sync(&mut self, call: CallId) {
        debug_assert!(self.syncing < Some(call), "the answer to an earlier distribution would count for this one");
        self.syncing = Some(call);
    }

    /// A distribution has ended. Returns whether it is the last that was begun.
    pub(crate) fn end_sync(&mut self, call: CallId) -> bool {
        self.syncing.take_if(|last| *last == call).is_some()
    }

    pub(crate) fn is_syncing(&self) -> bool {
        self.syncing.is_some()
    }

    /// The coordinator has the newest CIB.
    pub(crate) fn note_consistent(&mut self) {
        debug_assert!(!self.is_syncing(), "the CIB is about to be replaced");
        self.consistent = true;
    }

    pub(crate) fn is_consistent(&self) -> bool {
        self.consistent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_copy_is_chosen_and_on_a_tie_the_own() {
        let at = |epoch| Generation { admin_epoch: 0, epoch, num_updates: 0 };
        let mut round = Round::default();
        [2, 1, 3].into_iter().for_each(|holder| round.note_copy(at(5), holder, 1));
        assert_eq!((round.choose_holder(1), round.is_consistent()), (1, true));
        round.note_copy(at(6), 4, 1);
        assert_eq!((round.choose_holder(1), round.is_consistent()), (4, false));
    }
}

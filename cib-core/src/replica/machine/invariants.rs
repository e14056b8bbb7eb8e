//! What holds whenever the outputs are drained, whatever messages have arrived.

use super::Replica;
use crate::replica::Phase;

impl Replica {
    pub(super) fn assert_invariants(&self) {
        debug_assert!(!self.unsaved && self.replies.is_empty(), "a write or a reply was left behind");
        debug_assert!(self.offers.len() <= self.peers.len(), "an offer of a non-member counts");
        debug_assert!(self.waiting.len().max(self.postponed.len()) <= self.config.max_waiting, "a queue is too long");
        if let Phase::Fetching(from) = self.phase {
            let is_chosen =
                self.choice.as_ref().is_some_and(|choice| from == choice.owner || from == choice.status_owner);
            debug_assert!(is_chosen, "the awaited copy is not the chosen one");
            debug_assert_eq!(self.offers.len(), self.peers.len(), "a copy was chosen without every offer");
        }
    }
}

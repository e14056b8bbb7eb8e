//! What holds between two inputs, whatever datagrams have arrived.

use super::{Ring, State};

impl Ring {
    pub(super) fn assert_invariants(&self) {
        debug_assert!(self.fresh.is_empty(), "messages were numbered in a token visit, and not sent");
        debug_assert!(self.ring.seq <= self.ring_seq_max, "the next ring might reuse a sequence");
        debug_assert!(self.unfinished.is_none() || self.old_saved, "a ring could be installed twice");
        match self.state {
            State::Stopped => {}
            State::Gather | State::Commit => {
                debug_assert!(self.discard_tokens, "tokens of a ring that was left are accepted");
                debug_assert!(!self.originated_token, "the next ring would get no token");
            }
            State::Recovery => debug_assert!(self.old_saved, "recovery does not know the old ring"),
            State::Operational => {
                debug_assert!(!self.old_saved && self.old_ring == self.ring, "the ring in use is not installed");
            }
        }
    }
}

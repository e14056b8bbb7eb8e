//! Judges what a node concludes from [`ARBITER_KEPT_VOTE`] by the quorums that have existed [QG-4.11].

use super::world::Nodes;
use totem_core::config::Value;
use totem_core::quorum::{ARBITER_KEPT_VOTE, Output};

/// A node's wait for lost nodes, which goes on through each ring that has kept the vote.
#[derive(Clone, Default)]
pub(super) struct Wait {
    /// The working rings that have had quorum since it began. Each has the bit whose number is its [`Nodes`].
    quorums: u16,
    /// The last value of the key.
    kept: u64,
    /// The sequence of the last ring that was decided, and whether that has quorum.
    decision: (u64, bool),
    /// Whether a node has joined since then.
    pub(super) has_join: bool,
}

impl Wait {
    pub(super) fn handle_output(&mut self, output: &Output) {
        let begins_anew = match *output {
            Output::Key(ARBITER_KEPT_VOTE, Value::U64(sequence)) => {
                self.kept = sequence;
                sequence == 0
            }
            Output::Decided { quorate, ring, .. } => {
                let (last, had_quorum) = std::mem::replace(&mut self.decision, (ring.seq, quorate));
                std::mem::take(&mut self.has_join) || !had_quorum || (last != ring.seq && self.kept != ring.seq)
            }
            _ => false,
        };
        if begins_anew {
            self.quorums = 0;
        }
    }

    pub(super) fn note_quorum(&mut self, ring: Nodes) {
        self.quorums |= 1 << ring;
    }

    /// Whether the ring with this sequence has quorum, and has kept the vote.
    pub(super) fn is_kept_in(&self, sequence: u64) -> bool {
        self.kept == sequence && self.decision == (sequence, true)
    }

    pub(super) fn has_missed_quorum_apart_from(&self, members: Nodes) -> bool {
        (0..u16::BITS as Nodes).any(|ring| self.quorums >> ring & 1 == 1 && ring & members == 0)
    }
}

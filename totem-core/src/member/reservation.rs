//! Reserved ring sequence numbers.
//!
//! A member enters a ring only when its sequence number is durable, so that it never reuses one ([TM-8.3]). Reserving a
//! range in advance keeps the disk out of membership changes.

use super::{Member, Output};
use std::collections::VecDeque;

/// How many ring sequence numbers are [reserved](Member::reserve_sequences) at a time.
pub const RESERVED_SEQUENCES: u64 = 256;
/// The most datagrams that wait for the disk. Beyond that the oldest are dropped, as on a busy network.
const HELD: usize = 1024;

impl Member {
    /// Promises that the driver stores each [`Output::PersistRingSequence`], and passes it to the next start. Ring
    /// sequences then rise in steps of four, as Corosync's do. Otherwise they contain a hash, which keeps a member that
    /// has lost its sequence from being mistaken for its former self. Call it before the first input.
    pub fn rely_on_storage(&mut self) {
        self.ring.set_salt(None);
    }

    /// Reserves ring sequence numbers in advance, so that the driver need not wait for its disk.
    /// [`Output::PersistRingSequence`] then comes only when the reservation runs low, and is answered with
    /// [`handle_stored`](Self::handle_stored). Datagrams that depend on it are held until then.
    ///
    /// `stored` is on disk, and `used` is the highest sequence that the member may have used. A second call changes
    /// nothing. This includes [`rely_on_storage`](Self::rely_on_storage).
    pub fn reserve_sequences(&mut self, used: u64, stored: u64) {
        self.rely_on_storage();
        if self.reservation.is_none() {
            self.reservation = Some(Reservation::new(stored));
            self.outputs.push_front(Output::PersistRingSequence(used));
        }
    }

    /// Whether ring sequence numbers are [reserved](Self::reserve_sequences) in advance.
    pub fn reserves_sequences(&self) -> bool {
        self.reservation.is_some()
    }

    /// Reports that a ring sequence number is durable. Needed only if they are [reserved](Self::reserve_sequences).
    pub fn handle_stored(&mut self, sequence: u64) {
        if let Some(reservation) = &mut self.reservation {
            reservation.note_stored(sequence);
        }
    }
}

/// The durable and the requested end of the reserved range, and the datagrams that wait for it.
#[derive(Clone)]
pub(super) struct Reservation {
    stored: u64,
    asked: u64,
    /// The sequence of a ring that cannot be entered yet.
    wanted: Option<u64>,
    held: VecDeque<Output>,
}

impl Reservation {
    fn new(stored: u64) -> Self {
        Reservation { stored, asked: stored, wanted: None, held: VecDeque::new() }
    }

    /// The next of the member's outputs that the driver is to see.
    pub(super) fn poll(&mut self, outputs: &mut VecDeque<Output>) -> Option<Output> {
        // Held datagrams go first, so that a token does not overtake the messages before it.
        if self.wanted.is_none() && !self.held.is_empty() {
            return self.held.pop_front();
        }
        loop {
            match *outputs.front()? {
                Output::PersistRingSequence(sequence) => {
                    outputs.pop_front();
                    if let Some(asked) = self.enter(sequence) {
                        return Some(Output::PersistRingSequence(asked));
                    }
                }
                Output::Transmit { .. } if self.wanted.is_some() => self.hold(outputs.pop_front()?),
                _ => return outputs.pop_front(),
            }
        }
    }

    /// The member enters a ring of this sequence. Returns the one that must be stored, if it is time for more.
    fn enter(&mut self, sequence: u64) -> Option<u64> {
        // Compare with what is durable, not with what was requested. After a crash the member restarts from the stored
        // number, and could reuse a ring id that others have already seen.
        if sequence > self.stored {
            self.wanted = Some(sequence);
        }
        (sequence.saturating_add(RESERVED_SEQUENCES / 2) > self.asked).then(|| {
            self.asked = sequence.saturating_add(RESERVED_SEQUENCES);
            self.asked
        })
    }

    /// Keeps a datagram until the sequence is stored.
    fn hold(&mut self, datagram: Output) {
        self.held.push_back(datagram);
        if self.held.len() > HELD {
            self.held.pop_front();
        }
    }

    fn note_stored(&mut self, sequence: u64) {
        self.stored = self.stored.max(sequence);
        self.wanted.take_if(|wanted| *wanted <= self.stored);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::LinkIx;
    use Output::PersistRingSequence as Store;

    fn datagram(content: &'static str) -> Output {
        Output::Transmit { link: LinkIx(0), to: ([10, 0, 0, 2], 5405).into(), datagram: content.into() }
    }

    fn seen<const N: usize>(reservation: &mut Reservation, outputs: [Output; N]) -> Vec<Output> {
        let mut outputs = VecDeque::from(outputs);
        std::iter::from_fn(|| reservation.poll(&mut outputs)).collect()
    }

    #[test]
    fn a_ring_is_entered_when_its_sequence_is_stored() {
        let mut reservation = Reservation::new(10);
        assert_eq!(seen(&mut reservation, [Store(10), Store(14), datagram("a")]), [Store(266)], "14 is not stored yet");
        reservation.note_stored(266);
        assert_eq!(seen(&mut reservation, [datagram("b"), Store(138)]), [datagram("a"), datagram("b")]);
        assert_eq!(seen(&mut reservation, [Store(142), datagram("c")]), [Store(398), datagram("c")], "142 is reserved");
    }
}

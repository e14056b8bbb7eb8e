//! Ring sequences that are stored in advance.
//!
//! A member enters a ring only when its sequence is on disk, so that it never enters another ring with the same one
//! ([TM-8.3]). With some of them in stock, that waits for no disk.

use super::{Member, Output};
use std::collections::VecDeque;

/// How far the stored ring sequence is ahead of the ring's own, for a member that [keeps a stock](Member::keep_stock).
pub const STOCK: u64 = 256;
/// The most datagrams that wait for the disk. Beyond that the oldest are dropped, as on a busy network.
const HELD: usize = 1024;

impl Member {
    /// From here on the driver does not wait for its disk. [`Output::PersistRingSequence`] comes only when it is time
    /// for more sequences, and is answered with [`handle_stored`](Self::handle_stored). Datagrams that rely on it come
    /// after that.
    ///
    /// `stored` is on disk, and `used` is the highest sequence that the member may have used. A second call changes
    /// nothing.
    pub fn keep_stock(&mut self, used: u64, stored: u64) {
        if self.stock.is_none() {
            self.stock = Some(Stock::new(stored));
            self.outputs.push_front(Output::PersistRingSequence(used));
        }
    }

    /// Whether [`keep_stock`](Self::keep_stock) was called.
    pub fn keeps_stock(&self) -> bool {
        self.stock.is_some()
    }

    /// A ring sequence is on disk. Only a member that [keeps a stock](Self::keep_stock) has to be told.
    pub fn handle_stored(&mut self, sequence: u64) {
        if let Some(stock) = &mut self.stock {
            stock.note_stored(sequence);
        }
    }
}

/// What is on disk, what was asked for, and what waits for it.
pub(super) struct Stock {
    stored: u64,
    asked: u64,
    /// The sequence of a ring that cannot be entered yet.
    wanted: Option<u64>,
    held: VecDeque<Output>,
}

impl Stock {
    fn new(stored: u64) -> Self {
        Stock { stored, asked: stored, wanted: None, held: VecDeque::new() }
    }

    /// The next of the member's outputs that the driver is to see.
    pub(super) fn poll(&mut self, outputs: &mut VecDeque<Output>) -> Option<Output> {
        if self.wanted.is_none() && !self.held.is_empty() {
            return self.held.pop_front();
        }
        std::iter::from_fn(|| outputs.pop_front()).find_map(|output| match output {
            Output::PersistRingSequence(sequence) => self.enter(sequence).map(Output::PersistRingSequence),
            Output::Transmit { .. } => self.pass(output),
            other => Some(other),
        })
    }

    /// The member enters a ring of this sequence. Returns the one that must be stored, if it is time for more.
    fn enter(&mut self, sequence: u64) -> Option<u64> {
        if sequence > self.stored {
            self.wanted = Some(sequence);
        }
        (sequence.saturating_add(STOCK / 2) > self.asked).then(|| {
            self.asked = sequence.saturating_add(STOCK);
            self.asked
        })
    }

    /// Returns the datagram if it may leave now. Otherwise it waits for the disk.
    fn pass(&mut self, datagram: Output) -> Option<Output> {
        if self.wanted.is_none() {
            return Some(datagram);
        }
        self.held.push_back(datagram);
        if self.held.len() > HELD {
            self.held.pop_front();
        }
        None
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

    fn seen<const N: usize>(stock: &mut Stock, outputs: [Output; N]) -> Vec<Output> {
        let mut outputs = VecDeque::from(outputs);
        std::iter::from_fn(|| stock.poll(&mut outputs)).collect()
    }

    #[test]
    fn a_ring_is_entered_when_its_sequence_is_stored() {
        let mut stock = Stock::new(10);
        assert_eq!(seen(&mut stock, [Store(10), Store(14), datagram("a")]), [Store(266)], "14 is not stored yet");
        stock.note_stored(266);
        assert_eq!(seen(&mut stock, [datagram("b"), Store(138)]), [datagram("a"), datagram("b")]);
        assert_eq!(seen(&mut stock, [Store(142), datagram("c")]), [Store(398), datagram("c")], "142 is in stock");
    }
}

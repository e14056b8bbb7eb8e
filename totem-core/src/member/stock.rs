//! The stored number of the ring.

use super::{Member, Output};
use std::collections::VecDeque;

/// How far the stored number of the ring is ahead of the ring's own.
pub const STOCK: u64 = 256;
/// The most datagrams that wait for the disk. Beyond that the oldest are dropped, as on a busy network.
const HELD: usize = 1024;

/// Numbers of rings that are stored in advance, for a driver that reports when they are. A node enters a ring only when its number is on disk, so that it never enters
/// another ring of the same number ([TM-8.3]). With some numbers in stock, that waits for no disk.
#[derive(Clone, Debug)]
pub struct Stock<T> {
    stored: u64,
    asked: u64,
    /// The number of a ring that cannot be entered yet.
    wanted: Option<u64>,
    held: VecDeque<T>,
}

impl<T> Stock<T> {
    /// This number is on disk.
    pub fn new(stored: u64) -> Self {
        Stock { stored, asked: stored, wanted: None, held: VecDeque::new() }
    }

    /// The member enters a ring of this number. Returns the number that must be stored, if it is time for more.
    pub fn enter(&mut self, number: u64) -> Option<u64> {
        if number > self.stored {
            self.wanted = Some(number);
        }
        (number.saturating_add(STOCK / 2) > self.asked).then(|| {
            self.asked = number.saturating_add(STOCK);
            self.asked
        })
    }

    /// Returns the datagram if it may leave now. Otherwise it waits for the disk.
    pub fn pass(&mut self, datagram: T) -> Option<T> {
        if self.wanted.is_none() {
            return Some(datagram);
        }
        self.held.push_back(datagram);
        if self.held.len() > HELD {
            self.held.pop_front();
        }
        None
    }

    /// A number is on disk. Returns the datagrams that waited for it.
    pub fn handle_stored(&mut self, number: u64) -> VecDeque<T> {
        self.note_stored(number);
        if self.wanted.is_none() { std::mem::take(&mut self.held) } else { VecDeque::new() }
    }

    /// The same for a driver that [polls](Stock::poll), which gives it those datagrams next.
    pub fn note_stored(&mut self, number: u64) {
        self.stored = self.stored.max(number);
        self.wanted.take_if(|wanted| *wanted <= self.stored);
    }
}

impl Stock<Output> {
    /// The member's next output, for a driver that does not wait for its disk. [`Output::PersistRingSequence`] comes only when it is time for more numbers, and is
    /// answered with [`note_stored`](Self::note_stored). Datagrams that rely on it come after that.
    pub fn poll(&mut self, member: &mut Member) -> Option<Output> {
        if self.wanted.is_none() && !self.held.is_empty() {
            return self.held.pop_front();
        }
        std::iter::from_fn(|| member.poll_output()).find_map(|output| match output {
            Output::PersistRingSequence(number) => self.enter(number).map(Output::PersistRingSequence),
            Output::Transmit { .. } => self.pass(output),
            other => Some(other),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_is_entered_when_its_number_is_stored() {
        let mut stock = Stock::new(10);
        assert_eq!(stock.enter(10), Some(266));
        assert_eq!(stock.enter(14), None);
        assert_eq!(stock.pass('a'), None, "nothing is stored yet");
        assert_eq!(stock.handle_stored(266), ['a']);
        assert_eq!(stock.pass('b'), Some('b'));
        assert_eq!(stock.enter(138), None);
        assert_eq!(stock.enter(142), Some(398));
        assert_eq!(stock.pass('c'), Some('c'), "142 is in stock");
    }
}

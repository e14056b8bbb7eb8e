//! The log of recent changes, from which briefly absent members catch up without a snapshot.

use super::replica::History;
use bytes::Bytes;
use std::collections::VecDeque;

/// Changes back to back in one buffer, so that remembering one allocates nothing and keeps no message.
#[derive(Default)]
pub(super) struct Recent {
    /// The history before each change, and where it begins among all bytes that were ever added.
    changes: VecDeque<(History, u64)>,
    bytes: VecDeque<u8>,
    /// Where these bytes end.
    end: u64,
}

impl Recent {
    /// Adds a change, and forgets the oldest ones until all are `capacity` bytes at most.
    pub(super) fn push(&mut self, before: History, change: &[u8], capacity: usize) {
        let Some(left) = capacity.checked_sub(change.len()) else { return *self = Self::default() };
        while self.changes.front().is_some_and(|(_, begin)| self.end - begin > left as u64) {
            self.changes.pop_front();
        }
        let kept = self.changes.front().map_or(0, |(_, begin)| (self.end - begin) as usize);
        self.bytes.drain(..self.bytes.len() - kept);
        if kept + change.len() > self.bytes.capacity() {
            self.bytes.reserve_exact((kept + change.len()).saturating_mul(2).min(capacity) - kept);
        }
        self.bytes.extend(change);
        self.changes.push_back((before, self.end));
        self.end += change.len() as u64;
        debug_assert!(self.bytes.len() <= capacity, "the log of recent changes exceeds its limit");
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Which of the changes came after this place.
    pub(super) fn find(&self, place: History) -> Option<usize> {
        let index = usize::try_from(place.at.number.checked_sub(self.before(0)?.at.number)?).ok()?;
        (self.before(index)? == place).then_some(index)
    }

    /// The history before a change.
    pub(super) fn before(&self, index: usize) -> Option<History> {
        Some(self.changes.get(index)?.0)
    }

    /// The bytes of a change and all later ones.
    pub(super) fn bytes_from(&self, index: usize) -> u64 {
        self.changes.get(index).map_or(0, |(_, begin)| self.end - begin)
    }

    /// The layout of a change; empty behind the last.
    pub(super) fn change(&self, index: usize) -> Bytes {
        let [from, to] = [index, index + 1].map(|index| self.bytes.len() - self.bytes_from(index) as usize);
        let (front, back) = self.bytes.as_slices();
        let split = front.len();
        [&front[from.min(split)..to.min(split)], &back[from.max(split) - split..to.max(split) - split]].concat().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::Position;

    #[test]
    fn the_last_changes_that_fit_are_remembered_whole() {
        const CAPACITY: usize = 100;
        let place = |number| History { at: Position { ring: 1, number }, chain: number.into() };
        let (mut recent, mut expected) = (Recent::default(), VecDeque::new());
        for number in 0..500 {
            let change: Vec<u8> =
                (0..1 + number * 37 % if number % 50 == 7 { 150 } else { 40 }).map(|n| (n + number) as u8).collect();
            recent.push(place(number), &change, CAPACITY);
            expected.push_back((number, change));
            while expected.iter().map(|(_, change)| change.len()).sum::<usize>() > CAPACITY {
                expected.pop_front();
            }
            assert!(recent.len() == expected.len() && recent.bytes.capacity() <= CAPACITY);
            for (index, (number, change)) in expected.iter().enumerate() {
                assert_eq!((recent.find(place(*number)), &recent.change(index)[..]), (Some(index), &change[..]));
            }
            assert_eq!(recent.find(History { chain: u128::MAX, ..place(number) }), None);
        }
    }
}

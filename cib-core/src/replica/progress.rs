//! Records the requests of each member that a copy contains, so that a request that is sent twice is applied once.

use std::collections::{BTreeMap, BTreeSet};

use super::MemberId;

/// How many requests of one member may be missing at a time; older ones count as applied.
const MAX_MISSING: usize = 4096;

/// For each member, the numbers of its requests that were applied. The upper half of a number is the member's
/// incarnation; within one, numbers grow by one.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    members: BTreeMap<MemberId, Numbers>,
}

/// All numbers up to `last` are applied, except for the missing ones.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub(super) struct Numbers {
    pub(super) last: u64,
    pub(super) missing: BTreeSet<u64>,
}

impl Numbers {
    /// Whether the request has not been applied. This includes numbers that have not been seen yet.
    fn lacks(&self, number: u64) -> bool {
        number > self.last || self.missing.contains(&number)
    }

    /// Raises `last` to `number`. The numbers between are missing, from the beginning of that incarnation on. Requests
    /// that wait for quorum may come long after newer ones.
    fn advance_to(&mut self, number: u64) {
        // Numbers skipped between incarnations are not recorded: they would evict the entries that matter.
        let before = self.last.max(number >> 32 << 32);
        self.mark_missing(before + 1, number);
        self.last = number;
    }

    /// Records a range of missing numbers from another member, both ends included; false if there are too many.
    pub(super) fn add_missing(&mut self, first: u64, last: u64) -> bool {
        let capacity = (MAX_MISSING - self.missing.len()) as u64;
        let fits = last.checked_sub(first).is_some_and(|more| more < capacity);
        if fits {
            self.missing.extend(first..=last);
        }
        fits
    }

    /// Records a range of missing numbers, both ends included, but only as many of the last ones as are remembered.
    fn mark_missing(&mut self, first: u64, last: u64) {
        self.missing.extend(first.max(last.saturating_sub(MAX_MISSING as u64 - 1))..=last);
        while self.missing.len() > MAX_MISSING {
            self.missing.pop_first();
        }
    }

    /// The missing numbers as ranges, both ends included.
    pub(super) fn missing_ranges(&self) -> Vec<(u64, u64)> {
        let mut runs: Vec<(u64, u64)> = Vec::new();
        for &number in &self.missing {
            match runs.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(number) => *last = number,
                _ => runs.push((number, number)),
            }
        }
        runs
    }
}

impl Progress {
    /// Records that a request is about to be applied; false if it already has been.
    pub(super) fn take(&mut self, member: MemberId, number: u64) -> bool {
        self.mark_seen(member, number);
        self.members.get_mut(&member).is_some_and(|n| n.missing.remove(&number))
    }

    /// Records a request that was not applied here.
    pub(super) fn mark_seen(&mut self, member: MemberId, number: u64) {
        let numbers = self.members.entry(member).or_default();
        if number > numbers.last {
            numbers.advance_to(number);
        }
    }

    /// The latest known request of a member; 0 if there is none.
    pub(super) fn last(&self, member: MemberId) -> u64 {
        self.members.get(&member).map_or(0, |n| n.last)
    }

    /// Whether the request is not in the copy.
    pub(super) fn lacks(&self, member: MemberId, number: u64) -> bool {
        self.members.get(&member).is_none_or(|n| n.lacks(number))
    }

    /// Adds what another member knows. Equal copies may have different records of the requests in them, which together
    /// are complete.
    pub(super) fn merge(&mut self, other: &Progress) {
        for (&member, theirs) in &other.members {
            let Some(mine) = self.members.get_mut(&member) else {
                self.members.insert(member, theirs.clone());
                continue;
            };
            // The copies are equal, so a request that either member has applied must not be applied again.
            let missing =
                mine.missing.iter().chain(&theirs.missing).copied().filter(|&n| mine.lacks(n) && theirs.lacks(n));
            *mine = Numbers { missing: missing.collect(), last: mine.last.max(theirs.last) };
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (MemberId, &Numbers)> {
        self.members.iter().map(|(&m, n)| (m, n))
    }

    pub(super) fn insert(&mut self, member: MemberId, numbers: Numbers) {
        self.members.insert(member, numbers);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: MemberId = MemberId(1);

    #[test]
    fn a_request_is_applied_once_in_any_order() {
        let mut progress = Progress::default();
        assert!(progress.take(A, 5) && !progress.take(A, 5) && progress.take(A, 4) && !progress.take(A, 4));
        progress.mark_seen(A, 6);
        assert!(progress.take(A, 8) && progress.lacks(A, 6) && progress.lacks(A, 7) && progress.lacks(A, 9));
        assert!(progress.take(A, 6) && !progress.take(A, 6) && progress.take(A, 7) && !progress.lacks(A, 8));
        // The next incarnation, whose requests arrive out of order.
        let incarnation = 1 << 32;
        assert!(progress.take(A, incarnation + 3) && !progress.lacks(A, 9));
        assert!(
            progress.take(A, incarnation + 2)
                && !progress.take(A, incarnation + 2)
                && progress.lacks(A, incarnation + 1)
        );
    }

    #[test]
    fn missing_numbers_are_bounded_and_encoded_as_ranges() {
        let mut numbers = Numbers::default();
        numbers.advance_to(3);
        numbers.missing.remove(&2);
        assert_eq!(numbers.missing_ranges(), [(1, 1), (3, 3)]);
        numbers.advance_to(1_000_000);
        assert_eq!(numbers.missing_ranges(), [(1_000_001 - MAX_MISSING as u64, 1_000_000)]);
        assert!(!numbers.add_missing(7, 7), "the limit is reached");
        let mut numbers = Numbers::default();
        assert!(
            numbers.add_missing(7, 9)
                && numbers.add_missing(2, 2)
                && !numbers.add_missing(0, u64::MAX)
                && !numbers.add_missing(9, 7)
        );
        assert_eq!(numbers.missing_ranges(), [(2, 2), (7, 9)]);
    }

    #[test]
    fn merged_progress_lacks_what_neither_has() {
        let (mut one, mut two) = (Progress::default(), Progress::default());
        one.take(A, 1);
        one.take(A, 4);
        two.take(A, 1);
        two.take(A, 2);
        two.mark_seen(A, 3);
        let mut merged = one.clone();
        merged.merge(&two);
        two.merge(&one);
        assert_eq!(merged, two);
        assert!(!merged.lacks(A, 2) && merged.lacks(A, 3) && !merged.lacks(A, 4));
    }
}

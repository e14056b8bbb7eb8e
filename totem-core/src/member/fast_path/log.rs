//! The entries of a term that a member holds and has not delivered. [SV-18.2]

use super::packet::Entry;
use std::collections::VecDeque;
use twox_hash::XxHash3_128;

/// Entries without a gap, behind those that are known to be stable.
#[derive(Clone, Default)]
pub(super) struct Log {
    /// The number of the last entry that was taken out.
    stable: u64,
    /// Each with the digest of the term's order up to it.
    entries: VecDeque<(Entry, u64)>,
    bytes: usize,
    digest: u64,
}

impl Log {
    pub(super) fn stable(&self) -> u64 {
        self.stable
    }

    /// The number of the last entry.
    pub(super) fn end(&self) -> u64 {
        self.stable + self.entries.len() as u64
    }

    /// The bytes of those that are here.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The digest of the order up to its [end](Self::end).
    pub(super) fn digest(&self) -> u64 {
        self.digest
    }

    /// Whether this log has the same digest at `number`. Stable entries were compared earlier.
    pub(super) fn agrees(&self, number: u64, digest: u64) -> bool {
        let Some(place) = number.checked_sub(self.stable + 1) else { return true };
        usize::try_from(place).ok().and_then(|place| self.entries.get(place)).is_some_and(|(_, own)| *own == digest)
    }

    pub(super) fn push(&mut self, entry: Entry) {
        // Chaining makes one digest cover the whole prefix, including the sender and kind of each entry.
        let seed = self.digest ^ (u64::from(entry.member.0) << 8 | entry.kind as u64);
        self.digest = XxHash3_128::oneshot_with_seed(seed, &entry.bytes) as u64;
        self.bytes += entry.bytes.len();
        self.entries.push_back((entry, self.digest));
    }

    /// Takes the first entry out, unless its number is above `last`.
    pub(super) fn pop(&mut self, last: u64) -> Option<Entry> {
        if self.stable >= last {
            return None;
        }
        let (entry, _) = self.entries.pop_front()?;
        self.stable += 1;
        self.bytes -= entry.bytes.len();
        Some(entry)
    }

    /// The entries behind this number, which is between the stable one and the end.
    pub(super) fn after(&self, number: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter().skip(number.saturating_sub(self.stable) as usize).map(|(entry, _)| entry)
    }
}

//! The state directory of a simulated member. As on a machine, pending writes are batched, and are durable after a
//! sync.

use crate::Disk;
use bytes::Bytes;
use rand::{Rng, RngExt};
use std::time::Duration;
use totem_core::services::Write;

/// How long a healthy disk takes to synchronise.
const SYNC: Duration = Duration::from_micros(500);

/// The disk is full.
#[derive(Debug, PartialEq)]
pub(super) struct Full;

#[derive(Default)]
pub(super) struct Directory {
    /// The durable content.
    state: Vec<u8>,
    commit: Option<Bytes>,
    /// Writes that are not synchronised, with their tickets and commit records.
    writes: Vec<(u64, Write, Bytes)>,
    /// When the running sync ends, and how many writes it covers.
    syncing: Option<(Duration, usize)>,
    /// It was removed under its process, whose open files nobody will find again.
    removed: bool,
}

impl Directory {
    /// The content that a starting process reads.
    pub(super) fn open(&mut self) -> Bytes {
        if std::mem::take(&mut self.removed) {
            (self.state, self.commit) = (Vec::new(), None);
        }
        Bytes::copy_from_slice(&self.state)
    }

    pub(super) fn commit(&self) -> Option<Bytes> {
        self.commit.clone()
    }

    pub(super) fn remove(&mut self) {
        self.removed = true;
    }

    pub(super) fn write(&mut self, now: Duration, disk: &Disk, ticket: u64, write: Write, commit: Bytes) {
        self.writes.push((ticket, write, commit));
        self.syncing.get_or_insert((now + SYNC + disk.slow, 1));
    }

    pub(super) fn due(&self) -> Option<Duration> {
        Some(self.syncing?.0)
    }

    /// The last ticket that is on disk by now, if it has changed.
    pub(super) fn poll(&mut self, now: Duration, disk: &Disk) -> Option<Result<u64, Full>> {
        let (_, count) = self.syncing.take_if(|(due, _)| *due <= now)?;
        if disk.full {
            self.writes.clear();
            return Some(Err(Full));
        }
        let (ticket, _, commit) = self.writes[count - 1].clone();
        self.keep(count);
        self.commit = Some(commit);
        self.syncing = (!self.writes.is_empty()).then_some((now + SYNC + disk.slow, self.writes.len()));
        Some(Ok(ticket))
    }

    fn keep(&mut self, count: usize) {
        for (_, write, commit) in self.writes.drain(..count) {
            match write {
                Write::Append(bytes) => self.state.extend_from_slice(&bytes),
                Write::Replace(bytes) => (self.state, self.commit) = (bytes.into(), Some(commit)),
                other => panic!("the simulator cannot carry out {other:?}"),
            }
        }
    }

    /// The process is gone, perhaps with the power. What was being synchronised is there up to some place, also within
    /// a write; the rest is lost.
    pub(super) fn interrupt(&mut self, disk: &Disk, rng: &mut impl Rng) {
        if let Some((_, count)) = self.syncing.take().filter(|_| !disk.full) {
            let whole = rng.random_range(0..=count);
            self.keep(whole);
            if let Some((_, Write::Append(bytes), _)) = self.writes.first().filter(|_| whole < count) {
                self.state.extend_from_slice(&bytes[..rng.random_range(0..bytes.len().max(1))]);
            }
        }
        self.writes.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use std::collections::BTreeSet;

    #[test]
    fn only_what_was_synchronised_is_sure_to_survive() {
        let left = |seed| {
            let (mut directory, disk) = (Directory::default(), Disk::default());
            directory.write(Duration::ZERO, &disk, 1, Write::Replace("a".into()), "1".into());
            directory.write(Duration::ZERO, &disk, 2, Write::Append("bc".into()), "2".into());
            assert_eq!(directory.poll(SYNC, &disk), Some(Ok(1)));
            directory.write(SYNC, &disk, 3, Write::Append("d".into()), "3".into());
            directory.interrupt(&disk, &mut rand::rngs::ChaCha8Rng::seed_from_u64(seed));
            assert_eq!(directory.commit(), Some("1".into()));
            directory.open()
        };
        assert_eq!((0..40).map(left).collect::<BTreeSet<_>>(), ["a", "ab", "abc"].map(Bytes::from).into());
    }
}

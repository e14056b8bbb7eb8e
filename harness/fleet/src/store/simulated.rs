//! The state directory of a simulated member. As on a machine, pending writes are batched, and are durable after a
//! sync.

use bytes::Bytes;
use std::io::ErrorKind;
use std::time::Duration;
use totem_core::services::{Commit, Write};

/// How long a healthy disk takes to synchronise.
const SYNC: Duration = Duration::from_micros(500);

/// The disk beneath a [`Directory`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Volume {
    /// Whether every write fails.
    pub full: bool,
    /// The extra time that a sync takes.
    pub slow: Duration,
    /// Its size in bytes, if that is limited.
    pub capacity: Option<usize>,
}

/// A state directory in memory.
#[derive(Default)]
pub struct Directory {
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
    pub fn open(&mut self) -> Bytes {
        if std::mem::take(&mut self.removed) {
            (self.state, self.commit) = (Vec::new(), None);
        }
        Bytes::copy_from_slice(&self.state)
    }

    /// The last durable commit record.
    pub fn commit(&self) -> Option<Bytes> {
        self.commit.clone()
    }

    /// Deletes the directory.
    pub fn remove(&mut self) {
        self.removed = true;
    }

    /// Queues a write.
    pub fn write(&mut self, now: Duration, disk: &Volume, ticket: u64, write: Write, commit: Bytes) {
        self.writes.push((ticket, write, commit));
        self.syncing.get_or_insert((now + SYNC + disk.slow, 1));
    }

    /// When the running sync ends.
    pub fn due(&self) -> Option<Duration> {
        Some(self.syncing?.0)
    }

    /// The last ticket that is on disk by now, if it has changed.
    pub fn poll(&mut self, now: Duration, disk: &Volume) -> Option<Result<u64, ErrorKind>> {
        let (_, count) = self.syncing.take_if(|(due, _)| *due <= now)?;
        let (ticket, _, commit) = self.writes[count - 1].clone();
        if let Err(error) = self.keep(count, disk) {
            self.writes.clear();
            return Some(Err(error));
        }
        self.commit = Some(commit);
        self.syncing = (!self.writes.is_empty()).then_some((now + SYNC + disk.slow, self.writes.len()));
        Some(Ok(ticket))
    }

    /// Does what comes before the bytes of a write, and returns those if they fit beside the file.
    fn prepare(&mut self, write: &Write, disk: &Volume) -> Result<Bytes, ErrorKind> {
        let bytes = match write {
            _ if disk.full => return Err(ErrorKind::StorageFull),
            Write::Append(bytes) | Write::Replace(bytes) => bytes,
            Write::Overwrite(bytes) => {
                self.state.clear();
                bytes
            }
            Write::Resume { len, commit, bytes } => {
                let (kept, record) = (self.state.get(..*len as usize), commit.encode(0));
                if !kept.is_some_and(|kept| Commit::describes(&record, &Bytes::copy_from_slice(kept))) {
                    return Err(ErrorKind::InvalidData);
                }
                self.commit = Some(record.into());
                self.state.truncate(*len as usize);
                bytes
            }
            other => panic!("the simulator cannot carry out {other:?}"),
        };
        let fits = disk.capacity.is_none_or(|capacity| self.state.len() + bytes.len() <= capacity);
        fits.then(|| bytes.clone()).ok_or(ErrorKind::StorageFull)
    }

    fn keep(&mut self, count: usize, disk: &Volume) -> Result<(), ErrorKind> {
        for (_, write, commit) in Vec::from_iter(self.writes.drain(..count)) {
            let bytes = self.prepare(&write, disk)?;
            if is_snapshot(&write) {
                (self.state, self.commit) = (Vec::new(), Some(commit));
            }
            self.state.extend_from_slice(&bytes);
        }
        Ok(())
    }

    /// The process is gone, perhaps with the power. What was being synchronised is there up to some place, also within
    /// a write; the rest is lost. `below` draws a number below its argument.
    pub fn interrupt(&mut self, disk: &Volume, mut below: impl FnMut(usize) -> usize) {
        if let Some((_, count)) = self.syncing.take().filter(|_| !disk.full) {
            let whole = below(count + 1);
            if self.keep(whole, disk).is_ok() && whole < count {
                let (_, torn, _) = self.writes.remove(0);
                if let Some(bytes) = self.prepare(&torn, disk).ok().filter(|_| !is_snapshot(&torn)) {
                    self.state.extend_from_slice(&bytes[..below(bytes.len().max(1))]);
                }
            }
        }
        self.writes.clear();
    }
}

fn is_snapshot(write: &Write) -> bool {
    matches!(write, Write::Replace(_) | Write::Overwrite(_))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use std::collections::BTreeSet;

    #[test]
    fn only_what_was_synchronised_is_sure_to_survive() {
        let left = |seed| {
            let (mut directory, disk) = (Directory::default(), Volume::default());
            directory.write(Duration::ZERO, &disk, 1, Write::Replace("a".into()), "1".into());
            directory.write(Duration::ZERO, &disk, 2, Write::Append("bc".into()), "2".into());
            assert_eq!(directory.poll(SYNC, &disk), Some(Ok(1)));
            directory.write(SYNC, &disk, 3, Write::Append("d".into()), "3".into());
            let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(seed);
            directory.interrupt(&disk, |count| rng.random_range(0..count));
            assert_eq!(directory.commit(), Some("1".into()));
            directory.open()
        };
        assert_eq!((0..40).map(left).collect::<BTreeSet<_>>(), ["a", "ab", "abc"].map(Bytes::from).into());
    }
}

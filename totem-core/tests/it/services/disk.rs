//! A member's files as bytes, with what file systems and disks do to them.

use bytes::Bytes;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use std::collections::VecDeque;
use std::time::Duration;
use totem_core::services::{Commit, Event, Output, Write};

/// What is written as a whole. Small, so that most writes have several.
const SECTOR: usize = 64;

#[derive(Clone, Default, PartialEq)]
pub(crate) struct Files {
    pub(crate) state: Vec<u8>,
    pub(crate) commit: Option<Vec<u8>>,
    /// Differs for a copy.
    pub(crate) location: u64,
}

impl Files {
    pub(crate) fn commit(&self) -> Option<(Bytes, u64)> {
        Some((self.commit.clone()?.into(), self.location))
    }

    /// Damages what was synced, and says how.
    pub(crate) fn damage(&mut self, rng: &mut ChaCha8Rng) -> &'static str {
        let file = match &mut self.commit {
            Some(commit) if rng.random_ratio(1, 5) => commit,
            _ => &mut self.state,
        };
        let len = file.len();
        if len == 0 {
            return "empty file";
        }
        // The last records are the ones that look like an unfinished write.
        let from = if rng.random() { len.saturating_sub(200) } else { 0 };
        let at = rng.random_range(from..len);
        match rng.random_range(0..5) {
            0 => {
                file.truncate(at);
                "truncated"
            }
            1 => {
                file.truncate(record_before(file, at));
                "truncated between records"
            }
            2 => {
                file[at..len.min(at + SECTOR)].fill(0);
                "zeroed sector"
            }
            _ => {
                file[at] ^= 1 << rng.random_range(0..8);
                "flipped bit"
            }
        }
    }
}

/// Where the last record begins that does so at or before this offset.
fn record_before(file: &[u8], offset: usize) -> usize {
    let next = |&at: &usize| Some(at + 12 + u32::from_le_bytes(file.get(at + 8..at + 12)?.try_into().ok()?) as usize);
    std::iter::successors(Some(0), next).take_while(|&at| at <= offset).last().unwrap_or(0)
}

pub(crate) struct Pending {
    pub(crate) done: Duration,
    pub(crate) ticket: u64,
    pub(crate) write: Write,
    pub(crate) commit: Commit,
}

/// What a machine keeps when its process ends.
#[derive(Default)]
pub(crate) struct Disk {
    pub(crate) ring_sequence: u64,
    pub(crate) files: Files,
    pub(crate) writes: VecDeque<Pending>,
    pub(crate) fails_until: Duration,
    pub(crate) hangs_until: Duration,
    /// The space for state files, if it is limited.
    pub(crate) capacity: Option<usize>,
    /// The bytes of all writes, and how many of these were overwrites.
    pub(crate) written: usize,
    pub(crate) overwrites: usize,
    /// The state files that the driver was told to keep for good, and the last one that was superseded.
    pub(crate) discarded: Vec<Vec<u8>>,
    pub(crate) superseded: Vec<u8>,
    /// The last file that was replaced: its blocks are free.
    freed: Vec<u8>,
}

impl Disk {
    pub(crate) fn due(&self) -> Option<Duration> {
        Some(self.writes.front()?.done.max(self.hangs_until))
    }

    pub(crate) fn handle_output(&mut self, output: &Output) {
        match output {
            Output::Event(Event::Discarded) => self.discarded.push(self.files.state.clone()),
            Output::Event(Event::Superseded) => self.superseded.clone_from(&self.files.state),
            _ => {}
        }
    }

    /// Ends the next write, and returns its ticket; `None` if its sync fails.
    pub(crate) fn finish(&mut self, now: Duration, rng: &mut ChaCha8Rng) -> Option<u64> {
        if now < self.fails_until {
            self.interrupt(rng);
            return None;
        }
        let write = self.writes.pop_front()?;
        if !self.store(&write, true) {
            self.writes.clear();
            return None;
        }
        Some(write.ticket)
    }

    pub(crate) fn is_overwriting(&self) -> bool {
        self.writes.iter().any(|pending| matches!(pending.write, Write::Overwrite(_)))
    }

    /// Does the first half of a write, and returns the bytes of the second; `None` if it fails.
    fn begin(&mut self, write: &Write) -> Option<Bytes> {
        let bytes = match write {
            Write::Append(bytes) | Write::Replace(bytes) => bytes,
            Write::Overwrite(bytes) => {
                self.files.state.clear();
                self.overwrites += 1;
                bytes
            }
            Write::Resume { len, commit, bytes } => {
                let (kept, record) = (self.files.state.get(..*len as usize)?, commit.encode(self.files.location));
                Commit::describes(&record, &Bytes::copy_from_slice(kept)).then_some(())?;
                self.files.commit = Some(record);
                self.files.state.truncate(*len as usize);
                bytes
            }
            _ => unreachable!("no other write exists"),
        };
        self.capacity.is_none_or(|capacity| self.files.state.len() + bytes.len() <= capacity).then(|| bytes.clone())
    }

    fn store(&mut self, pending: &Pending, committed: bool) -> bool {
        let Some(bytes) = self.begin(&pending.write) else { return false };
        let is_snapshot = matches!(pending.write, Write::Replace(_) | Write::Overwrite(_));
        if is_snapshot {
            self.freed = std::mem::take(&mut self.files.state);
        }
        self.files.state.extend_from_slice(&bytes);
        self.written += bytes.len();
        // A snapshot and its commit record replace the files together.
        if committed || is_snapshot {
            self.files.commit = Some(pending.commit.encode(self.files.location));
        }
        true
    }

    /// Some of the writes under way were synced, perhaps without their commit record. Anything may be left of the rest.
    pub(crate) fn interrupt(&mut self, rng: &mut ChaCha8Rng) {
        let (mut writes, committed) = (std::mem::take(&mut self.writes).into_iter(), rng.random());
        if !writes.by_ref().take(rng.random_range(0..4)).all(|write| self.store(&write, committed)) {
            return;
        }
        let appended = writes.map_while(|next| {
            self.begin(&next.write).filter(|_| matches!(next.write, Write::Append(_) | Write::Resume { .. }))
        });
        let mut tail: Vec<u8> = appended.flatten().collect();
        match rng.random_range(0..6) {
            0 => tail.clear(),
            1 => tail.truncate(rng.random_range(0..=tail.len())),
            // The size has reached the disk, and the data has not, or not in order.
            2 => tail.fill(0),
            3 => tail.chunks_mut(SECTOR).filter(|_| rng.random()).for_each(|sector| sector.fill(0)),
            4 => tail.fill_with(|| rng.random()),
            _ => {
                let from = record_before(&self.freed, rng.random_range(0..=self.freed.len()));
                tail.iter_mut().zip(&self.freed[from..]).for_each(|(byte, stale)| *byte = *stale);
            }
        }
        // The first commit record of a directory precedes its first append.
        self.files.state.extend(tail.into_iter().filter(|_| self.files.commit.is_some()));
    }
}

//! When and how a snapshot replaces the state file. [SV-17.9]
//!
//! A snapshot is encoded incrementally, so that a large state does not delay the token.

use super::replica::Records;
use super::{Services, Write};
use std::time::Duration;

/// Bytes of a snapshot that are encoded in one call.
const ENCODE_CHUNK: usize = 1024 * 1024;
/// A snapshot is encoded at least this many times as fast as changes arrive.
const AHEAD: usize = 4;
/// Less garbage is not worth the syncs of a snapshot, unless space is short.
pub(super) const MIN_GARBAGE: u64 = 4 << 20;
/// The least bytes that a snapshot adds to the key and value of an entry.
pub(super) const ENTRY_OVERHEAD: u64 = 26;
/// How long the log grows after snapshots have failed although they seemed to fit, as under a quota.
const RETRY_AFTER: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Rewrite {
    saving: Option<Saving>,
    /// Bytes of commands in the file that a snapshot of their state has replaced.
    obsolete: usize,
    /// Bytes of the last snapshot that only encoding reveals, such as those of locks and of states that run here.
    uncounted: u64,
    /// The time of the first change since that snapshot.
    changed: Option<Duration>,
    postponed_until: Duration,
    /// A state has got its first snapshot, and no file with that is durable yet.
    is_owed: bool,
}

/// A snapshot that is being encoded.
struct Saving {
    purpose: Purpose,
    records: Records,
    counted: u64,
    file: Vec<u8>,
    /// Changes since it was begun.
    since: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Replace,
    /// Nothing else can be written, so it is tried even if it does not fit. The driver then reports the error.
    LastResort,
    Overwrite,
    /// Only its size is needed.
    Measure,
}

enum Action {
    Save(Purpose),
    Resume,
}

/// The space for a snapshot of so much data, with the changes that arrive while it is encoded.
pub(super) fn copy_space(data: u64) -> u64 {
    data + data / 16
}

impl Services {
    /// A lower bound of the size of a snapshot.
    fn counted_bytes(&self) -> u64 {
        let (ledger, states) = (&self.replica.ledger, self.replica.copies.kept_bytes());
        ledger.map.bytes() + ledger.map.entries().len() as u64 * ENTRY_OVERHEAD + ledger.queues.bytes() + states
    }

    /// The estimated size of a snapshot.
    pub(super) fn data_bytes(&self) -> u64 {
        self.counted_bytes() + self.rewrite.uncounted
    }

    /// Whether a snapshot fits beside the file.
    pub(super) fn snapshot_fits(&self) -> bool {
        copy_space(self.data_bytes()) <= self.free_bytes()
    }

    /// Whether this member can get rid of the garbage in its file.
    pub(super) fn can_compact(&self) -> bool {
        self.snapshot_fits() || self.can_overwrite()
    }

    fn is_compaction_due(&self) -> bool {
        let (data, capacity, free) = (self.data_bytes(), self.capacity(), self.free_bytes());
        let garbage = self.disk.file_bytes().saturating_sub(data);
        // Early enough for a second copy to fit. Once it does not, as late as possible.
        let is_short = free < capacity / 4 + if data <= free { data } else { 0 };
        let spare = if self.needs_second_copy() { free.saturating_sub(copy_space(data)) } else { free };
        garbage > data.max(MIN_GARBAGE)
            || (is_short && garbage > spare.clamp(capacity / 256, capacity / 16))
            || (garbage > capacity / 64 && self.is_space_awaited())
            || self.replica.copies.has_first_snapshot
            || self.rewrite.is_owed
    }

    fn log_fits(&self) -> bool {
        self.resumed_len().is_some_and(|len| len <= self.capacity())
    }

    /// Whether the file has to be rewritten, and can be only in its own place.
    pub(super) fn needs_overwrite(&self) -> bool {
        let is_due = || if self.disk.is_appending() { self.is_compaction_due() } else { !self.log_fits() };
        !self.snapshot_fits() && self.disk.is_available() && is_due() && self.can_overwrite()
    }

    /// What to do next with the file, and when.
    fn next_action(&self) -> Option<(Duration, Action)> {
        let (disk, rewrite) = (&self.disk, &self.rewrite);
        // One snapshot at a time is in memory.
        if !self.waits_for_disks() || !self.status.is_initialised() || !disk.is_available() || rewrite.saving.is_some()
        {
            return None;
        }
        if self.needs_overwrite() {
            return self.may_overwrite().then_some((self.now, Action::Save(Purpose::Overwrite)));
        }
        if !disk.is_appending() {
            return Some((self.now, self.first_write()?));
        }
        if (self.is_compaction_due() || disk.log_bytes().max(rewrite.obsolete) > self.config.log)
            && self.snapshot_fits()
        {
            return Some((self.now.max(rewrite.postponed_until), Action::Save(Purpose::Replace)));
        }
        // The uncounted data may have shrunk.
        let changed = rewrite.changed.filter(|_| rewrite.uncounted > MIN_GARBAGE.min(self.capacity() / 4) / 4)?;
        Some((self.now.max(changed.saturating_add(self.snapshot_interval()?)), Action::Save(Purpose::Measure)))
    }

    /// How to get a file that changes can be appended to.
    fn first_write(&self) -> Option<Action> {
        // After a failure neither the free space nor the file is certain, so both ways are tried in turn.
        let is_uncertain = self.disk.has_snapshot_failed() || !self.log_fits();
        let is_turn = |parity| is_uncertain && self.disk.failures() % 2 == parity;
        // A rollback needs the commands that this program has replayed.
        let keeps_log = is_turn(0) || (self.disk.failures() == 0 && self.replays.may_have_changed());
        if self.snapshot_fits() && !(keeps_log && self.log_fits()) {
            Some(Action::Save(Purpose::Replace))
        } else if self.disk.writing_since().is_some() || self.view.agreement().is_none() {
            None
        } else {
            let resumes = self.resumed_len().is_some() && !is_turn(1);
            Some(if resumes { Action::Resume } else { Action::Save(Purpose::LastResort) })
        }
    }

    pub(super) fn save_if_due(&mut self) {
        match self.next_action().filter(|(due, _)| *due <= self.now) {
            Some((_, Action::Save(purpose))) => self.save(purpose),
            Some((_, Action::Resume)) => {
                if self.snapshot_fits() && self.disk.failures() > 0 {
                    self.rewrite.postponed_until = self.now.saturating_add(RETRY_AFTER);
                }
                self.resume_file();
            }
            None => {}
        }
        self.report_space();
    }

    /// So many bytes of the file are no longer needed.
    pub(super) fn note_obsolete(&mut self, bytes: usize) {
        self.rewrite.obsolete += bytes;
        self.save_if_due();
    }

    /// The record of a change. A snapshot in progress does not include it, and will replace the file that has it.
    pub(super) fn note_change(&mut self, record: &[u8]) {
        self.rewrite.changed.get_or_insert(self.now);
        if let Some(saving) = &mut self.rewrite.saving {
            saving.since.extend_from_slice(record);
            if saving.since.len() * AHEAD > saving.file.len() {
                self.save_more();
            }
        }
        self.save_if_due();
    }

    /// When to [continue](Self::continue_saving).
    pub(super) fn next_save(&self) -> Option<Duration> {
        let encodes = self.rewrite.saving.as_ref().map(|_| self.now);
        encodes.or(self.disk.pause_ends()).or_else(|| Some(self.next_action()?.0))
    }

    pub(super) fn continue_saving(&mut self) {
        if self.next_save().is_some_and(|due| due <= self.now) {
            self.disk.end_pause();
            self.save_more();
            self.save_if_due();
        }
    }

    fn save(&mut self, purpose: Purpose) {
        debug_assert!(self.rewrite.saving.is_none(), "two snapshots are being encoded");
        let (records, counted) = (self.replica.records(), self.counted_bytes());
        let saving = Saving { purpose, records, counted, file: Vec::new(), since: Vec::new() };
        if purpose != Purpose::Measure {
            self.rewrite.obsolete = 0;
            self.rewrite.is_owed |= std::mem::take(&mut self.replica.copies.has_first_snapshot);
        }
        // Commands that are not committed yet may still shrink their states.
        self.rewrite.changed = self.replica.copies.has_commands_after(self.committed.at()).then_some(self.now);
        self.rewrite.saving = Some(saving);
        self.save_more();
    }

    /// Encodes more of the snapshot, and writes it when it is complete.
    fn save_more(&mut self) {
        let Some(mut saving) = self.rewrite.saving.take() else { return };
        let enough = saving.file.len() + ENCODE_CHUNK;
        while saving.file.len() < enough {
            let Some(record) = saving.records.next() else { return self.finish_saving(saving) };
            record.framed(&mut saving.file);
        }
        self.rewrite.saving = Some(saving);
    }

    fn finish_saving(&mut self, Saving { purpose, counted, mut file, since, .. }: Saving) {
        self.rewrite.uncounted = (file.len() as u64).saturating_sub(counted);
        file.extend_from_slice(&since);
        let len = file.len() as u64;
        let write = match purpose {
            Purpose::Measure => return,
            Purpose::LastResort => Write::Replace(file.into()),
            _ if len <= self.free_bytes() => Write::Replace(file.into()),
            // The view may have changed meanwhile.
            Purpose::Overwrite if len <= self.capacity() && self.may_overwrite() => Write::Overwrite(file.into()),
            _ => return,
        };
        self.disk.begin_log(since.len());
        self.write(write);
    }
}

impl Rewrite {
    /// Drops the snapshot that is being encoded: it will miss a change, or is of a replica that was given up.
    pub(super) fn cancel(&mut self) {
        self.saving = None;
    }

    /// A snapshot is durable.
    pub(super) fn note_stored(&mut self) {
        self.is_owed = false;
    }

    pub(super) fn prepares_overwrite(&self) -> bool {
        self.saving.as_ref().is_some_and(|saving| saving.purpose == Purpose::Overwrite)
    }
}

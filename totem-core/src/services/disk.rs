//! Persistence of the replica. [SV-10.6]
//!
//! One file holds a snapshot and a log of later changes. When the log is long, it is [rewritten](super::rewrite).

use super::ledger::EncodedChange;
use super::replica::{CHANGE_OVERHEAD, Record};
use super::rewrite::Rewrite;
use super::space::Space;
use super::storage::{End, Recovered};
use super::{Commit, Output, Position, Services, Write};
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;

/// How long after its last write a disk counts as idle.
const IDLE_AFTER: Duration = Duration::from_secs(1);

/// The issued and the completed writes.
#[derive(Default)]
pub(super) struct Disk {
    ticket: u64,
    /// Writes under way, up to that ticket.
    pending: VecDeque<Pending>,
    /// The memory that the changes among them take.
    pending_bytes: usize,
    /// The tickets of the first snapshot of this copy, and of the last one. Resuming a file counts as one.
    first_snapshot: Option<u64>,
    last_snapshot: u64,
    /// Nothing is written until this time, and until the disk is free. Then it gets a snapshot.
    pub(super) paused: Option<Duration>,
    /// Writes that have failed one after the other.
    pub(super) failures: u32,
    /// One of them should have fitted.
    pub(super) is_failing: bool,
    pub(super) has_snapshot_failed: bool,
    /// Bytes of log after the snapshot; 0 if the file lacks a change, or belongs to another history.
    pub(super) log: usize,
    /// The size of the file after the pending writes, and before them. After a failure it may be smaller.
    pub(super) len: u64,
    stored_len: u64,
    /// How far the file is durable, if it belongs to this replica's history.
    end: Option<End>,
    /// The replica has changed in this run. Until then the file stays as it is.
    pub(super) is_used: bool,
    /// After a crash now, the file would be trusted.
    pub(super) is_intact: bool,
    pub(super) rewrite: Rewrite,
    pub(super) space: Space,
    stored: Position,
    /// The commit record on disk says that the bootstrap is incomplete.
    bootstrapping: bool,
    /// When the last write began or ended, if its commit record has no readable position.
    unreadable_since: Option<Duration>,
    /// The member has asked to leave, so this may be its last write.
    pub(super) is_leaving: bool,
}

struct Pending {
    /// What is on disk after it.
    commit: Commit,
    len: u64,
    /// Neither the replica nor the file has been given up since.
    is_current: bool,
    is_snapshot: bool,
    fits: bool,
    since: Duration,
    bytes: usize,
}

impl Disk {
    /// With a file of this size from an earlier run.
    pub(super) fn recovered(found: &Recovered, len: u64) -> Self {
        let is_intact = found.initialised && found.defect.is_none();
        Self { len, stored_len: len, end: found.end, is_intact, ..Self::default() }
    }

    pub(super) fn is_appending(&self) -> bool {
        self.log > 0
    }

    /// Whether a snapshot can be written now.
    pub(super) fn is_available(&self) -> bool {
        self.is_used && self.paused.is_none() && self.last_snapshot <= self.done()
    }

    /// Whether a pending write will make the file intact.
    pub(super) fn is_restoring_file(&self) -> bool {
        !self.is_intact && self.last_snapshot > self.done()
    }

    fn forget_end(&mut self) {
        self.end = None;
        self.pending.iter_mut().for_each(|write| write.is_current = false);
    }

    /// The position of the last completed write.
    pub(super) fn stored(&self) -> Position {
        self.stored
    }

    /// The last ticket that is not under way.
    fn done(&self) -> u64 {
        self.ticket - self.pending.len() as u64
    }
}

impl Services {
    /// A change that was just applied.
    pub(super) fn persist(&mut self, EncodedChange { change, bytes: layout }: &EncodedChange) {
        if !self.waits_for_disks() {
            return;
        }
        let len = CHANGE_OVERHEAD + layout.len();
        self.disk.is_used = true;
        self.disk.space.deduct(change, self.replica.history.at, len as u64);
        if self.disk.paused.is_none() && self.disk.pending_bytes > self.config.backlog / 4 {
            self.pause_writing(self.now);
        }
        if self.disk.paused.is_some() {
            return;
        }
        let mut bytes = Vec::with_capacity(len);
        Record::Change { bytes: layout.clone() }.framed(&mut bytes);
        let bytes = Bytes::from(bytes);
        // The append would fail, and the next snapshot includes the change.
        if len as u64 > self.free_bytes() && self.can_compact() {
            self.disk.log = 0;
        }
        // Never append to the file of another history, or after a skipped change: replay would build a state that never
        // existed.
        if self.disk.is_appending() {
            self.disk.log += len;
            self.write(Write::Append(bytes.clone()));
        }
        self.note_change(&bytes);
    }

    /// Rewrites the file after the replica was replaced.
    pub(super) fn rewrite_file(&mut self) {
        self.abandon_file();
        self.disk.is_used = true;
        self.save_if_due();
    }

    /// No change is appended before the next snapshot.
    pub(super) fn abandon_file(&mut self) {
        self.stop_appending();
        self.disk.forget_end();
    }

    fn stop_appending(&mut self) {
        (self.disk.log, self.disk.rewrite.saving, self.disk.first_snapshot) = (0, None, None);
    }

    fn pause_writing(&mut self, until: Duration) {
        self.stop_appending();
        self.disk.paused = Some(until);
    }

    /// The size of the file with the changes that it lacks, if it can be [resumed](Self::resume_file).
    pub(super) fn resumed_len(&self) -> Option<u64> {
        let end = self.disk.end.filter(|_| self.disk.space.capacity.is_some() && self.status.defect().is_none())?;
        Some(end.len + self.replica.log_since(end.history)?)
    }

    /// Continues the file from its last acknowledged write, which takes no space for a second copy.
    pub(super) fn resume_file(&mut self) {
        debug_assert!(self.disk.pending.is_empty(), "a write that may still be acknowledged is cut off");
        let Some(End { history, len }) = self.disk.end else { return };
        let (mut place, mut bytes) = (history, Vec::new());
        while let Some((change, next)) = self.replica.change_after(place) {
            Record::Change { bytes: change }.framed(&mut bytes);
            place = next;
        }
        self.disk.log = bytes.len().max(1);
        let commit = Box::new(self.status.commit(history, None));
        self.write(Write::Resume { len, commit, bytes: bytes.into() });
    }

    /// Has the commit record written again.
    pub(super) fn renew_commit(&mut self) {
        if self.disk.log > 0 {
            self.write(Write::Append(Bytes::new()));
        }
    }

    /// When to record that the stored data is committed, so that it can be read after a restart without a majority. That
    /// costs a sync, so it waits for a pause in the writes.
    pub(super) fn next_readable_record(&self) -> Option<Duration> {
        let since = self.disk.unreadable_since.filter(|_| self.disk.log > 0 && self.status.provenance().is_some())?;
        let idle = self.disk.pending.is_empty().then(|| self.now.max(since.saturating_add(IDLE_AFTER)));
        self.disk.is_leaving.then_some(self.now).or(idle).filter(|_| self.readable().is_some())
    }

    pub(super) fn record_readable(&mut self) {
        if self.next_readable_record().is_some_and(|due| due <= self.now) {
            self.renew_commit();
        }
    }

    pub(super) fn write(&mut self, write: Write) {
        debug_assert!(self.disk.paused.is_none(), "a write while writing is paused");
        debug_assert!(
            !matches!(write, Write::Append(_)) || self.disk.first_snapshot.is_some(),
            "a change is appended to the file of another history"
        );
        let bytes = if let Write::Append(bytes) = &write {
            2 * size_of::<Pending>() + bytes.len()
        } else {
            debug_assert!(self.disk.last_snapshot <= self.disk.done(), "two snapshots are being written");
            self.disk.last_snapshot = self.disk.ticket + 1;
            self.disk.first_snapshot.get_or_insert(self.disk.last_snapshot);
            0
        };
        self.disk.ticket += 1;
        let space = if matches!(write, Write::Replace(_)) { self.free_bytes() } else { self.capacity() };
        self.disk.len = match &write {
            Write::Append(bytes) => self.disk.len + bytes.len() as u64,
            Write::Resume { len, bytes, .. } => len + bytes.len() as u64,
            Write::Replace(bytes) | Write::Overwrite(bytes) => bytes.len() as u64,
        };
        if matches!(write, Write::Overwrite(_)) {
            self.disk.is_intact = false;
            self.disk.forget_end();
        }
        // The effects of a change that is being appended are not known yet.
        let readable = self.readable().filter(|_| matches!(&write, Write::Append(bytes) if bytes.is_empty()));
        self.disk.unreadable_since = readable.is_none().then_some(self.now);
        let (commit, len) = (self.status.commit(self.replica.history, readable), self.disk.len);
        let is_snapshot = matches!(write, Write::Replace(_) | Write::Overwrite(_));
        let (fits, since) = (len <= space, self.now);
        self.disk.pending.push_back(Pending { commit, len, is_current: true, is_snapshot, fits, since, bytes });
        self.disk.pending_bytes += bytes;
        self.outputs.push_back(Output::Persist { ticket: self.disk.ticket, write });
    }

    /// What [`Output::Persist`] asked for with this ticket, and everything before it, is on disk.
    pub fn handle_stored(&mut self, now: Duration, ticket: u64) {
        self.enter(now);
        while self.disk.done() < ticket
            && let Some(write) = self.disk.pending.pop_front()
        {
            self.disk.pending_bytes -= write.bytes;
            // The position recorded with the write, not the current one: later changes are not durable yet.
            (self.disk.stored, self.disk.failures) = (write.commit.history.at, 0);
            self.disk.bootstrapping = write.commit.provenance.bootstrapping;
            self.disk.unreadable_since = self.disk.unreadable_since.and(Some(self.now));
            (self.disk.stored_len, self.disk.has_snapshot_failed, self.disk.is_failing) = (write.len, false, false);
            self.disk.rewrite.is_owed &= !write.is_snapshot;
            self.disk.end = write.is_current.then_some(End { history: write.commit.history, len: write.len });
            self.disk.is_intact |= self.disk.last_snapshot <= self.disk.done();
        }
        self.save_if_due();
        debug_assert!(
            !self.disk.pending.is_empty() || self.disk.pending_bytes == 0,
            "finished writes count as backlog"
        );
        self.report_stored();
    }

    /// The commit record for a write; `None` if the write is no longer wanted. To have damage noticed and repaired, a
    /// driver syncs the write, then stores and syncs this record in a file of its own, and only then calls
    /// [`handle_stored`](Self::handle_stored). The last record of several writes is enough. [SV-17.4]
    ///
    /// A [`Write::Replace`] and its record should take effect together: see [`Commit::describes`].
    pub fn commit(&self, ticket: u64) -> Option<Commit> {
        let index = usize::try_from(ticket.checked_sub(self.disk.done() + 1)?).ok()?;
        Some(self.disk.pending.get(index)?.commit)
    }

    /// A write or a sync has failed, so the end of the file is unknown. The driver drops every [`Write::Append`] until
    /// the next write of another kind, which comes after a second, or up to eight after further failures.
    pub fn handle_store_failed(&mut self, now: Duration) {
        self.enter(now);
        // After a failed sync, a later successful one says nothing about the earlier data. So no pending write may be
        // acknowledged, and all of them are written again from memory.
        self.pause_writing(self.now.saturating_add(Duration::from_secs(1 << self.disk.failures.min(3))));
        self.disk.has_snapshot_failed |= self.disk.pending.iter().any(|write| write.is_snapshot);
        self.disk.is_failing |= self.disk.pending.front().is_some_and(|write| write.fits);
        // Any of them that fits may have taken effect.
        let possible = self.disk.pending.iter().map(|write| write.len).filter(|len| *len <= self.capacity());
        self.disk.stored_len = possible.fold(self.disk.stored_len, u64::max);
        self.disk.len = self.disk.stored_len;
        self.disk.pending.clear();
        (self.disk.pending_bytes, self.disk.failures) = (0, self.disk.failures.saturating_add(1));
        self.report_space();
    }

    /// Whether this replica's first snapshot and the end of the bootstrap are durable, or need not be.
    pub(super) fn is_stored(&self) -> bool {
        let is_written = self.disk.first_snapshot.is_some_and(|ticket| ticket <= self.disk.done());
        (is_written && !self.disk.bootstrapping) || !self.config.durable || self.status.is_provisional()
    }

    /// Whether a [checkpoint](Self::store_checkpoint) or another snapshot is on its way to a working disk.
    pub fn is_storing_snapshot(&self) -> bool {
        let is_due = self.next_save().is_some_and(|due| due <= self.now);
        self.disk.paused.is_none() && (is_due || self.disk.last_snapshot > self.disk.done())
    }

    pub(super) fn writing_since(&self) -> Option<Duration> {
        Some(self.disk.pending.front()?.since)
    }

    pub(super) fn waits_for_disks(&self) -> bool {
        self.config.durable && !self.status.is_provisional()
    }
}

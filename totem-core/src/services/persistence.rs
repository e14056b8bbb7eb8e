//! Persistence of the replica. [SV-10.6]
//!
//! One file holds a snapshot and a log of later changes. When the log is long, it is [rewritten](super::rewrite).

use super::ledger::EncodedChange;
use super::replica::{CHANGE_OVERHEAD, Record};
use super::storage::End;
use super::{Commit, Output, Services, Write};
use bytes::Bytes;
use std::time::Duration;

impl Services {
    pub(super) fn waits_for_disks(&self) -> bool {
        self.config.durable && !self.status.is_provisional()
    }

    /// A change that was just applied.
    pub(super) fn persist(&mut self, EncodedChange { change, bytes: layout }: &EncodedChange) {
        if !self.waits_for_disks() {
            return;
        }
        let len = CHANGE_OVERHEAD + layout.len();
        self.disk.mark_used();
        self.space.deduct(change, self.replica.history.at, len as u64);
        if !self.disk.is_paused() && self.disk.backlog() > self.config.backlog / 4 {
            self.disk.pause(self.now);
            self.rewrite.cancel();
        }
        if self.disk.is_paused() {
            return;
        }
        let mut bytes = Vec::with_capacity(len);
        Record::Change { bytes: layout.clone() }.framed(&mut bytes);
        debug_assert_eq!(bytes.len(), len, "the estimates of free space are off");
        let bytes = Bytes::from(bytes);
        // The append would fail, and the next snapshot includes the change.
        if len as u64 > self.free_bytes() && self.can_compact() {
            self.disk.skip_change();
        }
        // Never append to the file of another history, or after a skipped change: replay would build a state that never
        // existed.
        if self.disk.is_appending() {
            self.write(Write::Append(bytes.clone()));
        }
        self.note_change(&bytes);
    }

    /// Rewrites the file after the replica was replaced.
    pub(super) fn rewrite_file(&mut self) {
        self.abandon_file();
        self.disk.mark_used();
        self.save_if_due();
    }

    /// No change is appended before the next snapshot.
    pub(super) fn abandon_file(&mut self) {
        self.disk.abandon();
        self.rewrite.cancel();
    }

    /// The size of the file with the changes that it lacks, if it can be [resumed](Self::resume_file).
    pub(super) fn resumed_len(&self) -> Option<u64> {
        let end = self.disk.end().filter(|_| self.space.is_limited() && self.status.defect().is_none())?;
        Some(end.len + self.replica.log_since(end.history)?)
    }

    /// Continues the file from its last acknowledged write, which takes no space for a second copy.
    pub(super) fn resume_file(&mut self) {
        debug_assert!(self.disk.writing_since().is_none(), "a write that may still be acknowledged is cut off");
        let Some(End { history, len }) = self.disk.end() else { return };
        let (mut place, mut bytes) = (history, Vec::new());
        while let Some((change, next)) = self.replica.change_after(place) {
            Record::Change { bytes: change }.framed(&mut bytes);
            place = next;
        }
        self.disk.begin_log(bytes.len());
        let commit = Box::new(self.status.commit(history, None));
        self.write(Write::Resume { len, commit, bytes: bytes.into() });
    }

    /// Has the commit record written again.
    pub(super) fn renew_commit(&mut self) {
        if self.disk.is_appending() {
            self.write(Write::Append(Bytes::new()));
        }
    }

    /// When to record that the stored data is committed, so that it can be read after a restart without a majority.
    pub(super) fn next_readable_record(&self) -> Option<Duration> {
        let due = self.disk.readable_record_due(self.now)?;
        (self.status.provenance().is_some() && self.readable().is_some()).then_some(due)
    }

    pub(super) fn record_readable(&mut self) {
        if self.next_readable_record().is_some_and(|due| due <= self.now) {
            self.renew_commit();
        }
    }

    pub(super) fn write(&mut self, write: Write) {
        // The effects of a change that is being appended are not known yet.
        let readable = self.readable().filter(|_| matches!(&write, Write::Append(bytes) if bytes.is_empty()));
        let commit = self.status.commit(self.replica.history, readable);
        let ticket = self.disk.issue(&write, commit, self.capacity(), self.now);
        self.outputs.push_back(Output::Persist { ticket, write });
    }

    /// What [`Output::Persist`] asked for with this ticket, and everything before it, is on disk.
    pub fn handle_stored(&mut self, now: Duration, ticket: u64) {
        self.enter(now);
        if self.disk.complete(ticket, self.now) {
            self.rewrite.note_stored();
            self.space.note_compaction();
        }
        self.save_if_due();
        self.report_stored();
    }

    /// The commit record for a write; `None` if the write is no longer wanted. To have damage noticed and repaired, a
    /// driver syncs the write, then stores and syncs this record in a file of its own, and only then calls
    /// [`handle_stored`](Self::handle_stored). The last record of several writes is enough. [SV-17.4]
    ///
    /// A [`Write::Replace`] and its record should take effect together: see [`Commit::describes`].
    pub fn commit(&self, ticket: u64) -> Option<Commit> {
        self.disk.commit(ticket)
    }

    /// A write or a sync has failed, so the end of the file is unknown. The driver drops every [`Write::Append`] until
    /// the next write of another kind, which comes after a second, or up to eight after further failures.
    pub fn handle_store_failed(&mut self, now: Duration) {
        self.enter(now);
        self.disk.fail(self.capacity(), self.now);
        self.rewrite.cancel();
        self.report_space();
    }

    /// Whether this replica's first snapshot and the end of the bootstrap are durable, or need not be.
    pub(super) fn is_stored(&self) -> bool {
        self.disk.has_replica() || !self.waits_for_disks()
    }

    /// Whether a [checkpoint](Self::store_checkpoint) or another snapshot is on its way to a working disk.
    pub fn is_storing_snapshot(&self) -> bool {
        let is_due = self.next_save().is_some_and(|due| due <= self.now);
        !self.disk.is_paused() && (is_due || self.disk.is_writing_snapshot())
    }
}

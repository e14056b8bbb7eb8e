//! The state file as this member knows it: the issued and the completed writes. [SV-10.6]

use super::storage::{End, Recovered};
use super::{Commit, Position, Write};
use std::collections::VecDeque;
use std::time::Duration;

/// How long after its last write a disk counts as idle.
const IDLE_AFTER: Duration = Duration::from_secs(1);

/// Writes get consecutive tickets, and complete in that order. One snapshot at most is being written. A change is
/// appended only behind a snapshot of this replica, and only if the file has all changes before it.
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
    paused: Option<Duration>,
    failures: Failures,
    /// Bytes of log after the snapshot; 0 if the file lacks a change, or belongs to another history.
    log: usize,
    /// The size of the file after the pending writes, and before them. After a failure it may be smaller.
    len: u64,
    stored_len: u64,
    /// How far the file is durable, if it belongs to this replica's history.
    end: Option<End>,
    /// The replica has changed in this run. Until then the file stays as it is.
    is_used: bool,
    /// After a crash now, the file would be trusted.
    is_intact: bool,
    stored: Position,
    /// The commit record on disk says that the bootstrap is incomplete.
    bootstrapping: bool,
    /// When the last write began or ended, if its commit record has no readable position.
    unreadable_since: Option<Duration>,
    /// The member has asked to leave, so this may be its last write.
    is_leaving: bool,
}

/// The writes that have failed since the last good one.
#[derive(Default)]
struct Failures {
    count: u32,
    has_snapshot: bool,
    /// One of them should have fitted.
    is_unexplained: bool,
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

    // ---- the file ----------------------------------------------------------------------------------------------

    /// The size of the file after the pending writes.
    pub(super) fn file_bytes(&self) -> u64 {
        self.len
    }

    /// Its bytes behind the snapshot.
    pub(super) fn log_bytes(&self) -> usize {
        self.log
    }

    /// How far the file is durable, if it belongs to this replica's history.
    pub(super) fn end(&self) -> Option<End> {
        self.end
    }

    /// The position of the last completed write.
    pub(super) fn stored(&self) -> Position {
        self.stored
    }

    /// The position after the pending writes.
    pub(super) fn written(&self) -> Position {
        self.pending.back().map_or(self.stored, |write| write.commit.history.at)
    }

    pub(super) fn is_used(&self) -> bool {
        self.is_used
    }

    pub(super) fn is_intact(&self) -> bool {
        self.is_intact
    }

    pub(super) fn is_appending(&self) -> bool {
        self.log > 0
    }

    /// Whether this replica's first snapshot and the end of the bootstrap are durable.
    pub(super) fn has_replica(&self) -> bool {
        self.first_snapshot.is_some_and(|ticket| ticket <= self.done()) && !self.bootstrapping
    }

    /// The replica has changed, so the file has to follow.
    pub(super) fn mark_used(&mut self) {
        self.is_used = true;
    }

    /// A change is not appended, so no later one is before the next snapshot.
    pub(super) fn skip_change(&mut self) {
        self.log = 0;
    }

    /// The next write replaces or resumes the file, and has so many bytes of log. Changes are appended behind it.
    pub(super) fn begin_log(&mut self, bytes: usize) {
        self.log = bytes.max(1);
    }

    /// The file belongs to another history than the replica.
    pub(super) fn abandon(&mut self) {
        (self.log, self.first_snapshot) = (0, None);
        self.forget_end();
    }

    fn forget_end(&mut self) {
        self.end = None;
        self.pending.iter_mut().for_each(|write| write.is_current = false);
    }

    // ---- writes ------------------------------------------------------------------------------------------------

    /// Returns the ticket of a write to a volume with this capacity. `commit` describes the file after it.
    pub(super) fn issue(&mut self, write: &Write, commit: Commit, capacity: u64, now: Duration) -> u64 {
        debug_assert!(self.paused.is_none(), "a write while writing is paused");
        debug_assert!(self.is_appending(), "a write to a file that lacks a change");
        let bytes = if let Write::Append(bytes) = write {
            debug_assert!(self.first_snapshot.is_some(), "a change is appended to the file of another history");
            self.log += bytes.len();
            2 * size_of::<Pending>() + bytes.len()
        } else {
            debug_assert!(!self.is_writing_snapshot(), "two snapshots are being written");
            self.last_snapshot = self.ticket + 1;
            self.first_snapshot.get_or_insert(self.last_snapshot);
            0
        };
        self.ticket += 1;
        // A replacement has to fit beside the old file.
        let space = if matches!(write, Write::Replace(_)) { capacity.saturating_sub(self.len) } else { capacity };
        self.len = match write {
            Write::Append(bytes) => self.len + bytes.len() as u64,
            Write::Resume { len, bytes, .. } => len + bytes.len() as u64,
            Write::Replace(bytes) | Write::Overwrite(bytes) => bytes.len() as u64,
        };
        if matches!(write, Write::Overwrite(_)) {
            self.is_intact = false;
            self.forget_end();
        }
        self.unreadable_since = commit.readable.is_none().then_some(now);
        let (len, is_snapshot) = (self.len, matches!(write, Write::Replace(_) | Write::Overwrite(_)));
        let fits = len <= space;
        self.pending.push_back(Pending { commit, len, is_current: true, is_snapshot, fits, since: now, bytes });
        self.pending_bytes += bytes;
        self.ticket
    }

    /// The writes up to this ticket are durable. Returns whether a snapshot is among them.
    pub(super) fn complete(&mut self, ticket: u64, now: Duration) -> bool {
        let mut has_snapshot = false;
        while self.done() < ticket
            && let Some(write) = self.pending.pop_front()
        {
            self.pending_bytes -= write.bytes;
            // The position recorded with the write, not the current one: later changes are not durable yet.
            (self.stored, self.stored_len) = (write.commit.history.at, write.len);
            self.bootstrapping = write.commit.provenance.bootstrapping;
            self.unreadable_since = self.unreadable_since.and(Some(now));
            self.failures = Failures::default();
            self.end = write.is_current.then_some(End { history: write.commit.history, len: write.len });
            self.is_intact |= !self.is_writing_snapshot();
            has_snapshot |= write.is_snapshot;
        }
        debug_assert!(!self.pending.is_empty() || self.pending_bytes == 0, "finished writes count as backlog");
        has_snapshot
    }

    /// A write has failed on a volume with this capacity. Writing pauses for a second, or up to eight.
    pub(super) fn fail(&mut self, capacity: u64, now: Duration) {
        // After a failed sync, a later successful one says nothing about the earlier data. So no pending write may be
        // acknowledged, and all of them are written again from memory.
        self.pause(now.saturating_add(Duration::from_secs(1 << self.failures.count.min(3))));
        self.failures.count = self.failures.count.saturating_add(1);
        self.failures.has_snapshot |= self.pending.iter().any(|write| write.is_snapshot);
        self.failures.is_unexplained |= self.pending.front().is_some_and(|write| write.fits);
        // Any of them that fits may have taken effect.
        let possible = self.pending.iter().map(|write| write.len).filter(|len| *len <= capacity);
        self.stored_len = possible.fold(self.stored_len, u64::max);
        self.len = self.stored_len;
        self.pending.clear();
        self.pending_bytes = 0;
    }

    /// The last ticket that is not under way.
    fn done(&self) -> u64 {
        self.ticket - self.pending.len() as u64
    }

    /// The commit record of a write that is under way.
    pub(super) fn commit(&self, ticket: u64) -> Option<Commit> {
        let index = usize::try_from(ticket.checked_sub(self.done() + 1)?).ok()?;
        Some(self.pending.get(index)?.commit)
    }

    /// Since when the oldest write has been under way.
    pub(super) fn writing_since(&self) -> Option<Duration> {
        Some(self.pending.front()?.since)
    }

    /// The memory that the pending changes take.
    pub(super) fn backlog(&self) -> usize {
        self.pending_bytes
    }

    pub(super) fn is_writing_snapshot(&self) -> bool {
        self.last_snapshot > self.done()
    }

    /// Whether a snapshot can be written now.
    pub(super) fn is_available(&self) -> bool {
        self.is_used && !self.is_paused() && !self.is_writing_snapshot()
    }

    /// Whether a pending write will make the file intact.
    pub(super) fn is_restoring_file(&self) -> bool {
        !self.is_intact && self.is_writing_snapshot()
    }

    // ---- failures and pauses -----------------------------------------------------------------------------------

    /// How many writes have failed one after the other.
    pub(super) fn failures(&self) -> u32 {
        self.failures.count
    }

    /// Whether one of them should have fitted.
    pub(super) fn is_failing(&self) -> bool {
        self.failures.is_unexplained
    }

    pub(super) fn has_snapshot_failed(&self) -> bool {
        self.failures.has_snapshot
    }

    /// The file misses the changes of the pause, so nothing is appended to it afterwards.
    pub(super) fn pause(&mut self, until: Duration) {
        (self.log, self.first_snapshot, self.paused) = (0, None, Some(until));
    }

    pub(super) fn is_paused(&self) -> bool {
        self.paused.is_some()
    }

    /// When the pause ends; `None` while writes are under way.
    pub(super) fn pause_ends(&self) -> Option<Duration> {
        self.paused.filter(|_| self.pending.is_empty())
    }

    pub(super) fn end_pause(&mut self) {
        self.paused = None;
    }

    // ---- the readable position ---------------------------------------------------------------------------------

    pub(super) fn note_leaving(&mut self) {
        self.is_leaving = true;
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    /// When to write a commit record with a readable position, if the last one has none. That costs a sync, so it
    /// waits for a pause in the writes.
    pub(super) fn readable_record_due(&self, now: Duration) -> Option<Duration> {
        let since = self.unreadable_since.filter(|_| self.is_appending())?;
        let idle = self.pending.is_empty().then(|| now.max(since.saturating_add(IDLE_AFTER)));
        self.is_leaving.then_some(now).or(idle)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::replica::History;
    use crate::services::status::ReplicaStatus;

    const NOW: Duration = Duration::ZERO;

    fn issue(disk: &mut Disk, write: &Write, number: u64) -> u64 {
        let history = History { at: Position { ring: 4, number }, chain: 0 };
        disk.issue(write, ReplicaStatus::default().commit(history, None), 100, NOW)
    }

    /// A snapshot at change 1 and the change 2 are under way.
    fn writing() -> (Disk, [u64; 2]) {
        let mut disk = Disk::default();
        disk.begin_log(0);
        let tickets =
            [issue(&mut disk, &Write::Replace("snapshot".into()), 1), issue(&mut disk, &Write::Append("2".into()), 2)];
        (disk, tickets)
    }

    #[test]
    fn a_write_makes_only_its_own_position_durable() {
        let (mut disk, [snapshot, change]) = writing();
        assert!(!disk.has_replica() && disk.complete(snapshot, NOW) && disk.has_replica());
        assert_eq!(disk.stored().number, 1);
        assert!(!disk.complete(change, NOW));
        assert_eq!((disk.stored().number, disk.backlog()), (2, 0));
    }

    #[test]
    fn no_write_is_acknowledged_after_a_failure() {
        let (mut disk, [_, change]) = writing();
        disk.fail(100, NOW);
        disk.complete(change, NOW);
        assert_eq!((disk.stored(), disk.commit(change)), (Position::default(), None));
        assert!(disk.is_failing() && disk.is_paused() && !disk.is_appending());
    }
}

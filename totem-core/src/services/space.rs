//! The members' disk space: what they report, which requests fit, and who may overwrite its file. [SV-17.9]
//!
//! A request is held back or refused before it is sent, so all members apply the same changes.

use super::LimitKind;
use super::announcements::ANNOUNCEMENT_PREFIX;
use super::codec::wire;
use super::extension::Extension;
use super::initials::INITIAL_PREFIX;
use super::ledger::{Change, majority};
use super::replays::{REPORT_PREFIX, SENDER_PREFIX};
use super::replica::History;
use super::request::{Operation, What};
use super::rewrite::{ENTRY_OVERHEAD, MIN_GARBAGE, copy_space};
use super::{Batch, Position, Refusal, Request, Services, jobs};
use crate::wire::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// About the bytes that the log adds to a request.
const REQUEST_OVERHEAD: usize = 96;
/// How long a request that is never refused waits for a compaction.
const MAX_DELAY: Duration = Duration::from_secs(2);

/// What a member says about its volume: before each `Hello`, and whenever the others' estimate is off.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct SpaceReport {
    incarnation: u64,
    number: u64,
    /// The last change that `free` accounts for.
    history: History,
    capacity: u64,
    free: u64,
    /// What is free after a compaction; 0 if it cannot compact.
    compacted: u64,
    /// Its file would count towards a majority after a crash.
    intact: bool,
    /// A write that should have fitted has failed, and none has succeeded since.
    failing: bool,
    /// It wants to overwrite its file, or is doing so.
    queued: bool,
    /// One of its requests waits for space.
    waiting: bool,
}

wire!(struct SpaceReport { incarnation, number, history, capacity, free, compacted, intact, failing, queued, waiting });

#[derive(Default)]
pub(super) struct Space {
    capacity: Option<u64>,
    /// The last report of each member. Later changes are deducted from its free space.
    reports: BTreeMap<NodeId, SpaceReport>,
    /// The members that want to overwrite their files, in the total order of their reports.
    queue: Vec<NodeId>,
    sent: SpaceReport,
    /// A member has caught up, and its estimates may differ from everyone else's.
    is_report_due: bool,
    waiting: bool,
    /// When a request first had to wait after the last compaction.
    held_since: Option<Duration>,
}

impl Space {
    /// Whether the driver has reported a capacity.
    pub(super) fn is_limited(&self) -> bool {
        self.capacity.is_some()
    }

    /// The requests are considered again, so none [waits](Services::await_space) until one is found not to fit.
    pub(super) fn end_wait(&mut self) {
        self.waiting = false;
    }

    /// The file has been compacted, so waiting may help again.
    pub(super) fn note_compaction(&mut self) {
        self.held_since = None;
    }

    /// Accounts for a change that takes so many bytes on disk.
    pub(super) fn deduct(&mut self, change: &Change, at: Position, bytes: u64) {
        self.is_report_due |= matches!(change, Change::Activate { .. } | Change::Ready { .. });
        for report in self.reports.values_mut().filter(|report| report.history.at < at) {
            report.free = report.free.saturating_sub(bytes);
        }
    }
}

/// When a request fits on a volume.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Now,
    AfterCompaction,
    Never,
}

/// What a request does to the size of the data.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Growth {
    /// It is needed to free space or to elect a leader, and is never refused.
    Essential,
    /// It takes space only in the log.
    None,
    Bytes(u64),
    /// It is a command of this size, which may add or delete data.
    Unknown(u64),
}

impl Services {
    /// How many bytes the state files may take: the free space, and the present size of the file. Call this at the
    /// start, and when it changes. The services then compact the file in time, and refuse growth before the volumes of
    /// a majority are full. [SV-17.9]
    ///
    /// The driver must carry out [`Write::Resume`](super::Write::Resume) and
    /// [`Write::Overwrite`](super::Write::Overwrite). The call is ignored unless it stores [commit](Self::commit)
    /// records.
    pub fn handle_capacity(&mut self, now: Duration, bytes: u64) {
        self.enter(now);
        self.space.capacity = self.status.provenance().map(|_| bytes);
        self.save_if_due();
    }

    /// How soon after a command an external state should give a [snapshot](Self::handle_snapshot), so that the space of
    /// deleted data is freed. `None` if too little is at stake.
    pub fn snapshot_interval(&self) -> Option<Duration> {
        let (data, is_low) = (self.space.capacity.map(|_| self.data_bytes())?, self.is_space_low());
        let seconds = u64::from(self.snapshot_seconds()) * if is_low { 1 } else { 30 };
        (is_low || data > MIN_GARBAGE / 4).then_some(Duration::from_secs(seconds))
    }

    /// The time between the snapshots of a state while space is low.
    fn snapshot_seconds(&self) -> u32 {
        u32::try_from(1 + self.data_bytes() / (8 << 20)).unwrap_or(u32::MAX)
    }

    pub(super) fn capacity(&self) -> u64 {
        self.space.capacity.unwrap_or(u64::MAX)
    }

    /// The free space after the pending writes.
    pub(super) fn free_bytes(&self) -> u64 {
        self.capacity().saturating_sub(self.disk.file_bytes())
    }

    /// Whether the volume is too small for the longest file, a snapshot beside it, and one more large change.
    pub(super) fn is_space_low(&self) -> bool {
        self.capacity() < 3 * self.data_bytes() + MIN_GARBAGE + (1 << 20)
    }

    // ---- reports -----------------------------------------------------------------------------------------------

    fn own_space(&self) -> Option<SpaceReport> {
        let (disk, capacity) = (&self.disk, self.space.capacity?);
        let is_stuck = disk.is_used() && !disk.is_appending() && !self.snapshot_fits();
        Some(SpaceReport {
            incarnation: self.incarnation,
            number: self.space.sent.number + 1,
            history: self.replica.history,
            capacity,
            free: if is_stuck { 0 } else { self.free_bytes() },
            compacted: if self.can_compact() { capacity.saturating_sub(self.data_bytes()) } else { 0 },
            intact: disk.is_intact(),
            failing: disk.is_failing(),
            queued: self.needs_overwrite() || self.rewrite.prepares_overwrite() || disk.is_restoring_file(),
            waiting: self.space.waiting,
        })
    }

    fn send_space(&mut self, report: SpaceReport) {
        (self.space.sent, self.space.is_report_due) = (report, false);
        self.send_extension(&Extension::Space { report: Box::new(report) });
    }

    /// Precedes the `Hello`, so each view begins with all reports and an empty queue.
    pub(super) fn introduce_space(&mut self) {
        self.space.reports.retain(|node, _| self.membership.contains(*node));
        self.space.queue.retain(|node| self.membership.contains(*node));
        if let Some(own) = self.own_space() {
            // Whether it can compact depends on the view. Until it knows, requests wait instead of being refused.
            let compacted = own.capacity.saturating_sub(self.data_bytes());
            self.send_space(SpaceReport { queued: false, compacted, ..own });
        }
    }

    /// Corrects what the others know, with one report in flight at most.
    pub(super) fn report_space(&mut self) {
        let Some(own) = self.own_space().filter(|_| self.is_open()) else { return };
        let known = self.space.reports.get(&self.me).copied().unwrap_or_default();
        let sizes = [(own.capacity, known.capacity), (own.free, known.free), (own.compacted, known.compacted)];
        let differs = sizes.iter().any(|(own_size, size)| own_size.abs_diff(*size) > own.capacity / 128)
            || own.failing != known.failing
            || (own.intact, own.queued, own.waiting) != (known.intact, known.queued, known.waiting);
        if (differs || self.space.is_report_due) && known.number == self.space.sent.number {
            self.send_space(own);
        }
    }

    pub(super) fn on_space(&mut self, from: NodeId, mut report: SpaceReport) {
        report.free = report.free.saturating_sub(self.replica.log_since(report.history).unwrap_or(0));
        let space = &mut self.space;
        space.reports.insert(from, report);
        if !report.queued {
            space.queue.retain(|node| *node != from);
        } else if !space.queue.contains(&from) {
            space.queue.push(from);
        }
        if space.waiting {
            self.send_pending();
        }
        self.save_if_due();
    }

    /// The report of a member of this view. One without a known capacity sends none.
    fn space_of(&self, node: &NodeId) -> Option<&SpaceReport> {
        let incarnation = self.view.hellos().get(node)?.incarnation;
        self.space.reports.get(node).filter(|report| report.incarnation == incarnation)
    }

    /// Whether a majority of the voters is known to keep files.
    pub(super) fn do_voters_report_space(&self) -> bool {
        let voters = &self.replica.ledger.voters;
        majority(voters, voters.iter().filter(|node| self.space_of(node).is_some()))
    }

    pub(super) fn is_space_awaited(&self) -> bool {
        self.view.hellos().keys().filter_map(|node| self.space_of(node)).any(|report| report.waiting)
    }

    // ---- overwriting -------------------------------------------------------------------------------------------

    /// Whether the members that pass the test, without this one and the `excluded`, have every acknowledged change. One
    /// that sends no reports never overwrites its file, and passes once it has stored this view.
    fn others_suffice(&self, excluded: &[NodeId], test: fn(&SpaceReport) -> bool) -> bool {
        // A sound file is not given up for one on a failing disk. Members with bad disks count each other, since an
        // overwrite may be their only way to recover.
        let is_sound = self.disk.is_intact() && !self.disk.is_failing();
        let test = |report: &SpaceReport| test(report) && !(is_sound && report.failing);
        let others = self.view.hellos().keys().filter(|node| **node != self.me && !excluded.contains(node));
        let stored = |node: &NodeId| self.view.stores()?.position_of(node);
        let passes = |node: &&NodeId| self.space_of(node).map_or_else(|| stored(node).is_some(), test);
        let (ledger, mut passing) = (&self.replica.ledger, others.filter(passes));
        // Each of two voters stores every change, but those from before they became two may be on other disks.
        let has_all = |node| ledger.voters.contains(node) && stored(node).is_some_and(|at| at >= ledger.voters_changed);
        majority(&ledger.voters, passing.clone())
            || (ledger.voters.len() == 2 && passing.any(has_all) && !self.has_written_removal())
    }

    /// Whether no majority can spare a voter, so that space is kept for a second copy.
    pub(super) fn needs_second_copy(&self) -> bool {
        self.replica.ledger.voters.len() < 3
    }

    /// Whether this member can expect to get its turn.
    pub(super) fn can_overwrite(&self) -> bool {
        self.data_bytes() <= self.capacity() && self.others_suffice(&[], |report| report.intact || report.queued)
    }

    /// Whether this member may delete its file now. The intact members include one of the majority that has stored any
    /// acknowledged change. Those ahead in the queue may delete their files at any time, so they do not count; those
    /// behind do not count this member.
    pub(super) fn may_overwrite(&self) -> bool {
        let space = &self.space;
        let ahead = match space.queue.iter().position(|node| *node == self.me) {
            _ if !self.disk.is_intact() => &[],
            Some(place) if space.sent.queued => &space.queue[..place],
            _ => return false,
        };
        self.is_open() && self.others_suffice(ahead, |report| report.intact)
    }

    /// Whether this member may have reported that it has stored the announcement of a removal. The removal can then be
    /// sent at any time, so its file may become the only one. Until then it may need an overwrite to store that.
    fn has_written_removal(&self) -> bool {
        let voters = &self.replica.ledger.voters;
        self.announcements().any(|(node, entry)| voters.contains(&node) && entry.version <= self.disk.written())
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    /// Whether a request that was made at `since` can be sent now, behind so many others with so many bytes.
    ///
    /// # Errors
    /// It will not fit on the volumes of a majority.
    pub(super) fn has_space(&self, request: &Request, since: Duration, ahead: (usize, usize)) -> Result<bool, Refusal> {
        let Some(least) = self.space.reports.values().map(|report| report.free).min() else { return Ok(true) };
        let (bytes, data) = ((request.size() + ahead.1 + (ahead.0 + 1) * REQUEST_OVERHEAD) as u64, self.data_bytes());
        let has_plenty = |report: &SpaceReport| report.free > report.capacity / 8 * 5;
        if least / 8 > data + bytes * self.view.hellos().len() as u64 && self.space.reports.values().all(has_plenty) {
            return Ok(true);
        }
        // Commands are data until their state's next snapshot, and a single voter never regains space for a copy.
        let takes_last_space = self.snapshot_fits() && copy_space(data + bytes) + bytes > self.free_bytes();
        if request.frees_space && self.replica.ledger.voters.len() == 1 && takes_last_space {
            // Not the age of the request: a backlog would pass all at once, although compactions keep making space, and
            // no request would pass if the delay is longer than its timeout.
            let delay = MAX_DELAY.saturating_mul(self.snapshot_seconds());
            let is_overdue = self.space.held_since.is_some_and(|since| self.now >= since.saturating_add(delay));
            let passes = is_overdue && !self.is_storing_snapshot();
            return if !passes && self.delays_lock() { Err(freed_too_late()) } else { Ok(passes) };
        }
        let growth = self.growth(request, ahead.1 as u64);
        let fit = |node| self.space_of(node).map_or(Fit::Now, |report| self.fit(report, bytes, growth));
        let fits =
            |when| majority(&self.replica.ledger.voters, self.view.hellos().keys().filter(|node| fit(node) <= when));
        match growth {
            _ if fits(Fit::Now) || !self.waits_for_disks() => Ok(true),
            Growth::Essential => Ok(!fits(Fit::AfterCompaction) || self.now >= since.saturating_add(MAX_DELAY)),
            _ if self.delays_lock() => Err(freed_too_late()),
            _ if fits(Fit::AfterCompaction) || ahead.0 > 0 => Ok(false),
            _ => Err(Refusal::Limit {
                kind: LimitKind::DiskSpace,
                what: format!(
                    "too few members have the disk space to write {} bytes beside {data} bytes of data: delete data, \
                     or enlarge their volumes{}",
                    request.size(),
                    request.state_name().map_or("", |_| ". Mark commands that delete with `frees_space`")
                ),
            }),
        }
    }

    /// Whether a lock has waited too long behind a request that is held back. Requests keep their order.
    fn delays_lock(&self) -> bool {
        self.requests.unsent_for(MAX_DELAY, self.now).any(affects_locks)
    }

    /// Whether this member is the only voter, and has a log that it cannot compact. Nothing is acknowledged without its
    /// disk, so a read barrier needs no record there.
    pub(super) fn answers_barriers_locally(&self) -> bool {
        self.waits_for_disks() && self.replica.ledger.voters.iter().eq([&self.me]) && !self.snapshot_fits()
    }

    /// Asks the members to compact their files.
    pub(super) fn await_space(&mut self) {
        self.space.waiting = true;
        self.space.held_since.get_or_insert(self.now);
        self.report_space();
    }

    fn fit(&self, report: &SpaceReport, bytes: u64, growth: Growth) -> Fit {
        let eighth = report.capacity / 8;
        // The shorter a command, the later it is refused: one that deletes is usually shorter than those that add.
        let allowance = if let Growth::Unknown(size) = growth { eighth / (64 + size) * 48 } else { 0 };
        let data = self.data_bytes() + if let Growth::Bytes(more) | Growth::Unknown(more) = growth { more } else { 0 };
        let limit = match growth {
            Growth::Essential | Growth::None => u64::MAX,
            Growth::Bytes(_) if self.needs_second_copy() => report.capacity / 12 * 5,
            _ => 6 * eighth + allowance,
        };
        if data > limit {
            return Fit::Never;
        }
        let margin = match growth {
            Growth::Essential => eighth / 2,
            _ if !self.needs_second_copy() => eighth - allowance / 2,
            // None fits any more, so the rest is kept for deletes.
            _ if report.compacted == 0 => 3 * eighth - allowance / 2,
            // Two voters have to overwrite their files.
            _ if self.replica.ledger.voters.len() == 2 && report.compacted < copy_space(self.data_bytes()) => eighth,
            // The whole log may have become data.
            Growth::Unknown(_) => copy_space(4 * eighth) - allowance / 8,
            _ => copy_space(data).max(eighth),
        };
        // Every member may send as much at the same time.
        let needed = (bytes + margin).max(bytes * self.view.hellos().len() as u64);
        if report.free >= needed {
            Fit::Now
        } else if report.compacted >= needed.max(report.free.saturating_add(eighth / 3)) {
            // Even with the tolerance of reports, that much garbage makes a compaction due.
            Fit::AfterCompaction
        } else {
            Fit::Never
        }
    }

    /// `ahead` bytes are in flight, and may be new data too.
    fn growth(&self, request: &Request, ahead: u64) -> Growth {
        let What::Operation(operation) = &request.what else { return Growth::Essential };
        let size = request.size() as u64 + ahead;
        match operation {
            Operation::Write { batch } => self.growth_by(batch, ahead),
            Operation::Apply { .. } if request.frees_space => Growth::Essential,
            Operation::Apply { .. } => Growth::Unknown(size),
            Operation::Send { .. } | Operation::Timer { timer: Some(_), .. } => Growth::Bytes(size),
            Operation::Publish { .. } => Growth::None,
            _ => Growth::Essential,
        }
    }

    fn growth_by(&self, batch: &Batch, ahead: u64) -> Growth {
        if batch.changes.iter().all(|(key, content)| content.is_none() || is_bookkeeping(key)) {
            return Growth::Essential;
        }
        let size = |key: &[u8], value: &[u8]| (key.len() + value.len()) as u64 + ENTRY_OVERHEAD;
        let last: BTreeMap<_, _> = batch.changes.iter().map(|(key, content)| (key, content)).collect();
        let entries = self.replica.ledger.map.entries();
        let before: u64 = last.keys().filter_map(|key| Some(size(key, &entries.get(*key)?.value))).sum();
        let after: u64 = last.iter().filter_map(|(key, content)| Some(size(key, &content.as_ref()?.value))).sum();
        if after > before { Growth::Bytes(after - before + ahead) } else { Growth::None }
    }
}

fn affects_locks(request: &Request) -> bool {
    matches!(request.what, What::Release(_) | What::Operation(Operation::Lock { .. } | Operation::Leave))
}

fn freed_too_late() -> Refusal {
    let what = "too few members have freed disk space in time: try again, and check their disks".to_owned();
    Refusal::Limit { kind: LimitKind::DiskSpace, what }
}

/// Whether an entry records the progress of a job, a member, a state version, an initial value, a comparison or a
/// change of the voters.
fn is_bookkeeping(key: &bytes::Bytes) -> bool {
    let prefixes: [&[u8]; 6] =
        [b"\0member\0", b"\0version\0", INITIAL_PREFIX, REPORT_PREFIX, SENDER_PREFIX, ANNOUNCEMENT_PREFIX];
    jobs::is_progress(key) || prefixes.iter().any(|prefix| key.starts_with(prefix))
}

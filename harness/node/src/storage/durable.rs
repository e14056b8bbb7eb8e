//! Durability before acknowledgement: holds back outputs that depend on a write until the driver reports it as durable.
//! Other outputs are not delayed.

use crate::services::Writer;
use crate::storage::disk_health::DiskHealth;
use crate::{Persist, Services, storage};
use cib_core::cib::Code;
use cib_core::replica;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long to wait before a write that has failed is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// A write that takes longer counts as failed until it is done.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long after a disk failure replies to tools are held back if no other member can store either. They are then sent
/// anyway, because the changes have been applied.
const NO_DISK_TIMEOUT: Duration = Duration::from_secs(3);

/// The write queue, with at most one write in flight. A newer document replaces a queued one, so a hung disk costs the
/// memory of three documents at most. Numbers are written separately, because they still fit on a disk that has no
/// space for a document.
#[derive(Clone, Debug, Default)]
pub(crate) struct Durable {
    /// The driver reports when a write is stored. Otherwise each step counts as done when the next output is asked for.
    pub(crate) confirmed: bool,
    /// The steps of the document that is still coming in.
    open: Vec<Persist>,
    document: Vec<Persist>,
    numbers: Numbers,
    /// The contents of other files that wait to be written, by name.
    files: BTreeMap<String, String>,
    /// Number of documents to write so far.
    requested: u64,
    in_flight: Option<InFlight>,
    stored: u64,
    held: VecDeque<Held>,
    /// The kinds of writes whose last attempt has failed.
    failed: Vec<Kind>,
    /// When to try them again.
    retry_at: Option<Duration>,
    /// The name of the state directory, for messages.
    directory: Option<String>,
    /// The time of the last input.
    pub(crate) now: Duration,
    /// The current disk failure, if any.
    pub(crate) disk_health: DiskHealth,
}

/// An output that relies on the disk.
#[derive(Clone, Debug)]
struct Held {
    /// It may be released once the document with this number is durable.
    document: u64,
    /// For a reply to a tool: when it is released even if no member can store.
    until: Option<Duration>,
    output: replica::Output,
}

/// The numbers that wait to be written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Numbers {
    sequence: Option<u64>,
    votes: Option<u32>,
    format: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Numbers,
    File,
    Document,
}

/// The write in flight.
#[derive(Clone, Debug)]
enum InFlight {
    Numbers {
        numbers: Numbers,
        since: Duration,
    },
    File {
        name: String,
        content: String,
        since: Duration,
    },
    /// A document, and the number of the newest one that it contains.
    Document {
        number: u64,
        steps: Vec<Persist>,
        since: Duration,
    },
}

impl InFlight {
    fn since(&self) -> Duration {
        match self {
            InFlight::Numbers { since, .. } | InFlight::File { since, .. } | InFlight::Document { since, .. } => *since,
        }
    }
}

impl Numbers {
    fn steps(self) -> Vec<Persist> {
        let sequence = self.sequence.into_iter().flat_map(storage::ring_steps);
        let votes = self.votes.into_iter().flat_map(storage::tracking_steps);
        sequence.chain(votes).chain(self.format.into_iter().flat_map(storage::format_steps)).collect()
    }

    /// Adds numbers that were not written, unless newer ones wait.
    fn or(self, older: Numbers) -> Numbers {
        Numbers {
            sequence: self.sequence.or(older.sequence),
            votes: self.votes.or(older.votes),
            format: self.format.or(older.format),
        }
    }
}

impl Durable {
    fn step(&mut self, step: Persist) {
        if self.open.is_empty() {
            self.requested += 1;
        }
        self.open.push(step);
    }

    /// Ends the current document: steps that follow belong to the next one.
    fn close(&mut self) {
        if !self.open.is_empty() {
            self.document = std::mem::take(&mut self.open);
        }
    }

    /// Whether nothing waits to be written.
    fn is_idle(&self) -> bool {
        self.open.is_empty() && self.document.is_empty() && self.numbers == Numbers::default() && self.files.is_empty()
    }

    /// Whether the latest content of a file is durable.
    pub(crate) fn has_stored(&self, file: &str) -> bool {
        !self.files.contains_key(file) && !matches!(&self.in_flight, Some(InFlight::File { name, .. }) if name == file)
    }

    /// Whether writes of this kind may be tried now.
    fn may_try(&self, kind: Kind) -> bool {
        self.retry_at.is_none() || !self.failed.contains(&kind)
    }

    fn next(&mut self) -> Option<Vec<Persist>> {
        self.close();
        let since = self.now;
        // One write at a time, so an older document never lands on top of a newer one. Numbers go first, because the
        // ring may be waiting for its sequence.
        if self.in_flight.is_some() {
            None
        } else if self.numbers != Numbers::default() && self.may_try(Kind::Numbers) {
            let numbers = std::mem::take(&mut self.numbers);
            self.in_flight = Some(InFlight::Numbers { numbers, since });
            Some(numbers.steps())
        } else if self.may_try(Kind::File)
            && let Some((name, content)) = self.files.pop_first()
        {
            self.in_flight = Some(InFlight::File { name: name.clone(), content: content.clone(), since });
            Some(storage::file_steps(&name, content).into())
        } else if !self.document.is_empty() && self.may_try(Kind::Document) {
            let steps = std::mem::take(&mut self.document);
            self.in_flight = Some(InFlight::Document { number: self.requested, steps: steps.clone(), since });
            Some(steps)
        } else {
            None
        }
    }

    /// Requeues the write in flight after a failure, unless a newer one supersedes it.
    fn requeue(&mut self) {
        self.close();
        let kind = match self.in_flight.take() {
            Some(InFlight::Numbers { numbers, .. }) => {
                self.numbers = self.numbers.or(numbers);
                Kind::Numbers
            }
            Some(InFlight::File { name, content, .. }) => {
                self.files.entry(name).or_insert(content);
                Kind::File
            }
            Some(InFlight::Document { steps, .. }) => {
                // Each document is complete, so a newer one already contains the changes of the failed write.
                if self.document.is_empty() {
                    self.document = steps;
                }
                Kind::Document
            }
            None => return,
        };
        self.failed.retain(|failed| *failed != kind);
        self.failed.push(kind);
        self.retry_at.get_or_insert(self.now + RETRY_INTERVAL);
    }

    /// When the write in flight counts as failed.
    fn stalls_at(&self) -> Option<Duration> {
        let at = self.in_flight.as_ref().map(|in_flight| in_flight.since() + STALL_TIMEOUT);
        at.filter(|_| !self.disk_health.is_known())
    }

    /// When held replies to tools are released even though no member can store.
    fn answers_at(&self) -> Option<Duration> {
        self.held.iter().find_map(|held| held.until).filter(|_| !self.failed.is_empty())
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        [self.retry_at, self.stalls_at(), self.answers_at()].into_iter().flatten().min()
    }
}

impl Services {
    /// From now on the driver reports when a write is on disk, and the services continue meanwhile.
    pub(crate) fn confirm_writes(&mut self) {
        self.durable.confirmed = true;
    }

    /// Names the state directory in messages to administrators.
    pub fn name_directory(&mut self, directory: &str) {
        self.durable.directory = Some(directory.to_owned());
    }

    /// The next write, once the one before is stored. Execute its steps in order, then call
    /// [`Services::handle_stored`], or [`Services::handle_unstored`] if one has failed.
    ///
    /// [`Services::poll`] gives writes too. This is for finishing them after the node has ended.
    pub fn poll_write(&mut self) -> Option<Vec<Persist>> {
        let steps = self.durable.next();
        if steps.is_some() {
            self.wake = self.next_timeout();
        }
        steps
    }

    /// Whether everything that was to be written is on disk.
    pub fn is_stored(&self) -> bool {
        self.durable.in_flight.is_none() && self.durable.is_idle()
    }

    /// Whether the driver has a write that it has not reported on.
    pub fn is_writing(&self) -> bool {
        self.durable.in_flight.is_some()
    }

    /// All steps of the last write are done, and durable. Returns the ring sequence if it was part of the write, to be
    /// passed to [`RingMember::handle_stored`](crate::RingMember::handle_stored).
    pub fn handle_stored(&mut self, now: Duration) -> Option<u64> {
        let sequence = self.take_stored(now);
        self.pump(now);
        sequence
    }

    pub(crate) fn take_stored(&mut self, now: Duration) -> Option<u64> {
        let (kind, sequence) = match self.durable.in_flight.take()? {
            InFlight::Numbers { numbers, .. } => (Kind::Numbers, numbers.sequence),
            InFlight::File { name, content, .. } => {
                self.note_stored_file(&name, &content);
                (Kind::File, None)
            }
            InFlight::Document { number, .. } => {
                // Not `requested`: documents queued since this write began are not on disk yet.
                self.durable.stored = number;
                (Kind::Document, None)
            }
        };
        self.durable.failed.retain(|failed| *failed != kind);
        // A full disk still accepts numbers, so one successful write does not prove that it has recovered.
        if self.durable.failed.is_empty() {
            self.can_store(now);
        }
        let stored = self.durable.stored;
        self.release_held(now, |held| held.document <= stored);
        sequence
    }

    /// A step of the last write has failed, because the disk is full or fails: `why` is the message for the
    /// administrator, with the directory and a remedy. The write comes again from [`Services::poll`] after a second.
    /// Until then the other members do not wait for this disk, and all tools show `why`.
    pub fn handle_unstored(&mut self, now: Duration, why: &str) {
        self.take_unstored(now, why);
        self.pump(now);
    }

    pub(crate) fn take_unstored(&mut self, now: Duration, why: &str) {
        (self.durable.now, self.last_pass) = (now, now);
        self.durable.requeue();
        self.replica.handle_unstored();
        self.cannot_store(now, why);
    }

    /// Reports that the node's initial writes failed because the disk was already full or faulty. The document is
    /// written as soon as the disk recovers.
    pub fn begin_unstored(&mut self, now: Duration, steps: Vec<Persist>, why: &str) {
        steps.into_iter().filter(storage::writes_document).for_each(|step| self.durable.step(step));
        self.durable.close();
        self.handle_unstored(now, why);
    }

    pub(crate) fn take_disk_timeout(&mut self, now: Duration) {
        if self.durable.retry_at.is_some_and(|at| at <= now) {
            self.durable.retry_at = None;
        }
        if self.durable.stalls_at().is_some_and(|at| at <= now) {
            let directory = self.durable.directory.as_deref().unwrap_or("state directory");
            let text = format!("{directory}: the disk has not answered for {} s: check it", STALL_TIMEOUT.as_secs());
            self.cannot_store(now, &text);
        }
        self.answer_unstored(now);
    }

    /// Releases outputs that wait for a failed local disk. The other members have been told of the failure, so they do
    /// not take this node's confirmation as proof of durability. Tools get their reply once all members that can store
    /// have the change, or after a timeout if there are none.
    pub(crate) fn answer_unstored(&mut self, now: Duration) {
        if !self.durable.disk_health.is_known() {
            return;
        }
        // While the disk is only slow to answer, the write may still succeed.
        let (elsewhere, failed) = (self.others_store(), !self.durable.failed.is_empty());
        self.release_held(now, |held| match held.output {
            replica::Output::Reply { .. } => elsewhere || (failed && held.until.is_some_and(|at| at <= now)),
            _ => true,
        });
    }

    /// Fails the changes that are on no disk yet. Call this before nodes join: their CIB may replace this one, and then
    /// neither their disks nor the next write would have those changes.
    pub(crate) fn fail_unstored(&mut self, now: Duration) {
        if self.others_store() {
            return;
        }
        for held in &mut self.durable.held {
            if let replica::Output::Reply { result, .. } = &mut held.output {
                *result = Err(Code::Ecomm);
            }
        }
        self.release_held(now, |held| matches!(held.output, replica::Output::Reply { .. }));
    }

    fn release_held(&mut self, now: Duration, may: impl Fn(&Held) -> bool) {
        let (free, held) = std::mem::take(&mut self.durable.held).into_iter().partition(|held| may(held));
        self.durable.held = held;
        for Held { output, .. } in free {
            self.take_replica(now, output);
        }
    }

    /// The ring member needs this sequence on disk.
    pub fn store_ring(&mut self, sequence: u64) {
        self.durable.numbers.sequence = Some(sequence);
    }

    pub(crate) fn store_votes(&mut self, votes: u32) {
        if self.durable.confirmed {
            self.durable.numbers.votes = Some(votes);
        } else {
            self.outputs.extend(storage::tracking_steps(votes).map(crate::Output::Persist).map(crate::EventOr::Output));
        }
    }

    /// Replaces a file that holds JSON.
    pub(crate) fn store_file(&mut self, name: &str, value: &impl serde::Serialize) {
        self.store_text(name, serde_json::to_string(value).expect("texts and numbers"));
    }

    /// Keeps a configuration that has lost a merge ([CB-14.13]). Files are written before the next document.
    pub(crate) fn keep_discarded(&mut self, file: &str, content: String) {
        self.store_text(file, content);
        let directory = self.durable.directory.as_deref().unwrap_or("the state directory");
        self.call_attention(format!(
            "the configuration of this node was changed apart from that of the others, and has been replaced. It is kept \
            as {file} in {directory}: repeat the changes that you need"
        ));
    }

    fn store_text(&mut self, name: &str, content: String) {
        if self.durable.confirmed {
            self.durable.files.insert(name.to_owned(), content);
        } else {
            self.note_stored_file(name, &content);
            self.outputs
                .extend(storage::file_steps(name, content).map(crate::Output::Persist).map(crate::EventOr::Output));
        }
    }

    fn note_stored_file(&mut self, name: &str, content: &str) {
        if name == storage::PROMISES_FILE {
            self.promises.handle_stored(serde_json::from_str(content).expect("written by `store_file`"));
        }
    }

    pub(crate) fn store_format(&mut self, format: u32) {
        if self.durable.confirmed {
            self.durable.numbers.format = Some(format);
        } else {
            self.outputs.extend(storage::format_steps(format).map(crate::Output::Persist).map(crate::EventOr::Output));
        }
    }

    /// Handles an output of this node's copy of the CIB: steps of writing go to the disk, and outputs that rely on them
    /// wait.
    pub(crate) fn on_replica(&mut self, now: Duration, output: replica::Output) {
        if !self.durable.confirmed {
            return self.take_replica(now, output);
        }
        match output {
            replica::Output::Persist(step) => self.durable.step(step),
            output => {
                self.durable.close();
                // The replica emits a write before the outputs that rely on it, so the newest requested document covers
                // this one. Sent earlier, it would acknowledge a change that a power cut can lose.
                if self.durable.requested > self.durable.stored && self.relies_on_disk(&output) {
                    let until = self
                        .answers_tool(&output)
                        .then_some(self.durable.disk_health.since().unwrap_or(now) + NO_DISK_TIMEOUT);
                    self.durable.held.push_back(Held { document: self.durable.requested, until, output });
                    self.answer_unstored(now);
                } else {
                    self.take_replica(now, output);
                }
            }
        }
    }

    fn answers_tool(&self, output: &replica::Output) -> bool {
        let replica::Output::Reply { id, .. } = output else { return false };
        matches!(self.writing.get(&id.0), Some(Writer::Tool { .. }))
    }

    /// Whether an output acknowledges a change, to the client that asked for it or to the member whose client waits for
    /// all disks. The cluster's own components write their status again after a crash, so they wait for no disk.
    fn relies_on_disk(&self, output: &replica::Output) -> bool {
        match output {
            replica::Output::Broadcast(message) => claims_durability(message),
            replica::Output::Reply { id, result: Ok(()), .. } => {
                matches!(self.writing.get(&id.0), Some(Writer::Client(_) | Writer::Tool { durable: true, .. }))
            }
            _ => false,
        }
    }
}

/// Whether a CIB replication message claims that a change is durable on its sender. It must not be sent before that is
/// true.
fn claims_durability(message: &[u8]) -> bool {
    message.starts_with(b"<cib_stored ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::cib::Version;
    use cib_core::replica::{MemberId, Message};

    #[test]
    fn only_the_stored_message_claims_durability() {
        let stored = Message::Stored { round: 1, origin: MemberId(1), number: 7 };
        let check = Message::Check { version: Version::new(1, 2, 3), digest: "d".into() };
        assert!(claims_durability(&stored.encode()) && !claims_durability(&check.encode()));
    }
}

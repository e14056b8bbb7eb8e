//! Durability before acknowledgement: holds back outputs that depend on a write until the driver reports it as durable.
//! Other outputs are not delayed.

use super::disk_health::others_store;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::storage::disk_health::DiskHealth;
use crate::{Persist, storage};
use cib_core::cib::Code;
use cib_core::replica;
use harness_ownership::leases;
use policy_core::coordinator::attributes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// How long to wait before a write that has failed is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// A write that takes longer counts as failed until it is done.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// How long after a disk failure replies are held back if no other member can store either.
const NO_DISK_TIMEOUT: Duration = Duration::from_secs(3);
/// The same if the disk only hangs, so that the write may still succeed. Pacemaker's tools give up after 30 s.
const HUNG_DISK_TIMEOUT: Duration = Duration::from_secs(20);
/// How many outputs wait for a failed disk at most. No member waits for its confirmations.
const MAX_HELD: usize = 4096;

/// The write queue, with at most one write in flight. A newer document replaces a queued one, so a hung disk costs the
/// memory of three documents at most. Numbers are written separately, because they still fit on a disk that has no
/// space for a document.
#[derive(Clone, Debug, Default)]
pub(crate) struct Storage {
    /// The driver reports when a write is stored. Otherwise each step counts as done when the next output is asked for.
    confirmed: bool,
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
    /// The current disk failure, if any.
    disk_health: DiskHealth,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// A step for a driver that does not confirm writes.
    Persist(Persist),
    /// An output of the replica no longer has to wait.
    Release(replica::Output),
    /// The reply that is released next is about a change that this disk lacks.
    Unstored(replica::RequestId),
    /// These declarations of leases are durable.
    LeasesStored(leases::Stored),
    /// Send this at once: the outputs that follow rely on it.
    Announce(attributes::Request),
    /// For the controller, which gives up its role if its disk has failed and another has not.
    Health { has_failed: bool, others_store: bool },
}

/// An output that relies on the disk.
#[derive(Clone, Debug)]
struct Held {
    /// It may be released once the document with this number is durable.
    document: u64,
    /// When it began to wait, or the disk failed if that was earlier.
    since: Duration,
    output: replica::Output,
}

impl Held {
    fn is_reply(&self) -> bool {
        matches!(self.output, replica::Output::Reply { .. })
    }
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

impl Storage {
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

    /// Whether a configuration that has lost a merge is only in the file that the next document replaces.
    fn has_discarded_to_write(&self) -> bool {
        self.files.keys().any(|name| name.starts_with(replica::DISCARDED_FILE))
    }

    /// The next write, once the one before is stored. It is in flight `since` this time.
    pub(crate) fn poll_write(&mut self, since: Duration) -> Option<Vec<Persist>> {
        self.close();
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
        } else if !self.document.is_empty() && self.may_try(Kind::Document) && !self.has_discarded_to_write() {
            let steps = std::mem::take(&mut self.document);
            self.in_flight = Some(InFlight::Document { number: self.requested, steps: steps.clone(), since });
            Some(steps)
        } else {
            None
        }
    }

    /// Requeues the write in flight after a failure, unless a newer one supersedes it.
    fn requeue(&mut self, now: Duration) {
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
        self.retry_at.get_or_insert(now + RETRY_INTERVAL);
    }

    /// When the write in flight counts as failed.
    fn stalls_at(&self) -> Option<Duration> {
        let at = self.in_flight.as_ref().map(|in_flight| in_flight.since() + STALL_TIMEOUT);
        at.filter(|_| !self.disk_health.is_known())
    }

    /// When the first held reply is released even though no member can store.
    fn answers_at(&self) -> Option<Duration> {
        let replies = self.held.iter().filter(|held| held.is_reply());
        self.disk_health.is_known().then(|| replies.map(|held| held.since + self.reply_timeout()).min())?
    }

    fn reply_timeout(&self) -> Duration {
        if self.failed.is_empty() { HUNG_DISK_TIMEOUT } else { NO_DISK_TIMEOUT }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        [self.retry_at, self.stalls_at(), self.answers_at()].into_iter().flatten().min()
    }

    pub(crate) fn handle_stored(&mut self, cx: &Context<'_>) -> Option<u64> {
        let (kind, sequence) = match self.in_flight.take()? {
            InFlight::Numbers { numbers, .. } => (Kind::Numbers, numbers.sequence),
            InFlight::File { name, content, .. } => {
                self.note_stored_file(&name, &content);
                (Kind::File, None)
            }
            InFlight::Document { number, .. } => {
                // Not `requested`: documents queued since this write began are not on disk yet.
                debug_assert!(self.stored <= number && number <= self.requested, "documents land in order");
                self.stored = number;
                (Kind::Document, None)
            }
        };
        self.failed.retain(|failed| *failed != kind);
        // A full disk still accepts numbers, so one successful write does not prove that it has recovered.
        if self.failed.is_empty() {
            self.can_store(cx);
        }
        let stored = self.stored;
        self.release_held(|held| held.document <= stored);
        debug_assert!(self.held.iter().all(|held| held.document <= self.requested), "or it would wait forever");
        sequence
    }

    pub(crate) fn handle_timeout(&mut self, cx: &Context<'_>) {
        if self.retry_at.is_some_and(|at| at <= cx.now) {
            self.retry_at = None;
        }
        if self.stalls_at().is_some_and(|at| at <= cx.now) {
            let directory = self.directory.as_deref().unwrap_or("state directory");
            let text = format!("{directory}: the disk has not answered for {} s: check it", STALL_TIMEOUT.as_secs());
            self.cannot_store(cx, &text);
        }
        self.answer_unstored(cx);
    }

    /// Releases the replies that wait for a failed local disk: at once if another member can store, otherwise after a
    /// timeout. Confirmations stay, because the other members would count them as copies.
    fn answer_unstored(&mut self, cx: &Context<'_>) {
        if !self.disk_health.is_known() {
            return;
        }
        let (elsewhere, timeout) = (others_store(cx), self.reply_timeout());
        self.release_held(|held| held.is_reply() && (elsewhere || held.since + timeout <= cx.now));
        if self.held.len() > MAX_HELD
            && let Some(oldest) = self.held.iter().position(|held| !held.is_reply())
        {
            self.held.remove(oldest);
        }
    }

    /// Fails the changes that are on no disk yet. Call this before nodes join: their CIB may replace this one, and then
    /// neither their disks nor the next write would have those changes.
    pub(crate) fn fail_unstored(&mut self, cx: &Context<'_>) {
        if others_store(cx) {
            return;
        }
        for held in &mut self.held {
            if let replica::Output::Reply { result, .. } = &mut held.output {
                *result = Err(Code::Ecomm);
            }
        }
        self.release_held(Held::is_reply);
    }

    fn release_held(&mut self, may: impl Fn(&Held) -> bool) {
        let (free, held) = std::mem::take(&mut self.held).into_iter().partition(|held| may(held));
        self.held = held;
        for Held { document, output, .. } in free {
            if let replica::Output::Reply { id, .. } = output
                && document > self.stored
            {
                self.outbox.push(Output::Unstored(id));
            }
            self.outbox.push(Output::Release(output));
        }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    /// From now on the driver reports when a write is on disk.
    pub(crate) fn confirm_writes(&mut self) {
        self.confirmed = true;
    }

    pub(crate) fn name_directory(&mut self, directory: &str) {
        self.directory = Some(directory.to_owned());
    }

    pub(crate) fn is_writing(&self) -> bool {
        self.in_flight.is_some()
    }

    /// Whether everything that was to be written is on disk.
    pub(crate) fn is_stored(&self) -> bool {
        !self.is_writing() && self.is_idle()
    }

    /// A step of the write in flight has failed.
    pub(crate) fn handle_write_failure(&mut self, cx: &Context<'_>, why: &str) {
        self.requeue(cx.now);
        self.cannot_store(cx, why);
    }

    /// Queues the document among the steps that have failed at the start.
    pub(crate) fn repeat_document(&mut self, steps: Vec<Persist>) {
        steps.into_iter().filter(storage::writes_document).for_each(|step| self.step(step));
        self.close();
    }

    /// Handles an output of this node's copy of the CIB: steps of writing go to the disk, and outputs that rely on them
    /// wait. Returns any other output. A reply waits only if its writer `needs_disk`: the cluster's own components
    /// write their status again after a crash.
    pub(crate) fn handle_replica(
        &mut self,
        cx: &Context<'_>,
        output: replica::Output,
        needs_disk: bool,
    ) -> Option<replica::Output> {
        if !self.confirmed {
            return Some(output);
        }
        if let replica::Output::Persist(step) = output {
            self.step(step);
            return None;
        }
        self.close();
        // The replica emits a write before the outputs that rely on it, so the newest requested document covers this
        // one. Sent earlier, it would acknowledge a change that a power cut can lose.
        if self.requested <= self.stored || !relies_on_disk(&output, needs_disk) {
            return Some(output);
        }
        let since = self.disk_health.since().unwrap_or(cx.now);
        self.held.push_back(Held { document: self.requested, since, output });
        self.answer_unstored(cx);
        None
    }

    pub(crate) fn store_ring(&mut self, sequence: u64) {
        self.numbers.sequence = Some(sequence);
    }

    pub(crate) fn store_votes(&mut self, votes: u32) {
        if self.confirmed { self.numbers.votes = Some(votes) } else { self.persist(storage::tracking_steps(votes)) }
    }

    pub(crate) fn store_format(&mut self, format: u32) {
        if self.confirmed { self.numbers.format = Some(format) } else { self.persist(storage::format_steps(format)) }
    }

    fn store_text(&mut self, name: &str, content: String) {
        if self.confirmed {
            self.files.insert(name.to_owned(), content);
        } else {
            self.note_stored_file(name, &content);
            self.persist(storage::file_steps(name, content));
        }
    }

    fn persist(&mut self, steps: [Persist; 4]) {
        debug_assert!(!self.confirmed, "such a driver takes its writes from `poll_write`");
        steps.into_iter().for_each(|step| self.outbox.push(Output::Persist(step)));
    }

    fn note_stored_file(&mut self, name: &str, content: &str) {
        if name == storage::LEASES_FILE {
            self.outbox.push(Output::LeasesStored(serde_json::from_str(content).expect("written by `store_file`")));
        }
    }

    /// Replaces a file that holds JSON.
    pub(crate) fn store_file(&mut self, name: &str, value: &impl serde::Serialize) {
        self.store_text(name, serde_json::to_string(value).expect("texts and numbers"));
    }

    /// Keeps a configuration that has lost a merge ([CB-14.13]). Files are written before the next document.
    pub(crate) fn keep_discarded(&mut self, file: &str, content: String) {
        self.store_text(file, content);
        let directory = self.directory.as_deref().unwrap_or("the state directory");
        self.outbox.call_attention(format!(
            "the configuration of this node was changed apart from that of the others, and has been replaced. It is kept \
            as {file} in {directory}: repeat the changes that you need"
        ));
    }

    /// Handles a failed or stalled write.
    fn cannot_store(&mut self, cx: &Context<'_>, why: &str) {
        if self.disk_health.fail(cx.now, why) {
            self.outbox.call_attention(format!(
                "this node cannot store changes: {why}. It goes on and tries again, and those nodes \
                 that can store them do so meanwhile"
            ));
        }
        self.announce_disk_health(cx);
        self.outbox.push(Output::Health { has_failed: true, others_store: others_store(cx) });
        self.answer_unstored(cx);
    }

    /// Handles the recovery of the disk.
    fn can_store(&mut self, cx: &Context<'_>) {
        if self.disk_health.recover() {
            self.outbox.call_attention("this node can store changes again, and has all of them");
            self.announce_disk_health(cx);
            self.outbox.push(Output::Health { has_failed: false, others_store: true });
        }
    }

    /// Updates this node's attribute if it is out of date.
    pub(crate) fn announce_disk_health(&mut self, cx: &Context<'_>) {
        if let Some(request) = self.disk_health.announce(cx) {
            self.outbox.push(Output::Announce(request));
        }
    }
}

/// Whether an output acknowledges a change, to the client that asked for it or to the member whose client waits for all
/// disks.
fn relies_on_disk(output: &replica::Output, needs_disk: bool) -> bool {
    match output {
        replica::Output::Broadcast(message) => claims_durability(message),
        replica::Output::Reply { result: Ok(()), .. } => needs_disk,
        _ => false,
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
    use crate::context::Fixture;
    use cib_core::cib::Version;
    use cib_core::replica::{MemberId, Message};

    #[test]
    fn a_client_gets_its_reply_when_the_document_is_on_disk() {
        let (node, mut storage) = (Fixture::new(1, ""), Storage::default());
        let cx = node.at(0);
        let reply = || replica::Output::Reply { id: replica::RequestId(7), result: Ok(()), output: None };
        storage.confirm_writes();
        storage.handle_replica(&cx, replica::Output::Persist(Persist::SyncDirectory), false);
        assert!(storage.handle_replica(&cx, reply(), true).is_none());
        assert!(storage.handle_replica(&cx, reply(), false).is_some(), "the controller does not wait");

        assert!(storage.poll_write(cx.now).is_some() && storage.outbox.is_empty());
        storage.handle_stored(&cx);
        std::assert_matches!(storage.outbox.take()[..], [Output::Release(replica::Output::Reply { .. })]);
    }

    #[test]
    fn a_failed_disk_confirms_nothing_and_keeps_the_configuration_that_has_lost() {
        let (node, mut storage) = (Fixture::new(1, ""), Storage::default());
        let (cx, stored) = (node.at(0), Message::Stored { round: 1, origin: MemberId(2), number: 7 });
        storage.confirm_writes();
        storage.keep_discarded("discarded-0.1-a.xml", String::new());
        storage.handle_replica(&cx, replica::Output::Persist(Persist::SyncDirectory), false);
        assert!(storage.handle_replica(&cx, replica::Output::Broadcast(stored.encode()), false).is_none());
        assert!(storage.poll_write(cx.now).is_some());
        storage.handle_write_failure(&cx, "full");
        assert_eq!((storage.poll_write(cx.now), storage.held.len()), (None, 1));
    }

    #[test]
    fn only_the_stored_message_claims_durability() {
        let stored = Message::Stored { round: 1, origin: MemberId(1), number: 7 };
        let check = Message::Check { version: Version::new(1, 2, 3), digest: "d".into() };
        assert!(claims_durability(&stored.encode()) && !claims_durability(&check.encode()));
    }
}

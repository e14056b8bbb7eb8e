//! Routes between [`Storage`], the replica and the driver's disk.

use super::Services;
use crate::Persist;
use crate::context::Context;
use crate::request::Writer;
use crate::storage::disk_health::members_with_failed_storage;
use crate::storage::durable::{Output, Storage};
use cib_core::replica;
use serde::Serialize;
use std::time::Duration;

impl Services {
    pub(super) fn with_storage<T>(&mut self, now: Duration, input: impl FnOnce(&mut Storage, &Context<'_>) -> T) -> T {
        let result = input(&mut self.storage, &context!(self, now));
        self.route(|it| it.storage.outbox(), |it, output| it.on_storage(now, output));
        result
    }

    fn on_storage(&mut self, now: Duration, output: Output) {
        match output {
            Output::Persist(step) => self.output(crate::Output::Persist(step)),
            Output::Release(output) => self.take_replica(now, output),
            Output::Unstored(id) => self.requests.durability().handle_write_failure(id),
            Output::LeasesStored(stored) => self.watchdog.handle_stored(stored),
            Output::Announce(request) => self.announce_attribute(now, request),
            Output::Health { has_failed, others_store } => self.controller.handle_disk(now, has_failed, others_store),
        }
    }

    /// Every output of the replica passes the storage, which holds back those that rely on the disk.
    pub(super) fn on_replica(&mut self, now: Duration, output: replica::Output) {
        let writer = if let replica::Output::Reply { id, .. } = &output { self.requests.writer(*id) } else { None };
        let needs_disk = writer.is_some_and(Writer::needs_disk);
        if let Some(output) = self.with_storage(now, |it, cx| it.handle_replica(cx, output, needs_disk)) {
            self.take_replica(now, output);
        }
    }

    pub(crate) fn take_stored(&mut self, now: Duration) -> Option<u64> {
        self.with_storage(now, Storage::handle_stored)
    }

    pub(crate) fn take_unstored(&mut self, now: Duration, why: &str) {
        self.last_pass = now;
        self.replica.handle_write_failure();
        self.with_storage(now, |it, cx| it.handle_write_failure(cx, why));
    }

    /// Replaces a file that holds JSON.
    pub(crate) fn store_file(&mut self, name: &str, value: &impl Serialize) {
        self.with_storage(self.last_pass, |it, _| it.store_file(name, value));
    }

    /// Call this after a change of the group or of node attributes.
    pub(super) fn update_disk_health(&mut self, now: Duration) {
        self.replica.handle_storage_failures(now, &members_with_failed_storage(&self.context(now)));
        self.requests.durability().review(&context!(self, now));
        self.with_storage(now, Storage::announce_disk_health);
        self.announce_problems(now);
    }

    /// From now on the driver reports when a write is on disk, and the services continue meanwhile.
    pub(crate) fn confirm_writes(&mut self) {
        self.storage.confirm_writes();
    }

    /// Names the state directory in messages to administrators.
    pub fn name_directory(&mut self, directory: &str) {
        self.storage.name_directory(directory);
    }

    /// The next write, once the one before is stored. Execute its steps in order, then call
    /// [`Services::handle_stored`], or [`Services::handle_write_failure`] if one has failed.
    ///
    /// [`Services::poll`] gives writes too. This is for finishing them after the node has ended.
    pub fn poll_write(&mut self) -> Option<Vec<Persist>> {
        let steps = self.storage.poll_write(self.last_pass);
        if steps.is_some() {
            self.wake = self.next_timeout();
        }
        steps
    }

    /// Whether everything that was to be written is on disk.
    pub fn is_stored(&self) -> bool {
        self.storage.is_stored()
    }

    /// Whether the driver has a write that it has not reported on.
    pub fn is_writing(&self) -> bool {
        self.storage.is_writing()
    }

    /// All steps of the last write are done, and durable. Returns the ring sequence if it was part of the write, to be
    /// passed to [`RingMember::handle_stored`](crate::RingMember::handle_stored).
    pub fn handle_stored(&mut self, now: Duration) -> Option<u64> {
        let sequence = self.take_stored(now);
        self.pump(now);
        sequence
    }

    /// A step of the last write has failed, because the disk is full or fails: `why` is the message for the
    /// administrator, with the directory and a remedy. The write comes again from [`Services::poll`] after a second.
    /// Until then the other members do not wait for this disk, and all tools show `why`.
    pub fn handle_write_failure(&mut self, now: Duration, why: &str) {
        self.take_unstored(now, why);
        self.pump(now);
    }

    /// Reports that the node's initial writes failed because the disk was already full or faulty. The document is
    /// written as soon as the disk recovers.
    pub fn begin_unstored(&mut self, now: Duration, steps: Vec<Persist>, why: &str) {
        self.storage.repeat_document(steps);
        self.handle_write_failure(now, why);
    }

    /// The ring member needs this sequence on disk.
    pub fn store_ring(&mut self, sequence: u64) {
        self.ownership.absences.note_stored_sequence(sequence);
        self.storage.store_ring(sequence);
    }
}

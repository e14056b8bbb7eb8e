//! Job queues with retry delay, a limit of attempts and dead letters. [SV-22.4]
//!
//! Jobs are entries of the map, so the ledger has no operations for them.

mod migration;
mod record;
mod steps;

pub(super) use record::is_progress;
pub use steps::{AttemptEnd, JobClaim, Retry, StoredJob};

use super::codec::Wire;
use super::replica::link;
use super::{Batch, Event, Refusal, Request, Services, bounds};
use bytes::Bytes;
use migration::Migrations;
use record::{Id, Record, Table, message_of, parse_key};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the idempotency key of a job is kept at least.
const KEY_LIFETIME: Duration = Duration::from_secs(600);

/// What this member keeps beside the map.
#[derive(Default)]
pub(super) struct Jobs {
    /// For each queue that was polled: the jobs without a lease that nobody here is claiming.
    due: BTreeMap<String, BTreeSet<Id>>,
    last_id: u64,
    pub(super) migrations: Migrations,
}

impl Services {
    /// The request that sends a job. It gets [`Refusal::Changed`] if the queue has had this idempotency key within the
    /// last ten minutes, or the [retention time](Self::key_retention) if that is longer.
    ///
    /// # Errors
    /// The map is nine tenths full. Workers need the rest to empty it.
    pub fn new_job(&mut self, queue: &str, key: Option<&[u8]>, payload: Bytes) -> Result<Request, Refusal> {
        let (map, limits, what) = (&self.replica.ledger.map, self.limits(), "maps and new jobs together");
        let key = key.map(|key| Table::IdempotencyKey.key(queue, key));
        // A duplicate takes no space.
        if key.as_ref().is_none_or(|key| map.entries().get(key).is_none()) {
            bounds::count(map.entries().len() as u64 + 2, limits.entries - limits.entries / 10, "entries", what)?;
            bounds::bytes(map.bytes() + payload.len() as u64, limits.bytes - limits.bytes / 10, what)?;
        }
        let (id, mut batch) = (self.next_job_id(), Batch::new());
        if let Some(key) = key {
            batch = batch.if_absent(key.clone()).put(key, "").for_time(KEY_LIFETIME.max(self.key_retention()));
        }
        let batch = batch.put(Table::Payload.key(queue, &id), payload);
        Ok(Request::write(batch.put(Table::Live.key(queue, &id), Record::default().write())))
    }

    /// The oldest job that is due. After `None`, wait for [`Event::JobDue`]. Every claim must be given to
    /// [`release_job`](Self::release_job) in the end.
    ///
    /// The [messages](Request::send) of the queue with the same name become jobs, each when it is the oldest.
    pub fn poll_job(&mut self, queue: &str, retry: Retry) -> Option<JobClaim> {
        if self.config.read_only || self.faults.any_stopped() {
            return None;
        }
        if !self.jobs.due.contains_key(queue) {
            self.jobs.due.insert(queue.to_owned(), self.unleased_jobs(queue));
        }
        loop {
            if self.migrate_before(queue, self.jobs.due.get(queue)?.first().copied()) {
                return None;
            }
            let id = self.jobs.due.get_mut(queue)?.pop_first()?;
            if let Some(job) = self.due_job(queue, id) {
                return Some(JobClaim { job, retry, attempt: self.next_job_id() });
            }
        }
    }

    /// Gives up a claim. `end` is `None` if this member certainly does not have the job. A given `end` is kept
    /// until the other members are reachable, and then sent; there is no timeout.
    pub fn release_job(&mut self, claim: &JobClaim, end: Option<&AttemptEnd>) {
        if let Some(end) = end {
            self.request_quietly(claim.end(end));
            // A full map may refuse that. Then the job is left as by a dead worker.
            self.request_quietly(Request::write(Batch::new().delete(claim.lease())));
        }
        self.index_job(&claim.lease());
    }

    /// Jobs that wait or run, and messages that will become jobs, without dead letters. Linear in their number.
    pub fn job_count(&self, queue: &str) -> usize {
        self.entries(&Table::Live.key(queue, &[])).count() + self.unmigrated_count(queue)
    }

    /// The oldest jobs that have used up their attempts, `limit` at most.
    pub fn dead_letters(&self, queue: &str, limit: usize) -> Vec<StoredJob> {
        let prefix = Table::Dead.key(queue, &[]);
        let jobs = self.entries(&prefix).filter_map(|(key, _)| self.job(queue, Table::Dead, *key.last_chunk()?));
        jobs.take(limit).collect()
    }

    fn next_job_id(&mut self) -> Id {
        self.jobs.last_id += 1;
        let (at, member) = (self.delivered(), link(0, &(self.me, self.incarnation).encoded()) as u64);
        let mut id = Id::default();
        id.copy_from_slice([at.ring, at.number, self.jobs.last_id, member].map(u64::to_be_bytes).as_flattened());
        id
    }

    fn unleased_jobs(&self, queue: &str) -> BTreeSet<Id> {
        let ids = |table: Table| -> BTreeSet<Id> {
            let prefix = table.key(queue, &[]);
            self.entries(&prefix).filter_map(|(key, _)| key[prefix.len()..].first_chunk().copied()).collect()
        };
        &ids(Table::Live) - &ids(Table::Lease)
    }

    /// A record of an unknown format is left to members that know it.
    fn job(&self, queue: &str, table: Table, key: Id) -> Option<StoredJob> {
        let (entry, sent) = (self.get(&table.key(queue, &key))?, self.get(&Table::Payload.key(queue, &key))?);
        let record = Record::read(entry.value.clone()).ok()?;
        let payload = match message_of(&key).and_then(|_| self.get(&Table::PayloadEnd.key(queue, &key))) {
            Some(end) => [&sent.value[..], &end.value].concat().into(),
            None => sent.value.clone(),
        };
        let id = message_of(&key).unwrap_or(sent.version);
        Some(StoredJob { queue: queue.to_owned(), key, record, version: entry.version, id, payload })
    }

    fn due_job(&self, queue: &str, id: Id) -> Option<StoredJob> {
        let is_leased = self.entries(&Table::Lease.key(queue, &id)).next().is_some();
        if is_leased { None } else { self.job(queue, Table::Live, id) }
    }

    /// An entry of the map has changed.
    pub(super) fn index_job(&mut self, key: &Bytes) {
        let Some((queue, id)) = parse_key(key).filter(|(queue, _)| self.jobs.due.contains_key(queue)) else { return };
        let is_due = self.due_job(&queue, id).is_some();
        let due = self.jobs.due.entry(queue.clone()).or_default();
        if !is_due {
            due.remove(&id);
        } else if due.insert(id) {
            self.emit(Event::JobDue { queue });
        }
    }

    /// Any entry may have changed.
    pub(super) fn reset_job_index(&mut self) {
        std::mem::take(&mut self.jobs.due).into_keys().for_each(|queue| self.emit(Event::JobDue { queue }));
    }
}

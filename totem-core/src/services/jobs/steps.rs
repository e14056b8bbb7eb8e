//! The steps of a job. Each is one conditional write, so it is atomic, and has no effect if it is repeated or late.

use super::record::{Id, Record, Table, message_of};
use crate::services::{Batch, Position, Request};
use bytes::Bytes;
use std::time::Duration;

/// Characters of a reason that are stored.
const REASON: usize = 256;
const ABANDONED: &str = "the worker died or dropped the job";

/// How often a job is tried, and how long it waits in between.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retry {
    attempts: u32,
    delay: Duration,
    longest: Duration,
}

impl Retry {
    /// This many attempts in all, at least one, with a constant delay.
    pub fn new(attempts: u32, delay: Duration) -> Self {
        Self { attempts, delay, longest: delay }
    }

    /// Exponential backoff: the delay doubles with each failure, up to `longest`.
    #[must_use]
    pub fn backoff(self, longest: Duration) -> Self {
        Self { longest: longest.max(self.delay), ..self }
    }

    /// The delay after this many failed attempts; `None` if the job is a dead letter then.
    pub fn delay_after(&self, failures: u32) -> Option<Duration> {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        (failures < self.attempts).then(|| self.delay.saturating_mul(factor).min(self.longest))
    }
}

/// A job as this member has read it.
#[derive(Clone, Debug)]
pub struct StoredJob {
    pub(super) queue: String,
    pub(super) key: Id,
    pub(super) record: Record,
    /// Of the record.
    pub(super) version: Position,
    /// Where in the order it was sent.
    pub id: Position,
    /// What was sent.
    pub payload: Bytes,
}

impl StoredJob {
    fn key(&self, table: Table) -> Bytes {
        table.key(&self.queue, &self.key)
    }

    fn if_unchanged(&self, table: Table) -> Batch {
        Batch::new().if_version(self.key(table), self.version)
    }

    fn delete(&self, batch: Batch, table: Table) -> Batch {
        let batch = batch.delete(self.key(table)).delete(self.key(Table::Payload));
        if self.is_message() { batch.delete(self.key(Table::PayloadEnd)) } else { batch }
    }

    /// Whether it was [sent](Request::send) as a message, to the queue with the name of its job queue.
    pub fn is_message(&self) -> bool {
        message_of(&self.key).is_some()
    }

    /// How many attempts had begun when it was read.
    pub fn attempts(&self) -> u32 {
        self.record.attempts
    }

    /// Why the last attempt of a dead letter failed.
    pub fn reason(&self) -> &str {
        &self.record.reason
    }

    /// Returns a dead letter to its queue, with no attempts.
    pub fn requeue(&self) -> Request {
        let batch = self.if_unchanged(Table::Dead).delete(self.key(Table::Dead));
        Request::write(batch.put(self.key(Table::Live), Record::default().write()))
    }

    /// Deletes a dead letter.
    pub fn discard(&self) -> Request {
        Request::write(self.delete(self.if_unchanged(Table::Dead), Table::Dead))
    }
}

/// This member's claim to a job, from [`Services::poll_job`](crate::services::Services::poll_job).
#[derive(Clone, Debug)]
pub struct JobClaim {
    /// The job before the claim.
    pub job: StoredJob,
    pub(super) retry: Retry,
    pub(super) attempt: Id,
}

/// How an attempt ends.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum AttemptEnd {
    /// The job is deleted.
    Done,
    /// The job is delayed, or becomes a dead letter with this reason.
    Failed(String),
    /// The attempt has failed without a result from the worker.
    Abandoned,
    /// No worker has seen it, so the attempt does not count.
    Unseen,
}

impl JobClaim {
    pub(super) fn lease(&self) -> Bytes {
        Table::Lease.key(&self.job.queue, &[self.job.key, self.attempt].concat())
    }

    /// Whether an attempt follows [`begin`](Self::begin). If not, that only records the failure of a dead worker.
    pub fn is_attempt(&self) -> bool {
        !self.job.record.running
    }

    /// The number of this attempt, from 1.
    pub fn number(&self) -> u32 {
        self.job.attempts().saturating_add(u32::from(self.is_attempt()))
    }

    /// Takes the job. It is refused if another worker was first.
    pub fn begin(&self) -> Request {
        let batch = self.job.if_unchanged(Table::Live);
        if !self.is_attempt() {
            return Request::write(self.fail(batch, ABANDONED));
        }
        let batch = batch.put(self.job.key(Table::Live), Record::new(self.number(), true).write());
        Request::write(batch.put(self.lease(), "").with_session())
    }

    /// Ends the attempt. It is refused if this member does not have the job.
    pub fn end(&self, end: &AttemptEnd) -> Request {
        let (job, batch) = (&self.job, Batch::new().if_present(self.lease()).delete(self.lease()));
        Request::write(match end {
            AttemptEnd::Done => job.delete(batch, Table::Live),
            AttemptEnd::Failed(reason) => self.fail(batch, reason),
            AttemptEnd::Abandoned => self.fail(batch, ABANDONED),
            AttemptEnd::Unseen => batch.put(job.key(Table::Live), job.record.clone().write()),
        })
    }

    fn fail(&self, batch: Batch, reason: &str) -> Batch {
        let (job, record) = (&self.job, Record::new(self.number(), false));
        if let Some(delay) = self.retry.delay_after(record.attempts) {
            return batch.put(job.key(Table::Live), record.write()).put(job.key(Table::Lease), "").for_time(delay);
        }
        let record = Record { reason: reason.chars().take(REASON).collect(), ..record };
        batch.delete(job.key(Table::Live)).put(job.key(Table::Dead), record.write())
    }
}

//! Typed job queues with retry delay, a limit of attempts and dead letters.

use super::lock::RETRY_INTERVAL;
use crate::codec::{decode, encode, encode_unchecked, result};
use crate::runtime::engine::Startup;
use crate::{CodecError, Fleet, Outcome, Position, ReadError, Refusal, RequestError, Retry, trace};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;
use std::ops::ControlFlow;
use totem_core::services::{AttemptEnd, JobClaim, StoredJob};

/// A queue that gives each job to one worker at a time, the oldest first, until it is done or a dead letter.
///
/// A partitioned worker may still be running when the next attempt begins, so jobs should be idempotent. Each job
/// counts as two or three entries against the [limits](Fleet::limits) of the maps.
///
/// The queue also has the messages that earlier releases have sent with `Fleet::queue` under the same name. Each
/// becomes a job of the type `Vec<u8>` when a worker asks for one, and keeps its ID and its place in the order.
#[derive(Debug)]
pub struct JobQueue<T> {
    fleet: Fleet,
    name: String,
    retry: Retry,
    job: PhantomData<fn(T) -> T>,
}

impl<T> Clone for JobQueue<T> {
    fn clone(&self) -> Self {
        JobQueue { fleet: self.fleet.clone(), name: self.name.clone(), ..*self }
    }
}

/// A message is stored as it was sent, and read like a job of the type `Vec<u8>`.
fn decode_job<T: DeserializeOwned>(job: &StoredJob) -> Result<T, CodecError> {
    if job.is_message() { decode(&encode_unchecked(&job.payload.to_vec())?) } else { decode(&job.payload) }
}

/// Releases a claim when it is dropped.
#[derive(Debug)]
struct Claimed {
    fleet: Fleet,
    claim: JobClaim,
    /// The result that has not been committed yet.
    end: Option<AttemptEnd>,
}

impl Drop for Claimed {
    fn drop(&mut self) {
        let (claim, end) = (self.claim.clone(), self.end.take());
        self.fleet.handle.submit(move |core| core.services.release_job(&claim, end.as_ref()));
    }
}

/// One attempt at a job. The attempt fails if it is dropped, or if its member crashes or leaves.
#[derive(Debug)]
#[must_use = "the attempt fails when it is dropped"]
pub struct Attempt<T>(Claimed, PhantomData<fn() -> T>);

impl<T: DeserializeOwned> Attempt<T> {
    /// Decodes the job. If that fails, [fail](Self::fail) the attempt: a newer program may get the next one.
    pub fn job(&self) -> Result<T, CodecError> {
        decode_job(&self.0.claim.job)
    }

    /// The job's ID, which is the same in all attempts.
    pub fn id(&self) -> Position {
        self.0.claim.job.id
    }

    /// The number of this attempt, from 1.
    pub fn number(&self) -> u32 {
        self.0.claim.number()
    }

    /// Marks the job as done, which deletes it.
    ///
    /// # Errors
    /// [`Refusal::Missing`] if this member has lost the job. After [`RequestError::Unknown`], the member keeps
    /// retrying.
    #[track_caller]
    pub fn done(self) -> impl Future<Output = Result<(), RequestError>> {
        trace::write("done", self.end(AttemptEnd::Done))
    }

    /// Fails the attempt. The job is retried after the retry delay; after its last attempt it becomes a dead letter,
    /// with the first 256 characters of `reason`.
    ///
    /// # Errors
    /// As for [`done`](Self::done).
    #[track_caller]
    pub fn fail(self, reason: impl ToString) -> impl Future<Output = Result<(), RequestError>> {
        trace::write("fail", async move { self.end(AttemptEnd::Failed(reason.to_string())).await })
    }

    async fn end(mut self, end: AttemptEnd) -> Result<(), RequestError> {
        let request = self.0.claim.end(self.0.end.insert(end));
        let ended = step_result(self.0.fleet.request(request).await, "job at this member");
        if !matches!(ended, Ok(()) | Err(RequestError::Refused(Refusal::Missing { .. }))) {
            return Err(RequestError::Unknown);
        }
        self.0.end = None;
        ended
    }
}

fn step_result(outcome: Outcome, what: &str) -> Result<(), RequestError> {
    match outcome {
        Outcome::Refused(Refusal::Changed { .. }) => Err(Refusal::Missing { what: what.to_owned() }.into()),
        outcome => result(outcome).map(drop),
    }
}

/// A job that has used up its attempts. It is kept until it is requeued or discarded.
#[derive(Debug)]
pub struct DeadLetter<T> {
    fleet: Fleet,
    stored: StoredJob,
    job: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> DeadLetter<T> {
    /// Decodes the job.
    pub fn job(&self) -> Result<T, CodecError> {
        decode_job(&self.stored)
    }

    /// The job's ID, as in [`Attempt::id`].
    pub fn id(&self) -> Position {
        self.stored.id
    }

    /// How many attempts have failed.
    pub fn attempts(&self) -> u32 {
        self.stored.attempts()
    }

    /// Why the last one failed.
    pub fn reason(&self) -> &str {
        self.stored.reason()
    }

    /// Requeues the job and resets its attempts. Fails with [`Refusal::Missing`] if it is no longer a dead letter.
    #[track_caller]
    pub fn requeue(&self) -> impl Future<Output = Result<(), RequestError>> {
        trace::write(
            "requeue",
            async move { step_result(self.fleet.request(self.stored.requeue()).await, "dead letter") },
        )
    }

    /// Deletes the job. Fails with [`Refusal::Missing`] if it is no longer a dead letter.
    #[track_caller]
    pub fn discard(&self) -> impl Future<Output = Result<(), RequestError>> {
        trace::write(
            "discard",
            async move { step_result(self.fleet.request(self.stored.discard()).await, "dead letter") },
        )
    }
}

impl<T: Serialize + DeserializeOwned> JobQueue<T> {
    /// Adds a job. Retrying after [`RequestError::Unknown`] may add it twice.
    #[track_caller]
    pub fn send(&self, job: &T) -> impl Future<Output = Result<(), RequestError>> {
        trace::write("send", self.add(None, job))
    }

    /// Adds a job unless this queue has the idempotency key already. A key is kept for ten minutes at least, and for
    /// twice [`Config::patience`](crate::Config::patience).
    #[track_caller]
    pub fn send_once(&self, key: &str, job: &T) -> impl Future<Output = Result<(), RequestError>> {
        trace::write("send_once", async move {
            match self.add(Some(key.into()), job).await {
                Err(RequestError::Refused(Refusal::Changed { .. })) => Ok(()),
                sent => sent,
            }
        })
    }

    async fn add(&self, key: Option<Vec<u8>>, job: &T) -> Result<(), RequestError> {
        let (name, payload) = (self.name.clone(), encode(job)?);
        // Wait for startup, because the job's order in the queue is derived from this member's position.
        self.fleet.await_startup(Startup::Writable).await;
        let request = self.fleet.call(move |core| core.services.new_job(&name, key.as_deref(), payload)).await;
        result(self.fleet.request(request.ok_or(Refusal::Withdrawn)??).await).map(drop)
    }

    /// Waits for a job. Returns `None` once the member has left.
    ///
    /// Cancel safe: no job is lost and no attempt is counted.
    #[track_caller]
    pub fn next(&self) -> impl Future<Output = Option<Attempt<T>>> {
        let result = |next: &Option<Attempt<T>>| match next {
            Some(attempt) if attempt.number() > 1 => "repeated",
            Some(_) => "first attempt",
            None => trace::LEFT,
        };
        trace::call("next", &["first attempt", "repeated"], result, async move {
            loop {
                let mut claimed = self.due().await?;
                let is_attempt = claimed.claim.is_attempt();
                // Set before the await: if this future is cancelled there, the drop must not count an attempt.
                claimed.end = is_attempt.then_some(AttemptEnd::Unseen);
                match self.fleet.request(claimed.claim.begin()).await {
                    Outcome::Done { .. } if is_attempt => {
                        claimed.end = Some(AttemptEnd::Abandoned);
                        return Some(Attempt(claimed, PhantomData));
                    }
                    Outcome::Refused(Refusal::Changed { .. }) => claimed.end = None,
                    Outcome::Refused(_) => {
                        claimed.end = None;
                        tokio::time::sleep(RETRY_INTERVAL).await;
                    }
                    _ => {}
                }
            }
        })
    }

    async fn due(&self) -> Option<Claimed> {
        loop {
            let JobQueue { fleet, name, retry, .. } = self.clone();
            let polled = self.fleet.call(move |core| {
                core.leave_deadline.is_none().then(|| match core.services.poll_job(&name, retry) {
                    Some(claim) => ControlFlow::Break(Claimed { fleet, claim, end: None }),
                    None => ControlFlow::Continue(core.idle_workers.entry(name).or_default().subscribe()),
                })
            });
            match polled.await?? {
                ControlFlow::Break(claimed) => return Some(claimed),
                ControlFlow::Continue(mut idle) => _ = idle.changed().await,
            }
        }
    }

    /// Counts the waiting and running jobs in the local replica, excluding dead letters. Takes linear time.
    ///
    /// # Errors
    /// As for [`Map::get`](crate::Map::get).
    #[track_caller]
    pub fn len(&self) -> impl Future<Output = Result<usize, ReadError>> {
        trace::read("len", async move {
            let name = self.name.clone();
            self.fleet.read_data(|_| true, move |services| services.job_count(&name)).await
        })
    }

    /// Whether no job is waiting or running.
    ///
    /// # Errors
    /// As for [`len`](Self::len).
    #[track_caller]
    pub fn is_empty(&self) -> impl Future<Output = Result<bool, ReadError>> {
        trace::read("is_empty", async move { Ok(self.len().await? == 0) })
    }

    /// Returns up to `limit` dead letters, oldest first.
    ///
    /// # Errors
    /// There is no majority.
    #[track_caller]
    pub fn dead_letters(&self, limit: usize) -> impl Future<Output = Result<Vec<DeadLetter<T>>, Refusal>> {
        trace::query("dead_letters", async move {
            self.fleet.current().await?;
            let name = self.name.clone();
            let all = self.fleet.read_data(|_| false, move |services| services.dead_letters(&name, limit)).await;
            let letter = |stored| DeadLetter { fleet: self.fleet.clone(), stored, job: PhantomData };
            let refusal = |error| if error == ReadError::Left { Refusal::Withdrawn } else { Refusal::TimedOut };
            Ok(all.map_err(refusal)?.into_iter().map(letter).collect())
        })
    }
}

impl Fleet {
    /// Returns the job queue called `name`.
    ///
    /// Use the same `retry` on all members: the worker that records a failure applies its own.
    pub fn jobs<T: Serialize + DeserializeOwned>(&self, name: &str, retry: Retry) -> JobQueue<T> {
        JobQueue { fleet: self.clone(), name: name.to_owned(), retry, job: PhantomData }
    }
}

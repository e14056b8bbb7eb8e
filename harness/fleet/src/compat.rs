//! Released API that has a successor: the untyped work queues.

use crate::runtime::engine::Core;
use crate::{Fleet, Outcome, Position, Request};
use bytes::Bytes;
use tokio::sync::oneshot;
use totem_core::services::Taken;

/// A replicated queue with at-least-once delivery. Each message goes to one receiver at a time, until it is
/// acknowledged.
#[derive(Clone, Debug)]
pub struct Queue {
    fleet: Fleet,
    name: String,
}

/// A received message. Dropping it without calling [`done`](Job::done) returns it to the queue.
#[derive(Debug)]
pub struct Job {
    fleet: Fleet,
    taken: Taken,
    settled: bool,
}

impl Job {
    /// The message's payload.
    pub fn payload(&self) -> &Bytes {
        &self.taken.payload
    }

    /// The message's ID. It is the same on redelivery, so it can be used for deduplication.
    pub fn id(&self) -> Position {
        self.taken.message
    }

    /// The number of earlier deliveries, to any member.
    pub fn attempts(&self) -> u32 {
        self.taken.attempts
    }

    /// Acknowledges the message, which deletes it. Refused if this member was declared failed and the message
    /// redelivered.
    pub async fn done(mut self) -> Outcome {
        self.settled = true;
        self.fleet.request(Request::confirm(self.taken.queue.clone(), self.taken.message)).await
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if !self.settled {
            let request = Request::give_back(self.taken.queue.clone(), self.taken.message);
            let (answer, _) = oneshot::channel();
            self.fleet.handle.submit(move |core| core.request(request, answer));
        }
    }
}

/// A pending receive request, which is cancelled on drop.
struct PendingReceive<'a> {
    fleet: &'a Fleet,
    taken: oneshot::Receiver<Taken>,
    answered: bool,
}

impl Drop for PendingReceive<'_> {
    fn drop(&mut self) {
        if !self.answered {
            // Close first: a message is then either in the channel, or returned to the queue by the loop.
            self.taken.close();
            match self.taken.try_recv() {
                Ok(taken) => {
                    self.fleet.handle.submit(move |core| core.services.give_back_unseen(&taken.queue, taken.message))
                }
                Err(_) => self.fleet.handle.submit(Core::release_receivers),
            };
        }
    }
}

impl Queue {
    /// Adds a message. Once committed, it survives the failure of its sender.
    pub async fn send(&self, payload: impl Into<Bytes>) -> Outcome {
        self.fleet.request(Request::send(self.name.clone(), payload)).await
    }

    /// Waits for a message. Returns `None` once the member has left.
    ///
    /// Cancel safe: no message is lost and no attempt is counted.
    pub async fn next(&self) -> Option<Job> {
        loop {
            let ((receiver, taken), name) = (oneshot::channel(), self.name.clone());
            let mut pending = PendingReceive { fleet: &self.fleet, taken, answered: false };
            self.fleet.handle.submit(move |core| core.take(name, receiver)).then_some(())?;
            let taken = (&mut pending.taken).await;
            pending.answered = true;
            match taken {
                Ok(taken) => return Some(Job { fleet: self.fleet.clone(), taken, settled: false }),
                // Too many receivers, or the member has left: the next iteration finds out which.
                Err(_) => tokio::time::sleep(std::time::Duration::from_millis(200)).await,
            }
        }
    }

    /// The number of messages in the local replica, including unacknowledged ones.
    pub async fn len(&self) -> usize {
        let name = self.name.clone();
        self.fleet.or_pending(self.fleet.read_data(|_| true, move |services| services.queue_len(&name)).await).await
    }

    /// Whether the queue has no messages.
    pub async fn is_empty(&self) -> bool {
        self.len().await == 0
    }
}

impl Fleet {
    /// Returns the queue called `name`, which all members share.
    ///
    /// It shares no messages with the [job queue](Fleet::jobs) of the same name: empty it before you stop reading it.
    #[deprecated(note = "use `Fleet::jobs`, which has typed jobs, a retry delay and dead letters")]
    pub fn queue(&self, name: impl Into<String>) -> Queue {
        Queue { fleet: self.clone(), name: name.into() }
    }
}

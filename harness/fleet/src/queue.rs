//! Work for whoever is free.

use super::engine::Core;
use super::{Fleet, Outcome, Position, Request};
use bytes::Bytes;
use tokio::sync::oneshot;
use totem_core::services::Taken;

/// A queue that all members share. Each message is given to one receiver at a time, until one has confirmed it: so it
/// is worked on at least once.
#[derive(Clone, Debug)]
pub struct Queue {
    fleet: Fleet,
    name: String,
}

/// A message to work on. Dropped without [`done`](Job::done), it goes back into the queue for somebody else.
#[derive(Debug)]
pub struct Job {
    fleet: Fleet,
    taken: Taken,
    settled: bool,
}

impl Job {
    /// What was sent.
    pub fn payload(&self) -> &Bytes {
        &self.taken.payload
    }

    /// Names the message: the same when it comes again, so that work which was done already can be recognised.
    pub fn id(&self) -> Position {
        self.taken.message
    }

    /// How often it was given out before, to this member or others.
    pub fn attempts(&self) -> u32 {
        self.taken.attempts
    }

    /// The work is done: nobody gets the message again. Refused if the others have given this member up meanwhile, and
    /// the message to somebody else.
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
            self.fleet.line.order(move |core| core.request(request, answer));
        }
    }
}

/// Somebody waits for a message; dropped, nobody does.
struct Waits<'a> {
    fleet: &'a Fleet,
    taken: oneshot::Receiver<Taken>,
    answered: bool,
}

impl Drop for Waits<'_> {
    fn drop(&mut self) {
        if !self.answered {
            self.taken.close();
            match self.taken.try_recv() {
                Ok(taken) => {
                    self.fleet.line.order(move |core| core.services.give_back_unseen(&taken.queue, taken.message))
                }
                Err(_) => self.fleet.line.order(Core::release_takers),
            };
        }
    }
}

impl Queue {
    /// Puts a message into the queue. Done, it outlives its sender.
    pub async fn send(&self, payload: impl Into<Bytes>) -> Outcome {
        self.fleet.request(Request::send(self.name.clone(), payload)).await
    }

    /// The next message, when there is one; `None` when the member has left. Cancelled, it loses no message and counts
    /// no attempt.
    pub async fn next(&self) -> Option<Job> {
        loop {
            let ((taker, taken), name) = (oneshot::channel(), self.name.clone());
            let mut waits = Waits { fleet: &self.fleet, taken, answered: false };
            self.fleet.line.order(move |core| core.take(name, taker)).then_some(())?;
            let taken = (&mut waits.taken).await;
            waits.answered = true;
            match taken {
                Ok(taken) => return Some(Job { fleet: self.fleet.clone(), taken, settled: false }),
                // Too many wait, or the member has left: the next question tells.
                Err(_) => tokio::time::sleep(std::time::Duration::from_millis(200)).await,
            }
        }
    }

    /// Messages in the queue, those that are being worked on included, as this member knows it.
    pub async fn len(&self) -> usize {
        let name = self.name.clone();
        self.fleet.read(move |core| core.services.queue_len(&name)).await.unwrap_or_default()
    }

    /// Whether there is none.
    pub async fn is_empty(&self) -> bool {
        self.len().await == 0
    }
}

impl Fleet {
    /// The queue of this name, which is there for all members.
    ///
    /// It shares no messages with the [job queue](Fleet::jobs) of the same name: empty it before you stop reading it.
    #[deprecated(note = "use `Fleet::jobs`, which has typed jobs, a retry delay and dead letters")]
    pub fn queue(&self, name: impl Into<String>) -> Queue {
        Queue { fleet: self.clone(), name: name.into() }
    }
}

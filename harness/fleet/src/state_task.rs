//! Runs a slow or async state in its own task or thread, which applies commands in their total order. [SV-17.5]

use super::engine::{Core, Mailbox};
use super::{Bytes, CodecError, Context, Outcome, Position, Refusal, Snapshot, State};
use std::any::Any;
use std::collections::VecDeque;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};
use totem_core::services::{Fingerprint, Step};
use totem_core::wire::NodeId;

/// The bytes counted per retained command in addition to its payload.
const OVERHEAD: usize = 96;

/// A [`State`] with an async `apply`, for [`Fleet::replicated_async`](super::Fleet::replicated_async).
///
/// It must be deterministic: the same commands produce the same state and replies on every member. After
/// [`restore`](Self::restore), the commands since that snapshot are replayed.
pub trait AsyncState: Send + 'static {
    /// See [`State::apply`]. Commands are applied one at a time.
    ///
    /// # Errors
    /// The command is rejected. The state must be unchanged.
    fn apply(&mut self, command: Bytes, context: &Context) -> impl Future<Output = Result<Bytes, Bytes>> + Send;

    /// As [`State::snapshot`].
    fn snapshot(&self) -> Snapshot;

    /// As [`State::restore`].
    ///
    /// # Errors
    /// The bytes are not a valid snapshot of this state.
    fn restore(&mut self, snapshot: Bytes) -> Result<(), String>;

    /// As [`State::checksum`].
    fn checksum(&self) -> Option<u64> {
        None
    }
}

/// A state that blocks instead of awaiting.
pub(super) struct Blocking<S>(pub(super) S);

impl<S: State> AsyncState for Blocking<S> {
    async fn apply(&mut self, command: Bytes, context: &Context) -> Result<Bytes, Bytes> {
        self.0.apply(command, context)
    }

    fn snapshot(&self) -> Snapshot {
        self.0.snapshot()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0.restore(snapshot)
    }

    fn checksum(&self) -> Option<u64> {
        self.0.checksum()
    }
}

/// The reply to a command, or its rejection.
pub(super) type Reply = Result<Bytes, Bytes>;

/// Why a state has stopped on this member.
#[derive(Debug, Error)]
pub(super) enum Failure {
    #[error("it refuses its snapshot: {0}")]
    Snapshot(String),
    #[error(transparent)]
    Codec(#[from] CodecError),
}

/// What a [`StateTask`] runs: an [`AsyncState`], or a typed state, whose every step can fail.
pub(super) trait TaskState: Send + 'static {
    /// Applies a command, and adds the reply to the digest.
    fn step(
        &mut self,
        command: Bytes,
        context: &Context,
        digest: &mut Fingerprint,
    ) -> impl Future<Output = Result<Reply, Failure>> + Send;

    fn save(&self) -> Result<Snapshot, Failure>;

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure>;

    fn own_checksum(&self) -> Option<u64> {
        None
    }
}

impl<S: AsyncState> TaskState for S {
    async fn step(&mut self, command: Bytes, context: &Context, digest: &mut Fingerprint) -> Result<Reply, Failure> {
        let reply = self.apply(command, context).await;
        digest.add(context, &reply);
        Ok(reply)
    }

    fn save(&self) -> Result<Snapshot, Failure> {
        Ok(self.snapshot())
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure> {
        self.restore(snapshot).map_err(Failure::Snapshot)
    }

    fn own_checksum(&self) -> Option<u64> {
        self.checksum()
    }
}

/// A closure that reads a state.
type Read = Box<dyn FnOnce(&dyn Any) + Send>;

/// An item in the queue of a [`StateTask`].
pub(super) enum Work {
    Step(Step),
    /// The command at this position is committed: send its reply to the caller.
    Answer(Position, oneshot::Sender<Outcome>),
    Read(Read),
}

/// A state and its work queue.
pub(super) struct StateTask<S> {
    pub(super) name: String,
    pub(super) me: NodeId,
    pub(super) state: S,
    pub(super) work: mpsc::UnboundedReceiver<Work>,
    pub(super) mailbox: Mailbox,
    /// Why the task ended. `None` after a panic or a runtime shutdown.
    pub(super) failure: Option<String>,
}

impl<S> Drop for StateTask<S> {
    fn drop(&mut self) {
        // A closed queue means that the event loop ended the task on purpose.
        if !self.work.is_closed() {
            let name = std::mem::take(&mut self.name);
            let reason = self.failure.take().unwrap_or_else(|| "it has panicked or lost its runtime".to_owned());
            self.mailbox.submit(move |core| core.services.handle_state_failed(core.clock.now(), &name, reason));
        }
    }
}

impl<S: TaskState> StateTask<S> {
    /// Runs until the member leaves or the state fails.
    pub(super) async fn run(mut self) {
        self.failure = self.process().await.err().map(|failure| failure.to_string());
    }

    async fn process(&mut self) -> Result<(), Failure> {
        let initial = self.snapshot()?;
        let (mut replies, mut steps) = (VecDeque::new(), 0);
        // Take a snapshot when the commands since the last one add up to its size, so the amortized cost per command is
        // constant.
        let (mut until_snapshot, mut fingerprint) = (0, Fingerprint::default());
        while let Some(work) = self.work.recv().await {
            steps += u64::from(matches!(work, Work::Step(Step::Restore(_) | Step::Apply(..))));
            match work {
                Work::Step(Step::Restore(snapshot)) => {
                    let snapshot = snapshot.unwrap_or_else(|| initial.clone());
                    until_snapshot = snapshot.len();
                    replies.clear();
                    fingerprint = Fingerprint::default();
                    self.state.load(snapshot)?;
                }
                Work::Step(Step::Apply(command, context)) => {
                    until_snapshot = until_snapshot.saturating_sub(OVERHEAD + command.len());
                    let reply = self.state.step(command, &context, &mut fingerprint).await?;
                    replies.extend((context.from.node == self.me).then_some((context.at, reply)));
                    if until_snapshot == 0 {
                        let (name, snapshot) = (self.name.clone(), self.snapshot()?);
                        until_snapshot = snapshot.len() + 64 * OVERHEAD;
                        self.mailbox.submit(move |core| core.services.handle_snapshot(&name, steps, snapshot));
                    }
                }
                Work::Step(Step::Check(check)) => {
                    // A state that cannot be saved stops at its next snapshot.
                    let snapshot = || self.state.save().unwrap_or_else(|_| Bytes::new().into());
                    let (name, report) = (self.name.clone(), fingerprint.report(self.state.own_checksum(), snapshot));
                    self.mailbox.submit(move |core| core.services.handle_report(&name, check, report));
                }
                Work::Step(_) => {}
                Work::Answer(at, caller) => _ = caller.send(outcome(&mut replies, at)),
                Work::Read(read) => read(&self.state),
            }
        }
        Ok(())
    }

    fn snapshot(&self) -> Result<Bytes, Failure> {
        Ok(self.state.save()?.collect::<Vec<_>>().concat().into())
    }
}

/// Returns the outcome of the command at `at`, and discards earlier replies.
fn outcome(replies: &mut VecDeque<(Position, Reply)>, at: Position) -> Outcome {
    let through = replies.partition_point(|(position, _)| *position <= at);
    match replies.drain(..through).next_back().filter(|(position, _)| *position == at) {
        Some((_, Ok(reply))) => Outcome::Done { at, reply },
        Some((_, Err(answer))) => Outcome::Refused(Refusal::State { answer }),
        // The command arrived as part of another member's snapshot, so its reply is unknown.
        None => Outcome::Unknown,
    }
}

impl Core {
    /// Sends newly ordered commands to the state tasks. Returns whether there were any.
    pub(super) fn feed_state_tasks(&mut self) -> bool {
        let mut any = false;
        for (name, task) in &self.state_tasks {
            while let Some(step) = self.services.poll_step(name) {
                any |= task.send(Work::Step(step)).is_ok();
            }
        }
        any
    }

    /// Queues work for a state task. A stopped task drops it, which the caller sees as a closed channel.
    pub(super) fn send_to_task(&mut self, name: &str, work: Work) {
        // Commands first, so that a read or a reply sees everything that was ordered before it.
        self.feed_state_tasks();
        if let Some(task) = self.state_tasks.get(name) {
            let _ = task.send(work);
        }
    }
}

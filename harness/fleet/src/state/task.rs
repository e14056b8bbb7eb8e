//! Runs a slow or async state in its own task or thread, which applies commands in their total order. [SV-17.5]

use super::queues::SharedCaller;
use crate::runtime::engine::{Command, Input, Mailbox};
use crate::{Bytes, CodecError, Context, Outcome, Position, Refusal, Snapshot, State, Trouble};
use std::any::Any;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use thiserror::Error;
use tokio::sync::mpsc;
use totem_core::services::{Check, Fingerprint, Report, Step};
use totem_core::wire::NodeId;

/// The bytes counted per retained command in addition to its payload.
const OVERHEAD: usize = 96;

/// A [`State`] with an async `apply`, for [`Fleet::replicated_async`](crate::Fleet::replicated_async).
///
/// It must be deterministic: the same commands produce the same state and replies on every member. After
/// [`restore`](Self::restore), the commands since that snapshot are replayed.
pub trait AsyncState: Send + 'static {
    /// Applies a command, like [`State::apply`]. Commands are applied one at a time.
    ///
    /// # Errors
    /// The command is rejected. The state must be unchanged.
    fn apply(&mut self, command: Bytes, context: &Context) -> impl Future<Output = Result<Bytes, Bytes>> + Send;

    /// Takes a snapshot, like [`State::snapshot`].
    fn snapshot(&self) -> Snapshot;

    /// Restores a snapshot, like [`State::restore`].
    ///
    /// # Errors
    /// The bytes are not a valid snapshot of this state.
    fn restore(&mut self, snapshot: Bytes) -> Result<(), String>;

    /// A checksum of the state, like [`State::checksum`].
    fn checksum(&self) -> Option<u64> {
        None
    }
}

/// A state that blocks instead of awaiting.
pub(crate) struct Blocking<S>(pub(crate) S);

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
pub(crate) type Reply = Result<Bytes, Bytes>;

/// Why a state has stopped on this member.
#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error("it refuses its snapshot: {0}")]
    Snapshot(String),
    #[error(transparent)]
    Codec(#[from] CodecError),
}

/// What a [`StateTask`] runs: an [`AsyncState`], or a typed state, whose every step can fail.
pub(crate) trait TaskState: Send + 'static {
    /// Applies a command, and adds the reply to the digest.
    fn step(
        &mut self,
        command: Bytes,
        context: &Context,
        digest: &mut Fingerprint,
    ) -> impl Future<Output = Result<Reply, Failure>> + Send;

    fn save(&self) -> Result<Bytes, CodecError>;

    /// Saves the state before its first command.
    fn save_initial(&self) -> Result<Bytes, CodecError> {
        self.save()
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure>;

    /// Sets how long idempotency keys are kept.
    fn set_retention(&mut self, _: Duration) {}

    /// Forgets expired idempotency keys, and returns whether there were any.
    fn expire_keys(&mut self) -> bool {
        false
    }

    /// Answers a check. `size` is about that of a snapshot.
    fn report(&mut self, check: Check, size: usize, fingerprint: &mut Fingerprint) -> Report;
}

impl<S: AsyncState> TaskState for S {
    async fn step(&mut self, command: Bytes, context: &Context, digest: &mut Fingerprint) -> Result<Reply, Failure> {
        let reply = self.apply(command, context).await;
        digest.add(context, &reply);
        Ok(reply)
    }

    fn save(&self) -> Result<Bytes, CodecError> {
        Ok(self.snapshot().collect::<Vec<_>>().concat().into())
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure> {
        self.restore(snapshot).map_err(Failure::Snapshot)
    }

    fn report(&mut self, check: Check, size: usize, fingerprint: &mut Fingerprint) -> Report {
        fingerprint.report_paced(check, size, self.checksum(), || Fingerprint::of_snapshot(self.snapshot()))
    }
}

/// A closure that reads a state.
type Read = Box<dyn FnOnce(&mut dyn Any) + Send>;

/// An item in the queue of a [`StateTask`].
pub(crate) enum Work {
    Step(Step),
    /// The command at this position is committed: send its reply to the caller.
    Answer(Position, SharedCaller),
    Read(Read),
    /// Take a snapshot if the state has changed, then run this on the event loop.
    Snapshot(Command),
    Retention(Duration),
}

/// A snapshot is due when the commands since the last one add up to its size, so the amortized cost per command is
/// constant.
#[derive(Default)]
struct Schedule {
    /// The bytes of the last snapshot, and of the commands from there to the last attempt.
    size: usize,
    /// The bytes of the commands since the last attempt.
    applied: usize,
    due: usize,
    has_failed: bool,
}

/// A state and its work queue.
pub(crate) struct StateTask<S> {
    pub(crate) name: String,
    pub(crate) me: NodeId,
    pub(crate) state: S,
    pub(crate) work: mpsc::UnboundedReceiver<Work>,
    /// How many items of work it has finished.
    pub(crate) finished: Arc<AtomicU64>,
    pub(crate) mailbox: Mailbox,
    /// Why the task ended. `None` after a panic or a runtime shutdown.
    pub(crate) failure: Option<String>,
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
    pub(crate) async fn run(mut self) {
        self.failure = self.process().await.err().map(|failure| failure.to_string());
    }

    async fn process(&mut self) -> Result<(), Failure> {
        let initial = self.state.save_initial()?;
        let (mut replies, mut steps) = (VecDeque::new(), 0);
        let (mut schedule, mut fingerprint) = (Schedule::default(), Fingerprint::default());
        while let Some(work) = self.work.recv().await {
            steps += u64::from(matches!(work, Work::Step(Step::Restore(_) | Step::Apply(..))));
            match work {
                Work::Step(Step::Restore(snapshot)) => {
                    if steps == 1 {
                        let (name, initial) = (self.name.clone(), initial.clone());
                        self.mailbox.submit(move |core| core.services.handle_snapshot(&name, 0, initial));
                    }
                    // The first command is followed by a snapshot, after which the initial value no longer matters.
                    let due = snapshot.as_ref().map_or(0, Bytes::len);
                    let snapshot = snapshot.unwrap_or_else(|| initial.clone());
                    if schedule.has_failed {
                        self.set_snapshot_error(None);
                    }
                    schedule = Schedule { size: snapshot.len(), due, ..Schedule::default() };
                    replies.clear();
                    fingerprint = Fingerprint::default();
                    self.state.load(snapshot)?;
                }
                Work::Step(Step::Apply(command, context)) => {
                    schedule.applied += OVERHEAD + command.len();
                    let reply = self.state.step(command, &context, &mut fingerprint).await?;
                    replies.extend((context.from.node == self.me).then_some((context.at, reply)));
                    if schedule.applied >= schedule.due {
                        self.snapshot(steps, &mut schedule);
                    }
                }
                Work::Step(Step::Check(check)) => {
                    let (name, report) = (self.name.clone(), self.state.report(check, schedule.size, &mut fingerprint));
                    self.mailbox.submit(move |core| core.services.handle_report(&name, check, report));
                    // A command may have removed the value that could not be saved.
                    if schedule.has_failed && schedule.applied > 0 && check.includes(schedule.size) {
                        self.snapshot(steps, &mut schedule);
                    }
                }
                Work::Step(_) => {}
                Work::Answer(at, caller) => caller.send(outcome(&mut replies, at)),
                Work::Read(read) => read(&mut self.state),
                Work::Snapshot(then) => {
                    if self.state.expire_keys() || schedule.applied > 0 {
                        self.snapshot(steps, &mut schedule);
                    }
                    // Through the same mailbox, so that the services have the snapshot when this runs.
                    self.mailbox.send(Input::Command(then));
                }
                Work::Retention(retention) => self.state.set_retention(retention),
            }
            self.finished.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Nothing is lost if this fails: the services keep the last snapshot and the commands since.
    fn snapshot(&self, steps: u64, schedule: &mut Schedule) {
        let (name, saved) = (self.name.clone(), self.state.save());
        if schedule.has_failed || saved.is_err() {
            self.set_snapshot_error(saved.as_ref().err());
        }
        let size = saved.as_ref().map_or(schedule.size + schedule.applied, Bytes::len);
        *schedule = Schedule { size, applied: 0, due: size + 64 * OVERHEAD, has_failed: saved.is_err() };
        let Ok(bytes) = saved else { return };
        self.mailbox.submit(move |core| core.services.handle_snapshot(&name, steps, bytes));
    }

    fn set_snapshot_error(&self, error: Option<&CodecError>) {
        let name = self.name.clone();
        let new = error.map(|error| Trouble::NoSnapshot { state: name.clone(), reason: error.to_string() });
        let is_old = move |trouble: &Trouble| matches!(trouble, Trouble::NoSnapshot { state, .. } if *state == name);
        self.mailbox.submit(move |core| core.set_issues(is_old, new));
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

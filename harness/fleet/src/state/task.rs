//! Runs a slow or async state in its own task or thread, which applies commands in their total order. [SV-17.5]

use super::queues::SharedCaller;
use crate::runtime::engine::{Command, Input, Mailbox};
use crate::{Bytes, Context, Position, Snapshot, State, Trouble};
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use totem_core::services::{Check, ExternalState, Fingerprint, Progress, Report, RunError, Runner, Step};
use totem_core::wire::NodeId;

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

/// A state whose commands and snapshots are bytes.
pub(crate) struct Untyped<S>(pub(crate) S);

impl<S: AsyncState> ExternalState for Untyped<S> {
    async fn step(
        &mut self,
        _: Duration,
        command: Bytes,
        context: &Context,
        fingerprint: &mut Fingerprint,
    ) -> Result<Result<Bytes, Bytes>, RunError> {
        let reply = self.0.apply(command, context).await;
        fingerprint.add(context, &reply);
        Ok(reply)
    }

    fn save(&self) -> Result<Bytes, RunError> {
        Ok(self.0.snapshot().collect::<Vec<_>>().concat().into())
    }

    fn load(&mut self, _: Duration, snapshot: Bytes) -> Result<(), RunError> {
        self.0.restore(snapshot).map_err(RunError::Snapshot)
    }

    fn report(&mut self, check: Check, size: usize, fingerprint: &mut Fingerprint) -> Report {
        fingerprint.report_paced(check, size, self.0.checksum(), || Fingerprint::of_snapshot(self.0.snapshot()))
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

/// The work queue of a state.
pub(crate) struct StateTask {
    pub(crate) name: String,
    pub(crate) work: mpsc::UnboundedReceiver<Work>,
    /// How many items of work it has finished.
    pub(crate) finished: Arc<AtomicU64>,
    pub(crate) mailbox: Mailbox,
    /// Why the task ended. `None` after a panic or a runtime shutdown.
    pub(crate) failure: Option<String>,
}

impl Drop for StateTask {
    fn drop(&mut self) {
        // A closed queue means that the event loop ended the task on purpose.
        if !self.work.is_closed() {
            let name = std::mem::take(&mut self.name);
            let reason = self.failure.take().unwrap_or_else(|| "it has panicked or lost its runtime".to_owned());
            self.mailbox.submit(move |core| core.services.handle_state_failed(core.clock.now(), &name, reason));
        }
    }
}

impl StateTask {
    /// Runs until the member leaves or the state fails.
    pub(crate) async fn run(mut self, me: NodeId, state: impl ExternalState) {
        self.failure = self.process(me, state).await.err().map(|failure| failure.to_string());
    }

    async fn process(&mut self, me: NodeId, state: impl ExternalState) -> Result<(), RunError> {
        let mut runner = Runner::new(me, state)?;
        while let Some(work) = self.work.recv().await {
            match work {
                Work::Step(step) => {
                    runner.handle_step(self.mailbox.shared.clock.now(), step).await?;
                    self.report(&mut runner);
                }
                Work::Answer(at, caller) => caller.send(runner.outcome(at)),
                Work::Read(read) => read(runner.state_mut()),
                Work::Snapshot(then) => {
                    runner.checkpoint(self.mailbox.shared.clock.now());
                    self.report(&mut runner);
                    // Through the same mailbox, so that the services have the snapshot when this runs.
                    self.mailbox.send(Input::Command(then));
                }
                Work::Retention(retention) => runner.state_mut().set_retention(retention),
            }
            self.finished.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Passes the runner's snapshots and reports to the event loop.
    fn report(&self, runner: &mut Runner<impl ExternalState>) {
        while let Some(progress) = runner.poll_output() {
            let name = self.name.clone();
            self.mailbox.submit(move |core| match progress {
                Progress::Snapshot { steps, snapshot } => core.services.handle_snapshot(&name, steps, snapshot),
                Progress::Report(check, report) => core.services.handle_report(&name, check, *report),
                Progress::SnapshotError(error) => core.set_issues(
                    |trouble| matches!(trouble, Trouble::NoSnapshot { state, .. } if *state == name),
                    error.map(|error| Trouble::NoSnapshot { state: name.clone(), reason: error.to_string() }),
                ),
            });
        }
    }
}

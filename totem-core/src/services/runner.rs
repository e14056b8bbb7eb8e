//! Carries out the [steps](Step) of an external state: applies commands, keeps their replies, and takes snapshots.
//! [SV-17.5]

use super::{Check, Context, Fingerprint, Outcome, Position, Refusal, Report, Step};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;
use thiserror::Error;

/// The bytes counted per retained command in addition to its payload.
const OVERHEAD: usize = 96;

/// Why a state cannot take a step, or cannot be saved.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum RunError {
    /// The state does not take a snapshot, for this reason.
    #[error("it refuses its snapshot: {0}")]
    Snapshot(String),
    /// A typed command or snapshot cannot be decoded or encoded.
    #[cfg(feature = "typed")]
    #[error(transparent)]
    Codec(#[from] super::typed::CodecError),
}

/// What a [`Runner`] runs.
pub trait ExternalState: Send + 'static {
    /// Applies a command, and adds the reply to the fingerprint. Returns the reply, or the command's rejection.
    fn step(
        &mut self,
        now: Duration,
        command: Bytes,
        context: &Context,
        fingerprint: &mut Fingerprint,
    ) -> impl Future<Output = Result<Result<Bytes, Bytes>, RunError>> + Send;

    /// Takes a snapshot.
    fn save(&self) -> Result<Bytes, RunError>;

    /// Takes a snapshot before the first command.
    fn save_initial(&self) -> Result<Bytes, RunError> {
        self.save()
    }

    /// Replaces the state with a snapshot.
    fn load(&mut self, now: Duration, snapshot: Bytes) -> Result<(), RunError>;

    /// Sets how long idempotency keys are kept.
    fn set_retention(&mut self, _: Duration) {}

    /// Forgets expired idempotency keys, and returns whether there were any.
    fn expire_keys(&mut self, _now: Duration) -> bool {
        false
    }

    /// Answers a check. `size` is about that of a snapshot.
    fn report(&mut self, check: Check, size: usize, fingerprint: &mut Fingerprint) -> Report;
}

/// An output of a [`Runner`].
#[derive(Debug)]
pub enum Progress {
    /// The arguments of [`Services::handle_snapshot`](super::Services::handle_snapshot).
    Snapshot {
        /// The steps that the snapshot includes.
        steps: u64,
        /// The state's bytes.
        snapshot: Bytes,
    },
    /// The arguments of [`Services::handle_report`](super::Services::handle_report).
    Report(Check, Box<Report>),
    /// No snapshot can be taken, or with `None` it can again. Nothing is lost meanwhile: the services keep the last
    /// snapshot and the commands since.
    SnapshotError(Option<RunError>),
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

/// An external state, and what its steps leave behind. It can run on another thread than the services.
pub struct Runner<S> {
    me: NodeId,
    state: S,
    initial: Bytes,
    /// The restores and commands so far.
    steps: u64,
    /// The replies to this member's commands.
    replies: VecDeque<(Position, Result<Bytes, Bytes>)>,
    schedule: Schedule,
    fingerprint: Fingerprint,
    outputs: VecDeque<Progress>,
}

impl<S: ExternalState> Runner<S> {
    /// Runs a state that has its initial value, at the member `me`.
    pub fn new(me: NodeId, state: S) -> Result<Self, RunError> {
        let (initial, (replies, schedule, fingerprint, outputs)) = (state.save_initial()?, Default::default());
        Ok(Self { me, state, initial, steps: 0, replies, schedule, fingerprint, outputs })
    }

    /// Carries out a step from [`Services::poll_step`](super::Services::poll_step). It waits only if the state does.
    /// After an error, the state must take no further step.
    pub async fn handle_step(&mut self, now: Duration, step: Step) -> Result<(), RunError> {
        match step {
            Step::Restore(snapshot) => {
                self.steps += 1;
                if self.steps == 1 {
                    self.outputs.push_back(Progress::Snapshot { steps: 0, snapshot: self.initial.clone() });
                }
                if self.schedule.has_failed {
                    self.outputs.push_back(Progress::SnapshotError(None));
                }
                // The first command is followed by a snapshot, after which the initial value no longer matters.
                let due = snapshot.as_ref().map_or(0, Bytes::len);
                let snapshot = snapshot.unwrap_or_else(|| self.initial.clone());
                self.schedule = Schedule { size: snapshot.len(), due, ..Schedule::default() };
                self.replies.clear();
                self.fingerprint = Fingerprint::default();
                self.state.load(now, snapshot)?;
            }
            Step::Apply(command, context) => {
                self.steps += 1;
                self.schedule.applied += OVERHEAD + command.len();
                let reply = self.state.step(now, command, &context, &mut self.fingerprint).await?;
                self.replies.extend((context.from.node == self.me).then_some((context.at, reply)));
                if self.schedule.applied >= self.schedule.due {
                    self.snapshot();
                }
            }
            Step::Check(check) => {
                let report = self.state.report(check, self.schedule.size, &mut self.fingerprint);
                self.outputs.push_back(Progress::Report(check, Box::new(report)));
                // A command may have removed the value that could not be saved.
                if self.schedule.has_failed && self.schedule.applied > 0 && check.includes(self.schedule.size) {
                    self.snapshot();
                }
            }
        }
        Ok(())
    }

    /// Takes a snapshot if the state has changed since the last one.
    pub fn checkpoint(&mut self, now: Duration) {
        if self.state.expire_keys(now) || self.schedule.applied > 0 {
            self.snapshot();
        }
    }

    fn snapshot(&mut self) {
        let saved = self.state.save();
        if self.schedule.has_failed || saved.is_err() {
            self.outputs.push_back(Progress::SnapshotError(saved.clone().err()));
        }
        let size = saved.as_ref().map_or(self.schedule.size + self.schedule.applied, Bytes::len);
        self.schedule = Schedule { size, applied: 0, due: size + 64 * OVERHEAD, has_failed: saved.is_err() };
        self.outputs.extend(saved.map(|snapshot| Progress::Snapshot { steps: self.steps, snapshot }));
    }

    /// Returns the outcome of this member's committed command at `at`, and discards earlier replies.
    pub fn outcome(&mut self, at: Position) -> Outcome {
        let through = self.replies.partition_point(|(position, _)| *position <= at);
        match self.replies.drain(..through).next_back().filter(|(position, _)| *position == at) {
            Some((_, Ok(reply))) => Outcome::Done { at, reply },
            Some((_, Err(answer))) => Outcome::Refused(Refusal::State { answer }),
            // The command arrived as part of another member's snapshot, so its reply is unknown.
            None => Outcome::Unknown,
        }
    }

    /// The next output, in order.
    pub fn poll_output(&mut self) -> Option<Progress> {
        self.outputs.pop_front()
    }

    /// The state.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// The state, for what is not replicated.
    pub fn state_mut(&mut self) -> &mut S {
        &mut self.state
    }
}

//! States that take their time: each has a task or a thread of its own, which works off what the services have put in
//! order. [SV-17.5]

use super::engine::{Core, Post};
use super::{Bytes, CodecError, Context, Outcome, Position, Refusal, Snapshot, State};
use std::any::Any;
use std::collections::VecDeque;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};
use totem_core::services::{Fingerprint, Step};
use totem_core::wire::NodeId;

/// What a kept command takes beside its bytes.
const OVERHEAD: usize = 96;

/// A [`State`] whose `apply` may await, for [`Fleet::replicated_async`](super::Fleet::replicated_async). The rules are
/// the same: whatever it waits for, the same commands give the same state and answers at every member. After
/// [`restore`](Self::restore), the commands since that snapshot come again.
pub trait AsyncState: Send + 'static {
    /// As [`State::apply`]. The next command begins when this one has ended.
    ///
    /// # Errors
    /// A refusal, which has left the state as it was.
    fn apply(&mut self, command: Bytes, context: &Context) -> impl Future<Output = Result<Bytes, Bytes>> + Send;

    /// As [`State::snapshot`].
    fn snapshot(&self) -> Snapshot;

    /// As [`State::restore`].
    ///
    /// # Errors
    /// The bytes are no snapshot of such a state.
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

/// What a state answers, or its refusal.
pub(super) type Reply = Result<Bytes, Bytes>;

/// Why a state cannot go on at this member.
#[derive(Debug, Error)]
pub(super) enum Failure {
    #[error("it refuses its snapshot: {0}")]
    Snapshot(String),
    #[error(transparent)]
    Codec(#[from] CodecError),
}

/// What a lane runs: an [`AsyncState`], or a typed state, in which every step may fail.
pub(super) trait LaneState: Send + 'static {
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

impl<S: AsyncState> LaneState for S {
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

/// Looks at a state.
type Read = Box<dyn FnOnce(&dyn Any) + Send>;

/// What a lane does, in order.
pub(super) enum Work {
    Step(Step),
    /// The command at this place is done: its sender gets the reply.
    Answer(Position, oneshot::Sender<Outcome>),
    Read(Read),
}

/// A state with its work.
pub(super) struct Lane<S> {
    pub(super) name: String,
    pub(super) me: NodeId,
    pub(super) state: S,
    pub(super) work: mpsc::UnboundedReceiver<Work>,
    pub(super) post: Post,
    /// Why it has ended, unless by a panic or with its runtime.
    pub(super) failure: Option<String>,
}

impl<S> Drop for Lane<S> {
    fn drop(&mut self) {
        // Otherwise the loop has ended it.
        if !self.work.is_closed() {
            let name = std::mem::take(&mut self.name);
            let reason = self.failure.take().unwrap_or_else(|| "it has panicked or lost its runtime".to_owned());
            self.post.order(move |core| core.services.handle_state_failed(core.clock.now(), &name, reason));
        }
    }
}

impl<S: LaneState> Lane<S> {
    /// Works until the member has left, or the state fails.
    pub(super) async fn run(mut self) {
        self.failure = self.work_off().await.err().map(|failure| failure.to_string());
    }

    async fn work_off(&mut self) -> Result<(), Failure> {
        let initial = self.snapshot()?;
        let (mut replies, mut steps) = (VecDeque::new(), 0);
        // A snapshot is due when the commands since the last one are as large as that was. So snapshots cost each
        // command a constant time.
        let (mut room, mut fingerprint) = (0, Fingerprint::default());
        while let Some(work) = self.work.recv().await {
            steps += u64::from(matches!(work, Work::Step(Step::Restore(_) | Step::Apply(..))));
            match work {
                Work::Step(Step::Restore(snapshot)) => {
                    let snapshot = snapshot.unwrap_or_else(|| initial.clone());
                    room = snapshot.len();
                    replies.clear();
                    fingerprint = Fingerprint::default();
                    self.state.load(snapshot)?;
                }
                Work::Step(Step::Apply(command, context)) => {
                    room = room.saturating_sub(OVERHEAD + command.len());
                    let reply = self.state.step(command, &context, &mut fingerprint).await?;
                    replies.extend((context.from.node == self.me).then_some((context.at, reply)));
                    if room == 0 {
                        let (name, snapshot) = (self.name.clone(), self.snapshot()?);
                        room = snapshot.len() + 64 * OVERHEAD;
                        self.post.order(move |core| {
                            core.with_services(|services| services.handle_snapshot(&name, steps, snapshot))
                        });
                    }
                }
                Work::Step(Step::Check(check)) => {
                    // A state that cannot be saved stops at its next snapshot.
                    let snapshot = || self.state.save().unwrap_or_else(|_| Bytes::new().into());
                    let (name, report) = (self.name.clone(), fingerprint.report(self.state.own_checksum(), snapshot));
                    self.post.order(move |core| core.services.handle_report(&name, check, report));
                }
                Work::Step(_) => {}
                Work::Answer(at, asker) => _ = asker.send(outcome(&mut replies, at)),
                Work::Read(read) => read(&self.state),
            }
        }
        Ok(())
    }

    fn snapshot(&self) -> Result<Bytes, Failure> {
        Ok(self.state.save()?.collect::<Vec<_>>().concat().into())
    }
}

/// What the command at this place was answered. Nobody asks for earlier ones any more.
fn outcome(replies: &mut VecDeque<(Position, Reply)>, at: Position) -> Outcome {
    let through = replies.partition_point(|(place, _)| *place <= at);
    match replies.drain(..through).next_back().filter(|(place, _)| *place == at) {
        Some((_, Ok(reply))) => Outcome::Done { at, reply },
        Some((_, Err(answer))) => Outcome::Refused(Refusal::State { answer }),
        // It came within the snapshot of another member.
        None => Outcome::Unknown,
    }
}

impl Core {
    /// Hands the lanes what has been put in order; `true` if there was something.
    pub(super) fn fill_lanes(&mut self) -> bool {
        let mut any = false;
        for (name, lane) in &self.lanes {
            while let Some(step) = self.services.poll_step(name) {
                any |= lane.send(Work::Step(step)).is_ok();
            }
        }
        any
    }

    /// Has a lane do something after all commands so far. One that has stopped drops it, which its asker notices.
    pub(super) fn in_lane(&mut self, name: &str, work: Work) {
        self.fill_lanes();
        if let Some(lane) = self.lanes.get(name) {
            let _ = lane.send(work);
        }
    }
}

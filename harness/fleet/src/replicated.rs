//! State of the program's own, the same at all members.

use super::clock::Clock;
use super::engine::{Core, Post};
use super::errands::Errand;
use super::lane::{Blocking, Lane, LaneState, Work};
use super::{AsyncState, Config, Fleet, JoinError, Outcome, Refusal, Request, State};
use bytes::Bytes;
use harness_drive::threads;
use std::any::Any;
use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Context, Wake};
use std::thread::{self, Thread};
use tokio::sync::{mpsc, oneshot};

/// A copy of some state that all members keep equal. Commands change it everywhere in the same order; reads look at the
/// copy of this member.
pub struct Replicated<S> {
    of: Arc<Named>,
    state: PhantomData<fn() -> S>,
}

/// What all clones share: tasks often take one for each command.
struct Named {
    fleet: Fleet,
    name: String,
}

impl<S> Replicated<S> {
    fn new(fleet: &Fleet, name: String) -> Self {
        Replicated { of: Arc::new(Named { fleet: fleet.clone(), name }), state: PhantomData }
    }
}

impl<S> Clone for Replicated<S> {
    fn clone(&self) -> Self {
        Replicated { of: self.of.clone(), state: PhantomData }
    }
}

impl<S> fmt::Debug for Replicated<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replicated").field("name", &self.of.name).finish_non_exhaustive()
    }
}

impl<S: Any> Replicated<S> {
    /// Changes the state at all members. [`Outcome::Done`] has what the state answered, and its place in the order of
    /// all changes.
    pub async fn command(&self, command: impl Into<Bytes>) -> Outcome {
        self.of.fleet.request(Request::command(self.of.name.clone(), command)).await
    }

    /// The same for a command that programs understand from this [`Config::state_version`] on. It is refused with
    /// [`Refusal::Version`] until all members are here with that version. After the first one, the states of older
    /// programs stop, so the deploy can no longer be rolled back.
    pub async fn command_since(&self, version: u32, command: impl Into<Bytes>) -> Outcome {
        self.of.fleet.request(Request::command(self.of.name.clone(), command).since_version(version)).await
    }

    /// Looks at this member's copy, which may be older than what others have read, by as long as a message takes; on a
    /// member that is cut off, by as long as it has been. It runs where `apply` does, and may take as long.
    ///
    /// A member without a copy waits for it while it is on its way, or for the first ten seconds after its start.
    /// `None` if it does not come, the state has [stopped](super::Trouble::Stopped), or the member has left.
    pub async fn read<T: Send + 'static>(&self, read: impl FnOnce(&S) -> T + Send + 'static) -> Option<T> {
        let name = self.of.name.clone();
        self.of.fleet.read(move |core| look(core, &name, read)).await?.await.ok().flatten()
    }

    /// The same, with every change that was done before the question.
    ///
    /// # Errors
    /// More than half of the members cannot be reached.
    pub async fn read_current<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        self.of.fleet.current().await?;
        match self.read(read).await {
            Some(value) => Ok(value),
            None => Err(self.stopped().await.unwrap_or(Refusal::Withdrawn)),
        }
    }

    async fn stopped(&self) -> Option<Refusal> {
        let name = self.of.name.clone();
        self.of.fleet.look(move |services| services.ensure_running(&name).err()).await?
    }
}

/// Reads a state where its `apply` runs.
fn look<S: Any, T: Send + 'static>(
    core: &mut Core,
    name: &str,
    read: impl FnOnce(&S) -> T + Send + 'static,
) -> oneshot::Receiver<Option<T>> {
    let (tell, answer) = oneshot::channel();
    let read = move |state: Option<&S>| _ = tell.send(state.map(read));
    if core.lanes.contains_key(name) && core.services.ensure_running(name).is_ok() {
        let read =
            |state: &dyn Any| read(state.downcast_ref().or_else(|| state.downcast_ref().map(|Blocking(state)| state)));
        core.in_lane(name, Work::Read(Box::new(read)));
    } else {
        read(core.services().state(name));
    }
    answer
}

impl Fleet {
    /// Replicates a state under a name that is the same at all members, beginning with the same value everywhere. A
    /// member that comes later, or back, receives the state of the others in its place.
    ///
    /// This is the layer below [`state`](Fleet::state), for an encoding of your own or snapshots in pieces.
    ///
    /// Its `apply` shares a thread with this member's maps, locks and leases, which is fastest. One that takes more
    /// than milliseconds belongs in [`replicated_slow`](Fleet::replicated_slow) or
    /// [`replicated_async`](Fleet::replicated_async). Members may differ in which of the three they use. Here, senders
    /// wait for a member that falls behind, and ten seconds of delay take its member out of the fleet until it has
    /// ended.
    ///
    /// # Errors
    /// The state does not take the snapshot that others made of it: the members run different versions of it.
    pub async fn replicated<S: State>(&self, name: impl Into<String>, state: S) -> Result<Replicated<S>, JoinError> {
        let name = name.into();
        let registered = {
            let name = name.clone();
            self.ask(move |core| {
                core.lanes.remove(&name);
                core.with_services(|services| services.register(&name, state))
            })
            .await
        };
        match registered {
            Some(Ok(())) => Ok(Replicated::new(self, name)),
            Some(Err(error)) => Err(JoinError::State(format!("the state '{name}': {error}"))),
            None => Err(JoinError::State(format!("the state '{name}': this member has left"))),
        }
    }

    /// As [`replicated`](Fleet::replicated), for a state that may block for any time. It has a thread of its own, and
    /// only its own commands and reads at this member wait for it: no turn, no map, no other state, no other member.
    /// Commands that it has not come to yet wait in memory, and so does its last snapshot; if they exceed that by 256
    /// MiB, it [stops](super::Trouble::Stopped).
    ///
    /// # Errors
    /// As `replicated`, or the name is in use at this member.
    pub async fn replicated_slow<S: State>(
        &self,
        name: impl Into<String>,
        state: S,
    ) -> Result<Replicated<S>, JoinError> {
        self.in_blocking_lane(name.into(), Blocking(state)).await
    }

    pub(super) async fn in_blocking_lane<S: Any>(
        &self,
        name: String,
        state: impl LaneState,
    ) -> Result<Replicated<S>, JoinError> {
        // A simulation has no threads.
        let start = if matches!(self.line.shared.clock, Clock::Machine) { in_thread } else { in_task };
        self.in_lane(name, state, start).await
    }

    /// As [`replicated_slow`](Fleet::replicated_slow), for a state that awaits. It is a task of the tokio runtime in
    /// which this is called.
    ///
    /// # Errors
    /// As `replicated_slow`.
    pub async fn replicated_async<S: AsyncState>(
        &self,
        name: impl Into<String>,
        state: S,
    ) -> Result<Replicated<S>, JoinError> {
        self.in_lane(name.into(), state, in_task).await
    }

    async fn in_lane<S: Any>(
        &self,
        name: String,
        state: impl LaneState,
        start: fn(Errand) -> io::Result<()>,
    ) -> Result<Replicated<S>, JoinError> {
        let replicated = Replicated::new(self, name.clone());
        let ((give, work), me, post) =
            (mpsc::unbounded_channel(), Config::number(self.name()), Post::clone(&self.line));
        start(Box::pin(Lane { name: name.clone(), me, state, work, post, failure: None }.run()))?;
        let registered = self.ask(move |core| {
            let is_new = core.services.register_apart(&name) && core.lanes.insert(name.clone(), give).is_none();
            is_new.then(|| look(core, &name, |_: &S| ()))
        });
        let reason = match registered.await {
            Some(Some(caught_up)) => match caught_up.await {
                Ok(Some(())) => return Ok(replicated),
                _ => "it has panicked",
            },
            Some(None) => "this member has one of that name already",
            None => "this member has left",
        };
        if let Some(stopped) = replicated.stopped().await {
            return Err(JoinError::State(stopped.to_string()));
        }
        Err(JoinError::State(format!("the state '{}': {reason}", replicated.of.name)))
    }

    /// Waits until this member's copies hold every change that was done before the question.
    ///
    /// # Errors
    /// More than half of the members cannot be reached.
    pub async fn current(&self) -> Result<(), Refusal> {
        match self.request(Request::current()).await {
            Outcome::Done { .. } => Ok(()),
            Outcome::Refused(refusal) => Err(refusal),
            // It changed nothing, so it can be told as what it is: no answer in time.
            _ => Err(Refusal::TimedOut),
        }
    }
}

fn in_task(lane: Errand) -> io::Result<()> {
    tokio::runtime::Handle::try_current().map_err(io::Error::other)?.spawn(lane);
    Ok(())
}

/// Without a runtime around it, so that the state may block on one of its own.
fn in_thread(mut lane: Errand) -> io::Result<()> {
    struct Unpark(Thread);

    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }

    let work = move || {
        let waker = Arc::new(Unpark(thread::current())).into();
        while lane.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            thread::park();
        }
    };
    threads::spawn("fleet-slow", work).map(drop)
}

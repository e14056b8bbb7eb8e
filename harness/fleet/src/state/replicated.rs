//! User-defined replicated state machines on raw bytes.

use super::queues::WorkQueue;
use super::task::{Blocking, StateTask, Untyped, Work};
use crate::runtime::background::Task;
use crate::runtime::clock::Clock;
use crate::runtime::engine::{Core, Mailbox};
use crate::{AsyncState, Config, Fleet, NotDone, Outcome, Refusal, Request, State, StateFault, trace};
use bytes::Bytes;
use std::any::Any;
use std::fmt;
use std::io;
use std::marker::PhantomData;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::task::{Context, Wake};
use std::thread::{self, Thread};
use tokio::sync::{mpsc, oneshot};
use totem_core::services::ExternalState;

/// Why a replicated state cannot be registered.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum StateError {
    /// The state cannot run at this member, for example because this program cannot read what is stored.
    #[error("the state '{state}' has stopped at this member: {fault}")]
    #[non_exhaustive]
    Stopped {
        /// The state's name.
        state: String,
        /// The reason.
        fault: StateFault,
    },
    /// This member has registered a state of this name already. Clone its handle instead.
    #[error("the state '{0}': this member already has a state of that name")]
    NameInUse(String),
    /// The member has left the fleet.
    #[error("cannot register a state: this member has left")]
    Left,
    /// The state's thread or task could not be started.
    #[error("cannot start a state: {0}")]
    Io(#[from] io::Error),
}

/// Why a state has stopped. `otherwise` is for a failure that the services do not record.
fn stopped(core: &Core, state: String, otherwise: String) -> StateError {
    let fault = core.services.health().stopped.into_iter().find(|(name, _)| *name == state);
    StateError::Stopped { state, fault: fault.map_or(StateFault::Failed(otherwise), |(_, fault)| fault) }
}

/// A handle to a replicated state machine. All members apply its commands in the same order; reads use the local
/// replica.
pub struct Replicated<S> {
    inner: Arc<Inner>,
    state: PhantomData<fn() -> S>,
}

/// Shared to make cloning cheap: tasks often clone the handle for each command.
struct Inner {
    fleet: Fleet,
    name: String,
}

impl<S> Replicated<S> {
    fn new(fleet: &Fleet, name: String) -> Self {
        Replicated { inner: Arc::new(Inner { fleet: fleet.clone(), name }), state: PhantomData }
    }

    pub(super) fn fleet(&self) -> &Fleet {
        &self.inner.fleet
    }

    pub(super) fn name(&self) -> &str {
        &self.inner.name
    }
}

impl<S> Clone for Replicated<S> {
    fn clone(&self) -> Self {
        Replicated { inner: self.inner.clone(), state: PhantomData }
    }
}

impl<S> fmt::Debug for Replicated<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replicated").field("name", &self.inner.name).finish_non_exhaustive()
    }
}

impl<S: Any> Replicated<S> {
    /// Applies a command on all members, and returns its reply.
    #[track_caller]
    pub fn command(&self, command: impl Into<Bytes>) -> impl Future<Output = Result<Bytes, NotDone>> {
        trace::write("command", async move {
            self.inner.fleet.request(Request::command(self.inner.name.clone(), command)).await.done()
        })
    }

    /// Applies a command that requires at least this [`Config::state_version`].
    ///
    /// It is refused with [`Refusal::Version`] until all members are present with that version. After the first such
    /// command, the state stops in older programs, so the deploy can no longer be rolled back.
    #[track_caller]
    pub fn command_since(
        &self,
        version: u32,
        command: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Bytes, NotDone>> {
        trace::write("command_since", async move {
            self.inner
                .fleet
                .request(Request::command(self.inner.name.clone(), command).since_version(version))
                .await
                .done()
        })
    }

    /// Reads the committed state of the local replica, which may be stale by the duration of a partition. The closure
    /// runs where `apply` does, under the same time constraints.
    ///
    /// A member without the state waits during a state transfer, and during its first ten seconds. Returns `None` if
    /// the state does not arrive or has [stopped](crate::Trouble::Stopped), or if the member has left.
    ///
    /// # Panics
    /// If the closure panics. The state and the member continue.
    #[track_caller]
    pub fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> {
        trace::read("read", async move {
            let name = self.inner.name.clone();
            let read = |state: &S| catch_unwind(AssertUnwindSafe(|| read(state)));
            let result =
                self.inner.fleet.read_state(name.clone(), move |core| look(core, &name, read)).await?.await.ok()??;
            Some(result.unwrap_or_else(|panic| resume_unwind(panic)))
        })
    }

    /// A linearizable read: it sees every change committed before the call.
    ///
    /// # Errors
    /// No majority is reachable, or the state does not catch up within [`Config::patience`].
    #[track_caller]
    pub fn read_current<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Refusal>> {
        trace::query("read_current", async move {
            let (fleet, deadline) = (self.fleet(), self.fleet().deadline());
            fleet.current().await?;
            match fleet.within(deadline, self.read(read)).await.ok_or(Refusal::TimedOut)? {
                Some(value) => Ok(value),
                None => Err(self.stopped().await.unwrap_or(Refusal::Withdrawn)),
            }
        })
    }

    pub(super) async fn stopped(&self) -> Option<Refusal> {
        let name = self.inner.name.clone();
        self.inner.fleet.look(move |services| services.ensure_running(&name).err()).await?
    }
}

/// Reads a state where its `apply` runs.
fn look<S: Any, T: Send + 'static>(
    core: &mut Core,
    name: &str,
    read: impl FnOnce(&S) -> T + Send + 'static,
) -> oneshot::Receiver<Option<T>> {
    let (sender, answer) = oneshot::channel();
    let read = move |state: Option<&S>| _ = sender.send(state.map(read));
    if core.state_tasks.contains_key(name) && core.services.ensure_running(name).is_ok() {
        let read = |state: &mut dyn Any| {
            let untyped = || state.downcast_ref().map(|Untyped(state)| state);
            let blocking = || state.downcast_ref().map(|Untyped(Blocking(state))| state);
            read(state.downcast_ref().or_else(untyped).or_else(blocking))
        };
        core.send_to_task(name, Work::Read(Box::new(read)));
    } else {
        read(core.services.state(name));
    }
    answer
}

impl Fleet {
    /// Registers a replicated state. All members must use the same name and initial value. A member that joins later,
    /// or rejoins, receives the current state from the others.
    ///
    /// This is the layer below [`state`](Fleet::state), for custom encodings or chunked snapshots.
    ///
    /// `apply` runs on the thread that serves maps, locks and leases, which is the fastest option. If it takes more
    /// than a few milliseconds, use [`replicated_slow`](Fleet::replicated_slow) or
    /// [`replicated_async`](Fleet::replicated_async); members need not make the same choice. With this method, a
    /// lagging member slows down senders, and one that lags by ten seconds drops out of the fleet until it recovers.
    ///
    /// # Errors
    /// The state rejects the snapshot from the other members, because they run an incompatible version.
    pub async fn replicated<S: State>(&self, name: impl Into<String>, state: S) -> Result<Replicated<S>, StateError> {
        let name = name.into();
        let replicated = Replicated::new(self, name.clone());
        let registered = self.call(move |core| {
            core.state_tasks.remove(&name);
            core.services.register(&name, state).map_err(|error| stopped(core, name, error.to_string()))
        });
        registered.await.ok_or(StateError::Left)?.map(|()| replicated)
    }

    /// Registers a [replicated](Fleet::replicated) state that may block indefinitely.
    ///
    /// It runs on its own thread, and delays only its own commands and reads on this member. Its last snapshot and
    /// unapplied commands are kept in memory. It [stops](crate::Trouble::Stopped) if those commands exceed the
    /// snapshot's size by 256 MiB. While it [lags](crate::Trouble::Lagging), the member is not ready.
    ///
    /// # Errors
    /// As `replicated`, or the name is in use at this member.
    pub async fn replicated_slow<S: State>(
        &self,
        name: impl Into<String>,
        state: S,
    ) -> Result<Replicated<S>, StateError> {
        self.register_blocking(name.into(), Untyped(Blocking(state))).await
    }

    pub(crate) async fn register_blocking<S: Any>(
        &self,
        name: String,
        state: impl ExternalState,
    ) -> Result<Replicated<S>, StateError> {
        // A simulation has no threads.
        let start = if matches!(self.handle.shared.clock, Clock::System) { in_thread } else { in_task };
        self.register_task(name, state, start).await
    }

    /// Registers an async state, like [`replicated_slow`](Fleet::replicated_slow). It runs as a task on the caller's
    /// tokio runtime.
    ///
    /// # Errors
    /// As `replicated_slow`.
    pub async fn replicated_async<S: AsyncState>(
        &self,
        name: impl Into<String>,
        state: S,
    ) -> Result<Replicated<S>, StateError> {
        self.register_task(name.into(), Untyped(state), in_task).await
    }

    async fn register_task<S: Any>(
        &self,
        name: String,
        state: impl ExternalState,
        start: fn(Task) -> io::Result<()>,
    ) -> Result<Replicated<S>, StateError> {
        let replicated = Replicated::new(self, name.clone());
        let ((sender, work), me, mailbox) =
            (mpsc::unbounded_channel(), Config::number(self.name()), Mailbox::clone(&self.handle));
        let (queue, finished) = WorkQueue::new(sender);
        start(Box::pin(StateTask { name: name.clone(), work, finished, mailbox, failure: None }.run(me, state)))?;
        let registered = self.call(move |core| {
            let is_new =
                core.services.register_external(&name) && core.state_tasks.insert(name.clone(), queue).is_none();
            is_new.then(|| look(core, &name, |_: &S| ()))
        });
        let is_new = match registered.await.ok_or(StateError::Left)? {
            Some(caught_up) => match caught_up.await {
                Ok(Some(())) => return Ok(replicated),
                _ => true,
            },
            None => false,
        };
        let name = replicated.name().to_owned();
        let error = self.call(move |core| match core.services.ensure_running(&name) {
            Ok(()) if !is_new => StateError::NameInUse(name),
            _ => stopped(core, name, "it has panicked".to_owned()),
        });
        Err(error.await.unwrap_or(StateError::Left))
    }

    /// A read barrier: waits until the local replicas have every change committed before the call.
    ///
    /// # Errors
    /// No majority is reachable.
    #[doc(alias("linearizable", "read_index"))]
    #[track_caller]
    pub fn current(&self) -> impl Future<Output = Result<(), Refusal>> {
        trace::query("current", async move {
            match self.request(Request::read_barrier()).await {
                Outcome::Done { .. } => Ok(()),
                Outcome::Refused(refusal) => Err(refusal),
                // A barrier changes nothing, so an unknown outcome is just a timeout.
                _ => Err(Refusal::TimedOut),
            }
        })
    }
}

fn in_task(task: Task) -> io::Result<()> {
    tokio::runtime::Handle::try_current().map_err(io::Error::other)?.spawn(task);
    Ok(())
}

/// Polls the task without a runtime, so that the state can call `block_on` with its own.
fn in_thread(mut task: Task) -> io::Result<()> {
    struct Unpark(Thread);

    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }

    let work = move || {
        let waker = Arc::new(Unpark(thread::current())).into();
        while task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
            thread::park();
        }
    };
    // Dropping a deeply nested state recurses. Only the pages in use take memory.
    thread::Builder::new().name("fleet-slow".into()).stack_size(64 << 20).spawn(work).map(drop)
}

//! Replicated state with typed commands, replies and snapshots, and idempotency keys.

use super::task::Work;
use crate::codec::{StateMachine, Typed, decode_reply, result, undecodable};
use crate::{Bytes, Fleet, LimitKind, Outcome, Refusal, Replicated, Request, RequestError, StateError, trace};
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};
use totem_core::services::{KeyStatus, Token};

/// How many commands with keys a member has in flight for one state. The rate limit sees only applied ones.
const KEYS_IN_FLIGHT: usize = 256;

/// What becomes of a command with a key.
enum Admission<'a> {
    Known(Option<Bytes>),
    Send(SemaphorePermit<'a>, (String, Token)),
}

/// A handle to the local replica of a [`StateMachine`].
#[derive(Debug)]
pub struct TypedState<S> {
    raw: Replicated<Typed<S>>,
    in_flight: Arc<Semaphore>,
}

impl<S> Clone for TypedState<S> {
    fn clone(&self) -> Self {
        TypedState { raw: self.raw.clone(), in_flight: self.in_flight.clone() }
    }
}

impl<S: StateMachine> TypedState<S> {
    /// Applies a command on all members. Retrying after [`RequestError::Unknown`] may apply it twice.
    #[track_caller]
    pub fn command(&self, command: &S::Command) -> impl Future<Output = Result<S::Reply, RequestError>> {
        trace::write("command", self.send(None, command))
    }

    /// Applies a command at most once per idempotency key. A duplicate returns the original reply.
    ///
    /// It is safe to retry from any member, even after restarts. Only keys are compared, not commands.
    ///
    /// A key is kept for twice [`Config::patience`](crate::Config::patience), and for as long as it is among the latest
    /// 100,000 keys and 16 MiB of keys and replies. After that it counts as new. A state accepts that much per
    /// `patience`; further new keys wait, and get [`Refusal::Limit`] after three quarters of `patience`.
    ///
    /// A retry that is refused says nothing about the calls before it.
    #[doc(alias = "idempotent")]
    #[track_caller]
    pub fn command_once(
        &self,
        key: &str,
        command: &S::Command,
    ) -> impl Future<Output = Result<S::Reply, RequestError>> {
        trace::write("command_once", self.send(Some(key.as_bytes()), command))
    }

    async fn send(&self, key: Option<&[u8]>, command: &S::Command) -> Result<S::Reply, RequestError> {
        let request = Typed::<S>::request(self.raw.name(), key, command)?;
        let reply = match key {
            Some(key) => Box::pin(self.send_once(key, request)).await?,
            None => result(self.raw.fleet().request(request).await)?.1,
        };
        decode_reply(&reply).map_err(RequestError::Reply)
    }

    /// Sends the request unless this member knows its key.
    async fn send_once(&self, key: &[u8], request: Request) -> Result<Bytes, RequestError> {
        let (fleet, deadline) = (self.raw.fleet(), self.raw.fleet().deadline());
        loop {
            let admission = fleet.within(deadline, self.admit(key, deadline)).await.ok_or(Refusal::TimedOut)??;
            let (_permit, request) = match admission {
                Admission::Known(reply) => {
                    return reply.ok_or_else(|| RequestError::Reply(undecodable::<S::Reply>("it is no longer kept")));
                }
                Admission::Send(permit, (lock, token)) => (permit, request.clone().under(lock, token)),
            };
            match fleet.within(deadline, fleet.request(request)).await.ok_or(RequestError::Unknown)? {
                // The lookup was stale. The next one sees everything before this refusal.
                Outcome::Refused(Refusal::Superseded { .. }) => {}
                outcome => return Ok(result(outcome)?.1),
            }
        }
    }

    /// New keys wait in line. A key is looked up again after each wait, because another call may have used it.
    async fn admit(&self, key: &[u8], deadline: Duration) -> Result<Admission<'_>, Refusal> {
        let fleet = self.raw.fleet();
        // The rest of the time is left for the command, whose outcome would otherwise be unknown.
        let latest = deadline.saturating_sub(fleet.patience() / 4);
        let overloaded = || Refusal::Limit {
            kind: LimitKind::KeyRate,
            what: format!("too many new idempotency keys for '{}'", self.raw.name()),
        };
        let mut permit = self.in_flight.try_acquire().ok();
        loop {
            let Some((status, guard)) = self.look_up(key).await? else {
                fleet.current().await?;
                continue;
            };
            permit = match (status, permit) {
                (KeyStatus::Applied(reply), _) => return Ok(Admission::Known(reply)),
                (_, None) => fleet.within(latest, self.in_flight.acquire()).await.ok_or_else(overloaded)?.ok(),
                (KeyStatus::Throttled(until), permit) => {
                    fleet.sleep_until(until.min(latest)).await;
                    (until <= latest).then_some(permit).ok_or_else(overloaded)?
                }
                (_, Some(permit)) => return Ok(Admission::Send(permit, guard)),
            };
        }
    }

    /// Returns the key's status and guard, or `None` if this member has no replica yet.
    async fn look_up(&self, key: &[u8]) -> Result<Option<(KeyStatus, (String, Token))>, Refusal> {
        let (name, key, (sender, status)) = (self.raw.name().to_owned(), key.to_vec(), oneshot::channel());
        self.raw.fleet().handle.submit(move |core| match core.services.ensure_running(&name) {
            Ok(()) if core.services.has_state() => {
                let (guard, clock) = (core.services.key_guard(&name, &key), core.clock.clone());
                let read = move |state: &mut dyn Any| {
                    if let Some(typed) = state.downcast_mut::<Typed<S>>() {
                        _ = sender.send(Some((typed.key_status(clock.now(), &key), guard)));
                    }
                };
                core.send_to_task(&name, Work::Read(Box::new(read)));
            }
            Ok(()) => _ = sender.send(None),
            Err(_) => {}
        });
        match status.await {
            Ok(status) => Ok(status),
            Err(_) => Err(self.raw.stopped().await.unwrap_or(Refusal::Withdrawn)),
        }
    }

    /// Reads the local replica, which may be stale, like [`Replicated::read`].
    #[track_caller]
    pub fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> {
        trace::read("read", async move { self.raw.read(|typed| read(typed.state())).await })
    }

    /// A linearizable read: it sees every change committed before the call.
    ///
    /// # Errors
    /// There is no majority, or the state has stopped or [lags](crate::Trouble::Lagging) at this member.
    #[track_caller]
    pub fn read_current<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Refusal>> {
        trace::query("read_current", async move { self.raw.read_current(|typed| read(typed.state())).await })
    }
}

impl Fleet {
    /// Registers a replicated state machine. All members must use the same name and initial value. That value counts
    /// only until the first command, or above 64 KiB until the first snapshot is stored. It is used as serde reads it
    /// back. Do not send the first command during a deploy that changes it.
    ///
    /// It runs on its own thread, as with [`replicated_slow`](Fleet::replicated_slow). Logs call it `typed/NAME`, and
    /// it is independent of any [`State`](crate::State) called `NAME`.
    ///
    /// # Errors
    /// This program cannot decode the stored snapshot or commands, or has used the name already, or needs `initial`
    /// and cannot read it back.
    #[track_caller]
    pub fn state<S: StateMachine>(
        &self,
        name: &str,
        initial: S,
    ) -> impl Future<Output = Result<TypedState<S>, StateError>> {
        trace::plain("state", async move {
            let raw = self.register_blocking(format!("typed/{name}"), Typed::new(initial)).await?;
            Ok(TypedState { raw, in_flight: Arc::new(Semaphore::new(KEYS_IN_FLIGHT)) })
        })
    }
}

//! Replicated state with typed commands, replies and snapshots, and idempotency keys.

use super::task::{Failure, Reply, TaskState, Work};
use crate::codec::{
    Schema, decode_lossless, decode_reply, encode, encode_any_format, encode_unchecked, mix, result, undecodable,
};
use crate::runtime::clock::Clock;
use crate::{
    Bytes, CodecError, Context, Fleet, Outcome, Refusal, Replicated, Request, RequestError, StateError, trace,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};
use totem_core::services::{Check, Fingerprint, IdempotencyTable, KeyStatus, Report, RetainedKeys, Structure, Token};

/// How many commands with keys a member has in flight for one state. The rate limit sees only applied ones.
const KEYS_IN_FLIGHT: usize = 256;

/// A replicated state machine, for [`Fleet::state`]. Snapshots use serde, so all of its state must be serialized.
///
/// A member that cannot decode a command or snapshot, or would lose data in it, does not skip it: its state
/// [stops](Refusal::Stopped), and it keeps the commands for a program that can.
///
/// While the state holds a value that serde cannot read back unchanged, members keep its commands instead of taking
/// snapshots, and report [`Trouble::NoSnapshot`](crate::Trouble::NoSnapshot).
pub trait StateMachine: Serialize + DeserializeOwned + Send + 'static {
    /// The command type, usually an enum.
    type Command: Serialize + DeserializeOwned;
    /// The reply to a command. Use a `Result` if commands can fail.
    type Reply: Serialize + DeserializeOwned;

    /// Applies a command. It must be deterministic: no clock, random numbers, files, or order of a `HashMap`.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Reply;

    /// The [state version](crate::Config::state_version) that introduced a command. It is refused with
    /// [`Refusal::Version`] until all members have that version.
    fn since_version(_command: &Self::Command) -> u32 {
        0
    }

    /// Whether a command deletes data. It is then accepted when the volumes are too full for other commands, which get
    /// [`Refusal::Limit`].
    fn frees_space(_command: &Self::Command) -> bool {
        false
    }

    /// A number that is equal for equal states, and quick to get. Members compare it every few seconds while commands
    /// come. Without one they compare a digest of everything that the state serializes.
    fn checksum(&self) -> Option<u64> {
        None
    }
}

#[derive(Debug)]
struct Machine<S> {
    state: S,
    keys: RetainedKeys,
    clock: Clock,
    /// The ordered digest and the schema of the replies since the last check.
    replies: (u64, Schema),
    /// The structure of the state when it was last hashed.
    content: Structure,
}

impl<S> Machine<S> {
    fn new(state: S, keys: RetainedKeys, clock: Clock) -> Self {
        Machine { state, keys, clock, replies: Default::default(), content: Structure::default() }
    }
}

impl<S: StateMachine> TaskState for Machine<S> {
    async fn step(
        &mut self,
        command: Bytes,
        context: &Context,
        fingerprint: &mut Fingerprint,
    ) -> Result<Reply, Failure> {
        // The reply to a duplicate is not hashed again: another program may have recorded it.
        let ((ordered, schema), mut digest) = (&mut self.replies, Default::default());
        let applied = self.keys.apply(self.clock.now(), command, |command| {
            let (reply, mut bytes) = (self.state.apply(decode_lossless(&command)?, context), Vec::new());
            // The command has been applied, so the state continues. The sender gets `RequestError::Reply`.
            _ = encode_any_format(&reply, &mut bytes);
            // A reply that is written differently each time, as with a fresh nonce, is no evidence.
            let [first, second] = [(); 2].map(|()| schema.digest(&reply).ok());
            digest = first.filter(|_| first == second).unwrap_or_default();
            Ok::<_, Failure>(bytes.into())
        });
        // Every member rejects this, whatever its types are, so the replicas stay equal.
        let Ok(reply) = applied else { return Ok(Err("not a typed command".into())) };
        *ordered = mix(*ordered, digest.ordered);
        fingerprint.add(context, &Ok(Bytes::copy_from_slice(&digest.unordered.to_le_bytes())));
        reply.map(Ok)
    }

    fn save(&self) -> Result<Bytes, CodecError> {
        let mut bytes = self.keys.snapshot();
        encode_any_format(&self.state, &mut bytes)?;
        Ok(bytes.into_boxed_slice().into())
    }

    /// In directories of release 0.4.0, the stored commands apply to whatever the initial value reads back as.
    fn save_initial(&self) -> Result<Bytes, CodecError> {
        let unchecked = |_| Ok([self.keys.snapshot(), encode_unchecked(&self.state)?].concat().into());
        self.save().or_else(unchecked)
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure> {
        let state = self.keys.restore(self.clock.now(), snapshot).map_err(undecodable::<S>)?;
        *self = Machine::new(decode_lossless(&state)?, std::mem::take(&mut self.keys), self.clock.clone());
        Ok(())
    }

    fn set_retention(&mut self, retention: Duration) {
        self.keys.set_retention(retention);
    }

    fn expire_keys(&mut self) -> bool {
        self.keys.expire(self.clock.now())
    }

    fn report(&mut self, check: Check, size: usize, fingerprint: &mut Fingerprint) -> Report {
        let checksum = self.state.checksum();
        let report = fingerprint.report_paced(check, size, checksum, || {
            let mut schema = Schema::default();
            let digest = schema.digest(&self.state).ok()?;
            self.content = Structure::new(digest.ordered, &schema.layouts);
            Some(digest.unordered)
        });
        let (ordered, schema) = std::mem::take(&mut self.replies);
        let content = if checksum.is_some() { Structure::default() } else { self.content };
        report.with_structure(Structure::new(ordered, &schema.layouts), content)
    }
}

/// What becomes of a command with a key.
enum Admission<'a> {
    Known(Option<Bytes>),
    Send(SemaphorePermit<'a>, (String, Token)),
}

/// A handle to the local replica of a [`StateMachine`].
#[derive(Debug)]
pub struct TypedState<S> {
    raw: Replicated<Machine<S>>,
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
        let bytes = IdempotencyTable::command(key, &encode(command)?);
        let request = Request::command(self.raw.name(), bytes).since_version(S::since_version(command));
        let request = if S::frees_space(command) { request.frees_space() } else { request };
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
        let overloaded = || Refusal::Limit { what: format!("too many new idempotency keys for '{}'", self.raw.name()) };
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
                let guard = core.services.key_guard(&name, &key);
                let read = move |state: &mut dyn Any| {
                    if let Some(Machine::<S> { keys, clock, .. }) = state.downcast_mut() {
                        _ = sender.send(Some((keys.status(clock.now(), &key), guard)));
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
        trace::read("read", async move { self.raw.read(|machine| read(&machine.state)).await })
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
        trace::query("read_current", async move { self.raw.read_current(|machine| read(&machine.state)).await })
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
            let machine = Machine::new(initial, RetainedKeys::default(), self.handle.shared.clock.clone());
            let raw = self.register_blocking(format!("typed/{name}"), machine).await?;
            Ok(TypedState { raw, in_flight: Arc::new(Semaphore::new(KEYS_IN_FLIGHT)) })
        })
    }
}

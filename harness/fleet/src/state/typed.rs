//! Replicated state with typed commands, replies and snapshots, and idempotency keys.

use super::task::{Failure, Reply, Saved, TaskState};
use crate::codec::{
    Format, Schema, decode_lossless, decode_reply, encode, encode_any_format, encode_unchecked, mix, result,
    undecodable,
};
use crate::{Bytes, CodecError, Context, Fleet, JoinError, Refusal, Replicated, RequestError, trace};
use serde::Serialize;
use serde::de::DeserializeOwned;
use totem_core::services::{Check, Fingerprint, IdempotencyTable, Report, Structure};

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

    /// A number that is equal for equal states, and quick to get. Members compare it every few seconds while commands
    /// come. Without one they compare a digest of everything that the state serializes.
    fn checksum(&self) -> Option<u64> {
        None
    }
}

#[derive(Debug)]
struct Machine<S> {
    state: S,
    keys: IdempotencyTable,
    /// The ordered digest and the schema of the replies since the last check.
    replies: (u64, Schema),
    /// The structure of the state when it was last hashed.
    content: Structure,
}

impl<S> Machine<S> {
    fn new(state: S, keys: IdempotencyTable) -> Self {
        Machine { state, keys, replies: Default::default(), content: Structure::default() }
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
        let applied = self.keys.apply(command, |command| {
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

    fn save(&self) -> Result<Saved, CodecError> {
        let mut bytes = Vec::from(self.keys.snapshot(&[]));
        let needs_upgrade = encode_any_format(&self.state, &mut bytes)? != Format::One;
        Ok(Saved { bytes: bytes.into_boxed_slice().into(), needs_upgrade })
    }

    /// Release 0.4.0 has applied stored commands to whatever the initial value reads back as.
    fn save_initial(&self) -> Result<Bytes, CodecError> {
        let unchecked = |_| Ok(self.keys.snapshot(&encode_unchecked(&self.state)?));
        self.save().map(|saved| saved.bytes).or_else(unchecked)
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure> {
        let (keys, state) = IdempotencyTable::restore(snapshot).map_err(undecodable::<S>)?;
        *self = Machine::new(decode_lossless(&state)?, keys);
        Ok(())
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

/// A handle to the local replica of a [`StateMachine`].
#[derive(Debug)]
pub struct TypedState<S>(Replicated<Machine<S>>);

impl<S> Clone for TypedState<S> {
    fn clone(&self) -> Self {
        TypedState(self.0.clone())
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
    /// A state keeps its latest 100,000 keys, or as many as fit into 16 MiB with their replies. An older key counts as
    /// new. A retry that is refused says nothing about the calls before it.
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
        let (_, reply) = result(self.0.command_since(S::since_version(command), bytes).await)?;
        decode_reply(&reply).map_err(RequestError::Reply)
    }

    /// Reads the local replica, which may be stale, like [`Replicated::read`].
    #[track_caller]
    pub fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> {
        trace::read("read", async move { self.0.read(|machine| read(&machine.state)).await })
    }

    /// A linearizable read: it sees every change committed before the call.
    ///
    /// # Errors
    /// There is no majority, or the state has stopped at this member.
    #[track_caller]
    pub fn read_current<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Refusal>> {
        trace::query("read_current", async move { self.0.read_current(|machine| read(&machine.state)).await })
    }
}

impl Fleet {
    /// Registers a replicated state machine. All members must use the same name and initial value. That value counts
    /// only until the first command has been applied and stored, and is used as serde reads it back.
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
    ) -> impl Future<Output = Result<TypedState<S>, JoinError>> {
        trace::plain("state", async move {
            let machine = Machine::new(initial, IdempotencyTable::default());
            self.register_blocking(format!("typed/{name}"), machine).await.map(TypedState)
        })
    }
}

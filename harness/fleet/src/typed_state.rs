//! Replicated state with typed commands, replies and snapshots, and idempotency keys.

use super::codec::{decode, decode_lossless, encode, encode_unchecked, result, undecodable};
use super::state_task::{Failure, Reply, TaskState};
use super::{Bytes, Context, Fleet, JoinError, Refusal, Replicated, RequestError, Snapshot};
use serde::Serialize;
use serde::de::DeserializeOwned;
use totem_core::services::{Fingerprint, IdempotencyTable};

/// A replicated state machine, for [`Fleet::state`]. Snapshots use serde, so all of its state must be serialized.
///
/// A member that cannot decode a command or snapshot, or would lose data in it, does not skip it: its state
/// [stops](Refusal::Stopped), and it keeps the commands for a program that can.
pub trait StateMachine: Serialize + DeserializeOwned + Send + 'static {
    /// The command type, usually an enum.
    type Command: Serialize + DeserializeOwned;
    /// The reply to a command. Use a `Result` if commands can fail.
    type Reply: Serialize + DeserializeOwned;

    /// Applies a command. It must be deterministic: no clock, random numbers, files, or order of a `HashMap`.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Reply;

    /// The [state version](super::Config::state_version) that introduced a command. It is refused with
    /// [`Refusal::Version`] until all members have that version.
    fn since_version(_command: &Self::Command) -> u32 {
        0
    }
}

#[derive(Debug)]
struct Machine<S> {
    state: S,
    keys: IdempotencyTable,
}

impl<S: StateMachine> TaskState for Machine<S> {
    async fn step(&mut self, command: Bytes, context: &Context, digest: &mut Fingerprint) -> Result<Reply, Failure> {
        let applied = self.keys.apply(command, |command| {
            let reply = self.state.apply(decode_lossless(&command)?, context);
            // The command has been applied, so the state continues. The sender gets `RequestError::Reply`.
            Ok::<_, Failure>(encode_unchecked(&reply).unwrap_or_default())
        });
        // Every member rejects this, whatever its types are, so the replicas stay equal.
        let Ok(reply) = applied else { return Ok(Err("not a typed command".into())) };
        let reply = reply?;
        // Ignore byte order: equal replies may serialize a hash map in different orders.
        let mut sorted = reply.to_vec();
        sorted.sort_unstable();
        digest.add(context, &Ok(sorted.into()));
        Ok(Ok(reply))
    }

    fn save(&self) -> Result<Snapshot, Failure> {
        Ok(self.keys.snapshot(&encode(&self.state)?).into())
    }

    fn load(&mut self, snapshot: Bytes) -> Result<(), Failure> {
        let (keys, state) = IdempotencyTable::restore(snapshot).map_err(undecodable::<S>)?;
        *self = Machine { state: decode_lossless(&state)?, keys };
        Ok(())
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
    pub async fn command(&self, command: &S::Command) -> Result<S::Reply, RequestError> {
        self.send(None, command).await
    }

    /// Applies a command at most once per idempotency key. A duplicate returns the original reply.
    ///
    /// It is safe to retry from any member, even after restarts. Only keys are compared, not commands.
    ///
    /// A state keeps its latest 100,000 keys, or as many as fit into 16 MiB with their replies. An older key counts as
    /// new. A retry that is refused says nothing about the calls before it.
    #[doc(alias = "idempotent")]
    pub async fn command_once(&self, key: &str, command: &S::Command) -> Result<S::Reply, RequestError> {
        self.send(Some(key.as_bytes()), command).await
    }

    async fn send(&self, key: Option<&[u8]>, command: &S::Command) -> Result<S::Reply, RequestError> {
        let bytes = IdempotencyTable::command(key, &encode(command)?);
        let (_, reply) = result(self.0.command_since(S::since_version(command), bytes).await)?;
        decode(&reply).map_err(RequestError::Reply)
    }

    /// Reads the local replica, which may be stale, like [`Replicated::read`].
    pub async fn read<T: Send + 'static>(&self, read: impl FnOnce(&S) -> T + Send + 'static) -> Option<T> {
        self.0.read(|machine| read(&machine.state)).await
    }

    /// A linearizable read: it sees every change committed before the call.
    ///
    /// # Errors
    /// There is no majority, or the state has stopped at this member.
    pub async fn read_current<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        self.0.read_current(|machine| read(&machine.state)).await
    }
}

impl Fleet {
    /// Registers a replicated state machine. All members must use the same name and initial value.
    ///
    /// It runs on its own thread, as with [`replicated_slow`](Fleet::replicated_slow). Logs call it `typed/NAME`, and
    /// it is independent of any [`State`](super::State) called `NAME`.
    ///
    /// # Errors
    /// This program cannot decode the stored snapshot or commands, or has used the name already.
    pub async fn state<S: StateMachine>(&self, name: &str, initial: S) -> Result<TypedState<S>, JoinError> {
        let machine = Machine { state: initial, keys: IdempotencyTable::default() };
        self.register_blocking(format!("typed/{name}"), machine).await.map(TypedState)
    }
}

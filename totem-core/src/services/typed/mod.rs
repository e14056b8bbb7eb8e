//! Typed values and state machines, as [`Ensemble`](super::Ensemble) and fleets encode and run them.

mod codec;

pub use codec::{CodecError, RequestError, decode, decode_reply, encode, encode_unchecked};
pub use codec::{fuzz_codec, result, undecodable};

use super::{Check, Context, ExternalState, Fingerprint, IdempotencyTable, KeyStatus, Report, Request};
use super::{RetainedKeys, RunError, Structure};
use bytes::Bytes;
use codec::{Schema, decode_lossless, encode_any_format, mix};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// A replicated state machine, for an [`Ensemble`](super::Ensemble) or a fleet. Snapshots use serde, so all of its
/// state must be serialized.
///
/// A member that cannot decode a command or snapshot, or would lose data in it, does not skip it: its state
/// [stops](super::Refusal::Stopped), and it keeps the commands for a program that can.
///
/// While the state holds a value that serde cannot read back unchanged, members keep its commands instead of taking
/// snapshots, and report that.
pub trait StateMachine: Serialize + DeserializeOwned + Send + 'static {
    /// The command type, usually an enum.
    type Command: Serialize + DeserializeOwned;
    /// The reply to a command. Use a `Result` if commands can fail.
    type Reply: Serialize + DeserializeOwned;

    /// Applies a command. It must be deterministic: no clock, random numbers, files, or order of a `HashMap`.
    fn apply(&mut self, command: Self::Command, context: &Context) -> Self::Reply;

    /// The [state version](super::Config::state_version) that introduced a command. It is refused with
    /// [`Refusal::Version`](super::Refusal::Version) until all members have that version.
    fn since_version(_command: &Self::Command) -> u32 {
        0
    }

    /// Whether a command deletes data. It is then accepted when the volumes are too full for other commands, which get
    /// [`Refusal::Limit`](super::Refusal::Limit).
    fn frees_space(_command: &Self::Command) -> bool {
        false
    }

    /// A number that is equal for equal states, and quick to get. Members compare it every few seconds while commands
    /// come. Without one they compare a digest of everything that the state serializes.
    fn checksum(&self) -> Option<u64> {
        None
    }
}

/// No state, for an ensemble that only has locks.
impl StateMachine for () {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): (), _: &Context) {}
}

/// A [`StateMachine`] with its idempotency keys, for a [`Runner`](super::Runner).
#[derive(Debug)]
pub struct Typed<S> {
    state: S,
    keys: RetainedKeys,
    /// The ordered digest and the schema of the replies since the last check.
    replies: (u64, Schema),
    /// The structure of the state when it was last hashed.
    content: Structure,
}

impl<S: StateMachine> Typed<S> {
    /// Begins with this initial value.
    pub fn new(state: S) -> Self {
        Self { state, keys: RetainedKeys::default(), replies: Default::default(), content: Structure::default() }
    }

    /// The request that applies a command to the state with this name, at most once for each `key`.
    pub fn request(name: &str, key: Option<&[u8]>, command: &S::Command) -> Result<Request, CodecError> {
        let bytes = IdempotencyTable::command(key, &encode(command)?);
        let request = Request::command(name, bytes).since_version(S::since_version(command));
        Ok(if S::frees_space(command) { request.frees_space() } else { request })
    }

    /// The user's state.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// As [`RetainedKeys::status`].
    pub fn key_status(&mut self, now: Duration, key: &[u8]) -> KeyStatus {
        self.keys.status(now, key)
    }
}

impl<S: StateMachine> ExternalState for Typed<S> {
    async fn step(
        &mut self,
        now: Duration,
        command: Bytes,
        context: &Context,
        fingerprint: &mut Fingerprint,
    ) -> Result<Result<Bytes, Bytes>, RunError> {
        // The reply to a duplicate is not hashed again: another program may have recorded it.
        let ((ordered, schema), mut digest) = (&mut self.replies, Default::default());
        let applied = self.keys.apply(now, command, |command| {
            let (reply, mut bytes) = (self.state.apply(decode_lossless(&command)?, context), Vec::new());
            // The command has been applied, so the state continues. The sender gets `RequestError::Reply`.
            _ = encode_any_format(&reply, &mut bytes);
            // A reply that is written differently each time, as with a fresh nonce, is no evidence.
            let [first, second] = [(); 2].map(|()| schema.digest(&reply).ok());
            digest = first.filter(|_| first == second).unwrap_or_default();
            Ok::<_, RunError>(bytes.into())
        });
        // Every member rejects this, whatever its types are, so the replicas stay equal.
        let Ok(reply) = applied else { return Ok(Err("not a typed command".into())) };
        *ordered = mix(*ordered, digest.ordered);
        fingerprint.add(context, &Ok(Bytes::copy_from_slice(&digest.unordered.to_le_bytes())));
        reply.map(Ok)
    }

    fn save(&self) -> Result<Bytes, RunError> {
        let mut bytes = self.keys.snapshot();
        encode_any_format(&self.state, &mut bytes)?;
        Ok(bytes.into_boxed_slice().into())
    }

    /// In directories of release 0.4.0, the stored commands apply to whatever the initial value reads back as.
    fn save_initial(&self) -> Result<Bytes, RunError> {
        let unchecked = |_| Ok([self.keys.snapshot(), encode_unchecked(&self.state)?].concat().into());
        self.save().or_else(unchecked)
    }

    fn load(&mut self, now: Duration, snapshot: Bytes) -> Result<(), RunError> {
        let state = self.keys.restore(now, snapshot).map_err(undecodable::<S>)?;
        self.state = decode_lossless(&state)?;
        (self.replies, self.content) = Default::default();
        Ok(())
    }

    fn set_retention(&mut self, retention: Duration) {
        self.keys.set_retention(retention);
    }

    fn expire_keys(&mut self, now: Duration) -> bool {
        self.keys.expire(now)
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

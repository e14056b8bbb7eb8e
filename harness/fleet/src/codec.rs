//! Typed values as bytes: a format number, then CBOR, which names fields and variants. [SV-22.1]

use super::{Bytes, NotDone, Outcome, Position, Refusal};
use ciborium::Value;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::type_name;
use thiserror::Error;

const FORMAT: u8 = 1;

/// A value cannot be converted to or from bytes.
#[derive(Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CodecError {
    /// The value cannot be serialized, or does not survive a round trip.
    #[error("cannot encode {type_name}: {reason}")]
    #[non_exhaustive]
    Encode {
        /// The Rust type.
        type_name: &'static str,
        /// What is wrong.
        reason: String,
    },
    /// The bytes are of another type, or of an incompatible version of it.
    #[error("cannot decode {type_name}: {reason}")]
    #[non_exhaustive]
    Decode {
        /// The Rust type.
        type_name: &'static str,
        /// What is wrong.
        reason: String,
    },
}

/// An error from a typed request.
#[derive(Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The request was refused and had no effect.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The request may have taken effect, or still may.
    #[error("{}", NotDone::Unknown)]
    Unknown,
    /// The request could not be encoded and was not sent.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// The command was applied, but this program cannot read the reply.
    #[error("the command was applied, but its reply is unreadable: {0}")]
    Reply(CodecError),
}

pub(super) fn result(outcome: Outcome) -> Result<(Position, Bytes), RequestError> {
    match outcome {
        Outcome::Done { at, reply } => Ok((at, reply)),
        Outcome::Refused(refusal) => Err(refusal.into()),
        _ => Err(RequestError::Unknown),
    }
}

pub(super) fn encode_unchecked<T: Serialize>(value: &T) -> Result<Bytes, CodecError> {
    let mut bytes = vec![FORMAT];
    ciborium::into_writer(value, &mut bytes).map_err(unencodable::<T>)?;
    Ok(bytes.into())
}

/// Encodes a value for storage, and checks that it can be decoded again.
pub(super) fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Result<Bytes, CodecError> {
    let bytes = encode_unchecked(value)?;
    decode_lossless::<T>(&bytes).map_err(unencodable::<T>)?;
    Ok(bytes)
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let mut rest = bytes.strip_prefix(&[FORMAT]).ok_or_else(|| undecodable::<T>("it is not a typed value"))?;
    let value = ciborium::from_reader(&mut rest).map_err(|error| match error {
        ciborium::de::Error::Semantic(_, reason) => undecodable::<T>(reason),
        other => undecodable::<T>(other),
    })?;
    if rest.is_empty() { Ok(value) } else { Err(undecodable::<T>("bytes follow the value")) }
}

/// Also fails on data in fields that `T` lacks: serde skips those, so the replica would diverge.
pub(super) fn decode_lossless<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let value = decode(bytes)?;
    let kept = encode_unchecked(&value)?;
    if kept != bytes && scalars(&decode(&kept)?) < scalars(&decode(bytes)?) {
        return Err(undecodable::<T>("it has data in fields that this program does not know"));
    }
    Ok(value)
}

/// Counts the scalars that are not defaults. The decoder has limited the depth.
fn scalars(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.iter().map(scalars).sum(),
        Value::Map(fields) => fields.iter().map(|(_, value)| scalars(value)).sum(),
        Value::Null | Value::Bool(false) => 0,
        Value::Integer(number) => usize::from(i128::from(*number) != 0),
        Value::Float(number) => usize::from(*number != 0.0),
        Value::Text(text) => usize::from(!text.is_empty()),
        Value::Bytes(bytes) => usize::from(!bytes.is_empty()),
        _ => 1,
    }
}

fn unencodable<T>(reason: impl ToString) -> CodecError {
    CodecError::Encode { type_name: type_name::<T>(), reason: reason.to_string() }
}

pub(super) fn undecodable<T>(reason: impl ToString) -> CodecError {
    CodecError::Decode { type_name: type_name::<T>(), reason: reason.to_string() }
}

//! Typed values as bytes: a format number, then CBOR, which names fields and variants. [SV-22.1]
//!
//! Format 1 is that of `ciborium`, and is written whenever it preserves the value. A request is refused otherwise.
//! States and replies come from `apply` and cannot be refused, so they have format 2 as well.

/// Implements serde's traits for sequences and tuples with the methods `element` and `finish`.
macro_rules! serialize_elements {
    ($type:ident, $ok:ty) => {
        serialize_elements!($type, $ok, SerializeSeq, serialize_element);
        serialize_elements!($type, $ok, SerializeTuple, serialize_element);
        serialize_elements!($type, $ok, SerializeTupleStruct, serialize_field);
        serialize_elements!($type, $ok, SerializeTupleVariant, serialize_field);
    };
    ($type:ident, $ok:ty, $trait:ident, $method:ident) => {
        impl serde::ser::$trait for $type<'_> {
            type Ok = $ok;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
                self.element(value)
            }

            fn end(self) -> Result<$ok, Error> {
                self.finish()
            }
        }
    };
}

mod digest;
mod missing;
mod reader;
#[cfg(test)]
mod tests;
mod tokens;
mod writer;

pub(super) use digest::{Schema, mix};

use crate::services::{NotDone, Outcome, Position, Refusal};
use bytes::Bytes;
use ciborium::de::from_reader_with_buffer;
use serde::Serialize;
use serde::de::value::Error;
use serde::de::{DeserializeOwned, Error as _};
use std::any::type_name;
use std::collections::BTreeSet;
use std::fmt;
use tokens::Tokens;
use writer::Writer;

/// Every struct, collection, variant and `Some` is a level.
const MAX_DEPTH: usize = 10_000;
/// A generous estimate for derived code without optimization. Only the pages in use take memory.
const STACK_PER_LEVEL: usize = 32 << 10;
/// Missing scalars are examined until both limits are reached. Each takes a decoding of the whole value.
const PROBES: usize = 256;
const PROBED_BYTES: usize = 256 << 20;
/// The size of the buffer that `ciborium` has by default.
const SCRATCH: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Format {
    One,
    /// Format 1 where `deserialize_str`, `deserialize_bytes` or an identifier may get more than [`SCRATCH`] bytes.
    /// States and replies use format 2 instead: a reply must have the same size at all members, also those of 0.6.0.
    Long,
    Two {
        marks_some: bool,
    },
}

/// In order of preference.
const FORMATS: [Format; 3] = [Format::One, Format::Two { marks_some: true }, Format::Two { marks_some: false }];

/// A value cannot be converted to or from bytes.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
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
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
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

impl From<NotDone> for RequestError {
    fn from(error: NotDone) -> Self {
        match error {
            NotDone::Refused(refusal) => Self::Refused(refusal),
            NotDone::Unknown => Self::Unknown,
        }
    }
}

/// The same as `Display`, because this is what `main` prints for a returned error.
impl fmt::Debug for CodecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The same as `Display`, as for [`CodecError`].
impl fmt::Debug for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The position and the reply of a request that is done.
pub fn result(outcome: Outcome) -> Result<(Position, Bytes), RequestError> {
    match outcome {
        Outcome::Done { at, reply } => Ok((at, reply)),
        Outcome::Refused(refusal) => Err(refusal.into()),
        Outcome::Unknown => Err(RequestError::Unknown),
    }
}

impl Format {
    fn split(bytes: &[u8]) -> Result<(Self, &[u8]), Error> {
        match bytes {
            [1, item @ ..] => Ok((Self::Long, item)),
            [2, item @ ..] => Ok((Self::Two { marks_some: true }, item)),
            _ => Err(Error::custom("it is not a typed value")),
        }
    }

    fn write<T: Serialize>(self, value: &T, out: &mut Vec<u8>) -> Result<(), Error> {
        match self {
            Self::One | Self::Long => ciborium::into_writer(value, out).map_err(Error::custom),
            Self::Two { marks_some } => value.serialize(Writer { out, marks_some }),
        }
    }

    fn read<T: DeserializeOwned>(self, item: &[u8]) -> Result<T, Error> {
        let mut rest = Tokens(item);
        let is_long = self == Self::Long && item.len() > SCRATCH;
        let scratch = if is_long { &mut vec![0; item.len()][..] } else { &mut [0; SCRATCH][..] };
        let value = match self {
            Self::One | Self::Long => from_reader_with_buffer(&mut rest.0, scratch).map_err(|error| match error {
                ciborium::de::Error::Semantic(_, reason) => Error::custom(reason),
                ciborium::de::Error::RecursionLimitExceeded => Error::custom("it is nested more than 256 levels deep"),
                other => Error::custom(other),
            }),
            Self::Two { .. } => T::deserialize(&mut rest),
        }?;
        if rest.0.is_empty() { Ok(value) } else { Err(Error::custom("trailing bytes after the value")) }
    }

    /// Whether an item decodes to a value with this exact digest.
    fn reads_as<T: Serialize + DeserializeOwned>(self, item: &[u8], exact: u64) -> Result<bool, Error> {
        Ok(Schema::default().digest(&self.read::<T>(item)?)?.exact == exact)
    }
}

/// The stack is reserved in advance because serde recurses by itself in tagged enums, and so does dropping a value.
fn with_stack<T>(levels: usize, work: impl FnOnce() -> T) -> T {
    let needed = levels * STACK_PER_LEVEL;
    stacker::maybe_grow(needed, needed + (1 << 20), work)
}

/// Appends a value in the first of these formats from which it comes back unchanged.
fn append<T: Serialize + DeserializeOwned>(value: &T, formats: &[Format], out: &mut Vec<u8>) -> Result<(), Error> {
    let (mut schema, start, mut error) = (Schema::default(), out.len(), None);
    let exact = schema.digest(value)?.exact;
    for &format in formats {
        let is_two = matches!(format, Format::Two { .. });
        out.push(if is_two { 2 } else { 1 });
        let round_trip = || format.write(value, out).and_then(|()| format.reads_as::<T>(&out[start + 1..], exact));
        match with_stack(schema.depth, round_trip) {
            Ok(true) => return Ok(()),
            // A value that is written differently each time, as with a fresh nonce, cannot be compared.
            Ok(false) if schema.digest(value)?.exact != exact && (is_two || !schema.has_some_null) => {
                return Ok(());
            }
            failed => error = failed.err(),
        }
        out.truncate(start);
    }
    Err(match error {
        Some(error) => Error::custom(format_args!("it cannot be read back: {error}")),
        None => Error::custom("it would be read back as another value; check nested options and serde attributes"),
    })
}

/// Encodes a map value, job or command.
pub fn encode<T: Serialize + DeserializeOwned>(value: &T) -> Result<Bytes, CodecError> {
    let mut bytes = Vec::new();
    append(value, &[Format::Long], &mut bytes).map_err(unencodable::<T>)?;
    Ok(bytes.into())
}

/// Encodes a value in format 1 without reading it back.
pub fn encode_unchecked<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    let (mut schema, mut bytes) = (Schema::default(), vec![1]);
    schema.digest(value).map_err(unencodable::<T>)?;
    with_stack(schema.depth, || Format::One.write(value, &mut bytes)).map_err(unencodable::<T>)?;
    Ok(bytes)
}

/// Appends a state or reply. After an error, `out` is unchanged.
pub(super) fn encode_any_format<T: Serialize + DeserializeOwned>(
    value: &T,
    out: &mut Vec<u8>,
) -> Result<(), CodecError> {
    append(value, &FORMATS, out).map_err(unencodable::<T>)
}

/// Decodes a map value or job.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    let item = bytes.strip_prefix(&[1]).ok_or_else(|| undecodable::<T>("it is not a typed value"))?;
    Format::Long.read(item).map_err(undecodable::<T>)
}

/// Decodes the reply to a command.
pub fn decode_reply<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    if bytes.is_empty() {
        return Err(unencodable::<T>("it does not survive a round trip; check its serde attributes"));
    }
    decode_with(bytes, Format::read)
}

/// Decodes a command or state. Also fails on data that `T` ignores, since the replica would diverge.
pub(super) fn decode_lossless<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    decode_with(bytes, read_lossless)
}

/// The entry point of the fuzz target: decodes any bytes, and fails only if a value can be saved but not loaded again.
#[doc(hidden)]
pub fn fuzz_codec<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<(), CodecError> {
    _ = decode::<T>(bytes);
    let mut saved = Vec::new();
    if decode_lossless::<T>(bytes).and_then(|value| encode_any_format(&value, &mut saved)).is_ok() {
        decode_lossless::<T>(&saved)?;
    }
    Ok(())
}

fn decode_with<T>(bytes: &[u8], read: fn(Format, &[u8]) -> Result<T, Error>) -> Result<T, CodecError> {
    let value =
        Format::split(bytes).and_then(|(format, item)| with_stack(Tokens(item).depth()?, || read(format, item)));
    value.map_err(undecodable::<T>)
}

/// serde does not tell a decoder what it skips under `flatten`, `tag` or `untagged`. So the value is encoded again. A
/// scalar that is missing then may have been read under an alias, or converted: it is lost if it can be replaced
/// with something invalid.
fn read_lossless<T: Serialize + DeserializeOwned>(format: Format, item: &[u8]) -> Result<T, Error> {
    let (value, mut kept) = (format.read(item)?, Vec::with_capacity(item.len()));
    format.write(&value, &mut kept)?;
    if kept == item {
        return Ok(value);
    }
    let mut schema = Schema { names: Some(BTreeSet::new()), ..Schema::default() };
    let exact = schema.digest(&value)?.exact;
    let missing = missing::missing(item, &kept, &schema.names.unwrap_or_default())?;
    // The count says nothing about a value that is written differently each time.
    let has_shrunk = !missing.is_empty()
        && missing::count(&kept)? < missing::count(item)?
        && Schema::default().digest(&value)?.exact == exact;
    drop(kept);
    // A default such as the present time makes each decoding different.
    let is_repeatable = missing.is_empty() || format.reads_as::<T>(item, exact)?;
    for scalar in missing.into_iter().take(PROBES.max(PROBED_BYTES / item.len())) {
        let is_accepted = |probe: Vec<u8>| format.reads_as::<T>(&probe, exact).is_ok_and(|same| same || !is_repeatable);
        if scalar.probes(item).any(is_accepted) {
            let name = String::from_utf8_lossy(scalar.name);
            return Err(Error::custom(format_args!("it has data in fields that this program does not know: '{name}'")));
        }
    }
    // A value can be read and then dropped, as by a set.
    if has_shrunk { Err(Error::custom("it has more values than this program would keep")) } else { Ok(value) }
}

fn unencodable<T>(reason: impl ToString) -> CodecError {
    CodecError::Encode { type_name: type_name::<T>(), reason: reason.to_string() }
}

/// The error for bytes that are no `T`.
pub fn undecodable<T>(reason: impl ToString) -> CodecError {
    CodecError::Decode { type_name: type_name::<T>(), reason: reason.to_string() }
}

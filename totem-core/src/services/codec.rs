//! The encoding of the services' messages, snapshots and logs.
//!
//! Numbers are little-endian. Lists, strings and byte strings have a 32-bit length prefix, options a byte 0 or 1, and
//! enums a one-byte tag. There is no padding, and no field is omitted.

use super::{Position, Session, Token};
use crate::wire::{NodeId, RingId};
use bytes::{Buf, Bytes};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use thiserror::Error;

/// Bytes from the network or from disk that this release cannot decode.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum Malformed {
    /// The first byte names another format.
    #[error("format {found}, and this version knows format {known}")]
    Format {
        /// The format that was found.
        found: u8,
        /// The newest format that this release reads.
        known: u8,
    },
    /// The input ends before its last field.
    #[error("truncated in {what}")]
    Short {
        /// The field.
        what: &'static str,
    },
    /// An unknown enum tag.
    #[error("{found} is not a valid {what}")]
    Unknown {
        /// What was to be read.
        what: &'static str,
        /// The number found.
        found: u8,
    },
    /// A text that is not UTF-8.
    #[error("a name is not UTF-8")]
    Text,
    /// Something follows the last field.
    #[error("{0} trailing bytes")]
    Trailing(usize),
    /// A snapshot or record does not have the digest that it names.
    #[error("the digest of {what} is wrong")]
    Digest {
        /// What was read.
        what: &'static str,
    },
    /// A registered state does not take its snapshot.
    #[error("state {state:?} refuses its snapshot: {reason}")]
    State {
        /// The state's name.
        state: String,
        /// The state's error message.
        reason: String,
    },
    /// A file is wrong or ends at this offset.
    #[error("it is damaged or cut off at byte {0}")]
    Damaged(u64),
    /// A file does not begin as a backup does.
    #[error("it is not a backup")]
    NoBackup,
}

/// A value with one layout.
pub(super) trait Wire: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn take(from: &mut Bytes) -> Result<Self, Malformed>;

    fn encoded(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.put(&mut out);
        out
    }

    /// Reads a value that fills the bytes.
    fn decoded(mut from: Bytes) -> Result<Self, Malformed> {
        let value = Self::take(&mut from)?;
        if from.is_empty() { Ok(value) } else { Err(Malformed::Trailing(from.len())) }
    }
}

/// Reads the number of a format, which must be this one.
pub(super) fn take_format(from: &mut Bytes, known: u8) -> Result<(), Malformed> {
    let found = u8::take(from)?;
    if found == known { Ok(()) } else { Err(Malformed::Format { found, known }) }
}

#[inline]
fn part(from: &mut Bytes, len: usize, what: &'static str) -> Result<Bytes, Malformed> {
    if from.len() < len { Err(Malformed::Short { what }) } else { Ok(from.split_to(len)) }
}

macro_rules! number {
    ($($type:ty: $get:ident),*) => {$(
        impl Wire for $type {
            #[inline]
            fn put(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_le_bytes());
            }
            #[inline]
            fn take(from: &mut Bytes) -> Result<Self, Malformed> {
                if from.len() < size_of::<Self>() {
                    return Err(Malformed::Short { what: "a number" });
                }
                Ok(from.$get())
            }
        }
    )*};
}
number!(u8: get_u8, u32: get_u32_le, u64: get_u64_le, u128: get_u128_le);

/// The value of a map that is used as a set.
impl Wire for () {
    fn put(&self, _: &mut Vec<u8>) {}
    fn take(_: &mut Bytes) -> Result<Self, Malformed> {
        Ok(())
    }
}

impl Wire for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        match u8::take(from)? {
            0 => Ok(false),
            1 => Ok(true),
            found => Err(Malformed::Unknown { what: "yes or no", found }),
        }
    }
}

/// Lengths beyond 32 bits do not occur: limits are far below.
pub(super) fn put_len(len: usize, out: &mut Vec<u8>) {
    u32::try_from(len).unwrap_or(u32::MAX).put(out);
}

impl Wire for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        out.extend_from_slice(self);
    }
    #[inline]
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let len = u32::take(from)? as usize;
        part(from, len, "bytes")
    }
}

impl Wire for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        out.extend_from_slice(self.as_bytes());
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let len = u32::take(from)? as usize;
        let text = text(from, len)?.to_owned();
        from.advance(len);
        Ok(text)
    }
}

/// The first so many bytes, as a text.
pub(super) fn text(bytes: &[u8], len: usize) -> Result<&str, Malformed> {
    str::from_utf8(bytes.get(..len).ok_or(Malformed::Short { what: "bytes" })?).map_err(|_| Malformed::Text)
}

/// Whole nanoseconds.
impl Wire for Duration {
    fn put(&self, out: &mut Vec<u8>) {
        u64::try_from(self.as_nanos()).unwrap_or(u64::MAX).put(out);
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        Ok(Duration::from_nanos(u64::take(from)?))
    }
}

impl<T: Wire> Wire for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        if bool::take(from)? { T::take(from).map(Some) } else { Ok(None) }
    }
}

/// What is large and rare is kept in a box, so that it does not make every message large.
impl<T: Wire> Wire for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        T::take(from).map(Box::new)
    }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        Ok((A::take(from)?, B::take(from)?))
    }
}

/// Reads as many values as are announced; each takes a byte at least, so the bytes bound the work.
pub(super) fn take_all<T: Wire, C: FromIterator<T>>(from: &mut Bytes) -> Result<C, Malformed> {
    let len = u32::take(from)? as usize;
    if len > from.len() {
        return Err(Malformed::Short { what: "a list" });
    }
    (0..len).map(|_| T::take(from)).collect()
}

macro_rules! list {
    ($($type:ident: $($bound:ident)+),*) => {$(
        impl<T: $($bound +)+> Wire for $type<T> {
            fn put(&self, out: &mut Vec<u8>) {
                put_len(self.len(), out);
                self.iter().for_each(|value| value.put(out));
            }
            fn take(from: &mut Bytes) -> Result<Self, Malformed> {
                take_all(from)
            }
        }
    )*};
}
list!(Vec: Wire, VecDeque: Wire, BTreeSet: Wire Ord);

impl<K: Wire + Ord, V: Wire> Wire for BTreeMap<K, V> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for (key, value) in self {
            key.put(out);
            value.put(out);
        }
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        take_all::<(K, V), _>(from)
    }
}

impl Wire for NodeId {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        u32::take(from).map(NodeId)
    }
}

/// Implements [`Wire`] for a struct, field by field, or for an enum: its tag, then its fields.
macro_rules! wire {
    (struct $name:ident { $($field:ident),* $(,)? }) => {
        impl $crate::services::codec::Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::services::codec::Wire::put(&self.$field, out);)*
            }
            #[inline]
            fn take(from: &mut bytes::Bytes) -> Result<Self, $crate::services::codec::Malformed> {
                Ok(Self { $($field: $crate::services::codec::Wire::take(from)?),* })
            }
        }
    };
    (enum $name:ident, $what:literal {
        $($number:literal = $variant:ident $({ $($field:ident),* $(,)? })?),* $(,)?
    }) => {
        impl $crate::services::codec::Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $({ $($field),* })? => {
                        out.push($number);
                        $($($crate::services::codec::Wire::put($field, out);)*)?
                    })*
                }
            }
            #[inline]
            fn take(from: &mut bytes::Bytes) -> Result<Self, $crate::services::codec::Malformed> {
                match <u8 as $crate::services::codec::Wire>::take(from)? {
                    $($number => Ok(Self::$variant $({ $($field: $crate::services::codec::Wire::take(from)?),* })?),)*
                    found => Err($crate::services::codec::Malformed::Unknown { what: $what, found }),
                }
            }
        }
    };
}
pub(super) use wire;

wire!(struct RingId { rep, seq });
wire!(struct Position { ring, number });
wire!(struct Token { ring, grant });
wire!(struct Session { node, opened });

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read_and_what_is_cut_off_is_refused() {
        type Sample = (BTreeMap<String, Option<Duration>>, (Vec<Bytes>, VecDeque<u128>));
        let map = BTreeMap::from([("a".to_owned(), None), ("b".to_owned(), Some(Duration::from_millis(3)))]);
        let sample: Sample = (map, (vec![Bytes::from("xyz"), Bytes::new()], VecDeque::from([1, 2])));
        let bytes = Bytes::from(sample.encoded());
        assert_eq!(Sample::decoded(bytes.clone()), Ok(sample));
        for len in 0..bytes.len() {
            assert!(Sample::decoded(bytes.slice(..len)).is_err(), "{len}");
        }
        // a length that promises more than there is allocates nothing
        assert_eq!(Vec::<u64>::decoded(Bytes::from_static(&[255; 4])), Err(Malformed::Short { what: "a list" }));
        assert_eq!(bool::decoded(Bytes::from_static(&[7])), Err(Malformed::Unknown { what: "yes or no", found: 7 }));
    }
}

//! The name of a state, as each command carries it.

use super::codec::{Malformed, Wire, text};
use bytes::{Buf, Bytes};
use std::fmt;

/// So many bytes need no allocation, and make a label no larger than a `String`.
const SHORT: usize = 22;

/// A text that is read and copied for every command, at every member.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Label {
    /// Its length, and its bytes with zeros behind them.
    Short(u8, [u8; SHORT]),
    Long(Box<str>),
}

impl Label {
    pub(super) fn new(text: &str) -> Self {
        let mut bytes = [0; SHORT];
        let Some(used) = bytes.get_mut(..text.len()) else { return Self::Long(text.into()) };
        used.copy_from_slice(text.as_bytes());
        Self::Short(text.len() as u8, bytes)
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Short(len, bytes) => &bytes[..usize::from(*len)],
            Self::Long(text) => text.as_bytes(),
        }
    }

    pub(super) fn as_str(&self) -> &str {
        // They are those of a text.
        str::from_utf8(self.as_bytes()).unwrap_or_default()
    }
}

impl fmt::Debug for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}

/// As a `String`.
impl Wire for Label {
    fn put(&self, out: &mut Vec<u8>) {
        let bytes = self.as_bytes();
        super::codec::put_len(bytes.len(), out);
        out.extend_from_slice(bytes);
    }

    #[inline]
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let len = u32::take(from)? as usize;
        let label = Self::new(text(from, len)?);
        from.advance(len);
        Ok(label)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_of_any_length_travels_as_a_string_does() {
        for text in (0..2 * SHORT).map(|len| "ü".repeat(len / 2) + &"x".repeat(len % 2)) {
            let label = Label::new(&text);
            assert_eq!((label.as_str(), label.encoded()), (&text[..], text.encoded()));
            assert_eq!(Label::decoded(text.encoded().into()), Ok(label));
        }
        assert_eq!(Label::decoded(Bytes::from_static(&[1, 0, 0, 0, 255])), Err(Malformed::Text));
    }
}

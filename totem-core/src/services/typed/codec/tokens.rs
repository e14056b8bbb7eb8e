//! Splits CBOR into headers and strings.

use super::{Error, MAX_DEPTH};
use ciborium_ll::{Decoder, Header};
use serde::de::Error as _;

/// The input that has not been read yet.
#[derive(Clone, Copy)]
pub(super) struct Tokens<'a>(pub(super) &'a [u8]);

impl<'a> Tokens<'a> {
    /// The next header, and its bytes if it begins a string.
    pub(super) fn pull(&mut self) -> Result<(Header, &'a [u8]), Error> {
        let malformed = || Error::custom("it is truncated, or not CBOR");
        let header = Decoder::from(&mut self.0).pull().map_err(|_| malformed())?;
        let len = match header {
            Header::Bytes(len) | Header::Text(len) => len.ok_or_else(malformed)?,
            _ => 0,
        };
        Ok((header, self.0.split_off(..len).ok_or_else(malformed)?))
    }

    pub(super) fn peek(mut self) -> Result<Header, Error> {
        Ok(self.pull()?.0)
    }

    /// Consumes the next header if it is this one.
    pub(super) fn skip(&mut self, header: Header) -> Result<bool, Error> {
        Ok(self.peek()? == header && self.pull().is_ok())
    }

    /// Whether an array or map has another item. `left` counts down from the length in its header.
    pub(super) fn has_item(&mut self, left: &mut Option<usize>) -> Result<bool, Error> {
        if left.is_none() && self.skip(Header::Break)? {
            *left = Some(0);
        }
        let has_item = *left != Some(0);
        *left = left.map(|left| left.saturating_sub(1));
        Ok(has_item)
    }

    /// How deeply the next item is nested.
    pub(super) fn depth(mut self) -> Result<usize, Error> {
        let (mut open, mut depth) = (vec![Some(1)], 0);
        while let Some(left) = open.last_mut() {
            if !self.has_item(left)? {
                open.pop();
                continue;
            }
            match self.pull()?.0 {
                Header::Array(len) => open.push(len),
                Header::Map(len) => open.push(len.map(|len| len.saturating_mul(2))),
                Header::Tag(_) => open.push(Some(1)),
                _ => {}
            }
            depth = depth.max(open.len());
            // A variant with fields takes two levels.
            if depth > 2 * MAX_DEPTH {
                return Err(Error::custom("it is nested too deeply"));
            }
        }
        Ok(depth)
    }
}

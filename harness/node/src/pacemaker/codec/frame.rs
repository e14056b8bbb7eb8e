//! The binary frame around the text of each message ([PP-2]).

use super::Unreadable;
use bytes::{Buf, BufMut, Bytes};
use bzip2::Compression;
use bzip2::read::{BzDecoder, BzEncoder};
use std::borrow::Cow;
use std::io::Read;

/// The length of a frame before its text.
const HEAD: usize = 592;
/// The size of the name field, including the terminating NUL.
const NAME: usize = 256;
/// Texts of at least this length are compressed.
const PACKED_FROM: usize = 128 << 10;
/// The maximum length of a decompressed text.
pub(super) const MAX_TEXT_LEN: usize = 256 << 20;

/// The sender or the receiver of a message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Party {
    /// The id of its node; 0 if it is not given.
    pub(super) id: u32,
    pub(super) process: u32,
    /// Which part of a node it is ([PP-1]).
    pub(super) kind: u32,
    /// The name of its node; empty for everybody.
    pub(super) name: String,
}

/// One message of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frame<'t> {
    /// Counts the sender's messages in this group from 1.
    pub(super) number: u32,
    pub(super) to: Party,
    pub(super) from: Party,
    /// Without its final 0 byte.
    pub(super) text: Cow<'t, [u8]>,
}

impl Party {
    fn put(&self, bytes: &mut Vec<u8>) {
        let name = &self.name.as_bytes()[..self.name.len().min(NAME - 1)];
        for number in [self.id, self.process, 0, self.kind, name.len() as u32] {
            bytes.put_u32_le(number);
        }
        bytes.put_slice(name);
        bytes.put_bytes(0, NAME - name.len());
    }

    fn take(bytes: &mut &[u8]) -> Party {
        let [id, process, _, kind, length] = [(); 5].map(|()| bytes.get_u32_le());
        let name = String::from_utf8_lossy(until_zero(&bytes[..(length as usize).min(NAME)])).into_owned();
        bytes.advance(NAME);
        Party { id, process, kind, name }
    }
}

impl Frame<'_> {
    pub(super) fn encode(&self) -> Bytes {
        let mut text = [&self.text[..], &[0]].concat();
        let length = text.len();
        if length >= PACKED_FROM {
            let mut packed = Vec::new();
            BzEncoder::new(&text[..], Compression::fast()).read_to_end(&mut packed).expect("memory can be read");
            text = packed;
        }
        let packed = if length >= PACKED_FROM { text.len() } else { 0 };
        let mut bytes = Vec::with_capacity(HEAD + text.len());
        for number in [0, (HEAD + text.len()) as u64, 1] {
            bytes.put_u64_le(number);
        }
        bytes.put_u32_le(self.number);
        bytes.put_u32_le(u32::from(packed > 0));
        self.to.put(&mut bytes);
        self.from.put(&mut bytes);
        bytes.put_u32_le(length as u32);
        bytes.put_u32_le(packed as u32);
        bytes.put_slice(&text);
        bytes.into()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Frame<'_>, Unreadable> {
        let (mut head, body) = bytes.split_at_checked(HEAD).ok_or(Unreadable::Frame)?;
        head.advance(24);
        let (number, is_packed) = (head.get_u32_le(), head.get_u32_le() != 0);
        let (to, from) = (Party::take(&mut head), Party::take(&mut head));
        let (length, packed) = (head.get_u32_le() as usize, head.get_u32_le() as usize);
        let text = if is_packed && packed > 0 {
            Cow::Owned(unpack(body.get(..packed).ok_or(Unreadable::Frame)?, length)?)
        } else {
            Cow::Borrowed(until_zero(body.get(..length).ok_or(Unreadable::Frame)?))
        };
        Ok(Frame { number, to, from, text })
    }
}

fn unpack(packed: &[u8], length: usize) -> Result<Vec<u8>, Unreadable> {
    if length > MAX_TEXT_LEN {
        return Err(Unreadable::TooLong { length, limit: MAX_TEXT_LEN });
    }
    let mut text = Vec::new();
    BzDecoder::new(packed).take(length as u64).read_to_end(&mut text).map_err(|_| Unreadable::Frame)?;
    text.truncate(until_zero(&text).len());
    Ok(text)
}

fn until_zero(bytes: &[u8]) -> &[u8] {
    bytes.split(|&byte| byte == 0).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(text: &[u8]) -> Frame<'_> {
        let from = Party { id: 0, process: 77, kind: 4, name: "ash".into() };
        Frame { number: 9, to: Party { kind: 2, ..Party::default() }, from, text: text.into() }
    }

    #[test]
    fn fields_are_where_the_specification_says() {
        let bytes = frame(b"<a/>").encode();
        let at = |offset: usize| (&bytes[offset..]).get_u32_le();
        assert_eq!([at(0), at(8), at(16), at(24), at(28)], [0, 597, 1, 9, 0]);
        assert_eq!([at(32), at(44), at(48)], [0, 2, 0]);
        assert_eq!([at(308), at(312), at(320), at(324)], [0, 77, 4, 3]);
        assert_eq!((&bytes[328..332], at(584), at(588), &bytes[592..]), (&b"ash\0"[..], 5, 0, &b"<a/>\0"[..]));
    }

    #[test]
    fn long_texts_are_packed_and_come_back() {
        for (length, packed) in [(PACKED_FROM - 2, false), (PACKED_FROM - 1, true)] {
            let text = vec![b'x'; length];
            let bytes = frame(&text).encode();
            assert_eq!(bytes.len() < length, packed);
            assert_eq!(Frame::decode(&bytes), Ok(frame(&text)));
        }
    }

    #[test]
    fn a_frame_that_is_cut_or_promises_too_much_is_refused() {
        let mut bytes = frame(&[b'x'; PACKED_FROM]).encode().to_vec();
        assert!((0..bytes.len()).all(|length| Frame::decode(&bytes[..length]) == Err(Unreadable::Frame)));
        bytes[584..588].fill(0xff);
        std::assert_matches!(Frame::decode(&bytes), Err(Unreadable::TooLong { .. }));
    }
}

//! Splits the byte stream into messages [PP-18.2].

use super::text;
use crate::pacemaker::codec::Unreadable;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use cib_core::xml::Document;

/// The length of a header in bytes.
pub const HEADER: usize = 40;
const MAGIC: u32 = 0xbada_dbbd;
const VERSION: u32 = 1;
/// The longest text that is read whole. A longer one loses its middle.
const LONGEST: usize = 32 << 20;

/// Makes a message of a text.
pub fn frame(id: u32, text: &[u8]) -> Bytes {
    let length = text.len() + 1;
    let mut bytes = BytesMut::with_capacity(HEADER + length);
    for word in [MAGIC, VERSION, id, 0, 0, 0, (HEADER + length) as u32, HEADER as u32, 0, length as u32] {
        bytes.put_u32_le(word);
    }
    bytes.put_slice(text);
    bytes.put_u8(0);
    bytes.freeze()
}

/// The bytes that have arrived and are not yet a complete message.
#[derive(Debug, Default)]
pub(super) struct Received {
    buffer: BytesMut,
    /// How many bytes of the first message have been discarded.
    discarded: usize,
}

impl Received {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Removes the first message, if it is complete.
    pub(super) fn take(&mut self) -> Result<Option<Document>, Unreadable> {
        let Some(mut header) = self.buffer.get(..HEADER) else { return Ok(None) };
        let [magic, _, _, _, _, _, size, offset, compressed, length] = [(); 10].map(|()| header.get_u32_le() as usize);
        if magic != MAGIC as usize || offset != HEADER || compressed != 0 || size.checked_sub(HEADER) != Some(length) {
            return Err(Unreadable::Frame);
        }
        let excess = length.saturating_sub(LONGEST);
        self.discard(excess - self.discarded);
        if self.discarded < excess || self.buffer.len() < size - excess {
            return Ok(None);
        }
        self.discarded = 0;
        let bytes = self.buffer.split_to(size - excess);
        let text = String::from_utf8_lossy(&bytes[HEADER..]);
        let text = text.trim_end_matches('\0');
        let whole = match excess {
            _ if text.starts_with("<lrmd_notify ") => text::parse_notification(text),
            0 => text::parse(text),
            _ => Err(Unreadable::TooLong { length, limit: LONGEST }),
        };
        // Neither an agent nor a program on the host may get it fenced. Replies have no text of theirs.
        let is_reply = text.starts_with("<lrmd_reply");
        whole.or_else(|error| if is_reply { Err(error) } else { text::parse_envelope(text) }).map(Some)
    }

    /// Discards up to `most` bytes from the middle of the first message.
    fn discard(&mut self, most: usize) {
        let middle = HEADER + LONGEST / 2;
        let count = most.min(self.buffer.len().saturating_sub(middle));
        if count > 0 {
            self.buffer.copy_within(middle + count.., middle);
            self.buffer.truncate(self.buffer.len() - count);
            self.discarded += count;
        }
    }
}

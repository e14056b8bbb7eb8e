//! Splits the byte stream into messages [PP-18.2].

use crate::peers::codec::Unreadable;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use cib_core::xml::{Document, Limits, storable};

/// The length of a header in bytes.
pub const HEADER: usize = 40;
const MAGIC: u32 = 0xbada_dbbd;
const VERSION: u32 = 1;
/// The longest text that is read.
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

/// Removes the first message from the buffer, if it is complete.
pub(super) fn take(buffer: &mut BytesMut) -> Result<Option<Document>, Unreadable> {
    let Some(mut header) = buffer.get(..HEADER) else { return Ok(None) };
    let [magic, _, _, _, _, _, size, offset, compressed, length] = [(); 10].map(|()| header.get_u32_le() as usize);
    if magic != MAGIC as usize || offset != HEADER || compressed != 0 || size.checked_sub(HEADER) != Some(length) {
        return Err(Unreadable::Frame);
    }
    if length > LONGEST {
        return Err(Unreadable::TooLong { length, limit: LONGEST });
    }
    if buffer.len() < size {
        return Ok(None);
    }
    Ok(Some(Document::parse_with(&repaired(&buffer.split_to(size)[HEADER..]), &Limits::file())?))
}

/// The daemon passes on whatever an agent prints, even if XML does not allow it. That must not end the connection.
fn repaired(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let text = storable(text.trim_end_matches('\0'));
    let mut pieces = text.split("&#x");
    let mut out = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let code = piece.split_once(';').and_then(|(digits, _)| u32::from_str_radix(digits, 16).ok());
        let is_allowed = matches!(code, Some(9 | 10 | 13 | 0x20..=0xd7ff | 0xe000..=0xfffd | 0x1_0000..=0x10_ffff));
        out.extend([if is_allowed { "&#x" } else { "&amp;#x" }, piece]);
    }
    out
}

//! The header before the XML of each message [PP-17.1].

use bytes::{Buf, BufMut};
use bzip2::Compression;
use bzip2::read::{BzDecoder, BzEncoder};
use cib_core::xml::{Document, Limits};
use harness_node::peers::codec::Unreadable;
use std::io::Read;
use totem_core::ipc::MAX_MESSAGE;

const HEADER: usize = 40;
const VERSION: u8 = 1;
/// The smallest buffer that a client asks for. Longer messages are compressed.
const COMPRESS_FROM: usize = (128 << 10) - HEADER;
/// The longest request after decompression.
const LONGEST: usize = 32 << 20;
/// The flag of a request whose client blocks until it has a response.
pub(super) const WAITS: u32 = 0x200;

/// A request of a client.
#[derive(Debug)]
pub(super) struct Frame {
    /// The response repeats it.
    pub(super) id: u32,
    pub(super) waits: bool,
    pub(super) xml: Document,
}

pub(super) fn decode(bytes: &[u8]) -> Result<Frame, Unreadable> {
    let (mut header, body) = bytes.split_at_checked(HEADER).ok_or(Unreadable::Frame)?;
    let [id, _, size, _, _, _, length, compressed, flags] = [(); 9].map(|()| header.get_u32_le());
    let length = length as usize;
    if size as usize != bytes.len() || header.get_u8() != VERSION {
        return Err(Unreadable::Frame);
    }
    if length > LONGEST {
        return Err(Unreadable::TooLong { length, limit: LONGEST });
    }
    let mut text = String::new();
    let read = match compressed {
        0 => Read::take(body, length as u64).read_to_string(&mut text),
        _ => BzDecoder::new(body).take(length as u64).read_to_string(&mut text),
    };
    if read.ok() != Some(length) {
        return Err(Unreadable::Frame);
    }
    let xml = Document::parse_with(text.trim_end_matches('\0'), &Limits::file())?;
    Ok(Frame { id, waits: flags & WAITS != 0, xml })
}

/// Makes a message of `xml`.
///
/// # Errors
/// Even compressed, it does not fit into the shared memory of a connection.
pub fn encode(id: u32, flags: u32, xml: &str) -> Result<Vec<u8>, Unreadable> {
    let (text, mut compressed) = ([xml.as_bytes(), &[0]].concat(), Vec::new());
    if text.len() >= COMPRESS_FROM {
        BzEncoder::new(&text[..], Compression::fast()).read_to_end(&mut compressed).expect("memory can be read");
    }
    let body = if compressed.is_empty() { &text } else { &compressed };
    let length = HEADER + body.len();
    if length > MAX_MESSAGE {
        return Err(Unreadable::TooLong { length, limit: MAX_MESSAGE });
    }
    let mut bytes = Vec::with_capacity(length);
    for word in [id, 0, length as u32, 0, 0, 0, text.len() as u32, compressed.len() as u32, flags, VERSION.into()] {
        bytes.put_u32_le(word);
    }
    bytes.put_slice(body);
    Ok(bytes)
}

//! Decodes files into text, however they were saved: with a byte order mark, in UTF-16, on Windows or an old Macintosh,
//! in a code page.
//!
//! [`text`] is for files that people write: `corosync.conf`, the crm language, scenarios. [`xml`] is for documents,
//! which declare their encoding. Neither guesses: if bytes can mean several things, the error names them.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use thiserror::Error;

/// Why bytes could not be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum EncodingError {
    /// A byte outside ASCII that is not UTF-8, and not in a comment.
    #[error("line {line}, column {column}: byte 0x{byte:02X} is not UTF-8: save the file as UTF-8")]
    Byte {
        /// Line, from 1.
        line: usize,
        /// Column in characters, from 1.
        column: usize,
        /// The byte.
        byte: u8,
    },
    /// Bytes that do not follow the encoding that the file says it has.
    #[error("the file is not in its declared encoding {0}: save it as UTF-8")]
    Other(String),
}

/// The text of a file that a person wrote. In the result lines end in `\n`, no-break spaces outside quotes are blanks,
/// and there is no byte order mark. Comments, which are lines that begin with `#`, may be in any code page. Linear in
/// the bytes.
///
/// # Errors
/// The first byte that could mean several characters.
pub fn text(bytes: &[u8]) -> Result<String, EncodingError> {
    let text = match marked(bytes)? {
        Some(text) => text,
        None => match core::str::from_utf8(bytes) {
            Ok(text) => Cow::Borrowed(text),
            Err(_) => Cow::Owned(code_page(bytes)?),
        },
    };
    let text = if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.into_owned() };
    Ok(if text.contains(NO_BREAK) { text.split_inclusive('\n').map(plain_blanks).collect() } else { text })
}

const NO_BREAK: char = '\u{A0}';

/// Replaces the no-break spaces outside quotes by ordinary ones.
fn plain_blanks(line: &str) -> String {
    let mut quote = None;
    let one = |c| match (quote, c) {
        (None, NO_BREAK) => ' ',
        (None, '"' | '\'') => *quote.insert(c),
        (Some(open), c) if c == open => {
            quote = None;
            c
        }
        (_, c) => c,
    };
    line.chars().map(one).collect()
}

/// The text of an XML document: in UTF-16 or UTF-8 by its byte order mark, otherwise in the encoding that it declares
/// (XML 1.0, appendix F). Linear in the bytes.
///
/// # Errors
/// The bytes do not follow that encoding, or it is not known.
pub fn xml(bytes: &[u8]) -> Result<Cow<'_, str>, EncodingError> {
    if let Some(text) = marked(bytes)? {
        return Ok(text);
    }
    let declared = declared(bytes).filter(|label| !label.starts_with("utf-16") && !label.ends_with("ascii"));
    match declared.as_deref() {
        None | Some("utf-8" | "utf8") => {
            core::str::from_utf8(bytes).map(Cow::Borrowed).map_err(|e| byte(bytes, e.valid_up_to()))
        }
        // Real ISO 8859-1, for which web browsers take windows-1252.
        Some("iso-8859-1" | "latin1") => Ok(bytes.iter().map(|&b| char::from(b)).collect::<String>().into()),
        Some(label) => Encoding::for_label(label.as_bytes())
            .and_then(|encoding| encoding.decode_without_bom_handling_and_without_replacement(bytes))
            .ok_or_else(|| EncodingError::Other(label.into())),
    }
}

/// The text of bytes whose encoding shows at their beginning.
fn marked(bytes: &[u8]) -> Result<Option<Cow<'_, str>>, EncodingError> {
    let (encoding, mark) = match bytes {
        [0xEF, 0xBB, 0xBF, ..] => (UTF_8, 3),
        [0xFF, 0xFE, ..] => (UTF_16LE, 2),
        [0xFE, 0xFF, ..] => (UTF_16BE, 2),
        // A character followed by a zero byte can only be one of these encodings without its mark.
        [a, 0, b, 0, ..] if *a > 0 && *b > 0 => (UTF_16LE, 0),
        [0, a, 0, b, ..] if *a > 0 && *b > 0 => (UTF_16BE, 0),
        _ => return Ok(None),
    };
    let rest = &bytes[mark..];
    match encoding.decode_without_bom_handling_and_without_replacement(rest) {
        Some(text) => Ok(Some(text)),
        None if encoding == UTF_8 => {
            let good = core::str::from_utf8(rest).map_or_else(|e| e.valid_up_to(), str::len);
            Err(byte(rest, good))
        }
        None => Err(EncodingError::Other(encoding.name().into())),
    }
}

/// The encoding that an XML declaration names, in lower case.
fn declared(bytes: &[u8]) -> Option<String> {
    let end = memchr::memmem::find(bytes.strip_prefix(b"<?xml")?, b"?>")?;
    let declaration = core::str::from_utf8(&bytes[..end + 5]).ok()?;
    let rest = declaration[declaration.find("encoding")? + 8..].trim_start().strip_prefix('=')?.trim_start();
    let quote = rest.chars().next().filter(|&c| c == '"' || c == '\'')?;
    Some(rest[1..].split(quote).next()?.to_ascii_lowercase())
}

/// Text in an unknown code page. The content of comments does not matter, and the code of the no-break space is known.
fn code_page(bytes: &[u8]) -> Result<String, EncodingError> {
    let mut out = String::with_capacity(bytes.len());
    let mut start = 0;
    for line in bytes.split_inclusive(|&b| b == b'\n' || b == b'\r') {
        match core::str::from_utf8(line) {
            Ok(line) => out.push_str(line),
            Err(_) if line.trim_ascii_start().starts_with(b"#") => {
                // The second byte of an East Asian character may look like a backslash, which would continue the line.
                out.push_str(&String::from_utf8_lossy(line).replace("\u{FFFD}\\", "\u{FFFD}"));
            }
            Err(_) => {
                let blank: Vec<u8> = line.iter().map(|&b| if b == 0xA0 { b' ' } else { b }).collect();
                match core::str::from_utf8(&blank) {
                    Ok(line) => out.push_str(line),
                    Err(e) => return Err(byte(bytes, start + e.valid_up_to())),
                }
            }
        }
        start += line.len();
    }
    Ok(out)
}

fn byte(bytes: &[u8], at: usize) -> EncodingError {
    let before = String::from_utf8_lossy(&bytes[..at]);
    let before = before.replace("\r\n", "\n").replace('\r', "\n");
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    EncodingError::Byte {
        line: before.matches('\n').count() + 1,
        column,
        byte: bytes.get(at).copied().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_text_means_the_same_however_it_was_saved() {
        let plain = "# Größe\nprimitive web Dummy \\\n  params x=\"ä\"\n";
        let marked = format!("\u{feff}{plain}");
        let saved = [
            plain.as_bytes().to_vec(),
            marked.clone().into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            utf16(plain, u16::to_le_bytes),
            utf16(plain, u16::to_be_bytes),
            plain.replace('\n', "\r\n").into_bytes(),
            plain.replace('\n', "\r").into_bytes(),
        ];
        for bytes in saved {
            assert_eq!(text(&bytes).as_deref(), Ok(plain), "{bytes:?}");
        }
    }

    #[test]
    fn legacy_code_pages_are_accepted_only_in_comments() {
        assert_eq!(text(b"# Gr\xf6\xdfe\nx\n\xa0 y\n").as_deref(), Ok("# Gr\u{fffd}\u{fffd}e\nx\n  y\n"));
        assert_eq!(
            text(b"# \x95\x5c\nx\n").as_deref(),
            Ok("# \u{fffd}\nx\n"),
            "no line is continued by half a character"
        );
        let error = text(b"# \xf6\r\nname: Gr\xf6\xdfe\r\n").unwrap_err();
        assert_eq!(error, EncodingError::Byte { line: 2, column: 9, byte: 0xF6 });
        assert_eq!(error.to_string(), "line 2, column 9: byte 0xF6 is not UTF-8: save the file as UTF-8");
        assert_eq!(text("a:\u{a0}1 \"b\u{a0}c\"\u{a0}d".as_bytes()).as_deref(), Ok("a: 1 \"b\u{a0}c\" d"));
        assert_eq!(text(b"\xff\xfea\0\0\xd8"), Err(EncodingError::Other("UTF-16LE".into())));
    }

    #[test]
    fn xml_is_read_in_the_encoding_that_it_declares() {
        let of = |label: &str| format!("<?xml version=\"1.0\" encoding=\"{label}\"?><a b=\"h\u{f6}he\"/>");
        let latin = |label: &str| of(label).chars().map(|c| c as u8).collect::<Vec<u8>>();
        for label in ["ISO-8859-1", "windows-1252", "iso8859-15"] {
            assert_eq!(xml(&latin(label)).as_deref(), Ok(of(label).as_str()));
        }
        assert_eq!(xml(of("UTF-16").as_bytes()).as_deref(), Ok(of("UTF-16").as_str()), "saved as UTF-8 since");
        assert_eq!(xml(&utf16(&of("UTF-16"), u16::to_le_bytes)).as_deref(), Ok(of("UTF-16").as_str()));
        assert_eq!(xml(&latin("klingon")), Err(EncodingError::Other("klingon".into())));
        assert_eq!(xml(b"<a>\n<b c=\"\xf6\"/></a>"), Err(EncodingError::Byte { line: 2, column: 7, byte: 0xF6 }));
    }
}

//! Parses texts and bytes into documents, within limits.

use super::document::Document;
use super::error::{XmlError, XmlErrorKind};
use super::parse::Parser;
use crate::encoding::{self, EncodingError};

/// The limits of a document. Larger ones are refused with an error.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Limits {
    /// Bytes of text; at most 1 GiB whatever is set here.
    pub bytes: usize,
    /// Levels of nested elements.
    pub depth: usize,
    /// Attributes of one element; at most 65,535 whatever is set here.
    pub attributes: usize,
    /// Nodes of all kinds.
    pub nodes: usize,
    /// Different element and attribute names.
    pub names: usize,
    /// Whether text (other than blanks between elements) is kept. In documents from files it is dropped [CB-2.1].
    pub keep_text: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Limits { bytes: 512 << 20, depth: 256, attributes: 1024, nodes: 32 << 20, names: 1 << 16, keep_text: true }
    }
}

impl Limits {
    /// The default limits for a document from a file or standard input, whose text is dropped.
    pub fn file() -> Self {
        Limits { keep_text: false, ..Limits::default() }
    }

    /// Sets the maximum nesting depth of elements.
    pub fn with_depth(self, depth: usize) -> Self {
        Limits { depth, ..self }
    }

    /// Sets the maximum size of the text.
    pub fn with_bytes(self, bytes: usize) -> Self {
        Limits { bytes, ..self }
    }

    /// Sets the maximum number of attributes of an element.
    pub fn with_attributes(self, attributes: usize) -> Self {
        Limits { attributes, ..self }
    }

    /// Sets the maximum number of nodes.
    pub fn with_nodes(self, nodes: usize) -> Self {
        Limits { nodes, ..self }
    }
}

const MAX_BYTES: usize = 1 << 30;

/// As [`Document::parse`].
impl core::str::FromStr for Document {
    type Err = XmlError;

    fn from_str(text: &str) -> Result<Document, XmlError> {
        Document::parse(text)
    }
}

impl Document {
    /// Parses a document with the default [`Limits`]; text is kept. Linear in the text.
    pub fn parse(text: &str) -> Result<Document, XmlError> {
        Document::parse_with(text, &Limits::default())
    }

    /// Parses a document within limits.
    pub fn parse_with(text: &str, limits: &Limits) -> Result<Document, XmlError> {
        let (mut doc, made) = Document::tree(text, limits)?;
        doc.text.reserve_exact(text.len() + made.len());
        doc.text.push_str(text);
        doc.text.push_str(&made);
        Ok(doc)
    }

    /// Parses an owned text, which becomes part of the document without being copied.
    pub fn parse_owned(mut text: String, limits: &Limits) -> Result<Document, XmlError> {
        let (mut doc, made) = Document::tree(&text, limits)?;
        text.push_str(&made);
        doc.text = text;
        Ok(doc)
    }

    /// The tree without its text. That consists of `text` followed by the returned string.
    fn tree(text: &str, limits: &Limits) -> Result<(Document, String), XmlError> {
        if text.len() > limits.bytes.min(MAX_BYTES) {
            let kind = XmlErrorKind::Limit { what: "bytes", max: limits.bytes.min(MAX_BYTES) };
            return Err(XmlError { line: 1, column: 1, kind });
        }
        let mut parser = Parser::new(text, limits);
        match parser.run() {
            Ok(()) => Ok(parser.finish()),
            Err((offset, kind)) => Err(at_offset(text, offset, kind)),
        }
    }

    /// Parses bytes in the encoding that they declare; see [`encoding::xml`](crate::encoding::xml).
    pub fn parse_bytes(bytes: &[u8], limits: &Limits) -> Result<Document, XmlError> {
        // UTF-16 takes up to twice as many bytes as the decoded text.
        if bytes.len() / 2 > limits.bytes.min(MAX_BYTES) {
            let kind = XmlErrorKind::Limit { what: "bytes", max: limits.bytes.min(MAX_BYTES) };
            return Err(XmlError { line: 1, column: 1, kind });
        }
        match encoding::xml(bytes) {
            Ok(text) => Document::parse_with(&text, limits),
            Err(EncodingError::Byte { line, column, byte }) => {
                let kind = XmlErrorKind::Encoding(format!(
                    "byte 0x{byte:02X} is not UTF-8: name the encoding in the first line"
                ));
                Err(XmlError { line: line as u32, column: column as u32, kind })
            }
            Err(error) => Err(XmlError { line: 1, column: 1, kind: XmlErrorKind::Encoding(error.to_string()) }),
        }
    }
}

fn at_offset(text: &str, offset: usize, kind: XmlErrorKind) -> XmlError {
    let before = &text[..text.floor_char_boundary(offset)];
    let line = memchr::memchr_iter(b'\n', before.as_bytes()).count() as u32 + 1;
    let column = before[before.rfind('\n').map_or(0, |i| i + 1)..].chars().count() as u32 + 1;
    XmlError { line, column, kind }
}

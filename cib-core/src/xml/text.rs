//! The texts that a document can contain, and the encoding of others.
//!
//! XML cannot express most control characters, nor a name that begins with a digit. Code that can report an error to
//! somebody uses [`check_text`] or [`Document::try_set_attr`] first. All other functions accept any text, and store
//! invalid parts in a readable encoding, so that every document can be read again.

use std::borrow::Cow;

use thiserror::Error;

use super::characters::{FORBIDDEN, MAYBE, classes, is_xml_char, unify_line_ends};
use super::document::{Document, XmlNode};
use super::names::{is_name, is_name_char, is_name_start};

/// The error for a text that a document cannot contain.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum TextError {
    /// A character that is invalid in XML.
    #[error("{what}: character {position} is {}, which the configuration cannot hold. Leave it out", shown(*character))]
    Character {
        /// A name for the text, from the caller.
        what: String,
        /// The character's position in the text, from 1.
        position: usize,
        /// The character.
        character: char,
    },
    /// Something that cannot be the name of an element or attribute.
    #[error("'{0}' cannot be the name of an XML element or attribute")]
    Name(String),
}

fn shown(character: char) -> String {
    let code = format!("U+{:04X}", u32::from(character));
    match character {
        '\u{1B}' => format!("{code} (escape, as in colour codes)"),
        c if c.is_control() => format!("{code} (a control character)"),
        _ => code,
    }
}

/// Whether a document can contain `text`; `what` names it in the error. Linear in the text.
///
/// # Errors
/// Its first character that is invalid in XML.
pub fn check_text(what: &str, text: &str) -> Result<(), TextError> {
    if classes(text.as_bytes()) & (FORBIDDEN | MAYBE) == 0 {
        return Ok(());
    }
    match text.chars().enumerate().find(|&(_, c)| !is_xml_char(c)) {
        Some((i, character)) => Err(TextError::Character { what: what.into(), position: i + 1, character }),
        None => Ok(()),
    }
}

/// `text` as it is stored in a document: each character that is invalid in XML is replaced by the octal numbers of its
/// bytes, such as `\033` for an escape, as in Pacemaker 2.1.5.
pub fn storable(text: &str) -> Cow<'_, str> {
    if classes(text.as_bytes()) & (FORBIDDEN | MAYBE) == 0 || text.chars().all(is_xml_char) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_xml_char(c) {
            out.push(c);
        } else {
            c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| out.push_str(&format!("\\{byte:03o}")));
        }
    }
    Cow::Owned(out)
}

/// The content of a comment: two hyphens would end it, so a blank is put between them.
pub(crate) fn comment(text: &str) -> String {
    let text = unify_line_ends(&storable(text)).replace("--", "- -").replace("--", "- -");
    if text.ends_with('-') { text + " " } else { text }
}

/// The encoded form of an invalid name: each character that is not allowed at its place becomes `_xHHHH_` with its
/// number, as in XML libraries.
pub(super) fn encoded_name(name: &str) -> String {
    let mut out = String::with_capacity(name.len() + 8);
    for (i, c) in name.chars().enumerate() {
        if if i == 0 { is_name_start(c) } else { is_name_char(c) } {
            out.push(c);
        } else {
            out.push_str(&format!("_x{:04X}_", u32::from(c)));
        }
    }
    if out.is_empty() { "_".into() } else { out }
}

impl Document {
    /// Sets an attribute, if its name and value are valid in XML. For texts from people and programs that can get an
    /// error.
    ///
    /// # Errors
    /// The name or value is invalid; nothing is changed.
    ///
    /// # Panics
    /// As [`set_attr`](Self::set_attr).
    pub fn try_set_attr(&mut self, n: XmlNode, name: &str, value: &str) -> Result<(), TextError> {
        check_name(name)?;
        check_text(name, value)?;
        self.set_attr(n, name, value);
        Ok(())
    }

    /// Appends an empty element as last child, if it can have that name.
    ///
    /// # Errors
    /// The name is invalid; nothing is changed.
    pub fn try_append(&mut self, parent: XmlNode, name: &str) -> Result<XmlNode, TextError> {
        check_name(name)?;
        Ok(self.append(parent, name))
    }
}

fn check_name(name: &str) -> Result<(), TextError> {
    if is_name(name) { Ok(()) } else { Err(TextError::Name(name.into())) }
}

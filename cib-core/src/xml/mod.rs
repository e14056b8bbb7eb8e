//! XML documents in an arena: parsing, reading, changing, writing, and path queries.
//!
//! A [`Document`] keeps one byte arena for all text (the parsed source is its first part), one table of interned names,
//! and flat tables of nodes and attributes. Nodes are named by [`XmlNode`], which is `Copy`; there is no `Rc` and no
//! lifetime in the tree. Cloning a document copies four flat vectors.
//!
//! ```
//! use cib_core::xml::{Document, Style};
//!
//! let mut doc = Document::parse("<cib epoch='1'><configuration/><status/></cib>")?;
//! let root = doc.root();
//! doc.set_attr(root, "epoch", "2");
//! let configuration = doc.child(root, "configuration").unwrap();
//! let nodes = doc.append(configuration, "nodes");
//! doc.set_attr(nodes, "note", "a < b");
//! assert_eq!(
//!     doc.write_node(root, Style::Compact),
//!     r#"<cib epoch="2"><configuration><nodes note="a &lt; b"/></configuration><status/></cib>"#
//! );
//! # Ok::<(), cib_core::xml::XmlError>(())
//! ```
//!
//! The parser reads XML 1.0. It skips a document type, and refuses references to entities other than the five
//! predefined ones, so nothing is fetched and a document cannot expand. Elements, attributes, text, CDATA sections and
//! comments are kept; processing instructions, the XML declaration and blank text between elements are not [CB-2.1].
//!
//! Every written document can be read again. For names and characters that are invalid in XML, [`Document::set_attr`]
//! and similar functions store an encoded form; [`Document::try_set_attr`] and [`check_text`] refuse them.

mod attributes;
mod characters;
mod common;
mod document;
mod edit;
mod equal;
mod error;
mod journal;
mod limits;
mod names;
mod parse;
mod text;
mod walk;
mod write;
mod xpath;

pub use document::{Document, Kind, XmlNode};
pub use error::{XmlError, XmlErrorKind};
pub use limits::Limits;
pub use names::Name;
pub use text::{TextError, check_text, storable};
pub use walk::{Attributes, Children, Descendants, Nodes};
pub use write::{Style, escape_attribute};
pub use xpath::{Found, XPath, XPathError};

#[doc(hidden)]
pub use names::{is_name_char, is_name_start, sanitize_id};

pub(crate) use names::is_name;
pub(crate) use text::comment;
pub(crate) use write::{Sink, WriteOptions, escape_value};

#[cfg(test)]
mod tests;

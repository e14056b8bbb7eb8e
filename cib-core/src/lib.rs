//! XML documents that can be compared, patched, merged and replicated, and the cluster information base (CIB) that is
//! made of one.
//!
//! ```
//! use cib_core::{Choice, Conflict, Diff, Document, diff, merge};
//!
//! let base: Document = "<site><motd>hello</motd><db port='5432'/></site>".parse()?;
//! let ours: Document = "<site><motd>welcome</motd><db port='5433'/></site>".parse()?;
//! let theirs: Document = "<site><motd>hi</motd><db port='6432'/></site>".parse()?;
//! let choose = |it: &Conflict| if it.path == "/site/db/@port" { Choice::Theirs } else { Choice::Ours };
//! let merged = merge(&base, &ours, &theirs).or_else(|conflicts| conflicts.resolve(choose))?;
//!
//! let (message, mut copy) = (diff(&base, &merged).to_string(), base.clone());
//! let received: Diff = message.parse()?;
//! for edit in received.edits() {
//!     println!("{edit}: {:?} to {:?}", edit.old, edit.new); // modify /site/motd/text(): Some("hello") to ...
//! }
//! received.apply(&mut copy)?; // gives `merged` or an error, never anything else
//! assert_eq!(copy, "<site><motd>welcome</motd><db port='6432'/></site>".parse()?);
//! received.invert()?.apply(&mut copy)?;
//! assert_eq!(copy, base);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! - [`Document`] is any XML, to read, search with XPath and change. It keeps elements, attributes, text and comments
//!   in their order, but no blanks that stand alone between tags, and no processing instructions.
//! - [`diff`] makes a [`Diff`], with old and new values, and [`merge`] a document or [`Conflicts`] to
//!   [resolve](Conflicts::resolve). Changes of a CIB that are valid alone but [not together](ConflictKind) are a
//!   conflict, too.
//! - [`Cib`] is a cluster's document, with versions, a schema and Pacemaker's operations. [`crmsh`] reads and prints it
//!   in the language of administrators, [`patch`] has Pacemaker's patch sets and digests, and [`replica`] keeps its
//!   copies equal.
//!
//! The crate does no I/O, reads no clock and starts no thread: the same inputs give the same outputs, bit for bit.
//! Input that it cannot understand is an error that says what is wrong, and where.
//!
//! The feature `serde` covers documents, differences, requests, and a replica's configuration, status and outputs. A
//! document is written as its whole XML text, with any passwords in it.
//!
//! Tags in brackets cite the rules in [`behaviour`]. What differs from Pacemaker is listed in `docs/differences.md` of
//! the repository.

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod acl;
pub mod cib;
pub mod crmsh;
pub mod encoding;
pub mod options;
pub mod patch;
#[doc(hidden)]
pub mod quoting;
pub mod replica;
pub mod rules;
pub mod schema;
#[cfg(feature = "serde")]
mod serialization;
pub mod xml;

#[doc(inline)]
pub use {
    cib::Cib,
    patch::PatchError,
    patch::conflict::{Choice, Conflict, ConflictKind, Conflicts},
    patch::edit::{AttributeEdit, Edit},
    patch::exact::{Diff, diff},
    patch::merge::merge,
    xml::{Document, XmlError, XmlNode},
};

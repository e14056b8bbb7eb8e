//! The cluster information base (CIB): one versioned XML document that every member of a cluster holds a copy of.
//!
//! This crate defines the document and the operations on it, and keeps its copies equal. It does no I/O, reads no clock and
//! starts no thread: its inputs are text and messages, its outputs text, messages and steps for writing to a disk. The same
//! inputs give the same outputs, bit for bit. No input from outside makes it panic or run without end; input that it cannot
//! understand is an error that says what is wrong, and where.
//!
//! ```toml
//! [dependencies]
//! cib-core = "0.3"
//! ```
//!
//! ```
//! use cib_core::cib::{CallOptions, Cib, Holder, Operation, Request};
//! use cib_core::patch::{Ordered, diff};
//! use cib_core::xml::Document;
//!
//! // A new document, and a resource in it.
//! let mut cib = Cib::empty();
//! let before = cib.document().clone();
//! let resource = Document::parse(r#"<primitive id="db" class="ocf" provider="heartbeat" type="pgsql"/>"#)?;
//! let create = Request::new(Operation::Create).section("resources").input(resource);
//! let outcome = cib.perform(&create, Holder::Member);
//! assert_eq!(outcome.result, Ok(()));
//! assert_eq!(cib.version().to_string(), "0.1.0");
//!
//! // The change, as members report it to their clients.
//! let patch = outcome.patch.expect("something changed");
//! assert!(patch.display().contains("++ /cib/configuration/resources:"));
//!
//! // The patch set turns the old copy into the new one, as their digests show.
//! let mut copy = Cib::from_document(before.clone());
//! let mut document = copy.into_document();
//! patch.apply(&mut document)?;
//! copy = Cib::from_document(document);
//! assert_eq!(copy.digest(), cib.digest());
//! assert!(diff(&copy, &cib, Ordered::Yes).is_none());
//!
//! // Changes that the schema does not allow are refused.
//! let bad = Document::parse(r#"<primitive id="db2" class="ocf" type="pgsql"/>"#)?;
//! let create = Request::new(Operation::Modify).section("resources").options(CallOptions::MAY_CREATE).input(bad);
//! assert!(cib.perform(&create, Holder::Member).result.is_err());
//! assert_eq!(cib.version().to_string(), "0.1.0");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | module | content |
//! | --- | --- |
//! | [`xml`] | documents in an arena: parsing, reading, changing, undoing, writing, path queries |
//! | [`cib`] | versions, sections, the operations and their result codes |
//! | [`patch`] | differences between two documents, applying them, digests |
//! | [`schema`] | validation of documents, upgrades of old ones |
//! | [`rules`] | rules, dates, durations |
//! | [`acl`] | access control |
//! | [`replica`] | copies kept equal over an ordered channel, and on disk |
//! | [`crmsh`] | the configuration language of administrators |
//! | [`options`] | the options of a cluster, with their defaults and purposes |
//!
//! # What differs from Pacemaker
//!
//! - Changes of the configuration can be made to need quorum, and are then acknowledged when all present members have them on disk.
//! - Members compare their copies after each change of membership, not only when an election asks for it.
//! - When parts of a cluster meet, the newest configuration wins, as there; but the status is taken from the part that last changed it with quorum.
//! - A request that is on its way while the membership changes is sent again. It is applied once, and in the order of its sender.

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

pub mod acl;
pub mod cib;
pub mod crmsh;
pub mod encoding;
pub mod options;
pub mod patch;
pub mod replica;
pub mod rules;
pub mod schema;
pub mod xml;

#[doc(inline)]
pub use {
    cib::Cib,
    patch::PatchError,
    patch::conflict::{Conflict, Conflicts},
    patch::exact::{Diff, Edit, diff},
    patch::merge::merge,
    xml::{Document, XmlError, XmlNode},
};

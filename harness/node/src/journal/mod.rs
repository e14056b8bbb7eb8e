//! The journal of a node: members of the cluster, decisions with their reasons, results of agents, fencing, and changes
//! of the configuration with the user who made them.
//!
//! A journal is a directory of files with one JSON object on each line, the oldest first. `events-N.jsonl` begins with
//! entry number N. Each node has its own, in the directory `journal` of its state directory:
//!
//! ```text
//! {"number":41,"time":1766217000123,"up":51234,"life":3,"node":"n1","dc":"n1","ring":"1.c","quorate":true,
//!  "severity":"error","kind":"resource","text":"Result of monitor operation for web on n1: not running",
//!  "resource":"web","operation":"monitor","target":"n1","result":{"code":7,...}}
//! ```
//!
//! [`Writer`] adds entries without waiting for the disk, and keeps the journal within [`Limits`]. [`Reader`] gives the
//! entries that a [`Filter`] selects, and continues from there when there are more:
//!
//! ```
//! # mod harness { pub use harness_node::journal; }
//! use harness::journal::{Entry, Filter, Kind, Limits, Reader, Writer};
//!
//! # let directory = tempfile::tempdir()?;
//! # let directory = directory.path();
//! let mut writer = Writer::open(directory, Limits::default())?;
//! writer.write(Entry::new("n1", Kind::Resource, "web started").about("web"));
//! writer.flush();
//!
//! let mut reader = Reader::open(directory);
//! let web = Filter::default().resource("web");
//! for entry in reader.read(&web)? {
//!     println!("{} {}: {}", entry.time, entry.node, entry.text);
//! }
//! assert!(reader.read(&web)?.is_empty(), "nothing new");
//! # std::io::Result::Ok(())
//! ```
//!
//! These two are helpers for drivers, and the only code of this crate that uses files or a thread. Neither a node nor
//! the [`Recorder`], which turns its events into entries, calls them.
//!
//! # Rules for the format
//!
//! This is format 1. New fields may be added, but none is removed or changes its meaning. All fields except `time`,
//! `node` and `text` may be missing. Readers ignore fields and lines that they do not know, and replace an unknown kind
//! or severity by a general one. Journals of releases up to 0.4.0 have neither `topic` nor `edits`.

mod alerts;
pub(crate) mod cib_changes;
mod entry;
mod filter;
#[doc(hidden)]
pub mod incident;
mod old_entries;
mod reader;
mod recorder;
mod recovery;
#[doc(hidden)]
pub mod sentence;
#[doc(hidden)]
pub mod texts;
mod transcripts;
mod writer;

pub(crate) use alerts::AlertSentences;
pub use entry::{Change, Entry, Kind, Outcome, Severity, Step, Transition};
#[doc(hidden)]
pub use entry::{Edit, Topic};
pub use filter::Filter;
pub use reader::Reader;
pub use recorder::{Moment, Recorder};
pub use recovery::{Recoveries, Recovery};
pub use writer::{Limits, Writer};

//! The control socket of a running node: one request per line, one answer per line, both JSON. Requests that watch get
//! further lines until the client goes.
//!
//! ```text
//! {"version":1,"request":{"get":{"map":"icmap","keys":["totem.version"]}}}
//! {"version":1,"answer":{"keys":[["totem.version",{"type":"u32","value":"2"}]]}}
//! ```
//!
//! A tool asks a [`Question`] and gets a [`Reply`]. Requests to the ring ([`Request`]) and to the cluster above it
//! ([`cluster::Request`](crate::cluster::Request)) are parts of that type, not alternatives to it.
//!
//! # Releases
//!
//! A tool and its node may run different releases. **Format 1** consists of [`Request`], [`Answer`] and the types in
//! them. It never changes: `format1.txt` holds its lines.
//!
//! Everything else is a [`Question`] with a [`Reply`]. Its line also holds a request of format 1, which is ignored:
//!
//! ```text
//! {"version":2,"request":"quorum","question":"about"}
//! {"version":2,"answer":{"about":{"node":"n1","release":"0.6.0","formats":{"control":2}}}}
//! {"version":2,"answer":{"unknown":{"reason":"unknown variant ..."}}}   (a release that does not know this question)
//! ```
//!
//! [`Client::inquire`] turns the last line into an error, which names the node and its release and says that it has to
//! be upgraded first. So tools need not check versions themselves.
//!
//! # To add a request
//!
//! 1. Give [`Question`] a variant with all that it needs, and [`Reply`] one for the answer. Structs in them are
//!    `#[non_exhaustive]`.
//! 2. Answer it in `drive::node::answers` if only a whole node can, or in
//!    [`ControlHandler::reply`](crate::control_handler::ControlHandler::reply) if every member of a ring can. Check
//!    there that the user has the right to ask. Drivers that do not know it refuse it by default; a remote host passes
//!    it on to its node.
//! 3. Add its lines to `later.txt`; a test compares them.
//! 4. A request that has been released keeps its name and meaning forever. It may get new fields with
//!    `#[serde(default)]`. Nodes of older releases ignore them; if they must not, make it a new request.

mod client;
pub(crate) mod line;
mod messages;
mod question;
mod server;

use std::path::PathBuf;

pub use client::{Client, Unanswered};
pub use messages::{
    Answer, Event, GroupRow, LinkReport, LinkRow, MapName, NodeRow, QuorumReport, QuorumRow, Request, TypedValue,
    VoteReport,
};
pub use question::{About, Question, Reply};
pub use server::Server;
pub(super) use server::listen;

/// The version of lines that every release can read.
pub const VERSION: u32 = 1;

/// Corosync's `CS_ERR_TRY_AGAIN`.
pub(crate) const TRY_AGAIN: Answer = Answer::Error(6);

/// Where the node of this machine listens.
pub const DEFAULT_SOCKET: &str = "/run/metronome/control.sock";

/// Where a node listens: `$METRONOME_SOCKET`, or a path below `/run`.
pub fn socket_path() -> PathBuf {
    std::env::var_os("METRONOME_SOCKET").map_or_else(|| PathBuf::from(DEFAULT_SOCKET), PathBuf::from)
}

/// Bytes as hexadecimal digits.
pub fn to_hex(bytes: &[u8]) -> String {
    harness_node::hex::encode(bytes)
}

/// Bytes from hexadecimal digits.
pub fn from_hex(text: &str) -> Option<Vec<u8>> {
    harness_node::hex::decode(text)
}

#[cfg(test)]
mod tests;

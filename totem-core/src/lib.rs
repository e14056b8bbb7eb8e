//! Group communication without I/O: ring membership, total order, quorum, process groups, links.
//!
//! The Totem protocol as Corosync 3.1 speaks it, byte for byte. Nothing here opens a socket, reads a clock or starts a
//! thread. You bring datagrams, the time, and a place to keep one number; you get ordered messages, changes of
//! membership and quorum, the same on every member.
//!
//! ```
//! use std::time::Duration;
//! use totem_core::{Config, Identity, Member, NodeId, Output};
//!
//! let nodes = [1, 2, 3].map(|n| (NodeId(n.into()), ([10, 0, 0, n], 5405).into()));
//! let mut member = Member::new(Config::new(nodes), Identity::new(NodeId(1), 7), Duration::ZERO)?;
//! while let Some(output) = member.poll_output() {
//!     if let Output::Transmit { to, datagram, .. } = output {
//!         println!("{} bytes for {to}", datagram.len()); // send them; what comes back goes to `handle_datagram`
//!     }
//! }
//! assert!(!member.status().quorate, "one of three is no majority");
//! # Ok::<(), totem_core::ConfigError>(())
//! ```
//!
//! `cargo run -p totem-core --example ring` is a whole program: three members agree on the order of their messages.
//!
//! | Type | What it is |
//! |---|---|
//! | [`Member`] | one node: it [joins](Member::join) a [group](GroupName) and [sends](Member::send) to it |
//! | [`Config`] | the nodes and their addresses, from a [list](Config::new) or from [`corosync.conf`](config) |
//! | [`Quorum`] | which partition may act, if that is [not simply the majority](Config::quorum()) |
//! | [`Identity`] | which of them this one is, and the number that it stored in its previous incarnation |
//! | [`Output`] | what to send, what to store, and what has happened, in order |
//!
//! **To replicate a state machine, use [`Ensemble`]**, which is to Totem what `RawNode` is to Raft. The feature
//! `testing` has a seeded network for both. [`services`] has the layers in between, and [`link`] redundant and encrypted
//! links below a member. [`ring::Ring`] is order and membership alone. `docs/differences.md` in the repository lists
//! what differs from Corosync, and why.
//!
//! The feature `serde` covers configuration, status and outputs. Keys are never written.
//!
//! # Quorum without a ring
//!
//! ```
//! use totem_core::{NodeId, Quorum};
//! let quorum = Quorum::new([1, 2, 3].map(NodeId));
//! assert!(quorum.decide([1, 3].map(NodeId)).is_quorate());
//! ```
//!
//! # The drain rule
//!
//! After every `handle_*` (and every request): take [`poll_output`](Member::poll_output) until `None`, in order, then
//! read [`poll_timeout`](Member::poll_timeout) again. An output that must be durable comes before those that rely on
//! it.

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod config;
pub mod control;
pub mod deadlines;
pub mod groups;
#[cfg(feature = "ipc")]
pub mod ipc;
pub mod link;
pub mod member;
pub mod packing;
pub mod quorum;
mod random;
pub mod ring;
#[cfg(feature = "serde")]
mod serialization;
pub mod services;
pub mod sync;
#[cfg(feature = "testing")]
pub mod testing;
pub mod wire;

pub use groups::GroupName;
pub use member::{Config, GroupError, Identity, LinkIx, Member, Output};
pub use quorum::{Quorum, TieBreaker};
pub use ring::{ConfigError, Guarantee};
#[cfg(feature = "typed")]
pub use services::typed::{RequestError, StateMachine};
#[cfg(feature = "typed")]
pub use services::{Context, Ensemble, EnsembleConfig, EnsembleOutput, FileWrite};
pub use wire::NodeId;

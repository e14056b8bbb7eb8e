//! A whole cluster node without I/O: membership, quorum, the replicated configuration (CIB), scheduling and fencing.
//!
//! To put one into your program, build a [`NodeConfig`] and drive an [`EmbeddedNode`]. You bring the network, storage,
//! a clock, and [agents](agents::native) for your services and fence devices. After every input, poll outputs until
//! there are none; then wait for the next input or the timeout. The same inputs give the same outputs.
//!
//! ```
//! use agents::native::Registry;
//! use harness_node::{EmbeddedNode, EmbeddedOutput, MemoryStorage, NodeConfig};
//! use std::time::{Duration, UNIX_EPOCH};
//!
//! let config = NodeConfig::builder("n1", UNIX_EPOCH.elapsed()?)
//!     .members([(1, "n1", ([10, 0, 0, 1], 5405))])
//!     .secret("9f4c1fd44f0bd8db1d6b3d1ef8f5a4ed")
//!     .build()?;
//! let (storage, mut now) = (MemoryStorage::default(), Duration::ZERO);
//! let mut node = EmbeddedNode::new(config, Registry::default(), storage.load(), now)?;
//! while !node.is_dc() {
//!     while let Some(output) = node.poll_output() {
//!         match output {
//!             EmbeddedOutput::Store { key, value } => {
//!                 storage.store(key, value);
//!                 node.handle_stored(now);
//!             }
//!             EmbeddedOutput::Event(event) => println!("{event}"),
//!             _ => {} // with more members, there are datagrams to send
//!         }
//!     }
//!     now = node.poll_timeout().ok_or("the node has ended")?;
//!     node.handle_timeout(now);
//! #   assert!(now < Duration::from_secs(60));
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The guide is `docs/embedding-a-node.md` in the repository. Its example `embed` has a replicated
//! service, fencing, restarts and new members.
//!
//! [`Node`] is the layer below, for drivers that keep Pacemaker's files in a directory, as `harness::drive` does. It
//! splits into a [`RingMember`] and [`Services`], so that the ring can have a thread of its own.
//! The front page of `harness` compares the ways to embed a node.

// The documentation of the hidden modules links to private items.
#![allow(rustdoc::private_intra_doc_links)]

pub mod admin;
#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;
mod cib;
mod config;
mod connections;
mod context;
mod detection;
mod embedded;
mod event;
mod fencing;
#[doc(hidden)]
pub mod hex;
mod inventory;
pub mod journal;
mod link;
mod machines;
mod membership;
mod metadata_runs;
mod node;
mod outbox;
mod outgoing;
mod ownership;
mod pacemaker;
#[doc(hidden)]
pub mod peers;
mod planning;
mod problems;
mod promotion;
mod records;
mod remote;
mod request;
mod request_error;
mod ring;
#[doc(hidden)]
pub mod risks;
mod schedule;
mod services;
mod shutdown;
mod storage;
pub mod supervisor;
mod translate;
pub mod upgrade;
mod watchdog;
#[doc(hidden)]
pub mod wire;
mod work;

#[cfg(test)]
mod layers;

pub use cib::empty_cib;
pub use config::builder::{ConfigError, NodeConfigBuilder};
pub use config::{NodeConfig, NodeError};
#[cfg(unix)]
pub use embedded::FileStorage;
pub use embedded::{EmbeddedNode, EmbeddedOutput, MemoryStorage, Outcome, RequestId};
#[doc(hidden)]
pub use event::typed::{EventOr, NodeEvent, RefusalReason, RefusedOperation};
pub use event::{Event, Order, timeline};
pub use fencing::requests::{FencingOrder, FencingQuestion, FencingReply};
pub use fencing::{feeder, sbd};
pub use journal::cib_changes::{CibEvent, ConfigurationChange};
pub use node::Node;
pub use records::{LARGEST_PART, RECORDS, Wanted};
pub use remote::FORMAT as REMOTE_FORMAT;
pub use remote::{
    ConnectionId, Introduction, RemoteEvent, RemoteExecutor, RemoteHostNotice, RemoteHostOutput, RemoteOutput,
};
pub use request::acl_view::AclView;
pub use request::cleanup::Cleanup;
#[doc(hidden)]
pub use request::host_rights::{HostRights, restricted_hosts};
pub use request::permissions::Caller;
pub use request::{FenceAction, Reply, Request, agent_writes};
pub use request_error::{Obstacle, RequestError};
pub use ring::{OutgoingMessage, RingCommand, RingMember, RingOutput};
#[doc(inline)]
pub use risks::Fault;
pub use schedule::Plan;
pub use schedule::saved_inputs::{InputPlace, SavedInput, Series};
pub use services::outputs::{Output, ServicesOutput};
pub use services::{Services, Status};
#[doc(hidden)]
pub use storage::starting_cib;
pub use storage::{Persist, Stored};
pub use wire::decode_cache::DecodeCache;
pub use wire::records::{RecordPart, RecordQuestion};
pub use work::{Done, Snapshot, Work};

// Internals of the remote protocol, for `harness-drive` and the fuzz targets.
#[doc(hidden)]
pub use remote::{
    enabled_units_message, hello as remote_hello, is_message_of_host, pacemaker as pacemaker_remote, transcript_in,
    transcript_message,
};

/// The newest format that this release knows, both for messages and for state directories.
pub const NEWEST_FORMAT: u32 = wire::NEWEST;

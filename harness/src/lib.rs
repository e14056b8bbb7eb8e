//! A high-availability cluster engine inside your program. Start with `fleet`.
//!
//! ```toml
//! [dependencies]
//! harness = { path = "../metronome/harness", default-features = false, features = ["drive"] }
//! tokio = { version = "1", features = ["macros", "rt"] }
//! ```
//!
#![cfg_attr(feature = "drive", doc = "```no_run")]
#![cfg_attr(not(feature = "drive"), doc = "```ignore")]
//! use harness::fleet::{Config, Fleet};
//!
//! #[tokio::main(flavor = "current_thread")]
//! async fn main() -> Result<(), harness::fleet::JoinError> {
//!     let members = [("n1", "127.0.0.1:7001"), ("n2", "127.0.0.1:7002"), ("n3", "127.0.0.1:7003")];
//!     let fleet = Fleet::join(Config::new("n1").members(members).state_dir("data/n1")).await?;
//!     let mut billing = fleet.exactly_one("billing");
//!     while let Some(turn) = billing.turn().await {
//!         println!("this process is the leader, with token {}", turn.token());
//!         turn.run(std::future::pending::<()>()).await;
//!     }
//!     Ok(())
//! }
//! ```
//!
//! `Fleet` and `Simulation` are the two types to begin with. To plan, to compare documents or to run agents without a
//! cluster, use the crates `policy-core`, `cib-core` and `agents`.
//!
//! # Embedding a node
//!
//! A node places, monitors and fences services. Use the first row that fits; `docs/embedding-a-node.md` is the guide.
//!
//! | You want | Use | You provide |
//! | --- | --- | --- |
//! | to place services on the members of a fleet | `fleet::Placement` | services and constraints |
//! | a node on Linux that `crm` can administer | `drive::Embedded` | `corosync.conf`, a state directory |
//! | your own I/O, on any platform | [`node::EmbeddedNode`] | network, key-value storage, clock, agents |
//! | to write a driver that keeps Pacemaker's files | [`node::Node`] | network, files, clock, processes |
//! | that driver with a thread for the ring | [`node::RingMember`], [`node::Services`] | also queues between them |
//!
//! The last three need no feature, and begin with [`node::NodeConfig::builder`].
//!
//! # Modules
//!
//! | Module | Feature | What it is |
//! | --- | --- | --- |
//! | `fleet` | `drive` | leader election, replicated state, locks, queues, events and service placement |
//! | `sim` | `sim` | the deterministic simulator: a cluster, faults from a seed, rules that must hold |
//! | [`node`] | | a whole cluster node, without I/O |
//! | [`journal`] | | the record of everything that happened on a node |
//! | `drive` | `drive` | real sockets, files and processes around a node |
//! | `conformance` | `shell` | runs a corpus of scheduler cases; the feature also builds the program `metronome` |
//! | `console` | `console` | the cluster in a browser |

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

#[cfg(feature = "console")]
pub use harness_console as console;
#[cfg(feature = "drive")]
pub use harness_drive as drive;
#[cfg(feature = "drive")]
pub use harness_fleet as fleet;
pub use harness_node as node;
pub use harness_node::journal;
#[cfg(feature = "shell")]
pub use harness_shell::conformance;
#[cfg(feature = "sim")]
pub use harness_sim as sim;

#[cfg(feature = "drive")]
#[doc(no_inline)]
pub use harness_fleet::Fleet;
#[cfg(feature = "sim")]
#[doc(no_inline)]
pub use harness_sim::Simulation;

#[cfg(feature = "shell")]
#[doc(hidden)]
pub mod shell;

/// Examples of the pages compile.
#[cfg(all(doctest, feature = "drive"))]
mod pages {
    #[doc = include_str!("../../README.md")]
    mod readme {}
    #[doc = include_str!("../../docs/embedding.md")]
    mod embedding {}
    #[doc = include_str!("../../docs/embedding-a-node.md")]
    mod embedding_a_node {}
    #[doc = include_str!("../../docs/fleet-operations.md")]
    mod fleet_operations {}
    #[doc = include_str!("../../docs/libraries.md")]
    mod libraries {}
    #[doc = include_str!("../../docs/replication.md")]
    mod replication {}
}

//! Starts, stops and watches services through their *agents*: OCF agents, init scripts, systemd units, or your own in
//! Rust.
//!
//! ```toml
//! agents = { path = "../metronome/agents", features = ["process"] }
//! ```
//!
//! ```no_run
//! # #[cfg(feature = "process")]
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use agents::{Local, Operation};
//! use std::time::Duration;
//!
//! let local = Local::new();
//! let start = Operation::new("demo", "ocf:heartbeat:Dummy".parse()?, "start")
//!     .param("state", "/tmp/demo.state").timeout(Duration::from_secs(20));
//! let report = local.run(start.clone()).await?;
//! assert!(report.is_ok(), "{report}");
//! println!("{}", local.run(start.with_action("stop")).await?);
//! # Ok(()) }
//! ```
//!
//! - An [`Operation`] is one action of an agent, once or repeatedly, and a [`Report`] its result.
//! - `Local` runs them on this machine, with `async` or without. It needs the feature `process`, and for units
//!   `systemd`.
//! - [`Host`] does the same in an event loop of your own, where you start the processes and tell the time.
//! - [`Agent`] is the trait of resource agents in Rust, [`FenceAgent`] that of fence agents.
//!
//! [`fencer`] lets the nodes of a cluster make sure that one of them is down, and [`model`] simulates well-known
//! agents. Without the feature `process` the crate does no I/O and reads no clock: the same inputs give the same
//! outputs, bit for bit.
//!
//! Tags in brackets cite the rules in [`behaviour`]. What differs from Pacemaker is listed in `docs/differences.md` of
//! the repository.

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod executor;
pub mod fencer;
mod host;
pub mod model;
pub mod native;
#[cfg(all(feature = "process", unix))]
pub mod process;
#[doc(hidden)]
pub mod redact;
pub mod standard;
pub mod transcript;

#[cfg(all(feature = "process", not(unix)))]
compile_error!(
    "the feature `process` of `agents` needs Unix, and real nodes, which use it, need Linux. \
     See \"Platforms\" in Metronome's README."
);

pub use host::Host;
#[cfg(all(feature = "process", unix))]
#[doc(inline)]
pub use process::{Local, Places, RunError, Watch};
#[doc(inline)]
pub use {
    executor::{Operation, Output, Report},
    native::{Agent, Context, FenceAgent, Progress},
    standard::{AgentName, Answer, ExecutionStatus, Exit, ExitStatus},
};

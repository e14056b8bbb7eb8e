//! Runs sans-IO state machines in virtual time, for this workspace's tests and simulator. It has no stable API.
//!
//! A test implements [`Driver`] for machines that exchange datagrams over a faulty [`Network`], or [`Group`] for
//! machines that share a totally ordered [`Channel`]. A run depends only on its seed.

mod alarms;
mod channel;
mod driver;
mod network;
mod queue;
#[cfg(feature = "tasks")]
pub mod tasks;

pub use alarms::Alarms;
pub use channel::{Channel, Group, Partition};
pub use driver::Driver;
pub use network::{LinkProfile, Network, Path};
pub use queue::Queue;

use std::time::Duration;

/// A duration in milliseconds.
pub const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

/// A duration in seconds.
pub const fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

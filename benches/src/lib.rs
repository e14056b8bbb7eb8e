//! Shared parts of the benchmarks and of `metronome bench`: generators of inputs.
//!
//! ```sh
//! cargo bench -p benches                                            # ring, documents and scheduler
//! cargo bench -p benches --no-default-features --features schedule  # compiles only what this group measures
//! ```
//!
//! [`cluster`] and [`shapes`] write configurations of any size. `metronome bench` compares this engine with Pacemaker
//! and Corosync.

#![forbid(unsafe_code)]

pub mod cluster;
#[cfg(feature = "cib")]
pub mod large_cib;
#[cfg(feature = "ring")]
pub mod ring;
pub mod shapes;

/// A CPG client in C, which measures Corosync as `metronome bench ring` measures this engine.
pub const PEER_CLIENT: &str = include_str!("../peers/cpg_bench.c");

// Only the benchmarks use these, but a development dependency cannot be optional.
#[cfg(feature = "fleet")]
use harness_fleet as _;
#[cfg(feature = "etcd")]
use {clap as _, h2 as _, prost as _, tokio_rustls as _};
#[cfg(feature = "openraft")]
use {openraft as _, postcard as _};

//! Shared parts of the benchmarks: generators of inputs.

#![forbid(unsafe_code)]

pub mod cluster;
#[cfg(feature = "cib")]
pub mod large_cib;
#[cfg(feature = "ring")]
pub mod ring;
pub mod shapes;

/// The client of the peer's daemons, in C: it measures them as `metronome bench ring` measures this engine.
pub const PEER_CLIENT: &str = include_str!("../peers/cpg_bench.c");

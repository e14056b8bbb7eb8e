//! Generated inputs of the benchmarks.
//!
//! The crate `benches` compiles the same files through symbolic links, so that neither crate depends on the other.
//! They are part of its public API. Only `large_cib` may use another crate, `cib-core`.

#![allow(unreachable_pub, reason = "public in `benches`")]

pub(super) mod cluster;
pub(super) mod large_cib;
pub(super) mod shapes;

/// A CPG client in C, which measures Corosync as `metronome bench ring` measures this engine.
pub(super) const PEER_CLIENT: &str = include_str!("cpg_bench.c");

//! Tests of the cores that need this crate: the ring's need its checker, `evs`, and the operator's a simulated cluster.

mod operator;
mod ring;

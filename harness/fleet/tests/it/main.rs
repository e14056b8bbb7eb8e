//! Fleets in virtual time, and on loopback.

mod life_cycles;
mod loops;
mod neighbours;

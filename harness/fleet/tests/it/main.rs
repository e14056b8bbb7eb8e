//! Fleets in virtual time.

mod life_cycles;

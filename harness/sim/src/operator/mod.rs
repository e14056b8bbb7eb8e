//! What an administrator does to a simulated cluster.

mod by_hand;
mod cibadmin;
mod replacements;
pub mod tools;
pub(crate) mod upgrades;

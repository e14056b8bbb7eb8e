//! Faults that are drawn from a seed or injected on purpose.

pub(crate) mod bugs;
pub(crate) mod gray_failures;
mod losses;
pub(crate) mod random;
pub(crate) mod snapshots;
pub(crate) mod tampering;

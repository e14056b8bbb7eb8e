//! The ownership record: decides whether a resource may be started, promoted or migrated, whatever the coordinator has
//! planned. `docs/behaviour/ownership.md` has its rules (`OW`) and assumptions.
//!
//! These are sans-IO state machines, and the record has no timers. They are a part of `harness-node`, and have no stable interface.

#[doc(hidden)]
pub mod inventory;
#[doc(hidden)]
pub mod leases;
mod operations;
mod record;
mod rules;
mod table;

#[doc(hidden)]
pub use operations::{Limit, Operation, Outcome, Refusal, Task};
#[doc(hidden)]
pub use record::{Message, Output, Record, View};
#[doc(hidden)]
pub use table::{Name, Role};

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;

//! Closed process groups: processes join and leave them, and send ordered messages to them.
//!
//! [`Groups`] is the service on a node. Its clients connect, join one group each, and send. All members of a group get
//! the same sequence of messages and changes, on every node, also when the ring changes in between.

mod connection;
mod name;
mod processes;
mod service;
mod wire;

pub use connection::{ConnectionId, MAX_PART};
pub use name::{GroupName, MAX_NAME, escape};
pub use processes::Process;
pub use service::{Address, Groups, Output};
pub use wire::{Message, Part, Reason};

//! The supervisor: a second process that takes charge of a node's resources if the node exits without leaving the
//! cluster.
//!
//! It starts the node again. If that is not back within two seconds, it stops the resources as a shutdown would.
//! Meanwhile it sends [`Notice`]s to all nodes, and the coordinator starts nothing that may still be active here.
//!
//! [`Supervisor`] makes these decisions without I/O, from the [`Message`]s of its node. A machine and the simulator
//! both carry them out.

mod machine;
mod message;
mod notice;
mod stop;
#[cfg(test)]
mod tests;

pub use crate::inventory::Resource;

pub use machine::{Output, Supervisor};
pub use message::{Configuration, ExitReason, Message, NodeState};
pub(crate) use message::{STAY_DOWN, poll_change};
pub use notice::Notice;
pub(crate) use notice::Notices;
pub(crate) use stop::StopPlan;

/// Whether a run may change the role of a resource.
pub fn changes_resource(call: &agents::standard::Call) -> bool {
    call.changes_resource()
}

//! Carrying out decisions: the election of a coordinator, the nodes' work, and the execution of transitions.
//!
//! [`controller`] is the part of a node that takes part in the election, writes the status section of the CIB and runs
//! actions; [`transition`] executes a scheduler's graph; [`attributes`] manages node attributes.

pub mod attributes;
pub mod controller;
pub mod transition;

/// Up to this many members send messages and writes individually, as Pacemaker does. Every member processes each
/// message, so larger clusters batch them.
pub const FEW_MEMBERS: usize = 8;

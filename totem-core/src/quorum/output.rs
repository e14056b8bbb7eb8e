//! Outputs and answers of the vote quorum service [QG-2.11, QG-2.15].

use super::{Flags, LogLine, NodeState};
use crate::config::{CsError, Value};
use crate::wire::{NodeId, RingId};

/// The outputs of the service.
#[derive(Clone, Debug, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// The decision at the end of a round, or after a change. It is for the quorum service, before clients are told.
    Decided {
        /// Whether the partition may act.
        quorate: bool,
        /// The ring.
        ring: RingId,
        /// The ring's members.
        members: Vec<NodeId>,
    },
    /// The state, for clients: all nodes ever known.
    Quorum {
        /// Whether the partition may act.
        quorate: bool,
        /// Every node with its state. If a device is registered here, it comes last, with the state `None`.
        nodes: Vec<(NodeId, Option<NodeState>)>,
    },
    /// The members of a new ring, before there is a decision.
    NodeList {
        /// The ring.
        ring: RingId,
        /// The ring's members.
        members: Vec<NodeId>,
    },
    /// The expected votes have changed.
    ExpectedVotes(u32),
    /// A run-time key has a new value.
    Key(
        #[cfg_attr(feature = "serde", serde(deserialize_with = "crate::serialization::static_name"))]
        &'static core::primitive::str,
        Value,
    ),
    /// The highest number of expected votes has to be stored.
    PersistTracking(u32),
    /// The result of a device's registration, which had to wait for its own message.
    Registered(Result<(), CsError>),
    /// A line for the log.
    Log(LogLine),
}

/// The state clients and tools ask for [QG-2.15].
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Info {
    /// The node's id.
    pub node: NodeId,
    /// The node's state.
    pub state: NodeState,
    /// The node's votes.
    pub votes: u32,
    /// The node's expected votes.
    pub expected: u32,
    /// The highest expected votes of all members.
    pub highest_expected: u32,
    /// Votes of all members, and of the device if it votes for that node.
    pub total: u32,
    /// The threshold.
    pub quorum: u32,
    /// `two_node`.
    pub two_node: bool,
    /// Whether this partition may act.
    pub quorate: bool,
    /// `wait_for_all`.
    pub wait_for_all: bool,
    /// `last_man_standing`.
    pub last_man_standing: bool,
    /// `auto_tie_breaker`.
    pub auto_tie_breaker: bool,
    /// `allow_downscale`.
    pub allow_downscale: bool,
    /// The flags of that node and its device.
    pub flags: Flags,
    /// Name of the device, empty where none was ever registered.
    pub device: String,
    /// Votes of the device.
    pub device_votes: u32,
}

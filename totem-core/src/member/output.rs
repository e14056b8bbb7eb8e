//! The outputs of a member, in order.

use super::LinkIx;
use crate::config::Value;
use crate::control::ControlOutput;
use crate::groups::{Address, ConnectionId, GroupName};
use crate::quorum::LogLine;
use crate::ring::{ConfigurationChange, Notice};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::net::SocketAddr;

/// An action for the driver, or a notification. The order matters.
#[derive(Clone, PartialEq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output {
    /// Make this ring sequence durable before anything after it leaves, and pass it to the next start as
    /// [`Identity::ring_sequence`](super::Identity::ring_sequence). Only then do sequences rise across restarts.
    PersistRingSequence(u64),
    /// Make the highest number of expected votes durable before anything after it leaves.
    PersistTracking(u32),
    /// Send a datagram.
    Transmit {
        /// On this link.
        link: LinkIx,
        /// To this address.
        to: SocketAddr,
        /// The datagram's bytes.
        datagram: Bytes,
    },
    /// The ring has changed, at this point of the total order.
    Configuration(ConfigurationChange),
    /// The services of this ring have synchronised, so messages can be sent again.
    Synchronized(RingId),
    /// Whether this partition may act.
    Quorum(QuorumChange),
    /// An ordered message of a group this member joined.
    Message {
        /// The group connection that receives this.
        to: ConnectionId,
        /// The group.
        group: GroupName,
        /// Node of the sender.
        from: NodeId,
        /// Process of the sender.
        pid: u32,
        /// The ring in which it was ordered.
        ring: RingId,
        /// Position of the frame that completed it, in that ring.
        seq: u32,
        /// Whether it is delivered in a transitional configuration. Only the members of that are known to have it then,
        /// even if it is [`Safe`](crate::Guarantee::Safe). If they are no quorum, [`Output::Quorum`] has said so.
        transitional: bool,
        /// The message.
        payload: Bytes,
    },
    /// A group changed.
    Group(GroupChange),
    /// An output of the vote quorum service for its clients.
    Votes(crate::quorum::Output),
    /// An output of the quorum service for its clients.
    View(crate::quorum::ViewOutput),
    /// The ring's members, for a client of a group that asked for them.
    GroupRing {
        /// The client.
        to: ConnectionId,
        /// The ring.
        ring: RingId,
        /// The ring's members.
        members: Vec<NodeId>,
    },
    /// An output of the configuration service: stop, kill, reload, answers.
    Control(ControlOutput),
    /// Stop this node, because its configuration differs from the cluster's.
    Stop,
    /// A run-time key has a new value.
    Key(String, Value),
    /// Check whether the interface is up.
    CheckInterface,
    /// A line of the ring for the log.
    Notice(Notice),
    /// A redundant link came up or went down.
    Link {
        /// To this node.
        host: NodeId,
        /// The link's number.
        link: u8,
        /// Whether the link is up.
        up: bool,
    },
    /// A line of a service for the log.
    Log(LogLine),
}

/// A decision on quorum.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct QuorumChange {
    /// Whether this partition may act.
    pub quorate: bool,
    /// The ring that the decision applies to.
    pub ring: RingId,
    /// The ring's members.
    pub members: Vec<NodeId>,
}

/// A change of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct GroupChange {
    /// The group connection that receives this.
    pub to: ConnectionId,
    /// The group.
    pub group: GroupName,
    /// The group's current members.
    pub members: Vec<Address>,
    /// Who left, and why.
    pub left: Vec<Address>,
    /// Who came, and why.
    pub joined: Vec<Address>,
}

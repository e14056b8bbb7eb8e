//! The common interface of quorum devices. A device runs on every node and decides for each ring whether its partition
//! gets the device's votes. The driver registers it with [`super::VoteQuorum`], and passes its votes on as polls
//! [QG-4].

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;

use super::slot::Slot;
use crate::wire::{NodeId, RingId};

/// An input for a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceInput {
    /// The node list of a new ring, as the quorum service tells it.
    Ring {
        /// The ring.
        ring: RingId,
        /// The ring's members.
        members: Vec<NodeId>,
    },
    /// Whether the partition is quorate.
    Quorate(bool),
    /// The requested connection is established.
    Connected,
    /// The connection is gone, or could not be made.
    Disconnected,
    /// Bytes from the connection.
    Received(Bytes),
    /// Result of the checks that were asked for: whether all of them passed.
    Checked(bool),
    /// The probed addresses that answered in time.
    Reachable(Vec<IpAddr>),
    /// All slots of the shared disk, as they were read.
    Slots(Vec<Slot>),
}

/// Something for the driver to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceOutput {
    /// Tell the quorum service.
    Vote {
        /// Whether this partition gets the votes.
        yes: bool,
        /// The ring this is about.
        ring: RingId,
    },
    /// Connect to the arbiter.
    Connect,
    /// End the connection.
    Disconnect,
    /// Send bytes over the connection.
    Send(Bytes),
    /// Run the configured checks.
    Check,
    /// Ask these addresses for an answer.
    Ping(Vec<IpAddr>),
    /// Write this node's slot on the shared disk, then read all slots.
    WriteSlot(Slot),
    /// A line for the log.
    Log(String),
}

/// A quorum device.
pub trait Device {
    /// Takes an input.
    fn handle_input(&mut self, now: Duration, input: DeviceInput);
    /// Handles expired timers.
    fn handle_timeout(&mut self, now: Duration);
    /// When to call [`handle_timeout`](Device::handle_timeout) at the latest.
    fn poll_timeout(&self) -> Option<Duration>;
    /// The next thing to do, in order.
    fn poll_output(&mut self) -> Option<DeviceOutput>;

    /// When its vote ends at the latest. Before a driver replaces the device, it passes this to
    /// [`VoteQuorum::device_replaced`](super::VoteQuorum::device_replaced).
    fn lease_end(&self) -> Option<Duration> {
        None
    }

    /// If its arbiter tells: a time that advances whenever a ring without this node may have had the vote. Unlike a
    /// count, it also differs from that of a device that this one has replaced.
    #[doc(hidden)]
    fn interrupted_at(&self) -> Option<Duration> {
        None
    }

    /// Whether its arbiter treats votes as leases, once that is known.
    #[doc(hidden)]
    fn has_leases(&self) -> Option<bool> {
        None
    }
}

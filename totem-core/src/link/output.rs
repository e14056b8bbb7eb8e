//! The outputs of the links.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::quorum::LogLine;
use crate::wire::NodeId;

/// What this machine went through without noticing, as the others' packets show. It happens to virtual machines.
/// [SV-12.10]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lapse {
    /// By the clock of another member, it stood still for this long at least, and its own clocks with it: it was
    /// paused, or moved to another host.
    Standstill(Duration),
    /// It was set back to a snapshot, and has forgotten what was since. The number, a random one, tells its new start
    /// from all others.
    SetBack(u64),
}

/// Something to carry out or to report, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a datagram from the socket of a link.
    Transmit {
        /// The link.
        link: u8,
        /// The remote address.
        to: SocketAddr,
        /// The bytes.
        datagram: Bytes,
    },
    /// A message for the ring.
    Deliver(Bytes),
    /// A link came up or went down.
    Link {
        /// The host.
        host: NodeId,
        /// The link.
        link: u8,
        /// Which of the two.
        up: bool,
    },
    /// A host can be reached, or no longer.
    Host {
        /// The host.
        host: NodeId,
        /// Which of the two.
        reachable: bool,
    },
    /// Payload bytes of a fragment from now on.
    DataMtu(u32),
    /// A line for the log.
    Log(LogLine),
}

//! The outputs of the links.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::quorum::LogLine;
use crate::wire::NodeId;

/// A VM pause or snapshot rollback of this machine, detected from its peers' packets. [SV-12.10]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum VmEvent {
    /// A VM pause or live migration, which stopped the local clocks for at least this long by a peer's clock.
    Pause(Duration),
    /// A snapshot rollback. The random number identifies the new incarnation.
    Rollback(u64),
}

/// An action for the driver, or a notification, in order.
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
        /// Whether the link is up.
        up: bool,
    },
    /// A host can be reached, or no longer.
    Host {
        /// The host.
        host: NodeId,
        /// Whether the host is reachable.
        reachable: bool,
    },
    /// Payload bytes of a fragment from now on.
    DataMtu(u32),
    /// A line for the log.
    Log(LogLine),
}

//! The system calls of a ring member that differ between platforms. `linux` with `netlink`, and `portable`, have the
//! same items; `build.rs` chooses.

#[cfg(not(portable))]
mod linux;
#[cfg(not(portable))]
mod netlink;
#[cfg(any(portable, test))]
#[cfg_attr(not(portable), allow(dead_code, reason = "compiled only for its tests"))]
mod portable;

#[cfg(portable)]
pub(crate) use portable::*;
#[cfg(not(portable))]
pub(crate) use {linux::*, netlink::InterfaceEvents};

use nix::sys::socket::SockaddrStorage;
use std::net::{Ipv4Addr, SocketAddr};

/// What was received into one buffer.
pub(crate) struct Received {
    pub(crate) len: usize,
    /// The length of each datagram but the last, if there are several; otherwise 0.
    pub(crate) segment: usize,
    pub(crate) from: SocketAddr,
}

impl Received {
    fn new(len: usize, segment: usize, from: Option<SockaddrStorage>) -> Self {
        let from = from.as_ref().and_then(address).unwrap_or(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)));
        Self { len, segment, from }
    }
}

/// An error that the network has reported about an earlier datagram.
pub(crate) struct Report {
    pub(crate) to: Option<SocketAddr>,
    /// Nothing listens there.
    pub(crate) refused: bool,
    /// A firewall has rejected it.
    pub(crate) prohibited: bool,
}

/// An IP address and port, without the scope of IPv6.
fn address(storage: &SockaddrStorage) -> Option<SocketAddr> {
    let v4 = storage.as_sockaddr_in().map(|v4| (v4.ip(), v4.port()).into());
    v4.or_else(|| storage.as_sockaddr_in6().map(|v6| (v6.ip(), v6.port()).into()))
}

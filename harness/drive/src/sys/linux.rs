//! Sockets on Linux: many datagrams in one call, error reports, and `eventfd`.

use super::{Received, Report, address};
use bytes::BytesMut;
use nix::poll::PollFlags;
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, MultiHeaders, SockaddrStorage, recvmmsg, recvmsg, sendmsg,
    setsockopt, sockopt,
};
use socket2::Socket;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};

/// Whether [`send`] takes more than one datagram.
pub(crate) const SEGMENTATION: bool = true;
/// What poll(2) reports for a socket that was shut down for reading.
pub(crate) const POLL_SHUT_DOWN: PollFlags = PollFlags::from_bits_retain(nix::libc::POLLRDHUP);

/// Sets the options of a UDP socket that a member can do without.
pub(crate) fn tune(socket: &Socket, address: SocketAddr, receive_buffer: usize) {
    let _ = setsockopt(socket, sockopt::RcvBufForce, &receive_buffer);
    let _ = setsockopt(socket, sockopt::Priority, &6);
    // ip(7): asks for error reports about datagrams that were sent, such as that nothing listens at their destination.
    let _ = match address {
        SocketAddr::V4(_) => setsockopt(socket, sockopt::Ipv4RecvErr, &true),
        SocketAddr::V6(_) => setsockopt(socket, sockopt::Ipv6RecvErr, &true),
    };
}

/// Lets several datagrams arrive in one buffer. Older kernels refuse, and deliver each by itself.
pub(crate) fn accept_segments(socket: &Socket) {
    let _ = setsockopt(socket, sockopt::UdpGroSegment, &true);
}

/// Allows binding to an address that the machine does not have yet (ip(7), `IP_FREEBIND`).
pub(crate) fn allow_nonlocal_bind(socket: &Socket, address: SocketAddr) -> io::Result<()> {
    if address.is_ipv4() { socket.set_freebind_v4(true) } else { socket.set_freebind_v6(true) }
}

/// Has the port chosen when the connection is made, so that ports do not run out (ip(7)).
pub(crate) fn defer_port_choice(socket: &impl AsFd) {
    let _ = setsockopt(socket, sockopt::IpBindAddressNoPort, &true);
}

/// Sends datagrams of equal length; the last may be shorter.
pub(crate) fn send(socket: RawFd, to: SocketAddr, datagrams: &[IoSlice<'_>]) -> nix::Result<usize> {
    let size = datagrams.first().map_or(0, |first| first.len() as u16);
    let control = (datagrams.len() > 1).then_some(ControlMessage::UdpGsoSegments(&size));
    sendmsg(socket, datagrams, control.as_slice(), MsgFlags::MSG_DONTWAIT, Some(&SockaddrStorage::from(to)))
}

/// Fills buffers in order with what has arrived. Fails only if none was filled.
pub(crate) fn receive(socket: &Socket, buffers: &mut [BytesMut]) -> nix::Result<Vec<Received>> {
    let mut received = Vec::with_capacity(buffers.len());
    let mut headers = MultiHeaders::<SockaddrStorage>::preallocate(buffers.len(), Some(nix::cmsg_space!(i32)));
    let mut slices: Vec<_> = buffers.iter_mut().map(|buffer| [IoSliceMut::new(buffer)]).collect();
    for message in recvmmsg(socket.as_raw_fd(), &mut headers, &mut slices, MsgFlags::MSG_DONTWAIT, None)? {
        let segment = message.cmsgs().into_iter().flatten().find_map(|control| match control {
            ControlMessageOwned::UdpGroSegments(size) => usize::try_from(size).ok(),
            _ => None,
        });
        received.push(Received::new(message.bytes, segment.unwrap_or(0), message.address));
    }
    Ok(received)
}

/// Takes a report from the socket's error queue.
pub(crate) fn next_report(socket: &Socket) -> Option<Report> {
    let mut cut = [0; 1];
    let mut slices = [IoSliceMut::new(&mut cut)];
    let mut space = nix::cmsg_space!(nix::libc::sock_extended_err, nix::libc::sockaddr_in6);
    let flags = MsgFlags::MSG_ERRQUEUE | MsgFlags::MSG_DONTWAIT;
    let message = recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut slices, Some(&mut space), flags).ok()?;
    let error = message.cmsgs().into_iter().flatten().find_map(|control| match control {
        ControlMessageOwned::Ipv4RecvErr(error, _) | ControlMessageOwned::Ipv6RecvErr(error, _) => Some(error),
        _ => None,
    });
    Some(Report {
        to: message.address.as_ref().and_then(address),
        refused: error.is_some_and(|error| error.ee_errno == nix::Error::ECONNREFUSED as u32),
        prohibited: error.as_ref().is_some_and(is_prohibited),
    })
}

/// Whether a report says "administratively prohibited" (RFC 1812, 5.2.7.1; RFC 4443, 3.1).
fn is_prohibited(error: &nix::libc::sock_extended_err) -> bool {
    use nix::libc::{SO_EE_ORIGIN_ICMP, SO_EE_ORIGIN_ICMP6};
    matches!(
        (error.ee_origin, error.ee_type, error.ee_code),
        (SO_EE_ORIGIN_ICMP, 3, 9 | 10 | 13) | (SO_EE_ORIGIN_ICMP6, 1, 1 | 5)
    )
}

/// A descriptor that is readable from `wake` until `reset` (eventfd(2)).
pub(crate) struct Waker(EventFd);

impl Waker {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self(EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?))
    }

    pub(crate) fn wake(&self) {
        // If the counter is full, it is readable anyway.
        let _ = self.0.write(1);
    }

    pub(crate) fn reset(&self) {
        // It fails if the counter is 0 already.
        let _ = self.0.read();
    }
}

impl AsFd for Waker {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

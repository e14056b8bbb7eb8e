//! Finds out whether the process of a member that answers no datagram is still there [LK-9.11].
//!
//! A liveness connection stays open for a while after the other machine has lost its power, so only a new connection
//! tells.

use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::member::{Member, Symptom};

/// How often a connection is tried, and how long it may take.
const INTERVAL: Duration = Duration::from_secs(1);

/// Attempts to connect to the ports at which unreachable members take liveness connections.
#[derive(Default)]
pub(super) struct TcpProbes {
    /// With the UDP address of the member.
    pending: Vec<(SocketAddr, Socket)>,
    due: Duration,
}

impl TcpProbes {
    /// Tells the member which attempts have succeeded, and begins the next ones. `own` is its address on a link.
    pub(super) fn poll(&mut self, now: Duration, member: &mut Member, own: impl Fn(u8) -> Option<SocketAddr>) {
        if now < self.due {
            return;
        }
        self.due = now + INTERVAL;
        // getpeername(2) fails unless the socket is connected.
        for (at, _) in self.pending.drain(..).filter(|(_, socket)| socket.peer_addr().is_ok()) {
            member.handle_symptom(now, at, Symptom::OnlyTcp);
        }
        let Some(links) = member.status().links else { return };
        for link in links.links().filter(|link| member.is_diagnosing(link.remote)) {
            let liveness =
                links.liveness_endpoints().find(|(host, number, _)| (*host, *number) == (link.host, link.link));
            let socket = liveness.and_then(|(_, _, to)| connect(own(link.link)?, to).ok());
            self.pending.extend(socket.map(|socket| (link.remote, socket)));
        }
    }
}

/// Begins to connect, without waiting.
fn connect(mut own: SocketAddr, to: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(to), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_nonblocking(true)?;
    own.set_port(0);
    socket.bind(&own.into())?;
    // A socket that was given the free port of a member on this machine would connect to itself.
    if socket.local_addr()?.as_socket() == Some(to) {
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    match socket.connect(&to.into()) {
        Err(error) if error.raw_os_error() != Some(nix::libc::EINPROGRESS) => Err(error),
        _ => Ok(socket),
    }
}

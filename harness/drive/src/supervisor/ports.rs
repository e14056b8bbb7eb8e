//! Keeps the ring's sockets open while services run without their node.
//!
//! When the last process is gone that holds a liveness connection (`liveness.rs`), the other nodes conclude that
//! everything on this machine has ended, and start its services at once. So the supervisor holds them, too, together
//! with the node's ports. The node passes them on as the first thing on the connection, with an empty line.

use rustix::cmsg_space;
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use socket2::SockRef;
use std::io::{self, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use tokio::io::Interest;
use tokio::net::UnixStream;

pub(crate) use crate::net::liveness::hand_over as give;

/// A node has one socket for each of at most eight links, and one that holds its liveness connections.
const MAX_SOCKETS: usize = 9;

/// Takes the sockets of a node.
pub(crate) async fn take(stream: &UnixStream) -> io::Result<Vec<OwnedFd>> {
    let receive = || {
        let mut line = [0; 1];
        let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(MAX_SOCKETS))];
        let mut with = RecvAncillaryBuffer::new(&mut space);
        recvmsg(stream, &mut [IoSliceMut::new(&mut line)], &mut with, RecvFlags::CMSG_CLOEXEC)?;
        let rights = |message| if let RecvAncillaryMessage::ScmRights(ports) = message { Some(ports) } else { None };
        Ok(with.drain().filter_map(rights).flatten().collect())
    };
    stream.async_io(Interest::READABLE, receive).await
}

/// Lets a returning node open the same ports while the supervisor still holds them (socket(7), `SO_REUSEADDR`).
pub(crate) fn share(ports: &[OwnedFd]) {
    for port in ports {
        // If this fails, the returning node reports that its address is in use, and the services are stopped.
        let _ = SockRef::from(port).set_reuse_address(true);
    }
}

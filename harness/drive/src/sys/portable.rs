//! Sockets with POSIX calls only, for macOS: one datagram in a call, and no error reports. All sockets are
//! non-blocking. `linux.rs` describes the items.

use super::{Received, Report};
use bytes::BytesMut;
use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, SockaddrStorage, recvfrom, sendmsg};
use socket2::Socket;
use std::io::{self, IoSlice, Read, Write};
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::os::unix::net::UnixStream;

pub(crate) const SEGMENTATION: bool = false;
pub(crate) const POLL_SHUT_DOWN: PollFlags = PollFlags::empty();

pub(crate) fn tune(_: &Socket, _: SocketAddr, _: usize) {}

pub(crate) fn accept_segments(_: &Socket) {}

/// There is no such option: `bind` fails if the address is missing.
pub(crate) fn allow_nonlocal_bind(_: &Socket, _: SocketAddr) -> io::Result<()> {
    Ok(())
}

pub(crate) fn defer_port_choice(_: &impl AsFd) {}

pub(crate) fn send(socket: RawFd, to: SocketAddr, datagrams: &[IoSlice<'_>]) -> nix::Result<usize> {
    debug_assert_eq!(datagrams.len(), 1, "several would arrive as one");
    sendmsg(socket, datagrams, &[], MsgFlags::empty(), Some(&SockaddrStorage::from(to)))
}

pub(crate) fn receive(socket: &Socket, buffers: &mut [BytesMut]) -> nix::Result<Vec<Received>> {
    let mut received = Vec::with_capacity(buffers.len());
    for buffer in buffers {
        match recvfrom(socket.as_raw_fd(), buffer) {
            Ok((len, from)) => received.push(Received::new(len, 0, from)),
            Err(error) if received.is_empty() => return Err(error),
            Err(_) => break,
        }
    }
    Ok(received)
}

pub(crate) fn next_report(_: &Socket) -> Option<Report> {
    None
}

/// There are no events: a new interface is noticed only by its new index.
pub(crate) struct InterfaceEvents;

impl InterfaceEvents {
    pub(crate) fn open() -> io::Result<Self> {
        Ok(Self)
    }

    pub(crate) fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    pub(crate) fn was_removed(&self, _: u32) -> bool {
        false
    }
}

/// It owns both ends, so the writer never gets `SIGPIPE`, and the reader never an end of file.
pub(crate) struct Waker {
    reader: UnixStream,
    writer: UnixStream,
}

impl Waker {
    pub(crate) fn new() -> io::Result<Self> {
        let (reader, writer) = UnixStream::pair()?;
        reader.set_nonblocking(true)?;
        writer.set_nonblocking(true)?;
        Ok(Self { reader, writer })
    }

    pub(crate) fn wake(&self) {
        // If the buffer is full, it is readable anyway.
        let _ = (&self.writer).write_all(&[1]);
    }

    pub(crate) fn reset(&self) {
        let mut buffer = [0; 64];
        while (&self.reader).read(&mut buffer).is_ok_and(|len| len == buffer.len()) {}
    }
}

impl AsFd for Waker {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.reader.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::poll::{PollFd, poll};
    use std::net::UdpSocket;

    fn is_readable(fd: &impl AsFd, within_ms: u16) -> bool {
        poll(&mut [PollFd::new(fd.as_fd(), PollFlags::POLLIN)], within_ms).unwrap() == 1
    }

    #[test]
    fn waking_never_blocks_and_one_reset_is_enough() {
        let waker = Waker::new().unwrap();
        for times in [0, 1, 64, 20_000] {
            (0..times).for_each(|_| waker.wake());
            assert_eq!(is_readable(&waker, 0), times > 0);
            waker.reset();
            assert!(!is_readable(&waker, 0));
        }
    }

    #[test]
    fn full_and_partial_batches_lose_no_datagram() {
        let [sender, receiver] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        let sent = ["one", "", "three"].map(str::as_bytes);
        for datagram in sent {
            send(sender.as_raw_fd(), receiver.local_addr().unwrap(), &[IoSlice::new(datagram)]).unwrap();
        }
        receiver.set_nonblocking(true).unwrap();
        let receiver = Socket::from(receiver);
        let mut buffers = [BytesMut::zeroed(16), BytesMut::zeroed(16)];
        let mut got = Vec::new();
        while got.len() < sent.len() && is_readable(&receiver, 10_000) {
            for (received, buffer) in receive(&receiver, &mut buffers).unwrap().iter().zip(&buffers) {
                assert_eq!(received.from, sender.local_addr().unwrap());
                got.push(buffer[..received.len].to_vec());
            }
        }
        assert_eq!(got, sent);
        assert_eq!(receive(&receiver, &mut buffers).err(), Some(nix::Error::EAGAIN));
    }
}

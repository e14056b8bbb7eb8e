//! Changes of network interfaces, as Linux reports them.

use nix::libc::{RTM_DELADDR, RTM_DELLINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR, RTMGRP_LINK};
use nix::sys::socket::{AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recv, socket};
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

/// A subscription to changes of all interfaces.
pub(crate) struct InterfaceEvents(OwnedFd);

impl InterfaceEvents {
    pub(crate) fn open() -> io::Result<Self> {
        let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
        let events = socket(AddressFamily::Netlink, SockType::Raw, flags, SockProtocol::NetlinkRoute)?;
        let groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
        bind(events.as_raw_fd(), &NetlinkAddr::new(0, groups.unsigned_abs()))?;
        Ok(Self(events))
    }

    /// Readable when there are events.
    pub(crate) fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.0.as_fd())
    }

    /// Reads all events. Returns whether this interface, or an address of it, may have been removed.
    pub(crate) fn was_removed(&self, interface: u32) -> bool {
        let mut gone = false;
        let mut buffer = [0; 16384];
        loop {
            match recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
                Ok(length) => gone |= removed(&buffer[..length]).any(|index| index == interface),
                Err(nix::Error::EINTR) => {}
                Err(nix::Error::EAGAIN) => break,
                // There were more events than fit into the socket (netlink(7), `ENOBUFS`).
                Err(_) => {
                    gone = true;
                    break;
                }
            }
        }
        gone
    }
}

/// The numbers of interfaces that have gone, or lost an address. Each message has a length, a kind, and behind the
/// header of 16 bytes the number at the same place in both kinds (netlink(7), rtnetlink(7)).
fn removed(mut messages: &[u8]) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        loop {
            let length = u32::from_ne_bytes(*messages.first_chunk()?) as usize;
            let (message, rest) = messages.split_at_checked(length.max(16).next_multiple_of(4).min(messages.len()))?;
            messages = rest;
            let kind = u16::from_ne_bytes(*message.get(4..)?.first_chunk()?);
            let index = message.get(20..).and_then(|rest| rest.first_chunk()).copied().map(u32::from_ne_bytes);
            if [RTM_DELLINK, RTM_DELADDR].contains(&kind) && index.is_some() {
                return index;
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removals_are_found_among_other_events() {
        let message = |kind: u16, index: u32| {
            let mut bytes = vec![0; 34];
            bytes[..4].copy_from_slice(&34u32.to_ne_bytes());
            bytes[4..6].copy_from_slice(&kind.to_ne_bytes());
            bytes[20..24].copy_from_slice(&index.to_ne_bytes());
            bytes.resize(36, 0);
            bytes
        };
        let all = [message(16, 1), message(RTM_DELLINK, 2), message(20, 3), message(RTM_DELADDR, 4)].concat();
        assert_eq!(removed(&all).collect::<Vec<_>>(), [2, 4]);
        for cut in 0..all.len() {
            let _ = removed(&all[..cut]).count();
        }
        assert_eq!(removed(&[0; 64]).count(), 0);
    }
}

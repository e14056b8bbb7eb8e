//! Notices that the interface with a certain address was recreated, which drops a socket's multicast groups and its
//! outgoing interface (ip(7), `IP_ADD_MEMBERSHIP` and `IP_MULTICAST_IF`: both are kept by interface).

use crate::sys::InterfaceEvents;
use crate::transport::interface_of;
use std::io;
use std::net::IpAddr;
use std::os::fd::BorrowedFd;

/// Watches the interface of an address.
pub(crate) struct Interface {
    events: InterfaceEvents,
    address: IpAddr,
    index: u32,
    /// Whether it has gone, or an address of it. What comes back may have the same number.
    gone: bool,
}

impl Interface {
    /// # Errors
    /// If interface events are not available.
    pub(crate) fn watch(address: IpAddr) -> io::Result<Interface> {
        let events = InterfaceEvents::open()?;
        Ok(Interface { events, address, index: interface_of(address), gone: false })
    }

    /// The number of the interface that has the address, or had it last.
    pub(crate) fn index(&self) -> u32 {
        self.index
    }

    /// Reads the events. Returns whether there is an interface with the address that was recreated since the last call.
    pub(crate) fn was_renewed(&mut self) -> bool {
        self.gone |= self.events.was_removed(self.index);
        let index = interface_of(self.address);
        if index == 0 || index == self.index && !self.gone {
            return false;
        }
        (self.index, self.gone) = (index, false);
        true
    }

    /// A descriptor that is readable when any interface changes, if the system has one.
    pub(crate) fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.events.fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interface_that_stays_is_not_renewed() {
        assert!(!Interface::watch("127.0.0.1".parse().unwrap()).unwrap().was_renewed());
    }
}

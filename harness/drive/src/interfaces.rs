//! Notices that the interface with a certain address was made anew, which takes a socket's multicast groups and its way
//! out (ip(7), `IP_ADD_MEMBERSHIP` and `IP_MULTICAST_IF`: both are kept by interface).

use super::transport::interface_of;
use crate::sys::InterfaceEvents;
use std::io;
use std::net::IpAddr;
use std::os::fd::BorrowedFd;

/// Watches the interface of an address.
pub(super) struct Interface {
    news: InterfaceEvents,
    address: IpAddr,
    index: u32,
    /// Whether it has gone, or an address of it. What comes back may have the same number.
    gone: bool,
}

impl Interface {
    /// # Errors
    /// If the system tells nobody of its interfaces.
    pub(super) fn watch(address: IpAddr) -> io::Result<Interface> {
        let news = InterfaceEvents::open()?;
        Ok(Interface { news, address, index: interface_of(address), gone: false })
    }

    /// The number of the interface that has the address, or had it last.
    pub(super) fn index(&self) -> u32 {
        self.index
    }

    /// Reads the news. Returns whether there is an interface with the address that was made anew since the last call.
    pub(super) fn was_renewed(&mut self) -> bool {
        self.gone |= self.news.was_removed(self.index);
        let index = interface_of(self.address);
        if index == 0 || index == self.index && !self.gone {
            return false;
        }
        (self.index, self.gone) = (index, false);
        true
    }

    /// A descriptor that is readable when any interface changes, if the system has one.
    pub(super) fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.news.fd()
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

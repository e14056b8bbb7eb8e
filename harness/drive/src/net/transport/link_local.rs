//! Link-local IPv6 addresses, which mean something only together with an interface (ipv6(7), `sin6_scope_id`). A socket
//! that is bound to one sends through that interface, so the addresses of other nodes need none.

use super::addresses;
use crate::ring::RingError;
use nix::net::if_::if_nametoindex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use totem_core::config::{Config, Link};

/// The interface that every machine has. A socket waits there while its own is missing.
const LOOPBACK: u32 = 1;

/// The names of the interfaces of links with such an address.
#[derive(Default)]
pub(super) struct Zones(BTreeMap<u8, String>);

fn index(zone: &str) -> Option<u32> {
    if_nametoindex(zone).ok().or_else(|| zone.parse().ok())
}

impl Zones {
    /// Takes the name behind `%` in the file, or else the one interface that has the address.
    pub(super) fn of(config: &Config) -> Result<Zones, RingError> {
        let local =
            config.links.iter().filter(|link| matches!(link.bind, IpAddr::V6(ip) if ip.is_unicast_link_local()));
        let zone = |&Link { number, bind, .. }: &Link| {
            let key = format!("nodelist.node.{}.ring{number}_addr", config.local_node().position);
            if let Some((_, zone)) = config.map.get_str(&key).and_then(|text| text.split_once('%')) {
                return Ok((number, zone.to_owned()));
            }
            let mut holders = addresses().into_iter().filter(|(_, own)| own.address == bind);
            let text = |how_many| {
                format!(
                    "{bind} is a link-local address, and {how_many} interface of this machine has it: \
                     write ring{number}_addr: {bind}%INTERFACE"
                )
            };
            match (holders.next(), holders.next()) {
                (Some((name, _)), None) => Ok((number, name)),
                // The interface may still come up.
                (None, _) => Err(RingError::Sockets(io::Error::new(io::ErrorKind::AddrNotAvailable, text("no")))),
                _ => Err(RingError::Config(text("more than one"))),
            }
        };
        local.map(zone).collect::<Result<_, _>>().map(Zones)
    }

    /// The address to which a socket of a link is bound.
    pub(super) fn address(&self, link: &Link, port: u16) -> SocketAddr {
        match (link.bind, self.0.get(&link.number)) {
            (IpAddr::V6(ip), Some(zone)) => SocketAddrV6::new(ip, port, 0, index(zone).unwrap_or(LOOPBACK)).into(),
            (ip, _) => SocketAddr::new(ip, port),
        }
    }

    /// The number of a link's interface, if its socket is bound to another: the interface has come late, or was
    /// recreated.
    pub(super) fn moved(&self, link: u8, own: SocketAddr) -> Option<u32> {
        let SocketAddr::V6(own) = own else { return None };
        index(self.0.get(&link)?).filter(|index| *index != own.scope_id())
    }
}

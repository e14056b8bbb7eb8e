//! Lets a member and its sockets follow a configuration that was read again: other addresses and ports, more links or
//! fewer [LK-16.7].

use super::{Transport, Zones, interface_mtu, is_linked, link_options};
use crate::keys;
use crate::ring::RingError;
use crate::ring_udp::RingSockets;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::config::{Config, Link, MAX_LINK};
use totem_core::link::Guard;
use totem_core::member::{self, Member};

fn is_at(sockets: &RingSockets, own: SocketAddr) -> bool {
    (sockets.own().ip(), sockets.own().port()) == (own.ip(), own.port())
}

impl Transport {
    /// Checks that the member can take a configuration while it runs, and opens the sockets that it does not have yet.
    /// Nothing changes.
    pub(crate) fn prepare(
        &self,
        member: &Member,
        config: &Config,
        protection: Option<&Guard>,
    ) -> Result<Vec<RingSockets>, RingError> {
        keys::check(member, protection)?;
        if !self.linked {
            return if member.status().links.is_some() {
                Ok(Vec::new())
            } else {
                check_plain(member, config).map(|()| Vec::new())
            };
        }
        if !is_linked(config) {
            return Err(other_packets(config));
        }
        let zones = Zones::of(config)?;
        let is_new =
            |link: &&Link| !self.sockets.values().any(|open| is_at(open, SocketAddr::new(link.bind, link.port)));
        let open = |link: &Link| {
            let options = link_options(config, zones.address(link, link.port));
            let opened = if self.held { RingSockets::open_held(&options, false) } else { RingSockets::open(&options) };
            opened.map_err(|error| RingError::Config(format!("link {}: {error}", link.number)))
        };
        config.links.iter().filter(is_new).map(open).collect()
    }

    /// Gives the member a configuration with its keys. Old addresses stay in use until the new ones answer.
    ///
    /// # Errors
    /// Why it cannot be taken while the ring runs; then everything stays as it was.
    pub(crate) fn reload(
        &mut self,
        member: &mut Member,
        now: Duration,
        config: &Config,
        protection: Option<Guard>,
    ) -> Result<(), RingError> {
        let mut open = self.prepare(member, config, protection.as_ref())?;
        member.set_receive_buffer_size(self.receive_buffer_size());
        if !self.linked {
            return keys::apply(member, now, config, protection);
        }
        let zones = Zones::of(config)?;
        member.with_links(now, |links| links.hand_over(interface_mtu(config)));
        keys::apply(member, now, config, protection)?;
        let lost: Vec<_> = self.lost.iter().filter_map(|link| self.sockets.get(link)).map(RingSockets::own).collect();
        open.extend(std::mem::take(&mut self.sockets).into_values());
        for (number, own) in member.status().links.iter().flat_map(|links| links.sockets()) {
            let found = open.iter().position(|sockets| is_at(sockets, *own));
            self.sockets.extend(found.map(|at| (*number, open.swap_remove(at))));
        }
        open.into_iter().for_each(RingSockets::give_up);
        self.lost = self.sockets.iter().filter(|(_, open)| lost.contains(&open.own())).map(|(link, _)| *link).collect();
        self.zones = zones;
        self.listen_for_liveness();
        Ok(())
    }

    /// Closes the sockets of earlier configurations that the links have left.
    pub(super) fn close_former(&mut self, member: &Member) {
        let needed = |number: &u8| member.status().links.is_some_and(|links| links.sockets().contains_key(number));
        while let Some(number) = self.sockets.keys().copied().find(|number| *number > MAX_LINK && !needed(number)) {
            self.sockets.remove(&number).into_iter().for_each(RingSockets::give_up);
        }
    }
}

fn other_packets(config: &Config) -> RingError {
    RingError::Config(format!(
        "with transport {}, the second link and encryption cannot be added or removed while the ring runs: stop all \
         nodes, and start them with the new file",
        config.totem.transport.name()
    ))
}

/// Plain datagrams have no heartbeats that could try an address, so only nodes that are not in the ring may get
/// another.
fn check_plain(member: &Member, config: &Config) -> Result<(), RingError> {
    if config.links.len() > 1 {
        return Err(other_packets(config));
    }
    let runs = |node| node == member.node() || member.status().ring.members.contains(&node);
    let moves = |new: &member::Peer| member.config().peers.iter().any(|old| old.node == new.node && old != new);
    match member::Config::of(config, None).peers.iter().find(|peer| runs(peer.node) && moves(peer)) {
        None => Ok(()),
        Some(peer) => Err(RingError::Config(format!(
            "with transport {}, node {} cannot get another address while it runs: stop it, let the others read the new \
             file, and start it with that",
            config.totem.transport.name(),
            peer.node
        ))),
    }
}

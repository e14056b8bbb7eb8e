//! Makes the paths to hosts from the configuration, and moves over to new ones without a gap [LK-16.7].
//!
//! A path is a link's number and the addresses of its two ends. Nodes take a new configuration at different moments,
//! and it may be wrong. So a working path that is not listed any more becomes a *former* one: it keeps its socket and
//! its heartbeats, and carries the messages until a listed path to that host works.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::{Host, Knet, Path};
use crate::config::{Config, MAX_LINK};
use crate::link::mtu;
use crate::quorum::Level;
use crate::wire::NodeId;

/// Added to the number of its link, this is the key of a former path. Sockets that only such paths use have numbers
/// from here on, too.
pub(super) const FORMER: u8 = MAX_LINK + 1;
/// The delay of a new path's first ping, so that the other end has reloaded its configuration and knows the address.
const HEAD_START: Duration = Duration::from_millis(300);

/// The number that packets on a path carry.
pub(super) fn number_of(key: u8) -> u8 {
    key % FORMER
}

impl Knet {
    /// From here on, [`reconfigure`](Self::reconfigure) keeps old addresses and links in use until the new ones answer.
    /// For that the driver keeps all [`sockets`](Self::sockets) open, and says at which one a datagram has come.
    /// `interface_mtu` is as in [`Settings`](super::Settings), for the links of the next configuration.
    pub fn hand_over(&mut self, interface_mtu: BTreeMap<u8, u32>) {
        (self.hands_over, self.interface_mtu) = (true, interface_mtu);
    }

    pub(crate) fn hands_over(&self) -> bool {
        self.hands_over
    }

    /// The addresses at which this node needs a socket, by the number that outputs name as their link. Numbers above
    /// [`MAX_LINK`] are addresses of an earlier configuration that are [still in use](Self::hand_over).
    pub fn sockets(&self) -> &BTreeMap<u8, SocketAddr> {
        &self.sockets
    }

    /// Updates hosts and paths from the configuration. Those that stay are not changed.
    pub(super) fn list_hosts(&mut self, now: Duration, config: &Config) {
        self.hosts.set_ids(config.nodes.iter().map(|node| NodeId(node.id)).filter(|id| *id != self.me).collect());
        self.sockets = config.links.iter().map(|link| (link.number, SocketAddr::new(link.bind, link.port))).collect();
        for node in &config.nodes {
            let id = NodeId(node.id);
            let Some(host) = self.hosts.get_mut(&id) else { continue };
            host.is_watched = self.visits.is_some();
            let mut old = std::mem::take(&mut host.paths);
            for link in &config.links {
                let Some(address) = node.addresses.get(&link.number) else { continue };
                let port = self.ports.get(&(id, link.number)).copied().unwrap_or(link.port);
                let largest = self.interface_mtu.get(&link.number).copied().unwrap_or(mtu::LARGEST);
                let mtu = self.slots.overhead().initial(*address);
                let mut path = Path::new(SocketAddr::new(*address, port), link, mtu, largest, now);
                let same = |known: &Path| known.listed == path.listed && (known.own == path.own || !self.hands_over);
                let key = [link.number, link.number | FORMER].into_iter().find(|key| old.get(key).is_some_and(same));
                match key.and_then(|key| old.remove(&key)) {
                    Some(known) => path = Path { own: path.own, socket: path.socket, ..known },
                    None if self.hands_over && host.reachable => path.beats.delay_ping_until(now + HEAD_START),
                    None => {}
                }
                if key.is_some_and(|key| key >= FORMER) {
                    path.beats.delay_ping_until(now);
                }
                host.paths.insert(link.number, path);
            }
            host.superseded_at = None;
            for (key, mut path) in old.into_iter().filter(|(_, path)| self.hands_over && path.usable()) {
                path.socket = socket_at(&mut self.sockets, path.own);
                host.paths.entry(key | FORMER).or_insert(path);
            }
        }
    }

    /// The key of the path on which a packet with the number `link` has come.
    pub(super) fn path_of(&self, id: NodeId, link: u8, socket: Option<u8>, source: IpAddr) -> u8 {
        let former = self.hosts.get(&id).and_then(|host| host.paths.get(&(link | FORMER)));
        let fits = former.is_some_and(|path| Some(path.socket) == socket && path.remote.ip() == source);
        if fits { link | FORMER } else { link }
    }

    /// Gives up former paths when a listed one has worked for so long that the other end knows it, too. Their pings end
    /// earlier than their answers, so that the other end, which may be a little ahead, gets none from an address that
    /// it has forgotten.
    pub(super) fn retire_paths(&mut self, now: Duration) {
        let mut moved = Vec::new();
        let has_former = |host: &Host| host.paths.last_key_value().is_some_and(|(key, _)| *key >= FORMER);
        for (id, host) in self.hosts.iter_mut().filter(|(_, host)| has_former(host)) {
            let working = host.listed().filter(|(_, path)| path.usable());
            let Some(wait) = working.map(|(_, path)| path.beats.max_time_to_up()).max() else {
                host.superseded_at = None;
                continue;
            };
            let since = *host.superseded_at.get_or_insert(now);
            if now >= since.saturating_add(wait.saturating_mul(2)) {
                host.paths.retain(|key, _| *key < FORMER);
                moved.push(*id);
            } else if now >= since.saturating_add(wait) {
                for (_, path) in host.paths.iter_mut().filter(|(link, _)| **link >= FORMER) {
                    path.beats.delay_ping_until(now.saturating_add(wait));
                }
            }
        }
        for id in moved {
            let paths = || self.hosts.values().flat_map(|host| host.paths.values());
            self.sockets.retain(|number, _| *number < FORMER || paths().any(|path| path.socket == *number));
            self.log(Level::Info, format!("host: {id} has moved to the links of the new configuration"));
            self.recompute(id);
        }
    }
}

/// The number of the socket with this address, which is added if no link has it.
fn socket_at(sockets: &mut BTreeMap<u8, SocketAddr>, own: SocketAddr) -> u8 {
    let known = sockets.iter().find(|(_, address)| **address == own).map(|(number, _)| *number);
    let number = known.or_else(|| (FORMER..u8::MAX).find(|number| !sockets.contains_key(number))).unwrap_or(u8::MAX);
    sockets.insert(number, own);
    number
}

//! Detects that a host's process has exited.
//!
//! ICMP errors are no proof: routers and firewalls send them for live hosts, and anybody can forge them. They only
//! trigger an immediate ping. The proof is the *liveness connection*, an idle TCP connection that the host's kernel
//! closes when the last process holding it exits. Each ping advertises the sender's port for it. The driver manages
//! these connections.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::Knet;
use crate::link::heartbeat::FAST_PING_INTERVAL;
use crate::wire::NodeId;

/// How many pings must go unanswered after the liveness connection was closed. A live host answers the first within
/// milliseconds.
const EXIT_PINGS: u32 = 5;

/// What is known of a host whose liveness connection was closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Suspicion {
    since: Duration,
    asked: u32,
    /// When to ask again, or to stop.
    pub(super) next: Duration,
}

impl Knet {
    /// The network reports that this address is unreachable. It is pinged at once.
    pub fn handle_transport_error(&mut self, link: u8, remote: SocketAddr) {
        for path in self.hosts.values_mut().filter_map(|h| h.paths.get_mut(&link)) {
            if path.remote.ip() == remote.ip() {
                path.beats.ask();
            }
        }
    }

    /// The network reports that nothing listens at this address. It is pinged at once.
    pub fn handle_refused(&mut self, _now: Duration, link: u8, remote: SocketAddr) {
        for path in self.hosts.values_mut().filter_map(|h| h.paths.get_mut(&link)) {
            if path.remote == remote {
                path.beats.ask();
            }
        }
    }

    /// Sets the TCP ports at which this host accepts liveness connections, by link. Its pings advertise them.
    pub fn set_liveness_ports(&mut self, ports: BTreeMap<u8, u16>) {
        self.offered = ports;
    }

    /// The endpoints for liveness connections to other hosts: host, link, address. Hosts that offer none are omitted.
    pub fn liveness_endpoints(&self) -> impl Iterator<Item = (NodeId, u8, SocketAddr)> {
        let paths = self.hosts.iter().flat_map(|(id, host)| host.listed().map(|(link, path)| (*id, *link, path)));
        paths.filter_map(|(id, link, path)| Some((id, link, SocketAddr::new(path.remote.ip(), path.liveness_port?))))
    }

    /// A host has closed its liveness connection with `FIN`, not with a reset, which a firewall could send. If it no
    /// longer answers, it has [exited](Self::ended).
    pub fn handle_hang_up(&mut self, now: Duration, host: NodeId) {
        if let Some(host) = self.hosts.get_mut(&host) {
            host.suspicion.get_or_insert(Suspicion { since: now, asked: 0, next: now });
        }
    }

    /// The next host that has exited. Each is reported once.
    pub fn ended(&mut self) -> Option<NodeId> {
        let (id, host) = self.hosts.iter_mut().find(|(_, host)| host.unreported)?;
        host.unreported = false;
        Some(*id)
    }

    /// Whether a host has ended, and not returned since.
    pub fn is_closed(&self, id: NodeId) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.ended)
    }

    /// A host has answered a ping of this time.
    pub(super) fn answered(&mut self, id: NodeId, asked_at: Duration) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if host.suspicion.is_none_or(|suspicion| asked_at >= suspicion.since) {
            (host.suspicion, host.ended, host.unreported) = (None, false, false);
        }
    }

    pub(super) fn check_suspects(&mut self, now: Duration) {
        let due = |suspicion: &Suspicion| suspicion.next <= now;
        let doubted: Vec<NodeId> =
            self.hosts.iter().filter(|(_, host)| host.suspicion.as_ref().is_some_and(due)).map(|(id, _)| *id).collect();
        for id in doubted {
            let Some(host) = self.hosts.get_mut(&id) else { continue };
            let links: Vec<u8> = host.paths.keys().copied().collect();
            let Some(suspicion) = &mut host.suspicion else { continue };
            if suspicion.asked < EXIT_PINGS {
                // Each ping has its own timeout, counted from when it was sent, because this process may be paused in
                // between.
                let way = host.paths.values().map(|path| path.beats.latency()).max().unwrap_or_default();
                suspicion.asked += 1;
                suspicion.next = now + FAST_PING_INTERVAL.max(way * 2);
                links.into_iter().for_each(|link| self.ping(now, id, link, true));
                continue;
            }
            (host.suspicion, host.ended, host.unreported) = (None, true, true);
            for link in links {
                let path = self.hosts.get_mut(&id).and_then(|host| host.paths.get_mut(&link));
                if let Some(path) = path
                    && path.beats.end()
                {
                    path.search = None;
                    self.link_changed(id, link, false);
                }
            }
        }
    }
}

//! Tells hosts that have ended from hosts that only seem to have.
//!
//! Reports of the network say that nothing listens at a port, or that no way leads there (`ICMP`). Routers and
//! firewalls send them for hosts that are alive, and anybody can forge them. So they make this side ask at once, and
//! nothing more. Only a host's own machine can say that it has ended: its kernel closes the *lifeline*, a TCP
//! connection that nobody writes to, when the last process is gone that holds it. Each ping names the port where the
//! lifelines of its sender begin. They are the driver's business.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use super::Knet;
use crate::link::heartbeat::GREETING;
use crate::wire::NodeId;

/// How many questions a host must leave unanswered after its lifeline was closed. One that lives answers the first
/// within milliseconds.
const QUESTIONS: u32 = 5;

/// What is known of a host whose lifeline was closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Doubt {
    since: Duration,
    asked: u32,
    /// When to ask again, or to stop.
    next: Duration,
}

impl Knet {
    /// The network reports that packets to this address cannot arrive. It is asked at once whether that is so.
    pub fn handle_transport_error(&mut self, link: u8, remote: SocketAddr) {
        for path in self.hosts.values_mut().filter_map(|h| h.paths.get_mut(&link)) {
            if path.remote.ip() == remote.ip() {
                path.beats.ask();
            }
        }
    }

    /// The network reports that nothing listens at this address. It is asked at once whether that is so.
    pub fn handle_refused(&mut self, _now: Duration, link: u8, remote: SocketAddr) {
        for path in self.hosts.values_mut().filter_map(|h| h.paths.get_mut(&link)) {
            if path.remote == remote {
                path.beats.ask();
            }
        }
    }

    /// Sets the TCP ports at which this host takes lifelines, by link. Its pings tell the others.
    pub fn offer_lifelines(&mut self, ports: BTreeMap<u8, u16>) {
        self.offered = ports;
    }

    /// Where lifelines to other hosts begin: host, link, address. Hosts that offer none are missing.
    pub fn lifelines(&self) -> impl Iterator<Item = (NodeId, u8, SocketAddr)> {
        let paths = self.hosts.iter().flat_map(|(id, host)| host.listed().map(|(link, path)| (*id, *link, path)));
        paths.filter_map(|(id, link, path)| Some((id, link, SocketAddr::new(path.remote.ip(), path.lifeline?))))
    }

    /// The machine of a host has closed a lifeline in order (`FIN`), not by a reset, which a firewall could send. If
    /// the host answers no more, it has [ended](Self::ended).
    pub fn handle_hang_up(&mut self, now: Duration, host: NodeId) {
        if let Some(host) = self.hosts.get_mut(&host) {
            host.doubt.get_or_insert(Doubt { since: now, asked: 0, next: now });
        }
    }

    /// A host that has ended. Each is told once.
    pub fn ended(&mut self) -> Option<NodeId> {
        let (id, host) = self.hosts.iter_mut().find(|(_, host)| host.to_tell)?;
        host.to_tell = false;
        Some(*id)
    }

    /// Whether a host has ended, and not returned since.
    pub fn is_closed(&self, id: NodeId) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.ended)
    }

    /// A host has answered a ping of this time.
    pub(super) fn answered(&mut self, id: NodeId, asked_at: Duration) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if host.doubt.is_none_or(|doubt| asked_at >= doubt.since) {
            (host.doubt, host.ended, host.to_tell) = (None, false, false);
        }
    }

    pub(super) fn settle_doubts(&mut self, now: Duration) {
        let due = |doubt: &Doubt| doubt.next <= now;
        let doubted: Vec<NodeId> =
            self.hosts.iter().filter(|(_, host)| host.doubt.as_ref().is_some_and(due)).map(|(id, _)| *id).collect();
        for id in doubted {
            let Some(host) = self.hosts.get_mut(&id) else { continue };
            let links: Vec<u8> = host.paths.keys().copied().collect();
            let Some(doubt) = &mut host.doubt else { continue };
            if doubt.asked < QUESTIONS {
                // Every question has its time, counted from when it left: this side may stand still in between.
                let way = host.paths.values().map(|path| path.beats.latency()).max().unwrap_or_default();
                doubt.asked += 1;
                doubt.next = now + GREETING.max(way * 2);
                links.into_iter().for_each(|link| self.ping(now, id, link, true));
                continue;
            }
            (host.doubt, host.ended, host.to_tell) = (None, true, true);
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

    pub(super) fn doubts_deadline(&self) -> Option<Duration> {
        self.hosts.values().filter_map(|host| host.doubt).map(|doubt| doubt.next).min()
    }
}

//! Hosts that are heard from another port than the one that is listed here, and those that are not listed.

use super::{Knet, Output};
use crate::link::packet::{self, Body, Heartbeat, Packet};
use crate::link::sealed::Kind;
use crate::wire::NodeId;
use std::net::SocketAddr;
use std::time::Duration;

/// The least interval between pings to unlisted senders, all together.
const UNLISTED_PING_INTERVAL: Duration = Duration::from_millis(500);

impl Knet {
    /// Sends to the port from which a host is heard, where no link to the listed one is up. Several members on one
    /// machine differ by nothing else, so a wrong port in a list would cut off a member that others reach. Its IP
    /// address has to be the listed one.
    pub fn follow_ports(&mut self) {
        self.follows = true;
    }

    /// A host is heard from this address. Returns false if it is somebody else who uses its name, because the host is
    /// known to be elsewhere.
    pub(super) fn follow(&mut self, id: NodeId, link: u8, from: SocketAddr) -> bool {
        if !self.follows {
            return true;
        }
        let Some(path) = self.path_mut(id, link).filter(|path| path.remote.ip() == from.ip()) else { return true };
        if path.remote != from && path.beats.connected {
            self.refusals.unlisted += 1;
            return false;
        }
        path.remote = from;
        true
    }

    /// The host at this address, if it cannot be reached.
    pub(in crate::link) fn unreached_at(&self, from: SocketAddr) -> Option<NodeId> {
        let mut hosts = self.hosts.iter().filter(|(_, host)| !host.reachable);
        hosts.find(|(_, host)| host.paths.values().any(|path| path.remote == from)).map(|(id, _)| *id)
    }

    /// Occasionally pings an unlisted sender that has the key, so that it can diagnose why it is alone. Also asks who
    /// it is.
    pub(super) fn ping_unlisted(&mut self, now: Duration, id: NodeId, link: u8, from: SocketAddr) {
        // It may be listed in a moment. Its challenge to an earlier ping would be lost, and delay the link.
        let since = self.query_unlisted(now, link, from).unwrap_or_default();
        if !self.follows || now < self.unlisted_pinged.max(since) + UNLISTED_PING_INTERVAL {
            return;
        }
        self.unlisted_pinged = now;
        let body =
            Body::Ping(Heartbeat { link, time: packet::stamp(now, None), sequence: self.sequence, timed: false });
        let clear = Packet { from: self.me, max_version: packet::VERSION, body }.encode();
        let is_heard = self.replay.is_heard(id);
        let datagram = self.seal(id, link, is_heard, Kind::Packet, &clear);
        self.outputs.push_back(Output::Transmit { link, to: from, datagram });
    }
}

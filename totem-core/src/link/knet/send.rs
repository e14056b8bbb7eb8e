//! Sends messages: splits them into fragments, encrypts them, and chooses links [LK-12].

use std::borrow::Cow;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use rand::Rng;
use smallvec::SmallVec;
use std::collections::BTreeMap;

use super::listing::number_of;
use super::{FORCED_PING, Knet, Output, STAMPS, TARGET};
use crate::config::LinkMode;
use crate::link::crypto::Guard;
use crate::link::packet::{self, Body, Data, Heartbeat, Packet};
use crate::link::sealed::{Envelope, Kind, NEWEST};
use crate::link::window::{MAX_FRAGMENTS, MAX_MESSAGE};
use crate::wire::NodeId;

/// All nodes, as the receiver.
const ALL: NodeId = NodeId(0);

impl Knet {
    /// Sends a message of the ring to one host, or to all that can be reached. A message to this node is delivered
    /// here.
    pub fn send(&mut self, now: Duration, to: Option<NodeId>, message: &Bytes) {
        let (mut message, target) = (Cow::Borrowed(message), to.map_or(0, |node| node.0).to_le_bytes());
        if message.get(TARGET).is_some_and(|written| written != target) {
            let mut copy = message.to_vec();
            copy[TARGET].copy_from_slice(&target);
            message = Cow::Owned(copy.into());
        }
        if to == Some(self.me) {
            self.outputs.push_back(Output::Deliver(message.into_owned()));
            return;
        }
        let targets: SmallVec<NodeId, 8> = match to {
            Some(id) => self.is_reachable(id).then_some(id).into_iter().collect(),
            None => self.hosts.iter().filter(|(_, host)| host.reachable).map(|(id, _)| *id).collect(),
        };
        if targets.is_empty() || message.is_empty() || message.len() > MAX_MESSAGE {
            return;
        }
        self.sequence = self.sequence.checked_add(1).unwrap_or(1);
        if self.sequence.is_multiple_of(FORCED_PING) {
            self.ping_everywhere(now);
        }
        let packets = self.fragments(&message, to.is_none());
        // With Corosync's encryption, all hosts and links get the same bytes. With native encryption, they differ for
        // each link, and for hosts that have not been heard.
        let mut sealed: BTreeMap<(u8, bool), Vec<Bytes>> = BTreeMap::new();
        let own = matches!(self.slots.sending(), Some(Guard::Own(_)));
        let plain = self.slots.sending().is_none();
        for id in targets {
            let is_heard = self.replay.is_heard(id);
            for link in self.links_to(now, id) {
                let Some(path) = self.path_mut(id, link) else { continue };
                path.detection.note_message(message.len());
                let (socket, remote, link) = (path.socket, path.remote, number_of(link));
                let datagrams: &[Bytes] = if plain {
                    &packets
                } else {
                    sealed.entry(if own { (link, is_heard) } else { (0, false) }).or_insert_with(|| {
                        let to = to.unwrap_or(ALL);
                        packets.iter().map(|clear| self.seal(to, link, is_heard, Kind::Packet, clear)).collect()
                    })
                };
                for datagram in datagrams {
                    self.outputs.push_back(Output::Transmit { link: socket, to: remote, datagram: datagram.clone() });
                }
            }
        }
    }

    /// As [`send`](Self::send), but over all links where they take turns, so that the failure of one loses nothing. In
    /// passive mode it uses the others only if the host `is_silent`, because they would hide its losses.
    pub(crate) fn send_redundantly(&mut self, now: Duration, to: NodeId, message: &Bytes, is_silent: bool) {
        let mode = self.mode;
        if mode == LinkMode::RoundRobin || is_silent {
            self.mode = LinkMode::Active;
        }
        let all_links_until = std::mem::take(&mut self.all_links_until);
        self.send(now, Some(to), message);
        (self.mode, self.all_links_until) = (mode, all_links_until);
    }

    /// Until then, passive mode uses all links. The chosen one may lose messages although it answers enough pings.
    pub(crate) fn use_all_links_until(&mut self, end: Duration) {
        self.all_links_until = end;
    }

    /// The socket and the remote address of a path.
    fn way(&self, id: NodeId, link: u8) -> Option<(u8, SocketAddr)> {
        self.hosts.get(&id)?.paths.get(&link).map(|path| (path.socket, path.remote))
    }

    fn fragments(&mut self, message: &Bytes, broadcast: bool) -> SmallVec<Bytes, 1> {
        let unit = (self.data_mtu as usize).max(MAX_MESSAGE.div_ceil(MAX_FRAGMENTS.into()));
        let count = message.len().div_ceil(unit);
        (0..count)
            .map(|n| {
                let data = Data {
                    sequence: self.sequence,
                    compress: 0,
                    broadcast,
                    fragments: count as u8,
                    fragment: if count == 1 { 0 } else { n as u8 + 1 },
                    channel: 0,
                    payload: message.slice(n * unit..((n + 1) * unit).min(message.len())),
                };
                self.block.encode(&Packet { from: self.me, max_version: packet::VERSION, body: Body::Data(data) })
            })
            .collect()
    }

    /// Encrypts a packet for one host, or for all. With native encryption, a host that has not been heard gets an
    /// initial packet.
    pub(super) fn seal(&mut self, to: NodeId, link: u8, is_heard: bool, kind: Kind, clear: &Bytes) -> Bytes {
        match self.slots.sending() {
            None => clear.clone(),
            Some(Guard::Corosync(protection)) => {
                let mut salt = [0; 16];
                self.random.0.fill_bytes(&mut salt);
                protection.seal_salted(clear, &salt)
            }
            Some(Guard::Own(secret)) => {
                let mut envelope =
                    Envelope { version: NEWEST, reads: NEWEST, kind, from: self.me, to, link, boot: 0, number: 0 };
                if !is_heard {
                    return secret.seal_initial(&envelope, clear);
                }
                (envelope.boot, envelope.number) = self.replay.number(link, &mut self.random.0);
                self.slots.seal_native(&envelope, clear).unwrap_or_default()
            }
        }
    }

    /// The links for the next message to a host [LK-10.2]. In round robin, links with a missing answer are skipped if
    /// another one answers. Otherwise a link that has just died would lose every other token until it is taken down.
    pub(super) fn links_to(&mut self, now: Duration, id: NodeId) -> SmallVec<u8, 8> {
        let mode = self.mode;
        let Some(host) = self.hosts.get_mut(&id) else { return SmallVec::new() };
        match mode {
            LinkMode::Passive if now >= self.all_links_until => host.chosen.into_iter().collect(),
            LinkMode::Passive | LinkMode::Active => host.carriers().map(|(link, _)| *link).collect(),
            LinkMode::RoundRobin => {
                let answers = |link: &u8| host.paths.get(link).is_some_and(|path| !path.beats.is_silent(now));
                let next = host.rotation.iter().position(answers).unwrap_or(0);
                let next = host.rotation.remove(next);
                host.rotation.extend(next);
                next.into_iter().collect()
            }
        }
    }

    /// Sends a packet about a link over that link, even if it is down.
    pub(super) fn transmit(&mut self, id: NodeId, link: u8, clear: &Bytes) {
        self.transmit_kind(id, link, self.replay.is_heard(id), Kind::Packet, clear);
    }

    fn transmit_kind(&mut self, id: NodeId, link: u8, is_heard: bool, kind: Kind, clear: &Bytes) {
        let Some((socket, to)) = self.way(id, link) else { return };
        let datagram = self.seal(id, number_of(link), is_heard, kind, clear);
        self.outputs.push_back(Output::Transmit { link: socket, to, datagram });
    }

    /// Replies to a packet with a challenge or an answer, by which a host proves that it is there now. Only native
    /// encryption has these.
    pub(super) fn transmit_proof(&mut self, to: &Envelope, link: u8, kind: Kind, content: &Bytes) {
        if matches!(self.slots.sending(), Some(Guard::Own(_))) {
            self.transmit_kind(to.from, link, true, kind, content);
        }
    }

    pub(super) fn ping(&mut self, now: Duration, id: NodeId, link: u8, timed: bool) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        let Some(path) = host.paths.get_mut(&link) else { return };
        if path.beats.connected {
            host.pings.asked(now);
        }
        // Corosync takes a 0 for a restart only after another number, and this process may not last until its next
        // ping [LK-6.5].
        let sequence = self.sequence.max(path.beats.is_nearly_up().into());
        path.stamps.push_back(now);
        if path.stamps.len() > STAMPS {
            path.stamps.pop_front();
        }
        let time = packet::stamp(now, self.offered.get(&link).copied());
        let body = Body::Ping(Heartbeat { link: number_of(link), time, sequence, timed });
        let clear = Packet { from: self.me, max_version: packet::VERSION, body }.encode();
        self.transmit(id, link, &clear);
    }

    fn ping_everywhere(&mut self, now: Duration) {
        for (id, link) in self.path_keys() {
            self.ping(now, id, link, false);
        }
    }
}

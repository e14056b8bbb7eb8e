//! Handles received datagrams: checks their senders and reads them [LK-5].

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;

use super::listing::number_of;
use super::{Detection, Host, Knet, Output, Path, TARGET, WARNING_INTERVAL};
use crate::link::crypto::{Opened, Refused};
use crate::link::heartbeat::Change;
use crate::link::packet::{self, Body, Data, Heartbeat, Packet};
use crate::link::replay::Verdict;
use crate::link::sealed::{CHALLENGE, Envelope, Kind, NEWEST};
use crate::quorum::Level;
use crate::wire::NodeId;

impl Knet {
    /// Takes a datagram from the socket of any link. A wrong one changes nothing but a counter.
    pub fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: &Bytes) {
        self.receive(now, None, from, datagram);
    }

    /// The number of the [socket](Self::sockets) tells old paths from new ones while links [change](Self::hand_over).
    /// Returns false for queries and introductions, which say nothing about a link.
    pub(in crate::link) fn receive(
        &mut self,
        now: Duration,
        socket: Option<u8>,
        from: SocketAddr,
        datagram: &Bytes,
    ) -> bool {
        let (envelope, clear, slot) = match self.slots.open(datagram) {
            Ok((Opened::Corosync(clear), slot)) => (None, clear, slot),
            Ok((Opened::Native(envelope, clear), slot)) => (Some(envelope), clear, slot),
            Err(refused) => {
                match refused {
                    Refused::Altered => self.refusals.unauthenticated += 1,
                    Refused::OtherKey => self.refusals.other_key += 1,
                }
                self.warn_unreadable(
                    now,
                    from,
                    "cannot be decrypted: its key, crypto_cipher or crypto_hash is different",
                );
                return true;
            }
        };
        if envelope.is_some_and(|envelope| envelope.reads < NEWEST) {
            self.refusals.malformed += 1;
            self.warn_unreadable(now, from, "has a cipher that is no longer supported: upgrade it to 0.6.0 first");
            return true;
        }
        if self.handle_contact(now, from, envelope.as_ref(), &clear) || self.query_foreign(now, from) {
            return false;
        }
        self.handle_packet(now, socket, from, envelope, clear, slot);
        true
    }

    fn handle_packet(
        &mut self,
        now: Duration,
        socket: Option<u8>,
        from: SocketAddr,
        envelope: Option<Envelope>,
        clear: Bytes,
        slot: usize,
    ) {
        if let Some(envelope) = &envelope
            && !(self.follow(envelope.from, envelope.link, from) && self.admit(now, socket, from, envelope, &clear))
        {
            return;
        }
        let packet = match Packet::decode(&clear) {
            Ok(packet) if envelope.is_none_or(|e| e.from == packet.from) => packet,
            _ => {
                self.refusals.malformed += 1;
                if self.slots.sending().is_none() {
                    self.warn_unreadable(now, from, "cannot be read: it may be encrypted, and crypto is off here");
                }
                return;
            }
        };
        let id = packet.from;
        let Some(link) = self.link_of(&packet, envelope.map(|e| e.link), socket, from.ip()) else {
            self.refusals.unlisted += 1;
            if let Body::Ping(Heartbeat { link, .. }) = packet.body {
                self.ping_unlisted(now, id, link, from);
            }
            return;
        };
        if !self.follow(id, link, from) {
            return;
        }
        self.heard_under(id, slot);
        if let Some(host) = self.hosts.get_mut(&id) {
            host.pings.heard();
        }
        match packet.body {
            Body::Ping(beat) => {
                let Some(host) = self.hosts.get_mut(&id) else { return };
                host.window.ping(link, beat.sequence, beat.timed);
                if let Some(path) = host.paths.get_mut(&link) {
                    path.liveness_port = packet::liveness_port(&beat.time);
                    if (self.hands_over || self.directory.is_some()) && path.beats.ups == 0 {
                        path.beats.started();
                    }
                }
                if beat.timed && beat.sequence == 0 {
                    host.paths.values_mut().for_each(|path| path.beats.started());
                }
                self.compare_clocks(now, id, &beat);
                let pong = packet::pong_to(&clear, self.me);
                self.transmit(id, link, &pong);
            }
            Body::Pong(beat) => self.handle_pong(now, id, link, &beat),
            Body::Probe { .. } => {
                let reply = packet::reply_to(&clear, self.me);
                self.transmit(id, link, &reply);
            }
            Body::ProbeReply { size, .. } => self.handle_reply(now, id, link, u16::from_le_bytes(size).into()),
            Body::Data(data) => self.handle_data(id, link, &data),
        }
    }

    /// Reports why the packets of a configured host are rejected. Nothing is reported if the host is reachable, because
    /// then they may be late packets from before a change of keys.
    fn warn_unreadable(&mut self, now: Duration, from: SocketAddr, what: &str) {
        let sends = |host: &Host| host.paths.values().any(|path| path.remote.ip() == from.ip());
        let Some((id, host)) = self.hosts.iter_mut().find(|(_, host)| !host.reachable && sends(host)) else { return };
        // A member that follows ports also compares node lists, and reports it there.
        if host.next_warning <= now && !self.follows {
            host.next_warning = now + WARNING_INTERVAL * (1 << host.warnings.saturating_sub(1).min(10));
            host.warnings += 1;
            let text = format!("host: {id}: traffic from {from} {what}");
            self.log(Level::Error, text);
        }
    }

    /// Checks a packet of native encryption. Returns true if it is for this node, comes from a valid address, and was
    /// not received before. Challenges and answers are handled here [LK-25].
    fn admit(
        &mut self,
        now: Duration,
        socket: Option<u8>,
        from: SocketAddr,
        envelope: &Envelope,
        clear: &Bytes,
    ) -> bool {
        // All members can decrypt all packets. One recorded on its way to another member would be new to this window.
        if envelope.to.0 != 0 && envelope.to != self.me {
            self.refusals.misdirected += 1;
            return false;
        }
        let (id, link, source) = (envelope.from, envelope.link, from.ip());
        let key = self.path_of(id, link, socket, source);
        let path = self.hosts.get(&id).and_then(|host| host.paths.get(&key));
        if !path.is_some_and(|path| path.remote.ip() == source || !self.block_unlisted) {
            self.refusals.unlisted += 1;
            // A link that is unknown here is one that the sender has added earlier, or removed later.
            if path.is_some() && self.is_reachable(id) {
                self.warn_of_clone(now, id, source);
            }
            self.ping_unlisted(now, id, link, from);
            return false;
        }
        match (envelope.kind, clear.first_chunk::<CHALLENGE>()) {
            (Kind::Packet, _) => {
                let challenge = match self.replay.admit(now, envelope, &mut self.random.0) {
                    Verdict::Fresh => return true,
                    Verdict::Replayed(challenge) => {
                        self.refusals.replayed += 1;
                        challenge
                    }
                    Verdict::Unproven(challenge) => {
                        self.refusals.unproven += 1;
                        challenge
                    }
                    Verdict::Cloned => {
                        self.refusals.replayed += 1;
                        self.warn_of_clone(now, id, source);
                        None
                    }
                };
                self.ask(envelope, key, challenge);
            }
            (Kind::Challenge, Some(_)) if self.replay.is_retired(now, id, envelope.boot) => self.refusals.replayed += 1,
            (Kind::Challenge, Some(value)) => {
                if self.replay.is_rolled_back(link, clear) {
                    self.renew_boot(id, value);
                }
                self.transmit_proof(envelope, key, Kind::Answer, &clear.slice(..CHALLENGE));
                let challenge = self.replay.challenge_of(now, envelope, &mut self.random.0);
                self.ask(envelope, key, challenge);
            }
            (Kind::Answer, Some(value)) => match self.replay.answered(now, envelope, value) {
                Some(true) => {
                    self.clocks.forget(id);
                    if let Some(host) = self.hosts.get_mut(&id) {
                        host.window.reset(0);
                        // The ping that caused the challenge is lost. A ring may form before the next one is due.
                        if self.directory.is_some() {
                            host.paths.values_mut().for_each(|path| path.beats.started());
                        }
                    }
                    self.log(Level::Info, format!("host: {id} has verified boot id {:016x}", envelope.boot));
                }
                Some(false) => {}
                // It comes too late.
                None => self.refusals.replayed += 1,
            },
            (Kind::Challenge | Kind::Answer, None) => self.refusals.malformed += 1,
        }
        false
    }

    /// Sends a challenge to the sender of a packet, if one is due.
    fn ask(&mut self, sender: &Envelope, link: u8, challenge: Option<[u8; CHALLENGE]>) {
        if let Some(value) = challenge {
            let challenge_payload = self.replay.challenge_payload(value, sender);
            self.transmit_proof(sender, link, Kind::Challenge, &challenge_payload);
        }
    }

    /// The path of a packet, from its link's number and its source, or only from its source [LK-5]. With native
    /// encryption the number is `sealed` with it.
    fn link_of(&self, packet: &Packet, sealed: Option<u8>, socket: Option<u8>, source: IpAddr) -> Option<u8> {
        let host = self.hosts.get(&packet.from)?;
        let agrees = |key: &u8| sealed.is_none_or(|link| link == number_of(*key));
        let listed = |path: &Path| path.remote.ip() == source || !self.block_unlisted;
        match &packet.body {
            Body::Ping(Heartbeat { link, .. })
            | Body::Pong(Heartbeat { link, .. })
            | Body::Probe { link, .. }
            | Body::ProbeReply { link, .. } => {
                let key = self.path_of(packet.from, *link, socket, source);
                (agrees(&key) && host.paths.get(&key).is_some_and(listed)).then_some(key)
            }
            Body::Data(_) => {
                host.paths.iter().filter(|(_, path)| path.remote.ip() == source).map(|(key, _)| *key).find(agrees)
            }
        }
    }

    fn handle_pong(&mut self, now: Duration, id: NodeId, link: u8, beat: &Heartbeat) {
        let stamp = packet::stamped(&beat.time);
        let Some(path) = self.hosts.get_mut(&id).and_then(|h| h.paths.get_mut(&link)) else { return };
        // Only a time stamp that was sent on this link counts, so that a recorded pong cannot keep a dead link up for
        // long.
        if !path.stamps.iter().rev().any(|sent| *sent == stamp) {
            self.refusals.forged_pongs += 1;
            return;
        }
        let latency = now.saturating_sub(stamp);
        let change = path.beats.pong(now, latency);
        if change == Change::Up {
            path.discovered = false;
            path.doubted = false;
            path.mtu_valid = true;
            path.search = None;
            path.search_at = now;
            path.detection = Detection::default();
            self.link_changed(id, link, true);
            self.query_path(now, id, link);
        }
        if let Some(host) = self.hosts.get_mut(&id) {
            host.pings.answered(latency);
        }
        self.answered(id, stamp);
        if self.detects_black_holes && self.manual_mtu == 0 {
            self.check_path(now, id, link, stamp);
        }
    }

    fn handle_data(&mut self, id: NodeId, link: u8, data: &Data) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        if !host.reachable {
            self.refusals.early += 1;
            return;
        }
        let Some(whole) = host.window.take(link, data) else { return };
        if whole.compress != 0 {
            self.refusals.compressed += 1;
            // This is logged less and less often, because a peer that compresses does so with every message.
            if self.refusals.compressed.is_power_of_two() {
                let text = format!("Received packet with unknown compress model {}", whole.compress);
                self.log(Level::Error, text);
            }
            return;
        }
        let target = whole.message.get(TARGET).map_or(0, |b| u32::from_le_bytes([b[0], b[1], b[2], b[3]]));
        if whole.channel != 0 || (target != 0 && target != self.me.0) {
            self.refusals.misdirected += 1;
            return;
        }
        host.window.mark_delivered(data.sequence);
        self.outputs.push_back(Output::Deliver(whole.message));
    }
}

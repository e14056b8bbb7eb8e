//! Passes messages between the ring and the services.

use super::{ANNOUNCEMENT, GRACE, GroupChange, LinkIx, Member, OutgoingMessage, Output, QuorumChange, Transport};
use crate::control::VersionOutput;
use crate::groups;
use crate::link;
use crate::quorum::{self, ViewOutput};
use crate::ring::{self, ConfigurationChange, Guarantee, Message, Notice};
use crate::sync::{Outgoing, Progress, Service, ServiceId, ServiceMessage, Step, SyncPhase};
use crate::wire::{
    ByteOrder, Executive, GROUP_SERVICES, GROUP_SYNC, GroupHeader, NodeId, RingId, SyncMessage, WireError,
};
use bytes::{Buf, Bytes};

/// The group header of the services' group. [TM-5.2]
const TO_SERVICES: &[u8] = &[1, 0, 1, 0, b'a'];
/// The group header of the synchronisation group.
const TO_SYNC: &[u8] = &[1, 0, 4, 0, b's', b'y', b'n', b'c'];

impl Member {
    /// Handles outputs of the ring and the services until there are none left.
    pub(super) fn pump(&mut self) {
        loop {
            while let Some(output) = self.ring.poll_output() {
                self.on_ring(output);
            }
            let came = self.carry_links();
            if !self.hand_over() && !came {
                break;
            }
        }
    }

    /// Call this after a request to a service.
    pub(super) fn services_changed(&mut self) {
        self.drain_services();
        self.pump();
    }

    fn on_ring(&mut self, output: ring::Output) {
        match output {
            ring::Output::PersistRingSequence(seq) => self.outputs.push_back(Output::PersistRingSequence(seq)),
            ring::Output::Unicast { to, datagram } => self.unicast(to, self.with_advertisement(datagram)),
            ring::Output::Multicast { datagram } => self.multicast_datagram(&self.with_advertisement(datagram)),
            ring::Output::Message(message) => self.on_message(message),
            ring::Output::Configuration(change) => self.on_configuration(change),
            ring::Output::TokenAccepted => {
                if let Some(links) = &mut self.links {
                    links.handle_token(self.now);
                }
                if self.sync.is_running() {
                    self.sync.handle_token();
                    self.synchronise();
                }
            }
            ring::Output::CheckInterface => self.outputs.push_back(Output::CheckInterface),
            ring::Output::Notice(notice) => self.outputs.push_back(Output::Notice(notice)),
        }
    }

    /// Passes a message from the network to the part that it is for.
    pub(super) fn dispatch(&mut self, message: Bytes) {
        let is_taken = self.handle_fast_path(&message) || self.handle_probe(&message);
        if !is_taken && self.admits(&message) && self.is_from_connected(&message) {
            self.ring.handle_datagram(self.now, message);
            self.keep_quorum();
        }
    }

    /// Handles outputs of the links. Returns whether there was something for the ring.
    fn carry_links(&mut self) -> bool {
        let mut came = false;
        while let Some(output) = self.links.as_mut().and_then(link::Knet::poll_output) {
            match output {
                link::Output::Transmit { link, to, datagram } => {
                    self.outputs.push_back(Output::Transmit { link: LinkIx(link), to, datagram });
                }
                link::Output::Deliver(message) => {
                    came = true;
                    self.dispatch(message);
                }
                link::Output::Log(line) => self.outputs.push_back(Output::Log(line)),
                link::Output::Link { host, link, up } => self.outputs.push_back(Output::Link { host, link, up }),
                // These are also in the log, and the state of links can be read from them directly.
                link::Output::Host { host, reachable: true } => {
                    self.note_host(host, true);
                    self.silent.remove(&host);
                    self.announce_at = Some(self.now + ANNOUNCEMENT);
                }
                link::Output::Host { host, .. } => {
                    self.note_host(host, false);
                    if self.ring.members().contains(&host) {
                        self.check_paths();
                    }
                    if self.detectors.silence && self.links.as_ref().is_some_and(|links| !links.may_be_isolated()) {
                        self.silent.insert(host, self.now + self.ring.config().timers.token / GRACE);
                    }
                }
                link::Output::DataMtu(_) => {}
            }
        }
        came
    }

    pub(super) fn unicast(&mut self, to: NodeId, datagram: Bytes) {
        if let Some(links) = &mut self.links {
            links.send(self.now, Some(to), &datagram);
            return;
        }
        let listed = self.config.peers.iter().find(|p| p.node == to).and_then(|p| p.addresses.first());
        if let Some(&to) = listed.or_else(|| self.heard.get(&to)) {
            self.outputs.push_back(Output::Transmit { link: LinkIx(0), to, datagram });
        }
    }

    fn multicast_datagram(&mut self, datagram: &Bytes) {
        if let Some(links) = &mut self.links {
            links.send(self.now, None, datagram);
            return;
        }
        let me = self.node();
        match &self.config.transport {
            Transport::Udpu => {
                for peer in self.config.peers.iter().filter(|p| p.node != me) {
                    if let Some(&to) = peer.addresses.first() {
                        self.outputs.push_back(Output::Transmit { link: LinkIx(0), to, datagram: datagram.clone() });
                    }
                }
            }
            &Transport::Udp { group } => {
                self.outputs.push_back(Output::Transmit { link: LinkIx(0), to: group, datagram: datagram.clone() });
            }
        }
    }

    fn on_message(&mut self, message: Message) {
        if let Err(e) = self.deliver(message) {
            self.outputs.push_back(Output::Notice(Notice::Refused(e)));
        }
        self.synchronise();
    }

    fn deliver(&mut self, message: Message) -> Result<(), WireError> {
        self.place = (message.ring, message.seq);
        let ([sync, services], at) = match message.order {
            ByteOrder::Little if message.payload.starts_with(TO_SERVICES) => ([false, true], TO_SERVICES.len()),
            order => GroupHeader::addressed(&message.payload, order, [GROUP_SYNC, GROUP_SERVICES])?,
        };
        let mut data = message.payload;
        data.advance(at);
        if sync {
            self.sync.handle_message(message.from, &SyncMessage::decode(&data, message.order)?);
        }
        if !services {
            return Ok(());
        }
        let executive = Executive::decode(&data, message.order)?;
        let (from, order, now) = (message.from, message.order, self.now);
        let message = ServiceMessage { from, function: executive.function(), order, data };
        let result = match ServiceId(executive.service()) {
            ServiceId::CMAP => self.versions.handle_message(now, &message),
            ServiceId::CFG => self.control.handle_message(now, &message),
            ServiceId::CPG => return self.groups.handle_message(now, &message).map(|()| self.drain_groups()),
            ServiceId::QUORUM => self.view.handle_message(now, &message),
            ServiceId::VOTEQUORUM => self.votes.as_mut().map_or(Ok(()), |v| v.handle_message(now, &message)),
            // A service that does not exist here [TM-5.3].
            _ => Ok(()),
        };
        self.drain_services();
        result
    }

    /// Tells all services in ascending order of a change, and then synchronisation [TM-14.2].
    fn on_configuration(&mut self, change: ConfigurationChange) {
        // First: the term's last entries belong to the old configuration, and must be delivered before its end.
        self.end_term();
        self.synchronising = true;
        self.transitional = (change.kind == ring::ConfigurationKind::Transitional).then(|| change.members.clone());
        self.watch_links();
        if change.kind == ring::ConfigurationKind::Regular {
            self.lists.note_ring(&change.joined);
            self.note_connected(&change.joined);
        }
        let now = self.now;
        self.versions.handle_configuration(now, &change);
        self.control.handle_configuration(now, &change);
        self.groups.handle_configuration(now, &change);
        self.view.handle_configuration(now, &change);
        if let Some(votes) = &mut self.votes {
            votes.handle_configuration(now, &change);
        }
        self.sync.handle_configuration(&change);
        self.outputs.push_back(Output::Configuration(change));
        self.drain_services();
        self.synchronise();
    }

    fn synchronise(&mut self) {
        while let Some(step) = self.sync.poll_step() {
            match step {
                Step::Send(message) => self.outgoing.push_back(OutgoingMessage {
                    groups: TO_SYNC,
                    head: message.encode(),
                    payload: Bytes::new(),
                    guarantee: Guarantee::Agreed,
                }),
                Step::Init { transitional, members, ring } => {
                    for service in [ServiceId::CMAP, ServiceId::CPG, ServiceId::QUORUM, ServiceId::VOTEQUORUM] {
                        let (transitional, members) = (&transitional[..], &members[..]);
                        self.phase(service, SyncPhase::Init { transitional, members, ring });
                    }
                }
                Step::Process(service) => {
                    // Its messages must come before its barrier.
                    let progress = self.phase(service, SyncPhase::Process);
                    if progress == Progress::Done {
                        self.sync.handle_done(service);
                    }
                }
                Step::Activate(service) => {
                    self.phase(service, SyncPhase::Activate);
                }
                Step::Abort(service) => {
                    self.phase(service, SyncPhase::Abort);
                }
                Step::Done(ring) => self.synchronised(ring),
            }
        }
    }

    fn phase(&mut self, service: ServiceId, phase: SyncPhase<'_>) -> Progress {
        let now = self.now;
        let progress = match service {
            ServiceId::CMAP => self.versions.handle_sync(now, phase),
            ServiceId::CPG => self.groups.handle_sync(now, phase),
            ServiceId::QUORUM => self.view.handle_sync(now, phase),
            ServiceId::VOTEQUORUM => self.votes.as_mut().map_or(Progress::Done, |v| v.handle_sync(now, phase)),
            _ => Progress::Done,
        };
        self.drain_services();
        progress
    }

    fn synchronised(&mut self, ring: RingId) {
        self.synchronising = false;
        self.ring.handle_synchronized();
        self.outgoing.append(&mut self.held);
        self.outputs.push_back(Output::Synchronized(ring));
    }

    /// Gives waiting messages to the ring, as far as its queue has room. Returns true if it accepted any.
    fn hand_over(&mut self) -> bool {
        let mut any = false;
        while let Some(message) = self.outgoing.front() {
            let parts: [&[u8]; 3] = [message.groups, &message.head, &message.payload];
            match self.ring.send(&parts, message.guarantee) {
                Err(ring::SendError::Busy { .. }) => break,
                // An error would mean that the ring can never carry this message. The services refuse those already.
                Ok(()) | Err(_) => any = true,
            }
            self.outgoing.pop_front();
        }
        any
    }

    /// Collects messages and outputs of the services, in ascending order of their numbers.
    pub(super) fn drain_services(&mut self) {
        while let Some(send) = self.versions.poll_send() {
            self.post(send);
        }
        while let Some(output) = self.versions.poll_output() {
            self.outputs.push_back(match output {
                VersionOutput::Key(key, value) => Output::Key(key, value),
                VersionOutput::Stop => Output::Stop,
                VersionOutput::Log(line) => Output::Log(line),
            });
        }
        while let Some(send) = self.control.poll_send() {
            self.post(send);
        }
        while let Some(output) = self.control.poll_output() {
            self.outputs.push_back(Output::Control(output));
        }
        self.drain_groups();
        self.drain_votes();
        self.drain_view();
    }

    pub(super) fn drain_groups(&mut self) {
        while let Some(send) = self.groups.poll_send() {
            self.post(send);
        }
        while let Some(output) = self.groups.poll_output() {
            self.on_groups(output);
        }
    }

    fn drain_votes(&mut self) {
        while let Some(send) = self.votes.as_mut().and_then(Service::poll_send) {
            self.post(send);
        }
        while let Some(output) = self.votes.as_mut().and_then(Service::poll_output) {
            match output {
                quorum::Output::Decided { quorate, ring, members } => {
                    self.view.handle_decision(quorate, ring, &members);
                    // Clients of the quorum service are told before those of the provider.
                    self.drain_view();
                }
                quorum::Output::Key(key, value) => self.outputs.push_back(Output::Key(key.to_owned(), value)),
                quorum::Output::PersistTracking(votes) => self.outputs.push_back(Output::PersistTracking(votes)),
                quorum::Output::Log(line) => self.outputs.push_back(Output::Log(line)),
                other => self.outputs.push_back(Output::Votes(other)),
            }
        }
    }

    fn drain_view(&mut self) {
        while let Some(output) = self.view.poll_output() {
            self.outputs.push_back(match output {
                ViewOutput::Quorum { quorate, ring, members } => {
                    Output::Quorum(QuorumChange { quorate, ring, members })
                }
                ViewOutput::Log(line) => Output::Log(line),
                other => Output::View(other),
            });
        }
    }

    fn on_groups(&mut self, output: groups::Output) {
        let output = match output {
            groups::Output::Message { to, group, node, pid, payload } => {
                let ((ring, seq), transitional) = (self.place, self.transitional.is_some());
                if transitional && self.joined.get(&group) == Some(&to) {
                    self.withdraw_lost_quorum();
                }
                Output::Message { to, group, from: node, pid, ring, seq, transitional, payload }
            }
            groups::Output::Change { to, group, members, left, joined } => {
                Output::Group(GroupChange { to, group, members, left, joined })
            }
            groups::Output::Ring { to, ring, members } => Output::GroupRing { to, ring, members },
            groups::Output::Log(line) => Output::Log(line),
        };
        if let Some(output) = self.intercept(output) {
            self.outputs.push_back(output);
        }
    }

    /// Ends quorum before a message that too few members may have. The next ring would decide only after it.
    fn withdraw_lost_quorum(&mut self) {
        let Some((members, votes)) = self.transitional.as_ref().zip(self.votes.as_ref()) else { return };
        if self.view.is_quorate() && !votes.holds_among(members) {
            self.view.withdraw(members);
            self.drain_view();
        }
    }

    /// Queues a message of a service. Ordinary ones wait for the end of synchronisation. [TM-14.2]
    fn post(&mut self, send: Outgoing) {
        let message =
            OutgoingMessage { groups: TO_SERVICES, head: send.head, payload: send.payload, guarantee: send.guarantee };
        if self.synchronising && !send.during_sync {
            self.held.push_back(message);
        } else {
            self.outgoing.push_back(message);
        }
    }
}

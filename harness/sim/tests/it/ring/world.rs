//! Rings on the test network, with every event checked for extended virtual synchrony.

use bytes::Bytes;
use harness_sim::evs::{Event, Evs, Token};
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network, ms};
use totem_core::config::Timers;
use totem_core::ring::{Config, ConfigurationKind, Guarantee, Identity, Output, Ring, State};
use totem_core::wire::{NodeId, RingId};

pub(crate) const HEALTHY: LinkProfile = LinkProfile { loss: 0, duplicate: Some(0), delay: (100, 300) };

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) ring: Option<Ring>,
    pub(crate) stored: u64,
    submitted: u32,
    pub(crate) installed: Option<RingId>,
    pub(crate) delivered: u64,
}

pub(crate) struct World {
    pub(crate) net: Network<Bytes>,
    pub(crate) machines: Vec<Machine>,
    /// Nodes that must not lose each other.
    pub(crate) spared: Vec<usize>,
    /// Where each ring begins to count.
    pub(crate) first_seq: u32,
    pub(crate) evs: Evs,
    pub(crate) config: Config,
}

/// What fills messages, again and again.
fn pattern(count: u32) -> [u8; 256] {
    std::array::from_fn(|k| k as u8 ^ count as u8)
}

pub(crate) fn id(i: usize) -> NodeId {
    NodeId(i as u32 + 1)
}

impl World {
    pub(crate) fn new(seed: u64, nodes: usize, token: u32) -> Self {
        let mut config = Config::derive(Timers::with(&[("token", token)], nodes));
        config.validate().unwrap();
        config.nodes = (0..nodes).map(id).collect();
        let mut net = Network::new(seed, nodes, HEALTHY);
        net.trace = testkit::wants_trace().then(Vec::new);
        let machines = (0..nodes).map(|_| Machine::default()).collect();
        Self { net, machines, spared: Vec::new(), first_seq: 0, evs: Evs::new(), config }
    }

    pub(crate) fn start(&mut self, i: usize) {
        let identity = Identity { node: id(i), ring_sequence: self.machines[i].stored, seed: self.net.seed };
        // rings are as wide as their narrowest member
        let flow_multiplier = 1 + (self.net.seed + i as u64) as u32 % self.config.flow_multiplier;
        let mut ring = Ring::new(Config { flow_multiplier, ..self.config.clone() }, identity, self.net.now);
        // Some let messages follow the token, others do not: nobody has to know of it.
        ring.accelerate([0, 4, 1000][(self.net.seed as usize + 2 * i) % 3]);
        ring.count_from(self.first_seq);
        ring.handle_interface_up(self.net.now);
        self.machines[i].ring = Some(ring);
        self.net.start(i);
        self.drain(i);
    }

    pub(crate) fn crash(&mut self, i: usize, forget: bool) {
        let m = &mut self.machines[i];
        if m.ring.take().is_none() {
            return;
        }
        m.submitted = 0;
        m.installed = None;
        if forget {
            m.stored = 0;
        }
        self.net.note(format_args!("crash [{i}] forget {forget}"));
        self.net.check(self.evs.observe(id(i), Event::Crashed { forgot: forget }));
    }

    /// Submits a message of `size` bytes at node `i`, if its queue has room.
    pub(crate) fn submit(&mut self, i: usize, size: usize) -> bool {
        self.submit_with(i, size, Guarantee::Agreed)
    }

    pub(crate) fn submit_with(&mut self, i: usize, size: usize, guarantee: Guarantee) -> bool {
        let incarnation = self.evs.incarnation(id(i));
        let m = &mut self.machines[i];
        if self.net.is_paused(i) {
            return false;
        }
        let Some(ring) = &mut m.ring else { return false };
        let token = Token { node: id(i), incarnation, count: m.submitted };
        let mut head = [0u8; 16];
        head[2..6].copy_from_slice(&token.node.0.to_le_bytes());
        head[6..10].copy_from_slice(&token.incarnation.to_le_bytes());
        head[10..14].copy_from_slice(&token.count.to_le_bytes());
        head[14] = guarantee as u8;
        let body: Vec<u8> = pattern(token.count).iter().copied().cycle().take(size).collect();
        if ring.send(&[&head, &body], guarantee).is_err() {
            return false;
        }
        m.submitted += 1;
        self.net.check(self.evs.observe(id(i), Event::Submitted(token)));
        self.drain(i);
        true
    }

    pub(crate) fn leave(&mut self, i: usize) {
        if let Some(ring) = &mut self.machines[i].ring {
            ring.shutdown(self.net.now);
        }
        self.drain(i);
        self.crash(i, false);
    }

    fn delivered(&mut self, i: usize, m: &totem_core::ring::Message) {
        if m.payload.len() == 2 {
            return; // the message to nobody that precedes a restart
        }
        let word = |at: usize| u32::from_le_bytes(m.payload[at..at + 4].try_into().unwrap());
        let token = Token { node: NodeId(word(2)), incarnation: word(6), count: word(10) };
        let pattern = pattern(token.count);
        let intact = m.payload[16..].chunks(pattern.len()).all(|part| *part == pattern[..part.len()]);
        if !intact {
            self.net.fail(format!("{token:?} was damaged"));
        }
        self.machines[i].delivered += 1;
        let safe = m.payload[14] == Guarantee::Safe as u8;
        let event =
            Event::Delivered { token, from: m.from, ring: m.ring, seq: m.seq.wrapping_sub(self.first_seq), safe };
        self.net.check(self.evs.observe(id(i), event));
    }

    /// Ends all network faults and pauses.
    pub(crate) fn heal(&mut self) {
        self.net.heal();
        self.net.paused_until.iter_mut().for_each(|until| *until = self.net.now.min(*until));
    }

    fn running(&self) -> impl Iterator<Item = &Ring> {
        self.machines.iter().flat_map(|machine| &machine.ring)
    }

    fn alive(&self) -> Vec<NodeId> {
        self.running().map(|ring| ring.status().node).collect()
    }

    /// Whether all running nodes are operational members of one ring that has exactly them.
    pub(crate) fn one_ring(&self) -> bool {
        let (want, rings) = (self.alive(), Vec::from_iter(self.running().map(Ring::status)));
        rings.iter().all(|s| s.state == State::Operational && s.members == want && s.ring == rings[0].ring)
    }

    /// Runs until all running nodes form one ring, at most `bound`; returns how long it took.
    pub(crate) fn settle(&mut self, bound: Duration) -> Duration {
        self.wait_for("a common ring ([TM-15] invariant 17)", ms(10), bound, Self::one_ring)
    }

    /// Runs until nothing waits to be sent, then judges the whole run.
    pub(crate) fn finish(&mut self) {
        for _ in 0..2000 {
            self.run(ms(20));
            let mut rings = self.running().map(Ring::status);
            if rings.all(|s| s.queued == 0 && s.aru == s.high_seq && s.high_delivered == s.high_seq) {
                break;
            }
        }
        self.run(ms(50));
        self.net.check(self.evs.finish(&self.alive()));
        if let Some(s) = self.running().map(Ring::status).find(|s| s.unfinished > 0) {
            self.net.fail(format!("node {} holds {} bytes of unfinished messages", s.node, s.unfinished));
        }
    }
}

impl Driver for World {
    type Input = Bytes;

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, i: usize) -> Option<Duration> {
        self.machines[i].ring.as_ref()?.poll_timeout()
    }

    fn handle_timeout(&mut self, i: usize) {
        self.handle_backlog(i);
        self.machines[i].ring.as_mut().expect("it has a timer").handle_timeout(self.net.now);
    }

    fn handle_input(&mut self, i: usize, datagram: Bytes) {
        if let Some(ring) = &mut self.machines[i].ring {
            ring.handle_datagram(self.net.now, datagram);
        }
    }

    fn drain(&mut self, i: usize) {
        while let Some(output) = self.machines[i].ring.as_mut().and_then(Ring::poll_output) {
            match output {
                Output::PersistRingSequence(seq) => self.machines[i].stored = seq,
                Output::Unicast { to, datagram } => self.net.send(i, to.0 as usize - 1, datagram),
                Output::Multicast { datagram } => {
                    for to in (0..self.machines.len()).filter(|&to| to != i) {
                        self.net.send(i, to, datagram.clone());
                    }
                }
                Output::Message(m) => self.delivered(i, &m),
                Output::Configuration(change) => {
                    self.net.note(format_args!("[{i}] {change:?}"));
                    self.net.check(self.evs.observe(id(i), Event::Changed(&change)));
                    if self.spared.contains(&i) && self.spared.iter().any(|&other| change.left.contains(&id(other))) {
                        self.net.fail(format!("{} has lost {:?}, and nothing happened to it", id(i), change.left));
                    }
                    if change.kind == ConfigurationKind::Regular {
                        let m = &mut self.machines[i];
                        m.installed = Some(change.ring);
                        m.ring.as_mut().unwrap().handle_synchronized();
                    }
                }
                Output::Notice(notice) => self.net.note(format_args!("[{i}] {notice}")),
                Output::TokenAccepted | Output::CheckInterface => {}
            }
        }
    }

    fn describe(&self) -> String {
        self.running().map(|ring| format!("{:?}\n", ring.status())).collect()
    }
}

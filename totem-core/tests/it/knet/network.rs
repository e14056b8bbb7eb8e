//! Machines on a network that cuts, loses and repeats.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use crate::members::{address_of, node_at};
use bytes::Bytes;
use testnet::{Driver, LinkProfile, Network};
use totem_core::config::{Cipher, Config, Crypto, Hash, Host, Mode};
use totem_core::link::{Guard, Knet, Output, Protection, Secret, Settings};
use totem_core::wire::NodeId;

pub(crate) const MS: Duration = Duration::from_millis(1);

pub(crate) fn config(nodes: u32, me: u32, mode: &str) -> Config {
    let list: String = (1..=nodes)
        .map(|n| format!("node {{\nring0_addr: 10.96.0.{n}\nring1_addr: 10.95.0.{n}\nname: n{n}\nnodeid: {n}\n}}\n"))
        .collect();
    let text = format!("totem {{\nversion: 2\ntoken: 1000\nlink_mode: {mode}\n}}\nnodelist {{\n{list}}}\n");
    Config::read(&text, Mode::Strict, &Host::new(format!("n{me}"), [])).unwrap()
}

pub(crate) fn protection(cipher: Cipher, hash: Hash, byte: u8) -> Protection {
    Protection::new(Crypto { cipher, hash }, Bytes::from(vec![byte; 128])).unwrap()
}

/// How a test's machines protect packets, with a byte of which their key is made.
#[derive(Clone, Copy)]
pub(crate) enum Key {
    Clear,
    Corosync(u8),
    Own(u8),
}

impl Key {
    pub(crate) fn guard(self) -> Option<Guard> {
        match self {
            Key::Clear => None,
            Key::Corosync(byte) => Some(protection(Cipher::Aes256, Hash::Sha256, byte).into()),
            Key::Own(byte) => Some(Secret::new("c", &[byte; 128]).unwrap().into()),
        }
    }
}

#[derive(Clone)]
pub(crate) enum Input {
    Datagram(SocketAddr, Bytes),
    Timeout,
    Send(Option<NodeId>, Bytes),
}

impl Input {
    pub(crate) fn apply(&self, knet: &mut Knet, now: Duration) {
        match self {
            Input::Datagram(from, datagram) => knet.handle_datagram(now, *from, datagram),
            Input::Timeout => knet.handle_timeout(now),
            Input::Send(to, message) => knet.send(now, *to, message),
        }
    }
}

/// Machines are numbered by node id. The number of a copy is higher by this.
pub(crate) const COPY: u32 = 10;
const MACHINES: usize = 2 * COPY as usize;

pub(crate) fn links(config: Config, key: Key, seed: u8, now: Duration) -> Knet {
    Knet::new(Settings { config, protection: key.guard(), interface_mtu: BTreeMap::new(), seed: [seed; 32] }, now)
}

/// Machines and a network of two links; datagrams arrive at once, or never.
#[derive(Default)]
pub(crate) struct Net {
    pub(crate) nodes: BTreeMap<u32, Knet>,
    net: Network<Input>,
    /// How far the clock of each machine is behind.
    pub(crate) behind: [Duration; MACHINES],
    /// The inputs of each machine, with the time on its clock.
    pub(crate) inputs: [Vec<(Duration, Input)>; MACHINES],
    /// Whether copies have addresses of their own.
    pub(crate) moved: bool,
    /// Links that are cut at a node.
    pub(crate) cut: Vec<(u32, u8)>,
    /// Of so many datagrams, one arrives.
    pub(crate) thin: u64,
    pub(crate) sent: u64,
    /// Largest UDP payload that passes.
    pub(crate) max_payload: usize,
    /// Larger payloads are dropped without a report.
    pub(crate) black_hole: usize,
    /// Whether large datagrams are dropped that their sender passes on as a batch.
    pub(crate) drops_batches: bool,
    /// Probes of sizes are lost before then.
    pub(crate) no_probes_until: Duration,
    pub(crate) delivered: BTreeMap<u32, Vec<Bytes>>,
    /// Data datagrams by link.
    pub(crate) carried: BTreeMap<u8, u64>,
    pub(crate) last: Vec<(SocketAddr, SocketAddr, Bytes)>,
    pub(crate) starts: u8,
    pub(crate) log: Vec<(u32, String)>,
}

impl Net {
    pub(crate) fn new(nodes: u32, mode: &str, key: Key) -> Net {
        let net = Network::new(0, MACHINES, LinkProfile::default());
        let mut net = Net { net, thin: 1, max_payload: 1472, black_hole: usize::MAX, ..Net::default() };
        (1..=nodes).for_each(|n| net.start(n, nodes, mode, key));
        net
    }

    pub(crate) fn start(&mut self, node: u32, nodes: u32, mode: &str, key: Key) {
        self.starts += 1;
        self.nodes.insert(node, links(config(nodes, node, mode), key, self.starts, self.now()));
    }

    pub(crate) fn now(&self) -> Duration {
        self.net.now
    }

    fn transmit(&mut self, from: u32, link: u8, to: SocketAddr, datagram: &Bytes) {
        if datagram.len() > self.max_payload {
            return self.nodes.get_mut(&from).unwrap().handle_too_long(self.net.now, link, to, None);
        }
        if datagram.len() > self.black_hole {
            return;
        }
        if datagram.starts_with(&[1, 0]) {
            *self.carried.entry(link).or_default() += 1;
        }
        let is_lost_probe = datagram.get(1) == Some(&0x83) && self.now() < self.no_probes_until;
        if is_lost_probe || self.cut.contains(&(from, link)) || self.cut.contains(&(node_at(to), link)) {
            return;
        }
        self.sent += 1;
        if !self.sent.is_multiple_of(self.thin) {
            return;
        }
        let host = |machine: u32| if self.moved { machine } else { machine % COPY };
        let source = address_of(host(from), to);
        self.last.push((source, to, datagram.clone()));
        for &target in self.nodes.keys().filter(|machine| host(**machine) == node_at(to)) {
            self.net.send(from as usize, target as usize, Input::Datagram(source, datagram.clone()));
        }
    }

    pub(crate) fn send(&mut self, from: u32, to: Option<u32>, message: &[u8]) {
        self.handle_input(from as usize, Input::Send(to.map(NodeId), Bytes::copy_from_slice(message)));
        self.run(Duration::ZERO);
    }

    pub(crate) fn received(&mut self, node: u32) -> Vec<Bytes> {
        self.delivered.remove(&node).unwrap_or_default()
    }

    pub(crate) fn up(&self, node: u32) -> Vec<(u32, u8)> {
        self.nodes[&node].links().filter(|l| l.connected).map(|l| (l.host.0, l.link)).collect()
    }
}

impl Driver for Net {
    type Input = Input;

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        Some(self.nodes.get(&(at as u32))?.poll_timeout()? + self.behind[at])
    }

    fn handle_timeout(&mut self, at: usize) {
        self.handle_input(at, Input::Timeout);
    }

    fn handle_input(&mut self, at: usize, input: Input) {
        let now = self.now() - self.behind[at];
        input.apply(self.nodes.get_mut(&(at as u32)).expect("it runs"), now);
        self.inputs[at].push((now, input));
    }

    fn drain(&mut self, at: usize) {
        let (node, mut batch) = (at as u32, Vec::new());
        while let Some(output) = self.nodes.get_mut(&node).and_then(Knet::poll_output) {
            match output {
                Output::Transmit { link, to, datagram } => batch.push((link, to, datagram)),
                Output::Deliver(message) => self.delivered.entry(node).or_default().push(message),
                Output::Log(line) => self.log.push((node, line.text)),
                _ => {}
            }
        }
        for (link, to, datagram) in &batch {
            let large = batch.iter().filter(|(_, other, datagram)| other == to && datagram.len() > 1000);
            if !(self.drops_batches && self.nodes[&node].may_batch() && large.count() > 1) {
                self.transmit(node, *link, *to, datagram);
            }
        }
        // The report of a datagram that is too long causes more outputs.
        if !batch.is_empty() {
            self.drain(at);
        }
    }
}

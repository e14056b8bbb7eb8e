//! Machines on a network that cuts, loses and repeats.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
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
    Stock(u8),
    Own(u8),
}

impl Key {
    pub(crate) fn guard(self) -> Option<Guard> {
        match self {
            Key::Clear => None,
            Key::Stock(byte) => Some(protection(Cipher::Aes256, Hash::Sha256, byte).into()),
            Key::Own(byte) => Some(Secret::new("c", &[byte; 128]).unwrap().into()),
        }
    }
}

/// Machines and a network of two links; datagrams arrive at once, or never.
pub(crate) struct Net {
    pub(crate) nodes: BTreeMap<u32, Knet>,
    pub(crate) now: Duration,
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
    pub(crate) log: Vec<String>,
}

impl Net {
    pub(crate) fn new(nodes: u32, mode: &str, key: Key) -> Net {
        let mut net = Net {
            nodes: BTreeMap::new(),
            now: Duration::ZERO,
            cut: Vec::new(),
            thin: 1,
            sent: 0,
            max_payload: 1472,
            black_hole: usize::MAX,
            drops_batches: false,
            no_probes_until: Duration::ZERO,
            delivered: BTreeMap::new(),
            carried: BTreeMap::new(),
            last: Vec::new(),
            starts: 0,
            log: Vec::new(),
        };
        (1..=nodes).for_each(|n| net.start(n, nodes, mode, key));
        net
    }

    pub(crate) fn start(&mut self, node: u32, nodes: u32, mode: &str, key: Key) {
        self.starts += 1;
        let settings = Settings {
            config: config(nodes, node, mode),
            protection: key.guard(),
            interface_mtu: BTreeMap::new(),
            seed: [self.starts; 32],
        };
        self.nodes.insert(node, Knet::new(settings, self.now));
    }

    pub(crate) fn carry(&mut self) {
        loop {
            let mut moving = Vec::new();
            for (id, knet) in &mut self.nodes {
                while let Some(output) = knet.poll_output() {
                    match output {
                        Output::Transmit { link, to, datagram } => moving.push((*id, link, to, datagram)),
                        Output::Deliver(message) => self.delivered.entry(*id).or_default().push(message),
                        Output::Log(line) => self.log.push(line.text),
                        _ => {}
                    }
                }
            }
            if moving.is_empty() {
                return;
            }
            if self.drops_batches {
                let large: Vec<_> =
                    moving.iter().filter(|sent| sent.3.len() > 1000).map(|sent| (sent.0, sent.2)).collect();
                let is_batch = |way| large.iter().filter(|other| **other == way).count() > 1;
                moving.retain(|(from, _, to, _)| !(self.nodes[from].may_batch() && is_batch((*from, *to))));
            }
            for (from, link, to, datagram) in moving {
                let std::net::IpAddr::V4(ip) = to.ip() else { continue };
                let target = u32::from(ip.octets()[3]);
                let source: SocketAddr =
                    format!("10.{}.0.{from}:{}", 96 - link, 5405 + u16::from(link)).parse().unwrap();
                if datagram.len() > self.max_payload {
                    self.nodes.get_mut(&from).unwrap().handle_too_long(self.now, link, to, None);
                    continue;
                }
                if datagram.len() > self.black_hole {
                    continue;
                }
                if datagram.first() == Some(&1) && datagram.get(1) == Some(&0) {
                    *self.carried.entry(link).or_default() += 1;
                }
                if datagram.get(1) == Some(&0x83) && self.now < self.no_probes_until {
                    continue;
                }
                if self.cut.contains(&(from, link)) || self.cut.contains(&(target, link)) {
                    continue;
                }
                self.sent += 1;
                if !self.sent.is_multiple_of(self.thin) {
                    continue;
                }
                self.last.push((source, to, datagram.clone()));
                if let Some(knet) = self.nodes.get_mut(&target) {
                    knet.handle_datagram(self.now, source, &datagram);
                }
            }
        }
    }

    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            self.carry();
            let next = self.nodes.values().filter_map(Knet::poll_timeout).min().unwrap();
            if next > end {
                break;
            }
            // Never the same instant twice: a real clock moves on too.
            self.now = next.max(self.now + MS);
            for knet in self.nodes.values_mut() {
                if knet.poll_timeout().is_some_and(|at| at <= self.now) {
                    knet.handle_timeout(self.now);
                }
            }
        }
        self.now = end;
    }

    pub(crate) fn send(&mut self, from: u32, to: Option<u32>, message: &[u8]) {
        let now = self.now;
        self.nodes.get_mut(&from).unwrap().send(now, to.map(NodeId), &Bytes::copy_from_slice(message));
        self.carry();
    }

    pub(crate) fn received(&mut self, node: u32) -> Vec<Bytes> {
        self.delivered.remove(&node).unwrap_or_default()
    }

    pub(crate) fn up(&self, node: u32) -> Vec<(u32, u8)> {
        self.nodes[&node].links().filter(|l| l.connected).map(|l| (l.host.0, l.link)).collect()
    }
}

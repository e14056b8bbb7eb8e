//! Whole members on the test network. Machine 0 has node id 1.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network};
use totem_core::config::Config;
use totem_core::link::{Guard, Knet, Settings};
use totem_core::member::{self, Identity, LinkIx, Member, Output};
use totem_core::ring::ConfigurationKind;
use totem_core::services::{RawEnsemble, Told};

#[derive(Clone)]
pub(crate) struct Datagram {
    pub(crate) link: LinkIx,
    pub(crate) from: SocketAddr,
    pub(crate) bytes: Bytes,
}

/// The node id in the last byte of an address.
pub(crate) fn node_at(address: SocketAddr) -> u32 {
    let IpAddr::V4(ip) = address.ip() else { panic!("{address}") };
    ip.octets()[3].into()
}

/// The address of a node on the same link as `peer`.
pub(crate) fn address_of(node: u32, peer: SocketAddr) -> SocketAddr {
    let IpAddr::V4(ip) = peer.ip() else { panic!("{peer}") };
    ((ip.to_bits() & !0xff | node).to_be_bytes(), peer.port()).into()
}

pub(crate) fn mtu() -> BTreeMap<u8, u32> {
    (0..8).map(|link| (link, 1500)).collect()
}

/// Decides where the datagrams of a test go, and adds faults that depend on their content or address.
pub(crate) trait Router: Sized {
    fn route(world: &mut Members<Self>, from: usize, link: LinkIx, to: SocketAddr, bytes: Bytes);
}

pub(crate) enum Process {
    Bare(Box<Member>),
    Fleet(Box<RawEnsemble>),
}

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) process: Option<Process>,
    pub(crate) ring_sequence: u64,
    /// The rings that it has installed, and when.
    pub(crate) rings: Vec<(Duration, Vec<usize>)>,
    /// The number of configuration changes, including transitional ones.
    pub(crate) changes: usize,
    pub(crate) heard: Vec<Bytes>,
    pub(crate) log: Vec<String>,
    pub(crate) lease: Duration,
    /// When its lease was renewed too late.
    pub(crate) lapses: Vec<Duration>,
}

impl Machine {
    pub(crate) fn member(&self) -> &Member {
        match self.process.as_ref().expect("it runs") {
            Process::Bare(member) => member,
            Process::Fleet(ensemble) => ensemble.member(),
        }
    }

    fn poll_output(&mut self) -> Option<Output> {
        match self.process.as_mut()? {
            Process::Bare(member) => member.poll_output(),
            Process::Fleet(ensemble) => std::iter::from_fn(|| ensemble.poll_output())
                .find_map(|told| if let Told::Member(output) = told { Some(output) } else { None }),
        }
    }
}

pub(crate) struct Members<R> {
    pub(crate) net: Network<Datagram>,
    pub(crate) machines: Vec<Machine>,
    pub(crate) router: R,
    starts: u64,
}

impl<R: Router> Members<R> {
    /// Machines on which nothing runs yet.
    pub(crate) fn stopped(seed: u64, nodes: usize, router: R) -> Self {
        let net = Network::new(seed, nodes, LinkProfile::delayed(200, 200));
        Members { net, machines: (0..nodes).map(|_| Machine::default()).collect(), router, starts: 0 }
    }

    /// A ring sequence above all that were used so far.
    pub(crate) fn fresh_sequence(&self) -> u64 {
        self.net.sent + 1000 * (self.starts + 1)
    }

    /// Makes a member with redundant links, whose seed differs for each start.
    pub(crate) fn over_links(&self, config: &Config, identity: Identity, protection: Option<Guard>) -> Member {
        let (seed, now) = ([self.starts as u8 + 1; 32], self.net.now);
        let links = Knet::new(Settings { config: config.clone(), protection, interface_mtu: mtu(), seed }, now);
        let ring = member::Config::of(config, None).without_quorum();
        let mut member = Member::over_links(ring, identity, links, now).unwrap();
        member.rely_on_storage();
        member
    }

    /// Starts a process, in place of any that runs.
    pub(crate) fn spawn(&mut self, node: u32, process: Process) {
        self.starts += 1;
        self.machines[node as usize - 1].process = Some(process);
        self.drain(node as usize - 1);
    }

    pub(crate) fn kill(&mut self, node: u32) {
        self.machines[node as usize - 1].process = None;
    }

    pub(crate) fn node(&self, node: u32) -> &Machine {
        &self.machines[node as usize - 1]
    }

    /// Calls a bare member with the current time. Its outputs wait for the next run.
    pub(crate) fn with<T>(&mut self, node: u32, act: impl FnOnce(&mut Member, Duration) -> T) -> T {
        let Some(Process::Bare(member)) = &mut self.machines[node as usize - 1].process else { panic!("{node}") };
        act(member, self.net.now)
    }

    /// The node ids in each ring that a node has installed.
    pub(crate) fn rings(&self, node: u32) -> Vec<Vec<u32>> {
        self.node(node).rings.iter().map(|(_, ring)| ring.iter().map(|at| *at as u32 + 1).collect()).collect()
    }

    /// Sends a datagram between addresses that end in node ids.
    pub(crate) fn forward(&mut self, from: usize, link: LinkIx, to: SocketAddr, bytes: Bytes) {
        self.net.send(from, node_at(to) as usize - 1, Datagram { link, from: address_of(from as u32 + 1, to), bytes });
    }
}

impl<R: Router> Driver for Members<R> {
    type Input = Datagram;

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        match self.machines[at].process.as_ref()? {
            _ if !self.net.backlog[at].is_empty() => Some(self.net.now),
            Process::Bare(member) => member.poll_timeout(),
            Process::Fleet(ensemble) => ensemble.poll_timeout(),
        }
    }

    fn handle_timeout(&mut self, at: usize) {
        match self.machines[at].process.as_mut().expect("it has a timer") {
            _ if !self.net.backlog[at].is_empty() => self.handle_backlog(at),
            Process::Bare(member) => member.handle_timeout(self.net.now),
            Process::Fleet(ensemble) => ensemble.handle_timeout(self.net.now),
        }
    }

    fn handle_input(&mut self, at: usize, Datagram { link, from, bytes }: Datagram) {
        match &mut self.machines[at].process {
            Some(Process::Bare(member)) => member.handle_datagram(self.net.now, link, from, bytes),
            Some(Process::Fleet(ensemble)) => ensemble.handle_datagram(self.net.now, link, from, bytes),
            None => {}
        }
    }

    fn drain(&mut self, at: usize) {
        while let Some(output) = self.machines[at].poll_output() {
            let machine = &mut self.machines[at];
            machine.changes += usize::from(matches!(output, Output::Configuration(_)));
            match output {
                Output::Transmit { link, to, datagram } => R::route(self, at, link, to, datagram),
                Output::PersistRingSequence(sequence) => machine.ring_sequence = sequence,
                Output::Message { payload, .. } => machine.heard.push(payload),
                Output::Configuration(change) if change.kind == ConfigurationKind::Regular => {
                    machine.rings.push((self.net.now, change.members.iter().map(|node| node.0 as usize - 1).collect()));
                }
                Output::Log(line) if line.subsystem == "TOTEM" => machine.log.push(line.text),
                _ => {}
            }
        }
        let machine = &mut self.machines[at];
        if let Some(Process::Fleet(ensemble)) = &machine.process
            && let Some(lease) = ensemble.services().lease().filter(|lease| *lease > machine.lease)
            && std::mem::replace(&mut machine.lease, lease) < self.net.now
        {
            machine.lapses.push(self.net.now);
        }
    }
}

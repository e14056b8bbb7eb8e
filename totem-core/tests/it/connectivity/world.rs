//! Members in virtual time, on a network whose paths fail one by one.

use bytes::Bytes;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use totem_core::config::{Config, Host, Mode};
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Identity, LinkIx, Member, NodeList, Output, Signs};
use totem_core::ring::ConfigurationKind;
use totem_core::services::{self, Ensemble, Timing, Told};
use totem_core::wire::NodeId;

pub(super) const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Use {
    /// Leases, and the timers of a fleet.
    Fleet,
    /// A cluster with the failure detectors that a power switch allows.
    PowerSwitch,
    /// A cluster that only has the ring's timers.
    Watchdog,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Setup {
    pub(super) nodes: usize,
    /// 0: plain datagrams.
    pub(super) links: u8,
    pub(super) purpose: Use,
    pub(super) seed: u64,
}

/// One direction between two members, on all links.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Path {
    pub(super) loss_percent: u32,
    pub(super) delay: Duration,
}

pub(super) const BROKEN: Path = Path { loss_percent: 100, delay: Duration::ZERO };

enum Process {
    Bare(Box<Member>),
    Fleet(Box<Ensemble>),
}

#[derive(Default)]
pub(super) struct Machine {
    process: Option<Process>,
    pub(super) paused_until: Duration,
    /// The rings that it has installed, and when.
    pub(super) rings: Vec<(Duration, Vec<usize>)>,
    /// When its lease was renewed too late.
    pub(super) lapses: Vec<Duration>,
    lease: Duration,
    pub(super) log: Vec<String>,
    /// It stands for an older release: its markers are removed.
    pub(super) is_old: bool,
}

impl Machine {
    pub(super) fn member(&self) -> Option<&Member> {
        self.process.as_ref().map(|process| match process {
            Process::Bare(member) => member,
            Process::Fleet(ensemble) => ensemble.member(),
        })
    }

    fn due(&self) -> Option<Duration> {
        let due = match self.process.as_ref()? {
            Process::Bare(member) => member.poll_timeout(),
            Process::Fleet(ensemble) => ensemble.poll_timeout(),
        };
        due.map(|due| due.max(self.paused_until))
    }

    fn poll_output(&mut self) -> Option<Output> {
        match self.process.as_mut()? {
            Process::Bare(member) => member.poll_output(),
            Process::Fleet(ensemble) => std::iter::from_fn(|| ensemble.poll_output())
                .find_map(|told| if let Told::Member(output) = told { Some(output) } else { None }),
        }
    }
}

/// When a datagram arrives, its number, its sender, receiver and link, and its bytes.
type Arrival = (Duration, u64, usize, usize, u8, Bytes);

pub(super) struct World {
    pub(super) setup: Setup,
    pub(super) now: Duration,
    pub(super) machines: Vec<Machine>,
    pub(super) paths: Vec<Vec<Path>>,
    /// The probes that were sent as plain datagrams.
    pub(super) probes: usize,
    due: Vec<Option<Duration>>,
    arrivals: BinaryHeap<Reverse<Arrival>>,
    order: u64,
    rng: ChaCha8Rng,
}

fn id(at: usize) -> NodeId {
    NodeId(at as u32 + 1)
}

impl World {
    /// Nobody runs yet.
    pub(super) fn new(setup: Setup) -> World {
        World {
            setup,
            now: Duration::ZERO,
            machines: (0..setup.nodes).map(|_| Machine::default()).collect(),
            paths: vec![vec![Path::default(); setup.nodes]; setup.nodes],
            probes: 0,
            due: vec![None; setup.nodes],
            arrivals: BinaryHeap::new(),
            order: 0,
            rng: ChaCha8Rng::seed_from_u64(setup.seed),
        }
    }

    /// All run, and are in one ring.
    pub(super) fn formed(setup: Setup) -> World {
        let mut world = World::new(setup);
        (0..setup.nodes).for_each(|at| world.start(at));
        let phase = ms(world.rng.random_range(0..1000));
        world.run(world.token() * 8 + phase);
        assert!((0..setup.nodes).all(|at| world.ring(at).len() == setup.nodes), "{setup:?}");
        world
    }

    pub(super) fn token(&self) -> Duration {
        ms(if self.setup.purpose == Use::Fleet { 500 } else { 3000 })
    }

    pub(super) fn ring(&self, at: usize) -> &[usize] {
        self.machines[at].rings.last().map_or(&[], |(_, members)| members)
    }

    /// Sets both directions between a member and all others.
    pub(super) fn connect(&mut self, at: usize, path: Path) {
        for other in 0..self.setup.nodes {
            (self.paths[at][other], self.paths[other][at]) = (path, path);
        }
    }

    fn config(&self, at: usize) -> Config {
        let node = |n: usize| {
            let addresses: String =
                (0..self.setup.links.max(1)).map(|l| format!("ring{l}_addr: 10.0.{l}.{n}\n")).collect();
            format!("node {{\n{addresses}name: n{n}\nnodeid: {n}\n}}\n")
        };
        let (nodes, token) = ((1..=self.setup.nodes).map(node).collect::<String>(), self.token().as_millis());
        let transport = if self.setup.links == 0 { "udpu" } else { "knet" };
        let totem = format!("version: 2\ntransport: {transport}\ntoken: {token}\ntoken_coefficient: 0\n");
        let text = format!("totem {{\n{totem}}}\nnodelist {{\n{nodes}}}\n");
        Config::read(&text, Mode::Legacy, &Host::new(format!("n{}", at + 1), [])).unwrap()
    }

    /// Starts a member, or restarts it without a goodbye.
    pub(super) fn start(&mut self, at: usize) {
        let (file, now) = (self.config(at), self.now);
        let mut config = member::Config::of(&file, None);
        if self.setup.purpose != Use::Fleet {
            config = config.majority();
        }
        let timing = Timing::brief(&config.ring.timers);
        self.order += 1000;
        let identity = Identity { ring_sequence: self.order, ..Identity::new(id(at), self.rng.random()) };
        let mut member = if self.setup.links == 0 {
            Member::new(config, identity, now).unwrap()
        } else {
            let interface_mtu = (0..self.setup.links).map(|link| (link, 1500)).collect();
            let settings = Settings { config: file.clone(), protection: None, interface_mtu, seed: self.rng.random() };
            Member::over_links(config, identity, Knet::new(settings, now), now).unwrap()
        };
        member.introduce(NodeList::of(&file, &BTreeMap::new()));
        let mut signs = Signs::default();
        signs.silence = self.setup.purpose == Use::PowerSwitch;
        (signs.no_answer, signs.ignore_paths) = (signs.silence, self.machines[at].is_old);
        member.heed(signs);
        self.machines[at].process = Some(if self.setup.purpose == Use::Fleet {
            let mut config = services::Config::new((0..self.setup.nodes).map(id).collect::<Vec<_>>());
            (config.timing, config.short_way) = (timing, true);
            Process::Fleet(
                Ensemble::new(member, config, services::Identity::new(id(at), self.order), now).unwrap().into(),
            )
        } else {
            Process::Bare(member.into())
        });
        self.drain(at);
    }

    pub(super) fn crash(&mut self, at: usize) {
        (self.machines[at].process, self.due[at]) = (None, None);
    }

    pub(super) fn has_lease(&self, at: usize) -> bool {
        self.machines[at].lease > self.now
    }

    fn drain(&mut self, at: usize) {
        while let Some(output) = self.machines[at].poll_output() {
            match output {
                Output::Transmit { to, datagram, .. } => self.transmit(at, to, datagram),
                Output::Configuration(change) if change.kind == ConfigurationKind::Regular => {
                    let members = change.members.iter().map(|node| node.0 as usize - 1).collect();
                    self.machines[at].rings.push((self.now, members));
                }
                Output::Log(line) if line.subsystem == "TOTEM" => self.machines[at].log.push(line.text),
                _ => {}
            }
        }
        let machine = &mut self.machines[at];
        if let Some(Process::Fleet(ensemble)) = &machine.process
            && let Some(lease) = ensemble.services().lease().filter(|lease| *lease > machine.lease)
            && std::mem::replace(&mut machine.lease, lease) < self.now
        {
            machine.lapses.push(self.now);
        }
        self.due[at] = machine.due();
    }

    fn transmit(&mut self, from: usize, to: SocketAddr, mut datagram: Bytes) {
        let IpAddr::V4(ip) = to.ip() else { panic!("{to}") };
        let (link, to) = (ip.octets()[2], usize::from(ip.octets()[3]) - 1);
        self.probes += usize::from(self.setup.links == 0 && datagram[3] == 77);
        if let Some(at) = datagram.windows(3).position(|part| part == b"mtc").filter(|_| self.machines[from].is_old) {
            datagram = [&datagram[..at], &datagram[at + 4..]].concat().into();
        }
        let Path { loss_percent, delay } = self.paths[from][to];
        if self.rng.random_range(0..100) >= loss_percent {
            self.order += 1;
            let arrives = self.now + delay + Duration::from_micros(self.rng.random_range(100..300));
            self.arrivals.push(Reverse((arrives, self.order, from, to, link, datagram)));
        }
    }

    fn arrive(&mut self) {
        let Some(Reverse((_, order, from, to, link, datagram))) = self.arrivals.pop() else { return };
        let (machine, sender) =
            (&mut self.machines[to], SocketAddr::from(([10, 0, link, from as u8 + 1], 5405 + u16::from(link))));
        match &mut machine.process {
            Some(_) if machine.paused_until > self.now => {
                return self.arrivals.push(Reverse((machine.paused_until, order, from, to, link, datagram)));
            }
            Some(Process::Bare(member)) => member.handle_datagram(self.now, LinkIx(link), sender, datagram),
            Some(Process::Fleet(ensemble)) => ensemble.handle_datagram(self.now, LinkIx(link), sender, datagram),
            None => {}
        }
        self.drain(to);
    }

    fn wake(&mut self, at: usize) {
        match &mut self.machines[at] {
            machine if machine.paused_until > self.now => {}
            Machine { process: Some(Process::Bare(member)), .. } => member.handle_timeout(self.now),
            Machine { process: Some(Process::Fleet(ensemble)), .. } => ensemble.handle_timeout(self.now),
            _ => {}
        }
        self.drain(at);
    }

    pub(super) fn run(&mut self, length: Duration) {
        let end = self.now + length;
        loop {
            let timers = self.due.iter().enumerate().filter_map(|(at, due)| Some(((*due)?, Some(at))));
            let arrival = self.arrivals.peek().map(|arrival| (arrival.0.0, None));
            let Some((time, who)) = timers.chain(arrival).min().filter(|next| next.0 <= end) else { break };
            self.now = self.now.max(time);
            match who {
                Some(at) => self.wake(at),
                None => self.arrive(),
            }
        }
        self.now = end;
    }
}

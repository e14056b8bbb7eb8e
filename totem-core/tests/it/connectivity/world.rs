//! Members in virtual time, on a network whose paths fail one by one.

use crate::members::{Members, Process, Router, node_at};
use bytes::Bytes;
use rand::RngExt;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use testnet::{Driver, Path, ms};
use totem_core::config::{Config, Host, Mode};
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, FailureDetectors, Identity, LinkIx, Member, NodeList};
use totem_core::services::{self, RawEnsemble, Timing};
use totem_core::wire::NodeId;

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

pub(super) const BROKEN: Path = Path { is_cut: false, loss: 1000, delay: Duration::ZERO };

pub(super) type World = Members<Probing>;

pub(super) struct Probing {
    pub(super) setup: Setup,
    /// The probes that were sent as plain datagrams.
    pub(super) probes: usize,
    /// The machine that stands for Corosync: its markers are removed.
    pub(super) corosync: Option<usize>,
    /// The machine that has a priority.
    pub(super) preferred: Option<usize>,
    /// The machines between which datagrams of over 1000 bytes are dropped.
    pub(super) small_only: Option<[usize; 2]>,
    /// The machine whose first link is cut.
    pub(super) first_link_cut: Option<usize>,
}

impl Router for Probing {
    fn route(world: &mut World, from: usize, link: LinkIx, to: SocketAddr, mut bytes: Bytes) {
        world.router.probes += usize::from(world.router.setup.links == 0 && bytes[3] == 77);
        if let Some(at) =
            bytes.windows(3).position(|part| part == b"mtc").filter(|_| world.router.corosync == Some(from))
        {
            bytes = [&bytes[..at], &bytes[at + 4..]].concat().into();
        }
        let ends = [from, node_at(to) as usize - 1];
        if bytes.len() > 1000 && world.router.small_only.is_some_and(|it| ends.iter().all(|end| it.contains(end))) {
            return;
        }
        if link == LinkIx(0) && world.router.first_link_cut.is_some_and(|at| ends.contains(&at)) {
            return;
        }
        world.forward(from, link, to, bytes);
    }
}

fn id(at: usize) -> NodeId {
    NodeId(at as u32 + 1)
}

impl World {
    /// Nobody runs yet.
    pub(super) fn new(setup: Setup) -> World {
        let mut world = World::stopped(
            setup.seed,
            setup.nodes,
            Probing { setup, probes: 0, corosync: None, preferred: None, small_only: None, first_link_cut: None },
        );
        world.net.profile.delay = (100, 299);
        world
    }

    /// All run, and are in one ring.
    pub(super) fn formed(setup: Setup) -> World {
        let mut world = World::new(setup);
        (0..setup.nodes).for_each(|at| world.start(at));
        let phase = ms(world.net.rng.random_range(0..1000));
        world.run(world.token() * 8 + phase);
        assert!((0..setup.nodes).all(|at| world.ring(at).len() == setup.nodes), "{setup:?}");
        world
    }

    pub(super) fn token(&self) -> Duration {
        ms(if self.router.setup.purpose == Use::Fleet { 500 } else { 3000 })
    }

    pub(super) fn ring(&self, at: usize) -> &[usize] {
        self.machines[at].rings.last().map_or(&[], |(_, members)| members)
    }

    fn config(&self, at: usize) -> Config {
        let setup = self.router.setup;
        let node = |n: usize| {
            let addresses: String = (0..setup.links.max(1)).map(|l| format!("ring{l}_addr: 10.0.{l}.{n}\n")).collect();
            format!("node {{\n{addresses}name: n{n}\nnodeid: {n}\n}}\n")
        };
        let (nodes, token) = ((1..=setup.nodes).map(node).collect::<String>(), self.token().as_millis());
        let transport = if setup.links == 0 { "udpu" } else { "knet" };
        let totem = format!("version: 2\ntransport: {transport}\ntoken: {token}\ntoken_coefficient: 0\n");
        let text = format!("totem {{\n{totem}}}\nnodelist {{\n{nodes}}}\n");
        Config::read(&text, Mode::Legacy, &Host::new(format!("n{}", at + 1), [])).unwrap()
    }

    /// Starts a member, or restarts it without a goodbye.
    pub(super) fn start(&mut self, at: usize) {
        let (setup, file, now) = (self.router.setup, self.config(at), self.net.now);
        let mut config = member::Config::of(&file, None);
        if setup.purpose == Use::Fleet {
            config = config.without_quorum();
        }
        let timing = Timing::brief(&config.ring.timers);
        let ring_sequence = self.fresh_sequence();
        let identity = Identity { ring_sequence, ..Identity::new(id(at), self.net.rng.random()) };
        let mut member = if setup.links == 0 {
            Member::new(config, identity, now).unwrap()
        } else {
            let interface_mtu = (0..setup.links).map(|link| (link, 1500)).collect();
            let settings =
                Settings { config: file.clone(), protection: None, interface_mtu, seed: self.net.rng.random() };
            Member::over_links(config, identity, Knet::new(settings, now), now).unwrap()
        };
        member.rely_on_storage();
        member.introduce(NodeList::of(&file, &BTreeMap::new()));
        let mut detectors = FailureDetectors::default();
        detectors.silence = setup.purpose == Use::PowerSwitch;
        (detectors.no_answer, detectors.ignore_paths) = (detectors.silence, self.router.corosync == Some(at));
        detectors.priority = (self.router.preferred == Some(at)).into();
        member.set_failure_detectors(detectors);
        let process = if setup.purpose == Use::Fleet {
            let mut config = services::Config::new((0..setup.nodes).map(id).collect::<Vec<_>>()).in_memory();
            (config.timing, config.fast_path) = (timing, true);
            // These members store nothing, but their cold start stands for that of a fleet that has its state.
            config.bootstrap = services::BootstrapRule::Majority;
            Process::Fleet(
                RawEnsemble::new(member, config, services::Identity::new(id(at), ring_sequence), now).unwrap().into(),
            )
        } else {
            Process::Bare(member.into())
        };
        self.spawn(id(at).0, process);
    }

    pub(super) fn crash(&mut self, at: usize) {
        self.kill(id(at).0);
    }

    pub(super) fn has_lease(&self, at: usize) -> bool {
        self.machines[at].lease > self.net.now
    }
}

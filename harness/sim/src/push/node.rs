//! A simulated node: a disk that survives crashes, and a process with a ring member and an admin RPC server.

use bytes::Bytes;
use harness_node::admin::{self, Content, File, Host, LastReload, RingStatus, Server, Storage, Validated};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use totem_core::config::{self, Config, CryptoModel, Mode};
use totem_core::control::{ControlOutput, CryptoPhase};
use totem_core::link::{Guard, Knet, Protection, Secret, Settings};
use totem_core::member::{self, NodeList};
use totem_core::quorum::{Options, Roster, VoteQuorum};
use totem_core::ring::Guarantee;
use totem_core::{Identity, Member, NodeId, Output};

const CONF: &str = "/etc/corosync/corosync.conf";
const KEY: &str = "/etc/corosync/authkey";
pub(super) const DEAD_ADDRESS: &str = "10.9.9.9";

/// The files that a push changes.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Version {
    pub(super) conf: String,
    pub(super) key: Content,
}

#[derive(Default)]
pub(super) struct Disk {
    files: BTreeMap<PathBuf, Content>,
    pub(super) undo_record: Option<Content>,
    ring_sequence: u64,
    /// The node crashes when this has counted down to 0.
    pub(super) writes_left: Option<u32>,
}

impl Disk {
    pub(super) fn version(&self) -> Version {
        let [conf, key] = [CONF, KEY].map(|path| self.files[Path::new(path)].clone());
        Version { conf: String::from_utf8(conf.bytes).unwrap(), key }
    }

    fn count_write(&mut self) -> io::Result<()> {
        if let Some(left) = &mut self.writes_left {
            *left = left.checked_sub(1).ok_or(io::ErrorKind::BrokenPipe)?;
        }
        Ok(())
    }
}

impl Storage for Disk {
    fn conf_path(&self) -> &Path {
        Path::new(CONF)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }

    fn read(&self, path: &Path) -> io::Result<File> {
        Ok(File::default().with(self.files.get(path).ok_or(io::ErrorKind::NotFound)?.clone()))
    }

    fn is_private(&self, _: &File) -> bool {
        true
    }

    fn write(&mut self, path: &Path, file: &File) -> io::Result<()> {
        self.count_write().map(|()| drop(self.files.insert(path.to_owned(), file.content.clone())))
    }

    fn install(&mut self, path: &Path, file: &File) -> io::Result<Option<String>> {
        self.write(path, file).map(|()| None)
    }

    fn write_undo_record(&mut self, record: &File) -> io::Result<()> {
        self.count_write().map(|()| self.undo_record = Some(record.content.clone()))
    }

    fn remove_undo_record(&mut self) -> io::Result<()> {
        self.count_write().map(|()| self.undo_record = None)
    }
}

fn parse(conf: &str, node: NodeId) -> Config {
    Config::read(conf, Mode::Legacy, &config::Host::new(format!("n{node}"), [])).unwrap()
}

fn protection(config: &Config, key: &Content) -> Option<Guard> {
    config.totem.is_protected().then(|| match config.totem.crypto_model {
        CryptoModel::Metronome => Secret::new("c", &key.bytes).unwrap().into(),
        CryptoModel::Corosync => Protection::new(config.totem.crypto, key.bytes.clone().into()).unwrap().into(),
    })
}

fn interface_mtu() -> BTreeMap<u8, u32> {
    [(0, 1500), (1, 1500)].into()
}

pub(super) struct Node {
    id: NodeId,
    pub(super) disk: Disk,
    pub(super) process: Option<Process>,
}

pub(super) struct Process {
    pub(super) ring: Ring,
    pub(super) server: Server,
}

impl Node {
    pub(super) fn new(id: u32, version: Version) -> Node {
        let files = [(CONF.into(), version.conf.into_bytes().into()), (KEY.into(), version.key)].into();
        Node { id: NodeId(id), disk: Disk { files, ..Disk::default() }, process: None }
    }

    pub(super) fn start(&mut self, now: Duration, rng: &mut ChaCha8Rng) {
        if let Some(record) = self.disk.undo_record.clone() {
            assert!(admin::recover(&mut self.disk, &record.bytes).is_ok() || self.disk.writes_left == Some(0));
        }
        let Version { conf, key } = self.disk.version();
        let config = parse(&conf, self.id);
        let (protection, interface_mtu) = (protection(&config, &key), interface_mtu());
        let links = Knet::new(Settings { config: config.clone(), protection, interface_mtu, seed: rng.random() }, now);
        let (ring_sequence, process_id) = (self.disk.ring_sequence, rng.random());
        let identity = Identity { ring_sequence, process_id, ..Identity::new(self.id, rng.random()) };
        let votes = Options::at_start(&config.quorum, Roster::of(&config), 0, &mut Vec::new()).unwrap();
        let mut member = Member::over_links(member::Config::of(&config, Some(votes)), identity, links, now).unwrap();
        member.rely_on_storage();
        member.with_votes(VoteQuorum::require_agreement);
        member.introduce(NodeList::of(&config, &BTreeMap::new()));
        member.join(admin::group()).unwrap();
        let (unsent, delivered, datagrams, log) = Default::default();
        let ring = Ring { member, conf, config, unsent, delivered, datagrams, log };
        self.process = Some(Process { ring, server: Server::new(self.id.0, rng.random()) });
    }

    /// The server of a running node, and its host.
    pub(super) fn parts(&mut self, now: Duration) -> Option<(&mut Server, Machine<'_>)> {
        let Process { ring, server } = self.process.as_mut()?;
        Some((server, Machine { now, disk: &mut self.disk, ring }))
    }
}

/// A ring member, with the queues to its server and to the network.
pub(super) struct Ring {
    pub(super) member: Member,
    conf: String,
    pub(super) config: Config,
    pub(super) unsent: VecDeque<Bytes>,
    pub(super) delivered: VecDeque<(u32, Bytes)>,
    /// With source and destination.
    pub(super) datagrams: Vec<(SocketAddr, SocketAddr, Bytes)>,
    pub(super) log: Vec<String>,
}

impl Ring {
    pub(super) fn links(&self) -> &Knet {
        self.member.status().links.unwrap()
    }

    pub(super) fn uses(&self, version: &Version) -> bool {
        self.conf == version.conf && self.links().protection() == protection(&self.config, &version.key).as_ref()
    }

    /// As `harness_drive::keys::phase`.
    fn handle_crypto_phase(&mut self, now: Duration, by: NodeId, CryptoPhase { phase, key }: CryptoPhase) {
        if phase == 1 && self.member.with_links(now, |links| links.announced(now, by, key)) == Some(true) {
            self.member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 2, key }));
        } else if phase == 2 && by == self.member.node() {
            self.member.with_links(now, Knet::drop_old_protection);
        }
    }
}

pub(super) struct Machine<'a> {
    now: Duration,
    disk: &'a mut Disk,
    pub(super) ring: &'a mut Ring,
}

impl Machine<'_> {
    /// Moves the member's outputs into the queues, and gives it the messages that wait.
    pub(super) fn drain(&mut self) {
        let ring = &mut *self.ring;
        loop {
            match ring.member.poll_output() {
                Some(Output::Transmit { link, to, datagram }) => {
                    let from = ring.links().sockets().get(&link.0).copied();
                    ring.datagrams.extend(from.map(|from| (from, to, datagram)));
                }
                Some(Output::PersistRingSequence(sequence)) => self.disk.ring_sequence = sequence,
                Some(Output::Message { from, payload, .. }) => ring.delivered.push_back((from.0, payload)),
                Some(Output::Control(ControlOutput::CryptoPhase { by, said })) => {
                    ring.handle_crypto_phase(self.now, by, said);
                }
                Some(Output::Log(line)) => ring.log.push(line.text),
                Some(_) => {}
                None => {
                    let Some(message) = ring.unsent.front().cloned() else { return };
                    let Ok(()) = ring.member.send(&admin::group(), message, Guarantee::Agreed) else { return };
                    ring.unsent.pop_front();
                }
            }
        }
    }
}

impl Host for Machine<'_> {
    fn storage(&mut self) -> &mut dyn Storage {
        self.disk
    }

    fn ring(&self) -> io::Result<RingStatus> {
        Ok(RingStatus::of(&self.ring.member, &self.ring.config))
    }

    fn has_stale_key(&self, ring: &RingStatus) -> bool {
        protection(&ring.config, &self.disk.version().key) != ring.protection
    }

    fn validate(&self, conf: &Content) -> io::Result<Validated> {
        let config = parse(&String::from_utf8_lossy(&conf.bytes), self.ring.member.node());
        Ok(Validated::new(config, Vec::new(), Vec::new()))
    }

    fn read_key(&self, config: &Config) -> io::Result<Option<Content>> {
        Ok(config.totem.is_protected().then(|| self.disk.version().key))
    }

    fn prepare(&mut self, config: Config, key: Option<Content>) -> io::Result<()> {
        if let Some(protection) = key.and_then(|key| protection(&config, &key)) {
            let until = self.now + admin::ROLLBACK_TIMEOUT;
            self.ring.member.with_links(self.now, |links| links.expect_protection(until, protection));
        }
        Ok(())
    }

    /// As `harness_drive::keys::apply`.
    fn reload(&mut self) -> io::Result<()> {
        // Queued datagrams name their sockets by the old numbers.
        self.drain();
        let (now, ring, version) = (self.now, &mut *self.ring, self.disk.version());
        (ring.config, ring.conf) = (parse(&version.conf, ring.member.node()), version.conf.clone());
        ring.member.with_links(now, |links| links.hand_over(interface_mtu()));
        ring.member.reconfigure(now, &ring.config).unwrap();
        if !ring.uses(&version) {
            let protection = protection(&ring.config, &version.key);
            let key = ring.member.with_links(now, |links| links.load_protection(now, protection)).unwrap();
            ring.member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 1, key }));
        }
        Ok(())
    }

    fn last_reload(&self) -> io::Result<LastReload> {
        Ok(LastReload::new(self.ring.conf.clone().into_bytes().into(), Vec::new(), None))
    }

    fn log(&mut self, line: String) {
        self.ring.log.push(line);
    }
}

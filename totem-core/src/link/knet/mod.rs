//! Redundant links: heartbeats on every link, and messages over links that are up [LK-3, LK-5, LK-10, LK-12].

mod black_hole;
mod block;
mod contacts;
mod follow;
mod hosts;
mod listing;
mod liveness;
mod paths;
mod receive;
mod rekey;
mod send;
mod silence;
mod vm;

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use crate::random::Cloneable;
use rand::rngs::ChaCha12Rng;
use rand::{Rng, SeedableRng};

use self::black_hole::Detection;
use self::hosts::Hosts;
use self::listing::FORMER;
use self::liveness::Suspicion;
use self::rekey::Rekeying;
use super::crypto::{Guard, Slots};
use super::heartbeat::{Heartbeats, Timers};
use super::mtu::Search;
use super::output::{Output, VmEvent};
use super::pause::Clocks;
use super::replay::ReplayFilter;
use super::watch::{OutstandingPings, Visits};
use super::window::Window;
use crate::config::{Config, LinkMode};
use crate::quorum::{Level, LogLine};
use crate::wire::NodeId;

/// The target in a message of the ring [LK-3.3].
const TARGET: std::ops::Range<usize> = 9..13;
/// After this many messages, all hosts get a ping with the present sequence number.
const FORCED_PING: u16 = u16::MAX / 8;
/// How many time stamps of sent pings are kept, to check pongs.
const STAMPS: usize = 128;
/// The least interval between warnings about a host. Those about unreadable packets back off exponentially.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);
/// Limits of the timeout factor for probes on encrypted links.
const PROBE_TIMEOUT_FACTOR: std::ops::RangeInclusive<u32> = 2..=128;

/// One link to one host.
#[derive(Clone)]
struct Path {
    remote: SocketAddr,
    /// The address in the configuration.
    listed: SocketAddr,
    /// This node's end, and the number of its socket.
    own: SocketAddr,
    socket: u8,
    priority: u8,
    beats: Heartbeats,
    mtu: u32,
    mtu_valid: bool,
    discovered: bool,
    /// Whether the last search found less than before, or too little.
    doubted: bool,
    search: Option<(Search, Duration)>,
    search_at: Duration,
    timeout_factor: u32,
    largest: u32,
    detection: Detection,
    stamps: VecDeque<Duration>,
    /// The TCP port at which the host accepts liveness connections.
    liveness_port: Option<u16>,
}

impl Path {
    /// A link that is down. Its first ping is due at once.
    fn new(remote: SocketAddr, link: &crate::config::Link, mtu: u32, largest: u32, now: Duration) -> Self {
        Path {
            remote,
            listed: remote,
            own: SocketAddr::new(link.bind, link.port),
            socket: link.number,
            priority: link.priority.max(1),
            beats: Heartbeats::new(now, Timers::of(link)),
            mtu,
            mtu_valid: true,
            discovered: false,
            doubted: false,
            search: None,
            search_at: now,
            timeout_factor: *PROBE_TIMEOUT_FACTOR.start(),
            largest,
            detection: Detection::default(),
            stamps: VecDeque::new(),
            liveness_port: None,
        }
    }

    fn usable(&self) -> bool {
        self.beats.connected && self.mtu_valid
    }

    /// When MTU discovery takes its next step.
    fn search_deadline(&self) -> Duration {
        match &self.search {
            Some((_, at)) => *at,
            None if self.beats.connected => self.search_at,
            None => Duration::MAX,
        }
    }
}

/// One remote host.
#[derive(Clone)]
struct Host {
    /// By the number of their link; those of an earlier configuration from [`FORMER`] on.
    paths: BTreeMap<u8, Path>,
    /// Since when the latter are not needed.
    superseded_at: Option<Duration>,
    window: Window,
    reachable: bool,
    /// The link for passive mode.
    chosen: Option<u8>,
    /// The last log line about the links in use.
    logged_choice: Option<String>,
    /// The links in round robin. The first one is next.
    rotation: VecDeque<u8>,
    /// When to report again that its packets cannot be read, and how often that was done since it could last be
    /// reached.
    next_warning: Duration,
    warnings: u32,
    /// When to warn again that it was cloned.
    copied: Duration,
    pings: OutstandingPings,
    /// Whether late answers to them count ([`Knet::watch`]).
    is_watched: bool,
    /// Set while it is not known whether the host has ended.
    suspicion: Option<Suspicion>,
    ended: bool,
    /// Whether that was not told yet.
    unreported: bool,
}

impl Host {
    /// A host without links.
    fn new() -> Self {
        Host {
            paths: BTreeMap::new(),
            superseded_at: None,
            window: Window::new(),
            reachable: false,
            chosen: None,
            logged_choice: None,
            rotation: VecDeque::new(),
            next_warning: Duration::ZERO,
            warnings: 0,
            copied: Duration::ZERO,
            pings: OutstandingPings::default(),
            is_watched: false,
            suspicion: None,
            ended: false,
            unreported: false,
        }
    }

    /// When its next timer is due; `Duration::MAX` if it has none.
    fn deadline(&self) -> Duration {
        let mut first = self.suspicion.map_or(Duration::MAX, |suspicion| suspicion.next);
        for path in self.paths.values() {
            first = first.min(path.beats.next()).min(path.search_deadline());
        }
        self.silence_deadline().map_or(first, |at| at.min(first))
    }

    /// The paths that the configuration names.
    fn listed(&self) -> impl Iterator<Item = (&u8, &Path)> {
        self.paths.iter().take_while(|(key, _)| **key < FORMER)
    }

    /// The paths that may carry messages. Former ones do while no listed one works.
    fn carriers(&self) -> impl Iterator<Item = (&u8, &Path)> {
        let superseded_at = self.listed().any(|(_, path)| path.usable());
        self.paths.iter().filter(move |(key, path)| path.usable() && (**key < FORMER) == superseded_at)
    }

    /// The link for passive mode: the one with the highest priority, and among equals the lowest number [LK-10.2]. But
    /// links that were down a short time ago come last, because their next failure would be noticed late [LK-9.4], too
    /// late for the ring. Corosync uses such a link again at once: three members of 3.1.7 with `token: 1000` formed six
    /// new rings while their first link went down and up seven times for 3 s each.
    fn best(&self) -> Option<u8> {
        let rank = |(link, path): &(&u8, &Path)| {
            (**link < FORMER, Reverse(path.beats.timeout_factor()), path.priority, Reverse(**link))
        };
        self.paths.iter().filter(|(_, path)| path.usable()).max_by_key(rank).map(|(link, _)| *link)
    }
}

/// Numbers of rejected packets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Refusals {
    /// Altered, cut off, or encrypted with another key.
    pub unauthenticated: u64,
    /// Packets that name another key or kind of encryption. Only counted with native encryption.
    pub other_key: u64,
    /// Received before, or from an earlier boot of the sender. Only counted with native encryption.
    pub replayed: u64,
    /// From a boot of the sender that has yet to answer a challenge. Only counted with native encryption.
    pub unproven: u64,
    /// Cut off, of another version or of an unknown type.
    pub malformed: u64,
    /// From a host, link or address that is not configured.
    pub unlisted: u64,
    /// From hosts whose links are not up yet.
    pub early: u64,
    /// Compressed, which is not supported.
    pub compressed: u64,
    /// For another node.
    pub misdirected: u64,
    /// Pongs to pings that were not sent.
    pub forged_pongs: u64,
}

/// The state of a link.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LinkStatus {
    /// The host.
    pub host: NodeId,
    /// The link.
    pub link: u8,
    /// The link's remote address.
    pub remote: SocketAddr,
    /// Whether the other end answers in time.
    pub connected: bool,
    /// Whether messages to the host use it, alone, together with others, or in turn. [LK-10.2]
    pub in_use: bool,
    /// The largest payload that is known to arrive.
    pub mtu: u32,
    /// How often the link came up.
    pub ups: u32,
    /// How often the link went down.
    pub downs: u32,
}

/// The settings of a link layer.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The configuration: nodes, links, timers, mode.
    pub config: Config,
    /// Encryption of packets; `None`: packets are sent and accepted unencrypted.
    pub protection: Option<Guard>,
    /// The MTU of each link's interface; 65535 if it is not known.
    pub interface_mtu: BTreeMap<u8, u32>,
    /// The seed for salts, the boot id and challenges. It must not be used twice with the same key.
    pub seed: [u8; 32],
}

/// The link layer of one node.
///
/// Clones are for simulations and model checkers. Never run two on a real network: they would use the same nonces.
#[derive(Clone)]
pub struct Knet {
    me: NodeId,
    mode: LinkMode,
    slots: Slots,
    rekeying: Option<Rekeying>,
    /// Until when keys are accepted that were expected and have not come into use.
    expected_until: Option<Duration>,
    /// Names of keys that others have announced before this node loaded any, and when.
    announced_early: BTreeMap<NodeId, (u32, Duration)>,
    /// This node's addresses, by the number of their socket.
    sockets: BTreeMap<u8, SocketAddr>,
    /// Whether paths of an earlier configuration stay until the new ones work.
    hands_over: bool,
    hosts: Hosts,
    /// Ports of hosts that do not use the link's port.
    ports: BTreeMap<(NodeId, u8), u16>,
    /// Largest packet that the interface of each link takes, where it is known.
    interface_mtu: BTreeMap<u8, u32>,
    sequence: u16,
    random: Cloneable<ChaCha12Rng>,
    replay: ReplayFilter,
    clocks: Clocks,
    vm_event: Option<VmEvent>,
    data_mtu: u32,
    manual_mtu: u32,
    search_interval: Duration,
    detects_black_holes: bool,
    /// See [`Knet::use_all_links_until`].
    all_links_until: Duration,
    block_unlisted: bool,
    /// Whether hosts may be at other ports than listed.
    follows: bool,
    /// When an unlisted sender was last pinged.
    unlisted_pinged: Duration,
    /// `None` unless introductions are exchanged.
    directory: Option<Box<contacts::Directory>>,
    token_timeout: Duration,
    refusals: Refusals,
    /// Where this host accepts liveness connections, by link.
    offered: BTreeMap<u8, u16>,
    /// The token's visits, while hosts are watched closely.
    visits: Option<Visits>,
    block: block::Block,
    outputs: VecDeque<Output>,
}

/// Shows neither keys nor random values.
impl std::fmt::Debug for Knet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Knet")
            .field("me", &self.me)
            .field("mode", &self.mode)
            .field("links", &self.links().collect::<Vec<_>>())
            .field("refusals", &self.refusals)
            .finish_non_exhaustive()
    }
}

impl Knet {
    /// A link layer with all links down; the first pings are due at once.
    pub fn new(settings: Settings, now: Duration) -> Self {
        Self::with_ports(settings, BTreeMap::new(), now)
    }

    /// A link layer with custom ports, by host and link. Several members on one machine need that.
    pub fn with_ports(settings: Settings, ports: BTreeMap<(NodeId, u8), u16>, now: Duration) -> Self {
        let Settings { config, protection, interface_mtu, seed } = settings;
        let slots = Slots::new(protection);
        let mut random = ChaCha12Rng::from_seed(seed);
        let mut links = Knet {
            me: NodeId(config.local_node().id),
            mode: config.totem.link_mode,
            data_mtu: slots.overhead().minimum(),
            slots,
            rekeying: None,
            expected_until: None,
            announced_early: BTreeMap::new(),
            sockets: BTreeMap::new(),
            hands_over: false,
            hosts: Hosts::default(),
            ports,
            interface_mtu,
            sequence: 0,
            replay: ReplayFilter::new(random.next_u64()),
            clocks: Clocks::default(),
            vm_event: None,
            random: Cloneable(random),
            manual_mtu: config.totem.knet.mtu,
            search_interval: Duration::from_secs(config.totem.knet.pmtud_interval.into()),
            block_unlisted: config.totem.block_unlisted_ips,
            follows: false,
            detects_black_holes: false,
            all_links_until: Duration::ZERO,
            unlisted_pinged: Duration::ZERO,
            directory: None,
            token_timeout: config.totem.timers.token,
            refusals: Refusals::default(),
            offered: BTreeMap::new(),
            visits: None,
            block: block::Block::default(),
            outputs: VecDeque::new(),
        };
        links.list_hosts(now, &config);
        links
    }

    /// Sets ports of hosts that do not use the link's port. They count from the next [`reconfigure`](Self::reconfigure)
    /// on.
    pub fn set_ports(&mut self, ports: BTreeMap<(NodeId, u8), u16>) {
        self.ports = ports;
    }

    /// Takes over a configuration that was read again: hosts and their addresses, mode, timers and priorities. If links
    /// of this node itself change, the driver has to follow with its [`sockets`](Self::sockets).
    pub fn reconfigure(&mut self, now: Duration, config: &Config) {
        self.mode = config.totem.link_mode;
        self.token_timeout = config.totem.timers.token;
        self.block_unlisted = config.totem.block_unlisted_ips;
        self.search_interval = Duration::from_secs(config.totem.knet.pmtud_interval.into());
        let resized = std::mem::replace(&mut self.manual_mtu, config.totem.knet.mtu) != self.manual_mtu;
        for path in self.hosts.values_mut().flat_map(|host| host.paths.values_mut()) {
            path.search_at = if resized { now } else { path.search_at.min(now + self.search_interval) };
        }
        self.list_hosts(now, config);
        self.set_links(config);
        for new in self.links().filter(|link| link.ups == 0).collect::<Vec<_>>() {
            self.query_path(now, new.host, new.link);
        }
    }

    fn log(&mut self, level: Level, text: impl Into<String>) {
        self.outputs.push_back(Output::Log(LogLine::new(level, "KNET", text)));
    }

    /// Timers and priorities of a configuration that was read again.
    pub fn set_links(&mut self, config: &Config) {
        for settings in &config.links {
            for path in self.hosts.values_mut().filter_map(|h| h.paths.get_mut(&settings.number)) {
                path.beats.set_timers(Timers::of(settings));
                path.priority = settings.priority.max(1);
            }
        }
        let ids = self.hosts.ids().to_vec();
        ids.into_iter().for_each(|id| self.recompute(id));
    }

    /// All links to all hosts.
    pub fn links(&self) -> impl Iterator<Item = LinkStatus> {
        self.hosts.iter().flat_map(move |(id, host)| {
            host.listed().map(move |(link, path)| LinkStatus {
                host: *id,
                link: *link,
                remote: path.remote,
                connected: path.beats.connected,
                in_use: if self.mode == LinkMode::Passive { host.chosen == Some(*link) } else { path.usable() },
                mtu: path.mtu,
                ups: path.beats.ups,
                downs: path.beats.downs,
            })
        })
    }

    /// Whether messages reach a host.
    pub fn is_reachable(&self, host: NodeId) -> bool {
        self.hosts.get(&host).is_some_and(|h| h.reachable)
    }

    /// Numbers of rejected packets.
    pub fn refusals(&self) -> Refusals {
        self.refusals
    }

    /// Payload bytes of a fragment.
    pub fn data_mtu(&self) -> u32 {
        self.data_mtu
    }
}

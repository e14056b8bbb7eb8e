//! The configuration of a member.

use crate::config::Timers;
use crate::quorum::{Options, Quorum};
use crate::ring::{self, ConfigError};
use crate::wire::NodeId;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use std::collections::BTreeSet;

/// The number of a link, counting from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct LinkIx(pub u8);

/// How messages travel. [TM-6]
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Transport {
    /// One datagram per node.
    Udpu,
    /// One datagram to a multicast group or broadcast address.
    Udp {
        /// The group, or the broadcast address, with its port.
        group: SocketAddr,
    },
}

/// A node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Peer {
    /// The node's id.
    pub node: NodeId,
    /// The addresses at which it receives tokens, by link.
    pub addresses: Vec<SocketAddr>,
}

impl Peer {
    pub(super) fn has_address(&self, ip: IpAddr) -> bool {
        self.addresses.iter().any(|a| a.ip() == ip)
    }
}

/// How a member decides whether its partition may act.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Voting {
    /// A partition needs more than half of the [`peers`](Config::peers).
    #[default]
    Majority,
    /// This decides. Peers that it does not name have no vote.
    Quorum(Quorum),
    /// Corosync's `votequorum` decides, with its devices, and with options that can give two partitions quorum.
    Corosync(Options),
    /// Every partition may act.
    Off,
}

/// The configuration of a member.
#[derive(Clone, PartialEq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Config {
    /// Timers and bounds of the ring; its list of nodes is taken from `peers`.
    pub ring: ring::Config,
    /// How messages travel.
    pub transport: Transport,
    /// All nodes, this one included, in the order of the node list.
    pub peers: Vec<Peer>,
    /// Whether to refuse datagrams from other addresses (`block_unlisted_ips`).
    pub block_unlisted: bool,
    /// Which partitions may act.
    pub quorum: Voting,
    /// `totem.config_version`.
    pub version: Option<u64>,
}

impl Config {
    /// A ring of these nodes, each with the address at which it receives: default timers, one datagram per node, and
    /// [quorum](super::Output::Quorum) only for a majority. All members take the same list.
    /// [`Member::new`](super::Member::new) checks it.
    pub fn new(nodes: impl IntoIterator<Item = (NodeId, SocketAddr)>) -> Self {
        let peers: Vec<Peer> =
            nodes.into_iter().map(|(node, address)| Peer { node, addresses: vec![address] }).collect();
        Self {
            ring: ring::Config::derive(Timers::with(&[], peers.len())),
            transport: Transport::Udpu,
            peers,
            block_unlisted: true,
            quorum: Voting::Majority,
            version: None,
        }
    }

    /// Only a partition with more than half of the listed nodes has [quorum](super::Output::Quorum). That is the
    /// default of [`new`](Self::new).
    #[must_use]
    pub fn majority(self) -> Self {
        Self { quorum: Voting::Majority, ..self }
    }

    /// A partition has quorum if `quorum` says so: for unequal votes, or a tie breaker.
    #[must_use]
    pub fn quorum(self, quorum: Quorum) -> Self {
        Self { quorum: Voting::Quorum(quorum), ..self }
    }

    /// Every partition may act, so several can at once.
    #[must_use]
    pub fn without_quorum(self) -> Self {
        Self { quorum: Voting::Off, ..self }
    }

    /// A configuration for tests and simulations: as [`new`](Self::new), with invented addresses 10.0.x.x.
    pub fn for_nodes(nodes: &[NodeId]) -> Self {
        Self::new(nodes.iter().map(|&node| {
            let [_, b, c, d] = node.0.to_be_bytes();
            (node, SocketAddr::from((Ipv4Addr::new(10, b, c, d), 5405)))
        }))
    }

    /// Checks that `own` can form a ring with this list. With `plain` datagrams the addresses count, too; links have
    /// ports of their own.
    pub(super) fn check_nodes(&self, own: NodeId, plain: bool) -> Result<(), ConfigError> {
        let (mut ids, mut addresses) = (BTreeSet::new(), BTreeSet::new());
        for peer in &self.peers {
            if !ids.insert(peer.node) {
                return Err(ConfigError::ListedTwice(peer.node));
            }
            if let Some(address) = peer.addresses.first().filter(|address| plain && !addresses.insert(**address)) {
                return Err(ConfigError::SharedAddress(*address));
            }
        }
        if own == NodeId(0) || ids.contains(&NodeId(0)) {
            return Err(ConfigError::ReservedId);
        }
        let open = self.transport != Transport::Udpu && self.listed().is_empty();
        if open || ids.contains(&own) { Ok(()) } else { Err(ConfigError::NotListed(own)) }
    }

    /// The nodes that may be members. If there are none, because the file names only a multicast group, every node that
    /// sends to the group may.
    pub(super) fn listed(&self) -> Vec<NodeId> {
        match self.transport {
            Transport::Udp { .. } if self.peers.len() <= 1 => Vec::new(),
            _ => self.peers.iter().map(|peer| peer.node).collect(),
        }
    }

    /// The `Quorum` that decides; `None` for Corosync's rules, and without voting.
    pub(super) fn rule(&self) -> Result<Option<Quorum>, ConfigError> {
        let listed = BTreeSet::from_iter(self.listed());
        let quorum = match &self.quorum {
            Voting::Corosync(_) | Voting::Off => return Ok(None),
            _ if listed.is_empty() => return Err(ConfigError::NoNodeList),
            Voting::Majority => Quorum::new(listed.iter().copied()),
            Voting::Quorum(quorum) => quorum.clone(),
        };
        let unlisted = quorum.nodes().find(|node| !listed.contains(node));
        unlisted.map_or(Ok(Some(quorum)), |node| Err(ConfigError::UnlistedVoter(node)))
    }

    /// Takes the values of a `corosync.conf`. Further links, and encryption, are settings of the link layer.
    ///
    /// With `quorum`, [Corosync's rules](Voting::Corosync) decide. Without it, a partition needs more than half of the
    /// votes in the file's node list, and the section `quorum` is not read.
    pub fn of(config: &crate::config::Config, quorum: Option<Options>) -> Self {
        use crate::config::Transport as Configured;
        let first = config.links.first();
        let (number, port) = first.map_or((0, 5405), |l| (l.number, l.port));
        let group = first.and_then(|l| match l.broadcast {
            true => Some(IpAddr::from(Ipv4Addr::BROADCAST)),
            false => l.multicast,
        });
        let transport = match (config.totem.transport, group) {
            (Configured::Udp, Some(group)) => Transport::Udp { group: SocketAddr::new(group, port) },
            _ => Transport::Udpu,
        };
        let peers = config
            .nodes
            .iter()
            .map(|node| Peer {
                node: NodeId(node.id),
                addresses: node.addresses.get(&number).map(|ip| SocketAddr::new(*ip, port)).into_iter().collect(),
            })
            .collect();
        // Values that an administrator has set are not changed.
        let set = ["totem.window_size", "totem.max_messages"].iter().any(|key| config.map.get_u32(key).is_some());
        let mut ring = ring::Config::of(&config.totem);
        let copies = if transport == Transport::Udpu { config.nodes.len().saturating_sub(1) } else { 1 };
        ring.flow_multiplier = match set {
            true => 1,
            false => ring::Config::flow_multiplier(ring.timers.window_size, ring.net_mtu, copies),
        };
        let listed = || config.nodes.iter().fold(Quorum::new([]), |all, node| all.votes(NodeId(node.id), node.votes));
        let quorum = quorum.map_or_else(|| Voting::Quorum(listed()), Voting::Corosync);
        Self {
            ring,
            // The option only applies to udpu [TM-6.3].
            block_unlisted: transport == Transport::Udpu && config.totem.block_unlisted_ips,
            transport,
            peers,
            quorum,
            version: config.map.get_u64("totem.config_version"),
        }
    }
}

/// The identity of a member, and its state from before its start.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Identity {
    /// The local node id.
    pub node: NodeId,
    /// The ring sequence last made durable, 0 if none.
    pub ring_sequence: u64,
    /// The highest number of expected votes last made durable, 0 if none.
    pub tracked_votes: u32,
    /// Seed of everything random. Without a stored ring sequence, a new seed at each start keeps ring ids apart.
    pub seed: u64,
    /// Process id under which this member appears in its groups.
    pub process_id: u32,
}

impl Identity {
    /// A node without stored state.
    pub fn new(node: NodeId, seed: u64) -> Self {
        Self { node, ring_sequence: 0, tracked_votes: 0, seed, process_id: 1 }
    }
}

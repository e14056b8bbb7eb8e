//! The configuration of a node.

pub(crate) mod builder;
mod incarnation;
pub(crate) mod node_names;

use crate::wire::{self, PACEMAKERS};
use harness_ownership::leases::Votes;
use policy_core::coordinator::controller::{self, FEATURE_SET, FeatureSet};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::Duration;
use totem_core::config::{Config, Host, Mode, Transport};
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Identity, Member, NodeList};
use totem_core::quorum;
use totem_core::wire::NodeId;

/// The configuration of a node, read and checked.
#[derive(Clone)]
pub struct NodeConfig {
    /// The node's id.
    pub id: u32,
    /// The node's name.
    pub name: String,
    /// Name of the cluster.
    pub cluster_name: String,
    /// `corosync.conf`, read.
    pub totem: totem_core::config::Config,
    /// Time since 1970 at the driver's origin of time.
    pub epoch: Duration,
    /// Seed of its random numbers: delays and ids. It may stay the same: each start mixes its incarnation in.
    pub seed: u64,
    /// Incarnation number. Left at 1, it is derived from the stored data; otherwise it must grow with each start.
    #[doc(alias = "incarnation")]
    pub life: u32,
    /// The CIB to begin with if there is none on disk.
    pub initial_cib: Option<String>,
    /// The feature set to announce.
    pub feature_set: FeatureSet,
    /// Whether the node is in standby (`true`) or online (`false`) from its first join on; `None` leaves that as it was
    /// ([CT-4.4]).
    pub start_state: Option<bool>,
    /// Redundant or protected links for the ring; `None`: plain datagrams.
    pub links: Option<Settings>,
    /// Ports by node and link, for nodes that do not use the link's own port, such as several nodes on one machine.
    pub ports: BTreeMap<(NodeId, u8), u16>,
    /// Receive buffer size of the driver in bytes, if it is limited.
    pub receive_buffer_size: Option<usize>,
    /// The driver feeds a watchdog that resets this machine after this time without feeding. It compares the clock
    /// with [`crate::Node::feed_until`] before each feeding.
    pub watchdog: Option<Duration>,
    /// For how long another program, such as sbd, goes on feeding that watchdog when the driver hangs.
    pub watchdog_delay: Duration,
    /// The process id that the node shows in process groups.
    pub process_id: u32,
    /// The release of its program, as [`upgrade`](crate::upgrade) shows it.
    pub release: String,
    /// Features of the program that embeds the engine: [`Status::lacks`](crate::upgrade::Status::lacks) tells which
    /// nodes do not have one yet.
    pub features: Vec<String>,
    /// Supported message formats. Only tests change this, to emulate Pacemaker with `0..=0`: it uses only its own
    /// protocol and process groups.
    pub formats: RangeInclusive<u32>,
    /// Reports every message and change of the ring as [`crate::Event::Order`].
    pub observed: bool,
}

/// A summary: the configuration can hold keys and passwords.
impl std::fmt::Debug for NodeConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeConfig")
            .field("id", &self.id)
            .field("name", &self.name)
            .field("cluster_name", &self.cluster_name)
            .field("members", &self.names())
            .finish_non_exhaustive()
    }
}

/// What to do on a node that has another cluster's state directory.
pub(crate) const REMEDY: &str =
    "move the state directory away and start the node again: it then takes the configuration from the other members";

/// Why a node cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// `corosync.conf` is wrong.
    #[error("corosync.conf: {0}")]
    Corosync(String),
    /// Datagrams would be plain, although the configuration does not say so.
    #[error(
        "this node would neither encrypt nor authenticate its datagrams: use NodeConfig::builder with .secret(...), \
         or choose plain datagrams with `crypto_cipher: none` in corosync.conf"
    )]
    Unprotected,
    /// The configuration for a new cluster cannot be used.
    #[error("initial_cib: {0}")]
    InitialCib(String),
    /// The cluster was upgraded to a message format that this release does not speak.
    #[error(
        "the cluster was upgraded to message format {confirmed}, but this release supports at most {newest}: install \
         the release of the other nodes"
    )]
    TooOld {
        /// The format that the state directory names.
        confirmed: u32,
        /// The newest one of this release.
        newest: u32,
    },
    /// The state directory was written under another `cluster_name`.
    #[error(
        "the state directory belongs to cluster '{stored}', but corosync.conf is of cluster '{configured}'. \
         If the cluster was renamed, delete the last line of cib.xml in that directory. Otherwise {}",
        REMEDY
    )]
    #[non_exhaustive]
    OtherCluster {
        /// The name in the state directory.
        stored: String,
        /// The name in `corosync.conf`.
        configured: String,
    },
    /// The stored data has a key that this release does not write.
    #[error("the stored data has the unknown key '{0}': pass only the keys that the node has stored, unchanged")]
    UnknownKey(String),
    /// The value of this key is damaged, or in the format of a later release.
    #[error("the stored value of '{0}' is damaged, or was written by a later release")]
    UnreadableValue(String),
    /// A file of the state directory is damaged, and the node is not safe without its number.
    #[error("{file} in the state directory is damaged: check the disk, and copy that file from another node")]
    #[non_exhaustive]
    DamagedNumber {
        /// The file's name.
        file: String,
    },
}

impl NodeConfig {
    /// Finds this host, which has this name and these addresses, in the text of a `corosync.conf`.
    /// Without such a file, use [`NodeConfig::builder`].
    ///
    /// # Errors
    /// The text is not a valid `corosync.conf`, or this host is not in it.
    pub fn new(name: &str, addresses: &[IpAddr], corosync: &str, epoch: Duration) -> Result<Self, NodeError> {
        let host = Host::new(name, addresses.iter().copied());
        let totem = Config::read(corosync, Mode::Legacy, &host).map_err(|e| NodeError::Corosync(e.to_string()))?;
        Ok(NodeConfig::of(totem, name, epoch))
    }

    /// The local node of a configuration that was already read; `name` is used if the configuration has none for it.
    pub fn of(totem: Config, name: &str, epoch: Duration) -> Self {
        let local = totem.local_node();
        let (id, listed) = (local.id, crate::config::node_names::listed(&totem, local));
        NodeConfig {
            id,
            name: listed.unwrap_or_else(|| name.to_owned()),
            cluster_name: totem.totem.cluster_name.clone().unwrap_or_else(|| "cluster".to_owned()),
            totem,
            epoch,
            seed: u64::from(id),
            life: 1,
            initial_cib: None,
            feature_set: FEATURE_SET.parse().expect("infallible"),
            start_state: None,
            links: None,
            ports: BTreeMap::new(),
            receive_buffer_size: None,
            watchdog: None,
            watchdog_delay: Duration::ZERO,
            process_id: 1,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            features: Vec::new(),
            formats: wire::OLDEST..=wire::NEWEST,
            observed: false,
        }
    }

    /// Checks that datagrams are protected, stay on loopback, or are plain by choice.
    pub(crate) fn check_protection(&self) -> Result<(), NodeError> {
        let is_plain = self.links.as_ref().is_none_or(|links| links.protection.is_none());
        let needs_key = self.totem.totem.is_protected() || self.totem.is_unencrypted_by_default();
        if is_plain && needs_key { Err(NodeError::Unprotected) } else { Ok(()) }
    }

    /// Checks that the CIB can hold the names of all nodes.
    pub(crate) fn check_names(&self) -> Result<(), NodeError> {
        let check = |(id, name): (u32, String)| cib_core::xml::check_text(&format!("the name of node {id}"), &name);
        self.names().into_iter().try_for_each(check).map_err(|error| NodeError::Corosync(error.to_string()))
    }

    /// The ring member of this node, which continues from the two numbers that it has stored.
    pub(crate) fn member(&self, ring_sequence: u64, tracked_votes: u32, now: Duration) -> Result<Member, NodeError> {
        let invalid = |e: &dyn std::fmt::Display| NodeError::Corosync(e.to_string());
        let quorum = self.quorum(tracked_votes)?.map_or(member::Voting::Off, member::Voting::Corosync);
        let identity = Identity {
            ring_sequence,
            tracked_votes,
            process_id: self.process_id,
            ..Identity::new(NodeId(self.id), self.seed)
        };
        let mut config = member::Config { quorum, ..member::Config::of(&self.totem, None) };
        if let Some(buffer_size) = self.receive_buffer_size {
            config.ring = config.ring.fit_receive_buffer(buffer_size);
        }
        let mut member = match self.links.clone() {
            None => Member::new(config, identity, now),
            Some(links) => Member::over_links(config, identity, Knet::with_ports(links, self.ports.clone(), now), now),
        }
        .map_err(|e| invalid(&e))?;
        member.rely_on_storage();
        member.with_votes(quorum::VoteQuorum::require_agreement);
        member.accelerate(self.totem.accelerated_window());
        member.introduce(NodeList::of(&self.totem, &self.ports));
        let mut detectors = member::FailureDetectors::default();
        detectors.ignore_paths = self.emulates_pacemaker();
        member.set_failure_detectors(detectors);
        Ok(member)
    }

    /// Whether this node stands for Pacemaker in a simulation.
    pub(crate) fn emulates_pacemaker(&self) -> bool {
        *self.formats.end() == PACEMAKERS
    }

    /// The options of votequorum that are in effect.
    pub(crate) fn quorum_options(&self) -> Option<quorum::Options> {
        self.quorum(0).ok()?
    }

    /// The same, or why they are refused.
    fn quorum(&self, tracked: u32) -> Result<Option<quorum::Options>, NodeError> {
        if self.totem.quorum.provider.as_deref() != Some("corosync_votequorum") {
            return Ok(None);
        }
        let roster = quorum::Roster::of(&self.totem);
        quorum::Options::at_start(&self.totem.quorum, roster, tracked, &mut Vec::new())
            .map(Some)
            .map_err(|refusal| NodeError::Corosync(refusal.to_string()))
    }

    /// Ids and names of all listed members. One that has no name yet is named after its id.
    pub(crate) fn names(&self) -> BTreeMap<u32, String> {
        let name = |n: &totem_core::config::Node| match crate::config::node_names::listed(&self.totem, n) {
            Some(name) => name,
            None if n.id == self.id => self.name.clone(),
            None => format!("node{}", n.id),
        };
        self.totem.nodes.iter().map(|n| (n.id, name(n))).collect()
    }

    /// All nodes that the cluster can have; empty if every node that joins a multicast group is a member.
    pub(crate) fn whole_cluster(&self) -> Vec<u32> {
        let open = self.totem.totem.transport == Transport::Udp && self.totem.nodes.len() <= 1;
        if open { Vec::new() } else { self.totem.nodes.iter().map(|node| node.id).collect() }
    }

    /// The number of nodes in the cluster, if every quorum is more than half of them.
    pub(crate) fn voters(&self) -> Option<usize> {
        let quorum = &self.totem.quorum;
        let fewer = quorum.two_node || quorum.auto_tie_breaker || quorum.last_man_standing || quorum.allow_downscale;
        let nodes = self.whole_cluster().len();
        let equal = self.totem.nodes.iter().all(|node| node.votes == 1);
        let expected = quorum.expected_votes == 0 || quorum.expected_votes as usize == nodes;
        (nodes > 0 && equal && expected && !fewer && quorum.device.is_none()).then_some(nodes)
    }

    /// The configured votes.
    pub(crate) fn votes(&self) -> Votes {
        let Config { nodes, quorum, .. } = &self.totem;
        let default = u32::try_from(nodes.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let device = quorum.device.as_ref().map_or(0, |device| device.votes.unwrap_or(default));
        Votes {
            nodes: nodes.iter().map(|node| (node.id, node.votes)).collect(),
            device,
            expected: quorum.expected_votes,
        }
    }

    /// Whether every possible quorum contains one of these nodes.
    pub(crate) fn are_in_every_quorum(&self, nodes: &BTreeSet<u32>) -> bool {
        let (votes, quorum) = (self.votes(), &self.totem.quorum);
        let all = votes.nodes.values().chain([&votes.device]).copied().map(u64::from).sum();
        let half_suffices =
            quorum.two_node || quorum.auto_tie_breaker || quorum.last_man_standing || quorum.allow_downscale;
        let needs_majority = !half_suffices && [0, all].contains(&votes.expected.into());
        votes.are_in_every_quorum(nodes) || (needs_majority && 2 * votes.of(nodes) >= all)
    }

    /// The identity of its controller.
    pub(crate) fn identity(&self) -> controller::Identity {
        controller::Identity {
            epoch: self.epoch,
            feature_set: self.feature_set.clone(),
            uuid: self.uuid(),
            cluster_name: Some(self.cluster_name.clone()),
            start_state: self.start_state,
            watchdog: self.watchdog.is_some(),
            ..controller::Identity::new(self.id, &self.name)
        }
    }

    /// An id for this process that is unique in the cluster.
    pub(crate) fn uuid(&self) -> String {
        let s = self.seed;
        format!(
            "{:08x}-{:04x}-4{:03x}-8{:03x}-{:012x}",
            self.id,
            s & 0xffff,
            (s >> 16) & 0xfff,
            (s >> 28) & 0xfff,
            s >> 16 & 0xffff_ffff_ffff
        )
    }
}

//! Requests, answers and events of format 1, as the lines of the control socket hold them.

use serde::{Deserialize, Serialize};

use crate::cluster;

/// The name of a key store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MapName {
    /// Configuration and run-time keys.
    #[default]
    Icmap,
    /// Counters.
    Stats,
}

/// A value with the name of its type; bytes are written as hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypedValue {
    /// `u32`, `str`, and so on.
    #[serde(rename = "type")]
    pub kind: String,
    /// The value as tools print it.
    pub value: String,
}

/// A request of format 1, which every release answers.
///
/// This is the frozen part of [`Question`](super::Question), and a ring member without a node answers it, too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// Votes and membership.
    Quorum,
    /// Change the expected votes.
    SetExpected {
        /// The votes.
        votes: u32,
    },
    /// Change the votes of a node.
    SetVotes {
        /// The node; 0 is the asked one.
        node: u32,
        /// The votes.
        votes: u32,
    },
    /// Remove the quorum device from the asked node.
    UnregisterDevice,
    /// Process groups.
    Groups,
    /// Links and their states.
    Links,
    /// Addresses of a node.
    Addresses {
        /// The node.
        node: u32,
    },
    /// All nodes read their configuration again.
    Reload,
    /// Log files are closed and opened.
    ReopenLogs,
    /// Ends a node.
    Kill {
        /// The node.
        node: u32,
    },
    /// Stops the asked node.
    Shutdown {
        /// Whatever its clients say.
        force: bool,
    },
    /// Keys by name.
    Get {
        /// The store.
        map: MapName,
        /// The keys.
        keys: Vec<String>,
    },
    /// Keys by prefix; an empty list means all.
    List {
        /// The store.
        map: MapName,
        /// The prefixes.
        prefixes: Vec<String>,
    },
    /// Writes a key.
    Set {
        /// The key.
        key: String,
        /// The value.
        value: TypedValue,
    },
    /// Deletes a key.
    Delete {
        /// The key.
        key: String,
    },
    /// Resets counters.
    ClearStats {
        /// `knet`, `ipc`, `totem`, `schedmiss` or `all`.
        what: String,
    },
    /// Send every event from now on.
    Watch,
    /// A request about the cluster above the ring, for whole nodes.
    Cluster(cluster::Request),
}

/// A node in the table of votes and members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumRow {
    /// Node id.
    pub node: u32,
    /// The node's votes.
    pub votes: u32,
    /// The node's name in the node list.
    pub name: Option<String>,
    /// The node's addresses, in the order of links.
    pub addresses: Vec<String>,
    /// A device is registered there.
    pub registered: bool,
    /// The device polled in time.
    pub alive: bool,
    /// The device votes for it.
    pub casts: bool,
    /// The device's vote claims the partition.
    pub master_wins: bool,
}

/// The state of votequorum on the asked node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteReport {
    /// Own expected votes.
    pub expected: u32,
    /// Highest expected votes.
    pub highest: u32,
    /// Total votes.
    pub total: u32,
    /// Threshold.
    pub quorum: u32,
    /// Flags as the tools name them, in their order.
    pub flags: Vec<String>,
    /// Name of the device where it is registered here.
    pub device: Option<String>,
    /// The device's votes.
    pub device_votes: u32,
    /// Whether the device votes for the asked node.
    pub device_casts: bool,
}

/// Votes and membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumReport {
    /// The provider, if there is one.
    pub provider: Option<String>,
    /// Node id of the asked node.
    pub node: u32,
    /// Ring id as tools print it.
    pub ring: String,
    /// Whether the partition may act.
    pub quorate: bool,
    /// Members, in the order of the view.
    pub members: Vec<QuorumRow>,
    /// The vote quorum service, if it is the provider.
    pub votes: Option<VoteReport>,
}

/// One process in a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRow {
    /// Name of the group in hexadecimal digits: it may hold any byte.
    pub group: String,
    /// Process id.
    pub pid: u32,
    /// Node id.
    pub node: u32,
    /// Addresses of the node.
    pub addresses: Vec<String>,
}

/// One link to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkRow {
    /// Link number.
    pub link: u8,
    /// Set up by the administrator.
    pub enabled: bool,
    /// Judged alive.
    pub connected: bool,
    /// Largest payload.
    pub mtu: u32,
    /// Own address.
    pub from: String,
    /// Address of the node; empty if the transport has none.
    pub to: String,
}

/// One node as the links see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRow {
    /// Node id.
    pub node: u32,
    /// Whether messages reach it.
    pub reachable: bool,
    /// The node's links.
    pub links: Vec<LinkRow>,
}

/// Links and their states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkReport {
    /// Node id of the asked node.
    pub node: u32,
    /// `udpu`, `udp` or `knet`.
    pub transport: String,
    /// All configured nodes, ascending.
    pub nodes: Vec<NodeRow>,
    /// Own links by number, with the word that tools print after the number (`udp` for knet, otherwise nothing).
    pub links: Vec<(u8, String)>,
}

/// An event for tools that watch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// A key was written.
    Key {
        /// The key.
        key: String,
        /// The value before.
        old: Option<TypedValue>,
        /// The value after; absent if the key was deleted.
        new: Option<TypedValue>,
    },
    /// A link came up or went down.
    Link {
        /// The node at its other end.
        node: u32,
        /// The link number.
        link: u8,
        /// Whether the link came up.
        connected: bool,
    },
    /// A quorum notification.
    Quorum {
        /// Whether the partition may act.
        quorate: bool,
    },
}

/// An answer of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Done.
    Ok,
    /// Refused, with the error number that Corosync gives.
    Error(u8),
    /// Votes and membership.
    Quorum(QuorumReport),
    /// Processes in the order in which tools list them.
    Groups(Vec<GroupRow>),
    /// Links.
    Links(LinkReport),
    /// Addresses.
    Addresses(Vec<String>),
    /// Keys with values, in order.
    Keys(Vec<(String, TypedValue)>),
    /// An event, for a tool that watches.
    Event(Event),
    /// The answer to [`Request::Cluster`].
    Cluster(cluster::Answer),
}

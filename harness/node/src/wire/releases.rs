//! The messages with which members agree on a format.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of Pacemaker's protocol among the message formats.
pub(crate) const PACEMAKERS: u32 = 0;

/// The sender's release. Every member sends it to the group whenever a node joins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Introduction {
    /// The incarnation of the sender.
    pub(crate) incarnation: u32,
    /// The sender's release.
    pub(crate) release: String,
    /// The oldest format that it speaks.
    pub(crate) oldest: u32,
    /// The newest format that it speaks.
    pub(crate) newest: u32,
    /// The format that the cluster was confirmed for, as far as the sender knows.
    pub(crate) confirmed: u32,
    /// Features of the program that embeds the engine on the sender.
    pub(crate) features: Vec<String>,
    /// Whether it supports what large clusters send: batched requests, probes that are sent ahead, and compressed
    /// messages. This is the second field of the body.
    #[serde(skip)]
    pub(crate) reads_bulk: bool,
    /// Whether it knows concurrent transitions. This is the third field.
    #[serde(skip)]
    pub(crate) concurrent_transitions: bool,
    /// Whether it keeps an ownership record. This is the fourth field.
    #[serde(skip)]
    pub(crate) ownership: bool,
    /// Whether it announces migrations, stores leases, and probes at the end of maintenance. This is the fifth field.
    #[serde(skip)]
    pub(crate) inventory: bool,
    /// The sender's last quorums. This is the sixth field.
    #[serde(skip)]
    pub(crate) quorums: Quorums,
}

/// With whom a node has had quorum ([OW-5.4]).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Quorums {
    /// For each other node, the sequence of a ring with it, since which there has been no quorum without it.
    pub(crate) together_since: BTreeMap<u32, u64>,
    /// The process that has stored this for the present one, or 0.
    pub(crate) earlier_incarnation: u32,
}

impl Introduction {
    /// Whether the sender runs release 0.6.0 or a later one. Those send all four flags, and 0.6.0 waits for each.
    pub(crate) fn is_supported(&self) -> bool {
        self.inventory
    }
}

/// An administrator has confirmed the upgrade: the cluster gives up older formats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Confirmation {
    /// The format that is confirmed.
    pub(crate) format: u32,
    /// Nodes that are gone permanently and need not be upgraded.
    pub(crate) without: Vec<String>,
}

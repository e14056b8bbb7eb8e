//! What members of a fleet tell each other before they have a link. [LK-25.3]

use crate::wire::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// What a member says about itself to any process that has the key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Introduction {
    /// Its name.
    pub name: String,
    /// Where it listens, in the order of its links.
    pub addresses: Vec<SocketAddr>,
    /// The members of its configuration, including those whose addresses it does not know.
    pub members: BTreeSet<NodeId>,
    /// The voters of its state; none if it has no state.
    pub voters: BTreeSet<NodeId>,
    /// Whether that state waits for all voters to join once.
    pub is_provisional: bool,
    /// Whether it asks members that do not list it to admit it.
    pub is_joining: bool,
    /// Where it runs, such as its Kubernetes namespace; empty if that is unknown. Processes of different namespaces
    /// have no link.
    pub namespace: String,
    /// The identity of the cluster that its state belongs to; empty if there is none.
    pub cluster: String,
}

/// The processes that a member has heard, listed or not.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Contacts {
    /// The last introduction of each. No two have an address in common.
    pub introductions: BTreeMap<NodeId, Introduction>,
    /// Those whose introduction is recent, or that still answer pings at its address.
    pub verified: BTreeSet<NodeId>,
    /// The listed hosts that answer pings.
    pub answering: BTreeSet<NodeId>,
    /// An unlisted sender that lists this member and does not introduce itself.
    pub anonymous: Option<SocketAddr>,
}

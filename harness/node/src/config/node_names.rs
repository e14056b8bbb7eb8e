//! Which nodes `corosync.conf` names. Names are optional there, and a file with a multicast group does not even list
//! the nodes.

use crate::NodeConfig;
use std::net::IpAddr;
use totem_core::config::{Config, Node};

/// The name of a node in a node list: its `name`, or its first address if that is a host name.
pub(crate) fn listed(totem: &Config, node: &Node) -> Option<String> {
    let address = || totem.map.get_str(&format!("nodelist.node.{}.ring0_addr", node.position));
    let host = || address().filter(|text| text.parse::<IpAddr>().is_err()).map(str::to_owned);
    node.name.clone().or_else(host)
}

impl NodeConfig {
    /// Whether a CIB has a cluster node that the node list does not.
    pub(crate) fn lacks_member_of(&self, cib: &cib_core::xml::Document) -> bool {
        let entries = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
        let mut ids = entries.filter_map(|entry| cib.id(entry)?.parse().ok());
        !self.totem.nodes.is_empty() && ids.any(|id| self.totem.node(id).is_none())
    }

    pub(crate) fn names_node(&self, id: u32) -> bool {
        self.totem.node(id).is_some_and(|node| listed(&self.totem, node).is_some())
    }

    /// Whether a node belongs to the cluster but has no name in `corosync.conf`.
    pub(crate) fn leaves_unnamed(&self, id: u32) -> bool {
        (self.totem.implicit_nodes || self.totem.node(id).is_some()) && !self.names_node(id)
    }
}

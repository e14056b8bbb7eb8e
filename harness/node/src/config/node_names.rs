//! Names of nodes that `corosync.conf` does not name. Names are optional there, and a file with a multicast group does
//! not even list the nodes.
//!
//! Such a node uses its host name. The others learn it from the first message of its attribute manager ([CT-8.3]), and
//! the CIB keeps it. Until then a node is named after its id.

use crate::wire::Envelope;
use crate::{NodeConfig, Services};
use policy_core::coordinator::attributes::{Message, Request, Update};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use totem_core::config::{Config, Node};

/// The attribute that each attribute manager sets for its own node only.
const PROTOCOL: &str = "#attrd-protocol";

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

    fn names_node(&self, id: u32) -> bool {
        self.totem.node(id).is_some_and(|node| listed(&self.totem, node).is_some())
    }

    /// Whether a node belongs to the cluster but has no name in `corosync.conf`.
    fn leaves_unnamed(&self, id: u32) -> bool {
        (self.totem.implicit_nodes || self.totem.node(id).is_some()) && !self.names_node(id)
    }
}

impl Services {
    /// The cluster's spelling of a node's name, which may be typed in any letter case. An unknown name stays as it is.
    pub(crate) fn canonical_name(&self, typed: &str) -> String {
        let cib = self.cib();
        let known = || {
            let sections = [cib.path(cib.root(), &["configuration", "nodes"]), cib.child(cib.root(), "status")];
            let entries = sections.into_iter().flatten().flat_map(|section| cib.children(section));
            self.names.values().map(String::as_str).chain(entries.filter_map(|entry| cib.attr(entry, "uname")))
        };
        let exact = known().find(|name| *name == typed);
        exact.or_else(|| known().find(|name| name.eq_ignore_ascii_case(typed))).unwrap_or(typed).to_owned()
    }

    /// Takes the names of unlisted nodes from the CIB; those in `fresh` are newer and replace them.
    pub(crate) fn remember_names(&mut self, fresh: &BTreeMap<u32, String>) {
        let doc = self.replica.cib().document();
        let nodes = doc.child(doc.root(), "configuration").and_then(|configuration| doc.child(configuration, "nodes"));
        let known = nodes.into_iter().flat_map(|nodes| doc.children_named(nodes, "node"));
        let name = |node| Some((doc.id(node)?.parse().ok()?, doc.attr(node, "uname")?.to_owned()));
        let all: Vec<(u32, String)> = known.filter_map(name).collect();
        let all = all.into_iter().chain(fresh.iter().map(|(id, name)| (*id, name.clone())));
        for (id, name) in all {
            if id != self.config.id && self.config.leaves_unnamed(id) && name != format!("node{id}") {
                self.names.insert(id, name);
            }
        }
    }

    /// Tells new members the name of this node, if no node list has it.
    pub(crate) fn announce_name(&mut self) {
        let name = &self.config.name;
        let own = self.attributes.status().get(PROTOCOL).and_then(|known| known.values.get(&name.to_lowercase()));
        // An attribute manager that has just started sends this by itself.
        if let Some(protocol) = own.filter(|_| self.config.leaves_unnamed(self.config.id)) {
            let update = Update { private: true, ..Update::new(PROTOCOL, protocol.value.as_deref(), name) };
            self.broadcast(Envelope::Attributes(Message::Request(Request::Update(vec![update]))));
        }
    }

    /// Learns the name of an unlisted node from its message.
    pub(crate) fn learn_name(&mut self, now: Duration, from: u32, message: &Message) {
        let Message::Request(Request::Update(updates)) = message else { return };
        let own = updates.iter().find(|update| update.name == PROTOCOL && update.value.is_some());
        let Some(name) = own.and_then(|update| update.node.clone()) else { return };
        if self.config.names_node(from) || self.names.get(&from) == Some(&name) {
            return;
        }
        self.names.insert(from, name.clone());
        self.fencer.set_node_ids(self.names.clone());
        if self.in_group.contains(&from) && from != self.config.id {
            self.attributes.handle_group(now, &[(from, name)], &[]);
            self.update_fencer_peers(now);
        }
        // The controller is told again, with the new name.
        self.shown = None;
        self.show_view(now);
    }
}

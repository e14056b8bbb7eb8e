//! The names of the nodes.
//!
//! A node that `corosync.conf` does not name uses its host name. The others learn it from the first message of its
//! attribute manager ([CT-8.3]), and the CIB keeps it. Until then a node is named after its id.

use super::Membership;
use crate::NodeConfig;
use cib_core::xml::Document;
use policy_core::coordinator::attributes::{Attributes, Message, Request, Update};
use policy_core::coordinator::controller::NodeId;
use std::collections::BTreeMap;

/// The attribute that each attribute manager sets for its own node only.
const PROTOCOL: &str = "#attrd-protocol";

impl Membership {
    pub(crate) fn names(&self) -> &BTreeMap<NodeId, String> {
        &self.names
    }

    pub(crate) fn name_of(&self, id: NodeId) -> String {
        self.names.get(&id).cloned().unwrap_or_else(|| format!("node{id}"))
    }

    pub(crate) fn with_names(&self, ids: &[NodeId]) -> Vec<(NodeId, String)> {
        ids.iter().map(|&id| (id, self.name_of(id))).collect()
    }

    pub(crate) fn id_of(&self, name: &str) -> Option<NodeId> {
        self.names.iter().find(|(_, known)| *known == name).map(|(&id, _)| id)
    }

    /// The cluster's spelling of a node's name, which may be typed in any letter case. An unknown name stays as it is.
    pub(crate) fn canonical_name(&self, cib: &Document, typed: &str) -> String {
        let known = || {
            let sections = [cib.path(cib.root(), &["configuration", "nodes"]), cib.child(cib.root(), "status")];
            let entries = sections.into_iter().flatten().flat_map(|section| cib.children(section));
            self.names.values().map(String::as_str).chain(entries.filter_map(|entry| cib.attr(entry, "uname")))
        };
        let exact = known().find(|name| *name == typed);
        exact.or_else(|| known().find(|name| name.eq_ignore_ascii_case(typed))).unwrap_or(typed).to_owned()
    }

    /// Reads the names of the node list. The nodes that it leaves unnamed keep their names, or get those of the CIB.
    pub(crate) fn configure(&mut self, config: &NodeConfig, cib: &Document) {
        let learnt = std::mem::replace(&mut self.names, config.names());
        let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter();
        let name = |node| Some((cib.id(node)?.parse().ok()?, cib.attr(node, "uname")?.to_owned()));
        // The learnt names come last, because they are newer.
        for (id, name) in nodes.flat_map(|all| cib.children_named(all, "node")).filter_map(name).chain(learnt) {
            if id != config.id && config.leaves_unnamed(id) && name != format!("node{id}") {
                self.names.insert(id, name);
            }
        }
    }

    /// Learns the name of an unlisted node from its message. Returns the name if it is new.
    pub(crate) fn learn_name(&mut self, config: &NodeConfig, from: NodeId, message: &Message) -> Option<String> {
        let Message::Request(Request::Update(updates)) = message else { return None };
        let name = updates.iter().find(|update| update.name == PROTOCOL && update.value.is_some())?.node.clone()?;
        if config.names_node(from) || self.names.get(&from) == Some(&name) {
            return None;
        }
        self.names.insert(from, name.clone());
        Some(name)
    }
}

/// The message that tells new members the name of this node, if no node list has it.
pub(crate) fn name_announcement(config: &NodeConfig, attributes: &Attributes) -> Option<Message> {
    // An attribute manager that has just started sends this by itself.
    let protocol = attributes.status().get(PROTOCOL)?.values.get(&config.name.to_lowercase())?;
    config.leaves_unnamed(config.id).then(|| {
        let update = Update { private: true, ..Update::new(PROTOCOL, protocol.value.as_deref(), &config.name) };
        Message::Request(Request::Update(vec![update]))
    })
}

//! Finds the nodes and resources that calls name.

use super::ClusterError;
use cib_core::{Document, XmlNode};
use std::collections::{BTreeMap, BTreeSet};

/// The nodes and resources of one document.
pub(super) struct Names {
    /// Remote and guest nodes need no element of their own.
    nodes: Vec<(String, Option<XmlNode>)>,
    resources: BTreeMap<String, XmlNode>,
}

/// All elements in a section of the configuration.
pub(super) fn within<'a>(cib: &'a Document, section: &str) -> impl Iterator<Item = XmlNode> + use<'a> {
    cib.path(cib.root(), &["configuration", section]).into_iter().flat_map(|section| cib.descendants(section))
}

/// The clone that a resource is, or is in.
pub(super) fn clone_around(cib: &Document, resource: XmlNode) -> Option<XmlNode> {
    std::iter::successors(Some(resource), |&n| cib.parent(n)).find(|&n| cib.name(n) == "clone")
}

impl Names {
    pub(super) fn of(cib: &Document) -> Names {
        let members = within(cib, "nodes").filter_map(|n| Some((cib.attr(n, "uname")?.to_owned(), Some(n))));
        let remote =
            within(cib, "resources").filter_map(|n| match ["provider", "type", "name"].map(|a| cib.attr(n, a)) {
                [Some("pacemaker"), Some("remote"), _] => cib.id(n),
                [_, _, Some("remote-node")] => cib.attr(n, "value"),
                _ => None,
            });
        let resources =
            within(cib, "resources").filter(|&n| matches!(cib.name(n), "primitive" | "group" | "clone" | "bundle"));
        Names {
            nodes: members.chain(remote.map(|name| (name.to_owned(), None))).collect(),
            resources: resources.filter_map(|n| Some((cib.id(n)?.to_owned(), n))).collect(),
        }
    }

    /// The element of a node, if it has one. As everywhere, the case of its name does not matter.
    pub(super) fn node(&self, name: &str) -> Result<Option<XmlNode>, ClusterError> {
        let found = self.nodes.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        let known = || self.nodes.iter().map(|(known, _)| known.clone()).collect();
        found
            .map(|&(_, element)| element)
            .ok_or_else(|| ClusterError::UnknownNode { name: name.into(), known: known() })
    }

    /// The name of each node, with the id of its element.
    pub(super) fn node_ids<'a>(&'a self, cib: &'a Document) -> BTreeSet<(&'a str, Option<&'a str>)> {
        self.nodes.iter().map(|(name, element)| (name.as_str(), element.and_then(|n| cib.id(n)))).collect()
    }

    /// Gives a node an element, as `crm configure node` does.
    pub(super) fn add_node(&mut self, cib: &mut Document, name: &str) -> XmlNode {
        let nodes = super::settings::section(cib, "nodes");
        let is_free = |id: &String| cib.children(nodes).all(|node| cib.id(node) != Some(id));
        let id = std::iter::successors(Some(name.to_owned()), |id| Some(format!("{id}-0"))).find(is_free);
        let node = cib.append_with(nodes, "node", &[("uname", name), ("id", &id.unwrap_or_default())]);
        match self.nodes.iter_mut().find(|(known, _)| known.eq_ignore_ascii_case(name)) {
            Some((_, element)) => cib.set_attr(*element.insert(node), "type", "remote"),
            None => self.nodes.push((name.to_owned(), Some(node))),
        }
        node
    }

    pub(super) fn resource(&self, name: &str) -> Result<XmlNode, ClusterError> {
        self.resources.get(name).copied().ok_or_else(|| self.no_resource(name))
    }

    pub(super) fn no_resource(&self, name: &str) -> ClusterError {
        ClusterError::UnknownResource { name: name.into(), known: self.resources.keys().cloned().collect() }
    }
}

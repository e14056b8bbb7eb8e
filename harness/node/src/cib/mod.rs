//! Reads and writes the parts of a CIB that several components need.

pub(crate) mod fencing;

use cib_core::cib::pairs;
use cib_core::xml::{Document, XmlNode, sanitize_id};
use policy_core::coordinator::controller::{CibWrite, NodeId};
use policy_core::scheduler::graph::Primitive;
use std::collections::BTreeMap;
/// The newer and the older name of the option for watchdog fencing.
pub(crate) const WATCHDOG_OPTION: [&str; 2] = ["fencing-watchdog-timeout", "stonith-watchdog-timeout"];

/// A CIB without configuration, of the newest schema that has all elements of the crm language.
pub fn empty_cib() -> Document {
    cib_core::cib::empty(Some("pacemaker-3.9"), 1)
}

/// A copy of a CIB without its status.
pub(crate) fn configuration_of(from: &Document) -> Document {
    let mut cib = Document::new("cib");
    let root = cib.root();
    from.attrs(from.root()).for_each(|(name, value)| cib.set_attr(root, name, value));
    if let Some(configuration) = from.child(from.root(), "configuration") {
        cib.copy(root, from, configuration);
    }
    cib
}

/// Operation histories are most of a large CIB, and do not decide which devices a node may use.
pub(crate) fn without_histories(cib: &Document) -> Document {
    let mut copy = cib.clone();
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
    states.flat_map(|state| cib.children_named(state, "lrm")).for_each(|history| copy.remove(history));
    copy
}

pub(crate) fn nvpairs<'d>(doc: &'d Document, owner: XmlNode, set: &'d str) -> impl Iterator<Item = (&'d str, &'d str)> {
    doc.children_named(owner, set)
        .flat_map(move |s| doc.children_named(s, "nvpair"))
        .filter_map(|p| Some((doc.attr(p, "name")?, doc.attr(p, "value")?)))
}

pub(crate) fn value<'d>(doc: &'d Document, owner: XmlNode, set: &'d str, name: &str) -> Option<&'d str> {
    nvpairs(doc, owner, set).find(|(n, _)| *n == name).map(|(_, v)| v)
}

pub(crate) fn option<'d>(doc: &'d Document, names: &[&str]) -> Option<&'d str> {
    let config = doc.path(doc.root(), &["configuration", "crm_config"])?;
    names.iter().find_map(|name| value(doc, config, "cluster_property_set", name))
}

pub(crate) fn node_attributes(doc: &Document) -> BTreeMap<String, BTreeMap<String, String>> {
    let Some(top) = doc.path(doc.root(), &["configuration", "nodes"]) else { return BTreeMap::new() };
    doc.children_named(top, "node")
        .filter_map(|n| {
            let attributes =
                nvpairs(doc, n, "instance_attributes").map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
            Some((doc.attr(n, "uname")?.to_owned(), attributes))
        })
        .collect()
}

/// The ids and names of the members in the configuration that may run resources.
pub(crate) fn configured_members(cib: &Document) -> impl Iterator<Item = (NodeId, &str)> {
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    let members = nodes.filter(|&node| cib.attr(node, "type").is_none_or(|kind| kind == "member"));
    members.filter_map(|node| Some((cib.id(node)?.parse().ok()?, cib.attr(node, "uname")?)))
}

/// The agent of a resource, from its configuration or else its history.
pub(crate) fn agent_in(doc: &Document, resource: &str) -> Option<Primitive> {
    let find = |elements: &[&str], id: &str| {
        doc.descendants(doc.root()).find(|&n| doc.id(n) == Some(id) && elements.contains(&doc.name(n)))
    };
    let known = find(&["primitive", "lrm_resource"], resource)?;
    let template = doc.attr(known, "template").and_then(|id| find(&["template"], id));
    let text = |name| doc.attr(template.unwrap_or(known), name).map(str::to_owned);
    let (class, provider, agent) = (text("class"), text("provider"), text("type"));
    Some(Primitive { element: "primitive".to_owned(), id: resource.to_owned(), long_id: None, class, provider, agent })
}

/// Sets or removes a permanent attribute of a node.
pub(crate) fn node_attribute(id: &str, node: &str, remote: bool, name: &str, value: Option<&str>) -> CibWrite {
    let set = sanitize_id(&format!("nodes-{id}"));
    let pair = sanitize_id(&format!("{set}-{name}"));
    let Some(value) = value else {
        return CibWrite::Delete { xpath: format!("//nodes/node[@id='{id}']//nvpair[@id='{pair}']") };
    };
    CibWrite::merge("nodes", |doc, root| {
        let element = doc.append_with(root, "node", &[("id", id), ("uname", node)]);
        if remote {
            doc.set_attr(element, "type", "remote");
        }
        pairs::put(doc, element, "instance_attributes", &set, name, value);
    })
}

/// The operation history of a resource on a node.
pub(crate) fn history_of(cib: &Document, node: &str, resource: &str) -> Option<XmlNode> {
    let state = cib.children(cib.child(cib.root(), "status")?).find(|&it| cib.attr(it, "uname") == Some(node))?;
    cib.children(cib.path(state, &["lrm", "lrm_resources"])?).find(|&it| cib.id(it) == Some(resource))
}

/// Whether that history has an entry.
pub(crate) fn has_history(cib: &Document, node: &str, resource: &str) -> bool {
    history_of(cib, node, resource).is_some_and(|history| cib.children(history).next().is_some())
}

/// The last failure in a history. A probe that found the resource in an unexpected role is only recorded like one.
pub(crate) fn last_failure(cib: &Document, history: XmlNode) -> Option<XmlNode> {
    cib.children(history).find(|&entry| {
        let text = |name| cib.attr(entry, name).unwrap_or_default();
        let is_probe = || text("operation") == "monitor" && text("interval") == "0" && text("op-status") == "0";
        text("id").ends_with("_last_failure_0") && !(is_probe() && matches!(text("rc-code"), "0" | "7" | "8"))
    })
}

/// Adds a member to the input of the scheduler.
pub(crate) fn add_node(cib: &mut Document, id: NodeId, name: &str) {
    if let Some(nodes) = cib.path(cib.root(), &["configuration", "nodes"]) {
        cib.append_with(nodes, "node", &[("id", &id.to_string()), ("uname", name)]);
    }
}

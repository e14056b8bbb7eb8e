//! Which differences between two status sections a tool may make.

use std::collections::{BTreeMap, BTreeSet};

use crate::cib::settings::OF_NODES;
use crate::xml::{Document, XmlNode};

/// Clients whose job is to set attributes.
const ATTRIBUTE_TOOLS: [&str; 3] = ["crm", "crm_attribute", "attrd_updater"];

/// A `node_state` in its document.
type State<'a> = (&'a Document, XmlNode);

fn states(doc: &Document) -> impl Iterator<Item = XmlNode> {
    doc.children_named(doc.root(), "status").flat_map(|status| doc.children_named(status, "node_state"))
}

fn below<'a>((doc, top): State<'a>, name: &'a str) -> impl Iterator<Item = XmlNode> + 'a {
    doc.descendants(top).filter(move |&n| doc.name(n) == name)
}

/// Whether two elements have equal children of this name.
fn same_children((old, o): State<'_>, (new, n): State<'_>, name: &str) -> bool {
    let (ours, theirs) = (|| old.children_named(o, name), || new.children_named(n, name));
    ours().count() == theirs().count() && ours().zip(theirs()).all(|(a, b)| old.same_tree(a, new, b))
}

/// Whether two documents have the same status.
pub(crate) fn is_same(before: &Document, after: &Document) -> bool {
    same_children((before, before.root()), (after, after.root()), "status")
}

fn is_absent(doc: &Document, state: XmlNode) -> bool {
    ["in_ccm", "crmd"].iter().all(|name| doc.attr(state, name).is_none_or(|v| matches!(v, "0" | "false" | "offline")))
}

/// Whether a `node_state` is that of a node that has left cleanly or was fenced, so that nothing runs on it.
pub fn is_down(doc: &Document, state: XmlNode) -> bool {
    let is_last = |&n: &XmlNode| doc.id(n).is_some_and(|id| id.ends_with("_last_0"));
    let is_stopped = |n| {
        let result = doc.attr(n, "operation").zip(doc.attr(n, "rc-code"));
        matches!(result, Some(("stop", "0") | ("monitor", "5" | "7")))
    };
    is_absent(doc, state)
        && doc.attr(state, "expected").is_none_or(|expected| expected == "down")
        && below((doc, state), "lrm_rsc_op").filter(is_last).all(is_stopped)
}

/// Whether `client` may turn the status of `before` into that of `after`.
pub(super) fn is_permitted(
    before: &Document,
    after: &Document,
    client: Option<&str>,
    is_managed: &dyn Fn(&str, &str) -> bool,
) -> bool {
    if is_same(before, after) {
        return true;
    }
    let sets_attributes = client.is_some_and(|client| ATTRIBUTE_TOOLS.contains(&client));
    let mut rest: BTreeMap<_, _> = states(before).map(|state| (before.id(state), state)).collect();
    let may_stay = |n: XmlNode| {
        let Some(o) = rest.remove(&after.id(n)).filter(|&o| before.same_node(o, after, n)) else { return false };
        let (old, new) = ((before, o), (after, n));
        (same_children(old, new, "lrm") || (is_down(before, o) && is_down(after, n)))
            && (sets_attributes || is_down(before, o) || may_set_attributes(old, new, is_managed))
    };
    // By removing a lost node from the cluster, the administrator confirms that it is off.
    let is_removed = |o| client == Some("crm_node") || !is_configured(after, (before, o));
    after.children_named(after.root(), "status").count() == 1
        && states(after).all(may_stay)
        && rest.values().all(|&o| is_down(before, o) || (is_absent(before, o) && is_removed(o)))
}

/// Whether the configuration of `cib` may still define a node. Remote nodes need no entry.
fn is_configured(cib: &Document, (doc, state): State<'_>) -> bool {
    let mut nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    doc.attr(state, "remote_node").is_some() || nodes.any(|node| cib.id(node) == doc.id(state))
}

/// Whether the transient attributes differ only in standby, maintenance, and single ones that the cluster has not set.
fn may_set_attributes(old: State<'_>, new: State<'_>, is_managed: &dyn Fn(&str, &str) -> bool) -> bool {
    fn pairs(state @ (doc, _): State<'_>) -> BTreeSet<(&str, Option<&str>)> {
        below(state, "nvpair").filter_map(|n| Some((doc.attr(n, "name")?, doc.attr(n, "value")))).collect()
    }
    let (was, is, node) = (pairs(old), pairs(new), old.0.attr(old.1, "uname").unwrap_or_default());
    let is_wiped = below(new, "instance_attributes").next().is_none();
    // A node that is lost with `shutdown` set is not fenced.
    let is_free = |name: &str| !is_wiped && name != "shutdown" && !is_managed(node, name);
    was.difference(&is).chain(is.difference(&was)).all(|(name, _)| OF_NODES.contains(name) || is_free(name))
}

/// The histories that have lost entries while their node's state is still there, by the ids of node and resource.
pub(super) fn shortened_histories(before: &Document, after: &Document) -> Vec<(String, String)> {
    fn lengths(state @ (doc, _): State<'_>) -> BTreeMap<&str, usize> {
        below(state, "lrm_resource").filter_map(|n| Some((doc.id(n)?, doc.children(n).count()))).collect()
    }
    let kept: BTreeMap<_, _> = states(after).filter_map(|n| Some((after.id(n)?, lengths((after, n))))).collect();
    let mut found = Vec::new();
    for state in states(before) {
        let Some((node, left)) = before.id(state).and_then(|id| Some((id, kept.get(&id)?))) else { continue };
        for (resource, length) in lengths((before, state)) {
            if left.get(&resource).is_none_or(|&left| left < length) {
                found.push((node.to_owned(), resource.to_owned()));
            }
        }
    }
    found
}

//! What the recorded results of actions say about a service.

use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::base_name;

/// Whether a result of this resource is recorded for a node.
pub(super) fn exists(cib: &Document, node: &str, resource: &str) -> bool {
    // A pending action has a negative number.
    histories(cib, node, resource).flat_map(|it| cib.children(it)).any(|op| number(cib, op, "call-id") >= Some(0))
}

/// Whether the last result for a node shows that the service runs there.
pub(super) fn runs(cib: &Document, node: &str, service: &str) -> bool {
    let last = |history| cib.children(history).max_by_key(|&op| number(cib, op, "call-id"));
    histories(cib, node, service).filter_map(last).any(|op| {
        number(cib, op, "rc-code") == Some(0) && !matches!(cib.attr(op, "operation"), Some("stop" | "migrate_to"))
    })
}

fn histories(cib: &Document, node: &str, resource: &str) -> impl Iterator<Item = XmlNode> {
    let states = cib.path(cib.root(), &["status"]).into_iter().flat_map(|all| cib.children_named(all, "node_state"));
    let own = states.filter(move |&it| cib.attr(it, "uname") == Some(node));
    let all = own.filter_map(|it| cib.path(it, &["lrm", "lrm_resources"])).flat_map(|all| cib.children(all));
    all.filter(move |&it| cib.id(it).map(base_name) == Some(base_name(resource)))
}

fn number(cib: &Document, op: XmlNode, name: &str) -> Option<i64> {
    cib.attr(op, name)?.parse().ok()
}

//! What the recorded results of actions say about a service.

use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::base_name;

/// Whether a result of this resource is recorded for a node.
pub(super) fn exists(cib: &Document, node: &str, resource: &str) -> bool {
    let own = states(cib).filter(|&it| cib.attr(it, "uname") == Some(node));
    let mut actions = own.flat_map(|it| histories(cib, it, base_name(resource))).flat_map(|it| cib.children(it));
    // A pending action has a negative number.
    actions.any(|it| cib.attr(it, "call-id").is_some_and(|id| !id.starts_with('-')))
}

/// The nodes on which a service runs, or else has stopped last.
pub(super) fn last_hosts<'d>(cib: &'d Document, service: &str) -> Vec<&'d str> {
    let ends = Vec::from_iter(states(cib).filter_map(|state| {
        Some((histories(cib, state, service).filter_map(|it| ran_until(cib, it)).max()?, cib.attr(state, "uname")?))
    }));
    let last = ends.iter().map(|(end, _)| *end).max();
    ends.into_iter().filter(|(end, _)| Some(*end) == last).map(|(_, node)| node).collect()
}

fn states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.path(cib.root(), &["status"]).into_iter().flat_map(|all| cib.children_named(all, "node_state"))
}

fn histories(cib: &Document, state: XmlNode, service: &str) -> impl Iterator<Item = XmlNode> {
    let all = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
    all.filter(move |&it| cib.id(it).map(base_name) == Some(service))
}

/// When the service of a history has stopped, in seconds. That is `i64::MAX` while it runs.
fn ran_until(cib: &Document, history: XmlNode) -> Option<i64> {
    let number = |op, name| cib.attr(op, name).and_then(|it| it.parse::<i64>().ok());
    let last = cib.children(history).max_by_key(|&op| number(op, "call-id"))?;
    match (cib.attr(last, "operation")?, number(last, "rc-code")?) {
        ("stop" | "migrate_to", _) => number(last, "last-rc-change"),
        // A probe that has not found it running.
        ("monitor", 1..) if number(last, "interval") == Some(0) => None,
        _ => Some(i64::MAX),
    }
}

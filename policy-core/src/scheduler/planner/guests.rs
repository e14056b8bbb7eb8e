//! Guests that run without a connection. The scheduler takes them to be down, but their resources keep running, for
//! example when the cluster software of their host is restarted.

use crate::Options;
use crate::scheduler::actions::launcher;
use crate::scheduler::graph::Step;
use crate::scheduler::model::{Document, Model, NodeIx, ResourceIx, Task};
use std::collections::BTreeSet;

/// The document from which to plan instead of `prepared`, if running guests only lack their connection; `read` is the
/// model of `prepared` before any decision.
///
/// The scheduler would restart a guest with active resources. Without its history, it connects and probes them. That is
/// done only if nothing has failed, and the resulting plan probes each of them or migrates the guest.
#[must_use]
pub(super) fn reconnect_guests(prepared: &Document, read: &Model, options: &Options) -> Option<Document> {
    let is_closed = |c: ResourceIx| read[c].active.is_empty() && read.failed.iter().all(|failed| failed.resource != c);
    let runs = |node| launcher(read, node).is_some_and(|launcher| !read[launcher].active.is_empty());
    let disconnected = read.nodes_in_order().filter(|&it| read[it].is_guest() && !read[it].online() && runs(it));
    let in_use = disconnected.filter(|&node| !read[node].active.is_empty() && !has_failures(read, node));
    let mut guests: Vec<NodeIx> = in_use.filter(|&node| read[node].connection.is_some_and(is_closed)).collect();
    while !guests.is_empty() {
        let cib = without_histories(prepared, guests.iter().map(|&guest| read.node_name(guest)).collect())?;
        let graph = Model::read_with(&cib, options, |strict| strict.inherit(&read.strict)).ok()?.decide_compact();
        let probes: BTreeSet<(&str, &str)> = graph.steps.iter().filter_map(probed).collect();
        let is_probed = |guest, r| probes.contains(&(read.node_name(guest), read.text(read.history_name(r))));
        let arrivals = graph.steps.iter().map(|step| &step.action).filter(|it| it.is_migration());
        let migrated: BTreeSet<&str> = arrivals.filter_map(|it| Some(it.primitive.as_ref()?.id.as_str())).collect();
        let migrates = |guest| launcher(read, guest).is_some_and(|r| migrated.contains(read.id(r)));
        let before = guests.len();
        guests.retain(|&guest| migrates(guest) || read[guest].active.iter().all(|&r| is_probed(guest, r)));
        if guests.len() == before {
            return Some(cib);
        }
    }
    None
}

/// Whether the history of a node has an unexpected result, other than that of a probe.
fn has_failures(m: &Model, node: NodeIx) -> bool {
    let entries = m[node].histories.iter().flat_map(|&history| m[history].entries()).map(|entry| &m[entry]);
    let mut ended = entries.filter(|entry| entry.call_id >= 0);
    ended.any(|entry| entry.rc != Some(entry.expected) && (entry.task != Some(Task::Monitor) || entry.interval_ms > 0))
}

/// The node and the resource of a probe.
pub(super) fn probed(step: &Step) -> Option<(&str, &str)> {
    let action = &step.action;
    let (place, primitive) = (action.element.node.as_ref()?, action.primitive.as_ref()?);
    (action.element.operation == "monitor" && action.interval_ms() == 0).then_some((&place.name, &primitive.id))
}

fn without_histories(prepared: &Document, nodes: BTreeSet<&str>) -> Option<Document> {
    let mut cib = prepared.clone();
    let states = cib.children(cib.child(cib.root(), "status")?);
    let states = states.filter(|&state| cib.attr(state, "uname").is_some_and(|name| nodes.contains(name)));
    for history in states.filter_map(|state| cib.child(state, "lrm")).collect::<Vec<_>>() {
        cib.remove(history);
    }
    Some(cib)
}

//! Why a plan fences a node, and why it does not let one shut down, as texts for the log.

use super::TransitionPlan;
use super::blocked::{is_fixed, needed_by, obstacle};
use super::presence::{action_of, fences, primitives};
use crate::scheduler::actions::{first, launcher};
use crate::scheduler::model::{ActionIx, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task};
use std::collections::BTreeSet;

impl TransitionPlan {
    /// The nodes that the plan fences, each with the cause. A guest is fenced by the stop of its resource.
    #[doc(hidden)]
    pub fn fencing_causes(&self) -> Vec<(String, String)> {
        let m = &self.model;
        let fencings = BTreeSet::from_iter(self.graph.steps.iter().filter(|it| fences(it)).map(action_of));
        let explain =
            |a: ActionIx| m[a].node.map(|it| (m.node_name(it).to_owned(), cause(m, it, m[a].reason.as_deref())));
        fencings.into_iter().filter_map(explain).collect()
    }

    /// For each node that wants to shut down and cannot, the resources that hold it up [OR-8.2].
    #[doc(hidden)]
    pub fn blocked_shutdowns(&self) -> Vec<String> {
        let m = &self.model;
        let waits = |&node: &NodeIx| m[node].is(NodeFlags::SHUTDOWN) && m[node].online() && !m[node].unclean();
        m.nodes_in_order().filter(waits).filter_map(|node| blocked_shutdown(m, node)).collect()
    }
}

fn cause(m: &Model, node: NodeIx, reason: Option<&str>) -> String {
    let has_failed = |r| m.failed.iter().any(|it| it.resource == r);
    if let Some(guest) = launcher(m, node) {
        let lost_host = m[guest].active.iter().find(|&&host| m[host].unclean());
        let cause = match (m.decisions.guest_fencings.get(&node), lost_host) {
            (_, Some(&host)) => format!("its host {} is fenced", m.node_name(host)),
            (Some(reason), None) if reason.ends_with(" active there") => {
                format!("its connection is down, and {reason}")
            }
            (Some(reason), None) => with_operation(m, node, reason),
            (None, None) if m[node].connection.is_some_and(has_failed) && !has_failed(guest) => {
                "its connection has failed".to_owned()
            }
            (None, None) => format!("{} has failed", m.id(guest)),
        };
        return format!("{cause} (a guest is fenced by stopping its resource {})", m.id(guest));
    }
    match reason {
        // Every other way to become unclean gives a reason of its own [AC-13.1].
        None | Some("node is unclean") => "it has not been seen since the cluster started (startup-fencing)".to_owned(),
        Some(reason) => with_operation(m, node, reason),
    }
}

/// Adds the operation to the reason that a failure with `on-fail=fence` gives, as that of a stop has by default.
fn with_operation(m: &Model, node: NodeIx, reason: &str) -> String {
    let resource = reason.strip_suffix(" failed there");
    let failures = m.failed.iter().filter(|it| it.node == node && Some(m.id(it.resource)) == resource);
    match failures.map(|it| &m[it.entry]).max_by_key(|entry| entry.call_id).and_then(|entry| entry.task) {
        Some(task) => format!("{reason} ({} with on-fail=fence)", task.text(&m.symbols)),
        None => reason.to_owned(),
    }
}

fn blocked_shutdown(m: &Model, node: NodeIx) -> Option<String> {
    // The same stops as the shutdown waits for [AC-15.1].
    let is_awaited = |&r: &ResourceIx| {
        let stop = first(m, r, Task::Stop, Some(node)).filter(|_| !m[r].is(ResourceFlags::MAINTENANCE));
        stop.is_some_and(|a| m[a].required() && !m[a].runnable())
            && m[r].flags.any(ResourceFlags::MANAGED | ResourceFlags::BLOCKED)
    };
    let waiting = Vec::from_iter(m[node].active.iter().copied().filter(is_awaited));
    (!waiting.is_empty() && !m[node].is(NodeFlags::MAINTENANCE)).then_some(())?;
    // The dependents on this node come last, so that they are named if others need the same.
    let fixed = primitives(m).filter(|&r| !m[r].active.is_empty()).chain(m[node].active.iter().copied());
    let needed = needed_by(m, fixed.filter(|&r| is_fixed(m, r)));
    let holders = waiting.iter().filter_map(|r| if is_fixed(m, *r) { Some(r) } else { needed.get(r) });
    let holders = BTreeSet::from_iter(holders.map(|&r| format!("{} {}", m.id(r), obstacle(m, r)[0])));
    let why = if holders.is_empty() { "see `metronome why`".to_owned() } else { Vec::from_iter(holders).join("; ") };
    let waiting = Vec::from_iter(waiting.iter().map(|&r| m.id(r))).join(", ");
    Some(format!("{} cannot shut down, because {waiting} cannot stop: {why}", m.node_name(node)))
}

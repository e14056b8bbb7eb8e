//! Why a plan fences a node, and why it does not let one shut down, as texts for the log.

use super::TransitionPlan;
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{Action, ActionFlags, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task, sym};
use std::collections::BTreeSet;

impl TransitionPlan {
    /// The nodes that the plan fences, each with the cause. A guest is fenced by the stop of its resource.
    #[doc(hidden)]
    pub fn fencing_causes(&self) -> Vec<(String, String)> {
        let m = &self.model;
        let is_unfencing =
            |it: &Action| m.symbols.find("stonith_action").and_then(|key| it.meta.get(key)) == Some(sym::ON);
        let planned: BTreeSet<&str> = (self.graph.steps.iter().map(|step| &step.action.element))
            .filter(|element| element.operation == "stonith")
            .filter_map(|element| Some(element.node.as_ref()?.name.as_str()))
            .collect();
        let fencings = m.actions.iter().filter(|it| it.task == Task::Stonith && it.flags.has(ActionFlags::IN_GRAPH));
        let described = fencings.filter(|it| !is_unfencing(it)).filter_map(|it| {
            let name = m.node_name(it.node?);
            planned.contains(name).then_some((name.to_owned(), cause(m, it.node?, it.reason.as_deref())))
        });
        described.collect()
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
    if let Some(guest) = launcher(m, node) {
        let lost_host = m[guest].active.iter().find(|&&host| m[host].unclean());
        let cause = match (m.decisions.guest_fencings.get(&node), lost_host) {
            (_, Some(&host)) => format!("its host {} is fenced", m.node_name(host)),
            (Some(reason), None) if reason.ends_with(" active there") => {
                format!("its connection is down, and {reason}")
            }
            (Some(reason), None) => with_operation(m, node, reason),
            (None, None) if m[node].connection.is_some_and(|it| has_failed(m, it)) && !has_failed(m, guest) => {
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

fn has_failed(m: &Model, r: ResourceIx) -> bool {
    m.failed.iter().any(|it| it.resource == r)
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

/// The primitive that an action cannot stop or demote.
fn stuck(m: &Model, action: &Action) -> Option<ResourceIx> {
    let is_stuck = matches!(action.task, Task::Stop | Task::Demote) && !action.runnable();
    action.resource.filter(|&r| is_stuck && m[r].is_primitive())
}

fn blocked_shutdown(m: &Model, node: NodeIx) -> Option<String> {
    // The same stops as the shutdown waits for [AC-15.1].
    let is_awaited = |r: ResourceIx| {
        !m[r].is(ResourceFlags::MAINTENANCE)
            && !m[node].is(NodeFlags::MAINTENANCE)
            && m[r].flags.any(ResourceFlags::MANAGED | ResourceFlags::BLOCKED)
    };
    let here = m.actions.iter().filter(|it| it.node == Some(node) && it.task == Task::Stop && it.required());
    let mut open: Vec<&Action> = here.filter(|it| stuck(m, it).is_some_and(is_awaited)).collect();
    let waiting: BTreeSet<&str> = open.iter().filter_map(|it| Some(m.id(it.resource?))).collect();
    let (mut seen, mut holders) = (BTreeSet::new(), BTreeSet::new());
    while let Some(action) = open.pop() {
        holders.extend(stuck(m, action).and_then(|r| obstacle(m, r)));
        let inputs = action.before.iter().filter(|it| !it.kinds.is_empty() && !m[it.first].runnable());
        open.extend(inputs.filter(|it| seen.insert(it.first)).map(|it| &m[it.first]));
    }
    let (name, waiting) = (m.node_name(node), Vec::from_iter(waiting).join(", "));
    let why = if holders.is_empty() { "see `metronome why`".to_owned() } else { Vec::from_iter(holders).join("; ") };
    (!waiting.is_empty()).then(|| format!("{name} cannot shut down, because {waiting} cannot stop: {why}"))
}

/// Why the cluster may not touch a resource.
fn obstacle(m: &Model, r: ResourceIx) -> Option<String> {
    let state = match () {
        () if m[r].is(ResourceFlags::BLOCKED | ResourceFlags::FAILED) => "has failed, and is blocked until a cleanup",
        () if !m[r].is(ResourceFlags::MANAGED) => "is unmanaged",
        () if m[r].is(ResourceFlags::BLOCKED) => "is blocked",
        () => return None,
    };
    Some(format!("{} {state}", m.id(r)))
}

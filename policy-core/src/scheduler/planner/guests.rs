//! Guests that run without a connection. The scheduler takes them to be down, but their resources keep running, for
//! example when the cluster software of their host is restarted.

use super::presence::{Level, is_planned, planned, presences};
use super::safeguards::Safeguards;
use crate::Options;
use crate::scheduler::actions::{is_discoverable, launcher};
use crate::scheduler::graph::Step;
use crate::scheduler::model::{
    ActionIx, ActionKey, Document, Model, NodeFlags, NodeIx, NodeKind, ProbeMode, ResourceFlags, ResourceIx, Score,
    Task,
};
use crate::scheduler::survivors;
use std::collections::BTreeSet;

/// Whether a node is a guest whose launcher is active.
fn is_running_guest(m: &Model, node: NodeIx) -> bool {
    m[node].is_guest() && launcher(m, node).is_some_and(|launcher| !m[launcher].active.is_empty())
}

fn disconnected_guests(m: &Model) -> impl Iterator<Item = NodeIx> {
    m.nodes_in_order().filter(|&node| is_running_guest(m, node) && !m[node].online())
}

/// The planned probes of a guest's launcher.
pub(super) fn launcher_probes(m: &Model, guest: NodeIx) -> impl Iterator<Item = ActionIx> {
    let actions = launcher(m, guest).into_iter().flat_map(|launcher| m[launcher].actions.iter().copied());
    actions.filter(|&a| m[a].key == ActionKey::of(Task::Monitor) && is_planned(m, a))
}

/// The guests without a history that may run: their launcher is active, or a probe may still find it. One that the
/// plan connects counts as online, but is not probed if its launcher moves.
pub(super) fn unprobed_guests(m: &Model) -> Vec<NodeIx> {
    let is_unknown =
        |node: NodeIx| m[node].is_guest() && m[node].histories.is_empty() && m[node].is(NodeFlags::PROBES_ALLOWED);
    let may_run = |node| is_running_guest(m, node) || launcher_probes(m, node).next().is_some();
    m.nodes_in_order().filter(|&node| is_unknown(node) && may_run(node)).collect()
}

impl Safeguards {
    /// A start or promotion that is not probed on one of the [`unprobed_guests`] waits for the probes of the launcher,
    /// and for its stop on every node. It is blocked if the guest runs on, as it does in a live migration.
    pub(super) fn wait_for_guests(&mut self, m: &Model, a: ActionIx, unprobed: &[NodeIx]) {
        let Some(r) = m[a].resource.filter(|&r| m[r].is(ResourceFlags::NEEDS_FENCING)) else { return };
        let may_conflict = |&guest: &NodeIx| match m[a].task {
            Task::Start => m[r].active.is_empty() && may_run_in(m, r, guest),
            Task::Promote => m.leaves(m.top(r)).into_iter().any(|it| may_run_in(m, it, guest)),
            _ => false,
        };
        let is_probed =
            |&guest: &NodeIx| survivors::instances(m, r).any(|it| planned(m, it, Task::Monitor, Some(guest)).is_some());
        let guests: Vec<NodeIx> = unprobed.iter().copied().filter(may_conflict).filter(|it| !is_probed(it)).collect();
        if guests.is_empty() || (m[a].task == Task::Start && has_room_beside(m, r, &guests)) {
            return;
        }
        for (guest, launcher) in guests.into_iter().filter_map(|guest| Some((guest, launcher(m, guest)?))) {
            launcher_probes(m, guest).for_each(|probe| self.order(probe, a));
            for place in presences(m, launcher, Level::Active).iter().filter(|it| it.before) {
                // If the migration waits for this start, that makes a cycle, and the guest is restarted instead.
                place.end.into_iter().for_each(|stop| self.order(stop, a));
                if place.migrates || place.end.is_none() {
                    let name = m.node_name(guest);
                    self.blocked.insert(a, format!("the guest {name} runs, but is not connected and cannot be probed"));
                }
            }
        }
    }
}

/// Whether a guest without a history may run a resource. With `resource-discovery=never`, only a ban or the inventory
/// that comes with the connection rules that out.
fn may_run_in(m: &Model, r: ResourceIx, guest: NodeIx) -> bool {
    let locations = || {
        let all = std::iter::successors(Some(r), |&it| m[it].parent).flat_map(|it| &m[it].locations);
        all.filter_map(|&it| Some((&m[it], m[it].nodes.iter().find(|entry| entry.0 == guest)?.1)))
    };
    is_discoverable(m, r, guest)
        || (m[guest].kind == NodeKind::Guest
            && m[guest].connection.is_some_and(|it| m[it].active.is_empty())
            && locations().any(|(it, _)| it.probe == ProbeMode::Never)
            && !locations().any(|(it, score)| it.role.is_none() && score == Score::NEG_INFINITY))
}

/// Whether an instance of an anonymous clone may start although each of these guests may run one. Those with lower
/// numbers get the remaining room first.
fn has_room_beside(m: &Model, r: ResourceIx, guests: &[NodeIx]) -> bool {
    if m[r].is(ResourceFlags::UNIQUE) {
        return false;
    }
    let Some(clone) = m[m.top(r)].clone_state() else { return true };
    let starts = |it: ResourceIx| it <= r && m[it].assigned_node().is_some_and(|node| !guests.contains(&node));
    let counted = survivors::instances(m, r).filter(|&it| !m[it].active.is_empty() || starts(it));
    usize::try_from(clone.clone_max).is_ok_and(|limit| counted.count() + guests.len() <= limit)
}

/// The document from which to plan instead of `prepared`, if running guests only lack their connection; `read` is the
/// model of `prepared` before any decision.
///
/// The scheduler would restart a guest with active resources. Without its history, it connects and probes them. That is
/// done only if nothing has failed, and the resulting plan probes each of them.
#[must_use]
pub fn reconnect_guests(prepared: &Document, read: &Model, options: &Options) -> Option<Document> {
    let is_closed = |c: ResourceIx| read[c].active.is_empty() && read.failed.iter().all(|failed| failed.resource != c);
    let in_use = disconnected_guests(read).filter(|&node| !read[node].active.is_empty() && !has_failures(read, node));
    let mut guests: Vec<NodeIx> = in_use.filter(|&node| read[node].connection.is_some_and(is_closed)).collect();
    while !guests.is_empty() {
        let cib = without_histories(prepared, guests.iter().map(|&guest| read.node_name(guest)).collect())?;
        let graph = Model::read_with(&cib, options, |strict| strict.inherit(&read.strict)).ok()?.decide_compact();
        let probes: BTreeSet<(&str, &str)> = graph.steps.iter().filter_map(probed).collect();
        let is_probed = |guest, r| probes.contains(&(read.node_name(guest), read.text(read.history_name(r))));
        let before = guests.len();
        guests.retain(|&guest| read[guest].active.iter().all(|&r| is_probed(guest, r)));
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

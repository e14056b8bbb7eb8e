//! A resource with the agent of a deleted one may be the same service under a new id ([OW-9.4]). Only the agent knows
//! which of its parameters identify a service.

use super::guests::probed;
use super::presence::{Level, action_of, is_planned, planned, primitives};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::coordinator::controller::op_digest;
use crate::scheduler::actions::histories;
use crate::scheduler::graph::{Action, CompactGraph};
use crate::scheduler::model::{ActionIx, Model, NodeIx, ResourceFlags, ResourceIx, Role, Task, base_name};
use std::collections::{BTreeMap, BTreeSet};

impl Safeguards {
    /// The new id is probed before the old one goes down, so that the node can hand the service over. It is started
    /// only after that stop.
    pub(super) fn order_renamed(&mut self, m: &Model, graph: &CompactGraph) {
        let agent = |r: ResourceIx| agent(m, r);
        let internal = ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
        let is_deleted =
            |&r: &ResourceIx| m[r].is(ResourceFlags::REMOVED) && m[r].parent.is_none() && !m[r].flags.any(internal);
        let mut ends = BTreeMap::<_, Vec<_>>::new();
        for a in graph.steps.iter().map(action_of).filter(|&a| matches!(m[a].task, Task::Stop | Task::Demote)) {
            if let Some((old, node)) = m[a].resource.filter(is_deleted).zip(m[a].node).filter(|_| !m[a].pseudo()) {
                ends.entry(agent(old)).or_default().push((old, node, a));
            }
        }
        for old in primitives(m).filter(is_deleted) {
            for &node in m[old].active.iter().filter(|&&node| !m[node].online() && !m[node].unclean()) {
                self.wait_for_absent(m, graph, old, node);
            }
        }
        if ends.is_empty() {
            return;
        }
        // A probe that waits for other actions could close a cycle.
        let free = graph.steps.iter().filter(|step| step.inputs.is_empty() && probed(step).is_some());
        let probes: BTreeSet<ActionIx> = free.map(action_of).collect();
        for new in primitives(m).filter(|&r| !m[r].flags.any(internal | ResourceFlags::REMOVED)) {
            let Some(ends) = ends.get(&agent(new)).filter(|_| !has_been_started(m, new)) else { continue };
            // The surplus of a unique clone has its own rules.
            let is_surplus = |old| m.id(old).contains(':') && base_name(m.id(old)) == base_name(m.id(new));
            let runs_apart = |node| {
                let it = &m[new];
                !it.active.is_empty() && !it.active.contains(&node) && it.known.contains(node)
            };
            for &(_, node, end) in ends.iter().filter(|it| !is_surplus(it.0) && !runs_apart(it.1)) {
                if is_being_probed(m, new, node) {
                    self.blocked.insert(end, format!("the probe of {} may find its service", m.id(new)));
                }
                for &a in m[new].actions.iter().filter(|&&a| is_planned(m, a)) {
                    if probes.contains(&a) && m[a].node == Some(node) {
                        self.order(a, end);
                    } else if matches!(m[a].task, Task::Start | Task::Promote) && !m[a].pseudo() {
                        self.order(end, a);
                    }
                }
            }
        }
    }

    /// A deleted resource was left active on a node that is absent. Only a probe there could tell it from a new one, or
    /// from one with new parameters.
    fn wait_for_absent(&mut self, m: &Model, graph: &CompactGraph, old: ResourceIx, node: NodeIx) {
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(new) = m[a].resource.filter(|&new| !m[a].pseudo() && agent(m, new) == agent(m, old)) else {
                continue;
            };
            let role = match m[a].task {
                Task::Start if m[new].is(ResourceFlags::UNIQUE | ResourceFlags::NEEDS_FENCING) => "active",
                Task::Promote if m[old].role == Role::Promoted => "promoted",
                _ => continue,
            };
            let is_new = !has_been_started(m, new) && histories(m, new, node).next().is_none();
            if !is_new && !has_other_parameters(m, new, node, &step.action) {
                continue;
            }
            let (old, name) = (m.id(old), m.node_name(node));
            let reason = format!(
                "it may be the deleted resource {old}, which is {role} on {name}. Start {name}, or switch it off and \
                run `stonith_admin --confirm {}`",
                cib_core::quoting::shell(name)
            );
            if m[a].task == Task::Start && can_skip_restart(m, graph, new) {
                self.revise(Revision::SkipRestart(new, Level::Active), a, format!("with its new parameters {reason}"));
            } else {
                self.blocked.insert(a, reason);
            }
        }
    }
}

/// Whether a resource has results on a node, but none with the parameters of an action.
fn has_other_parameters(m: &Model, r: ResourceIx, node: NodeIx, action: &Action) -> bool {
    let entries = histories(m, r, node).flat_map(|it| m[it].entries());
    let digests: Vec<&str> = entries.filter_map(|entry| Some(m.text(m[entry].digest?))).collect();
    !digests.is_empty() && !digests.contains(&&*op_digest(&[&action.attributes[..], &action.params].concat(), 0))
}

/// Whether a healthy resource is restarted on its node, and nothing else has to go down after it.
pub(super) fn can_skip_restart(m: &Model, graph: &CompactGraph, r: ResourceIx) -> bool {
    let stays = m[r].assigned_node().is_some_and(|node| m[r].active[..] == [node]) && !m[r].is(ResourceFlags::FAILED);
    let Some(stop) = planned(m, r, Task::Stop, None).filter(|_| stays) else { return false };
    let (mut after, mut count) = (BTreeSet::from([stop.number()]), 0);
    while std::mem::replace(&mut count, after.len()) < after.len() {
        for step in graph.steps.iter().filter(|step| step.action.element.id != stop.number()) {
            if step.inputs.iter().any(|input| after.contains(input)) && after.insert(step.action.element.id) {
                let action = &m[action_of(step)];
                if matches!(action.task, Task::Stop | Task::Demote) && !action.pseudo() {
                    return false;
                }
            }
        }
    }
    true
}

fn agent(m: &Model, r: ResourceIx) -> impl Ord {
    (m[r].class, m[r].provider, m[r].agent)
}

fn is_being_probed(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let mut entries = histories(m, r, node).flat_map(|it| m[it].entries()).map(|entry| &m[entry]);
    entries.any(|entry| entry.call_id < 0 && entry.task == Some(Task::Monitor) && entry.interval_ms == 0)
}

/// Whether the cluster has started a resource under its present id, and it is still active.
fn has_been_started(m: &Model, r: ResourceIx) -> bool {
    let mut entries = m[r].active.iter().flat_map(|&node| histories(m, r, node)).flat_map(|it| m[it].entries());
    entries.any(|entry| m[entry].task != Some(Task::Monitor))
}

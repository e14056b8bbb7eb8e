//! A resource with the agent of a deleted one may be the same service under a new id ([OW-9.4]). Only the agent knows
//! which of its parameters identify a service.

use super::guests::probed;
use super::presence::{action_of, is_planned, primitives};
use super::safeguards::Safeguards;
use crate::scheduler::actions::histories;
use crate::scheduler::graph::CompactGraph;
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

    /// A deleted resource was left active on a node that is absent. Only a probe there could tell it from a new one.
    fn wait_for_absent(&mut self, m: &Model, graph: &CompactGraph, old: ResourceIx, node: NodeIx) {
        for (a, new) in graph.steps.iter().map(action_of).filter_map(|a| Some((a, m[a].resource?))) {
            let role = match m[a].task {
                Task::Start if m[new].is(ResourceFlags::UNIQUE | ResourceFlags::NEEDS_FENCING) => "active",
                Task::Promote if m[old].role == Role::Promoted => "promoted",
                _ => continue,
            };
            let is_new = || !has_been_started(m, new) && histories(m, new, node).next().is_none();
            if !m[a].pseudo() && agent(m, new) == agent(m, old) && is_new() {
                let (old, node) = (m.id(old), m.node_name(node));
                self.blocked.insert(a, format!("it may be the deleted resource {old}, which is {role} on {node}"));
            }
        }
    }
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

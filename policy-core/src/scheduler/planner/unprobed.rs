//! Starts and promotions wait until no copy can run on a guest or remote host of which nothing is known ([OW-9.3]).
//!
//! The scheduler orders them after the probes that it plans there. These rules cover the machines without such a probe.

use super::prerequisites::{Roles, prerequisites_of_nodes};
use super::presence::{Level, action_of, is_planned, is_probe, presences};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use crate::scheduler::actions::{is_discoverable, launcher};
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{
    ActionIx, Location, Model, NodeFlags, NodeIx, NodeKind, ProbeMode, ResourceFlags, ResourceIx, Score, Symbol, Task,
};
use crate::scheduler::status::is_unseen;
use crate::scheduler::survivors;
use std::collections::{BTreeMap, BTreeSet};

/// The machines that may run resources although they have no history, and what a plan does about them.
#[derive(Default)]
pub(super) struct Unprobed {
    machines: Vec<NodeIx>,
    /// The planned probes, by node and primitive.
    probes: BTreeSet<(NodeIx, Symbol)>,
    prerequisites: BTreeMap<NodeIx, Roles>,
}

/// The planned probes of a guest's launcher.
pub(super) fn launcher_probes(m: &Model, guest: NodeIx) -> impl Iterator<Item = ActionIx> {
    let actions = launcher(m, guest).into_iter().flat_map(|launcher| m[launcher].actions.iter().copied());
    actions.filter(|&a| is_probe(m, a) && is_planned(m, a))
}

/// Whether a machine without a history may be running. A guest that the plan connects counts as online, but is not
/// probed if its launcher moves. Everything waits for the fencing of an unclean host anyway.
fn may_be_up(m: &Model, node: NodeIx) -> bool {
    match launcher(m, node) {
        Some(launcher) => !m[launcher].active.is_empty() || launcher_probes(m, node).next().is_some(),
        None => m.options.startup_fencing && m.options.fencing_enabled && is_unseen(m, node) && !m[node].unclean(),
    }
}

impl Unprobed {
    pub(super) fn of(m: &Model, graph: &CompactGraph) -> Self {
        let is_unknown = |&node: &NodeIx| m[node].is_remote_type() && m[node].histories.is_empty();
        let machines = Vec::from_iter(m.nodes_in_order().filter(is_unknown).filter(|&node| may_be_up(m, node)));
        if machines.is_empty() {
            return Unprobed::default();
        }
        let probes = graph.steps.iter().map(action_of).filter(|&a| is_probe(m, a));
        let probes = probes.filter_map(|a| Some((m[a].node?, m[m[a].resource?].xml_id))).collect();
        Unprobed { machines, probes, prerequisites: prerequisites_of_nodes(m, &m.strict.dependencies) }
    }

    /// Whether a machine may run a resource, and no probe of this plan would find it. Where discovery is off, only a
    /// ban or the inventory that comes with the connection rules that out.
    fn may_hide(&self, m: &Model, r: ResourceIx, machine: NodeIx) -> bool {
        let is_turned_off = if is_discoverable(m, r, machine) {
            if m[machine].is(NodeFlags::PROBES_ALLOWED) {
                return m[machine].is_guest() && !self.probes.contains(&(machine, m[r].xml_id));
            }
            true
        } else {
            locations(m, r, machine).any(|(location, _)| location.probe == ProbeMode::Never)
        };
        is_turned_off && m[machine].kind != NodeKind::Bundle && is_unseen(m, machine) && !is_banned(m, r, machine)
    }

    /// Whether the connection to a host needs a role. That has then never run there, nor in a guest there.
    fn is_needed_by(&self, m: &Model, host: NodeIx, role: (ResourceIx, Level)) -> bool {
        m[host].is_remote() && self.prerequisites.get(&host).is_some_and(|all| all.contains(&role))
    }

    /// Whether a role can begin without a probe of a guest's launcher. One on a remote host could keep it waiting for
    /// ever, and only a container of a bundle can run there.
    fn may_skip(&self, m: &Model, role: (ResourceIx, Level), guest: NodeIx, probe: ActionIx) -> bool {
        let host = m[probe].node.filter(|&host| m[host].is_remote());
        host.is_some_and(|host| m[guest].kind == NodeKind::Guest || self.is_needed_by(m, host, role))
    }
}

/// The location constraints of a resource and its collectives that name a node, each with its score there.
fn locations(m: &Model, r: ResourceIx, node: NodeIx) -> impl Iterator<Item = (&Location, Score)> {
    let all = std::iter::successors(Some(r), |&it| m[it].parent).flat_map(|it| &m[it].locations);
    all.filter_map(move |&it| Some((&m[it], m[it].nodes.iter().find(|entry| entry.0 == node)?.1)))
}

/// Whether the configuration keeps a resource off a remote node.
fn is_banned(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let mut scores = locations(m, r, node).filter(|(location, _)| location.role.is_none()).map(|(_, score)| score);
    let is_exclusive = [r, m.top(r)].iter().any(|&it| m[it].is(ResourceFlags::EXCLUSIVE_PROBES));
    let has_guest = |&it: &ResourceIx| m[it].remote_node.is_some_and(|guest| m[guest].kind == NodeKind::Guest);
    scores.any(|score| score == Score::NEG_INFINITY)
        || (is_exclusive && locations(m, r, node).all(|(location, _)| location.probe != ProbeMode::Exclusive))
        || m[r].launched.iter().any(has_guest)
}

impl Safeguards {
    /// An action waits for the probes of a guest's launcher, and for its stop on every node. It is blocked if the guest
    /// runs on, as it does in a live migration, and until a remote host is connected.
    pub(super) fn wait_for_unprobed(&mut self, m: &Model, a: ActionIx, unprobed: &Unprobed) {
        let is_service =
            |&r: &ResourceIx| m[r].is(ResourceFlags::NEEDS_FENCING) && !m[r].is(ResourceFlags::REMOTE_CONNECTION);
        let Some(r) = m[a].resource.filter(|r| !unprobed.machines.is_empty() && is_service(r)) else { return };
        let (level, rivals) = match m[a].task {
            Task::Start if m[r].active.is_empty() => (Level::Active, vec![r]),
            // A guest can run a container of a bundle, and so a promoted replica.
            Task::Promote => (Level::Promoted, m.leaves(m.top_with_bundle(r))),
            _ => return,
        };
        let mut machines = unprobed.machines.clone();
        machines.retain(|&machine| {
            !unprobed.is_needed_by(m, machine, (r, level)) && rivals.iter().any(|&it| unprobed.may_hide(m, it, machine))
        });
        if machines.is_empty() || (m[a].task == Task::Start && has_room_beside(m, r, &machines)) {
            return;
        }
        for machine in machines {
            let name = m.node_name(machine);
            let Some(launcher) = launcher(m, machine) else {
                // Unlike a blocked action, this lets a connection go on that is only optionally ordered after it.
                self.revise(Revision::Hold(r, level), a, format!("it may run on {name}, which is not connected yet"));
                continue;
            };
            let probes = launcher_probes(m, machine).filter(|&probe| !unprobed.may_skip(m, (r, level), machine, probe));
            probes.for_each(|probe| self.order(probe, a));
            for place in presences(m, launcher, Level::Active).iter().filter(|it| it.before) {
                // If the migration waits for this start, that makes a cycle, and the guest is restarted instead.
                place.end.into_iter().for_each(|stop| self.order(stop, a));
                if place.migrates || place.end.is_none() {
                    self.blocked.insert(a, format!("the guest {name} runs, but is not connected and cannot be probed"));
                }
            }
        }
    }
}

/// Whether an instance of an anonymous clone may start although each of these machines may run one. Those with lower
/// numbers get the remaining room first.
fn has_room_beside(m: &Model, r: ResourceIx, machines: &[NodeIx]) -> bool {
    if m[r].is(ResourceFlags::UNIQUE) {
        return false;
    }
    let Some(clone) = m[m.top(r)].clone_state() else { return true };
    let starts = |it: ResourceIx| it <= r && m[it].assigned_node().is_some_and(|node| !machines.contains(&node));
    let counted = survivors::instances(m, r).filter(|&it| !m[it].active.is_empty() || starts(it));
    usize::try_from(clone.clone_max).is_ok_and(|limit| counted.count() + machines.len() <= limit)
}

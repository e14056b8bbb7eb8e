//! A resource gets the disk or address of another one only when the instance that holds it has stopped ([OW-12.2]).

use super::presence::{action_of, planned, primitives};
use super::renames::can_skip_restart;
use super::safeguards::Safeguards;
use super::{Level, Revision};
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::holdings::{Holding, Outdated};
use crate::scheduler::model::{ActionIx, Model, NodeIx, ResourceFlags, ResourceIx, Role, Task, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// The instance, if the status shows it as active or its probe is due. Otherwise the ownership record refuses the
/// start, and has it probed.
fn holder(m: &Model, outdated: &Outdated) -> Option<(ResourceIx, NodeIx)> {
    let node = m.node(&outdated.node)?;
    let is_meant = |&r: &ResourceIx| m.id(r) == outdated.resource || base_name(m.id(r)) == outdated.resource;
    let probed = || primitives(m).filter(is_meant).find(|&r| planned(m, r, Task::Monitor, Some(node)).is_some());
    Some((m[node].active.iter().copied().find(is_meant).or_else(probed)?, node))
}

fn explain(m: &Model, old: ResourceIx, node: NodeIx, parameter: &str) -> String {
    let (old, name) = (m.id(old), m.node_name(node));
    let remedy = if m[node].online() {
        format!("Let the cluster stop {old}")
    } else {
        format!("Start {name}, or switch it off and run `stonith_admin --confirm {}`", cib_core::quoting::shell(name))
    };
    format!("{old} may still use its {parameter} on {name}. {remedy}")
}

/// Whether the cluster could restart an instance, and has no other reason to stop it.
fn would_stay(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let must_stop = m[r].actions.iter().any(|&a| m[a].task == Task::Stop && m[a].required());
    let is_free = m[r].is(ResourceFlags::MANAGED) && !m[r].is(ResourceFlags::BLOCKED);
    is_free && !must_stop && m[node].online() && m[r].active.contains(&node)
}

/// The resources that a final plan holds back for an instance that it cannot stop, each with the reason.
pub(super) fn waiting(m: &Model, blocked: &BTreeMap<ActionIx, String>) -> BTreeMap<String, String> {
    let holders = m.strict.outdated.iter().filter_map(|it| Some((holder(m, it)?, &it.holding.identifiers)));
    let reasons: BTreeSet<String> =
        holders.flat_map(|((old, node), all)| all.iter().map(move |it| explain(m, old, node, it.name()))).collect();
    let skipped = primitives(m).filter_map(|r| Some((r, m.skipped_restart(r)?)));
    let all = blocked.iter().filter_map(|(&a, reason)| Some((m[a].resource?, reason))).chain(skipped);
    let named = all.filter(|it| reasons.contains(it.1)).map(|(r, reason)| (m.text(m.history_name(r)), reason));
    named.map(|(name, reason)| (name.to_owned(), format!("{name} waits, because {reason}"))).collect()
}

impl Safeguards {
    pub(super) fn order_handovers(&mut self, m: &Model, graph: &CompactGraph) {
        let holders: Vec<_> = m.strict.outdated.iter().filter_map(|it| Some((holder(m, it)?, it))).collect();
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))).filter(|_| !holders.is_empty()) {
            let task = m[a].task;
            let takes = matches!(task, Task::Start | Task::Promote | Task::ReloadAgent) && !m[a].pseudo();
            let Some((new, agent)) = m[a].resource.zip(step.action.primitive.as_ref()).filter(|_| takes) else {
                continue;
            };
            let taken = Holding::taken_by(agent, &[&step.action.attributes[..], &step.action.params].concat());
            let id = base_name(m.id(new));
            for &((old, node), Outdated { holding, sharers, .. }) in &holders {
                if base_name(m.id(old)) == id || sharers.contains(id) {
                    continue;
                }
                let are_promoted = task == Task::Promote && m[old].role == Role::Promoted;
                let Some(name) = holding.conflict(&taken, m[a].node != Some(node) && !are_promoted) else { continue };
                // A probe that finds it leads to another plan.
                let end = if m[old].active.contains(&node) { Task::Stop } else { Task::Monitor };
                if let Some(end) = planned(m, old, end, Some(node)) {
                    let may_stay =
                        m[end].task == Task::Monitor && task == Task::Start && can_skip_restart(m, graph, new);
                    self.order(end, planned(m, new, Task::Stop, None).filter(|_| may_stay).unwrap_or(a));
                    continue;
                }
                let reason = explain(m, old, node, name);
                if planned(m, old, Task::ReloadAgent, Some(node)).is_some() || would_stay(m, old, node) {
                    // Two reloads that exchange their values would wait for each other. After a refresh, the history
                    // does not show the change.
                    self.revise(Revision::Restart(old, Level::Active), a, reason);
                } else if task == Task::Start && can_skip_restart(m, graph, new) {
                    self.revise(Revision::SkipRestart(new, Level::Active), a, reason);
                } else {
                    self.blocked.insert(a, reason);
                }
            }
        }
    }
}

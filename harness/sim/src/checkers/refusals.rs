//! The ownership record in a simulation: reports what it refuses, and gives it wrong plans to refuse.

use crate::world::pacemaker;
use crate::{Bug, NodeIx, Simulation};
use agents::model::Role;
use cib_core::xml::{Document, XmlNode};
use harness_node::{Node, RefusedOperation, Work};
use policy_core::coordinator::controller::State;
use rand::RngExt;
use std::time::Duration;

/// The time in which a status is falsified. Drawn clusters are repaired after it.
const FALSIFIED: std::ops::Range<Duration> = Duration::from_secs(1)..Duration::from_secs(170);

impl Simulation {
    /// The operations that ownership records have refused, oldest first. With a correct coordinator there are few: a
    /// node was lost just after the order, or a claim was outdated.
    pub fn refusals(&self) -> impl Iterator<Item = String> {
        self.check.refusals.iter().map(|refusal @ RefusedOperation { task, resource, node, .. }| {
            let reason = match refusal.owners() {
                [] => "the membership".to_owned(),
                owners => format!("a claim of {}", owners.join(", ")),
            };
            format!("{task} of {resource} on {node}, because of {reason}")
        })
    }

    pub(crate) fn is_status_falsified(&self) -> bool {
        self.bug.is_some_and(|bug| Bug::OF_STATUS.contains(&bug))
    }

    /// Rule 3 for the coordinator: an order that only the record has kept from breaking it is a failure, too.
    pub(crate) fn judge_refusals(&mut self, at: NodeIx) {
        for refusal in std::mem::take(&mut self.hosts[at].waiting.refusals) {
            let must_judge = self.builder.script.refusals_fail || self.bug.is_some();
            // The source of a migration is active until the target is.
            if refusal.task != "migrate_to" && must_judge && !self.is_status_falsified() {
                let (before, mut after) = (self.active_instances().clone(), self.active_instances().clone());
                let role = if refusal.task == "promote" { Role::Promoted } else { Role::Started };
                after
                    .entry((refusal.resource.clone(), refusal.node.clone()))
                    .and_modify(|it| *it = role.max(*it))
                    .or_insert(role);
                self.check.refused(self.now, &before, &after);
            }
            self.check.refusals.push(refusal);
        }
    }

    /// Makes some active resources look stopped to a scheduler run, and some lost nodes cleanly shut down.
    pub(crate) fn falsify_status(&mut self, work: &mut Work) {
        // Beside Pacemaker the record is off, and it knows nothing of a node that was lost while it ran Pacemaker.
        for host in self.hosts.iter_mut().filter(|host| host.had_no_record && !host.installing) {
            let status = host.node().map(Node::status);
            host.had_no_record = !status
                .is_some_and(|it| it.quorate && matches!(it.controller.state, State::NotDc | State::PolicyEngine));
        }
        let has_record = || self.hosts.iter().all(|host| !pacemaker::is_installed(&host.config) && !host.had_no_record);
        if !(self.is_status_falsified() && FALSIFIED.contains(&self.now) && has_record() && self.rng.random_ratio(1, 3))
        {
            return;
        }
        let Some((cib, _)) = work.scheduled() else { return };
        let status: Vec<XmlNode> =
            cib.child(cib.root(), "status").into_iter().flat_map(|it| cib.descendants(it)).collect();
        let (states, others): (Vec<_>, Vec<_>) = status.into_iter().partition(|&it| cib.name(it) == "node_state");
        let is_service = |&it: &XmlNode| cib.name(it) == "lrm_resource" && cib.attr(it, "class") != Some("stonith");
        for history in others.into_iter().filter(is_service).collect::<Vec<_>>() {
            if self.rng.random_ratio(1, 3) {
                forge_stop(cib, history);
            }
        }
        for state in states {
            let is_lost =
                matches!(cib.attr(state, "in_ccm"), Some("0" | "false")) && cib.attr(state, "expected").is_some();
            if is_lost && self.rng.random() {
                cib.set_attr(state, "expected", "down");
                cib.child(state, "lrm").into_iter().for_each(|history| cib.remove(history));
            }
        }
    }
}

/// Replaces the entries of a history, if it has any, by a successful stop.
fn forge_stop(cib: &mut Document, history: XmlNode) {
    let mut entries: Vec<XmlNode> = cib.children(history).collect();
    let Some(kept) = entries.pop() else { return };
    entries.into_iter().for_each(|entry| cib.remove(entry));
    let resource = cib.id(history).unwrap_or_default().to_owned();
    let key = "1:1:0:00000000-0000-0000-0000-000000000000";
    let (id, operation_key, magic) = (format!("{resource}_last_0"), format!("{resource}_stop_0"), format!("0:0;{key}"));
    let names = [("id", id.as_str()), ("operation_key", &operation_key), ("operation", "stop")];
    let result = [("transition-key", key), ("transition-magic", &magic), ("call-id", "1")];
    let zeros = ["rc-code", "op-status", "interval"].map(|name| (name, "0"));
    names.into_iter().chain(result).chain(zeros).for_each(|(name, value)| cib.set_attr(kept, name, value));
}

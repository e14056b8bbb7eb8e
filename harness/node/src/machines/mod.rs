//! What may be active on this machine, and on the remote nodes that are connected here ([OW-9]).
//!
//! Every operation and result passes the inventory of its machine, before the claims and the controller learn of it.

pub(crate) mod migrations;
mod orphans;

use crate::Services;
use crate::cib::has_history;
use crate::inventory::{Definition, Inventory, Observation, Resource, role_given_by};
use crate::remote::{Later, ToRemote};
use harness_ownership::Outcome;
use harness_ownership::inventory::{Entry, State};
use policy_core::coordinator::controller::{Operation, Report, op_status};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// One machine, as the node that sends it operations knows it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Machine {
    pub(crate) inventory: Inventory,
    /// The probes with other parameters than their entries have, by call. Each has its first result once it is repeated.
    probes: BTreeMap<u32, (Operation, Option<Report>)>,
    /// Ids that have left the configuration, and have a claim here but no entry.
    disputed: BTreeSet<String>,
    /// The entries that a probe has made. Their services may have been started under other ids.
    found: BTreeSet<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Machines {
    pub(crate) own: Machine,
    /// Copies of the inventories of connected hosts. For `pacemaker-remoted`, there is only the copy.
    remote: BTreeMap<String, Machine>,
    /// An earlier process may have left resources on this machine that have no entry.
    pub(crate) is_incomplete: bool,
    /// Whether an entry may need a probe that no plan would have.
    pub(crate) needs_review: bool,
    pub(crate) migrations: migrations::Migrations,
}

impl Machines {
    fn get(&mut self, remote: Option<&str>) -> Option<&mut Machine> {
        remote.map_or(Some(&mut self.own), |name| self.remote.get_mut(name))
    }

    /// Whether nothing can be active on this machine.
    pub(crate) fn is_idle(&self) -> bool {
        self.own.inventory.entries().is_empty() && !self.is_incomplete
    }

    /// The resources that an earlier process has left on this machine, until they are probed.
    pub(crate) fn inherited(&self) -> impl Iterator<Item = &str> {
        self.own.inventory.entries().iter().filter(|(_, it)| it.state == State::Inherited).map(|(name, _)| &**name)
    }

    /// The claims may have changed, and with them the end of a migration may be known.
    pub(crate) fn note_claims_changed(&mut self) {
        self.needs_review |= self.migrations.is_incoming;
    }

    pub(crate) fn disconnect(&mut self, remote: &str) {
        self.remote.remove(remote);
        self.migrations.disconnect(remote);
    }
}

impl Services {
    /// Takes over the entries of an earlier process. Unless they are `of_this_boot`, a reboot may have ended them.
    pub(crate) fn inherit(&mut self, resources: impl IntoIterator<Item = (String, Resource)>, of_this_boot: bool) {
        for (name, resource) in resources {
            let entry = Entry { has_run: of_this_boot, ..resource.inherited() };
            self.controller.inherit(&entry.definition.primitive(&name));
            self.add_entry(Duration::ZERO, None, &name, entry);
        }
    }

    /// A host with this inventory has accepted a connection.
    pub(crate) fn inherit_remote(
        &mut self,
        now: Duration,
        remote: &str,
        resources: BTreeMap<String, Resource>,
        is_handed_over: bool,
    ) {
        self.machines.remote.insert(remote.to_owned(), Machine::default());
        let mut primitives = Vec::new();
        for (name, resource) in resources {
            let mut entry = resource.inherited();
            // A connection that is handed over keeps its histories.
            if is_handed_over && entry.state == State::Inherited && has_history(self.cib(), remote, &name) {
                entry.state = State::Known;
            }
            primitives.push(entry.definition.primitive(&name));
            self.add_entry(now, Some(remote), &name, entry);
        }
        self.controller.inherit_remote(remote, primitives);
        if is_handed_over {
            self.controller.read_remote_history(remote, self.replica.trusted());
        }
    }

    fn add_entry(&mut self, now: Duration, remote: Option<&str>, name: &str, entry: Entry<Definition>) {
        self.ownership.claim_entry(&context!(self, now), remote, name, entry.role);
        self.machines.needs_review = true;
        if let Some(machine) = self.machines.get(remote) {
            machine.inventory.insert(name, entry);
        }
    }

    /// Tells a remote host of a change of its inventory that it cannot see itself.
    fn send_entry(&mut self, remote: Option<&str>, name: &str) {
        if let Some((remote, machine)) = remote.zip(self.machines.get(remote)) {
            let resource = machine.inventory.entries().get(name).map(Resource::of);
            self.send_to_remote(remote, &ToRemote::Later(Later::Entry(name.to_owned(), resource).encode()));
        }
    }

    /// An operation is about to go to its executor.
    pub(crate) fn prepare_operation(&mut self, now: Duration, operation: &mut Operation) {
        let is_probe = operation.task == "monitor" && operation.interval_ms == 0;
        if is_probe {
            self.define_disputed(operation);
        } else if operation.task == "migrate_from" {
            self.adopt_parameters_of_target(now, operation);
        }
        let Some(machine) = self.machines.get(operation.remote.as_deref()) else { return };
        // An operation with other parameters may be about another service ([OW-9.2]).
        let needs_entry = matches!(&*operation.task, "stop" | "demote" | "migrate_from");
        let entry =
            machine.inventory.entries().get(&*operation.resource).filter(|it| it.has_run && (is_probe || needs_entry));
        match entry.filter(|it| !it.definition.is_same_service(&Definition::of(operation))) {
            Some(entry) if needs_entry => entry.definition.apply_to(operation),
            Some(entry) => {
                let mut second = operation.clone();
                entry.definition.apply_to(&mut second);
                machine.probes.insert(operation.call, (second, None));
            }
            None => {}
        }
        if let Some(role) = role_given_by(&operation.task).filter(|_| operation.remote.is_some()) {
            machine.inventory.begin(&operation.resource, role, Definition::of(operation));
        }
        // The history has to show the parameters that it runs with, or the scheduler would forget its restart.
        if matches!(&*operation.task, "demote" | "migrate_from") {
            self.controller.redefine_operation(operation);
        }
    }

    /// An operation has ended. Returns its result for the controller; `None` if it is repeated.
    pub(crate) fn observe(
        &mut self,
        now: Duration,
        (remote, call): (Option<&str>, u32),
        seen: &Observation<'_>,
        mut report: Report,
    ) -> Option<Report> {
        let is_new = seen.is_probe()
            && seen.outcome() != Outcome::Stopped
            && !self.ownership.has_claim(&context!(self, self.last_pass), remote, seen.resource);
        let former = if is_new { self.former_ids(now, remote, seen) } else { Vec::new() };
        let Some(machine) = self.machines.get(remote) else { return Some(report) };
        let outcome = machine.inventory.judge(former.first().map_or(seen.resource, |it| it), seen.outcome());
        match machine.probes.remove(&call) {
            Some((second, None)) if matches!(seen.outcome(), Outcome::Stopped | Outcome::NotInstalled) => {
                machine.probes.insert(call, (second.clone(), Some(report)));
                self.send_to_executor(now, &second);
                return None;
            }
            // The earlier parameters may have been corrected because they do not work at all.
            Some((second, Some(first))) if !seen.finds_it_running() => {
                let first = if outcome == Outcome::Stopped { report } else { first };
                let report = self.observe(now, (remote, call), &Observation::of_remote(&second, &first), first);
                self.send_entry(remote, seen.resource);
                return report;
            }
            // The scheduler sees that the parameters have changed, and restarts the resource.
            Some((second, Some(_))) => self.controller.redefine_operation(&second),
            _ if seen.outcome() == Outcome::NotInstalled && outcome != Outcome::Stopped => {
                // After a failed probe, the scheduler stops the resource.
                let detail = if report.exit_reason.is_empty() { "not installed" } else { &report.exit_reason };
                let exit_reason = format!("It may still be running, but its agent cannot check that: {detail}");
                report = Report { rc: 1, op_status: op_status::DONE, exit_reason, ..report };
            }
            _ => {}
        }
        if seen.task == "migrate_to" && (report.rc == 0 || report.op_status == op_status::TIMEOUT) {
            self.ownership.note_possible_arrival(&context!(self, self.last_pass), remote, seen.resource, call);
        }
        self.ownership.note_result(&context!(self, now), remote, (seen.resource, call), outcome);
        let is_target = self.ownership.is_target(self.config.id, remote, seen.resource);
        seen.record_in(&mut self.machines.get(remote)?.inventory, outcome, is_target);
        if is_target && outcome == Outcome::Stopped {
            self.machines.needs_review = true;
            self.send_entry(remote, seen.resource);
        } else if outcome == Outcome::Stopped {
            self.note_stopped(now, remote, seen);
        } else if is_new && seen.finds_it_running() {
            self.machines.get(remote)?.found.extend(former.is_empty().then(|| seen.resource.to_owned()));
            former.iter().for_each(|old| self.transfer_entry(now, remote, old, seen.resource));
        }
        // Only now, because this may start the next operation.
        self.drain_ownership(now);
        Some(report)
    }
}

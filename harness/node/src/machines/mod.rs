//! What may be active on this machine, and on the remote nodes that are connected here ([OW-9]).
//!
//! Every operation and result passes the inventory of its machine, before the claims and the controller learn of it.

mod migrations;
mod orphans;
mod results;

pub(crate) use orphans::connection_probes;
pub(crate) use results::Judgement;

use crate::cib::has_history;
use crate::context::Context;
use crate::inventory::{self, Definition, Inventory, Observation, Resource, role_given_by};
use crate::outbox::Outbox;
use crate::ownership::Ownership;
use crate::{supervisor, wire};
use agents::standard::Call;
use harness_ownership::inventory::{Entry, State};
use harness_ownership::{Refusal, Role};
use policy_core::coordinator::controller::{Operation, Report};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::holdings::Holding;
use policy_core::scheduler::status::POSTPONED;
use std::collections::{BTreeMap, BTreeSet};

/// One machine, as the node that sends it operations knows it.
#[derive(Clone, Debug, Default)]
struct Machine {
    inventory: Inventory,
    /// The probes with other parameters than their entries have, by call.
    probes: BTreeMap<u32, Probe>,
    /// Ids that have left the configuration, and have a claim here but no entry.
    disputed: BTreeSet<String>,
    /// The entries that a probe has made. Their services may have been started under other ids.
    found: BTreeSet<String>,
    /// It is a remote node that has sent a complete inventory, so nothing else can be active there.
    has_reported: bool,
}

/// A probe or stop that may have to be repeated with the parameters of its entry ([OW-9.2]).
#[derive(Clone, Debug)]
struct Probe {
    ordered: Operation,
    repetition: Operation,
    /// Whether the entry has another disk or address, and would take the new one over from a probe that finds it.
    may_find_another: bool,
    /// The result of the ordered one, once it is repeated.
    first: Option<Report>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Machines {
    own: Machine,
    /// Copies of the inventories of connected hosts. For `pacemaker-remoted`, there is only the copy.
    remote: BTreeMap<String, Machine>,
    /// An earlier process may have left resources on this machine that have no entry.
    is_incomplete: bool,
    /// Whether an entry may need a probe that no plan would have.
    needs_review: bool,
    migrations: migrations::Migrations,
    outbox: Outbox<Output>,
}

/// A machine is this one, or the remote node with the name in `remote`.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    Send(wire::migration::Message),
    /// Pass this to its executor.
    Run(Operation),
    /// The record has allowed this migration, but its target has no entry for it.
    Cancel(Operation, Refusal),
    /// A migration of this resource may arrive at the executor of this machine.
    ExpectMigration(String),
    /// Tell a remote host of a change of its inventory that it cannot see itself.
    Entry {
        remote: String,
        name: String,
        resource: Option<Resource>,
    },
    /// An earlier process or connection has left an entry, which needs a claim.
    Claim {
        remote: Option<String>,
        name: String,
        role: Role,
        /// The node from which a migration may still bring it.
        source: Option<String>,
    },
    /// An entry has ended without a result.
    Release {
        remote: Option<String>,
        name: String,
    },
    Controller(ForController),
}

/// Each is a call of the controller's method of that name.
#[derive(Clone, Debug)]
pub(crate) enum ForController {
    Inherit(Primitive),
    InheritRemote(String, Vec<Primitive>),
    ReadRemoteHistory(String),
    RedefineOperation(Operation),
    ProbeOrphan(Operation),
    ProbeAgain(Option<String>, Primitive),
    KeepEmptyHistory(Primitive),
    ForgetResource(Option<String>, String),
}

impl Machines {
    fn get(&mut self, remote: Option<&str>) -> Option<&mut Machine> {
        remote.map_or(Some(&mut self.own), |name| self.remote.get_mut(name))
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    fn tell_controller(&mut self, call: ForController) {
        self.outbox.push(Output::Controller(call));
    }

    /// What may be active on this machine.
    pub(crate) fn inventory(&self) -> &Inventory {
        &self.own.inventory
    }

    /// What the entry of a resource holds, if there is one.
    pub(crate) fn holding(&mut self, cx: &Context<'_>, remote: Option<&str>, name: &str) -> Holding {
        let entry = self.get(remote).and_then(|machine| machine.inventory.entries().get(name));
        entry.map(|it| it.definition.holding(cx.controller)).unwrap_or_default()
    }

    pub(crate) fn has_entry(&mut self, remote: Option<&str>, name: &str) -> bool {
        self.get(remote).is_some_and(|machine| machine.inventory.entries().contains_key(name))
    }

    /// The names of what may be active on a remote node.
    pub(crate) fn active_on(&self, remote: &str) -> impl Iterator<Item = &str> {
        self.remote.get(remote).into_iter().flat_map(|it| it.inventory.entries().keys()).map(|name| &**name)
    }

    /// The next change of this machine's inventory to record.
    pub(crate) fn poll_change(&mut self) -> Option<supervisor::Message> {
        supervisor::poll_change(&mut self.own.inventory)
    }

    /// Whether the inherited entries are all that an earlier process may have left.
    pub(crate) fn set_complete(&mut self, complete: bool) {
        self.is_incomplete = !complete;
    }

    /// Whether the inherited resources can still run: not if the machine has booted since their entries were made.
    pub(crate) fn note_survival(&mut self, has_run: bool) {
        let mut inherited = self.own.inventory.entries().clone();
        inherited.retain(|_, it| matches!(it.state, State::Inherited | State::Incoming) && it.has_run != has_run);
        inherited.into_iter().for_each(|(name, entry)| self.own.inventory.insert(&name, Entry { has_run, ..entry }));
    }

    /// An agent is about to run on this machine.
    pub(crate) fn record_call(&mut self, call: &Call) {
        inventory::record_call(&mut self.own.inventory, call);
    }

    /// An operation on this machine has ended that the controller has not asked for.
    pub(crate) fn record_forced(&mut self, seen: &Observation<'_>) {
        seen.record_in(&mut self.own.inventory, seen.outcome(), false);
    }

    /// The configuration has changed, and an entry may have lost its resource.
    pub(crate) fn note_configuration(&mut self) {
        self.needs_review = true;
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

    /// Takes over the entries of an earlier process.
    pub(crate) fn inherit(&mut self, resources: impl IntoIterator<Item = (String, Resource)>) {
        for (name, resource) in resources {
            let entry = resource.inherited();
            self.tell_controller(ForController::Inherit(entry.definition.primitive(&name)));
            self.add_entry(None, &name, entry);
        }
    }

    /// A host with this inventory has accepted a connection.
    pub(crate) fn inherit_remote(
        &mut self,
        cx: &Context<'_>,
        remote: &str,
        resources: Option<BTreeMap<String, Resource>>,
        is_complete: bool,
        is_handed_over: bool,
    ) {
        let before = self.remote.insert(remote.to_owned(), Machine { has_reported: is_complete, ..Machine::default() });
        self.needs_review = true;
        debug_assert!(before.is_none(), "the last connection has ended");
        let mut primitives = Vec::new();
        for (name, resource) in resources.unwrap_or_default() {
            let mut entry = resource.inherited();
            // A connection that is handed over keeps its histories.
            if is_handed_over && entry.state == State::Inherited && has_history(cx.cib(), remote, &name) {
                entry.state = State::Known;
            }
            primitives.push(entry.definition.primitive(&name));
            self.add_entry(Some(remote), &name, entry);
        }
        self.tell_controller(ForController::InheritRemote(remote.to_owned(), primitives));
        if is_handed_over {
            self.tell_controller(ForController::ReadRemoteHistory(remote.to_owned()));
        }
    }

    fn add_entry(&mut self, remote: Option<&str>, name: &str, entry: Entry<Definition>) {
        let source = entry.definition.migration_source().filter(|_| entry.state == State::Incoming).map(str::to_owned);
        self.outbox.push(Output::Claim {
            remote: remote.map(str::to_owned),
            name: name.to_owned(),
            role: entry.role,
            source,
        });
        self.needs_review = true;
        if let Some(machine) = self.get(remote) {
            machine.inventory.insert(name, entry);
        }
    }

    /// Tells a remote host of a change of its inventory that it cannot see itself.
    pub(crate) fn send_entry(&mut self, remote: Option<&str>, name: &str) {
        if let Some((remote, machine)) = remote.zip(self.get(remote)) {
            let resource = machine.inventory.entries().get(name).map(Resource::of);
            self.outbox.push(Output::Entry { remote: remote.to_owned(), name: name.to_owned(), resource });
        }
    }

    /// Passes an operation that the record has allowed on to its executor, unless it has to wait for a migration.
    pub(crate) fn execute(&mut self, cx: &Context<'_>, claims: &Ownership, operation: Operation) {
        if let Some(mut operation) = self.announce_migration(cx, claims, operation) {
            self.prepare_operation(cx, &mut operation);
            self.outbox.push(Output::Run(operation));
        }
    }

    /// An operation is about to go to its executor.
    fn prepare_operation(&mut self, cx: &Context<'_>, operation: &mut Operation) {
        let is_probe = operation.task == "monitor" && operation.interval_ms == 0;
        if is_probe {
            self.define_disputed(operation);
        } else if operation.task == "migrate_from" {
            self.adopt_parameters_of_target(cx, operation);
        }
        let Some(machine) = self.get(operation.remote.as_deref()) else { return };
        // An operation with other parameters may be about another service ([OW-9.2]).
        let needs_entry =
            matches!(&*operation.task, "stop" | "demote" | "migrate_from") || operation.meta(POSTPONED).is_some();
        let entry =
            machine.inventory.entries().get(&*operation.resource).filter(|it| it.has_run && (is_probe || needs_entry));
        // A probe under a name without a number may be that of a primitive which is no longer cloned.
        if let Some(entry) = entry.filter(|_| needs_entry || operation.resource.contains(':')) {
            entry.definition.restore_instance(operation);
        }
        let earlier = entry.filter(|_| operation.task == "stop").and_then(|it| it.definition.before_refresh());
        match entry.filter(|it| !it.definition.is_same_service(&Definition::of(operation))) {
            Some(entry) if needs_entry => entry.definition.apply_to(operation),
            Some(entry) => {
                let (ordered, mut repetition) = (operation.clone(), operation.clone());
                entry.definition.apply_to(&mut repetition);
                let may_find_another = matches!(entry.state, State::Inherited | State::Unprobed)
                    && entry.definition.compare_identifiers(cx.controller, &Definition::of(operation)).contains(&false);
                machine.probes.insert(operation.call, Probe { ordered, repetition, may_find_another, first: None });
            }
            None => {}
        }
        // Only a stop with the earlier values proves that those are free, too.
        if let Some(earlier) = earlier {
            let (ordered, mut repetition) = (operation.clone(), operation.clone());
            earlier.apply_to(&mut repetition);
            machine.probes.insert(operation.call, Probe { ordered, repetition, may_find_another: false, first: None });
        }
        if let Some(role) = role_given_by(&operation.task).filter(|_| operation.remote.is_some()) {
            machine.inventory.begin(&operation.resource, role, Definition::of(operation));
        }
        // The history has to show the parameters that it runs with, or the scheduler would forget its restart.
        if matches!(&*operation.task, "demote" | "migrate_from") {
            self.tell_controller(ForController::RedefineOperation(operation.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;
    use agents::standard::AgentName;

    #[test]
    fn an_inherited_resource_is_claimed_and_stopped_with_the_parameters_that_it_runs_with() {
        let (node, mut machines) = (Fixture::new(1, ""), Machines::default());
        let (agent, port) = (AgentName::ocf("heartbeat", "Dummy"), ("port".to_owned(), "80".to_owned()));
        let web = Resource { agent, parameters: [port.clone()].into(), promoted: false, incoming: false };
        machines.inherit([("web".to_owned(), web)]);
        std::assert_matches!(machines.outbox.take()[..], [Output::Controller(_), Output::Claim { .. }]);
        assert!(!machines.is_idle());

        let stop = Operation { task: "stop".into(), ..Definition::of_connection(None).probe(None, "web") };
        machines.execute(&node.at(0), &Ownership::new(1, 1), stop);
        std::assert_matches!(&machines.outbox.take()[..], [Output::Run(stop)] if stop.parameters == [port]);
    }
}

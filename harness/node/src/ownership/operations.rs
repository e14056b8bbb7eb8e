//! Translates operations and their results for the record.

use super::histories::is_other_service;
use super::holdings::takes_parameters;
use super::limits::primitive;
use super::{Output, Ownership, machine, machine_named, member_id, name_of_machine};
use crate::cib::has_history;
use crate::connections::Connections;
use crate::context::Context;
use crate::inventory::Definition;
use harness_ownership::{Limit, Name, Operation, Outcome, Refusal, Role, Task};
use policy_core::coordinator::controller;
use policy_core::scheduler::model;

impl Ownership {
    /// An operation that needs no claim, on this node or a remote one.
    fn operation_on(&mut self, cx: &Context<'_>, remote: Option<&str>, resource: &str, call: u32) -> Operation {
        let machine = machine(cx.config.id, remote);
        let guests = remote.and_then(|_| self.with_launcher(cx, &machine)).into_iter().collect();
        Operation { call, machine, resource: resource.into(), task: Task::Other, guests }
    }

    fn with_launcher(&mut self, cx: &Context<'_>, guest: &Name) -> Option<(Name, Name)> {
        Some((self.limits(cx).remotes.get(guest)?.clone()?, guest.clone()))
    }

    /// Runs an operation of the controller once the record allows it.
    pub(crate) fn request_operation(&mut self, cx: &Context<'_>, asked: controller::Operation) {
        if asked.interval_ms > 0 || asked.agent.class.as_deref() == Some("stonith") {
            return self.outbox.push(Output::Execute(asked));
        }
        let mut operation = self.operation_on(cx, asked.remote.as_deref(), &asked.resource, asked.call);
        operation.task = match asked.task.as_str() {
            "start" => Task::Start,
            "promote" => Task::Promote,
            "migrate_from" => Task::MigrateFrom,
            "migrate_to" => {
                let target = machine_named(cx, asked.meta("migrate_target").unwrap_or_default());
                operation.guests.extend(self.with_launcher(cx, &target));
                self.hold_on_target(
                    (target.clone(), operation.resource.clone()),
                    Definition::of(&asked).holding(cx.controller),
                );
                Task::MigrateTo(target)
            }
            _ => Task::Other,
        };
        let limit =
            (operation.task != Task::Other).then(|| self.limit(cx, &asked.resource, operation.role())).flatten();
        if limit.is_some() {
            self.excuse_absent_nodes(cx);
        }
        if takes_parameters(&asked) {
            let instance = (operation.machine.clone(), operation.resource.clone());
            self.hold(instance.clone(), Some(asked.call), Definition::of(&asked).holding(cx.controller));
            self.note_sharers(cx, &instance);
        }
        self.waiting.insert((operation.machine.clone(), operation.call), asked);
        self.record.request(operation, limit);
    }

    pub(super) fn limit(&mut self, cx: &Context<'_>, resource: &str, role: Role) -> Option<Limit> {
        self.is_on(cx).then(|| self.limits(cx).of_role(resource, role, cx.is_quorate()))?
    }

    fn is_on(&self, cx: &Context<'_>) -> bool {
        self.is_shared() && !cx.is_beside_pacemaker() && !self.is_disabled
    }

    /// Whether an operation needs a claim on a remote host, and quorum has ended since it was planned. The partition
    /// with quorum would neither know that claim, nor wait for the fencing of the host ([OW-6]).
    fn lacks_quorum_for_host(&mut self, cx: &Context<'_>, operation: &controller::Operation) -> bool {
        if cx.may_act() || !self.is_on(cx) {
            return false;
        }
        let place = machine(cx.config.id, operation.remote.as_deref());
        let (role, place) = match operation.task.as_str() {
            "start" => (Role::Started, place),
            "promote" => (Role::Promoted, place),
            "migrate_to" => (Role::Started, machine_named(cx, operation.meta("migrate_target").unwrap_or_default())),
            _ => return false,
        };
        let launcher = self.with_launcher(cx, &place);
        let mut machines = Vec::from_iter(launcher.iter().flat_map(|it| self.record.owners(&it.0)).cloned());
        machines.push(place);
        let limits = self.limits(cx);
        limits.of_role(&operation.resource, role, true).is_some()
            && machines.iter().any(|it| limits.remotes.get(it) == Some(&None))
    }

    /// Runs an operation that the record has allowed, unless the inventories speak against it.
    pub(super) fn run_allowed(
        &mut self,
        cx: &Context<'_>,
        operation: controller::Operation,
        may_activate: impl FnOnce() -> bool,
    ) {
        let mut former = self.claims_under_former_ids(cx, &operation);
        if former.is_empty() {
            former = self.claims_on_parameters(cx, &operation);
        }
        if !former.is_empty() {
            self.cancel_operation(cx, operation, Refusal::Owned(former));
        } else if self.lacks_quorum_for_host(cx, &operation)
            || (operation.task == "start" && operation.remote.is_none() && !may_activate())
        {
            self.cancel_operation(cx, operation, Refusal::QuorumEnds);
        } else {
            self.outbox.push(Output::Execute(operation));
        }
    }

    /// The claims on deleted or redefined resources that may be the service of an operation, on machines that were not
    /// probed for it ([OW-9.4]).
    fn claims_under_former_ids(&mut self, cx: &Context<'_>, operation: &controller::Operation) -> Vec<(Name, Name)> {
        let role = crate::inventory::role_given_by(&operation.task).filter(|_| operation.task != "migrate_from");
        let role = role.filter(|&role| self.limit(cx, &operation.resource, role).is_some());
        let Some((role, limits)) = role.zip(self.limits.as_ref()) else { return Vec::new() };
        let is_reachable = |machine: &str| match member_id(machine) {
            Some(id) => cx.group().contains(&id),
            None => cx.controller.remotes().any(|it| it.member && it.name == machine),
        };
        let may_be_it = |(machine, former): &(Name, Name)| {
            let node = name_of_machine(cx, machine);
            let is_probed = is_reachable(machine) && has_history(cx.cib(), &node, &operation.resource);
            !is_probed && !is_other_service(cx, &node, former, operation)
        };
        let record = &self.record;
        let mut claims = record.claims(role, |name| !limits.has_primitive(name));
        claims.retain(may_be_it);
        for (node, id) in self.redefined_ids(cx, operation, |node| !is_reachable(&machine_named(cx, node))) {
            let machine = machine_named(cx, &node);
            claims.extend(record.claims(role, |name| name == id).into_iter().filter(|claim| claim.0 == machine));
        }
        // No probe can tell the resources of a removed machine from others. What they hold still counts.
        claims.into_iter().filter(|(machine, _)| !self.is_removed(cx, machine)).collect()
    }

    /// Refuses an operation that the record has allowed.
    pub(crate) fn cancel_operation(&mut self, cx: &Context<'_>, operation: controller::Operation, refusal: Refusal) {
        let machine = machine(cx.config.id, operation.remote.as_deref());
        self.record.cancel(&operation.resource, machine.clone(), operation.call, refusal);
        self.waiting.insert((machine, operation.call), operation);
    }

    pub(crate) fn has_claim(&self, cx: &Context<'_>, remote: Option<&str>, resource: &str) -> bool {
        let machine = machine(cx.config.id, remote);
        self.record.owners(resource).any(|owner| *owner == machine)
    }

    pub(crate) fn release_claims(&mut self, cx: &Context<'_>, remote: Option<&str>, resource: &str) {
        self.record.release_all(resource, &machine(cx.config.id, remote));
    }

    /// Tells the record of a result. Drain it before the controller learns of it, so that the end of a claim is
    /// ordered before the next plan.
    pub(crate) fn note_result(&mut self, cx: &Context<'_>, remote: Option<&str>, of: (&str, u32), outcome: Outcome) {
        let operation = self.operation_on(cx, remote, of.0, of.1);
        self.record.handle_result(&operation, outcome);
    }

    /// An earlier process or connection has left an entry, perhaps for a migration from the node `source`.
    pub(crate) fn claim_entry(
        &mut self,
        cx: &Context<'_>,
        remote: Option<&str>,
        resource: &str,
        role: Role,
        source: Option<&str>,
    ) {
        let mut operation = self.operation_on(cx, remote, resource, 0);
        self.record.note_active(&operation, role);
        if let Some(source) = source.filter(|_| self.is_shared()).map(|name| machine_named(cx, name)) {
            operation.guests.extend(self.with_launcher(cx, &source));
            self.record.note_incoming(operation, source);
        }
    }

    /// Earlier processes have left nothing on this machine but the entries that are claimed.
    pub(crate) fn note_inheritance_complete(&mut self) {
        self.record.note_inheritance_complete();
    }

    pub(crate) fn handle_connected(&mut self, remote: &str) {
        debug_assert!(self.waiting.keys().all(|(machine, _)| &**machine != remote), "the last connection has ended");
        self.record.handle_connected(remote.into());
    }

    pub(crate) fn handle_disconnected(&mut self, remote: &str) {
        self.waiting.retain(|(machine, _), _| &**machine != remote);
        self.holdings.disconnect(remote);
        self.record.handle_disconnected(remote);
    }

    /// Takes over what the status shows on the remote nodes that are connected here. Pacemaker may have started
    /// it.
    pub(super) fn claim_remote_resources(&mut self, cx: &Context<'_>, connections: &Connections) {
        let remotes: Vec<String> = connections.hosts().map(|(name, _)| name.to_owned()).collect();
        let Some(model) = (!remotes.is_empty()).then(|| cx.read_model()).flatten() else { return };
        for (remote, node) in remotes.iter().filter_map(|name| Some((name, model.node(name)?))) {
            for &resource in &model[node].active {
                let is_unique = model[resource].is(model::ResourceFlags::UNIQUE);
                let name = if is_unique { model.id(resource) } else { primitive(model.id(resource)) };
                let role = if model[resource].role == model::Role::Promoted { Role::Promoted } else { Role::Started };
                let operation = self.operation_on(cx, Some(remote), name, 0);
                self.record.note_active(&operation, role);
            }
        }
    }
}

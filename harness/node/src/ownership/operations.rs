//! Translates operations and their results for the record.

use super::limits::primitive;
use super::{Support, machine, member_id};
use crate::Services;
use harness_ownership::{Limit, Name, Operation, Outcome, Refusal, Role, Task};
use policy_core::coordinator::controller;
use policy_core::scheduler::model;
use std::time::Duration;

impl Services {
    /// An operation that needs no claim, on this node or a remote one.
    fn operation_on(&mut self, now: Duration, remote: Option<&str>, resource: &str, call: u32) -> Operation {
        let machine = machine(self.config.id, remote);
        let guests = remote.and_then(|_| self.with_launcher(now, &machine)).into_iter().collect();
        Operation { call, machine, resource: resource.into(), task: Task::Other, guests }
    }

    fn with_launcher(&mut self, now: Duration, guest: &Name) -> Option<(Name, Name)> {
        Some((self.limits(now).remotes.get(guest)?.clone()?, guest.clone()))
    }

    /// Runs an operation of the controller once the record allows it.
    pub(crate) fn request_operation(&mut self, now: Duration, asked: controller::Operation) {
        if asked.interval_ms > 0 || asked.agent.class.as_deref() == Some("stonith") {
            return self.execute(now, asked);
        }
        let mut operation = self.operation_on(now, asked.remote.as_deref(), &asked.resource, asked.call);
        operation.task = match asked.task.as_str() {
            "start" => Task::Start,
            "promote" => Task::Promote,
            "migrate_from" => Task::MigrateFrom,
            "migrate_to" => {
                let target = self.machine_named(asked.meta("migrate_target").unwrap_or_default());
                operation.guests.extend(self.with_launcher(now, &target));
                Task::MigrateTo(target)
            }
            _ => Task::Other,
        };
        let limit =
            (operation.task != Task::Other).then(|| self.limit(now, &asked.resource, operation.role())).flatten();
        if limit.is_some() {
            self.excuse_absent_nodes(now);
        }
        self.ownership.waiting.insert((operation.machine.clone(), operation.call), asked);
        self.ownership.record.request(operation, limit);
    }

    fn limit(&mut self, now: Duration, resource: &str, role: Role) -> Option<Limit> {
        let is_off = matches!(self.ownership.support, Support::NotAll) || self.is_beside_pacemaker();
        let has_quorum = self.membership.is_quorate();
        (!is_off && !self.ownership.is_disabled).then(|| self.limits(now).of_role(resource, role, has_quorum))?
    }

    /// Runs an operation that the record has allowed, unless the inventories speak against it.
    pub(super) fn run_allowed(&mut self, now: Duration, operation: controller::Operation) {
        let former = self.claims_under_former_ids(now, &operation);
        if !former.is_empty() {
            self.cancel_operation(operation, Refusal::Owned(former));
        } else if operation.task == "start"
            && operation.remote.is_none()
            && !self.watchdog.may_activate(&self.context(now), self.shutdown.is_leaving())
        {
            self.cancel_operation(operation, Refusal::QuorumEnds);
        } else {
            self.execute(now, operation);
        }
    }

    /// The claims on deleted or redefined resources that may be the service of an operation, on machines that were not
    /// probed for it ([OW-9.4]).
    fn claims_under_former_ids(&mut self, now: Duration, operation: &controller::Operation) -> Vec<(Name, Name)> {
        let role = crate::inventory::role_given_by(&operation.task).filter(|_| operation.task != "migrate_from");
        let role = role.filter(|&role| self.limit(now, &operation.resource, role).is_some());
        let Some((role, limits)) = role.zip(self.ownership.limits.as_ref()) else { return Vec::new() };
        let is_reachable = |machine: &str| match member_id(machine) {
            Some(id) => self.membership.group().contains(&id),
            None => self.controller.remotes().any(|it| it.member && it.name == machine),
        };
        let may_be_it = |(machine, former): &(Name, Name)| {
            let node = self.name_of_machine(machine);
            let is_probed = is_reachable(machine) && self.has_history(&node, &operation.resource);
            !is_probed && !self.is_other_service(&node, former, operation)
        };
        let record = &self.ownership.record;
        let mut claims = record.claims(role, |name| !limits.has_primitive(name));
        claims.retain(may_be_it);
        for (node, id) in self.redefined_ids(now, operation, |node| !is_reachable(&self.machine_named(node))) {
            let machine = self.machine_named(&node);
            claims.extend(record.claims(role, |name| name == id).into_iter().filter(|claim| claim.0 == machine));
        }
        claims.into_iter().collect()
    }

    /// Refuses an operation that the record has allowed.
    pub(crate) fn cancel_operation(&mut self, operation: controller::Operation, refusal: Refusal) {
        let machine = machine(self.config.id, operation.remote.as_deref());
        self.ownership.record.cancel(&operation.resource, machine.clone(), operation.call, refusal);
        self.ownership.waiting.insert((machine, operation.call), operation);
    }

    pub(crate) fn has_claim(&self, remote: Option<&str>, resource: &str) -> bool {
        let machine = machine(self.config.id, remote);
        self.ownership.record.owners(resource).any(|owner| *owner == machine)
    }

    pub(crate) fn release_claims(&mut self, remote: Option<&str>, resource: &str) {
        self.ownership.record.release_all(resource, &machine(self.config.id, remote));
    }

    /// Tells the record of a result. Drain it before the controller learns of it, so that the end of a claim is
    /// ordered before the next plan.
    pub(crate) fn note_result(&mut self, now: Duration, remote: Option<&str>, of: (&str, u32), outcome: Outcome) {
        let operation = self.operation_on(now, remote, of.0, of.1);
        self.ownership.record.handle_result(&operation, outcome);
    }

    /// An earlier process or connection has left an entry.
    pub(crate) fn claim_entry(&mut self, now: Duration, remote: Option<&str>, resource: &str, role: Role) {
        let operation = self.operation_on(now, remote, resource, 0);
        self.ownership.record.note_active(&operation, role);
    }

    /// Earlier processes have left nothing on this machine but what [`Services::supervise`] is told, if it is called.
    #[doc(hidden)]
    pub fn note_inheritance_complete(&mut self) {
        self.ownership.record.note_inheritance_complete();
    }

    pub(crate) fn note_remote_connected(&mut self, remote: &str) {
        self.note_remote_disconnected(remote);
        self.ownership.record.handle_connected(remote.into());
    }

    pub(crate) fn note_remote_disconnected(&mut self, remote: &str) {
        self.machines.disconnect(remote);
        self.ownership.waiting.retain(|(machine, _), _| &**machine != remote);
        self.ownership.record.handle_disconnected(remote);
    }

    /// Takes over what the status shows on the remote nodes that are connected here. Other releases may have started
    /// it.
    pub(super) fn claim_remote_resources(&mut self, now: Duration) {
        let remotes: Vec<String> = self.remote_hosts().map(|(name, _)| name.to_owned()).collect();
        let Some(model) = (!remotes.is_empty()).then(|| self.context(now).read_model()).flatten() else { return };
        for (remote, node) in remotes.iter().filter_map(|name| Some((name, model.node(name)?))) {
            for &resource in &model[node].active {
                let is_unique = model[resource].is(model::ResourceFlags::UNIQUE);
                let name = if is_unique { model.id(resource) } else { primitive(model.id(resource)) };
                let role = if model[resource].role == model::Role::Promoted { Role::Promoted } else { Role::Started };
                let operation = self.operation_on(now, Some(remote), name, 0);
                self.ownership.record.note_active(&operation, role);
            }
        }
    }
}

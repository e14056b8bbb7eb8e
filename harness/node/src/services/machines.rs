//! Routes between the inventories of the [`Machines`], the claims, the executors and the controller.

use super::Services;
use crate::context::Context;
use crate::inventory::{Observation, Resource};
use crate::machines::{ForController, Judgement, Machines, Output, connection_probes};
use crate::ownership::Claims;
use crate::remote::{Later, ToRemote};
use crate::wire;
use policy_core::coordinator::controller::Report;
use std::time::Duration;

impl Services {
    pub(super) fn with_machines<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Machines, &Context<'_>, &mut Claims<'_>) -> T,
    ) -> T {
        let result = input(&mut self.machines, &context!(self, now), &mut self.ownership.claims());
        self.route(|it| it.machines.outbox(), |it, output| it.on_machines(now, output));
        result
    }

    fn on_machines(&mut self, now: Duration, output: Output) {
        let cx = context!(self, now);
        match output {
            Output::Send(message) => self.send_message(&wire::Message::Migration(message)),
            Output::Run(operation) => self.send_to_executor(now, &operation),
            Output::Cancel(operation, refusal) => self.ownership.cancel_operation(&cx, operation, refusal),
            Output::ExpectMigration(resource) => self.executor.expect_migration(&resource),
            Output::Entry { remote, name, resource } => {
                self.send_to_remote(&remote, &ToRemote::Later(Later::Entry(name, resource).encode()))
            }
            Output::Claim { remote, name, role, source } => {
                self.ownership.claim_entry(&cx, remote.as_deref(), &name, role, source.as_deref());
                self.update_holding(now, remote.as_deref(), &name);
            }
            Output::Release { remote, name } => {
                self.ownership.release_claims(&cx, remote.as_deref(), &name);
                self.update_holding(now, remote.as_deref(), &name);
            }
            Output::Controller(call) => self.tell_controller(now, call),
        }
    }

    /// An entry may have changed. Call this before the record is drained.
    fn update_holding(&mut self, now: Duration, remote: Option<&str>, resource: &str) {
        let holding = self.machines.holding(&context!(self, now), remote, resource);
        self.ownership.note_holding(&context!(self, now), remote, resource, holding);
    }

    fn tell_controller(&mut self, now: Duration, call: ForController) {
        let controller = &mut self.controller;
        match call {
            ForController::Inherit(resource) => controller.inherit(&resource),
            ForController::InheritRemote(remote, resources) => controller.inherit_remote(&remote, resources),
            ForController::ReadRemoteHistory(remote) => controller.read_remote_history(&remote, self.replica.trusted()),
            ForController::RedefineOperation(operation) => controller.redefine_operation(&operation),
            ForController::ProbeOrphan(probe) => controller.probe_orphan(now, probe),
            ForController::ProbeAgain(remote, resource) => controller.probe_again(now, remote.as_deref(), &resource),
            ForController::KeepEmptyHistory(resource) => controller.keep_empty_history(now, &resource),
            ForController::ForgetResource(remote, name) => controller.forget_resource(now, remote.as_deref(), &name),
        }
    }

    /// Takes over the entries of an earlier process.
    pub(crate) fn inherit(&mut self, resources: impl IntoIterator<Item = (String, Resource)>) {
        self.with_machines(Duration::ZERO, |it, _, _| it.inherit(resources));
    }

    /// An operation has ended. Returns its result for the controller; `None` if it is repeated.
    pub(super) fn observe(
        &mut self,
        now: Duration,
        (remote, call): (Option<&str>, u32),
        seen: &Observation<'_>,
        report: Report,
    ) -> Option<Report> {
        match self.with_machines(now, |it, cx, claims| it.judge(cx, claims, (remote, call), seen, report)) {
            Judgement::Unrecorded(report) => Some(report),
            Judgement::Repeated => None,
            Judgement::Replaced(probe, report) => {
                let report = self.observe(now, (remote, call), &Observation::of_remote(&probe, &report), report);
                self.with_machines(now, |it, _, _| it.send_entry(remote, seen.resource));
                report
            }
            Judgement::Final(proof, report) => {
                let cx = context!(self, now);
                if proof.may_have_migrated {
                    self.ownership.note_possible_arrival(&cx, remote, seen.resource, call);
                }
                self.ownership.note_result(&cx, remote, (seen.resource, call), proof.outcome);
                let is_stopped = proof.outcome == harness_ownership::Outcome::Stopped;
                self.with_machines(now, |it, cx, claims| it.record(cx, claims, remote, seen, proof));
                // On `pacemaker-remoted`, an entry ends with its connection, and its claim does not.
                if is_stopped || self.machines.has_entry(remote, seen.resource) {
                    self.update_holding(now, remote, seen.resource);
                }
                self.ownership.end_holding(&context!(self, now), remote, seen.resource, call);
                // Only now, because this may start the next operation.
                self.drain_ownership(now);
                Some(report)
            }
        }
    }

    /// Starts the probes of deleted connections. Returns whether the controller has taken any.
    pub(super) fn probe_connections(&mut self, now: Duration) -> bool {
        let probes = connection_probes(&context!(self, now), &mut self.ownership.claims());
        probes.iter().for_each(|probe| self.controller.probe_orphan(now, probe.clone()));
        let is_due = |name: &&str| probes.iter().any(|probe| probe.resource == *name);
        self.controller.unprobed_connections().filter(is_due).count() < probes.len()
    }
}

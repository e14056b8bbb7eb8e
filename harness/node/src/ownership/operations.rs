//! Translates operations and their results for the record.

use super::limits::primitive;
use super::{Support, member};
use crate::Services;
use crate::supervisor::shows_inactive;
use harness_ownership::{Name, Operation, Outcome, Role, Task};
use policy_core::coordinator::controller::{self, Report, op_status};
use policy_core::scheduler::model::{self, Model};
use std::time::Duration;

/// The exit codes of a monitor for a promoted instance: running, failed and degraded.
const PROMOTED: [i32; 3] = [8, 9, 191];
/// Those for a running instance that is not promoted.
const UNPROMOTED: [i32; 2] = [0, 190];

/// What a result proves ([OW-3.1]).
pub(crate) fn outcome(task: &str, interval_ms: u64, report: &Report, on_fail: Option<&str>) -> Outcome {
    let ignores_failure = on_fail.is_some_and(|it| it.eq_ignore_ascii_case("ignore"));
    let is_done = report.op_status == op_status::DONE;
    let is_ok = is_done && report.rc == 0;
    match task {
        _ if report.op_status == op_status::CANCELLED => Outcome::Unknown,
        // A recurring monitor ends no claim. If it finds too little, it has failed, and a stop or demotion follows.
        "monitor" if interval_ms > 0 && is_done && UNPROMOTED.contains(&report.rc) => Outcome::Active(Role::Started),
        _ if shows_inactive(task, interval_ms, report) && interval_ms == 0 => Outcome::Stopped,
        "stop" if ignores_failure => Outcome::Stopped,
        "demote" if is_ok || ignores_failure => Outcome::Demoted,
        "migrate_to" if is_ok => Outcome::Migrated,
        "start" | "migrate_from" if is_ok => Outcome::Active(Role::Started),
        "monitor" if PROMOTED.contains(&report.rc) => Outcome::Active(Role::Promoted),
        "monitor" if is_done && UNPROMOTED.contains(&report.rc) => Outcome::Unpromoted,
        // The coordinator stops a resource whose probe has failed.
        "monitor" if interval_ms == 0 && !ignores_failure => Outcome::Active(Role::Started),
        _ => Outcome::Unknown,
    }
}

impl Services {
    /// An operation that needs no claim, on this node or a remote one.
    fn operation_on(&mut self, now: Duration, remote: Option<&str>, resource: &str, call: u32) -> Operation {
        let machine = remote.map_or_else(|| member(self.config.id), Name::from);
        let guests = remote.and_then(|_| self.with_launcher(now, &machine)).into_iter().collect();
        Operation { call, machine, resource: resource.into(), task: Task::Other, guests }
    }

    fn with_launcher(&mut self, now: Duration, guest: &Name) -> Option<(Name, Name)> {
        Some((self.limits(now).remotes.get(guest)?.clone()?, guest.clone()))
    }

    /// Runs an operation of the controller once the record allows it.
    pub(crate) fn request_operation(&mut self, now: Duration, asked: controller::Operation) {
        if asked.interval_ms > 0 || asked.agent.class.as_deref() == Some("stonith") {
            return self.execute(now, &asked);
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
        let is_off = matches!(self.ownership.support, Support::NotAll) || self.is_beside_pacemaker();
        let (role, has_quorum) = (operation.role(), self.quorate);
        let is_checked = operation.task != Task::Other && !is_off && !self.ownership.is_disabled;
        let limit = is_checked.then(|| self.limits(now).of_role(&asked.resource, role, has_quorum)).flatten();
        if limit.is_some() {
            self.excuse_absent_nodes(now);
        }
        self.ownership.waiting.insert((operation.machine.clone(), operation.call), asked);
        self.ownership.record.request(operation, limit);
    }

    /// Tells the record of a result. Call this before the controller learns of it, so that the end of a claim is
    /// ordered before the next plan.
    pub(crate) fn note_result(&mut self, now: Duration, remote: Option<&str>, of: (&str, u32), outcome: Outcome) {
        let operation = self.operation_on(now, remote, of.0, of.1);
        self.ownership.record.handle_result(&operation, outcome);
        self.drain_ownership(now);
    }

    /// An earlier process has left a resource on this machine.
    pub(crate) fn inherit_claim(&mut self, resource: &str, is_promoted: bool) {
        let operation = self.operation_on(Duration::ZERO, None, resource, 0);
        self.ownership.record.note_active(&operation, if is_promoted { Role::Promoted } else { Role::Started });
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
        self.ownership.waiting.retain(|(machine, _), _| &**machine != remote);
        self.ownership.record.handle_disconnected(remote);
    }

    /// Takes over what the status shows on the remote nodes that are connected here. Other releases may have started
    /// it.
    pub(super) fn claim_remote_resources(&mut self, now: Duration) {
        let remotes: Vec<String> = self.remote_hosts().map(|(name, _)| name.to_owned()).collect();
        let read = || Model::read(&policy_core::prepare(self.cib().clone()).ok()?, &self.scheduling(now)).ok();
        let Some(model) = (!remotes.is_empty()).then(read).flatten() else { return };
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

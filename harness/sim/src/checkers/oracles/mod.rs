//! Safety rules 14 to 16, which judge by what agents and machines did. Elections do not make them forget anything.

mod constraints;
mod fencing;
mod quorum;

use crate::Simulation;
use agents::model::Role;
use agents::standard::{Call, Exit, ExitStatus, RunId};
use harness_node::supervisor::changes_resource;
use policy_core::scheduler::model::base_name;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Clone, Debug, Default)]
pub(crate) struct Oracles {
    /// The non-recurring agents that executors wait for, by host.
    running: BTreeMap<(String, RunId), Call>,
    /// The roles that agents have reported, by instance and host. A crash changes nothing here, because the cluster may
    /// not know of it yet.
    reported: BTreeMap<(String, String), Role>,
    /// The orderings when an operation last went to a remote host, by host, primitive and task. It can arrive long
    /// after the configuration has changed.
    sent_under: BTreeMap<[String; 3], Vec<[String; 2]>>,
    /// When each machine first took part in a cluster with quorum since it booted.
    in_service: BTreeMap<String, Duration>,
    /// When a member of each node's ring, or the node itself, last shut down.
    saw_shutdown: BTreeMap<String, Duration>,
    /// Machines whose service has ended by such a shutdown.
    shut_down: BTreeSet<String>,
    /// The oldest unanswered fencing of each machine.
    requested: BTreeMap<String, fencing::Request>,
    /// Machines that have lost the shared disk, and were not reset yet.
    isolated: BTreeSet<String>,
    /// Until when each node that was paused may count an expired vote of the quorum device.
    stale_votes: BTreeMap<String, Duration>,
}

impl Oracles {
    pub(crate) fn running(&self) -> impl Iterator<Item = (&str, &Call)> {
        self.running.iter().map(|((host, _), call)| (host.as_str(), call))
    }

    pub(crate) fn run_ends(&mut self, host: &str, run: RunId, exit: &Exit) -> Option<Call> {
        let call = self.running.remove(&(host.to_owned(), run))?;
        let place = (call.resource.clone(), host.to_owned());
        let code = match exit {
            Exit::Exited { code, .. } => Some(*code),
            Exit::Answered(answer) if answer.rc == ExitStatus::OK => Some(0),
            _ => None,
        };
        match (&*call.action, code) {
            ("stop", Some(0)) => self.reported.remove(&place),
            ("promote", Some(0)) | ("monitor", Some(8)) => self.reported.insert(place, Role::Promoted),
            ("start" | "demote" | "migrate_from" | "monitor", Some(0)) => self.reported.insert(place, Role::Started),
            _ => None,
        };
        Some(call)
    }

    fn was_reported(&self, primitive: &str, role: Role) -> bool {
        self.reported.iter().any(|((instance, _), reported)| base_name(instance) == primitive && *reported >= role)
    }

    pub(crate) fn executor_ends(&mut self, host: &str) {
        self.running.retain(|(other, _), _| other != host);
    }

    pub(crate) fn machine_stops(&mut self, host: &str) {
        self.executor_ends(host);
        self.in_service.remove(host);
        self.isolated.remove(host);
    }
}

impl Simulation {
    /// An executor has started an agent.
    pub(crate) fn judge_run(&mut self, host: &str, call: &Call) {
        if call.interval_ms > 0 || call.action.starts_with("meta") || self.oracles.is_none() {
            return;
        }
        if let Some(text) = changes_resource(call).then(|| self.broken_ordering(host, call)).flatten() {
            self.check.broken(self.now, 14, text);
        }
        self.note_service(host, call);
        self.oracles.iter_mut().for_each(|it| _ = it.running.insert((host.to_owned(), call.run), call.clone()));
    }
}

#[cfg(test)]
mod tests;

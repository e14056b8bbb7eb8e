//! The node's side: tracks which resources may be active on this machine, and tells the supervisor.
//!
//! The executor does not know enough for that. It forgets a resource in a cleanup, and all of them when the node's
//! process ends.

use super::{Configuration, ExitReason, Message, NodeState, Notice, Resource};
use crate::Services;
use agents::executor::{Orphan, Report};
use agents::standard::{Call, ExecutionStatus, ExitStatus, RunId, Standard};
use policy_core::coordinator::controller::{self, State};
use policy_core::scheduler::graph::Primitive;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// Whether a run may change the role of a resource.
pub fn changes_resource(call: &Call) -> bool {
    call.changes_resource()
}

/// Whether a result shows that its resource is stopped.
pub(super) fn is_inactive(report: &Report) -> bool {
    let (rc, op_status) = (report.rc.0.into(), report.status.code());
    shows_inactive(&report.action, report.interval_ms, &controller::Report { rc, op_status, ..Default::default() })
}

/// The same for a result as the controller gets it.
pub(crate) fn shows_inactive(action: &str, interval_ms: u64, report: &controller::Report) -> bool {
    let (probe, is_done) = (interval_ms == 0, report.op_status == ExecutionStatus::Done.code());
    match (action, u8::try_from(report.rc).map(ExitStatus)) {
        ("stop", Ok(ExitStatus::OK)) | ("monitor" | "status", Ok(ExitStatus::NOT_RUNNING)) if is_done => true,
        // As the scheduler reads these [ST-10.7].
        ("monitor" | "status", Ok(ExitStatus::INSTALLED | ExitStatus::ARGS)) if is_done => probe,
        ("monitor" | "status", _) => probe && report.op_status == ExecutionStatus::NotInstalled.code(),
        _ => false,
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Tracking {
    resources: BTreeMap<String, Resource>,
    /// Those that an earlier process has left, and of which no agent has reported since.
    unprobed: BTreeSet<String>,
    /// An earlier process may have left others.
    incomplete: bool,
    /// Adopted agents that have not ended.
    orphans: BTreeSet<RunId>,
    /// Set if the driver wants messages.
    messages: Option<VecDeque<Message>>,
    sent_joined: bool,
    /// The last value sent to the supervisor, possibly by an earlier process.
    pub(crate) watchdog_fencing: bool,
    /// Whether the supervisor has the current configuration.
    pub(crate) sent_configuration: bool,
}

impl Tracking {
    pub(crate) fn is_empty(&self) -> bool {
        self.resources.is_empty() && !self.incomplete
    }

    pub(crate) fn set_watchdog_fencing(&mut self, on: bool) {
        if std::mem::replace(&mut self.watchdog_fencing, on) != on {
            self.send(|| Message::WatchdogFencing(on));
        }
    }

    /// An agent is about to run.
    pub(crate) fn begins(&mut self, call: &Call) {
        if changes_resource(call) && matches!(&*call.action, "start" | "promote" | "migrate_from") {
            let (agent, parameters) = (call.agent.clone(), (*call.parameters).clone());
            let promoted =
                call.action == "promote" || self.resources.get(&*call.resource).is_some_and(|it| it.promoted);
            self.set(&call.resource, Resource { agent, parameters, promoted });
        }
    }

    /// An agent has ended.
    pub(crate) fn exited(&mut self, run: RunId) {
        if self.orphans.remove(&run) {
            self.send(|| Message::AgentEnded(run));
        }
    }

    /// An operation has ended.
    pub(crate) fn ended(&mut self, report: &Report) {
        if report.agent.standard == Standard::Stonith || report.status == ExecutionStatus::Cancelled {
            return;
        }
        let name = &report.resource;
        self.unprobed.remove(name);
        // Only proof of a stop removes a resource. After a failure or a timeout it may still be active.
        if is_inactive(report) {
            if self.resources.remove(name).is_some() || self.incomplete {
                self.send(|| Message::Inactive(name.clone()));
            }
            return;
        }
        let known = self.resources.get(name);
        let promoted = match (&*report.action, report.rc) {
            ("notify", _) => return,
            (_, ExitStatus::RUNNING_PROMOTED | ExitStatus::FAILED_PROMOTED | ExitStatus::DEGRADED_PROMOTED) => true,
            ("demote" | "monitor", _) if report.is_ok() => false,
            _ => known.is_some_and(|known| known.promoted),
        };
        // The coordinator never stops a resource because of a failure that it ignores.
        let is_ignored = report.parameters.get("CRM_meta_on_fail").is_some_and(|it| it.eq_ignore_ascii_case("ignore"));
        let is_running = report.is_ok() || report.rc == ExitStatus::DEGRADED || promoted;
        if known.is_none() && report.action == "monitor" && is_ignored && !is_running {
            return;
        }
        let reloaded = report.action.starts_with("reload") && report.is_ok();
        let resource = match known.filter(|_| !reloaded) {
            Some(known) if known.promoted == promoted => return,
            Some(known) => Resource { promoted, ..known.clone() },
            None => Resource { agent: report.agent.clone(), parameters: (*report.parameters).clone(), promoted },
        };
        self.set(name, resource);
    }

    fn set(&mut self, name: &str, resource: Resource) {
        self.send(|| Message::Active(name.to_owned(), resource.clone()));
        self.resources.insert(name.to_owned(), resource);
    }

    fn send(&mut self, message: impl FnOnce() -> Message) {
        if let Some(messages) = &mut self.messages {
            messages.push_back(message());
        }
    }
}

impl Services {
    /// From now on there are [messages](crate::ServicesOutput::Supervisor) for a supervisor. Call this before any other
    /// input.
    ///
    /// `inherited` is what an earlier process of this node has left since the machine booted. Unless
    /// that is `complete`, anything may be active.
    pub fn supervise(&mut self, inherited: &NodeState, complete: bool) {
        self.tracking.messages = Some(VecDeque::from([Message::Serving]));
        self.tracking.incomplete = !complete;
        if complete {
            self.note_inheritance_complete();
        }
        let stored = std::mem::take(&mut self.tracking.watchdog_fencing);
        self.tracking.set_watchdog_fencing(stored || inherited.watchdog_fencing);
        if inherited.watchdog_fencing {
            self.watchdogs.note_crash();
        }
        for (name, resource) in inherited.resources() {
            self.controller.inherit(&Primitive {
                id: name.clone(),
                class: Some(resource.agent.standard.to_string()),
                provider: resource.agent.provider.clone(),
                agent: Some(resource.agent.type_name.clone()),
                ..Primitive::default()
            });
            self.inherit_claim(&name, resource.promoted);
            self.tracking.set(&name, resource);
            self.tracking.unprobed.insert(name);
        }
    }

    /// [Adopts](agents::executor::Executor::adopt) an agent that an earlier process has left on this machine. Call this
    /// at the start, after [`Services::supervise`] if there is a supervisor.
    pub fn adopt(&mut self, now: Duration, orphan: &Orphan) -> RunId {
        let run = self.executor.adopt(now, orphan);
        self.tracking.orphans.insert(run);
        if let Some(process) = orphan.process {
            // If this node ends too, its supervisor must not stop the resource before that agent has ended.
            self.tracking.send(|| Message::AgentStarted { run, process, timeout_ms: orphan.timeout_ms });
        }
        self.call_attention(orphan);
        self.wake = self.next_timeout();
        run
    }

    /// The next message for the supervisor. Pass all on before carrying out other outputs.
    pub(crate) fn poll_supervisor(&mut self) -> Option<Message> {
        self.tracking.messages.as_ref()?;
        // The configuration goes first: without it the supervisor can neither stop a resource nor send notices.
        if !self.tracking.resources.is_empty() && !std::mem::replace(&mut self.tracking.sent_configuration, true) {
            return Some(Message::Configured(self.configuration_for_supervisor()));
        }
        if !self.tracking.sent_joined && self.has_joined() {
            self.tracking.sent_joined = true;
            return Some(Message::Joined);
        }
        self.tracking.messages.as_mut()?.pop_front()
    }

    /// What a node sends itself when it [stays down](ExitReason::StaysDown), before it leaves the ring. The coordinator
    /// would make its plan before the supervisor's first notice arrives.
    pub fn last_notice(&self) -> Option<Notice> {
        let resources = &self.tracking.resources;
        let needed = !resources.is_empty() && !self.is_beside_pacemaker();
        needed.then(|| Notice::of_node(self.config.id, self.config.life, resources))
    }

    /// The exit reason for this exit code. The cluster cannot have stopped resources that it has not probed yet.
    pub(crate) fn exit_reason(&self, code: u8) -> ExitReason {
        if code == 0 && self.tracking.unprobed.is_empty() { ExitReason::Left } else { ExitReason::StaysDown }
    }

    pub(crate) fn report_exit(&mut self, code: u8) {
        let exit_reason = self.exit_reason(code);
        self.tracking.send(|| Message::Ends(exit_reason));
    }

    fn has_joined(&self) -> bool {
        (self.quorate || self.controller.options().ignores_quorum)
            && self.cib_is_synchronized()
            && matches!(self.state(), State::NotDc | State::TransitionEngine | State::Idle)
    }

    fn configuration_for_supervisor(&self) -> Configuration {
        Configuration {
            id: self.config.id,
            name: self.config.name.clone(),
            cib: crate::storage::configuration_of(self.cib()).write(),
            utc_offset: self.planning.utc_offset,
            beside_pacemaker: self.is_beside_pacemaker(),
        }
    }
}

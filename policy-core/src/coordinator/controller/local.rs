//! Runs operations for the coordinator on this node, and records their results ([CT-6]).

use super::agent::agent_of;
use super::join_history::entries_of;
use super::lrm::Lrm;
use super::record::{Record, ResourceHistory, WITHOUT_HISTORY, op_status};
use super::{Alert, CibWrite, Controller, Event, Message, NodeId, Operation, Output, Receiver, Report, State};
use crate::coordinator::attributes;
use crate::coordinator::transition::TransitionKey;
use crate::scheduler::graph::{Action, Place, Primitive};
use cib_core::xml::{Document, XmlNode};
use std::sync::Arc;
use std::time::Duration;

/// A recurring operation with a longer start delay than this is answered at once ([CT-6.1]).
const LONG_DELAY_MS: u64 = 5 * 60 * 1000;

/// The origin of entries written with a result.
const ORIGIN: &str = "controld_update_resource_history";

impl Operation {
    /// The operation that an action of a graph asks for.
    pub(crate) fn of_action(action: &Action, primitive: &Primitive, key: String, feature_set: String) -> Self {
        // Anonymous instances share the name of the configured resource on their node [CT-6.1].
        let resource = primitive.id.clone();
        let number = |name| action.meta_number(name).unwrap_or(0).max(0) as u64;
        let watches_device = primitive.class.as_deref() == Some("stonith")
            && action.element.operation == "monitor"
            && action.interval_ms() > 0;
        let device_timeout = action
            .attribute("pcmk_monitor_timeout")
            .filter(|_| watches_device)
            .and_then(|text| u64::try_from(cib_core::rules::parse_milliseconds(text).ok()?).ok())
            .filter(|&ms| ms > 0);
        Operation {
            call: 0,
            remote: None,
            agent: primitive.clone(),
            resource,
            task: action.element.operation.clone(),
            interval_ms: action.interval_ms(),
            timeout_ms: match device_timeout.unwrap_or(number("timeout")) {
                0 => action.interval_ms(),
                timeout => timeout,
            },
            start_delay_ms: number("start_delay"),
            parameters: action
                .attributes
                .iter()
                .chain(&action.params)
                .filter(|(name, _)| name != "CRM_meta_op_target_rc")
                .cloned()
                .collect(),
            target_rc: action.target_rc(),
            key: Some(key),
            feature_set,
            shutdown_lock: action.shutdown_lock,
        }
    }
}

/// The resource of an operation key, or all of it.
fn resource_of(key: &str) -> String {
    super::matching::split_key(key).map_or(key, |(resource, ..)| resource).to_owned()
}

/// False with `record-pending=false`.
fn asks_for_pending_entry(operation: &Operation) -> bool {
    operation.meta("record_pending").is_none_or(|value| cib_core::rules::is_true(Some(value)))
}

impl Controller {
    /// Handles an operation for this node, or for a remote node that is connected here ([CT-6.1]).
    pub(super) fn invoke(&mut self, now: Duration, action: &Action, key: &str, feature_set: String) {
        let unknown = || Primitive { id: resource_of(&action.element.key), ..Primitive::default() };
        let primitive = action.primitive.clone().unwrap_or_else(unknown);
        let mut operation = Operation::of_action(action, &primitive, key.to_owned(), feature_set);
        let place = action.element.node.as_ref().map_or(self.me.name.as_str(), |p| p.name.as_str());
        operation.remote = (!place.eq_ignore_ascii_case(&self.me.name)).then(|| place.to_owned());
        // An instance that was started while its clone was unique keeps that name until it stops.
        let former = primitive.long_id.as_ref().filter(|name| {
            let history = self.lrm(operation.remote.as_deref()).and_then(|lrm| lrm.remembered.get(*name));
            history.is_some_and(|it| it.last_call > 0 && !it.shows_stopped())
        });
        if let Some(name) = former {
            (operation.resource, operation.agent.id) = (name.clone(), name.clone());
            let unique = operation.parameters.iter_mut().filter(|it| it.0 == "CRM_meta_globally_unique");
            unique.for_each(|it| it.1 = "true".to_owned());
        }
        if let Some(reason) = self.missing_connection(operation.remote.as_deref()) {
            if operation.task == "cancel" {
                // The operation has ended with the connection. Its entry would have it cancelled in every plan.
                self.delete_entry(operation.remote.as_deref(), &action.element.key, None);
                return self.reply(&operation, Report::default());
            }
            if let ("demote", Some(remote)) = (operation.task.as_str(), &operation.remote) {
                // Other failures lead to a stop, or to a restart of the connection. After this one, both would wait for
                // the next demotion, and that would fail too.
                self.record_loss(now, remote);
            }
            let report = self.failed_now(now, 1, op_status::NOT_CONNECTED, reason).of_unanswered(&operation);
            return self.synthesize(&operation, report);
        }
        if primitive.class.is_none() || primitive.agent.is_none() {
            let report = self.failed_now(now, 6, op_status::ERROR, "Invalid resource definition");
            return self.synthesize(&operation, report);
        }
        if operation.task == "cancel" {
            let task = action.meta("operation").unwrap_or("monitor").to_owned();
            let call = action.meta_number("call_id").and_then(|id| u32::try_from(id).ok()).filter(|&id| id > 0);
            self.cancel_asked(operation.clone(), &task, action.interval_ms(), call);
            return self.watch_after_cancel(now, operation);
        }
        self.map_reload(&mut operation);
        if let Some(reason) = self.refusal_to_run(&operation.task) {
            let report =
                Report { rc: 1, op_status: op_status::INVALID, exit_reason: reason.to_owned(), ..Report::default() };
            if operation.task == "start" && self.shutdown.has_begun() {
                self.machine.append(super::fsa::Input::Shutdown);
            }
            return self.reply(&operation, report);
        }
        self.begin(now, operation);
    }

    /// Probes a resource that the scheduler cannot probe, because it has left the configuration. Does nothing while
    /// another operation of it is about to give a result.
    #[doc(hidden)]
    pub fn probe_orphan(&mut self, now: Duration, mut probe: Operation) {
        let is_other = |it: &Record| it.operation.resource != probe.resource || !it.awaits_result();
        let is_free = self.lrm(probe.remote.as_deref()).is_some_and(|lrm| lrm.operations.values().all(is_other));
        if is_free && self.missing_connection(probe.remote.as_deref()).is_none() {
            probe.feature_set = self.me.feature_set.to_string();
            self.begin(now, probe);
            self.run(now);
        }
    }

    /// The result of a running operation will be about this agent and these parameters, and is recorded with them.
    #[doc(hidden)]
    pub fn redefine_operation(&mut self, operation: &Operation) {
        if let Some(record) =
            self.lrm(operation.remote.as_deref()).and_then(|it| it.operations.get_mut(&operation.call))
        {
            record.operation = Arc::new(operation.clone());
        }
    }

    /// Gives an operation its number, cancels the one that it replaces, records it as pending and has it executed.
    fn begin(&mut self, now: Duration, mut operation: Operation) {
        self.note_use_of_quorum();
        self.quorum.note_plan();
        let remote = operation.remote.clone();
        let Some(lrm) = self.lrm(remote.as_deref()) else { return };
        operation.call = lrm.next_call;
        lrm.next_call += 1;
        let remembered = lrm.resource(&operation.resource, &operation.agent);
        // Stop with the parameters that the resource runs with. With changed ones, the agent could report success and
        // leave the old instance running.
        if operation.task == "stop" && !remembered.stop_parameters.is_empty() {
            operation.parameters.retain(|(n, _)| n.starts_with("CRM_meta_"));
            operation.parameters.extend(remembered.stop_parameters.iter().cloned());
        }
        let moves_connection = operation.is_connection() && operation.task == "migrate_to";
        // A demotion cancels the monitors, so the stop after it would find none.
        if matches!(operation.task.as_str(), "stop" | "demote") {
            self.end_pending_of(remote.as_deref(), &operation.resource);
        }
        // Cancel monitors first, or they would report the intended change of state as a failure.
        if operation.interval_ms == 0 && !matches!(operation.task.as_str(), "monitor" | "notify") && !moves_connection {
            self.cancel_recurring_of(remote.as_deref(), &operation.resource);
        }
        if operation.interval_ms > 0 {
            self.cancel_same(&operation);
        }
        if !operation.is_reprobe() && !self.defers_pending(now, &operation) {
            self.write_pending(now, &operation);
        }
        self.log(Event::Executing {
            task: operation.task.clone(),
            resource: operation.resource.clone(),
            node: self.place_of(remote.as_deref()).name,
        });
        let report = self.failed_now(now, 193, op_status::PENDING, "");
        let record =
            Record { operation: Arc::new(operation.clone()), call_id: i64::from(operation.call), report, agent: None };
        if let Some(lrm) = self.lrm(remote.as_deref()) {
            lrm.operations.insert(operation.call, record);
        }
        if operation.interval_ms > 0 && operation.start_delay_ms > LONG_DELAY_MS {
            let expected = Report { rc: operation.target_rc, ..Report::default() };
            self.note_last_result(remote.as_deref(), operation.call, &expected);
            self.reply(&operation, expected);
        }
        if operation.is_connection() && !self.compatibility.can_connect_to_remotes() {
            self.refuse_connection(now, &operation);
        } else if operation.is_connection() {
            self.run_connection(now, &operation);
        } else {
            self.watch_connection(now, &operation);
            self.execute(operation);
        }
    }

    /// Gives an operation to its executor once the meta-data of its agent is known. A start reads the meta-data again.
    fn execute(&mut self, operation: Operation) {
        let Some(key) = agent_of(&operation.agent, &operation.task) else {
            return self.outputs.push_back(Output::Execute(operation));
        };
        if self.agents.must_ask(&key, &operation) {
            self.outputs.push_back(Output::AskAgent { agent: key.clone(), remote: operation.remote.clone() });
        }
        self.outputs.extend(self.agents.admit(key, operation).map(Output::Execute));
    }

    /// The meta-data of an agent has arrived, or it has none: executes the operations that waited for it.
    pub fn handle_agent(&mut self, now: Duration, agent: super::AgentKey, meta: Option<super::AgentMeta>) {
        for operation in self.agents.learn(agent, meta) {
            let active =
                self.lrm(operation.remote.as_deref()).is_some_and(|l| l.operations.contains_key(&operation.call));
            if active {
                self.outputs.push_back(Output::Execute(operation));
            }
        }
        self.run(now);
    }

    /// The meta-data of an agent, if an operation has needed it.
    #[doc(hidden)]
    pub fn agent_meta(&self, agent: &Primitive) -> Option<Arc<super::AgentMeta>> {
        self.agents.of(&agent_of(agent, "start")?)
    }

    /// Replaces `reload` and `reload-agent` by the one that the agent supports ([CT-6.1] step 5).
    fn map_reload(&self, operation: &mut Operation) {
        if !matches!(operation.task.as_str(), "reload" | "reload-agent") {
            return;
        }
        let legacy = self.agents.get(operation).is_some_and(|m| m.reload == super::Reload::Legacy);
        operation.task = if legacy { "reload" } else { "reload-agent" }.to_owned();
    }

    pub(super) fn refusal_to_run(&self, task: &str) -> Option<&'static str> {
        if task == "start" && self.shutdown.has_begun() {
            return Some("Not attempting start due to shutdown in progress");
        }
        let may = matches!(self.state(), State::NotDc | State::PolicyEngine | State::TransitionEngine);
        // During an election or join, the request may come from a former coordinator. A stop is still allowed, because
        // it cannot make a resource run twice.
        (task != "stop" && !may).then_some("Controller cannot attempt actions at this time")
    }

    /// Reports the result of an operation that never reached an executor.
    fn synthesize(&mut self, operation: &Operation, report: Report) {
        if self.end_reprobe(operation, &report) {
            return;
        }
        if Record::is_recordable(&operation.task) {
            let record = Record { operation: Arc::new(operation.clone()), call_id: 0, report, agent: None };
            let place = self.place_of(operation.remote.as_deref());
            self.write_record(&record, &place);
        } else {
            self.reply(operation, report);
        }
    }

    /// A direct answer to the coordinator, for results that are not recorded.
    pub(super) fn reply(&mut self, operation: &Operation, report: Report) {
        let Some(key) = operation.key.clone() else { return };
        let (op_status, rc) = operation.recorded_codes(&report);
        let report = Report { op_status, rc, ..report };
        let message = Message::Result {
            place: self.place_of(operation.remote.as_deref()),
            resource: operation.resource.clone(),
            key,
            operation_key: operation.operation_key(),
            report,
        };
        self.send(Receiver::Dc, message);
    }

    /// Deletes an entry of a history; with a call, only if it is of that one.
    pub(super) fn delete_entry(&mut self, remote: Option<&str>, key: &str, call: Option<u32>) {
        let place = self.place_of(remote);
        let of_call = call.map_or_else(String::new, |call| format!(" and @call-id='{call}'"));
        let xpath = format!("/cib/status/node_state[@uname='{}']//lrm_rsc_op[@id='{key}'{of_call}]", place.name);
        self.delete_in_history(&place.uuid, xpath);
    }

    /// The running or waiting operation of a resource on a machine, as a history entry. Pacemaker's controller leaves
    /// it out when it joins a coordinator, which may then start the resource on another node while the first start is
    /// still running here. So this controller includes it ([CT-6.4]: "the pending entry tells the scheduler that
    /// something may be running").
    pub(super) fn in_flight(lrm: &Lrm, resource: &str) -> Option<Record> {
        let of = |r: &&Record| {
            let operation = &r.operation;
            operation.resource == resource
                && operation.interval_ms == 0
                && Record::is_recordable(&operation.task)
                && !operation.is_reprobe()
        };
        lrm.operations.values().rev().find(of).map(|record| Record { call_id: -1, ..record.clone() })
    }

    /// [CT-6.4]
    pub(super) fn write_pending(&mut self, now: Duration, operation: &Operation) {
        // A member reports its own operations in a join, but nothing else tells a new coordinator of remote ones, or of
        // those of a member that is lost while it shuts down.
        let is_needed = (operation.remote.is_some() || self.shutdown.has_begun()) && operation.task != "monitor";
        if !Record::is_recordable(&operation.task) || !(is_needed || asks_for_pending_entry(operation)) {
            return;
        }
        let report = self.failed_now(now, 193, op_status::PENDING, "");
        let agent = self.agents.get(operation);
        let record = Record { operation: Arc::new(operation.clone()), call_id: -1, report, agent };
        let place = self.place_of(operation.remote.as_deref());
        self.write_record(&record, &place);
    }

    /// Writes the pending entries that `record-pending=false` has left out. A member that is lost after its shutdown
    /// request is fenced only if its history shows an active resource ([CT-6.4]).
    pub(super) fn write_omitted_pending(&mut self, now: Duration) {
        let active = self.own.operations.values().map(|record| &record.operation);
        let omitted: Vec<_> = active.filter(|operation| !asks_for_pending_entry(operation)).cloned().collect();
        for operation in omitted {
            self.write_pending(now, &operation);
        }
    }

    /// Merges one result into the history of a node ([CT-6.2]).
    pub(super) fn write_record(&mut self, record: &Record, place: &Place) {
        let write = self.history_write([(place, record)]);
        self.write_history(&place.uuid, || entries_of(record), write);
    }

    /// The write that merges results into the histories of their nodes. Those of one node should follow each other.
    pub(super) fn history_write<'r>(&self, results: impl IntoIterator<Item = (&'r Place, &'r Record)>) -> CibWrite {
        CibWrite::merge("status", |doc, root| {
            let mut last = None;
            for (place, record) in results {
                let known = last.filter(|(of, _)| *of == place).map(|(_, resources)| resources);
                let resources = known.unwrap_or_else(|| self.append_history(doc, root, place));
                last = Some((place, resources));
                let operation = &record.operation;
                let container = operation.meta("container");
                let element =
                    ResourceHistory::write_resource(&operation.agent, &operation.resource, container, doc, resources);
                if let Some(lock) = operation.shutdown_lock {
                    let ok = record.report.op_status == op_status::DONE;
                    let locked = (operation.task == "stop" && ok && record.report.rc == 0)
                        || (operation.task == "monitor" && record.report.rc == 7);
                    doc.set_attr(element, "shutdown-lock", &if locked { lock } else { 0 }.to_string());
                }
                record.write(doc, element, self.on_node(place, record), ORIGIN);
            }
        })
    }

    /// Appends the state of a node with an empty history, and returns its `lrm_resources`.
    pub(super) fn append_history(&self, doc: &mut Document, status: XmlNode, place: &Place) -> XmlNode {
        let state = doc.append(status, "node_state");
        doc.set_attr(state, "id", &place.uuid);
        doc.set_attr(state, "uname", &place.name);
        if self.is_remote(&place.name) {
            doc.set_attr(state, "remote_node", "true");
        }
        doc.set_attr(state, "crm-debug-origin", ORIGIN);
        let lrm = doc.append(state, "lrm");
        doc.set_attr(lrm, "id", &place.uuid);
        doc.append(lrm, "lrm_resources")
    }

    /// Handles a report of this node's executor: the end of an operation, or a new result of a recurring one
    /// ([CT-6.1]).
    pub fn handle_report(&mut self, now: Duration, call: u32, report: Report) {
        self.take_report(None, call, report);
        self.run(now);
    }

    pub(super) fn take_report(&mut self, remote: Option<&str>, call: u32, mut report: Report) {
        let Some(known) = self.lrm(remote).and_then(|lrm| lrm.operations.get(&call)) else { return };
        let (removal_asked, is_first) = (known.is_awaited(), known.is_pending());
        let mut operation = Arc::clone(&known.operation);
        // No plan has expected a certain role from the probe of an orphan, so none is a failure.
        if operation.key.is_none() && operation.is_probe() && matches!(report.rc, 0 | 7 | 8) {
            Arc::make_mut(&mut operation).target_rc = report.rc;
        }
        // The scheduler orders the results of one call by their times. Two may fall into one second, and the clock may
        // have been set back.
        let is_tie = report.changed > 0 && report.changed == known.report.changed && !known.awaits_result();
        if operation.interval_ms > 0 && (is_tie || report.changed < known.report.changed) {
            report.changed = known.report.changed.saturating_add(1);
        }
        if report.op_status == op_status::ERROR && matches!(report.rc, 7 | 8 | 190 | 191) {
            report.op_status = op_status::DONE;
        }
        // Agents pass on the output of programs, which may contain colour codes, and this text goes to other nodes and
        // the status.
        report.exit_reason = cib_core::xml::storable(&report.exit_reason).into_owned();
        let cancelled = report.op_status == op_status::CANCELLED;
        let agent = self.agents.get(&operation);
        let record = Record { operation, call_id: i64::from(call), report, agent };
        if let Some(lrm) = self.lrm(remote).filter(|_| record.operation.interval_ms == 0 || cancelled) {
            lrm.operations.remove(&call);
        }
        if !removal_asked {
            self.note_last_result(remote, call, &record.report);
        }
        self.announce(&record);
        if self.end_reprobe(&record.operation, &record.report) {
            return;
        }
        self.settle(&record, cancelled, removal_asked);
        if cancelled && is_first && record.operation.interval_ms > 0 {
            // A stop that no plan has ordered has ended it, and the coordinator still waits for its first result.
            self.reply(&record.operation, Report { rc: 1, op_status: op_status::INVALID, ..record.report.clone() });
        }
        let Some(lrm) = self.lrm(remote) else { return };
        if let Some(remembered) = lrm.remembered.get_mut(&record.operation.resource) {
            remembered.remember(&record);
        }
    }

    /// Records the last result of a recurring operation: nobody waits for its first result any more.
    fn note_last_result(&mut self, remote: Option<&str>, call: u32, report: &Report) {
        if let Some(record) = self.lrm(remote).and_then(|lrm| lrm.operations.get_mut(&call)) {
            record.report = report.clone();
        }
    }

    fn settle(&mut self, record: &Record, cancelled: bool, removal_asked: bool) {
        let operation = &record.operation;
        if cancelled && operation.interval_ms > 0 {
            if removal_asked {
                self.cancelled(record);
            }
        } else if !cancelled && Record::is_recordable(&operation.task) {
            let place = self.place_of(operation.remote.as_deref());
            if !self.defers_result(record, &place) {
                self.write_record(record, &place);
            }
        } else {
            self.reply(operation, record.report.clone());
        }
    }

    /// A recurring operation has ended because a transition cancelled it. Deletes its entry, which tells the
    /// coordinator.
    pub(super) fn cancelled(&mut self, record: &Record) {
        let operation = &record.operation;
        let remote = operation.remote.as_deref();
        self.delete_entry(remote, &operation.operation_key(), None);
        let failed_last = self.lrm(remote).and_then(|lrm| lrm.remembered.get(&operation.resource)).is_some_and(|it| {
            let mut failures = it.recurring.iter().filter(|r| r.is_failed()).chain(it.last_failure.as_deref());
            failures.any(|f| f.operation.operation_key() == operation.operation_key())
        });
        self.forget_recurring(operation);
        if failed_last {
            // It may have no entry whose deletion would tell the coordinator.
            self.reply(operation, record.report.clone());
        }
    }

    fn announce(&mut self, record: &Record) {
        let (operation, report) = (&record.operation, &record.report);
        let node = self.place_of(operation.remote.as_deref()).name;
        self.log(Event::Result {
            task: operation.task.clone(),
            interval_ms: operation.interval_ms,
            resource: operation.resource.clone(),
            node: node.clone(),
            timeout_ms: operation.timeout_ms,
            target_rc: operation.target_rc,
            report: report.clone(),
        });
        if matches!(operation.task.as_str(), "meta-data") || (operation.is_probe() && report.rc == operation.target_rc)
        {
            return;
        }
        let alert = Alert::Resource {
            node,
            resource: operation.resource.clone(),
            task: operation.task.clone(),
            interval_ms: operation.interval_ms,
            rc: report.rc,
            target_rc: operation.target_rc,
            op_status: report.op_status,
            exec_ms: report.exec_ms,
            timeout_ms: operation.timeout_ms,
        };
        self.alert(&alert);
    }

    /// [CT-6.8]
    pub(super) fn fail_resource(
        &mut self,
        now: Duration,
        resource: &str,
        remote: Option<&str>,
        agent: Option<Primitive>,
        reason: &str,
    ) {
        let Some(lrm) = self.lrm(remote) else { return };
        let remembered = match agent {
            Some(agent) => lrm.resource(resource, &agent),
            None => match lrm.remembered.get_mut(resource) {
                Some(remembered) => remembered,
                None => return,
            },
        };
        let agent = remembered.agent.clone();
        let call_id = match remembered.last_call {
            // The member that had the connection before may have written its history.
            _ if remote.is_some() => i64::from(lrm.next_call),
            0 => WITHOUT_HISTORY,
            last => last + 1,
        };
        if call_id == i64::from(lrm.next_call) {
            // A stop with the same call id would not count as later than the failure, and be repeated.
            lrm.next_call += 1;
        }
        let operation = Operation {
            call: 0,
            remote: remote.map(str::to_owned),
            agent,
            resource: resource.to_owned(),
            task: "asyncmon".to_owned(),
            interval_ms: 0,
            timeout_ms: 0,
            start_delay_ms: 0,
            parameters: Vec::new(),
            target_rc: 0,
            key: Some(TransitionKey::outside(call_id, 0).to_string()),
            feature_set: self.me.feature_set.to_string(),
            shutdown_lock: None,
        };
        let report = self.failed_now(now, 1, op_status::DONE, reason);
        let record = Record { operation: Arc::new(operation), call_id, report, agent: None };
        self.announce(&record);
        let place = self.place_of(remote);
        self.write_record(&record, &place);
        if let Some(remembered) = self.lrm(remote).and_then(|lrm| lrm.remembered.get_mut(resource)) {
            remembered.remember(&record);
        }
    }

    /// Clears failures for the coordinator ([CT-5.14]).
    pub(super) fn clear_failures(&mut self, from: NodeId, clearing: &super::Clearing) {
        let super::Clearing { resource, operation, place, key } = clearing;
        let request = attributes::Request::ClearFailure {
            resource: Some(resource.clone()),
            operation: operation.clone(),
            node: Some(place.name.clone()),
        };
        self.outputs.push_back(Output::Attribute(request));
        let mut entry = format!("@id='{resource}_last_failure_0'");
        if let Some((task, interval)) = operation {
            entry.push_str(&format!(" and @operation_key='{resource}_{task}_{interval}'"));
        }
        let remote = (place.name != self.me.name).then_some(place.name.as_str());
        if remote.is_some() {
            // A member that has taken the connection over does not know the monitor that is failing. Without its entry,
            // the next plan starts it again.
            let failure = format!("../lrm_rsc_op[{entry}]");
            entry = format!(
                "({entry}) or (@id={failure}/@operation_key and (@call-id={failure}/@call-id or @call-id='-1'))"
            );
        }
        let xpath = format!("/cib/status/node_state[@id='{}']//lrm_rsc_op[{entry}]", place.uuid);
        self.delete_in_history(&place.uuid, xpath);
        let matches = |r: &Record| {
            operation.as_ref().is_none_or(|(t, i)| r.operation.task == *t && r.operation.interval_ms == *i)
        };
        self.restart_failing(remote, |r| r.operation.resource == *resource && matches(r));
        if let Some(remembered) = self.lrm(remote).and_then(|lrm| lrm.remembered.get_mut(resource)) {
            remembered.last_failure = remembered.last_failure.take().filter(|r| !matches(r));
        }
        let operation_key = format!("{resource}_clear_failcount_0");
        let message = Message::Result {
            place: place.clone(),
            resource: resource.clone(),
            key: key.clone(),
            operation_key,
            report: Report::default(),
        };
        self.send(Receiver::Node(from), message);
    }
}

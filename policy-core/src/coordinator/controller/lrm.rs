//! A controller's data about one executor: its own, or that of a remote node that is connected here ([CT-6.1]).

use super::record::{Record, ResourceHistory};
use super::{Controller, Operation, Output, Report, op_status, operation_key};
use crate::scheduler::graph::{Place, Primitive};
use std::time::Duration;

use std::collections::BTreeMap;

/// The active operations and the history of one executor.
#[derive(Clone, Debug)]
pub(super) struct Lrm {
    /// The node, by its names in the CIB.
    pub(super) place: Place,
    /// Active operations by call.
    pub(super) operations: BTreeMap<u32, Record>,
    pub(super) next_call: u32,
    pub(super) remembered: BTreeMap<String, ResourceHistory>,
}

impl Lrm {
    pub(super) fn new(name: &str, uuid: &str) -> Self {
        Lrm {
            place: Place { name: name.to_owned(), uuid: uuid.to_owned() },
            operations: BTreeMap::new(),
            next_call: 1,
            remembered: BTreeMap::new(),
        }
    }

    /// The history of a resource, which is created if it is new.
    pub(super) fn resource(&mut self, name: &str, agent: &Primitive) -> &mut ResourceHistory {
        self.remembered.entry(name.to_owned()).or_insert_with(|| ResourceHistory::new(agent.clone()))
    }
}

impl Controller {
    /// The executor of a remote node, or this node's own.
    pub(super) fn lrm(&mut self, remote: Option<&str>) -> Option<&mut Lrm> {
        match remote {
            None => Some(&mut self.own),
            Some(name) => self.remote_lrms.get_mut(name),
        }
    }

    /// The node on which operations of an executor run.
    pub(super) fn place_of(&self, remote: Option<&str>) -> Place {
        match remote {
            None => self.own.place.clone(),
            Some(name) => Place { name: name.to_owned(), uuid: name.to_owned() },
        }
    }

    /// Cancels operations of an executor and forgets them, so that later reports are ignored. If a transition is
    /// waiting for the end of one of them ([CT-6.5]), it gets it.
    fn cancel_where(&mut self, remote: Option<&str>, which: impl Fn(&Operation) -> bool) {
        let Some(lrm) = self.lrm(remote) else { return };
        let hit: Vec<u32> = lrm.operations.iter().filter(|(_, r)| which(&r.operation)).map(|(call, _)| *call).collect();
        for call in hit {
            let Some(record) = self.lrm(remote).and_then(|lrm| lrm.operations.remove(&call)) else { continue };
            if record.is_awaited() {
                self.cancelled(&record);
            } else {
                self.ask_cancel(&record.operation);
            }
        }
    }

    /// Cancels an active operation with the same resource, task and interval.
    pub(super) fn cancel_same(&mut self, operation: &Operation) {
        self.cancel_where(operation.remote.as_deref(), |o| {
            o.resource == operation.resource && o.task == operation.task && o.interval_ms == operation.interval_ms
        });
    }

    pub(super) fn cancel_recurring_of(&mut self, remote: Option<&str>, resource: &str) {
        self.cancel_where(remote, |o| o.resource == resource && o.interval_ms > 0);
    }

    /// Ends the pending entries of a resource's recurring operations. If such an operation failed at once, or never
    /// reported a result, its entry stays pending, and the stop of its resource does not overwrite it ([CT-6.3],
    /// [CT-6.4]). The scheduler would take the stopped instance for a monitored one, and with a clone it would start
    /// and stop another instance repeatedly.
    pub(super) fn end_pending_of(&mut self, remote: Option<&str>, resource: &str) {
        let place = self.place_of(remote);
        let Some(lrm) = self.lrm(remote) else { return };
        let left = |r: &&Record| {
            let of_resource = r.operation.resource == resource && r.operation.interval_ms > 0;
            of_resource && !r.is_awaited() && (r.is_pending() || r.is_failed())
        };
        let keys: Vec<String> = lrm.operations.values().filter(left).map(|r| r.operation.operation_key()).collect();
        for key in keys {
            let entry = format!("lrm_rsc_op[@id='{key}' and @op-status='{}']", op_status::PENDING);
            self.delete_in_history(&place.uuid, format!("/cib/status/node_state[@uname='{}']//{entry}", place.name));
        }
    }

    /// Cancels the recurring operations whose failure was cleared although it lasts, and deletes their entries, so that
    /// they are scheduled again. An executor reports only changes: the resource would count as healthy forever.
    pub(super) fn restart_failing(&mut self, remote: Option<&str>, is_cleared: impl Fn(&Record) -> bool) {
        let Some(lrm) = self.lrm(remote) else { return };
        let fails = |r: &&Record| r.operation.interval_ms > 0 && !r.is_pending() && !r.is_awaited() && r.is_failed();
        let failing: Vec<Record> = lrm.operations.values().filter(fails).filter(|r| is_cleared(r)).cloned().collect();
        for record in failing {
            self.cancel_same(&record.operation);
            self.delete_entry(remote, &record.operation.operation_key(), None);
            self.forget_recurring(&record.operation);
        }
    }

    /// Keeps a cancelled operation out of the history that this node reports when it joins.
    pub(super) fn forget_recurring(&mut self, operation: &Operation) {
        let lrm = self.lrm(operation.remote.as_deref());
        if let Some(remembered) = lrm.and_then(|lrm| lrm.remembered.get_mut(&operation.resource)) {
            remembered.forget_recurring(operation);
        }
    }

    pub(super) fn cancel_all_recurring(&mut self) {
        self.cancel_where(None, |o| o.interval_ms > 0);
        for name in self.remote_lrms.keys().cloned().collect::<Vec<_>>() {
            self.cancel_where(Some(&name), |o| o.interval_ms > 0);
        }
    }

    /// Tells an executor, or a connection, to stop repeating an operation.
    fn ask_cancel(&mut self, operation: &Operation) {
        if operation.is_connection() {
            if let Some(connection) = self.connections.get_mut(&operation.resource) {
                connection.monitors.remove(&operation.call);
            }
            return;
        }
        self.outputs.push_back(Output::Cancel {
            remote: operation.remote.clone(),
            call: operation.call,
            resource: operation.resource.clone(),
            task: operation.task.clone(),
            interval_ms: operation.interval_ms,
        });
    }

    /// Cancels a recurring operation for a transition, by its call number or its key ([CT-6.5]).
    pub(super) fn cancel_asked(&mut self, mut asked: Operation, task: &str, interval: u64, call: Option<u32>) {
        let (remote, resource) = (asked.remote.clone(), asked.resource.clone());
        let meant = |o: &Operation| match call {
            Some(call) => o.call == call && o.interval_ms > 0,
            None => o.task == task && o.interval_ms == interval,
        };
        let found = self.lrm(remote.as_deref()).and_then(|lrm| {
            lrm.operations.values_mut().find(|r| r.operation.resource == resource && meant(&r.operation))
        });
        let running = found.map(|record| {
            // Its removal was requested, so its entry is deleted, too.
            record.report.op_status = op_status::CANCELLED;
            record.operation.clone()
        });
        if let Some(operation) = &running {
            if self.agents.withdraw(operation) {
                // It has not been given to its executor yet, and will not be, so it ends here.
                let record = self.lrm(remote.as_deref()).and_then(|lrm| lrm.operations.remove(&operation.call));
                return record.iter().for_each(|record| self.cancelled(record));
            }
            self.ask_cancel(operation);
            if !operation.is_connection() {
                return;
            }
            if let Some(lrm) = self.lrm(remote.as_deref()) {
                lrm.operations.remove(&operation.call);
            }
            self.forget_recurring(operation);
        } else if remote.is_some() {
            // The node that had the connection before may have started it.
            self.ask_cancel(&Operation { task: task.to_owned(), interval_ms: interval, ..asked.clone() });
        }
        // If its first result was a failure, its entry is still the pending one, which has no call number.
        let call = call.filter(|_| running.is_none());
        self.delete_entry(remote.as_deref(), &operation_key(&resource, task, interval, &[]), call);
        asked.task = "cancel".to_owned();
        self.reply(&asked, Report::default());
    }

    /// A report of an operation that fails now.
    pub(super) fn failed_now(&self, now: Duration, rc: i32, op_status: i32, reason: &str) -> Report {
        let epoch = self.epoch_seconds(now);
        Report { rc, op_status, exit_reason: reason.to_owned(), started: epoch, changed: epoch, ..Report::default() }
    }
}

//! This node's part of an operation: running its devices in turn [CT-9.6].

use super::choose::order_limit_s;
use super::job::Goal;
use super::message::{FenceResult, OperationId, Order};
use super::search::Purpose;
use super::{Destination, Fencer, Message};
use crate::standard::ExecutionStatus;
use core::time::Duration;

#[derive(Clone, Debug)]
pub(super) struct Execution {
    owner: String,
    order: Order,
    devices: Vec<String>,
    next: usize,
    /// For `on`: something succeeded, from now on only devices that require unfencing are run.
    succeeded: Option<FenceResult>,
    /// From this time on, the owner does not wait for the result.
    abandoned_at: Option<Duration>,
}

impl Fencer {
    pub(super) fn order_arrived(&mut self, now: Duration, owner: &str, order: Order) {
        let id = self.number();
        let device = order.device.clone();
        let (target, action, allow_self) = (order.target.clone(), order.action.clone(), order.allow_self);
        let abandoned_at = self.level_timeout(&order).map(|timeout| now.saturating_add(timeout));
        let execution =
            Execution { owner: owner.to_owned(), order, devices: Vec::new(), next: 0, succeeded: None, abandoned_at };
        self.executions.insert(id, execution);
        match device {
            Some(device) if self.devices.contains_key(&device) => self.devices_found(now, id, vec![device]),
            Some(device) => {
                let reason = format!("Device '{device}' not found");
                self.conclude_execution(id, FenceResult::failed(1, ExecutionStatus::NoFenceDevice, reason));
            }
            None => self.search(now, &target, &action, allow_self, Purpose::Execution(id)),
        }
    }

    /// For a device of a level: how long the owner waits until it goes on to another peer or level [CT-9.7].
    fn level_timeout(&self, order: &Order) -> Option<Duration> {
        let device = self.devices.get(order.device.as_ref()?)?;
        let part = self.offer(device, &order.target, &order.action, order.allow_self).requested;
        let device_s = part.limit_s(order.timeout_ms / 1000, order.delay_ms.is_some());
        Some(Duration::from_secs(order_limit_s(order.delay_ms.unwrap_or(0) / 1000, device_s.max(1))))
    }

    pub(super) fn devices_found(&mut self, now: Duration, id: u64, devices: Vec<String>) {
        if let Some(execution) = self.executions.get_mut(&id) {
            execution.devices = devices;
            self.next_device(now, id, None);
        }
    }

    /// Runs the next device. `last` is the result of the previous one.
    fn next_device(&mut self, now: Duration, id: u64, last: Option<FenceResult>) {
        loop {
            let Some(execution) = self.executions.get_mut(&id) else { return };
            let Some(device) = execution.devices.get(execution.next).cloned() else {
                let nothing = || FenceResult::failed(1, ExecutionStatus::NoFenceDevice, "No capable device found");
                let result = execution.succeeded.clone().or(last).unwrap_or_else(nothing);
                self.conclude_execution(id, result);
                return;
            };
            execution.next += 1;
            let only_required = execution.succeeded.is_some();
            let order = execution.order.clone();
            let required = self.devices.get(&device).is_some_and(|d| self.capabilities(d).automatic);
            if only_required && !required {
                continue;
            }
            if self.devices.contains_key(&device) {
                let target = Some(order.target.as_str());
                let (timeout, delay) = (order.timeout_ms, order.delay_ms);
                self.enqueue(now, &device, &order.action, target, timeout, delay, Goal::Fence(id), &order.client);
                return;
            }
        }
    }

    /// Handles a device's result. A failure falls back to the next device. For `on`, a success continues with the
    /// devices that require unfencing, all of which must succeed.
    pub(super) fn part_done(&mut self, now: Duration, id: u64, device: &str, result: FenceResult) {
        let required = self.devices.get(device).is_some_and(|d| self.capabilities(d).automatic);
        let Some(execution) = self.executions.get_mut(&id) else { return };
        // The requested delay applies only to the first device. Each device keeps its own delay.
        execution.order.delay_ms = execution.order.delay_ms.map(|_| 0);
        if execution.order.device.is_some() {
            self.conclude_execution(id, result);
        } else if execution.order.action == "on" {
            if result.is_ok() {
                execution.succeeded = Some(result);
                self.next_device(now, id, None);
            } else if required {
                self.conclude_execution(id, result);
            } else {
                self.next_device(now, id, Some(result));
            }
        } else if result.is_ok() {
            self.conclude_execution(id, result);
        } else {
            self.next_device(now, id, Some(result));
        }
    }

    /// An operation has ended, so nobody waits for its orders.
    pub(super) fn abandon_orders(&mut self, now: Duration, operation: &OperationId) {
        let orders = self.executions.values_mut().filter(|execution| execution.order.id == *operation);
        orders.for_each(|execution| execution.abandoned_at = Some(now));
    }

    /// Whether no more agents may start for an order. They would reset the target unreported, perhaps after a later
    /// level or after its return, and delay the next operation. A target that is off still needs its `on`.
    pub(super) fn is_abandoned(&self, now: Duration, id: u64) -> bool {
        let execution = self.executions.get(&id).filter(|execution| execution.order.action != "on");
        execution.and_then(|execution| execution.abandoned_at).is_some_and(|at| at <= now)
    }

    fn conclude_execution(&mut self, id: u64, result: FenceResult) {
        let Some(execution) = self.executions.remove(&id) else { return };
        let operation: OperationId = execution.order.id;
        let message = Message::Executed { id: operation, device: execution.order.device, result };
        // Broadcast, because a node that fences itself may not survive to be asked again.
        let to =
            if self.is_me(&execution.order.target) { Destination::All } else { Destination::Peer(execution.owner) };
        self.send(to, message);
    }
}

//! Results: the next device, phase, level or peer, and the end [CT-9.6] steps 7 to 9.

use super::choose::Choice;
use super::message::{FenceResult, Message, OperationId, OperationState, Record};
use super::operation::{Phase, phase_of, verdict};
use super::{Destination, Fencer, Output, Timer, WATCHDOG_DEVICE};
use crate::standard::ExecutionStatus;
use core::time::Duration;

const TOTAL_TIMEOUT: &str = "Fencing did not complete within a total timeout based on the configured timeout and \
    retries for any devices attempted";

impl Fencer {
    /// Finds and starts the next step of an operation that waits for nothing.
    pub(super) fn advance(&mut self, now: Duration, id: &OperationId) {
        loop {
            let Some(operation) = self.operations.get_mut(id) else { return };
            let Some(owned) = operation.owned.as_mut() else { return };
            match owned.choose(&operation.record.target) {
                Choice::Wait => return,
                Choice::Ask { peer, device } => return self.ask(now, id, &peer, device.as_deref()),
                Choice::NoPeer if owned.phase == Phase::On => {
                    // The target is off, so fencing has succeeded even if it cannot be powered on again.
                    if !self.next_part(now, id) {
                        return;
                    }
                }
                Choice::NoPeer => {
                    if self.fall_back_to_watchdog(now, id) || !self.next_level(now, id) {
                        return;
                    }
                }
            }
        }
    }

    /// The peer that was asked has answered.
    pub(super) fn executed(
        &mut self,
        now: Duration,
        from: &str,
        id: &OperationId,
        device: Option<&str>,
        result: FenceResult,
    ) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        let Some(owned) = operation.owned.as_mut() else { return };
        // A late reply from an earlier peer or device must not count as the result of the current step.
        let expected = owned.asked.as_ref().is_some_and(|(peer, asked)| peer == from && asked.as_deref() == device);
        if !expected {
            return;
        }
        // The target acknowledges before it resets, so only the watchdog timeout proves that it is down.
        if owned.watchdog.is_some() && result.is_ok() {
            return self.start_countdown(now, id);
        }
        owned.asked = None;
        operation.record.delegate = Some(from.to_owned());
        self.disarm(id, |timer| matches!(timer, Timer::Peer(_) | Timer::Watchdog(_)));
        if result.is_ok() { self.part_succeeded(now, id) } else { self.part_failed(now, id, result) }
    }

    fn part_succeeded(&mut self, now: Duration, id: &OperationId) {
        let topology = self.operations.get(id).and_then(|o| o.owned.as_ref()).is_some_and(|o| o.has_topology());
        if !topology {
            self.conclude(now, id, FenceResult::ok());
        } else if self.next_part(now, id) {
            self.advance(now, id);
        }
    }

    fn part_failed(&mut self, now: Duration, id: &OperationId, result: FenceResult) {
        let Some(owned) = self.operations.get_mut(id).and_then(|o| o.owned.as_mut()) else { return };
        let timeout = result.status == ExecutionStatus::Timeout;
        owned.failure = Some(result.clone());
        if owned.has_topology() {
            // A level needs all of its devices, so one failure abandons it, unless the target is already off.
            let goes_on = if owned.phase == Phase::On { self.next_part(now, id) } else { self.next_level(now, id) };
            if goes_on {
                self.advance(now, id);
            }
        } else if timeout {
            self.conclude(now, id, result);
        } else {
            self.advance(now, id);
        }
    }

    /// The next device of the level, or the next phase; `false` = the operation is over.
    fn next_part(&mut self, now: Duration, id: &OperationId) -> bool {
        let Some(owned) = self.operations.get_mut(id).and_then(|o| o.owned.as_mut()) else { return false };
        owned.cursor += 1;
        if owned.cursor < owned.devices.len() {
            return true;
        }
        match owned.phase {
            Phase::Off => {
                owned.phase = Phase::On;
                owned.cursor = 0;
                owned.tried.clear();
                let devices = std::mem::take(&mut owned.devices);
                owned.devices = devices.into_iter().filter(|d| !owned.is_left_out(d)).collect();
                if !owned.devices.is_empty() {
                    return true;
                }
            }
            Phase::Requested if owned.request.action == "on" && !owned.extended => {
                owned.extended = true;
                let required = owned.required_devices(&owned.devices);
                owned.devices.extend(required);
                if owned.cursor < owned.devices.len() {
                    return true;
                }
            }
            Phase::Requested | Phase::On => {}
        }
        self.conclude(now, id, FenceResult::ok());
        false
    }

    /// The next level, with the action as requested; `false` = none is left.
    fn next_level(&mut self, now: Duration, id: &OperationId) -> bool {
        let Some(owned) = self.operations.get_mut(id).and_then(|o| o.owned.as_mut()) else { return false };
        debug_assert!(owned.phase != Phase::On, "a target that is off is fenced again");
        owned.level += 1;
        if let Some(devices) = owned.levels.get(owned.level) {
            owned.devices.clone_from(devices);
            owned.phase = phase_of(&owned.request.action, Some(devices));
            owned.cursor = 0;
            owned.extended = false;
            owned.tried.clear();
            return true;
        }
        let failure = owned.failure.take();
        let target = self.operations.get(id).map_or("", |operation| &operation.record.target);
        let nothing = || {
            let unproven = self.watchdog.is_some() && !self.has_watchdog(target);
            let text = if unproven {
                "No fence device can fence the target, and it has not reported a watchdog that would reset it"
            } else {
                "No fence device can fence the target"
            };
            FenceResult::failed(1, ExecutionStatus::NoFenceDevice, text)
        };
        let result = failure.unwrap_or_else(nothing);
        self.conclude(now, id, result);
        false
    }

    /// Handles a peer's timeout by trying another peer, without the requested delay.
    pub(super) fn peer_timed_out(&mut self, now: Duration, id: &OperationId) {
        let Some(owned) = self.operations.get_mut(id).and_then(|o| o.owned.as_mut()) else { return };
        let Some((peer, _)) = owned.asked.take() else { return };
        owned.delay_s = owned.delay_s.map(|_| 0);
        let reason = format!("Peer {peer} did not return fencing result within timeout");
        owned.failure = Some(FenceResult::failed(1, ExecutionStatus::Timeout, reason));
        self.disarm(id, |timer| matches!(timer, Timer::Peer(_)));
        // An order without time left would reset the target unreported, and make the next operation wait for the device.
        let total = Timer::Total(id.clone());
        if self.timers.iter().take_while(|(at, _)| *at <= now).any(|(_, timer)| *timer == total) {
            return;
        }
        // Another peer may offer the same device. Otherwise the next level is tried.
        self.advance(now, id);
    }

    /// Repeats the steps whose peer has left, if another one can do them [CT-9.6]. An `on` has to time out: if the lost
    /// peer still ran it later, it could undo the `off` of the next operation.
    pub(super) fn delegates_lost(&mut self, now: Duration) {
        let mut lost = Vec::new();
        for (id, operation) in &mut self.operations {
            let Some(owned) = operation.owned.as_mut() else { continue };
            let is_other = |peer: &String| !peer.eq_ignore_ascii_case(&operation.record.target);
            if owned.asked.as_ref().is_some_and(|(peer, _)| is_other(peer) && !self.peers.contains(peer))
                && owned.phase_action() != "on"
                && self.peers.iter().any(|peer| is_other(peer) && owned.may_ask(peer))
            {
                owned.offers.retain(|(peer, _)| self.peers.contains(peer));
                // The lost peer may not have waited for the requested delay yet.
                (owned.asked, owned.delay_s) = (None, owned.request.delay_s);
                lost.push(id.clone());
            }
        }
        for id in lost {
            self.disarm(&id, |timer| matches!(timer, Timer::Peer(_)));
            self.advance(now, &id);
        }
    }

    pub(super) fn operation_timed_out(&mut self, now: Duration, id: &OperationId) {
        let Some(owned) = self.operations.get(id).and_then(|o| o.owned.as_ref()) else { return };
        debug_assert!(owned.phase == Phase::Requested || owned.has_topology(), "only a level splits a reboot");
        // The `on` phase starts only after every device has confirmed `off`, so the target is fenced.
        let result = if owned.phase == Phase::On {
            FenceResult::ok()
        } else {
            FenceResult::failed(1, ExecutionStatus::Timeout, TOTAL_TIMEOUT)
        };
        self.conclude(now, id, result);
    }

    /// Does the target have a watchdog that this operation may count on?
    fn watchdog_applies(&self, target: &str, action: &str) -> bool {
        self.has_watchdog(target) && matches!(action, "off" | "reboot") && self.watchdog_device_covers(target)
    }

    /// False if a configured watchdog device limits watchdog fencing to other nodes.
    pub fn watchdog_device_covers(&self, target: &str) -> bool {
        self.devices.get(WATCHDOG_DEVICE).is_none_or(|device| !device.names_hosts() || device.lists(target))
    }

    /// Whether this step asks the target to self-fence with its watchdog.
    pub(super) fn is_watchdog_self_fencing(&self, id: &OperationId, peer: &str, device: Option<&str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(owned) = operation.owned.as_ref() else { return false };
        let target = &operation.record.target;
        let device_is_it = match device {
            Some(device) => device == WATCHDOG_DEVICE,
            None => owned.offers.iter().any(|(p, offers)| p == peer && offers.iter().all(|o| o.id == WATCHDOG_DEVICE)),
        };
        peer.eq_ignore_ascii_case(target) && device_is_it && self.watchdog_applies(target, owned.phase_action())
    }

    /// Falls back to the target's watchdog when no peer can perform the current step [CT-9.8].
    fn fall_back_to_watchdog(&mut self, now: Duration, id: &OperationId) -> bool {
        let Some(wait) = self.watchdog else { return false };
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(owned) = operation.owned.as_ref() else { return false };
        let is_next = !owned.has_topology() || owned.devices.get(owned.cursor).is_some_and(|d| d == WATCHDOG_DEVICE);
        let (target, action) = (operation.record.target.clone(), owned.phase_action().to_owned());
        if !is_next || owned.failure.is_some() && !owned.has_topology() || !self.watchdog_applies(&target, &action) {
            return false;
        }
        // A target that is in the cluster and was not asked goes on feeding its watchdog.
        if self.peers.iter().any(|peer| peer.eq_ignore_ascii_case(&target)) {
            return false;
        }
        let known = owned.total_known;
        if let Some(operation) = self.operations.get_mut(id) {
            operation.record.state = OperationState::Exec;
            if let Some(owned) = operation.owned.as_mut() {
                owned.asked = Some((target, None));
                owned.total_known = true;
            }
        }
        if !known {
            self.outputs.push_back(Output::TimeoutUpdate { operation: id.clone(), total: wait });
        }
        self.await_watchdog(now, id, wait);
        true
    }

    pub(super) fn watchdog_fired(&mut self, now: Duration, id: &OperationId, is_reset: bool) {
        // Check again: the watchdog may have been disabled during the wait.
        let sure = self.operations.get(id).is_some_and(|operation| self.has_watchdog(&operation.record.target));
        if !(sure && is_reset) {
            let reason = "The target's watchdog can no longer be relied on to have reset it";
            return self.conclude(now, id, FenceResult::failed(1, ExecutionStatus::NoFenceDevice, reason));
        }
        let Some(operation) = self.operations.get_mut(id) else { return };
        let Some(owned) = operation.owned.as_mut() else { return };
        owned.asked = None;
        operation.record.delegate = Some(operation.record.target.clone());
        self.disarm(id, |timer| matches!(timer, Timer::Watchdog(_)));
        self.part_succeeded(now, id);
    }

    /// Broadcasts the result as the owner. It becomes final when the broadcast is delivered.
    pub(super) fn conclude(&mut self, now: Duration, id: &OperationId, result: FenceResult) {
        self.disarm(id, |_| true);
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.owned = None;
        let state = if result.is_ok() { OperationState::Done } else { OperationState::Failed };
        let record = Record { state, result: Some(result), ..operation.record.clone() };
        let merged = self.operations.values().any(|o| o.duplicate_of.as_ref() == Some(id));
        self.broadcast_end(now, record, merged);
    }

    pub(super) fn broadcast_end(&mut self, now: Duration, mut record: Record, merged: bool) {
        record.completed = Some((self.epoch(now).as_secs(), self.epoch(now).subsec_nanos()));
        self.send(Destination::All, Message::Finished { record, merged });
    }

    /// Handles a result broadcast: records it, notifies, and answers local requests.
    pub(super) fn finished(&mut self, now: Duration, record: Record, merged: bool) {
        let id = record.id.clone();
        if self.operations.get(&id).is_some_and(|o| o.record.state.is_final()) {
            // A duplicate, unless it is this node's own manual confirmation coming back.
            let asked = self.operations.get_mut(&id).and_then(|o| o.local_request.take());
            if asked.is_none() {
                return;
            }
            self.notify(&record, merged, asked);
            return;
        }
        if !self.operations.contains_key(&id) {
            self.note(now, record.clone(), None);
        }
        self.disarm(&id, |_| true);
        self.abandon_orders(now, &id);
        let mut local_request = None;
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.record = record.clone();
            operation.owned = None;
            operation.duplicate_of = None;
            local_request = operation.local_request.take();
        }
        self.notify(&record, merged, local_request);
        self.finish_duplicates(now, &record);
        self.trim_history();
    }

    /// Fails the operations whose owner has left, and those that were merged with them [CT-9.6].
    pub(super) fn owners_lost(&mut self, now: Duration) {
        let lost: Vec<OperationId> = self
            .operations
            .iter()
            .filter(|(_, o)| {
                !o.record.state.is_final() && !self.is_me(&o.record.origin) && !self.peers.contains(&o.record.origin)
            })
            .map(|(id, _)| id.clone())
            .collect();
        for id in lost {
            let Some(operation) = self.operations.get_mut(&id) else { continue };
            // The outcome is unknown. Assuming success could start resources while the target still runs them.
            let result = FenceResult::failed(1, ExecutionStatus::NotConnected, "The requesting node has left");
            operation.record.state = OperationState::Failed;
            operation.record.result = Some(result);
            operation.duplicate_of = None;
            let record = operation.record.clone();
            // A request that this node relayed to the lost owner will get no other answer.
            let local_request = operation.local_request.take();
            self.answer(&record, local_request);
            self.disarm(&id, |_| true);
            self.finish_duplicates(now, &record);
        }
    }

    /// Operations that waited for another one get its result. A reboot that waited for an `off` in vain begins now.
    fn finish_duplicates(&mut self, now: Duration, record: &Record) {
        let duplicates: Vec<OperationId> = self
            .operations
            .iter()
            .filter(|(_, o)| o.duplicate_of.as_ref() == Some(&record.id))
            .map(|(duplicate, _)| duplicate.clone())
            .collect();
        for duplicate in duplicates {
            let Some(operation) = self.operations.get_mut(&duplicate) else { continue };
            operation.duplicate_of = None;
            // If the target is present, the coordinator decides again whether it has to be fenced.
            let is_present = self.peers.iter().any(|peer| peer.eq_ignore_ascii_case(&record.target));
            let goes_on =
                record.state == OperationState::Failed && operation.record.action != record.action && !is_present;
            if let Some(request) = operation.local_request.clone().filter(|_| goes_on) {
                self.begin(now, &duplicate, request.clone(), Some(request), None);
                continue;
            }
            let own = Record { action: record.action.clone(), ..operation.record.clone() };
            let end =
                Record { state: record.state, result: record.result.clone(), delegate: record.delegate.clone(), ..own };
            self.broadcast_end(now, end, true);
        }
    }

    fn notify(&mut self, record: &Record, merged: bool, local_request: Option<super::Request>) {
        self.outputs.push_back(Output::Notify { record: record.clone(), merged });
        self.answer(record, local_request);
    }

    /// Answers the request that was made on this node.
    fn answer(&mut self, record: &Record, local_request: Option<super::Request>) {
        if let (Some(request), Some(result)) = (local_request, record.result.clone()) {
            let verdict = verdict(&record.id, &request, record.delegate.clone(), result);
            self.outputs.push_back(Output::Done(verdict));
        }
    }
}

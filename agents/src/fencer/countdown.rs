//! The wait for a target's watchdog [CT-9.8].
//!
//! A node feeds its watchdog while it is in the cluster. The countdown therefore runs only while the target is
//! continuously absent, or after it has acknowledged the order to reset itself. If the nodes feed under leases, the
//! caller says when it is over.

use super::message::{FenceResult, OperationId};
use super::{Fencer, Timer};
use crate::standard::ExecutionStatus;
use core::time::Duration;

/// The wait is counted in steps, so that a clock that jumps forward shortens it by one step at most.
const STEP: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
pub(super) struct Countdown {
    wait: Duration,
    /// What is left after the present step.
    left: Duration,
    /// When it began to run.
    began: Option<Duration>,
    /// The target has been out of the cluster.
    was_away: bool,
}

impl Fencer {
    /// Sets whether the peer list is stable; pass `false` while a membership is forming. No watchdog wait completes
    /// then, because the others may have formed a membership with its target.
    pub fn set_peers_settled(&mut self, settled: bool) {
        self.peers_settled = settled;
    }

    /// Sets whether waits for watchdogs end by [`Self::end_lease_wait`] instead of by the clock.
    #[doc(hidden)]
    pub fn set_watchdog_leases(&mut self, now: Duration, has_leases: bool) {
        if std::mem::replace(&mut self.has_leases, has_leases) != has_leases {
            self.fail_countdowns(now);
        }
    }

    /// The operations that wait for that, each with its target and the beginning of its wait.
    #[doc(hidden)]
    pub fn lease_waits(&self) -> impl Iterator<Item = (&OperationId, &str, Duration)> {
        self.lease_waits.iter().filter_map(|id| {
            let operation = self.operations.get(id)?;
            let countdown = operation.owned.as_ref().filter(|owned| owned.asked.is_some())?.watchdog?;
            Some((id, &*operation.record.target, countdown.began?))
        })
    }

    /// The target of such an operation has been reset, or its watchdog no longer counts.
    #[doc(hidden)]
    pub fn end_lease_wait(&mut self, now: Duration, id: &OperationId, is_reset: bool) {
        if self.lease_waits.remove(id) && self.countdown(id).is_some() {
            self.watchdog_fired(now, id, is_reset);
            self.settle(now);
        }
    }

    /// Begins the waits for watchdogs anew, because their targets may have had quorum until now.
    #[doc(hidden)]
    pub fn restart_watchdog_waits(&mut self) {
        let wait = self.watchdog.unwrap_or_default();
        for countdown in self.operations.values_mut().filter_map(|it| it.owned.as_mut()?.watchdog.as_mut()) {
            countdown.wait = countdown.wait.max(wait);
            countdown.left = countdown.wait;
        }
    }

    /// Makes the operation succeed once its target cannot have fed its watchdog for `wait`.
    pub(super) fn await_watchdog(&mut self, now: Duration, id: &OperationId, wait: Duration) {
        let Some(owned) = self.operations.get_mut(id).and_then(|o| o.owned.as_mut()) else { return };
        owned.watchdog = Some(Countdown { wait, left: wait, began: None, was_away: false });
        self.follow_target(now, id);
    }

    /// Updates all countdowns after a membership change.
    pub(super) fn follow_targets(&mut self, now: Duration, joined: bool) {
        // The peer that joined may have given a target quorum.
        if joined {
            self.restart_watchdog_waits();
        }
        let owned = self.operations.iter().filter(|(_, operation)| operation.owned.is_some());
        for id in owned.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.follow_target(now, &id);
        }
    }

    /// No watchdog has counted for a while, in which a target may have had quorum and fed its own. Waiting anew would
    /// not do: a coordinator discards the result of a fencing that began before it regained quorum.
    pub(super) fn fail_countdowns(&mut self, now: Duration) {
        for id in self.operations.keys().cloned().collect::<Vec<_>>() {
            if self.countdown(&id).is_some() {
                let reason = "The target may have had quorum during the wait for its watchdog";
                self.conclude(now, &id, FenceResult::failed(1, ExecutionStatus::Error, reason));
            }
        }
    }

    fn follow_target(&mut self, now: Duration, id: &OperationId) {
        let Some(operation) = self.operations.get(id) else { return };
        let is_peer = self.peers.iter().any(|peer| peer.eq_ignore_ascii_case(&operation.record.target));
        let Some(countdown) = self.countdown(id) else { return };
        if !is_peer {
            countdown.was_away = true;
            self.start_countdown(now, id);
        } else if countdown.was_away {
            // It feeds its watchdog again, and may still run its resources.
            let reason = "The target has rejoined the cluster before its watchdog was certain to reset it";
            self.conclude(now, id, FenceResult::failed(1, ExecutionStatus::Error, reason));
        }
    }

    pub(super) fn start_countdown(&mut self, now: Duration, id: &OperationId) {
        if let Some(countdown) = self.countdown(id).filter(|countdown| countdown.began.is_none()) {
            countdown.began = Some(now);
            // The total timeout must not cut the watchdog wait short.
            self.disarm(id, |timer| matches!(timer, Timer::Total(_)));
            if self.has_leases {
                self.lease_waits = self.lease_waits().map(|(id, ..)| id).chain([id]).cloned().collect();
            } else {
                self.count_down(now, id);
            }
        }
    }

    pub(super) fn count_down(&mut self, now: Duration, id: &OperationId) {
        self.disarm(id, |timer| matches!(timer, Timer::Watchdog(_)));
        // Never reach zero while a membership is forming: the target may turn out to be in it.
        let least = if self.peers_settled { Duration::ZERO } else { 2 * STEP };
        let Some(countdown) = self.countdown(id) else { return };
        countdown.left = countdown.left.max(least);
        let step = countdown.left.min(STEP);
        if step.is_zero() {
            return self.watchdog_fired(now, id, true);
        }
        countdown.left -= step;
        self.arm(id, now.saturating_add(step), Timer::Watchdog(id.clone()));
    }

    fn countdown(&mut self, id: &OperationId) -> Option<&mut Countdown> {
        self.operations.get_mut(id)?.owned.as_mut().filter(|owned| owned.asked.is_some())?.watchdog.as_mut()
    }
}

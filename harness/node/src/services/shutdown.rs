//! The steps of a clean shutdown, before and after the controller's part in it ([OW-10.3]).

use super::Services;
use crate::Wish;
use crate::watchdog::Watchdog;
use policy_core::coordinator::controller::State;
use std::time::Duration;

/// How long a shutdown waits at most before it begins.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long it waits at most until all members are ready: the default of `shutdown-escalation`.
const DEPARTURE_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// How long a node stays in the ring after withdrawing its votes, so that the others learn of it [QG-2.10].
const LEAVE_DELAY: Duration = Duration::from_millis(500);
/// How long it waits at most for the delivery of its resignation from the in-sync replicas.
const RESIGNATION_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(crate) enum Shutdown {
    #[default]
    NotRequested,
    /// It would leave resources running that it must not.
    Waiting {
        until: Duration,
        is_logged: bool,
    },
    /// The coordinator moves the resources away.
    Draining,
    /// The controller has ended.
    Withdrawing {
        until: Duration,
    },
    /// The node leaves at this time, or, if `early`, once its resignation is delivered.
    Resigning {
        until: Duration,
        early: bool,
    },
    /// To the other nodes it has left. Local programs still use its ring.
    RingOnly {
        until: Duration,
    },
    Ended,
}

impl Shutdown {
    pub(crate) fn is_requested(&self) -> bool {
        !matches!(self, Shutdown::NotRequested)
    }

    /// Whether the cluster will stop nothing more on this node.
    pub(crate) fn is_leaving(&self) -> bool {
        !matches!(self, Shutdown::NotRequested | Shutdown::Waiting { .. } | Shutdown::Draining)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        match *self {
            Shutdown::Waiting { until, .. }
            | Shutdown::Withdrawing { until }
            | Shutdown::Resigning { until, .. }
            | Shutdown::RingOnly { until } => Some(until),
            _ => None,
        }
    }
}

impl Services {
    pub(crate) fn take_shutdown(&mut self, now: Duration) {
        let is_outside = self.outgoing.is_held() || self.replica.conflict().is_some();
        if self.is_drained() || (is_outside && !self.executor.may_hold_something()) {
            // No coordinator can give its permission, and this process has nothing to stop.
            self.ending.get_or_insert(0);
            return;
        }
        match &mut self.shutdown {
            Shutdown::NotRequested => self.shutdown = Shutdown::Waiting { until: now + WAIT_TIMEOUT, is_logged: false },
            Shutdown::Waiting { until, .. } => *until = now,
            _ => self.controller.shutdown(now),
        }
        self.advance_shutdown(now);
    }

    /// While this is set, a node that has shut down stays in the ring, as a [held](crate::Node::held) one does.
    #[doc(hidden)]
    pub fn keep_ring(&mut self, now: Duration, keeps: bool) {
        self.keeps_ring = keeps;
        self.pump(now);
    }

    /// Whether the node has shut down, and only keeps its ring.
    #[doc(hidden)]
    pub fn is_drained(&self) -> bool {
        matches!(self.shutdown, Shutdown::RingOnly { .. })
    }

    /// The controller has ended without an error.
    pub(super) fn exit_cleanly(&mut self, now: Duration) {
        self.shutdown = Shutdown::Withdrawing { until: now + DEPARTURE_TIMEOUT };
        self.with_watchdog_here(now, Watchdog::announce_departure);
    }

    /// Takes the next step, if it can. Returns whether it has.
    pub(super) fn advance_shutdown(&mut self, now: Duration) -> bool {
        let is_overdue = self.shutdown.poll_timeout().is_some_and(|at| at <= now);
        match self.shutdown {
            Shutdown::Waiting { .. } => {
                if !is_overdue && !self.may_begin_shutdown(now) {
                    return false;
                }
                self.shutdown = Shutdown::Draining;
                self.controller.shutdown(now);
            }
            Shutdown::Withdrawing { .. } if is_overdue || !self.watchdog.awaits_members() => {
                self.resign(now);
            }
            Shutdown::Resigning { early, .. } if is_overdue || (early && self.ownership.has_resigned()) => {
                // A watchdog that has to reset this machine must not be fed any longer.
                if self.keeps_ring && self.may_leave() {
                    self.shutdown = Shutdown::RingOnly { until: now + DEPARTURE_TIMEOUT };
                    self.outgoing.push(Wish::LeaveGroups);
                } else {
                    (self.shutdown, self.ending) = (Shutdown::Ended, Some(0));
                }
            }
            Shutdown::RingOnly { .. } if is_overdue || !self.keeps_ring => {
                (self.shutdown, self.ending) = (Shutdown::Ended, Some(0));
            }
            _ => return false,
        }
        true
    }

    fn may_begin_shutdown(&mut self, now: Duration) -> bool {
        // A controller that is starting would end at once. The others may see it arrive, and would count it as lost.
        if self.state() == State::Starting && self.membership.members().len() > 1 && !self.outgoing.is_held() {
            return false;
        }
        // Nor would it stop anything, and a coordinator does not know of unprobed orphans.
        if self.machines.awaits_probes(&context!(self, now), &mut self.ownership.claims()) {
            return false;
        }
        if self.with_watchdog_here(now, Watchdog::allows_shutdown) {
            return true;
        }
        if let (false, Shutdown::Waiting { is_logged: is_logged @ false, .. }) =
            (self.watchdog.can_withdraw(&self.context(now)), &mut self.shutdown)
        {
            *is_logged = true;
            let absent = self
                .membership
                .names()
                .iter()
                .filter(|(id, _)| !self.membership.group().contains(id))
                .map(|(_, name)| &**name);
            let (absent, seconds) = (absent.collect::<Vec<_>>().join(", "), WAIT_TIMEOUT.as_secs());
            self.call_attention(format!(
                "this node cannot shut down and leave unmanaged resources running: {absent} would count their \
                machines as reset by the watchdog, and start them again. Start the cluster there within {seconds} s. \
                Otherwise the resources are stopped"
            ));
        }
        false
    }

    /// Tells the others what they need to go on without this node.
    fn resign(&mut self, now: Duration) {
        let must_be_told = self.ownership.resign();
        self.shutdown = if self.config.totem.quorum.allow_downscale {
            self.drain_ownership(now);
            self.outgoing.push(Wish::WithdrawVotes);
            Shutdown::Resigning { until: now + LEAVE_DELAY, early: false }
        } else {
            Shutdown::Resigning { until: if must_be_told { now + RESIGNATION_TIMEOUT } else { now }, early: true }
        };
    }
}

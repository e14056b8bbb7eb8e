//! The steps of a clean shutdown, before and after the controller's part in it ([OW-10.4]).

mod forced_stop;

pub(crate) use forced_stop::ForcedStop;

use crate::context::Context;
use crate::outbox::Outbox;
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

/// How far a node has come in its shutdown.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shutdown {
    phase: Phase,
    /// Whether other programs [need the ring](crate::Services::keep_ring) after the resources have stopped.
    keeps_ring: bool,
    /// A node has joined since the controller ended. It needs time to become an in-sync replica.
    has_newcomer: bool,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// Ask the controller to shut down.
    Drain,
    /// Leave the in-sync replicas, and call [`Shutdown::handle_resigned`].
    Resign,
    /// Send the resignation, then withdraw this node's votes.
    WithdrawVotes,
    LeaveGroups,
    Exit,
}

/// Why a shutdown cannot begin yet.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Hindrance {
    /// Inherited resources have to be probed first.
    Probes,
    /// Unmanaged resources would stay on a machine that counts as reset.
    Watchdog { can_extend_lease: bool },
}

/// What the steps of a shutdown wait for.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Conditions {
    /// Needed only if [`Shutdown::is_waiting`].
    pub(crate) hindrance: Option<Hindrance>,
    /// Only the ring runs.
    pub(crate) is_held: bool,
    /// A member has yet to say that this node may leave.
    pub(crate) awaits_members: bool,
    /// The others know that this node is no in-sync replica.
    pub(crate) has_resigned: bool,
    /// The machine can go on without the cluster, and not be reset.
    pub(crate) may_leave: bool,
}

#[derive(Clone, Debug, Default)]
enum Phase {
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
    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn is_requested(&self) -> bool {
        !matches!(self.phase, Phase::NotRequested)
    }

    /// Whether the cluster will stop nothing more on this node.
    pub(crate) fn is_leaving(&self) -> bool {
        !matches!(self.phase, Phase::NotRequested | Phase::Waiting { .. } | Phase::Draining)
    }

    /// Whether the node has shut down, and only keeps its ring.
    pub(crate) fn is_drained(&self) -> bool {
        matches!(self.phase, Phase::RingOnly { .. })
    }

    /// Whether only a [`Hindrance`] can keep the shutdown from beginning now.
    pub(crate) fn is_waiting(&self, cx: &Context<'_>, is_held: bool) -> bool {
        // A controller that is starting would end at once. The others may see it arrive, and would count it as lost.
        let is_starting = cx.state() == State::Starting && cx.members().len() > 1 && !is_held;
        matches!(self.phase, Phase::Waiting { until, .. } if cx.now < until) && !is_starting
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        match self.phase {
            Phase::Waiting { until, .. }
            | Phase::Withdrawing { until }
            | Phase::Resigning { until, .. }
            | Phase::RingOnly { until } => Some(until),
            _ => None,
        }
    }

    pub(crate) fn keep_ring(&mut self, keeps: bool) {
        self.keeps_ring = keeps;
    }

    pub(crate) fn note_newcomer(&mut self) {
        self.has_newcomer = true;
    }

    /// A second request ends the wait, and further ones go to the controller.
    pub(crate) fn request(&mut self, now: Duration) {
        match &mut self.phase {
            Phase::NotRequested => self.phase = Phase::Waiting { until: now + WAIT_TIMEOUT, is_logged: false },
            Phase::Waiting { until, .. } => *until = now,
            _ => self.outbox.push(Output::Drain),
        }
    }

    /// The controller has ended without an error.
    pub(crate) fn handle_controller_exit(&mut self, now: Duration) {
        self.phase = Phase::Withdrawing { until: now + DEPARTURE_TIMEOUT };
    }

    /// Takes the next step, if it can. Returns whether it has.
    pub(crate) fn advance(&mut self, cx: &Context<'_>, conditions: Conditions) -> bool {
        let is_overdue = self.poll_timeout().is_some_and(|at| at <= cx.now);
        match self.phase {
            Phase::Waiting { .. } => {
                if !is_overdue && !self.may_begin(cx, conditions) {
                    return false;
                }
                self.phase = Phase::Draining;
                self.outbox.push(Output::Drain);
            }
            Phase::Withdrawing { .. } if is_overdue || !conditions.awaits_members => self.outbox.push(Output::Resign),
            Phase::Resigning { early, .. }
                if is_overdue || (early && conditions.has_resigned && !self.has_newcomer) =>
            {
                // A watchdog that has to reset this machine must not be fed any longer.
                if self.keeps_ring && conditions.may_leave {
                    self.phase = Phase::RingOnly { until: cx.now + DEPARTURE_TIMEOUT };
                    self.outbox.push(Output::LeaveGroups);
                } else {
                    self.end();
                }
            }
            Phase::RingOnly { .. } if is_overdue || !self.keeps_ring => self.end(),
            _ => return false,
        }
        true
    }

    fn end(&mut self) {
        self.phase = Phase::Ended;
        self.outbox.push(Output::Exit);
    }

    fn may_begin(&mut self, cx: &Context<'_>, conditions: Conditions) -> bool {
        if let (
            Some(Hindrance::Watchdog { can_extend_lease: false }),
            Phase::Waiting { is_logged: is_logged @ false, .. },
        ) = (conditions.hindrance, &mut self.phase)
        {
            *is_logged = true;
            let absent = cx.names().iter().filter(|(id, _)| !cx.group().contains(id)).map(|(_, name)| &**name);
            let (absent, seconds) = (absent.collect::<Vec<_>>().join(", "), WAIT_TIMEOUT.as_secs());
            self.outbox.call_attention(format!(
                "this node cannot shut down and leave unmanaged resources running: {absent} would count their \
                machines as reset by the watchdog, and start them again. Start the cluster there within {seconds} s. \
                Otherwise the resources are stopped"
            ));
        }
        self.is_waiting(cx, conditions.is_held) && conditions.hindrance.is_none()
    }

    /// This node has left the in-sync replicas. If the others `must_be_told`, it waits for that.
    pub(crate) fn handle_resigned(&mut self, cx: &Context<'_>, must_be_told: bool) {
        std::debug_assert_matches!(self.phase, Phase::Withdrawing { .. }, "this answers `Output::Resign`");
        self.phase = if cx.config.totem.quorum.allow_downscale {
            self.outbox.push(Output::WithdrawVotes);
            Phase::Resigning { until: cx.now + LEAVE_DELAY, early: false }
        } else {
            let wait = if must_be_told || self.has_newcomer { RESIGNATION_TIMEOUT } else { Duration::ZERO };
            Phase::Resigning { until: cx.now + wait, early: true }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_hindered_shutdown_begins_after_a_minute_and_ends_when_the_others_know() {
        let (node, mut shutdown) = (Fixture::new(1, ""), Shutdown::default());
        let hindered = Conditions { hindrance: Some(Hindrance::Probes), ..Conditions::default() };
        shutdown.request(Duration::ZERO);
        assert_eq!([59, 60].map(|second| shutdown.advance(&node.at(second), hindered)), [false, true]);
        shutdown.handle_controller_exit(Duration::from_secs(70));
        assert!(shutdown.advance(&node.at(70), Conditions::default()));
        assert_eq!(shutdown.outbox.take(), [Output::Drain, Output::Resign]);

        shutdown.handle_resigned(&node.at(70), true);
        assert!(!shutdown.advance(&node.at(71), Conditions::default()));
        assert!(shutdown.advance(&node.at(71), Conditions { has_resigned: true, ..Conditions::default() }));
        assert_eq!(shutdown.outbox.take(), [Output::Exit]);
    }
}

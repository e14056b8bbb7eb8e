//! A simulated process: a member of the fleet, and the tasks of the programs.

use super::RESTART;
use super::tracer::Probe;
use harness_fleet::Stepped;
use std::time::Duration;
use testnet::tasks::{TICK, Tasks};
use totem_core::services::Services;

/// The runtime's own timers have whole milliseconds.
pub(super) const TIMER: Duration = Duration::from_millis(1);
/// How often a program and its fleet alternate within one instant. A program that keeps sending requests then gets its
/// answers with a growing delay.
const ROUNDS: usize = 100;
const LATER: Duration = Duration::from_micros(100);

pub(super) struct Process {
    /// `None` while it shuts down cleanly.
    pub(super) tasks: Option<Tasks>,
    pub(super) member: Stepped,
    pub(super) version: u32,
    /// Its tasks do not run before this time.
    pub(super) stalled_until: Duration,
    /// When its programs must notice that the lease is over.
    lease_expiry: Duration,
    /// How long a program has to wait that never stops asking.
    delay: Duration,
    /// It was stopped for an injected fault, with work left to do.
    is_interrupted: bool,
}

impl Process {
    pub(super) fn new(tasks: Tasks, member: Stepped, version: u32) -> Self {
        let (stalled_until, lease_expiry) = (Duration::ZERO, Duration::MAX);
        Process {
            tasks: Some(tasks),
            member,
            version,
            stalled_until,
            lease_expiry,
            delay: LATER,
            is_interrupted: false,
        }
    }

    /// Runs the member and the programs alternately. `had_input`: the member has received an input. Returns the
    /// member's next deadline.
    pub(super) fn advance(&mut self, now: Duration, had_input: bool, mut probe: Option<Probe<'_>>) -> Duration {
        let due = |member: &Stepped| member.poll_timeout().unwrap_or(now + RESTART);
        let Some(tasks) = &mut self.tasks else {
            self.member.settle(now);
            return due(&self.member);
        };
        let was_interrupted = std::mem::take(&mut self.is_interrupted);
        if self.lease_expiry <= now || was_interrupted {
            tasks.due = now;
        }
        self.member.set(now);
        let mut settles = had_input || was_interrupted || due(&self.member) <= now;
        let mut rounds = 0;
        loop {
            let notified = settles && self.member.settle(now);
            if now < self.stalled_until {
                tasks.due = self.stalled_until;
                break;
            }
            let ran = rounds < ROUNDS
                && match &mut probe {
                    Some(probe) => probe.run(tasks, &self.member, now, settles, notified),
                    None => tasks.run(now),
                };
            self.is_interrupted = probe.as_ref().is_some_and(Probe::is_interrupted);
            if self.is_interrupted {
                return now;
            }
            if !ran {
                break;
            }
            (settles, rounds) = (true, rounds + 1);
        }
        if rounds == ROUNDS {
            (tasks.due, self.delay) = (now + self.delay, TICK.min(self.delay * 2));
        } else if rounds > 0 {
            self.delay = LATER;
        }
        self.lease_expiry = match self.member.services().and_then(Services::lease) {
            Some(until) if until + TIMER > now => until + TIMER,
            _ => Duration::MAX,
        };
        due(&self.member).min(self.lease_expiry)
    }
}

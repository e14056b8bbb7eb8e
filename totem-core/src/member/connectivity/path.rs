//! Measures the path to one other member: whether it answers, loses probes, or fails repeatedly. [PC-2]

use super::probe::{Flags, Probe, Report};
use std::time::Duration;

/// A path is lossy with this many faults more than three times the baseline, and clean with at most `CLEAN` more than
/// twice the baseline.
const LOSSY: u32 = 12;
const CLEAN: u32 = 2;
/// How many faults a silence counts as that stalls a fleet, and an outage that only delays the ring.
const STALL: u32 = LOSSY / 2;
const OUTAGE: u32 = LOSSY / 3;
/// From this baseline on, the network itself is bad, and links fail by chance.
pub(super) const BAD_NETWORK: u32 = 3;

/// The times that follow from the token timeout.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    pub(super) token: Duration,
    /// The length of leases, if the ring carries any.
    pub(super) lease: Option<Duration>,
}

impl Timing {
    /// The time between probes.
    pub(super) fn interval(self) -> Duration {
        (self.token / 16).max(Duration::from_millis(1))
    }

    pub(super) fn recent(self) -> Duration {
        self.token / 4
    }

    fn longest_hold_down(self) -> Duration {
        (self.token * 4).max(Duration::from_secs(60))
    }

    /// How long a path has to work after this many failures. One failure is no pattern.
    fn hold_down(self, failures: u32) -> Duration {
        let first = (self.token * 2).max(Duration::from_secs(4));
        failures.checked_sub(2).map_or(Duration::ZERO, |more| first * (1 << more.min(8))).min(self.longest_hold_down())
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// Neither answered nor timed out since probing began.
    #[default]
    Pending,
    Up,
    Down,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Path {
    /// Whether the member understands probes; `None` if it was never heard.
    pub(super) supports: Option<bool>,
    /// What it last said about itself.
    pub(super) flags: Flags,
    /// Its last probe, and when that came.
    last: Option<(Probe, Duration)>,
    pub(super) state: State,
    /// From when its silence counts.
    silent_since: Duration,
    /// When the present outage began, if a quorum went on without this path.
    outage: Option<Duration>,
    /// A bit for each of the last 128 intervals, set if a probe was lost or late. A run of losses sets only one.
    faults: u128,
    pub(super) is_lossy: bool,
    /// Whether it is lossy, and that does harm.
    is_avoided: bool,
    /// Whether most paths lose packets, so that lost pings take its links down by chance.
    is_loss_common: bool,
    /// When it was last found that no member hears the other one.
    pub(super) unheard_at: Option<Duration>,
    /// The number of failures in a row, and when the last one was counted.
    failures: u32,
    failed_at: Duration,
    /// Since when it works, while it is lossy or held down.
    works_since: Option<Duration>,
}

impl Path {
    /// Probing begins, or this member itself may be cut off: earlier silence proves little.
    pub(super) fn listen(&mut self, now: Duration, timing: Timing) {
        self.state = State::Pending;
        self.silent_since = now.saturating_sub(timing.recent());
    }

    /// This process has not run for a while, and has sent no probes.
    pub(super) fn note_pause(&mut self, now: Duration, length: Duration) {
        self.silent_since = (self.silent_since + length).min(now);
    }

    /// The member has entered the ring, perhaps because quorum needed it.
    pub(super) fn note_join(&mut self) {
        self.works_since = self.works_since.filter(|_| self.is_lossy);
    }

    pub(super) fn forget_intervals(&mut self, count: u32) {
        self.faults = self.faults.checked_shl(count).unwrap_or(0);
    }

    /// Takes a probe that arrives at this `uptime`. Returns whether it has news.
    pub(super) fn receive(
        &mut self,
        now: Duration,
        uptime: Duration,
        probe: Probe,
        is_in_ring: bool,
        timing: Timing,
    ) -> bool {
        let last = self.last.as_ref().filter(|(_, at)| now < *at + timing.token / 2);
        if last.is_some_and(|(last, at)| probe.number <= last.number && now < *at + timing.interval() * 2) {
            return false;
        }
        let has_news = last.is_none_or(|(last, _)| last.report != probe.report);
        self.faults |= u128::from(last.is_some_and(|(last, _)| probe.number.saturating_sub(last.number) > 1));
        let echoed = self.last.as_ref().and_then(|(last, _)| last.echo).map(|(sent, _)| sent);
        let answer = probe.echo.filter(|&(sent, _)| Some(sent) != echoed);
        let age = answer.and_then(|(sent, held)| Some((uptime.checked_sub(sent)?, held)));
        let was_up = self.state == State::Up;
        if let Some((age, held)) = age.filter(|&(age, _)| age < timing.token) {
            self.faults |= u128::from(age.saturating_sub(held) > timing.token / 3);
            self.note_answer(now, uptime, probe.sent, is_in_ring, timing);
        }
        (self.supports, self.flags) = (Some(true), probe.report.flags);
        self.last = Some((probe, now));
        has_news || was_up != (self.state == State::Up)
    }

    fn note_answer(&mut self, now: Duration, uptime: Duration, its_uptime: Duration, is_in_ring: bool, timing: Timing) {
        let outage = self.outage.take();
        let silence = now - outage.unwrap_or(self.silent_since);
        // A restart is no failure of the path.
        let has_failed = its_uptime > silence;
        // Nor is the time that the link of a fleet's new process takes to come up.
        let is_starting = timing.lease.is_some() && uptime.min(its_uptime) < silence + timing.token;
        if outage.is_some() && !is_in_ring {
            self.count_failures(now, has_failed.into(), timing);
            self.works_since = (self.failures > 1).then_some(now);
        } else if has_failed && !is_starting {
            let is_stall = timing.lease.is_some_and(|lease| silence >= lease.min(timing.token) / 2);
            let count = if is_stall { STALL } else { outage.map_or(0, |_| OUTAGE) };
            let count = if self.is_loss_common { count.min(1) } else { count };
            self.faults = self.faults << count | ((1 << count) - 1);
        }
        (self.state, self.silent_since) = (State::Up, now);
    }

    fn count_failures(&mut self, now: Duration, count: u32, timing: Timing) {
        if now > self.failed_at + timing.longest_hold_down() * 2 && !self.is_lossy {
            self.failures = 0;
        }
        if count > 0 {
            (self.failures, self.failed_at) = (self.failures.saturating_add(count), now);
        }
    }

    /// Judges the path from member `me`. `baseline` is the number of faults of the better paths in the cluster.
    /// Unless `loss_harms`, the ring makes up for lost packets by retransmissions.
    pub(super) fn judge(&mut self, now: Duration, me: usize, baseline: u32, loss_harms: bool, timing: Timing) {
        self.is_loss_common = baseline > 0;
        // A cluster waits for its ring to stall in any case, which takes more loss to happen by chance.
        let patience = if baseline >= BAD_NETWORK || (self.is_loss_common && timing.lease.is_some()) { 2 } else { 1 };
        if self.state != State::Down && now >= self.silent_since + timing.token * patience {
            self.state = State::Down;
            self.outage.get_or_insert(self.silent_since);
        }
        if self.state != State::Up {
            self.works_since = None;
            return;
        }
        let faults = u32::from(self.faults().max(self.reported_faults(me)));
        self.is_lossy |= faults >= LOSSY + 3 * baseline;
        if self.is_lossy && !self.is_avoided && (loss_harms || self.failures > 1) {
            self.count_failures(now, 1, timing);
            (self.is_avoided, self.failures) = (true, self.failures.max(2));
        }
        if self.is_lossy {
            self.works_since = (faults <= CLEAN + 2 * baseline).then(|| self.works_since.unwrap_or(now));
        }
        if self.works_since.take_if(|since| now >= *since + timing.hold_down(self.failures)).is_some() {
            (self.is_lossy, self.is_avoided, self.failed_at) = (false, false, now);
        }
    }

    /// Whether it is up, and neither avoided nor held down.
    pub(super) fn is_good(&self) -> bool {
        self.state == State::Up && !self.is_avoided && (self.is_lossy || self.works_since.is_none())
    }

    pub(super) fn is_recent(&self, now: Duration, timing: Timing) -> bool {
        self.state == State::Up && now < self.silent_since + timing.recent()
    }

    pub(super) fn has_answered_after(&self, time: Duration) -> bool {
        self.state == State::Up && self.silent_since > time
    }

    /// Whether there is a reason to go on measuring it.
    pub(super) fn is_suspect(&self) -> bool {
        self.state == State::Up && (!self.is_good() || self.is_lossy || self.faults & 1 == 1)
    }

    /// Whether the other member may have started just now, so that some of its links are not up yet.
    pub(super) fn may_be_starting(&self, now: Duration, timing: Timing) -> bool {
        match self.last.as_ref().filter(|(_, at)| now < *at + timing.recent()) {
            Some((probe, _)) => probe.sent < timing.token * 2,
            None => self.unheard_at.is_some_and(|at| now < at + timing.token),
        }
    }

    pub(super) fn faults(&self) -> u8 {
        self.faults.count_ones() as u8
    }

    /// The number of faults that the other member has seen on its path from `place`.
    pub(super) fn reported_faults(&self, place: usize) -> u8 {
        self.last.as_ref().and_then(|(probe, _)| probe.faults.get(place).copied()).unwrap_or(0)
    }

    /// The other member's report, if the path is up.
    pub(super) fn report(&self) -> Option<&Report> {
        self.last.as_ref().filter(|_| self.state == State::Up).map(|(probe, _)| &probe.report)
    }

    pub(super) fn echo(&self, now: Duration) -> Option<(Duration, Duration)> {
        self.last.as_ref().map(|(probe, at)| (probe.sent, now - *at))
    }

    /// The node list has changed, and with it the meaning of reports.
    pub(super) fn forget_report(&mut self) {
        self.last = None;
    }
}

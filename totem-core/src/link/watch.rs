//! An adaptive failure detector, based on round-trip times and token rotation times.
//!
//! The link timers alone are slow: pings are rare, and a single loss must not count. Here a host whose pong is overdue
//! is pinged repeatedly, until it answers or random loss is no longer plausible.

use std::time::Duration;

/// The least time that counts as late: threads may have to wait for a processor.
pub(super) const TICK: Duration = Duration::from_millis(10);

/// The smoothed mean and mean deviation of a delay, as TCP estimates round trips (RFC 6298, section 2).
#[derive(Clone, Copy, Debug, Default)]
struct DelayEstimator {
    mean: Duration,
    deviation: Duration,
}

impl DelayEstimator {
    fn learn(&mut self, delay: Duration) {
        if self.mean.is_zero() {
            *self = DelayEstimator { mean: delay, deviation: delay / 2 };
            return;
        }
        self.deviation = self.deviation - self.deviation / 4 + self.mean.abs_diff(delay) / 4;
        self.mean = self.mean - self.mean / 8 + delay / 8;
    }

    /// An upper estimate of the delay.
    fn most(&self) -> Duration {
        self.mean.saturating_add(self.deviation.saturating_mul(4).max(TICK))
    }
}

/// The outstanding pings to one host.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OutstandingPings {
    answers: DelayEstimator,
    /// The first ping since it was heard.
    since: Option<Duration>,
    /// Whether the answer to that is known to be late.
    late: bool,
    /// Whether it was silent for longer than it may be, and that was not told yet.
    pub(super) given_up: bool,
}

impl OutstandingPings {
    pub(super) fn asked(&mut self, now: Duration) {
        self.since.get_or_insert(now);
    }

    pub(super) fn is_waiting_since(&self, time: Duration) -> bool {
        self.since.is_some_and(|since| since <= time)
    }

    /// Something has come from the host.
    pub(super) fn heard(&mut self) {
        (self.since, self.late, self.given_up) = (None, false, false);
    }

    pub(super) fn answered(&mut self, delay: Duration) {
        self.answers.learn(delay);
    }

    /// Whether a pong is late. `missed` is time in which this process did not run, and does not count. After `longest`
    /// the host counts as failed.
    pub(super) fn is_late(&mut self, now: Duration, missed: Duration, longest: impl FnOnce() -> Duration) -> bool {
        self.since = self.since.map(|at| at.saturating_add(missed).min(now));
        self.late = self.due().is_some_and(|at| at <= now);
        if self.late && self.due().is_some_and(|at| at.saturating_add(longest()) <= now) {
            (self.since, self.given_up) = (None, true);
        }
        self.late
    }

    /// When an answer is due at the latest.
    fn due(&self) -> Option<Duration> {
        self.since.map(|at| at.saturating_add(self.answers.most()))
    }

    /// When [`is_late`](Self::is_late) changes.
    pub(super) fn next(&self, longest: impl FnOnce() -> Duration) -> Option<Duration> {
        self.due().map(|at| if self.late { at.saturating_add(longest()) } else { at })
    }
}

/// The token's visits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Visits {
    estimate: DelayEstimator,
    last: Option<Duration>,
    /// Whether the next one is known to be late.
    missed: bool,
}

impl Visits {
    pub(super) fn visit(&mut self, now: Duration) {
        if let Some(last) = self.last.replace(now) {
            self.estimate.learn(now.saturating_sub(last));
        }
        self.missed = false;
    }

    /// When the next one is late; `None` if it is, and [`missed`](Self::missed) has said so.
    pub(super) fn late(&self) -> Option<Duration> {
        self.last.filter(|_| !self.missed).map(|at| at.saturating_add(self.estimate.most()))
    }

    /// Whether the next one is late. That is told once.
    pub(super) fn missed(&mut self, now: Duration) -> bool {
        let late = self.late().is_some_and(|at| at <= now);
        self.missed |= late;
        late
    }
}

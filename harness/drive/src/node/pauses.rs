//! Measures the latency of a loop: its longest iteration, and pauses after which the other members would nearly have
//! declared the node lost.

use std::time::Duration;

/// A pause that nearly made the others give up the node.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Pause {
    /// When it ended.
    pub(super) at: Duration,
    /// How long the ring was not served.
    pub(super) span: Duration,
    /// The length from which on a pause is reported.
    pub(super) threshold: Duration,
}

impl std::fmt::Display for Pause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (span, threshold) = (self.span.as_secs_f64() * 1e3, self.threshold.as_secs_f64() * 1e3);
        write!(
            f,
            "the ring was not served for {span:.1} ms (threshold is {threshold:.1} ms): this machine is overloaded, or \
             was paused. A longer totem.token tolerates it"
        )
    }
}

/// Measures a loop.
#[derive(Debug)]
pub(super) struct Pauses {
    threshold: Duration,
    /// When this iteration should have begun.
    since: Duration,
    longest: Duration,
}

impl Pauses {
    pub(super) fn new(token: Duration) -> Self {
        let mut pauses = Pauses { threshold: Duration::ZERO, since: Duration::ZERO, longest: Duration::ZERO };
        pauses.set_token(token);
        pauses
    }

    /// Sets how long the others wait for the token. Pauses of four fifths of that are reported, as Corosync does.
    pub(super) fn set_token(&mut self, token: Duration) {
        self.threshold = token * 4 / 5;
    }

    /// An iteration begins, and should have begun at `due` at the latest.
    pub(super) fn begin(&mut self, now: Duration, due: Option<Duration>) {
        // A timer that was due during the last iteration could not be served before its end.
        self.since = due.map_or(now, |due| due.max(self.since).min(now));
    }

    /// An iteration ends. Returns a pause if it took too long.
    pub(super) fn end(&mut self, now: Duration) -> Option<Pause> {
        let span = now.saturating_sub(self.since);
        self.since = now;
        self.longest = self.longest.max(span);
        (span > self.threshold).then_some(Pause { at: now, span, threshold: self.threshold })
    }

    pub(super) fn longest(&self) -> Duration {
        self.longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_timers_and_long_iterations_count_and_idle_time_does_not() {
        let ms = Duration::from_millis;
        let mut pauses = Pauses::new(ms(1000));
        // It slept until a datagram came, long before its next timer.
        pauses.begin(ms(5000), Some(ms(9000)));
        assert_eq!(pauses.end(ms(5001)), None);
        // Its timer was due at 6 s, and the machine was paused until 6.7 s.
        pauses.begin(ms(6700), Some(ms(6000)));
        assert_eq!(pauses.end(ms(6790)), None);
        assert_eq!(pauses.longest(), ms(790));
        pauses.begin(ms(7000), None);
        assert_eq!(pauses.end(ms(7801)), Some(Pause { at: ms(7801), span: ms(801), threshold: ms(800) }));
        // A timer that was due during that iteration is not late by itself.
        pauses.begin(ms(7802), Some(ms(7100)));
        assert_eq!(pauses.end(ms(7803)), None);
    }
}

//! One link to one host: heartbeats, latency, and whether the link is up [LK-9].

use std::time::Duration;

use crate::config::Link as Settings;

/// Multiplier of the timeout right after start or link-down.
const BACKOFF: u32 = 10;
/// How often the multiplier falls.
const RECALCULATION: Duration = Duration::from_secs(1);

/// The factor by which fast failure detection raises the ping rate.
const FAST_DETECTION_FACTOR: u32 = 4;

/// The time between pings while a connection is new, and while an answer is late.
pub(super) const FAST_PING_INTERVAL: Duration = Duration::from_millis(20);

/// Timers of one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timers {
    pub(super) interval: Duration,
    pub(super) timeout: Duration,
    pub(super) precision: u32,
    pub(super) pongs: u32,
}

impl Timers {
    pub(super) fn of(link: &Settings) -> Self {
        Timers {
            interval: link.ping_interval,
            timeout: link.ping_timeout,
            precision: link.ping_precision.max(1),
            pongs: link.pong_count,
        }
    }
}

/// A change of the link's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    None,
    Up,
    Down,
}

/// State of heartbeats on one link.
#[derive(Clone, Debug)]
pub(super) struct Heartbeats {
    timers: Timers,
    pub(super) connected: bool,
    last_ping: Option<Duration>,
    last_pong: Option<Duration>,
    pongs: u32,
    /// Microseconds.
    average: u64,
    samples: u64,
    backoff: u32,
    /// Whether there is no reason to distrust the link: one side has just started, or the link had been up for long
    /// before the other side hung.
    fresh: bool,
    /// Whether the next ping need not wait for the interval, because the other side has just been heard.
    ping_now: bool,
    /// Whether no ping waits for the interval, because an answer is late.
    late: bool,
    /// Whether pings are sent more often than configured.
    fast_detection: bool,
    /// Whether no other link to the host is usable. Then lost pings are repeated early, so that a few of them do not
    /// cut the host off. Otherwise it is better that a lossy link goes down.
    pub(super) is_last: bool,
    last_tick: Duration,
    effective: Duration,
    recalculate_at: Duration,
    pub(super) ups: u32,
    pub(super) downs: u32,
}

impl Heartbeats {
    pub(super) fn new(now: Duration, timers: Timers) -> Self {
        Heartbeats {
            timers,
            connected: false,
            last_ping: None,
            last_pong: None,
            pongs: 0,
            average: 0,
            samples: 0,
            backoff: BACKOFF,
            fresh: true,
            ping_now: false,
            late: false,
            fast_detection: false,
            is_last: false,
            last_tick: now,
            effective: Duration::from_secs(20),
            recalculate_at: now + RECALCULATION,
            ups: 0,
            downs: 0,
        }
    }

    pub(super) fn set_timers(&mut self, timers: Timers) {
        if timers.timeout > self.timers.timeout {
            // Pings become rarer at once, so the timeout cannot wait for its next recalculation.
            self.effective = self.effective.max(timers.timeout);
        }
        self.timers = timers;
    }

    /// Delays the next ping until then, or one interval less if it is urgent.
    pub(super) fn delay_ping_until(&mut self, at: Duration) {
        self.last_ping = Some(at.saturating_sub(self.pace()));
    }

    /// How long a link that works may take to come up.
    pub(super) fn max_time_to_up(&self) -> Duration {
        self.timers.interval.saturating_mul(self.timers.pongs.saturating_add(2))
    }

    /// The configured time between pings.
    pub(super) fn interval(&self) -> Duration {
        self.timers.interval
    }

    /// How long to wait for answers on this link.
    pub(super) fn effective_timeout(&self) -> Duration {
        self.effective
    }

    /// The factor by which the timeout is longer than configured; 1 when the link has been up for long.
    pub(super) fn timeout_factor(&self) -> u32 {
        self.backoff
    }

    pub(super) fn has_pinged(&self) -> bool {
        self.last_ping.is_some()
    }

    /// Whether a ping is due. If so, it counts as sent. There is at most one for each call, even if that is late.
    pub(super) fn ping_due(&mut self, now: Duration) -> bool {
        let due = self.last_ping.is_none_or(|at| now >= at + self.pace());
        if due {
            self.last_ping = Some(now);
            self.ping_now = false;
        }
        due
    }

    fn pace(&self) -> Duration {
        let repeats = self.is_last && self.connected && self.last_pong < self.last_ping;
        match (self.ping_now || self.late, self.fast_detection || repeats) {
            (true, _) => FAST_PING_INTERVAL.min(self.timers.interval),
            (false, true) => self.timers.interval / FAST_DETECTION_FACTOR,
            (false, false) => self.timers.interval,
        }
    }

    /// Sends pings more often than configured, or not.
    pub(super) fn watch(&mut self, fast_detection: bool) {
        self.fast_detection = fast_detection;
        self.late &= fast_detection;
    }

    /// The next ping does not wait for the interval.
    pub(super) fn ask(&mut self) {
        self.ping_now |= self.connected;
    }

    /// Whether an answer is late: until it comes, no ping waits for the interval.
    pub(super) fn expedite(&mut self, late: bool) {
        self.late = late && self.connected;
    }

    /// How long a host that is asked again and again may be silent: as long as one that falls silent just before an
    /// ordinary ping, and then until its link is down.
    pub(super) fn longest_silence(&self) -> Duration {
        self.timers.timeout / 4 * 3
    }

    /// The other side has just started. A few quick pings bring the link up, unless it was up before and went down.
    /// Then it has to answer for some intervals.
    pub(super) fn started(&mut self) {
        if !self.connected {
            self.fresh = true;
            self.ping_now = true;
        }
    }

    /// Time has passed: adjusts the timeout, and notices silence.
    pub(super) fn tick(&mut self, now: Duration) -> Change {
        // This side has hung and sent no pings, so missing answers do not count.
        let missed = now.saturating_sub(self.last_tick);
        if missed > self.timers.interval * 3 / 2 {
            self.last_pong = self.last_pong.map(|at| (at + missed).min(now));
        }
        self.last_tick = now;
        while self.recalculate_at <= now {
            self.recalculate_at += RECALCULATION;
            self.backoff = self.backoff.saturating_sub(1).max(1);
            self.effective = self.timers.timeout * self.backoff + Duration::from_micros(2 * self.average);
            if self.recalculate_at + RECALCULATION * 2 * BACKOFF < now {
                // After a long time without calls, nothing changes any more.
                self.recalculate_at = now + RECALCULATION;
                self.backoff = 1;
                self.effective = self.timers.timeout + Duration::from_micros(2 * self.average);
            }
        }
        match self.last_pong {
            Some(at) if now.saturating_sub(at) >= self.effective => self.down(),
            _ => Change::None,
        }
    }

    /// A pong has arrived for a ping that was sent `latency` ago.
    pub(super) fn pong(&mut self, now: Duration, latency: Duration) -> Change {
        self.last_pong = Some(now);
        if latency > self.timers.timeout {
            return Change::None;
        }
        self.samples = (self.samples + 1).min(self.timers.precision.into());
        let latency = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
        self.average = self.average.saturating_mul(self.samples - 1).saturating_add(latency) / self.samples;
        if Duration::from_micros(self.average) < self.effective && !self.connected {
            if self.pongs >= self.timers.pongs {
                self.connected = true;
                self.fresh = false;
                self.ups += 1;
                return Change::Up;
            }
            self.pongs += 1;
            self.ping_now = self.fresh;
        }
        Change::None
    }

    /// Whether an answer is missing. The link may be dead, but it is too early to take it down.
    pub(super) fn is_silent(&self, now: Duration) -> bool {
        let due = self.timers.interval * 3 / 2 + Duration::from_micros(self.average.saturating_mul(2));
        self.last_pong.is_none_or(|at| now.saturating_sub(at) > due)
    }

    /// Whether an answer came within the last ping interval.
    pub(super) fn was_heard_lately(&self) -> bool {
        self.last_pong.is_some_and(|at| self.last_tick.saturating_sub(at) <= self.timers.interval)
    }

    /// How long answers usually take.
    pub(super) fn latency(&self) -> Duration {
        Duration::from_micros(self.average)
    }

    /// The other side has ended. Returns whether the link was up.
    pub(super) fn end(&mut self) -> bool {
        self.down() == Change::Down
    }

    /// Whether the other side has answered, and the link is up after its next answer at the latest.
    pub(super) fn is_nearly_up(&self) -> bool {
        self.answers() && self.pongs >= self.timers.pongs
    }

    /// Whether there was an answer since it went down.
    pub(super) fn answers(&self) -> bool {
        self.last_pong.is_some()
    }

    fn down(&mut self) -> Change {
        self.fresh = self.backoff == 1;
        self.pongs = 0;
        self.last_pong = None;
        self.backoff = BACKOFF;
        if std::mem::replace(&mut self.connected, false) {
            self.downs += 1;
            return Change::Down;
        }
        Change::None
    }

    /// When the next timer is due.
    pub(super) fn next(&self) -> Duration {
        let ping = self.last_ping.map_or(Duration::ZERO, |at| at + self.pace());
        let silence = self.last_pong.map_or(Duration::MAX, |at| at + self.effective);
        ping.min(silence).min(self.recalculate_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(n: u64) -> Duration {
        Duration::from_millis(n)
    }

    fn link() -> Heartbeats {
        let timers = Timers { interval: ms(250), timeout: ms(500), precision: 2048, pongs: 2 };
        Heartbeats::new(Duration::ZERO, timers)
    }

    #[test]
    fn the_third_pong_raises_a_link() {
        let mut link = link();
        let changes: Vec<Change> = (1..=3).map(|n| link.pong(ms(n * 250), ms(1))).collect();
        assert_eq!(changes, [Change::None, Change::None, Change::Up]);
    }

    #[test]
    fn those_who_start_meet_at_once_and_a_link_that_failed_proves_itself() {
        let pings = |link: &mut Heartbeats, from: u64| {
            let mut sent = Vec::new();
            for n in from..from + 1000 {
                if link.ping_due(ms(n)) {
                    sent.push(n - from);
                    link.pong(ms(n), ms(0));
                }
                if link.connected {
                    break;
                }
            }
            sent
        };
        let mut link = link();
        assert_eq!(pings(&mut link, 0), [0, 20, 40]);
        assert!(link.end());
        assert_eq!(pings(&mut link, 300), [0, 250, 500]);
        assert!(link.end());
        link.started();
        assert_eq!(pings(&mut link, 1000), [0, 20, 40]);
    }

    #[test]
    fn a_paused_node_does_not_blame_the_other() {
        let mut link = link();
        for n in 1..=60 {
            link.tick(ms(n * 250));
            link.pong(ms(n * 250), ms(1));
        }
        assert_eq!(link.tick(ms(17_500)), Change::None);
        assert_eq!(link.tick(ms(17_750)), Change::None);
        assert_eq!(link.tick(ms(18_010)), Change::Down);
    }

    #[test]
    fn silence_takes_it_down_with_a_shorter_timeout_the_longer_it_was_up() {
        let mut link = link();
        for n in 1..=60 {
            link.tick(ms(n * 250));
            link.pong(ms(n * 250), ms(1));
        }
        assert!(link.connected);
        // Up for 15 s: the plain timeout and twice the latency.
        link.tick(ms(15_250));
        assert_eq!(link.tick(ms(15_400)), Change::None);
        assert_eq!(link.tick(ms(15_502)), Change::Down);
        // Right after that, the timeout is ten times as long.
        for n in 0..3 {
            link.pong(ms(15_600 + n), ms(1));
        }
        link.tick(ms(16_100));
        assert_eq!(link.tick(ms(17_000)), Change::None);
    }

    #[test]
    fn a_missing_answer_is_silence_before_the_link_is_down() {
        let mut link = link();
        for n in 1..=60 {
            link.tick(ms(n * 250));
            assert!(n == 1 || !link.is_silent(ms(n * 250)));
            link.pong(ms(n * 250), ms(1));
        }
        assert!(link.is_silent(ms(15_380)));
        assert_eq!(link.tick(ms(15_380)), Change::None);
    }

    #[test]
    fn a_late_pong_keeps_a_link_but_does_not_raise_it() {
        let mut link = link();
        for n in 1..=10 {
            assert_eq!(link.pong(ms(n * 250), ms(600)), Change::None);
        }
        assert!(!link.connected);
        assert_eq!(link.tick(ms(2_600)), Change::None);
    }
}

//! Decides when a node feeds its watchdog.
//!
//! Opening a watchdog device restarts its timer, and so may closing it, also by a crash. None of that may happen after
//! the lease has ended, or it would postpone the reset on which the other nodes rely. So the device stays open only
//! while its timer would expire within the lease, and a process that finds the timer running opens the device only
//! when it may feed it.

use std::time::Duration;

/// How often a node that has stopped feeding its watchdog checks whether it may resume.
const RETRY: Duration = Duration::from_millis(100);

/// What to do with the device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Feed it. Open it first if it is closed.
    Feed,
    /// Do that, and then abandon it.
    FeedAndAbandon,
    /// Close it if it is open, and leave its timer running.
    Abandon,
}

/// Schedules the feeding of one watchdog by one process.
#[derive(Clone, Debug)]
pub struct Feeder {
    timeout: Duration,
    next: Duration,
    ring_iterations: u64,
}

impl Feeder {
    /// For a watchdog that resets its machine after `timeout`.
    pub fn new(timeout: Duration) -> Feeder {
        Feeder { timeout, next: Duration::ZERO, ring_iterations: 0 }
    }

    /// When to call [`Feeder::handle_timeout`].
    pub fn poll_timeout(&self) -> Duration {
        self.next
    }

    /// Call this from the loop of the services, with the number of iterations of the ring's loop and with
    /// [`Services::feed_until`](crate::Services::feed_until). So the watchdog is not fed when either loop hangs, even
    /// if it needs no lease. Read the clock last, and act at once.
    pub fn handle_timeout(&mut self, now: Duration, ring_iterations: u64, until: Duration) -> Option<Action> {
        if now < self.next {
            return None;
        }
        let ring_runs = std::mem::replace(&mut self.ring_iterations, ring_iterations) != ring_iterations;
        self.next = now + RETRY;
        if now >= until {
            return Some(Action::Abandon);
        }
        ring_runs.then(|| {
            // The last feeding comes just before the end, so that the machine lives as long as it may.
            let interval = (self.timeout / 5).min(Duration::from_secs(1));
            self.next = (now + interval).min(until.saturating_sub(RETRY / 2)).max(self.next);
            if now + self.timeout <= until { Action::Feed } else { Action::FeedAndAbandon }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use testnet::ms;

    #[test]
    fn only_a_node_whose_ring_runs_and_that_has_a_lease_feeds() {
        let mut feeder = Feeder::new(Duration::from_secs(5));
        let mut at = |now, iterations, until| feeder.handle_timeout(ms(now), iterations, ms(until));
        assert_eq!(at(0, 1, 9000), Some(Action::Feed));
        assert_eq!(at(900, 2, 9000), None, "once a second");
        assert_eq!(at(1000, 1, 9000), None, "the ring hangs");
        assert_eq!(at(1100, 2, 0), Some(Action::Abandon));
        assert_eq!(at(1200, 3, 9000), Some(Action::Feed));
    }

    #[test]
    fn a_crash_cannot_restart_the_timer_after_the_lease_has_ended() {
        let (mut feeder, until, mut last) = (Feeder::new(ms(5000)), ms(8410), Duration::ZERO);
        for iteration in 1..100 {
            let now = feeder.poll_timeout();
            match feeder.handle_timeout(now, iteration, until).unwrap() {
                Action::Feed => assert!(now + ms(5000) <= until, "it is left open at {now:?}"),
                Action::FeedAndAbandon => last = now,
                Action::Abandon => assert!(now >= until),
            }
        }
        assert!(until - RETRY <= last && last < until, "it was last fed at {last:?}");
    }
}

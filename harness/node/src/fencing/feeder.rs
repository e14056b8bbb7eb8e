//! Decides when a node feeds its watchdog.
//!
//! Opening a watchdog device restarts its timer, and closing it may do so. So a node that must be reset closes the
//! device at once, and a process that finds the timer running opens the device only when it may feed it. Otherwise each
//! crash and restart would postpone the reset on which the other nodes rely.

use std::time::Duration;

/// How often a node that has stopped feeding its watchdog checks whether it may resume.
const RETRY: Duration = Duration::from_millis(100);

/// What to do with the device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Feed it. Open it first if it is closed.
    Feed,
    /// Close it if it is open, and leave its timer running.
    Abandon,
}

/// Schedules the feeding of one watchdog by one process.
#[derive(Clone, Debug)]
pub struct Feeder {
    interval: Duration,
    next: Duration,
    ring_iterations: u64,
}

impl Feeder {
    /// For a watchdog that resets its machine after `timeout`.
    pub fn new(timeout: Duration) -> Feeder {
        Feeder {
            interval: (timeout / 5).clamp(RETRY, Duration::from_secs(1)),
            next: Duration::ZERO,
            ring_iterations: 0,
        }
    }

    /// When to call [`Feeder::handle_timeout`].
    pub fn poll_timeout(&self) -> Duration {
        self.next
    }

    /// Call this from the loop of the services, with the number of iterations of the ring's loop and with
    /// [`Services::may_go_on`](crate::Services::may_go_on). So the watchdog is not fed when either loop hangs.
    pub fn handle_timeout(&mut self, now: Duration, ring_iterations: u64, may_go_on: bool) -> Option<Action> {
        if now < self.next {
            return None;
        }
        // A hung ring thread cannot report a loss of quorum, so `may_go_on` alone could be stale.
        let ring_runs = std::mem::replace(&mut self.ring_iterations, ring_iterations) != ring_iterations;
        self.next = now + if may_go_on && ring_runs { self.interval } else { RETRY };
        // Close the device now: closing may restart its timer, so a later exit would postpone the reset.
        if may_go_on { ring_runs.then_some(Action::Feed) } else { Some(Action::Abandon) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_whose_ring_runs_and_that_may_go_on_feeds() {
        let mut feeder = Feeder::new(Duration::from_secs(5));
        let mut at = |ms, iterations, may| feeder.handle_timeout(Duration::from_millis(ms), iterations, may);
        assert_eq!(at(0, 1, true), Some(Action::Feed));
        assert_eq!(at(900, 2, true), None, "once a second");
        assert_eq!(at(1000, 1, true), None, "the ring hangs");
        assert_eq!(at(1100, 2, false), Some(Action::Abandon));
        assert_eq!(at(1200, 3, true), Some(Action::Feed));
    }
}

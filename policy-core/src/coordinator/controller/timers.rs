//! The controller's timers. There is one for each action in flight, so they are indexed by deadline.

use super::Timer;
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Timers that run, each with the time at which it is due.
#[derive(Clone, Debug, Default)]
pub(super) struct Timers {
    by_name: BTreeMap<Timer, Duration>,
    by_time: BTreeSet<(Duration, Timer)>,
}

impl Timers {
    /// Starts a timer, or gives it another time.
    pub(super) fn insert(&mut self, timer: Timer, at: Duration) {
        self.remove(&timer);
        self.by_name.insert(timer, at);
        self.by_time.insert((at, timer));
    }

    /// Stops a timer. Returns its time, if it ran.
    pub(super) fn remove(&mut self, timer: &Timer) -> Option<Duration> {
        self.by_name.remove(timer).inspect(|&at| {
            self.by_time.remove(&(at, *timer));
        })
    }

    pub(super) fn contains_key(&self, timer: &Timer) -> bool {
        self.by_name.contains_key(timer)
    }

    /// The timer that is due first.
    pub(super) fn first(&self) -> Option<(Duration, Timer)> {
        self.by_time.first().copied()
    }

    pub(super) fn running(&self) -> impl Iterator<Item = Timer> {
        self.by_name.keys().copied()
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&Timer) -> bool) {
        self.by_name.retain(|timer, _| keep(timer));
        self.by_time.retain(|(_, timer)| keep(timer));
    }

    pub(super) fn clear(&mut self) {
        self.retain(|_| false);
    }
}

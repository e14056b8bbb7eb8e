//! The event queue.

use std::collections::BTreeMap;
use std::time::Duration;

/// Future events, ordered by time and then by insertion.
#[derive(Clone, Debug)]
pub struct Queue<E> {
    /// Boxed, because the map moves its entries.
    events: BTreeMap<(Duration, u64), Box<E>>,
    pushed: u64,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Queue { events: BTreeMap::new(), pushed: 0 }
    }
}

impl<E> Queue<E> {
    /// Schedules an event.
    pub fn push(&mut self, at: Duration, event: E) {
        self.pushed += 1;
        self.events.insert((at, self.pushed), Box::new(event));
    }

    /// The time of the first event.
    pub fn next_time(&self) -> Option<Duration> {
        self.events.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes the first event.
    pub fn pop(&mut self) -> Option<E> {
        self.events.pop_first().map(|(_, event)| *event)
    }

    /// The number of events that were ever scheduled.
    pub fn pushed(&self) -> u64 {
        self.pushed
    }

    /// The pending events in their order, without those that were among the first `count` to be scheduled.
    pub fn pushed_after(self, count: u64) -> impl Iterator<Item = (Duration, E)> {
        self.events.into_iter().filter(move |((_, number), _)| *number > count).map(|((at, _), event)| (at, *event))
    }

    /// Removes all events that match.
    pub fn cancel(&mut self, matches: impl Fn(&E) -> bool) {
        self.events.retain(|_, event| !matches(event));
    }
}

//! The event queue.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::time::Duration;

/// Future events, ordered by time and then by insertion.
#[derive(Debug)]
pub struct Queue<E> {
    events: BinaryHeap<Reverse<Scheduled<E>>>,
    pushed: u64,
}

impl<E> Default for Queue<E> {
    fn default() -> Self {
        Queue { events: BinaryHeap::new(), pushed: 0 }
    }
}

impl<E> Queue<E> {
    /// Schedules an event.
    pub fn push(&mut self, at: Duration, event: E) {
        self.pushed += 1;
        self.events.push(Reverse(Scheduled { at, order: self.pushed, event: Box::new(event) }));
    }

    /// The time of the first event.
    pub fn next_time(&self) -> Option<Duration> {
        self.events.peek().map(|first| first.0.at)
    }

    /// Removes the first event.
    pub fn pop(&mut self) -> Option<E> {
        self.events.pop().map(|first| *first.0.event)
    }

    /// Removes all events that match.
    pub fn cancel(&mut self, matches: impl Fn(&E) -> bool) {
        self.events.retain(|scheduled| !matches(&scheduled.0.event));
    }
}

#[derive(Debug)]
struct Scheduled<E> {
    at: Duration,
    order: u64,
    /// Boxed, because the queue moves its entries.
    event: Box<E>,
}

impl<E> PartialEq for Scheduled<E> {
    fn eq(&self, other: &Self) -> bool {
        (self.at, self.order) == (other.at, other.order)
    }
}

impl<E> Eq for Scheduled<E> {}

impl<E> PartialOrd for Scheduled<E> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<E> Ord for Scheduled<E> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

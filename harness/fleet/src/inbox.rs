//! The input queue of the [event loop](super::event_loop).
//!
//! Waking a thread costs as much as sending a datagram. Handles therefore use the waker only while the loop blocks on
//! its sockets. After answering a single request the loop spins briefly, because a sequential client sends its next
//! request within that time.

use super::clock;
use super::engine::Input;
use super::ring::Bell;
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How long the loop spins for the next request: about the cost of two wake-ups.
const LINGER: Duration = Duration::from_micros(50);
/// After unsuccessful spins, the loop skips the next 1, 3, 7, ... of them, up to this limit.
const SKIPS: u32 = 255;

/// The receiving end of the loop's inputs.
pub(super) struct Inbox {
    inputs: Receiver<Input>,
    /// A peeked input.
    first: Option<Input>,
    bell: Bell,
    habit: Habit,
}

impl Inbox {
    pub(super) fn new(inputs: Receiver<Input>, bell: Bell) -> Inbox {
        Inbox { inputs, first: None, bell, habit: Habit::default() }
    }

    /// The next input, without waiting.
    pub(super) fn take(&mut self) -> Option<Input> {
        self.first.take().or_else(|| self.inputs.try_recv().ok())
    }

    fn is_empty(&mut self) -> bool {
        self.first = self.take();
        self.first.is_none()
    }

    /// Whether the loop may block. If so, later inputs wake it.
    pub(super) fn may_wait(&mut self) -> bool {
        self.is_empty() && {
            // Arm, then check again: an input sent just before arming triggers no wake-up.
            self.bell.listen();
            self.is_empty()
        }
    }

    /// Disarms the waker.
    pub(super) fn woken(&self) {
        self.bell.mute();
    }

    /// Spins for the next input, unless backing off. Returns whether one arrived.
    pub(super) fn linger(&mut self) -> bool {
        if self.habit.skips() {
            return false;
        }
        let end = clock::now() + LINGER;
        while self.is_empty() && clock::now() < end {
            std::hint::spin_loop();
        }
        self.habit.note(self.first.is_some());
        self.first.is_some()
    }
}

/// Exponential backoff for spinning, which does not pay with slow clients or without an idle core.
#[derive(Default)]
struct Habit {
    /// The number of spins to skip after the last attempt, and how many of them remain.
    pause: u32,
    left: u32,
}

impl Habit {
    fn skips(&mut self) -> bool {
        let skips = self.left > 0;
        self.left -= u32::from(skips);
        skips
    }

    fn note(&mut self, came: bool) {
        self.pause = if came { self.pause / 2 } else { SKIPS.min(2 * self.pause + 1) };
        self.left = if came { 0 } else { self.pause };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_drive::queues::{self, Ordered};
    use std::sync::mpsc;

    /// Whether the waker has fired since the last call.
    fn has_rung(rung: &Ordered<()>) -> bool {
        nix::unistd::read(rung, &mut [0; 8]).is_ok()
    }

    #[test]
    fn the_bell_rings_only_while_the_loop_may_wait() {
        let ((tell, inputs), (bell, rung)) = (mpsc::channel(), queues::orders().unwrap());
        let mut inbox = Inbox::new(inputs, bell.clone());
        let post = || tell.send(Input::Alone).map(|()| bell.wake()).unwrap();
        for _ in 0..2 {
            inbox.woken();
            post();
            assert!(!has_rung(&rung) && !inbox.may_wait());
            assert!(inbox.take().is_some() && inbox.may_wait());
            post();
            assert!(has_rung(&rung) && inbox.take().is_some() && inbox.take().is_none());
        }
    }

    #[test]
    fn the_loop_seldom_stays_awake_in_vain_and_learns_when_it_pays_again() {
        let mut habit = Habit::default();
        let mut tries = |came| (0..2560).filter(|_| !habit.skips() && (habit.note(came), true).1).count();
        assert_eq!((tries(true), tries(false), tries(false)), (2560, 17, 10));
        assert!(tries(true) >= 2560 - SKIPS as usize);
    }
}

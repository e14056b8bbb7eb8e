//! The input queue of the [event loop](super::event_loop).
//!
//! Waking a thread costs as much as sending a datagram. Handles therefore use the waker only while the loop blocks on
//! its sockets. After answering a single request the loop spins briefly, because a sequential client sends its next
//! request within that time.

use super::clock;
use super::engine::Input;
use super::ring::Waker;
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How long the loop spins for the next request: about the cost of two wake-ups.
const SPIN_TIME: Duration = Duration::from_micros(50);
/// After unsuccessful spins, the loop skips the next 1, 3, 7, ... of them, up to this limit.
const MAX_SKIPS: u32 = 255;

/// The receiving end of the loop's inputs.
pub(crate) struct Inbox {
    inputs: Receiver<Input>,
    /// A peeked input.
    first: Option<Input>,
    waker: Waker,
    backoff: Backoff,
}

impl Inbox {
    pub(crate) fn new(inputs: Receiver<Input>, waker: Waker) -> Inbox {
        Inbox { inputs, first: None, waker, backoff: Backoff::default() }
    }

    /// The next input, without waiting.
    pub(crate) fn take(&mut self) -> Option<Input> {
        self.first.take().or_else(|| self.inputs.try_recv().ok())
    }

    fn is_empty(&mut self) -> bool {
        self.first = self.take();
        self.first.is_none()
    }

    /// Whether the loop may block. If so, later inputs wake it.
    pub(crate) fn may_wait(&mut self) -> bool {
        self.is_empty() && {
            // Arm, then check again: an input sent just before arming triggers no wake-up.
            self.waker.listen();
            self.is_empty()
        }
    }

    /// Disarms the waker.
    pub(crate) fn woken(&self) {
        self.waker.mute();
    }

    /// Spins for the next input, unless backing off. Returns whether one arrived.
    pub(crate) fn spin(&mut self) -> bool {
        if self.backoff.skips() {
            return false;
        }
        let end = clock::now() + SPIN_TIME;
        while self.is_empty() && clock::now() < end {
            std::hint::spin_loop();
        }
        self.backoff.note(self.first.is_some());
        self.first.is_some()
    }
}

/// Exponential backoff for spinning, which does not pay with slow clients or without an idle core.
#[derive(Default)]
struct Backoff {
    /// The number of spins to skip after the last attempt, and how many of them remain.
    pause: u32,
    left: u32,
}

impl Backoff {
    fn skips(&mut self) -> bool {
        let skips = self.left > 0;
        self.left -= u32::from(skips);
        skips
    }

    fn note(&mut self, came: bool) {
        self.pause = if came { self.pause / 2 } else { MAX_SKIPS.min(2 * self.pause + 1) };
        self.left = if came { 0 } else { self.pause };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_drive::queues::{self, Ordered};
    use std::sync::mpsc;

    /// Whether the waker has fired since the last call.
    fn has_fired(wakeups: &Ordered<()>) -> bool {
        nix::unistd::read(wakeups, &mut [0; 8]).is_ok()
    }

    #[test]
    fn the_waker_fires_only_while_the_loop_may_block() {
        let ((sender, inputs), (waker, wakeups)) = (mpsc::channel(), queues::orders().unwrap());
        let mut inbox = Inbox::new(inputs, waker.clone());
        let send = || sender.send(Input::HandlesDropped).map(|()| waker.wake()).unwrap();
        for _ in 0..2 {
            inbox.woken();
            send();
            assert!(!has_fired(&wakeups) && !inbox.may_wait());
            assert!(inbox.take().is_some() && inbox.may_wait());
            send();
            assert!(has_fired(&wakeups) && inbox.take().is_some() && inbox.take().is_none());
        }
    }

    #[test]
    fn spinning_backs_off_and_recovers() {
        let mut backoff = Backoff::default();
        let mut tries = |came| (0..2560).filter(|_| !backoff.skips() && (backoff.note(came), true).1).count();
        assert_eq!((tries(true), tries(false), tries(false)), (2560, 17, 10));
        assert!(tries(true) >= 2560 - MAX_SKIPS as usize);
    }
}

//! How the [loop](super::engine) waits for what handles ask.
//!
//! Waking a thread costs as much as a datagram. So handles ring the bell only while the loop waits at its sockets, and
//! the loop stays awake for a moment after it has answered a lone request: a program that sends one after the other is
//! back by then.

use super::clock;
use super::engine::Input;
use super::ring::Bell;
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// How long the loop stays awake for the next request: about as long as two wake-ups take.
const LINGER: Duration = Duration::from_micros(50);
/// After it has stayed awake in vain, it leaves out 1, 3, 7 ... occasions, and so many at most.
const SKIPS: u32 = 255;

/// The loop's end of its inputs.
pub(super) struct Inbox {
    inputs: Receiver<Input>,
    /// It was taken out to see whether there is any.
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

    /// Whether the loop may wait. Later inputs ring the bell then.
    pub(super) fn may_wait(&mut self) -> bool {
        self.is_empty() && {
            self.bell.listen();
            self.is_empty()
        }
    }

    /// The wait is over.
    pub(super) fn woken(&self) {
        self.bell.mute();
    }

    /// Stays awake for the next input, unless that has been in vain lately. Returns whether it has come.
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

/// Whether staying awake pays. It does not for programs that take their time, nor on a machine without a free
/// processor.
#[derive(Default)]
struct Habit {
    /// Occasions that were to be left out after the last try, and how many of them are still to come.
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

    /// Whether the bell has rung since the last call.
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

//! Keeps the token at a member while only that member sends.
//!
//! An idle token goes round at full speed for many rotations [TM-12]. That takes the processors from the clients, and the next message has to wait for it. So
//! when the token comes back to a member that has had the ring to itself for a while, it stays in the socket until that member's next message is there.
//! The others still have a visit after each of them, and the first message of one of them ends this.

use std::time::Duration;

/// How long the token waits for the next message at most: 2 ms, to which the wait rounds this up.
const PATIENCE: Duration = Duration::from_micros(1999);
/// So many visits with messages in a row, and none of others in between, make a monologue.
const VISITS: u32 = 8;
/// A longer pause ends it.
const PAUSE: Duration = Duration::from_millis(10);

/// What is known of the ring after a turn.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Traffic {
    /// Messages that this member has given to the ring, since its start.
    pub(super) sent: u64,
    /// Multicasts that have come from others, since its start.
    pub(super) heard: u64,
    /// Whether anything needs the token: a message that is not sent or not delivered yet, or a change of the ring.
    pub(super) needs_token: bool,
}

#[derive(Default)]
pub(super) struct Monologue {
    sent: u64,
    heard: u64,
    visits: u32,
    /// When the last of these visits was.
    last: Duration,
}

impl Monologue {
    /// How long the turn that begins should leave the token waiting. There is one such turn after each visit with messages.
    pub(super) fn wait(&mut self, now: Duration, traffic: Traffic) -> Option<Duration> {
        if std::mem::replace(&mut self.heard, traffic.heard) != traffic.heard {
            self.visits = 0;
        }
        if traffic.needs_token || std::mem::replace(&mut self.sent, traffic.sent) == traffic.sent {
            return None;
        }
        let pause = now.saturating_sub(std::mem::replace(&mut self.last, now));
        self.visits = if pause > PAUSE { 1 } else { VISITS.min(self.visits + 1) };
        (self.visits == VISITS).then_some(PATIENCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After which of 20 visits the token waits, if they are `pause` apart, and others have sent `heard` messages by then.
    fn waits(pause: Duration, heard: impl Fn(u32) -> u32) -> Vec<u32> {
        let mut monologue = Monologue::default();
        let mut waits = |visit: &u32| {
            let (now, sent, heard) = (pause * *visit, u64::from(*visit), heard(*visit).into());
            assert_eq!(monologue.wait(now, Traffic { sent, heard, needs_token: true }), None);
            let traffic = Traffic { sent, heard, needs_token: false };
            let wait = monologue.wait(now, traffic);
            assert_eq!(monologue.wait(now, traffic), None, "once for a visit");
            wait.is_some()
        };
        (1..=20).filter(&mut waits).collect()
    }

    #[test]
    fn the_token_waits_only_for_a_member_that_sends_often_and_alone() {
        assert_eq!(waits(PAUSE, |_| 0), Vec::from_iter(8..=20));
        assert_eq!(waits(PAUSE, |visit| visit / 11), [8, 9, 10, 18, 19, 20]);
        assert!(waits(PAUSE, |visit| visit / 7).is_empty());
        assert!(waits(2 * PAUSE, |_| 0).is_empty());
    }
}

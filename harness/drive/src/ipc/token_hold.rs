//! Holds the token at the member that is likely to send next.
//!
//! An idle token circulates at full speed for many rotations [TM-12]. That takes processor time from the clients, and
//! the next message has to wait for it. So the token stays in this member's socket until its next message is there, if
//! the member has repeatedly been the next sender: after its own messages (streaming), or after those of others
//! (request and response). The token still visits all members after each message, and any other sender ends the hold.

use std::time::Duration;

/// How long the token waits for the next message at most: 2 ms, to which the wait rounds this up.
const MAX_HOLD: Duration = Duration::from_micros(1999);
/// The token is held after a kind of sender that this member has followed this many times in a row.
const MIN_STREAK: u32 = 8;
/// A longer pause ends that.
const PAUSE: Duration = Duration::from_millis(10);

/// What is known of the ring after an iteration.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Traffic {
    /// Messages that this member has given to the ring, since its start.
    pub(super) sent: u64,
    /// Multicasts that have come from others, since its start.
    pub(super) received: u64,
    /// Whether anything needs the token: a message that is not sent or not delivered yet, or a change of the ring.
    pub(super) needs_token: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Sender {
    /// This member alone.
    Own,
    #[default]
    Other,
}

#[derive(Default)]
pub(super) struct TokenHold {
    sent: u64,
    received: u64,
    /// Who sent before the ring was last idle, and when that was.
    last: (Sender, Duration),
    /// For each kind of sender: how often in a row this member was the next one.
    followed: [u32; 2],
}

impl TokenHold {
    /// How long the iteration that begins should leave the token waiting. There is one such iteration each time that
    /// the ring becomes idle.
    pub(super) fn wait(&mut self, now: Duration, traffic: Traffic) -> Option<Duration> {
        if traffic.needs_token || (self.sent, self.received) == (traffic.sent, traffic.received) {
            return None;
        }
        let sender = if self.received == traffic.received { Sender::Own } else { Sender::Other };
        (self.sent, self.received) = (traffic.sent, traffic.received);
        let (before, at) = std::mem::replace(&mut self.last, (sender, now));
        let follows = sender == Sender::Own && now.saturating_sub(at) <= PAUSE;
        let times = &mut self.followed[before as usize];
        *times = if follows { MIN_STREAK.min(*times + 1) } else { 0 };
        (self.followed[sender as usize] == MIN_STREAK).then_some(MAX_HOLD)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The senders, `a` for this member, with those in capitals after which the token waits.
    fn waits(pause: Duration, senders: &str) -> String {
        let (mut token_hold, mut traffic, mut now) = (TokenHold::default(), Traffic::default(), Duration::from_secs(1));
        let after = |sender: char| {
            now += pause;
            *(if sender == 'a' { &mut traffic.sent } else { &mut traffic.received }) += 1;
            assert_eq!(token_hold.wait(now, Traffic { needs_token: true, ..traffic }), None);
            let wait = token_hold.wait(now, traffic);
            assert_eq!(token_hold.wait(now, traffic), None, "once after a message");
            if wait.is_some() { sender.to_ascii_uppercase() } else { sender }
        };
        senders.to_ascii_lowercase().chars().map(after).collect()
    }

    #[test]
    fn the_token_is_held_for_a_member_that_always_sends_next() {
        let streaming = "aaaaaaaaAAAbaaaaaaaaAA";
        let alternating = "babababababababaBaBaBbabab";
        let irregular = "aaaaaaabbaaaaaaabbabbaabbb";
        for senders in [streaming, alternating, irregular] {
            assert_eq!(waits(PAUSE, senders), senders);
            assert_eq!(waits(2 * PAUSE, senders), senders.to_ascii_lowercase());
        }
    }
}

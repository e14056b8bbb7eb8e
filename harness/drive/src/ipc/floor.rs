//! Keeps the token at the member whose client has the floor.
//!
//! An idle token goes round at full speed for many rotations [TM-12]. That takes the processors from the clients, and
//! the next message has to wait for it. So where the next message is likely to be this member's, the token stays in its
//! socket until that message is there. It is likely after a message of its own in a monologue, and after another
//! member's in a dialogue. The others still have a visit after each message, and one that speaks out of turn ends this.

use std::time::Duration;

/// How long the token waits for the next message at most: 2 ms, to which the wait rounds this up.
const PATIENCE: Duration = Duration::from_micros(1999);
/// A member has the floor after a speaker whom it has followed so many times in a row.
const HABIT: u32 = 8;
/// A longer pause ends that.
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

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Speaker {
    /// This member alone.
    Own,
    #[default]
    Other,
}

#[derive(Default)]
pub(super) struct Floor {
    sent: u64,
    heard: u64,
    /// Who spoke before the ring was last at rest, and when that was.
    last: (Speaker, Duration),
    /// For each kind of speaker: how often in a row this member was the next one.
    followed: [u32; 2],
}

impl Floor {
    /// How long the turn that begins should leave the token waiting. There is one such turn each time that the ring
    /// comes to rest.
    pub(super) fn wait(&mut self, now: Duration, traffic: Traffic) -> Option<Duration> {
        if traffic.needs_token || (self.sent, self.heard) == (traffic.sent, traffic.heard) {
            return None;
        }
        let speaker = if self.heard == traffic.heard { Speaker::Own } else { Speaker::Other };
        (self.sent, self.heard) = (traffic.sent, traffic.heard);
        let (before, at) = std::mem::replace(&mut self.last, (speaker, now));
        let follows = speaker == Speaker::Own && now.saturating_sub(at) <= PAUSE;
        let times = &mut self.followed[before as usize];
        *times = if follows { HABIT.min(*times + 1) } else { 0 };
        (self.followed[speaker as usize] == HABIT).then_some(PATIENCE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The speakers, `a` for this member, with those in capitals after which the token waits.
    fn waits(pause: Duration, speakers: &str) -> String {
        let (mut floor, mut traffic, mut now) = (Floor::default(), Traffic::default(), Duration::from_secs(1));
        let after = |speaker: char| {
            now += pause;
            *(if speaker == 'a' { &mut traffic.sent } else { &mut traffic.heard }) += 1;
            assert_eq!(floor.wait(now, Traffic { needs_token: true, ..traffic }), None);
            let wait = floor.wait(now, traffic);
            assert_eq!(floor.wait(now, traffic), None, "once after a message");
            if wait.is_some() { speaker.to_ascii_uppercase() } else { speaker }
        };
        speakers.to_ascii_lowercase().chars().map(after).collect()
    }

    #[test]
    fn the_token_waits_for_a_member_that_is_always_the_next_to_speak() {
        let monologue = "aaaaaaaaAAAbaaaaaaaaAA";
        let dialogue = "babababababababaBaBaBbabab";
        let chatter = "aaaaaaabbaaaaaaabbabbaabbb";
        for speakers in [monologue, dialogue, chatter] {
            assert_eq!(waits(PAUSE, speakers), speakers);
            assert_eq!(waits(2 * PAUSE, speakers), speakers.to_ascii_lowercase());
        }
    }
}

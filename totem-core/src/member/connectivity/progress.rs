//! Tells whether the ring fails to make progress. Only then does a cluster exclude a member that runs. [PC-4]

use super::set::Set;
use crate::config::Timers;
use std::time::Duration;

/// The ring fails if it is formed again so often with the same members, within so many token timeouts.
const LOSSES: usize = 3;
const LOSS_WINDOW: u32 = 10;

#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    /// Since when a ring is being formed, or a message is missing.
    waiting_since: Option<Duration>,
    members: Set,
    /// When the last rings were formed only because a token was lost, oldest first.
    losses: [Option<Duration>; LOSSES],
}

impl Progress {
    pub(super) fn note_state(&mut self, now: Duration, is_waiting: bool) {
        self.waiting_since = is_waiting.then(|| self.waiting_since.unwrap_or(now));
    }

    /// A ring has been installed.
    pub(super) fn note_ring(&mut self, now: Duration, members: Set, has_newcomers: bool) {
        self.waiting_since = None;
        if std::mem::replace(&mut self.members, members) == members && !has_newcomers {
            self.losses.rotate_left(1);
            self.losses[LOSSES - 1] = Some(now);
        } else {
            self.losses = Default::default();
        }
    }

    /// After a whole consensus timeout the ring would remove some member by itself, so half of one is the limit.
    pub(super) fn is_stalled(&self, now: Duration, timers: &Timers) -> bool {
        self.waiting_since.is_some_and(|since| now >= since + timers.consensus / 2)
            || self.losses[0].is_some_and(|first| now < first + timers.token * LOSS_WINDOW)
    }
}

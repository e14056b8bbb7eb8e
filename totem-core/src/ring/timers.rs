//! One table for all deadlines. [TM-7.3]

use std::time::Duration;

/// The single-shot timers of a ring.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(usize)]
pub(super) enum Timer {
    Token,
    TokenWarning,
    TokenRetransmit,
    HoldRetransmit,
    MergeDetect,
    Join,
    Consensus,
    Heartbeat,
    /// The random delay before a join.
    SendJoin,
    /// Makes the driver call often enough to tell a pause from a quiet ring.
    Pause,
}

const ALL: [Timer; 10] = [
    Timer::Token,
    Timer::TokenWarning,
    Timer::TokenRetransmit,
    Timer::HoldRetransmit,
    Timer::MergeDetect,
    Timer::Join,
    Timer::Consensus,
    Timer::Heartbeat,
    Timer::SendJoin,
    Timer::Pause,
];

/// Stands for a timer that does not run.
const NEVER: u64 = u64::MAX;

/// Deadlines in nanoseconds, which makes it fast to find the first one after every input.
#[derive(Clone, Debug)]
pub(super) struct Timers {
    deadlines: [u64; ALL.len()],
}

impl Default for Timers {
    fn default() -> Self {
        Timers { deadlines: [NEVER; ALL.len()] }
    }
}

impl Timers {
    /// Cancels and starts.
    pub(super) fn reset(&mut self, timer: Timer, deadline: Duration) {
        self.deadlines[timer as usize] = u64::try_from(deadline.as_nanos()).unwrap_or(NEVER);
    }

    pub(super) fn cancel(&mut self, timer: Timer) {
        self.deadlines[timer as usize] = NEVER;
    }

    pub(super) fn is_running(&self, timer: Timer) -> bool {
        self.deadlines[timer as usize] != NEVER
    }

    pub(super) fn clear(&mut self) {
        *self = Timers::default();
    }

    pub(super) fn next(&self) -> Option<Duration> {
        // No iterator, for the same reason as in `earliest`.
        let (mut first, mut rest) = (NEVER, &self.deadlines[..]);
        while let [deadline, later @ ..] = rest {
            (first, rest) = (if *deadline < first { *deadline } else { first }, later);
        }
        (first != NEVER).then(|| Duration::from_nanos(first))
    }

    /// Takes the timer that expired first, by `now`.
    pub(super) fn expired(&mut self, now: Duration) -> Option<Timer> {
        let first = self.next().filter(|&first| first <= now)?;
        let timer = ALL.into_iter().find(|&timer| u128::from(self.deadlines[timer as usize]) == first.as_nanos())?;
        self.cancel(timer);
        Some(timer)
    }
}

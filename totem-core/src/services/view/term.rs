//! The term of the fast path in one view. [SV-18]

use crate::services::Position;
use std::time::Duration;

/// The first reminder comes after this part of the failure timeout, and each later one twice as late, up to all of it.
const REMINDER_DIVISOR: u32 = 32;
/// The shortest time between two reminders.
const MIN_REMINDER_INTERVAL: Duration = Duration::from_millis(1);

pub(in crate::services) struct Term {
    name: u64,
    /// It has ended, and its remaining changes may be missing at other members.
    is_cut: bool,
    /// `None` until all members are known to support direct reports.
    direct: Option<DirectReports>,
}

/// In an open term, durable positions are reported outside the total order. [SV-18.6]
#[derive(Default)]
struct DirectReports {
    /// The durable position last reported.
    reported: Position,
    reminder: Option<Reminder>,
}

/// The change after `place` waits for the disks.
struct Reminder {
    place: Position,
    /// When to ask the others, and how long that is after the last time.
    due: Duration,
    after: Duration,
}

impl Term {
    pub(super) fn new(name: u64) -> Self {
        Self { name, is_cut: false, direct: None }
    }

    pub(in crate::services) fn name(&self) -> u64 {
        self.name
    }

    pub(in crate::services) fn cut(&mut self) {
        self.is_cut = true;
    }

    pub(super) fn is_cut(&self) -> bool {
        self.is_cut
    }

    pub(in crate::services) fn reports_directly(&self) -> bool {
        self.direct.is_some()
    }

    pub(in crate::services) fn enable_direct_reports(&mut self) {
        debug_assert!(self.direct.is_none(), "a position would be reported twice");
        self.direct = Some(DirectReports::default());
    }

    /// Returns whether this durable position has yet to be reported directly. It then counts as reported.
    pub(in crate::services) fn report(&mut self, stored: Position) -> bool {
        let Some(direct) = self.direct.as_mut().filter(|direct| stored > direct.reported) else { return false };
        direct.reported = stored;
        true
    }

    /// Keeps a reminder while the change after `place` waits for its commit. Progress restarts it.
    pub(in crate::services) fn await_commit(
        &mut self,
        place: Option<Position>,
        now: Duration,
        failure_timeout: Duration,
    ) {
        let Some(DirectReports { reminder, .. }) = &mut self.direct else { return };
        if reminder.as_ref().map(|reminder| reminder.place) != place {
            let after = failure_timeout / REMINDER_DIVISOR;
            *reminder = place.map(|place| Reminder { place, due: now.saturating_add(after), after });
        }
    }

    pub(in crate::services) fn next_reminder(&self) -> Option<Duration> {
        Some(self.direct.as_ref()?.reminder.as_ref()?.due)
    }

    /// Returns whether a reminder is due, and then schedules the next.
    pub(in crate::services) fn poll_reminder(&mut self, now: Duration, failure_timeout: Duration) -> bool {
        let reminder = self.direct.as_mut().and_then(|direct| direct.reminder.as_mut());
        let Some(reminder) = reminder.filter(|reminder| reminder.due <= now) else { return false };
        reminder.after = reminder.after.saturating_mul(2).min(failure_timeout).max(MIN_REMINDER_INTERVAL);
        reminder.due = now.saturating_add(reminder.after);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reminders_back_off_up_to_the_failure_timeout_until_the_commit() {
        let (mut term, timeout, mut times) = (Term::new(1), Duration::from_secs(32), Vec::new());
        term.enable_direct_reports();
        term.await_commit(Some(Position::default()), Duration::ZERO, timeout);
        while let Some(now) = term.next_reminder().filter(|_| times.len() < 7) {
            assert!(term.poll_reminder(now, timeout) && !term.poll_reminder(now, timeout));
            term.await_commit(Some(Position::default()), now, timeout);
            times.push(now.as_secs());
        }
        assert_eq!(times, [1, 3, 7, 15, 31, 63, 95]);
        term.await_commit(None, timeout * 3, timeout);
        assert_eq!(term.next_reminder(), None);
    }
}

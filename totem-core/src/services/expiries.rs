//! Deadlines of the replicated state, on this member's clock.

use super::ledger::Due;
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Every member tracks all deadlines, so that any survivor can propose their expiry.
#[derive(Default)]
pub(super) struct Expiries {
    times: BTreeSet<(Duration, Due)>,
    /// Expired deadlines; true once the expiry was proposed.
    late: BTreeMap<Due, bool>,
}

impl Expiries {
    pub(super) fn arm(&mut self, due: Due, at: Duration) {
        self.times.insert((at, due));
    }

    /// Restarts all deadlines, after a snapshot was installed.
    pub(super) fn reset(&mut self, now: Duration, dues: impl Iterator<Item = (Due, Duration)>) {
        self.late.clear();
        self.times = dues.map(|(due, after)| (now.saturating_add(after), due)).collect();
    }

    /// Proposals of an earlier view may have been lost.
    pub(super) fn propose_again(&mut self) {
        self.late.values_mut().for_each(|told| *told = false);
    }

    pub(super) fn next(&self) -> Option<Duration> {
        self.times.first().map(|(at, _)| *at)
    }

    /// Collects the expired deadlines that are still pending.
    pub(super) fn advance(&mut self, now: Duration, is_pending: impl Fn(&Due) -> bool) {
        while self.times.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, due)) = self.times.pop_first()
        {
            if is_pending(&due) {
                self.late.insert(due, false);
            }
        }
    }

    /// The next expiry to propose.
    pub(super) fn take_late(&mut self) -> Option<Due> {
        let (due, told) = self.late.iter_mut().find(|(_, told)| !**told)?;
        *told = true;
        Some(due.clone())
    }

    /// The expiry was delivered, from any member.
    pub(super) fn forget(&mut self, due: &Due) {
        self.late.remove(due);
    }
}

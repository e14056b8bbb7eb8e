//! What comes due, on this member's clock.

use super::ledger::Due;
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Things whose time every member measures, so that whoever is left can tell the others.
#[derive(Default)]
pub(super) struct Agenda {
    times: BTreeSet<(Duration, Due)>,
    /// Their time has come; true once the others were told.
    late: BTreeMap<Due, bool>,
}

impl Agenda {
    pub(super) fn arm(&mut self, due: Due, at: Duration) {
        self.times.insert((at, due));
    }

    /// Begins anew, for a copy that has just come.
    pub(super) fn reset(&mut self, now: Duration, dues: impl Iterator<Item = (Due, Duration)>) {
        self.late.clear();
        self.times = dues.map(|(due, after)| (now.saturating_add(after), due)).collect();
    }

    /// What was told in an earlier view may not have been heard.
    pub(super) fn tell_again(&mut self) {
        self.late.values_mut().for_each(|told| *told = false);
    }

    pub(super) fn next(&self) -> Option<Duration> {
        self.times.first().map(|(at, _)| *at)
    }

    /// Notes what has come due and still matters.
    pub(super) fn advance(&mut self, now: Duration, pends: impl Fn(&Due) -> bool) {
        while self.times.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, due)) = self.times.pop_first()
        {
            if pends(&due) {
                self.late.insert(due, false);
            }
        }
    }

    /// The next thing that the others have to be told.
    pub(super) fn take_late(&mut self) -> Option<Due> {
        let (due, told) = self.late.iter_mut().find(|(_, told)| !**told)?;
        *told = true;
        Some(due.clone())
    }

    /// It was told, by whomever.
    pub(super) fn forget(&mut self, due: &Due) {
        self.late.remove(due);
    }
}

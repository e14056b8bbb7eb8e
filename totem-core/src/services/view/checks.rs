//! The comparisons of the users' states in one view. [SV-20.1]

use crate::services::{Check, Report};
use crate::wire::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// What the members have reported on one state at one check.
pub(in crate::services) type Reports = BTreeMap<NodeId, Report>;

/// Checks are numbered from 1 in each view, without gaps.
#[derive(Default)]
pub(in crate::services) struct Checks {
    count: u64,
    /// When this member asks for the next.
    due: Option<Duration>,
    /// By check and state: the reports, while some are missing.
    incomplete: BTreeMap<(Check, String), Reports>,
    /// By state: who differed from this member at the last check.
    differing: BTreeMap<String, Vec<NodeId>>,
}

impl Checks {
    pub(in crate::services) fn due(&self) -> Option<Duration> {
        self.due
    }

    pub(in crate::services) fn schedule(&mut self, due: Option<Duration>) {
        self.due = due;
    }

    pub(in crate::services) fn next_number(&self) -> u64 {
        self.count + 1
    }

    /// Returns false unless this is the next check. Several members may ask for it, and the first request counts.
    pub(in crate::services) fn begin(&mut self, number: u64) -> bool {
        let is_next = number == self.next_number();
        if is_next {
            (self.count, self.due) = (number, None);
        }
        is_next
    }

    /// Takes out the reports on one state at one check, to add another.
    pub(in crate::services) fn take_reports(&mut self, key: &(Check, String)) -> Reports {
        self.incomplete.remove(key).unwrap_or_default()
    }

    pub(in crate::services) fn take_all_reports(&mut self) -> BTreeMap<(Check, String), Reports> {
        std::mem::take(&mut self.incomplete)
    }

    /// Puts back reports that others may still complete.
    pub(in crate::services) fn keep_reports(&mut self, key: (Check, String), reports: Reports) {
        let replaced = self.incomplete.insert(key, reports);
        debug_assert!(replaced.is_none(), "reports are lost");
    }

    pub(in crate::services) fn set_differing(&mut self, state: &str, members: Vec<NodeId>) {
        self.differing.insert(state.to_owned(), members);
    }

    pub(in crate::services) fn has_differed(&self, state: &str, node: &NodeId) -> bool {
        self.differing.get(state).is_some_and(|members| members.contains(node))
    }

    /// The states in which some members differed from this one at the last check.
    pub(in crate::services) fn differing(&self) -> impl Iterator<Item = (&String, &Vec<NodeId>)> {
        self.differing.iter().filter(|(_, members)| !members.is_empty())
    }
}

//! Lets the plan for a lost remote host wait until its failure is counted in the CIB.
//!
//! A fail count is a node attribute, so it arrives a moment after the failure and aborts the plan that was made at once
//! ([CT-5.12]). Usually the next plan does the same. But beside Pacemaker, only the plan that fences a remote host
//! moves its resources right away: in a later one they wait until every member has tried to connect again.

use crate::coordinator::controller::CibChange;
use cib_core::xml::Document;
use std::collections::BTreeSet;
use std::time::Duration;

/// The longest wait. An attribute that keeps its value is never written.
pub(crate) const COUNT_TIMEOUT: Duration = Duration::from_millis(500);

/// The attributes that count the latest failures, as far as they are not in the CIB yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Counts {
    awaited: BTreeSet<String>,
    /// Whether one of the failures comes from the loss of a connection, or has an old timestamp.
    hold_plans: bool,
    /// The connection that has failed last, and when. The failures of its host's resources follow in a moment.
    lost: Option<(String, Duration)>,
}

impl Counts {
    pub(crate) fn hold_plans(&self) -> bool {
        debug_assert!(!self.hold_plans || !self.awaited.is_empty(), "plans wait for no attribute");
        self.hold_plans
    }

    /// The connection to this remote host has failed.
    pub(crate) fn note_lost(&mut self, now: Duration, host: &str) {
        self.lost = Some((host.to_owned(), now));
    }

    /// The attributes of these names were asked to count a failure of `resource` on `node`.
    pub(crate) fn expect(&mut self, now: Duration, resource: &str, node: &str, names: impl Iterator<Item = String>) {
        self.awaited.extend(names);
        let follows = |(host, at): &(String, Duration)| (host == resource || host == node) && now < *at + COUNT_TIMEOUT;
        self.hold_plans |= self.lost.as_ref().is_some_and(follows);
    }

    /// Until it is counted, a failure with an old timestamp could pass for expired, and be cleared without a recovery.
    pub(crate) fn note_timestamp(&mut self, timestamp: u64, epoch: u64) {
        self.hold_plans |= !self.awaited.is_empty() && timestamp.saturating_add(1) < epoch;
    }

    /// The CIB has changed. Returns whether the last awaited attribute has arrived: then call [`Self::forget`].
    pub(crate) fn note_changes(&mut self, changes: &[CibChange], patch: &Document) -> bool {
        if self.awaited.is_empty() {
            return false;
        }
        let written = changes.iter().filter_map(|change| change.object);
        let pairs = written.flat_map(|object| std::iter::once(object).chain(patch.descendants(object)));
        for name in pairs.filter_map(|pair| patch.attr(pair, "name")) {
            self.awaited.remove(name);
        }
        self.awaited.is_empty()
    }

    /// Stops waiting. Returns whether plans were held.
    pub(crate) fn forget(&mut self) -> bool {
        self.awaited.clear();
        std::mem::take(&mut self.hold_plans)
    }
}

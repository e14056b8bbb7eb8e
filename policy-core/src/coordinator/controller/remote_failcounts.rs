//! Lets the plan for a lost remote host wait until its failure is counted in the CIB.
//!
//! A fail count is a node attribute, so it arrives a moment after the failure and aborts the plan that was made at once
//! ([CT-5.12]). Usually the next plan does the same. But beside Pacemaker, only the plan that fences a remote host
//! moves its resources right away: in a later one they wait until every member has tried to connect again.

use super::{CibChange, Controller, Timer};
use cib_core::xml::Document;
use std::collections::BTreeSet;
use std::time::Duration;

/// The longest wait. An attribute that keeps its value is never written.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// The attributes that count the latest failures, as far as they are not in the CIB yet.
#[derive(Clone, Debug, Default)]
pub(super) struct Counts {
    awaited: BTreeSet<String>,
    /// Whether one of the failures comes from the loss of a connection, or has an old timestamp.
    hold_plans: bool,
    /// The connection that has failed last, and when. The failures of its host's resources follow in a moment.
    lost: Option<(String, Duration)>,
}

impl Counts {
    pub(super) fn hold_plans(&self) -> bool {
        self.hold_plans
    }
}

impl Controller {
    /// The attributes of these names were asked to count a failure of `resource` on `node`.
    pub(super) fn await_counts(
        &mut self,
        now: Duration,
        resource: &str,
        node: &str,
        names: impl Iterator<Item = String>,
    ) {
        self.counts.awaited.extend(names);
        if self.remotes.contains_key(resource) {
            self.counts.lost = Some((resource.to_owned(), now));
        }
        let follows = |(host, at): &(String, Duration)| (host == resource || host == node) && now < *at + WAIT_TIMEOUT;
        self.counts.hold_plans |= self.counts.lost.as_ref().is_some_and(follows);
        self.start_timer(Timer::Counts, now, WAIT_TIMEOUT);
    }

    /// Until it is counted, a failure with an old timestamp could pass for expired, and be cleared without a recovery.
    pub(super) fn await_counts_if_old(&mut self, now: Duration, timestamp: u64) {
        self.counts.hold_plans |=
            !self.counts.awaited.is_empty() && timestamp.saturating_add(1) < self.epoch_seconds(now);
    }

    /// The CIB has changed.
    pub(super) fn note_counts(&mut self, changes: &[CibChange], patch: &Document) {
        if self.counts.awaited.is_empty() {
            return;
        }
        let written = changes.iter().filter_map(|change| change.object);
        let pairs = written.flat_map(|object| std::iter::once(object).chain(patch.descendants(object)));
        for name in pairs.filter_map(|pair| patch.attr(pair, "name")) {
            self.counts.awaited.remove(name);
        }
        if self.counts.awaited.is_empty() {
            self.forget_counts();
        }
    }

    /// Stops waiting for the fail counts.
    pub(super) fn forget_counts(&mut self) {
        self.timers.remove(&Timer::Counts);
        self.counts.awaited.clear();
        if std::mem::take(&mut self.counts.hold_plans) {
            self.resume_scheduling();
        }
    }
}

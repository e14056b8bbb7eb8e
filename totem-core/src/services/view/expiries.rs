//! What the members tell each other about deadlines in one view. [SV-1.5]

use crate::services::ledger::Due;
use crate::services::timeline::Timeline;
use std::collections::BTreeSet;
use std::time::Duration;

/// It ends with its view: proposals may have been lost, and the next view may have another history.
#[derive(Default)]
pub(in crate::services) struct ExpiryExchange {
    /// Proposed by this member, and not delivered yet.
    proposed: BTreeSet<Due>,
    /// The timelines of the others. They apply once this member has their history.
    received: Timeline,
}

impl ExpiryExchange {
    pub(in crate::services) fn is_proposing(&self) -> bool {
        !self.proposed.is_empty()
    }

    pub(in crate::services) fn propose(&mut self, late: &[Due]) {
        debug_assert!(!self.is_proposing(), "more than one window of expiries is in flight");
        self.proposed.extend(late.iter().cloned());
    }

    /// A deadline has expired, or was cancelled.
    pub(in crate::services) fn settle(&mut self, due: &Due) {
        self.proposed.remove(due);
    }

    /// The replica was replaced, so no change will settle the proposals.
    pub(in crate::services) fn forget_proposals(&mut self) {
        self.proposed.clear();
    }

    pub(in crate::services) fn receive(&mut self, now: Duration, timeline: Timeline) {
        self.received.merge(now, timeline);
    }

    pub(in crate::services) fn take_received(&mut self) -> Timeline {
        std::mem::take(&mut self.received)
    }
}

//! What a member records about how its cluster began. It tells a directory that is still empty from one that has lost
//! its data, and one restore of a backup from the next. [SV-19.1]

use super::codec::wire;
use super::extension::Extension;
use super::ledger::majority;
use super::{ClusterId, Services};
use crate::wire::NodeId;
use std::collections::BTreeSet;

/// Part of the commit record. The default is encoded as zeros, which is what release 0.4.0 wrote in its place.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Provenance {
    /// No majority is known to have stored the cluster's first view, so empty voters may have lost nothing.
    pub(super) bootstrapping: bool,
    /// The backup that the cluster was restored from, until all voters have stored a later state.
    pub(super) backup: Option<ClusterId>,
    /// The last ring that continued without a majority of trusted replicas, and may have lost changes; 0 if none did.
    pub(super) forced_ring: u64,
}

wire!(struct Provenance { bootstrapping, backup, forced_ring });

/// The exchange of [`Extension::Durable`] in one view.
#[derive(Default)]
pub(super) struct DurableReports {
    sent: bool,
    received: BTreeSet<NodeId>,
}

impl Services {
    /// Tells the others that this view is on this member's disk, if their provenance depends on that.
    pub(super) fn report_durable(&mut self) {
        let is_awaited = self.screening.provenance.is_some_and(|view| view.bootstrapping || view.backup.is_some());
        if is_awaited && !std::mem::replace(&mut self.durable_reports.sent, true) {
            self.send_extension(&Extension::Durable);
        }
    }

    pub(super) fn on_durable(&mut self, from: NodeId) {
        self.durable_reports.received.insert(from);
        // A member that is still catching up gets here again with its own report.
        let Some(before) = self.provenance.filter(|_| self.is_open()) else { return };
        let (voters, stored) = (&self.replica.ledger.voters, &self.durable_reports.received);
        let bootstrapping = before.bootstrapping && !majority(voters, stored);
        let after = Provenance { bootstrapping, backup: before.backup.filter(|_| !voters.is_subset(stored)), ..before };
        if after != before {
            self.provenance = Some(after);
            self.renew_commit();
        }
    }
}

//! What this member's replica is worth, and whose it is. [SV-10.6] [SV-19]

use super::ledger::majority;
use super::provenance::Provenance;
use super::replica::History;
use super::screening::Screening;
use super::storage::Recovered;
use super::{ClusterId, Commit, Defect, Position};
use crate::wire::NodeId;
use std::collections::BTreeSet;

/// The flags are independent. An empty replica is up to date in a view of empty members, and one that was received
/// for a provisional view is not initialised until that view is active.
///
/// A defect comes only from the disk, at the start. Whether there is a provenance is also decided then.
#[derive(Default)]
pub(super) struct ReplicaStatus {
    /// The replica holds a state: bootstrapped, received, or read from disk.
    is_initialised: bool,
    /// The state was started by a majority without state, and is not stored yet.
    is_provisional: bool,
    /// The replica has applied everything that was delivered since the last agreement.
    is_up_to_date: bool,
    /// Why the stored state is not trusted.
    defect: Option<Defect>,
    /// The replica includes a state that has diverged.
    has_diverged: bool,
    /// This member has been more than a lease behind since it last got a snapshot.
    is_slow: bool,
    cluster: Option<ClusterId>,
    /// `None` unless the driver stores commit records.
    provenance: Option<Provenance>,
}

impl ReplicaStatus {
    pub(super) fn recovered(found: &Recovered, stores_commits: bool) -> Self {
        Self {
            is_initialised: found.initialised,
            defect: found.defect,
            has_diverged: found.commit.is_some_and(|commit| commit.diverged),
            cluster: found.commit.and_then(|commit| commit.cluster),
            provenance: stores_commits.then(|| found.commit.map(|commit| commit.provenance).unwrap_or_default()),
            ..Self::default()
        }
    }

    pub(super) fn is_initialised(&self) -> bool {
        self.is_initialised
    }

    pub(super) fn is_provisional(&self) -> bool {
        self.is_provisional
    }

    pub(super) fn is_up_to_date(&self) -> bool {
        self.is_up_to_date
    }

    pub(super) fn defect(&self) -> Option<Defect> {
        self.defect
    }

    /// Whether the replica may lack something that this member has acknowledged.
    pub(super) fn is_damaged(&self) -> bool {
        self.defect.is_some_and(|defect| defect != Defect::Unverified)
    }

    /// Whether this member has no state, and no sign that it has lost one.
    pub(super) fn is_new(&self) -> bool {
        !self.is_initialised && self.defect.is_none()
    }

    pub(super) fn has_diverged(&self) -> bool {
        self.has_diverged
    }

    pub(super) fn is_slow(&self) -> bool {
        self.is_slow
    }

    pub(super) fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    pub(super) fn provenance(&self) -> Option<Provenance> {
        self.provenance
    }

    /// How a replica with this history ranks in a view change: as a trusted history, or as an unverified one.
    pub(super) fn rank(&self, history: History) -> (Option<History>, Option<History>) {
        let history = self.is_initialised.then(|| if self.is_provisional { history.provisional() } else { history });
        // A damaged replica may lack changes that it has acknowledged, so it must not count towards a majority.
        if self.defect.is_none() { (history, None) } else { (None, history) }
    }

    /// The commit record of a file that ends with this history.
    pub(super) fn commit(&self, history: History, readable: Option<Position>) -> Commit {
        let provenance = self.provenance.unwrap_or_default();
        Commit { history, cluster: self.cluster, diverged: self.has_diverged, provenance, readable }
    }

    // ---- view changes ------------------------------------------------------------------------------------------

    /// The members have agreed, on this replica or on another.
    pub(super) fn note_agreement(&mut self, is_up_to_date: bool) {
        self.is_up_to_date = is_up_to_date;
    }

    /// A view is activated with this replica.
    pub(super) fn note_activation(&mut self, is_provisional: bool) {
        debug_assert!(self.is_up_to_date, "a replica that is behind counts as the view's");
        // If it has diverged, there is no better copy.
        (self.is_provisional, self.has_diverged) = (is_provisional, false);
    }

    /// A transfer is about to be installed, in a view that may be provisional. Returns whether it replaces a permanent
    /// state.
    pub(super) fn begin_installation(&mut self, by_snapshot: bool, is_provisional: bool) -> bool {
        debug_assert!(!self.is_up_to_date, "a transfer to a member that has the state");
        // A provisional state counts for nothing once it is replaced.
        self.is_initialised &= !(by_snapshot && self.is_provisional);
        self.is_provisional = is_provisional;
        by_snapshot && self.is_initialised
    }

    /// A snapshot has replaced the users' states.
    pub(super) fn note_snapshot(&mut self) {
        (self.has_diverged, self.is_slow) = (false, false);
    }

    /// From now on the replica counts in view changes.
    pub(super) fn initialise(&mut self) {
        self.is_initialised = true;
    }

    /// A transfer is complete.
    pub(super) fn catch_up(&mut self) {
        self.is_up_to_date = true;
    }

    /// The replica is the agreed one, or is about to be replaced by that.
    pub(super) fn adopt(&mut self, screening: &Screening) {
        (self.defect, self.cluster) = (None, screening.cluster.or(self.cluster));
        let agreed = screening.provenance;
        self.provenance = self.provenance.map(|own| agreed.unwrap_or(Provenance { bootstrapping: false, ..own }));
    }

    /// These members have stored the activation of the view. Returns whether that changes the provenance.
    pub(super) fn note_durable(&mut self, voters: &BTreeSet<NodeId>, stored: &BTreeSet<NodeId>) -> bool {
        debug_assert!(self.is_up_to_date, "the voters are not those of this view");
        let Some(own) = &mut self.provenance else { return false };
        let before = *own;
        own.bootstrapping &= !majority(voters, stored);
        own.backup.take_if(|_| voters.is_subset(stored));
        *own != before
    }

    /// The replica is emptied. What is known about the files and the cluster stays.
    pub(super) fn forget(&mut self) {
        (self.is_initialised, self.is_up_to_date, self.is_provisional) = (false, false, false);
    }

    // ---- the users' states -------------------------------------------------------------------------------------

    pub(super) fn note_divergence(&mut self) {
        self.has_diverged = true;
    }

    pub(super) fn note_slowness(&mut self) {
        self.is_slow = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HISTORY: History = History { at: Position { ring: 4, number: 9 }, chain: 7 };

    #[test]
    fn a_damaged_replica_does_not_count_until_a_view_has_adopted_it() {
        let found = Recovered { initialised: true, defect: Some(Defect::Commit), ..Recovered::default() };
        let mut status = ReplicaStatus::recovered(&found, true);
        assert_eq!(status.rank(HISTORY), (None, Some(HISTORY)));
        status.adopt(&Screening::default());
        assert_eq!(status.rank(HISTORY), (Some(HISTORY), None));
    }

    #[test]
    fn a_provisional_replica_ranks_last_and_counts_for_nothing_once_it_is_replaced() {
        let mut status = ReplicaStatus::default();
        status.note_agreement(true);
        status.note_activation(true);
        status.initialise();
        assert_eq!(status.rank(HISTORY), (Some(HISTORY.provisional()), None));
        status.note_agreement(false);
        assert!(!status.begin_installation(true, false));
        assert_eq!(status.rank(HISTORY), (None, None));
    }
}

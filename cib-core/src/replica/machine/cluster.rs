//! Keeps the identity of the replica's cluster, and compares it with those of the other members [CB-14.9].

use core::time::Duration;

use std::collections::BTreeMap;

use super::Replica;
use crate::cib::Version;
use crate::replica::identity::{self, Claim, IdentityState};
use crate::replica::{ClusterId, Conflict, Label, MemberId, Output};

/// What a replica knows about its cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    /// The label of the last document that was read or written.
    pub(super) stored: Option<Label>,
    /// The label of the copy; `None` unless [`Replica::identify`] was called.
    pub(super) label: Option<Label>,
    proposal: u64,
    pub(super) nodes: usize,
    /// A client has changed the configuration since the start.
    pub(super) configured: bool,
    /// The claims of this round, and what follows from them once all offers are there.
    pub(super) claims: BTreeMap<MemberId, Claim>,
    pub(super) verdict: Option<Result<Option<ClusterId>, Conflict>>,
}

impl Cluster {
    pub(super) fn stored_as(stored: Option<Label>) -> Cluster {
        Cluster { stored, ..Cluster::default() }
    }

    pub(super) fn claim(&self) -> Option<Claim> {
        let (id, state) = match self.label.as_ref()?.id {
            Some(id) => (id, IdentityState::Identified),
            None if self.configured => (ClusterId(self.proposal), IdentityState::Configured),
            None => (ClusterId(self.proposal), IdentityState::New),
        };
        Some(Claim { id, state, nodes: self.nodes })
    }

    pub(super) fn set_id(&mut self, id: Option<ClusterId>) {
        if let Some(label) = &mut self.label {
            label.id = id;
        }
    }
}

impl Replica {
    /// Stores documents with a [`Label`] of this name, and turns on [`Output::Conflict`]. `random` may become the
    /// cluster's identity. Call it before anything else, together with [`Replica::set_nodes`].
    pub fn identify(&mut self, name: &str, random: u64) {
        let id = self.cluster.stored.as_ref().and_then(|label| label.id);
        self.cluster.label = Some(Label { id, ..Label::named(name) });
        self.cluster.proposal = random;
    }

    /// Sets the number of nodes in the cluster, present or not. It gets its identity when all of them first meet.
    pub fn set_nodes(&mut self, nodes: usize) {
        self.cluster.nodes = nodes;
    }

    /// The label of the last document that was read or written.
    pub fn stored_label(&self) -> Option<&Label> {
        self.cluster.stored.as_ref()
    }

    /// The conflict that keeps the current members from making their copies equal.
    pub fn conflict(&self) -> Option<&Conflict> {
        self.cluster.verdict.as_ref()?.as_ref().err()
    }

    /// All offers are there. Returns whether they are of one cluster, and reports it if not.
    pub(super) fn compare_clusters(&mut self) -> bool {
        // A copy that nobody has configured has nothing to lose, however often the cluster has written to it.
        let is_blank = |member: &MemberId| self.histories.get(member).is_some_and(|history| history.last().is_none());
        let mut offers = self.offers.clone();
        for (_, offer) in offers.iter_mut().filter(|(member, _)| is_blank(member)) {
            offer.version = Version::new(0, 0, 0);
        }
        let verdict = identity::agree(&offers, &self.cluster.claims).or_else(|conflict| {
            identity::without_blank(&offers, &self.cluster.claims, &conflict, is_blank).map(Some).ok_or(conflict)
        });
        self.cluster.verdict = Some(verdict);
        self.outputs.extend(self.conflict().cloned().map(Output::Conflict));
        self.conflict().is_none()
    }

    /// The copies are equal. A new identity is stored with the next document, or else when digests are compared.
    pub(super) fn take_identity(&mut self, now: Duration) {
        if let Some(Ok(Some(id))) = self.cluster.verdict.take() {
            self.cluster.set_id(Some(id));
            if self.cluster.label != self.cluster.stored {
                self.schedule_check(now);
            }
        }
    }
}

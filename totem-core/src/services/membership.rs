//! What the member has said about the ring and the group of the services.

use super::message::Hello;
use crate::wire::{NodeId, RingId};
use std::collections::BTreeSet;

/// A ring has any number of views: each change of the group begins one, and so does each failed transfer.
#[derive(Default)]
pub(super) struct Membership {
    ring: RingId,
    /// The barrier after the installation of this ring is over. A ring may end before that.
    is_synchronised: bool,
    /// In a transitional configuration, where delivery here does not imply delivery at all old members.
    is_transitional: bool,
    /// The nodes in the group that are not left out for their release. They are those of this ring only once it is
    /// synchronised.
    participants: BTreeSet<NodeId>,
}

impl Membership {
    pub(super) fn ring(&self) -> RingId {
        self.ring
    }

    pub(super) fn is_synchronised(&self) -> bool {
        self.is_synchronised
    }

    pub(super) fn is_transitional(&self) -> bool {
        self.is_transitional
    }

    pub(super) fn participants(&self) -> &BTreeSet<NodeId> {
        &self.participants
    }

    pub(super) fn contains(&self, node: NodeId) -> bool {
        self.participants.contains(&node)
    }

    /// Whether a `Hello` is about this ring and these participants, and comes from one of them.
    pub(super) fn is_current(&self, from: NodeId, hello: &Hello) -> bool {
        hello.ring == self.ring && hello.members == self.participants && self.contains(from)
    }

    /// The ring delivers its last messages.
    pub(super) fn begin_transition(&mut self) {
        self.is_transitional = true;
    }

    pub(super) fn install(&mut self, ring: RingId) {
        (self.ring, self.is_synchronised, self.is_transitional) = (ring, false, false);
    }

    pub(super) fn end_synchronisation(&mut self) {
        self.is_synchronised = true;
    }

    pub(super) fn set_participants(&mut self, participants: BTreeSet<NodeId>) {
        self.participants = participants;
    }

    /// The services end, so no view may begin.
    pub(super) fn close(&mut self) {
        self.is_synchronised = false;
    }
}

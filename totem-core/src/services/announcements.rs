//! An even number of voters stores an announcement before it changes. [SV-12.8]
//!
//! The new voters commit a change, and half of the old ones can miss it: one of two is a majority of one, or with a
//! third voter. The announcement is committed by the old voters, so it is in a file of every half. It is an entry of
//! the sender's session, which every release can apply, and which ends when the change can no longer take effect.

use super::codec::Wire;
use super::request::{Operation, What};
use super::{Batch, Entry, Refusal, Request, Services};
use crate::wire::NodeId;
use bytes::Bytes;
use std::ops::Bound;

/// The key ends with the sender. The value is the node whose vote changes.
pub(super) const ANNOUNCEMENT_PREFIX: &[u8] = b"\0vote\0";

/// What was last queued before a change of the voters.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) enum Preparation {
    #[default]
    Nothing,
    /// A barrier tests the disks. An announcement that only half of them store would stop the fleet, if the others are
    /// then replaced.
    Barrier,
    Announcement,
}

fn key(sender: NodeId) -> Bytes {
    [ANNOUNCEMENT_PREFIX, &sender.encoded()].concat().into()
}

/// The requests that precede and follow a change of this node's vote.
pub(super) fn announce_and_withdraw(sender: NodeId, node: NodeId) -> [Request; 2] {
    [Batch::new().put(key(sender), node.encoded()).with_session(), Batch::new().delete(key(sender))].map(Request::write)
}

pub(super) fn not_stored() -> Refusal {
    let reason = "more than half of the present voters must store the change, and too few of their disks work. Repair \
                  the disk that health reports, or restart that member with an empty volume, and try again";
    Refusal::Voters { reason: reason.to_owned() }
}

pub(super) fn not_announced() -> Refusal {
    let reason = "the change could not be recorded in the map. Try again; if the maps are full, delete an entry first";
    Refusal::Voters { reason: reason.to_owned() }
}

pub(super) fn no_storage() -> Refusal {
    let reason = "this member stores no state, so it cannot tell what the voters have stored. Give it a state \
                  directory, or ask one of them";
    Refusal::Voters { reason: reason.to_owned() }
}

impl Services {
    /// The node whose vote a request changes, if that has to be announced.
    pub(super) fn vote_to_announce(&self, request: &Request) -> Option<NodeId> {
        let What::Operation(Operation::Voter { node, votes, .. }) = request.what else { return None };
        let voters = &self.replica.ledger.voters;
        let needs_announcement = voters.len().is_multiple_of(2) && voters.contains(&node) != votes;
        // Also for a new voter without a disk: it may have one at its next start.
        let concerns_files = || self.config.durable || self.do_voters_report_space();
        (needs_announcement && concerns_files()).then_some(node)
    }

    /// Whether this member's announcement for the node is committed.
    pub(super) fn has_announced(&self, node: NodeId) -> bool {
        let entry = self.replica.ledger.map.entries().get(&key(self.me));
        entry
            .is_some_and(|it| it.value == node.encoded() && it.owner == self.session() && self.is_committed(it.version))
    }

    /// The nodes whose votes may be changing, each with its announcement, committed or not.
    pub(super) fn announcements(&self) -> impl Iterator<Item = (NodeId, &Entry)> {
        let from = (Bound::Included(ANNOUNCEMENT_PREFIX), Bound::Unbounded);
        let entries = self.replica.ledger.map.entries().range::<[u8], _>(from);
        let entries = entries.take_while(|(key, _)| key.starts_with(ANNOUNCEMENT_PREFIX));
        entries.filter_map(|(_, entry)| Some((NodeId::decoded(entry.value.clone()).ok()?, entry)))
    }
}

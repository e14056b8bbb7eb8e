//! An even number of voters stores an announcement before it changes. [SV-12.8]
//!
//! The new voters commit a change, and half of the old ones can miss it: one of two is a majority of one, or with a
//! third voter. The announcement is committed by the old voters, so it is in a file of every half. It is an entry of
//! the sender's session, which every release can apply, and which ends when the change can no longer take effect.

use super::codec::{Malformed, Wire};
use super::request::{Operation, What};
use super::{Batch, Entry, Refusal, Request, Services};
use crate::wire::NodeId;
use bytes::Bytes;
use std::ops::Bound;
use thiserror::Error;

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

/// Why the members or their votes cannot be changed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum VoterFault {
    /// Another change is under way. Try again.
    #[error("another change was made meanwhile")]
    Concurrent,
    /// The last voter cannot be removed.
    #[error("no voters would remain")]
    LastVoter,
    /// The new voters would have no majority. Start the absent ones first.
    #[error("too few of the new voters are here and have the state")]
    TooFewPresent,
    /// Too few disks work.
    #[error(
        "more than half of the present voters must store the change, and too few of their disks work. Repair the disk \
         that health reports, or restart that member with an empty volume, and try again"
    )]
    NotStored,
    /// The entry that announces the change was refused.
    #[error("the change could not be recorded in the map. Try again; if the maps are full, delete an entry first")]
    NotAnnounced,
    /// This member runs in memory, and others do not.
    #[error(
        "this member stores no state, so it cannot tell what the voters have stored. Give it a state directory, or \
         ask one of them"
    )]
    NoStorage,
    /// The id is 0, belongs to a member at another address, or has belonged to a removed one.
    #[error("the id {0} is not free: a new member needs one that no member has ever had")]
    IdTaken(NodeId),
    /// This member has the address.
    #[error("the member {0} has that address")]
    AddressTaken(NodeId),
    /// No member has this id.
    #[error("there is no member {0}")]
    NoMember(NodeId),
    /// A snapshot has a reason that this release does not know.
    #[error("{0}")]
    Other(String),
}

impl From<VoterFault> for Refusal {
    fn from(reason: VoterFault) -> Self {
        Self::Voters { reason }
    }
}

/// Snapshots have the sentence. They only hold the reasons that arise when a change is applied.
impl Wire for VoterFault {
    fn put(&self, out: &mut Vec<u8>) {
        self.to_string().put(out);
    }

    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let (text, applied) = (String::take(from)?, [Self::Concurrent, Self::LastVoter, Self::TooFewPresent]);
        Ok(applied.into_iter().find(|fault| fault.to_string() == text).unwrap_or(Self::Other(text)))
    }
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

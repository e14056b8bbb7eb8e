//! The members of an ensemble: which of them the ring reaches, and this one's own vote. [SV-17.10]
//!
//! A member that was added has an entry in the map with its address, and one that was removed an empty entry. An id is
//! never used again, so a member that has missed both changes cannot have it at a wrong address.

use crate::member::Member;
use crate::services::{Batch, Position, Refusal, Request, RequestId, Services, VoterFault};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

pub(super) const PREFIX: &[u8] = b"\0member\0";
/// The longest list that members can tell each other.
pub(super) const MAX_MEMBERS: usize = 64;
/// The delay before a failed change of this member's vote is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

pub(super) fn key(node: NodeId) -> Bytes {
    [PREFIX, node.0.to_string().as_bytes()].concat().into()
}

/// The members with an entry, and their addresses unless they are removed.
fn entries(services: &Services) -> BTreeMap<NodeId, Option<SocketAddr>> {
    let entries = services.entries(PREFIX).filter_map(|(key, entry)| {
        let node = str::from_utf8(&key[PREFIX.len()..]).ok()?.parse().ok()?;
        Some((NodeId(node), str::from_utf8(&entry.value).ok()?.parse().ok()))
    });
    entries.collect()
}

pub(super) struct Members {
    me: NodeId,
    key: Bytes,
    /// The configured members, those that others list, and those that have had an entry.
    known: BTreeMap<NodeId, SocketAddr>,
    /// The pending change of this member's vote.
    vote: Option<RequestId>,
    retry_at: Duration,
    /// The version of the entry under which this member has voted. If it loses that vote, it is being removed.
    voted_under: Option<Position>,
}

impl Members {
    pub(super) fn new(me: NodeId, configured: &[(NodeId, SocketAddr)]) -> Self {
        let known = configured.iter().copied().collect();
        Self { me, key: key(me), known, vote: None, retry_at: Duration::ZERO, voted_under: None }
    }

    pub(super) fn own_address(&self) -> SocketAddr {
        self.known[&self.me]
    }

    /// The members that have not been removed.
    pub(super) fn present(&self, services: &Services) -> BTreeMap<NodeId, SocketAddr> {
        let mut present = self.known.clone();
        for (node, address) in entries(services) {
            match address {
                Some(address) => _ = present.insert(node, address),
                None => _ = present.remove(&node),
            }
        }
        present
    }

    /// The nodes that the ring has to reach. Two may have one address, if this member has missed a replacement.
    pub(super) fn peers(&mut self, services: &Services, member: &Member) -> Vec<(NodeId, SocketAddr)> {
        // A member that was down during a change learns of it from the lists of the others, before it has their state.
        let (lists, own) = (member.lists(), self.own_address());
        for (node, listed) in lists.lacking().into_iter().filter(|(node, _)| node.0 != 0) {
            self.known.extend(listed.addresses.values().next().map(|at| (node, *at)));
        }
        let present = self.present(services);
        self.known.extend(present.iter().filter(|(node, _)| **node != self.me));
        let (voters, ring) = (services.voters(), member.status().ring.members);
        let absent = || present.keys().filter(|node| !ring.contains(node));
        // A removed member stays while it votes, or has yet to learn of its removal. An absent one that has not learnt
        // of it either may be in a ring with it, and no ring is admitted that has an unlisted node.
        let is_needed = |node: &NodeId| {
            present.contains_key(node)
                || voters.contains(node)
                || ring.contains(node)
                || absent().any(|other| lists.is_listed(*node, [*other]) == Some(true))
        };
        let peers = self.known.iter().filter(|(node, at)| **node == self.me || (**at != own && is_needed(node)));
        peers.map(|(node, at)| (*node, *at)).collect()
    }

    /// The request that adds a member. It is refused with [`Refusal::Changed`] if the member has an entry already.
    pub(super) fn addition(&self, services: &Services, node: NodeId, at: SocketAddr) -> Result<Request, Refusal> {
        self.check_addition(services, node, at)?;
        Ok(Request::write(Batch::new().if_absent(key(node)).put(key(node), at.to_string())))
    }

    /// Whether the member is new, or is at this address already.
    pub(super) fn check_addition(&self, services: &Services, node: NodeId, at: SocketAddr) -> Result<(), Refusal> {
        let mut present = self.present(services);
        let is_used = node.0 == 0 || self.known.contains_key(&node) || services.get(&key(node)).is_some();
        if present.remove(&node) != Some(at) && is_used {
            return Err(VoterFault::IdTaken(node).into());
        }
        if let Some((other, _)) = present.iter().find(|(_, address)| **address == at) {
            return Err(VoterFault::AddressTaken(*other).into());
        }
        crate::services::bounds::count(present.len() as u64 + 1, MAX_MEMBERS as u64, "members", "an ensemble")
    }

    /// Whether this node is a member, or was one.
    pub(super) fn knows(&self, services: &Services, node: NodeId) -> bool {
        self.known.contains_key(&node) || services.get(&key(node)).is_some() || services.voters().contains(&node)
    }

    /// Whether this member is removed, and the others no longer need its vote.
    pub(super) fn has_to_leave(&self, services: &Services) -> bool {
        services.get(&self.key).is_some_and(|entry| entry.value.is_empty())
            && services.has_state()
            && !services.voters().contains(&self.me)
            && services.committed_voter_change().is_some()
    }

    /// The change that brings this member's vote in line with its entry, if one is due.
    pub(super) fn vote_change(&mut self, now: Duration, services: &Services) -> Option<Request> {
        let entry = services.get(&self.key).filter(|_| self.vote.is_none() && services.is_primary())?;
        let request = match (services.replica.ledger.voters.contains(&self.me), entry.value.is_empty()) {
            (true, true) => Request::remove_voter(self.me),
            (false, false) if self.voted_under != Some(entry.version) => Request::add_voter(self.me),
            (true, false) if services.committed_voter_change().is_some() => {
                self.voted_under = Some(entry.version);
                return None;
            }
            _ => return None,
        };
        // After a crash, a new voter that has stored nothing would look like one that has lost its data.
        let is_due = now >= self.retry_at && services.health().caught_up && !services.has_uncommitted_writes(PREFIX);
        is_due.then_some(request)
    }

    pub(super) fn note_vote_request(&mut self, request: RequestId) {
        self.vote = Some(request);
    }

    /// Call this with each request that ends. The token's next visit repeats a change that has failed.
    pub(super) fn note_answer(&mut self, now: Duration, request: RequestId) {
        if self.vote.take_if(|vote| *vote == request).is_some() {
            self.retry_at = now + RETRY_INTERVAL;
        }
    }
}

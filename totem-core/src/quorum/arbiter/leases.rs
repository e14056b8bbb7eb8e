//! A vote is a lease: it passes to another partition only when its holder has returned it, or it has expired [QG-4.11].
//!
//! A closed connection returns nothing, because only the arbiter may have seen it close (RFC 9293, 3.5.1).

use std::time::Duration;

use super::server::Client;
use super::{Arbiter, Report};
use crate::wire::NodeId;

/// In the list of supported options: this side treats votes as leases. No message has an option of this number, and the
/// arbiter lists it only for clients that do.
pub(super) const LEASES: u16 = 0x4d4c;

/// The vote of a client whose connection has ended.
#[derive(Clone, Debug)]
pub(super) struct Lease {
    cluster: String,
    /// The ring that it was given to.
    members: Vec<NodeId>,
    pub(super) end: Duration,
}

impl Arbiter {
    /// Keeps the vote of a client that is gone, for as long as silence would have kept it.
    pub(super) fn keep_lease(&mut self, now: Duration, client: &Client) {
        let holder = client.session.as_ref().filter(|session| session.may_have_vote && now < client.silent_until);
        let Some((cluster, session)) = client.cluster.as_ref().zip(holder) else { return };
        let (members, end) = (session.report.members(), client.silent_until);
        match self.leases.iter_mut().find(|it| it.cluster == *cluster && it.members == members) {
            Some(known) => known.end = known.end.max(end),
            None => self.leases.push(Lease { cluster: cluster.clone(), members: members.to_vec(), end }),
        }
    }

    /// Whether a ring apart from these members may have the vote. Of two rings with a common member, only one can work.
    pub(super) fn is_leased_apart_from(&self, cluster: &str, members: &[NodeId]) -> bool {
        let is_apart = |lease: &Lease| lease.members.iter().all(|node| !members.contains(node));
        self.leases.iter().any(|lease| lease.cluster == cluster && is_apart(lease)) || self.may_have_old_vote(cluster)
    }

    /// Whether a node of another partition may still hold a vote from before this arbiter started.
    fn may_have_old_vote(&self, cluster: &str) -> bool {
        let is_connected = |node| self.sessions_of(cluster).any(|(_, s)| s.report.node == node);
        let lacks_node =
            |it: &Report| it.configured.iter().flatten().any(|n| !it.members().contains(n) && !is_connected(*n));
        self.sessions_of(cluster).any(|(_, s)| s.grace_end.is_some() && lacks_node(&s.report))
    }

    /// Gives the votes that have waited for a lease to end.
    pub(super) fn end_leases(&mut self, now: Duration) {
        let of_earlier_arbiter = self.clients.iter_mut().filter_map(|(_, client)| {
            client.session.as_mut()?.grace_end.take_if(|end| *end <= now)?;
            client.cluster.clone()
        });
        let ended = self.leases.extract_if(.., |lease| lease.end <= now).map(|lease| lease.cluster);
        for cluster in of_earlier_arbiter.chain(ended).collect::<Vec<_>>() {
            self.send_acks(&cluster);
        }
    }
}

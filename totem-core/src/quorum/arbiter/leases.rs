//! A vote is a lease: it passes to another partition only when its holder has returned it, or it has expired [QG-4.11].
//!
//! A closed connection returns nothing, because only the arbiter may have seen it close (RFC 9293, 3.5.1).

use std::time::Duration;

use super::server::{Client, Session};
use super::{Arbiter, ClientId, Report, Vote};
use crate::wire::NodeId;

/// In the list of supported options: this side treats votes as leases. No message has an option of this number, and the
/// arbiter lists it only for clients that do.
pub(super) const LEASES: u16 = 0x4d4c;

/// An empty option of a vote: since the last one on this connection, no ring without the receiver has had the vote.
pub(super) const KEPT: u16 = 0x4d4d;

/// How long after a client's last message the arbiter may give its vote to others.
pub(crate) fn silence_limit(heartbeat: Duration) -> Duration {
    heartbeat.mul_f64(1.5)
}

/// The vote of a client whose connection has ended.
#[derive(Clone, Debug)]
pub(super) struct Lease {
    cluster: String,
    /// The ring that it was given to.
    members: Vec<NodeId>,
    pub(super) end: Duration,
}

impl Arbiter {
    /// A client is given the vote. Returns whether to tell it that no ring without it has had the vote meanwhile.
    pub(super) fn note_vote(&mut self, id: ClientId) -> bool {
        let Some(cluster) = self.cluster_of(id) else { return false };
        let has_rival = self.sessions_of(&cluster).any(|(other, it)| other == id && self.has_rival(&cluster, it));
        let Ok(session) = self.session(id) else { return false };
        let is_kept = session.keeps_vote && session.has_leases;
        session.keeps_vote |= !has_rival;
        let members = session.report.members().to_vec();
        let others =
            self.clients.iter_mut().filter(|(other, it)| *other != id && it.cluster.as_ref() == Some(&cluster));
        for session in others.filter_map(|(_, it)| it.session.as_mut()) {
            session.keeps_vote &= members.contains(&session.report.node);
        }
        is_kept
    }

    /// Whether a ring without this client may still count an earlier vote. That does not delay the client's vote if the
    /// two rings share a member, but the client's ring may be the one that has ended.
    fn has_rival(&self, cluster: &str, session: &Session) -> bool {
        let is_connected = |node| self.sessions_of(cluster).any(|(_, it)| it.report.node == node);
        self.has_lease_apart_from(cluster, &[session.report.node])
            || (session.grace_end.is_some() && !session.report.members().iter().all(|&node| is_connected(node)))
    }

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

    /// A client has reported its ring, and whether that still `has_vote` from an earlier connection.
    pub(super) fn note_ring(&mut self, now: Duration, id: ClientId, has_vote: bool) {
        let Some(cluster) = self.cluster_of(id) else { return };
        let Ok(Session { ring, report, grace_end, .. }) = self.session(id).cloned() else { return };
        // A machine whose clock has stopped reports a vote that has expired.
        let has_rival = self.has_lease_apart_from(&cluster, report.members())
            || self.sessions_of(&cluster).any(|(_, other)| other.may_have_vote && other.ring != ring);
        let renews_vote = has_vote && !has_rival;
        if let Ok(session) = self.session(id) {
            session.may_have_vote |= has_vote;
            session.renews_vote = renews_vote;
            session.stored = renews_vote.then_some(Vote::Ack).or(session.stored);
        }
        if renews_vote {
            self.splits.entry(cluster).or_default().holder = report.members().to_vec();
        } else if let Some(end) = grace_end.filter(|_| self.may_have_old_vote(&cluster, report.members())) {
            self.notice = Some(format!(
                "cluster {cluster:?}: node {} waits up to {:.1} s for the vote, because an absent node may hold one \
                 from before this arbiter started. That ends at once when all nodes have connected",
                report.node,
                end.saturating_sub(now).as_secs_f64()
            ));
        }
    }

    /// Whether a ring apart from these members may have the vote. Of two rings with a common member, only one can work.
    pub(super) fn is_leased_apart_from(&self, cluster: &str, members: &[NodeId]) -> bool {
        self.has_lease_apart_from(cluster, members) || self.may_have_old_vote(cluster, members)
    }

    fn has_lease_apart_from(&self, cluster: &str, members: &[NodeId]) -> bool {
        let is_apart = |lease: &Lease| lease.members.iter().all(|node| !members.contains(node));
        self.leases.iter().any(|lease| lease.cluster == cluster && is_apart(lease))
    }

    /// Whether a node of another partition may still hold a vote from before this arbiter started. None does if the
    /// ring of these members has held one since then.
    fn may_have_old_vote(&self, cluster: &str, members: &[NodeId]) -> bool {
        if self.sessions_of(cluster).any(|(_, s)| s.renews_vote && s.report.members() == members) {
            return false;
        }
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

//! Sends the arbiter's decisions to its clients: first to losers, and to winners when every loser has confirmed
//! [QG-4.6, QG-4.7].

use std::time::Duration;

use super::server::Session;
use super::{Algorithm, Arbiter, ClientId, Kind, LmsResult, Message, Report, Vote, ffsplit, is_stable, lms};

impl Session {
    /// Whether it is unknown which vote the client counts.
    fn is_unconfirmed(&self) -> bool {
        self.unacknowledged.is_some() || (self.has_old_vote && self.grace_end.is_some())
    }
}

/// Last man standing.
impl Arbiter {
    pub(super) fn decide_lms(&mut self, now: Duration, id: ClientId) -> Vote {
        let Some((cluster, preference, algorithm)) =
            self.clients.iter().find(|(other, _)| *other == id).and_then(|(_, c)| {
                Some((c.cluster.clone()?, c.session.as_ref()?.preference, c.session.as_ref()?.algorithm))
            })
        else {
            return Vote::NoChange;
        };
        let together: Vec<(ClientId, &Session)> = self
            .clients
            .iter()
            .filter(|(_, c)| c.cluster.as_ref() == Some(&cluster))
            .filter_map(|(other, c)| Some((*other, c.session.as_ref()?)))
            .collect();
        let reports: Vec<Report> = together.iter().map(|(_, s)| s.report.clone()).collect();
        let stored: Vec<Option<Vote>> = together.iter().map(|(_, s)| s.stored).collect();
        let asking = together.iter().position(|(other, _)| *other == id).unwrap_or(usize::MAX);
        let two = |r: &Report| r.configured.as_ref().is_some_and(|c| c.len() == 2);
        if algorithm == Algorithm::TwoNodeLms && !reports.get(asking).is_some_and(two) {
            return Vote::Nack;
        }
        let mut result = lms(&reports, &stored, asking, preference);
        // A ring keeps its vote until another one wins it, so that the vote is never left with nobody.
        let ring = reports.get(asking).and_then(Report::ring);
        let holds = |s: &Session| s.may_have_vote && s.stored == Some(Vote::Ack) && s.report.ring() == ring;
        if result.vote == Vote::Nack && together.iter().any(|(_, s)| holds(s)) {
            result = LmsResult { vote: Vote::Ack, stored: true };
        }
        let loses_vote = result.vote == Vote::Nack && stored.get(asking) == Some(&Some(Vote::Ack));
        // Revoke before granting, and wait for the acknowledgement: until then the old holder still counts the vote.
        let members = reports.get(asking).map_or(&[][..], Report::members);
        if result.vote == Vote::Ack
            && (self.is_leased_apart_from(&cluster, members) || self.revoke_elsewhere(id, &cluster))
        {
            result = LmsResult { vote: Vote::WaitForReply, stored: false };
        }
        if let Some(client) = self.client(id) {
            let quarter = client.heartbeat / 4;
            if let Some(session) = client.session.as_mut() {
                if result.stored {
                    session.stored = Some(result.vote);
                    session.has_old_vote &= result.vote != Vote::Ack;
                    session.may_have_vote |= result.vote == Vote::Ack;
                }
                if result.vote == Vote::WaitForReply {
                    session.retry = Some(now + quarter);
                }
            }
        }
        if loses_vote {
            self.offer_lms_again(now, &cluster);
        }
        result.vote
    }

    /// Decides again for all clients if the last holder has gone or lost. Those that were refused do not ask again.
    pub(super) fn offer_lms_again(&mut self, now: Duration, cluster: &str) {
        if self.sessions_of(cluster).any(|(_, s)| s.stored == Some(Vote::Ack)) {
            return;
        }
        let clients = self.clients.iter_mut().filter(|(_, c)| c.cluster.as_deref() == Some(cluster));
        for session in clients.filter_map(|(_, c)| c.session.as_mut()).filter(|s| s.report.membership.is_some()) {
            // As newcomers, they yield to a holder that connects again in time.
            (session.stored, session.retry) = (None, Some(now));
        }
    }

    /// Takes the vote back from clients in other rings. Returns whether some of them have not confirmed that yet.
    /// Without this, they would keep the vote until they ask again, and two partitions could have it at the same time.
    pub(super) fn revoke_elsewhere(&mut self, id: ClientId, cluster: &str) -> bool {
        let ring = |s: &Session| s.report.ring();
        let mine = self.sessions_of(cluster).find(|(other, _)| *other == id).and_then(|(_, s)| ring(s));
        // A vote names a ring, so it cannot be revoked before the client has reported one.
        let holds = |s: &Session| s.stored == Some(Vote::Ack) || (s.has_old_vote && ring(s).is_some());
        // Nobody confirms a refusal that was the reply to a request.
        let may_hold = |s: &Session| s.may_have_vote && s.unacknowledged != Some(Vote::Nack);
        let holders = self.sessions_of(cluster).filter(|(_, s)| ring(s) != mine && (holds(s) || may_hold(s)));
        for other in holders.map(|(other, _)| other).collect::<Vec<_>>() {
            if let Ok(session) = self.session(other) {
                session.stored = session.stored.and(Some(Vote::Nack));
            }
            self.send_vote(other, Vote::Nack);
        }
        self.sessions_of(cluster).any(|(_, s)| ring(s) != mine && s.is_unconfirmed())
    }
}

/// The algorithm for even splits, and common parts.
impl Arbiter {
    pub(super) fn cluster_of(&self, id: ClientId) -> Option<String> {
        self.clients.iter().find(|(other, _)| *other == id).and_then(|(_, c)| c.cluster.clone())
    }

    /// Decides after a message. The reply to the message has no decision, which follows in a message of its own.
    pub(super) fn split_after(&mut self, id: ClientId) -> Vote {
        let Some(cluster) = self.cluster_of(id) else { return Vote::NoChange };
        if self.stable(&cluster) { Vote::NoChange } else { Vote::WaitForReply }
    }

    pub(super) fn flush_split(&mut self, id: ClientId) {
        if let (Some(cluster), Ok(session)) = (self.cluster_of(id), self.session(id))
            && session.algorithm == Algorithm::FfSplit
        {
            self.run_split(&cluster);
        }
    }

    pub(super) fn sessions_of<'a>(&'a self, cluster: &'a str) -> impl Iterator<Item = (ClientId, &'a Session)> {
        self.clients
            .iter()
            .filter(move |(_, c)| c.cluster.as_deref() == Some(cluster))
            .filter_map(|(id, c)| Some((*id, c.session.as_ref()?)))
    }

    pub(super) fn stable(&self, cluster: &str) -> bool {
        is_stable(&self.sessions_of(cluster).map(|(_, s)| s.report.clone()).collect::<Vec<_>>())
    }

    /// Chooses the winner, and begins to inform clients: first losers, and winners when every loser has confirmed.
    pub(super) fn run_split(&mut self, cluster: &str) {
        let reports: Vec<Report> = self.sessions_of(cluster).map(|(_, s)| s.report.clone()).collect();
        let ready = reports.iter().all(|r| r.configured.is_some() && r.membership.is_some());
        let Some(preference) = self.sessions_of(cluster).next().map(|(_, s)| s.preference) else { return };
        if !ready || !is_stable(&reports) {
            // Clients that were to get the vote wait for the next decision.
            self.splits.entry(cluster.to_owned()).or_default().acks_pending = false;
            return;
        }
        let last = self.splits.get(cluster).map(|s| s.holder.clone()).unwrap_or_default();
        let winner = ffsplit(&reports, preference, &last).unwrap_or_default();
        let losers: Vec<ClientId> =
            self.sessions_of(cluster).filter(|(_, s)| !winner.contains(&s.report.node)).map(|(id, _)| id).collect();
        let split = self.splits.entry(cluster.to_owned()).or_default();
        (split.winner, split.acks_pending) = (winner, true);
        for id in losers {
            self.send_vote(id, Vote::Nack);
        }
        self.send_acks(cluster);
    }

    pub(super) fn send_acks(&mut self, cluster: &str) {
        let Some(split) = self.splits.get(cluster) else { return };
        let winner = split.winner.clone();
        // A loser that has not acknowledged may still count the vote, and both partitions would be quorate.
        let waits = self.sessions_of(cluster).any(|(_, s)| s.is_unconfirmed() && !winner.contains(&s.report.node));
        if !split.acks_pending || waits || self.is_leased_apart_from(cluster, &winner) {
            return;
        }
        let winners: Vec<ClientId> =
            self.sessions_of(cluster).filter(|(_, s)| winner.contains(&s.report.node)).map(|(id, _)| id).collect();
        if let Some(split) = self.splits.get_mut(cluster) {
            (split.holder, split.acks_pending) = (winner, false);
        }
        for id in winners {
            self.send_vote(id, Vote::Ack);
        }
    }

    pub(super) fn send_vote(&mut self, id: ClientId, vote: Vote) {
        let Ok(session) = self.session(id) else { return };
        session.sequence = session.sequence.wrapping_add(1);
        session.unacknowledged = Some(vote);
        session.may_have_vote |= vote == Vote::Ack;
        session.has_old_vote &= vote != Vote::Nack;
        let ring = session.report.ring();
        let message = Message { vote: Some(vote), ring, ..Message::numbered(Kind::VoteInfo, session.sequence) };
        self.send(id, &message);
    }

    pub(super) fn vote_acknowledged(&mut self, id: ClientId, sequence: Option<u32>) {
        let Some(cluster) = self.cluster_of(id) else { return };
        let Ok(session) = self.session(id) else { return };
        // A late acknowledgement of an earlier vote does not show that the client has seen the revocation.
        if sequence != Some(session.sequence) {
            return;
        }
        // With lms, a reply may have given the vote again since.
        if session.unacknowledged.take() == Some(Vote::Nack) && session.stored != Some(Vote::Ack) {
            session.may_have_vote = false;
        }
        if session.algorithm == Algorithm::FfSplit {
            self.send_acks(&cluster);
            return;
        }
        // Clients that wait for this get their decision now.
        for (_, client) in self.clients.iter_mut().filter(|(_, c)| c.cluster.as_ref() == Some(&cluster)) {
            if let Some(session) = client.session.as_mut()
                && session.retry.is_some()
            {
                session.retry = Some(Duration::ZERO);
            }
        }
    }
}

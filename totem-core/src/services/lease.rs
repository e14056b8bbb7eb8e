//! The lease of this member, and the waits for those of others: everything that counts time. [SV-12]

use super::ledger::{Change, Ending};
use super::message::{Message, Parcel};
use super::{Services, Session};
use crate::link::Lapse;
use crate::member::Signal;
use crate::ring::{Guarantee, Visit};
use crate::wire::{NodeId, RingId};
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Rings whose last token is remembered.
const RINGS: usize = 64;

/// Moments on this member's clock.
#[derive(Default)]
pub(super) struct Lease {
    /// End of the own lease.
    pub(super) until: Option<Duration>,
    /// From when it counts.
    proven: Option<Duration>,
    /// How long it is.
    length: Duration,
    /// What was before this does not count: the clock may have stood.
    floor: Duration,
    /// Number of the last visit of the token.
    seen: u64,
    /// When the last token of each ring had certainly been taken from the network.
    tokens: BTreeMap<RingId, Duration>,
    /// The last token, until a later reading of the clock: a driver may have read it long before it read its sockets.
    /// [SV-12.11]
    unstamped: Option<(RingId, Duration)>,
    /// The last moment that was noted below, until a later reading of the clock takes its place.
    noted: Option<Duration>,
    /// When the present ring began.
    ring_at: Duration,
    /// Since when nodes are gone that were seen before.
    gone: BTreeMap<NodeId, Duration>,
    /// Nodes that were switched off since.
    fenced: BTreeSet<NodeId>,
    /// Ends that were told in this era.
    proposed: BTreeSet<(u64, Option<Session>)>,
}

impl Lease {
    pub(super) fn enter(&mut self, now: Duration) {
        if let Some(noted) = self.noted.take_if(|noted| now > *noted) {
            let moments = self.gone.values_mut().chain([&mut self.ring_at]);
            moments.filter(|moment| **moment == noted).for_each(|moment| *moment = now);
        }
        if let Some((ring, _)) = self.unstamped.filter(|(_, at)| now > *at) {
            self.unstamped = None;
            self.tokens.insert(ring, now);
            if self.tokens.len() > RINGS {
                let oldest = self.tokens.keys().copied().min_by_key(|ring| ring.seq);
                oldest.map(|ring| self.tokens.remove(&ring));
            }
        }
    }

    /// A visit that was not seen before.
    pub(super) fn visit(&mut self, visit: Visit) -> Option<Visit> {
        if visit.number <= self.seen {
            return None;
        }
        self.seen = visit.number;
        self.unstamped = Some((visit.ring, visit.at));
        Some(visit)
    }

    /// The lease counts from the visit **before** the last one: only then does the last one prove that all others heard
    /// of this member after the moment from which it counts. [SV-12.3]
    pub(super) fn renew(&mut self, visit: Visit, length: Duration) {
        if let Some(before) = visit.before.filter(|before| *before >= self.floor) {
            self.until = self.until.max(Some(before.saturating_add(length)));
            (self.proven, self.length) = (self.proven.max(Some(before)), length);
        }
    }

    pub(super) fn enter_ring(&mut self, now: Duration) {
        (self.ring_at, self.noted) = (now, Some(now));
        self.proposed.clear();
    }

    pub(super) fn note_absence(&mut self, now: Duration, before: &BTreeSet<NodeId>, present: &BTreeSet<NodeId>) {
        for node in before.difference(present) {
            self.gone.entry(*node).or_insert(now);
            self.noted = Some(now);
        }
        for node in present {
            self.gone.remove(node);
            self.fenced.remove(node);
        }
    }

    /// When nobody can act any more under a lease that was last renewed in that ring. [SV-12.6] rules 2 and 3
    fn ends(&self, ending: Ending, node: Option<NodeId>, ring: RingId, unbroken: bool) -> Duration {
        if node.is_some_and(|node| self.fenced.contains(&node)) {
            return Duration::ZERO;
        }
        let left = node.and_then(|node| self.gone.get(&node)).copied().unwrap_or_default();
        let anew = self.ring_at.max(left);
        let stamped = self.unstamped.is_none_or(|(ring, _)| ring != ending.renewed);
        let last = self.tokens.get(&ending.renewed).filter(|_| unbroken && stamped && ending.renewed != ring);
        last.map_or(anew, |last| anew.min(*last)).saturating_add(ending.wait)
    }
}

impl Services {
    /// End of this member's lease on its own clock, while it has one: what it does under its locks must have its effect
    /// before. It moves on with each visit of the token; read it after each call.
    pub fn lease(&self) -> Option<Duration> {
        self.lease.until
    }

    /// The last moment on this member's clock after which every other member is known to have met it in the ring.
    pub fn proven(&self) -> Option<Duration> {
        self.lease.proven
    }

    /// Makes the token come soon, on a quiet ring too: then [`proven`](Self::proven) moves on, if the others still know
    /// this member.
    pub fn call_token(&mut self, now: Duration) {
        self.enter(now);
        if self.term.is_some() {
            return self.sends.push_back(Parcel::signal(Signal::Call));
        }
        // No copy has this number, so the message means nothing to anybody. But the token does not rest while there are
        // messages.
        self.send(&Message::Ready { serial: 0 }, Guarantee::Agreed);
    }

    /// The clock may have stood, but it is more likely that it has not: the calendar was set, say. The others are
    /// asked, and have a quarter of the lease to show that they still know this member. So the lease ends early only if
    /// they do not.
    pub fn handle_doubt(&mut self, now: Duration) {
        self.call_token(now);
        let soon = self.now + self.lease.length / 4;
        (self.lease.until, self.lease.floor) = (self.lease.until.map(|until| until.min(soon)), self.now);
    }

    /// The clock may have stood: the machine was suspended, or paused by its host. Ends the lease until the token shows
    /// again that the others know this member. [SV-12.10]
    pub fn handle_suspended(&mut self, now: Duration) {
        self.enter(now);
        (self.lease.until, self.lease.floor) = (None, self.now);
    }

    /// What this machine went through, as its links have noticed
    /// ([`Member::take_lapse`](crate::member::Member::take_lapse)).
    ///
    /// A standstill is what the clock of one other member shows, and that may be wrong: the others are asked, as by
    /// [`handle_doubt`](Self::handle_doubt). A machine that was set back has forgotten what the others know: it gets
    /// the state from them again, and a new session. What it held is lost.
    pub fn handle_lapse(&mut self, now: Duration, lapse: Lapse) {
        match lapse {
            Lapse::Standstill(_) => self.handle_doubt(now),
            Lapse::SetBack(run) => {
                self.handle_suspended(now);
                self.begin_anew(run);
            }
        }
    }

    /// Fencing confirms that a machine was switched off, as requested at `requested` on this member's clock. If the
    /// node had gone before that, nobody waits for its lease any more. Returns whether that was so.
    pub fn handle_fenced(&mut self, now: Duration, node: NodeId, requested: Duration) -> bool {
        self.enter(now);
        let gone = self.lease.gone.get(&node).is_some_and(|gone| requested >= *gone);
        if gone {
            self.lease.fenced.insert(node);
            self.end_absent();
        }
        gone
    }

    /// Sessions of members that are not here, and when each is over.
    fn ends(&self) -> impl Iterator<Item = (Option<Session>, Duration)> {
        let ledger = &self.replica.ledger;
        let unbroken = self.agreement.as_ref().is_some_and(|agreement| agreement.unbroken);
        let absent = ledger
            .sessions
            .iter()
            .filter(|(_, seat)| !seat.present)
            .map(|(session, seat)| (Some(*session), Ending { renewed: seat.renewed, wait: seat.timing.wait() }));
        let all = absent.chain(ledger.past.map(|past| (None, past))).filter(|_| self.is_open());
        all.filter(|(session, _)| !self.lease.proposed.contains(&(ledger.era, *session))).map(
            move |(session, ending)| {
                (session, self.lease.ends(ending, session.map(|session| session.node), self.ring, unbroken))
            },
        )
    }

    /// When the lease of a session that is not here is over for certain, on this member's clock; `None` for one that is
    /// here. Without a session: the same for holders that nobody remembers, before which no lock is granted. For
    /// showing, not for acting.
    pub fn lease_ends(&self, session: Option<Session>) -> Option<Duration> {
        let ledger = &self.replica.ledger;
        let absent = |session| ledger.sessions.get(&session).is_some_and(|seat| !seat.present);
        let end = || self.ends().find(|(other, _)| *other == session).map_or(self.now, |(_, at)| at);
        session.map_or(ledger.past.is_some(), absent).then(end)
    }

    pub(super) fn next_end(&self) -> Option<Duration> {
        let ledger = &self.replica.ledger;
        let members = self.agreement.as_ref()?.members.len();
        // In an open state each member has a session, so none is left for an absent one.
        if !self.is_open() || ledger.past.is_none() && ledger.sessions.len() == members {
            return None;
        }
        self.ends().map(|(_, at)| at).min()
    }

    /// Tells the others of each session that is over by this member's clock. The first who does decides.
    pub(super) fn end_absent(&mut self) {
        let over: Vec<_> = self.ends().filter(|(_, at)| *at <= self.now).map(|(session, _)| session).collect();
        let era = self.replica.ledger.era;
        for session in over {
            self.lease.proposed.insert((era, session));
            self.send(&Message::Propose { change: Change::Over { session, era } }, Guarantee::Safe);
        }
    }
}

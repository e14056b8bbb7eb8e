//! The waits for the leases of other members to expire. [SV-12.6]

use super::ledger::{Change, LeaseWait};
use super::message::Message;
use super::{Services, Session};
use crate::ring::{Guarantee, Visit};
use crate::wire::{NodeId, RingId};
use std::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

/// Rings whose last token is remembered.
const RINGS: usize = 64;

/// All times are on this member's clock.
#[derive(Default)]
pub(super) struct Lease {
    last_visit: Option<Visit>,
    /// When the last token of each ring had certainly been taken from the network.
    tokens: BTreeMap<RingId, Duration>,
    /// The last token, until a later reading of the clock: a driver may have read it long before it read its sockets.
    /// [SV-12.11]
    unstamped: Option<(RingId, Duration)>,
    /// The latest time written to `ring_at` or `gone`, until a later clock reading replaces it.
    noted: Option<Duration>,
    /// When the present ring began.
    ring_at: Duration,
    /// When each former member left.
    gone: BTreeMap<NodeId, Duration>,
    /// Nodes that were fenced after they left.
    fenced: BTreeSet<NodeId>,
    /// Expiries that this member has proposed, with their era.
    proposed: BTreeSet<(u64, Option<Session>)>,
}

impl Lease {
    pub(super) fn enter(&mut self, now: Duration) {
        debug_assert!(self.fenced.len() <= self.gone.len(), "the lease of a present member counts as ended");
        // Waits for other members' leases must not start early. A clock reading may predate the event that it came
        // with, if the process was paused in between. The next, later reading cannot. [SV-12.11]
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

    pub(super) fn last_visit(&self) -> Option<Visit> {
        self.last_visit
    }

    /// A visit that was not seen before.
    pub(super) fn visit(&mut self, visit: Visit) -> Option<Visit> {
        if self.last_visit.is_some_and(|last| visit.number <= last.number) {
            return None;
        }
        self.last_visit = Some(visit);
        self.unstamped = Some((visit.ring, visit.at));
        Some(visit)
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

    /// When a lease that was last renewed in that ring has certainly expired. [SV-12.6] rules 2 and 3
    fn ends(&self, ending: LeaseWait, node: Option<NodeId>, ring: RingId, continuous: bool) -> Duration {
        if node.is_some_and(|node| self.fenced.contains(&node)) {
            return Duration::ZERO;
        }
        let left = node.and_then(|node| self.gone.get(&node)).copied().unwrap_or_default();
        // Always safe: the holder cannot have renewed after it left, or after this ring was installed without it.
        let latest = self.ring_at.max(left);
        let stamped = self.unstamped.is_none_or(|(ring, _)| ring != ending.renewed);
        // The last token of the holder's ring is an earlier bound. It is valid only if that ring has ended, its last
        // token has a timestamp, and a majority that never restarted confirms that the holder saw no later ring.
        let last = self.tokens.get(&ending.renewed).filter(|_| continuous && stamped && ending.renewed != ring);
        last.map_or(latest, |last| latest.min(*last)).saturating_add(ending.wait)
    }
}

impl Services {
    /// Fencing confirms that a machine was switched off, as requested at `requested` on this member's clock. If the
    /// node had gone before that, nobody waits for its lease any more. Returns whether that was so.
    pub fn handle_fenced(&mut self, now: Duration, node: NodeId, requested: Duration) -> bool {
        self.enter(now);
        // A node that was fenced before it left may have rebooted and obtained a new lease in between.
        let gone = self.lease.gone.get(&node).is_some_and(|gone| requested >= *gone);
        if gone {
            self.lease.fenced.insert(node);
            self.end_absent();
        }
        gone
    }

    /// The sessions of absent members, and when each expires.
    fn ends(&self) -> impl Iterator<Item = (Option<Session>, Duration)> {
        let ledger = &self.replica.ledger;
        let continuous = self.view.is_continuous();
        let absent = ledger.sessions.iter().filter(|(_, session_state)| !session_state.present).map(
            |(session, session_state)| {
                (Some(*session), LeaseWait { renewed: session_state.renewed, wait: session_state.timing.wait() })
            },
        );
        let all = absent
            .chain(ledger.unknown_holders.map(|unknown_holders| (None, unknown_holders)))
            .filter(|_| self.is_open());
        all.filter(|(session, _)| !self.lease.proposed.contains(&(ledger.era, *session))).map(
            move |(session, ending)| {
                (
                    session,
                    self.lease.ends(ending, session.map(|session| session.node), self.membership.ring(), continuous),
                )
            },
        )
    }

    /// When the lease of an absent session has certainly expired, on this member's clock; `None` for a present one.
    /// Without a session: the same for unknown holders from before the bootstrap, until when no lock is granted. For
    /// display only.
    pub fn lease_ends(&self, session: Option<Session>) -> Option<Duration> {
        let ledger = &self.replica.ledger;
        let absent = |session| ledger.sessions.get(&session).is_some_and(|session_state| !session_state.present);
        let end = || self.ends().find(|(other, _)| *other == session).map_or(self.now, |(_, at)| at);
        session.map_or(ledger.unknown_holders.is_some(), absent).then(end)
    }

    pub(super) fn next_end(&self) -> Option<Duration> {
        let ledger = &self.replica.ledger;
        let members = self.view.agreement()?.members().len();
        // In an open state each member has a session, so none is left for an absent one.
        if !self.is_open() || ledger.unknown_holders.is_none() && ledger.sessions.len() == members {
            return None;
        }
        self.ends().map(|(_, at)| at).min()
    }

    /// Proposes the end of each session that has expired on this member's clock. The first proposal delivered decides.
    pub(super) fn end_absent(&mut self) {
        let over: Vec<_> = self.ends().filter(|(_, at)| *at <= self.now).map(|(session, _)| session).collect();
        let era = self.replica.ledger.era;
        for session in over {
            self.lease.proposed.insert((era, session));
            // Clocks differ, so expiry takes effect through the total order, at the same position for all.
            self.view.send(&Message::Propose { change: Change::Over { session, era } }, Guarantee::Safe);
        }
    }
}

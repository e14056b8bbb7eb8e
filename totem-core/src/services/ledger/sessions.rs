//! Sessions: present members, absent ones whose lease may still be valid, and the results of their requests.

use super::{Bootstrap, Effect, Ledger};
use crate::services::codec::wire;
use crate::services::{Position, Refusal, Session, Timing};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::collections::VecDeque;
use std::time::Duration;

/// A member as it comes into a view.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct Arrival {
    pub(in crate::services) node: NodeId,
    pub(in crate::services) incarnation: u64,
    pub(in crate::services) timing: Timing,
}

wire!(struct Arrival { node, incarnation, timing });

/// A member's lease, and the state that deduplicates its requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct SessionState {
    pub(in crate::services) incarnation: u64,
    /// The holder's L and rho, from which the others compute their wait. [SV-12.15]
    pub(in crate::services) timing: Timing,
    pub(in crate::services) present: bool,
    /// The last ring in which it may have renewed its lease.
    pub(in crate::services) renewed: RingId,
    /// Number of its last request that took effect or was refused.
    pub(in crate::services) last: u64,
    /// The results of requests that it may resend.
    pub(in crate::services) answers: Answers,
}

wire!(struct SessionState { incarnation, timing, present, renewed, last, answers });

/// Determines when the lease of an absent holder expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::services) struct LeaseWait {
    pub(in crate::services) renewed: RingId,
    pub(in crate::services) wait: Duration,
}

wire!(struct LeaseWait { renewed, wait });

/// An answer with its place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct Answer {
    pub(in crate::services) at: Position,
    pub(in crate::services) verdict: Verdict,
}

wire!(struct Answer { at, verdict });

/// What the last requests of a session were answered. Their numbers follow each other.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Answers {
    /// Number of the first one.
    first: u64,
    all: VecDeque<Answer>,
}

wire!(struct Answers { first, all });

impl Answers {
    fn place(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.first)?).ok()
    }

    pub(in crate::services) fn get(&self, number: u64) -> Option<&Answer> {
        self.all.get(self.place(number)?)
    }

    pub(in crate::services) fn get_mut(&mut self, number: u64) -> Option<&mut Answer> {
        let place = self.place(number)?;
        self.all.get_mut(place)
    }

    /// Adds the answer to the next request.
    pub(super) fn add(&mut self, number: u64, answer: Answer) {
        if self.all.is_empty() {
            self.first = number;
        }
        self.all.push_back(answer);
    }

    /// Nobody asks for those below this number any more.
    pub(super) fn settle(&mut self, number: u64) {
        while self.first < number && self.all.pop_front().is_some() {
            self.first += 1;
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) enum Verdict {
    Done {
        reply: Bytes,
    },
    Refused {
        refusal: Refusal,
    },
    /// The state is not registered here, so the result is unknown.
    Unread,
}

wire!(enum Verdict, "verdict" { 0 = Done { reply }, 1 = Refused { refusal }, 2 = Unread });

impl From<Result<(), Refusal>> for Verdict {
    fn from(result: Result<(), Refusal>) -> Self {
        match result {
            Ok(()) => Self::Done { reply: Bytes::new() },
            Err(refusal) => Self::Refused { refusal },
        }
    }
}

impl Ledger {
    /// Bootstraps the state, for the first time or after a loss. All locks are dropped, but unknown holders may still
    /// have a lease.
    pub(in crate::services) fn bootstrap(&mut self, ring: RingId, bootstrap: &Bootstrap, effects: &mut Vec<Effect>) {
        let sessions: Vec<_> = self.sessions.keys().copied().collect();
        sessions.into_iter().for_each(|session| self.end(session, effects));
        self.voters.clone_from(&bootstrap.voters);
        self.limits = bootstrap.limits;
        // A second bootstrap must not shorten a wait that is still running.
        let wait =
            self.unknown_holders.map_or(bootstrap.wait, |unknown_holders| unknown_holders.wait.max(bootstrap.wait));
        self.unknown_holders = Some(LeaseWait { renewed: ring, wait });
    }

    /// The longest wait for the lease of any session.
    pub(in crate::services) fn longest_wait(&self) -> Duration {
        self.sessions.values().map(|session_state| session_state.timing.wait()).max().unwrap_or_default()
    }

    /// Gives each member a session, and marks the other sessions as expiring. [SV-12.6] rules 1, 3 and 4
    pub(super) fn activate(&mut self, at: Position, ring: RingId, members: &[Arrival], continuous: bool) {
        (self.ring, self.era) = (ring, self.era + 1);
        for (session, session_state) in &mut self.sessions {
            // A restarted node does not inherit its old session: what that incarnation began may still be in flight.
            session_state.present =
                members.iter().any(|m| m.node == session.node && m.incarnation == session_state.incarnation);
            // Without a majority that kept running, an absent holder may have renewed in a ring unknown here. Later
            // views must then not count from an earlier ring than this one.
            if session_state.present || !continuous {
                session_state.renewed = ring;
            }
        }
        if let Some(unknown_holders) = &mut self.unknown_holders
            && !continuous
        {
            unknown_holders.renewed = ring;
        }
        for &Arrival { node, incarnation, timing } in members {
            if self.session(node, incarnation).is_none() {
                let session_state = SessionState {
                    incarnation,
                    timing,
                    present: true,
                    renewed: ring,
                    last: 0,
                    answers: Answers::default(),
                };
                self.sessions.insert(Session { node, opened: at }, session_state);
            }
        }
    }

    /// A session is over, if it has not come back since the wait for it began. [SV-12.6] rules 2 and 4
    pub(super) fn over(&mut self, at: Position, session: Option<Session>, era: u64, effects: &mut Vec<Effect>) {
        // The proposer measured its wait in that era. Since then the holder may have returned and renewed its lease.
        if era != self.era {
            return;
        }
        match session {
            None if self.unknown_holders.is_some() => self.unknown_holders = None,
            Some(session) if self.sessions.get(&session).is_some_and(|session_state| !session_state.present) => {
                self.end(session, effects)
            }
            _ => return,
        }
        self.dispatch(at, effects);
    }

    fn end(&mut self, session: Session, effects: &mut Vec<Effect>) {
        self.sessions.remove(&session);
        self.clear(session, true, effects);
    }

    /// Releases everything that a session owns. If it `died`, its locks are poisoned.
    pub(super) fn clear(&mut self, session: Session, died: bool, effects: &mut Vec<Effect>) {
        self.locks.end(session, died);
        self.queues.end(session);
        self.map.end(session, effects);
    }
}

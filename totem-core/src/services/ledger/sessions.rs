//! Sessions: who is there, who may still act although nobody hears of it, and what each has asked.

use super::{Effect, Founding, Ledger};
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
    pub(in crate::services) run: u64,
    pub(in crate::services) timing: Timing,
}

wire!(struct Arrival { node, run, timing });

/// A session: the lease of a member, and the memory of its requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct Seat {
    pub(in crate::services) run: u64,
    /// L and rho that the holder goes by: the others wait by them. [SV-12.15]
    pub(in crate::services) timing: Timing,
    pub(in crate::services) present: bool,
    /// The last ring in which it may have renewed its lease.
    pub(in crate::services) renewed: RingId,
    /// Number of its last request that took effect or was refused.
    pub(in crate::services) last: u64,
    /// What its requests were answered, as far as it may ask again.
    pub(in crate::services) answers: Answers,
}

wire!(struct Seat { run, timing, present, renewed, last, answers });

/// Holders that are not there: when can they not act any more?
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::services) struct Ending {
    pub(in crate::services) renewed: RingId,
    pub(in crate::services) wait: Duration,
}

wire!(struct Ending { renewed, wait });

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
    /// The state it was for is not registered here: whoever has it knows.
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
    /// The state begins, or goes on with less than it had: whatever was held is lost, and somebody whom nobody here
    /// knows may hold it.
    pub(in crate::services) fn found(&mut self, ring: RingId, founding: &Founding, effects: &mut Vec<Effect>) {
        let sessions: Vec<_> = self.sessions.keys().copied().collect();
        sessions.into_iter().for_each(|session| self.end(session, effects));
        self.voters.clone_from(&founding.voters);
        self.limits = founding.limits;
        let wait = self.past.map_or(founding.wait, |past| past.wait.max(founding.wait));
        self.past = Some(Ending { renewed: ring, wait });
    }

    /// [SV-12.6] rules 1, 3 and 4: who is there has its session, whoever is not begins to end.
    pub(super) fn activate(&mut self, at: Position, ring: RingId, members: &[Arrival], unbroken: bool) {
        (self.ring, self.era) = (ring, self.era + 1);
        for (session, seat) in &mut self.sessions {
            seat.present = members.iter().any(|m| m.node == session.node && m.run == seat.run);
            // where not enough members remember, later views must not look further back than to this one
            if seat.present || !unbroken {
                seat.renewed = ring;
            }
        }
        if let Some(past) = &mut self.past
            && !unbroken
        {
            past.renewed = ring;
        }
        for &Arrival { node, run, timing } in members {
            if self.session(node, run).is_none() {
                let seat = Seat { run, timing, present: true, renewed: ring, last: 0, answers: Answers::default() };
                self.sessions.insert(Session { node, opened: at }, seat);
            }
        }
    }

    /// A session is over, if it has not come back since the wait for it began. [SV-12.6] rules 2 and 4
    pub(super) fn over(&mut self, at: Position, session: Option<Session>, era: u64, effects: &mut Vec<Effect>) {
        if era != self.era {
            return;
        }
        match session {
            None if self.past.is_some() => self.past = None,
            Some(session) if self.sessions.get(&session).is_some_and(|seat| !seat.present) => {
                self.end(session, effects)
            }
            _ => return,
        }
        self.deal(at, effects);
    }

    fn end(&mut self, session: Session, effects: &mut Vec<Effect>) {
        self.sessions.remove(&session);
        self.clear(session, true, effects);
    }

    /// Ends what belongs to a session. A holder that `died` leaves a mark at its locks.
    pub(super) fn clear(&mut self, session: Session, died: bool, effects: &mut Vec<Effect>) {
        self.locks.end(session, died, effects);
        self.queues.end(session);
        self.map.end(session, effects);
    }
}

//! The built-in replicated state machine of the services.
//!
//! It is deterministic: it reads no clock, and does not know which member it runs on. Members measure timeouts and
//! propose each as a [`Change`] that names what expires, so that a late one has no effect. [SV-1.4]

mod locks;
mod map;
mod queues;
mod sessions;
mod timers;

#[cfg(test)]
mod tests;

pub(super) use locks::{Hold, Locks};
pub(super) use map::Map;
pub(super) use queues::{Queues, UNSEEN};
pub(super) use sessions::{Answer, Arrival, LeaseWait, SessionState, Verdict};
pub(super) use timers::{Due, Timers};

use super::VoterFault;
use super::bounds;
use super::codec::{Wire, wire};
use super::copies::States;
use super::request::Operation;
use super::{Context, Limits, Position, Refusal, Session, Token};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A request of a session, by its number: what locks and taken messages belong to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Claim {
    pub(super) session: Session,
    pub(super) number: u64,
}

wire!(struct Claim { session, number });

impl Claim {
    /// All claims of a session.
    fn all_of(session: Session) -> std::ops::RangeInclusive<Self> {
        Self { session, number: 0 }..=Self { session, number: u64::MAX }
    }
}

/// One step of the state, at one position in the total order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    /// A majority of the view has the state, and changes are accepted from here on.
    Activate {
        ring: RingId,
        members: Vec<Arrival>,
        /// Who has the state.
        ready: BTreeSet<NodeId>,
        /// Members that have run since they last took part in a primary view are a majority by themselves. [SV-12.6]
        /// rule 3
        continuous: bool,
        bootstrap: Option<Box<Bootstrap>>,
    },
    Command(Command),
    /// A session's lease has expired on a member's clock; `None` stands for unknown holders from before the bootstrap.
    Over {
        session: Option<Session>,
        era: u64,
    },
    /// A deadline has expired.
    Due {
        due: Due,
    },
    /// A member has the state now.
    Ready {
        node: NodeId,
    },
}

/// A request on the wire.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Command {
    pub(super) session: Session,
    pub(super) number: u64,
    /// Answers below this number have been read.
    pub(super) settled: u64,
    pub(super) guard: Option<Box<(String, Token)>>,
    pub(super) operation: Operation,
}

wire!(struct Command { session, number, settled, guard, operation });

/// The parameters of a bootstrap: the first one, or one after a majority has lost its state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Bootstrap {
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) limits: Limits,
    /// How long unknown holders may still act.
    pub(super) wait: Duration,
}

wire!(struct Bootstrap { voters, limits, wait });

impl Wire for Change {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Activate { ring, members, ready, continuous, bootstrap } => {
                out.push(0);
                ring.put(out);
                members.put(out);
                ready.put(out);
                continuous.put(out);
                bootstrap.put(out);
            }
            Self::Command(command) => {
                out.push(1);
                command.put(out);
            }
            Self::Over { session, era } => {
                out.push(2);
                session.put(out);
                era.put(out);
            }
            Self::Due { due } => {
                out.push(3);
                due.put(out);
            }
            Self::Ready { node } => {
                out.push(4);
                node.put(out);
            }
        }
    }

    #[inline]
    fn take(from: &mut Bytes) -> Result<Self, super::Malformed> {
        Ok(match u8::take(from)? {
            0 => Self::Activate {
                ring: Wire::take(from)?,
                members: Wire::take(from)?,
                ready: Wire::take(from)?,
                continuous: Wire::take(from)?,
                bootstrap: Wire::take(from)?,
            },
            1 => Self::Command(Wire::take(from)?),
            2 => Self::Over { session: Wire::take(from)?, era: Wire::take(from)? },
            3 => Self::Due { due: Wire::take(from)? },
            4 => Self::Ready { node: Wire::take(from)? },
            found => return Err(super::Malformed::Unknown { what: "change", found }),
        })
    }
}

/// A change and its encoding, which members hash and retain.
#[derive(Clone, Debug)]
pub(super) struct EncodedChange {
    pub(super) change: Change,
    pub(super) bytes: Bytes,
}

impl From<Change> for EncodedChange {
    fn from(change: Change) -> Self {
        let bytes = Wire::encoded(&change).into();
        Self { change, bytes }
    }
}

/// The effects of a change that users can observe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Effect {
    /// A lock was granted.
    Lock(Claim),
    /// Somebody waits for what this claim holds.
    Wanted(Claim),
    /// An entry of the map was written or deleted.
    Entry {
        key: Bytes,
        before: Option<super::Entry>,
    },
    /// A queue has grown or shrunk.
    Length {
        queue: String,
        before: usize,
    },
    Published {
        topic: String,
        payload: Bytes,
        from: Session,
    },
    /// A message was given to this claim.
    Taken {
        claim: Claim,
        queue: String,
        message: Position,
    },
    /// Something becomes due after this time; `None` if it no longer does.
    Deadline {
        due: Due,
        after: Option<Duration>,
    },
}

/// The state.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Ledger {
    /// Ring of the last activation, and how many there were.
    pub(super) ring: RingId,
    pub(super) era: u64,
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) voters_changed: Position,
    /// Who has the state in this era.
    pub(super) ready: BTreeSet<NodeId>,
    pub(super) limits: Limits,
    /// Unknown holders from before the bootstrap. Nothing is granted until their leases have expired. [SV-12.6] rule 5
    pub(super) unknown_holders: Option<LeaseWait>,
    pub(super) sessions: BTreeMap<Session, SessionState>,
    pub(super) locks: Locks,
    pub(super) queues: Queues,
    pub(super) timers: Timers,
    pub(super) map: Map,
}

// The map is encoded separately, in chunks.
wire!(struct Ledger {
    ring, era, voters, voters_changed, ready, limits, unknown_holders, sessions, locks, queues, timers, map
});

impl Ledger {
    /// The session of a run of a node.
    pub(super) fn session(&self, node: NodeId, incarnation: u64) -> Option<Session> {
        let of = |(session, session_state): (&Session, &SessionState)| {
            (session_state.incarnation == incarnation).then_some(*session)
        };
        self.sessions.range(sessions_of(node)).rev().find_map(of)
    }

    /// Whether a change can be the next one, as far as its numbers tell.
    pub(super) fn may_follow(&self, change: &Change) -> bool {
        match change {
            Change::Activate { ring, .. } => ring.seq > self.ring.seq,
            Change::Command(next) => {
                self.sessions.get(&next.session).is_some_and(|session_state| next.number > session_state.last)
            }
            Change::Over { era, .. } => *era == self.era,
            Change::Due { due } => self.is_pending(due),
            Change::Ready { node } => !self.ready.contains(node),
        }
    }

    /// Applies one change. Whether a change takes effect depends on the state alone.
    pub(super) fn apply(&mut self, at: Position, change: &Change, copies: &mut States, effects: &mut Vec<Effect>) {
        match change {
            Change::Activate { ring, members, ready, continuous, bootstrap } => {
                if let Some(bootstrap) = bootstrap {
                    self.bootstrap(*ring, bootstrap, effects);
                }
                self.activate(at, *ring, members, *continuous);
                self.ready.clone_from(ready);
                self.dispatch(at, effects);
            }
            Change::Ready { node } => {
                self.ready.insert(*node);
            }
            Change::Over { session, era } => self.over(at, *session, *era, effects),
            Change::Due { due } => self.due(at, due, effects),
            Change::Command(command) => self.command(at, command, copies, effects),
        }
    }

    /// Grants locks and dispatches messages after the sessions have changed.
    fn dispatch(&mut self, at: Position, effects: &mut Vec<Effect>) {
        if self.unknown_holders.is_none() {
            self.locks.settle_all(at, &self.sessions, effects);
        }
        self.queues.settle_all(&self.sessions, effects);
    }

    /// A request takes effect once, in the order of its session: a repeated one and one that comes too early are
    /// ignored. [SV-1.3]
    fn command(&mut self, at: Position, command: &Command, copies: &mut States, effects: &mut Vec<Effect>) {
        let Some(session_state) = self.sessions.get_mut(&command.session) else { return };
        // Exactly the next number. A lower one was resent after a view change and is applied already; a higher one
        // would overtake a lost request.
        if !session_state.present || command.number != session_state.last + 1 {
            return;
        }
        session_state.last = command.number;
        session_state.answers.settle(command.settled);
        let verdict = match self.guarded(command).and_then(|()| bounds::content(&command.operation, &self.limits)) {
            Err(refusal) => Verdict::Refused { refusal },
            Ok(()) => self.operate(at, command, copies, effects),
        };
        if let Some(session_state) = self.sessions.get_mut(&command.session) {
            session_state.answers.add(command.number, Answer { at, verdict });
        }
    }

    fn guarded(&self, command: &Command) -> Result<(), Refusal> {
        // Checked when the command is applied, not when it is sent: the lock may have changed hands in between.
        let Some((name, token)) = command.guard.as_deref() else { return Ok(()) };
        let held =
            self.unknown_holders.is_none() && self.locks.holders(name).any(|(_, hold)| hold.token == Some(*token));
        if held { Ok(()) } else { Err(Refusal::Superseded { name: name.clone() }) }
    }

    fn operate(&mut self, at: Position, command: &Command, copies: &mut States, effects: &mut Vec<Effect>) -> Verdict {
        let claim = Claim { session: command.session, number: command.number };
        let limits = self.limits;
        let done = match &command.operation {
            Operation::Nothing => Ok(()),
            Operation::Apply { state, command } => {
                return copies.apply(state.as_str(), own(command), &Context { at, from: claim.session }, claim.number);
            }
            Operation::Write { batch } => self.map.write(at, claim.session, batch, &limits, effects),
            Operation::Lock { names, shared, wait } => self
                .locks
                .request(claim, names, *shared, *wait && !names.is_empty(), &limits, self.unknown_holders.is_none())
                .map(|()| {
                    if self.unknown_holders.is_none() {
                        self.locks.settle(names, at, &self.sessions, effects);
                    }
                    self.locks.notify_holders(names, claim, effects);
                }),
            Operation::Release { number } => {
                let claim = Claim { number: *number, ..claim };
                let names = self.locks.release(claim);
                if self.unknown_holders.is_none() {
                    self.locks.settle(&names, at, &self.sessions, effects);
                }
                self.queues.withdraw(claim);
                Ok(())
            }
            Operation::Publish { topic, payload } => {
                let (topic, payload) = (topic.clone(), payload.clone());
                effects.push(Effect::Published { topic, payload, from: claim.session });
                Ok(())
            }
            Operation::Send { queue, payload } => {
                self.change_queue(queue, effects, |queues| queues.send(at, queue, own(payload), &limits))
            }
            Operation::Receive { queue } => self.queues.receive(queue, claim, &limits).map(|()| {
                self.queues.settle(queue, &self.sessions, effects);
            }),
            Operation::Settle { queue, message, done } => {
                self.change_queue(queue, effects, |queues| queues.finish(queue, *message, claim.session, *done))
            }
            Operation::Timer { name, timer } => self.timers.set(at, name, timer.as_deref(), &limits, effects),
            Operation::Voter { node, votes, after } => self.vote(at, *node, *votes, *after),
            Operation::Limits { limits } => {
                self.limits = *limits;
                Ok(())
            }
            Operation::Leave => {
                self.clear(claim.session, false, effects);
                self.dispatch(at, effects);
                Ok(())
            }
        };
        Verdict::from(done)
    }

    /// Adds or settles a message, and dispatches those that wait.
    fn change_queue(
        &mut self,
        queue: &str,
        effects: &mut Vec<Effect>,
        change: impl FnOnce(&mut Queues) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let before = self.queues.len(queue);
        change(&mut self.queues)?;
        effects.push(Effect::Length { queue: queue.to_owned(), before });
        self.queues.settle(queue, &self.sessions, effects);
        Ok(())
    }

    /// One voter more or less. The sender must know of the change before it, and those who have the state must be a
    /// majority of the new voters too: so any two majorities, before and after, share a member that knows. [SV-12.8]
    fn vote(&mut self, at: Position, node: NodeId, votes: bool, after: Position) -> Result<(), Refusal> {
        if self.voters.contains(&node) == votes {
            return Ok(());
        }
        // Majorities of two sets are sure to intersect if the sets differ by one voter, so changes must not overlap.
        if after != self.voters_changed {
            return Err(VoterFault::Concurrent.into());
        }
        let mut voters = self.voters.clone();
        if votes {
            voters.insert(node);
        } else {
            voters.remove(&node);
        }
        if node.0 == 0 || voters.is_empty() {
            return Err(VoterFault::LastVoter.into());
        }
        if !majority(&voters, &self.ready) {
            return Err(VoterFault::TooFewPresent.into());
        }
        (self.voters, self.voters_changed) = (voters, at);
        Ok(())
    }

    fn due(&mut self, at: Position, due: &Due, effects: &mut Vec<Effect>) {
        match due {
            Due::Entry { key, version } => self.map.expire(key, *version, effects),
            Due::Timer { name, version } => {
                if let Some((queue, payload)) = self.timers.fire(at, name, *version, effects) {
                    // a full queue loses the message of a timer, as it refuses that of a sender
                    let limits = self.limits;
                    let _ = self.change_queue(&queue, effects, |queues| queues.send(at, &queue, payload, &limits));
                }
            }
        }
    }

    /// Whether this deadline is still pending.
    pub(super) fn is_pending(&self, due: &Due) -> bool {
        match due {
            Due::Entry { key, version } => self.map.entries().get(key).is_some_and(|entry| entry.version == *version),
            Due::Timer { name, version } => self.timers.is_pending(name, *version),
        }
    }

    /// For each entry and timer of the present state: its deadline with the full duration, if it has one.
    pub(super) fn dues(&self) -> impl Iterator<Item = Option<(Due, Duration)>> + use<> {
        self.map.dues().chain(self.timers.dues().map(Some))
    }

    /// The encoding of the present state with an empty map, in small parts that are made on demand.
    pub(super) fn parts(&self) -> impl Iterator<Item = Vec<u8>> + use<> {
        let head = [
            self.ring.encoded(),
            self.era.encoded(),
            self.voters.encoded(),
            self.voters_changed.encoded(),
            self.ready.encoded(),
            self.limits.encoded(),
            self.unknown_holders.encoded(),
            self.sessions.encoded(),
        ];
        let tables = self.locks.parts().chain(self.queues.parts()).chain(self.timers.parts());
        head.into_iter().chain(tables).chain([Map::default().encoded()])
    }
}

/// Content of this size makes up most of its message, and is not copied.
pub(super) const LARGE: usize = 4096;

/// Copies small content, so that a retained slice does not pin its whole message.
fn own(content: &Bytes) -> Bytes {
    if content.len() < LARGE { Bytes::copy_from_slice(content) } else { content.clone() }
}

/// Whether these nodes are more than half of the voters.
pub(super) fn majority<'a>(voters: &BTreeSet<NodeId>, nodes: impl IntoIterator<Item = &'a NodeId>) -> bool {
    let present: BTreeSet<_> = nodes.into_iter().filter(|node| voters.contains(node)).collect();
    present.len() * 2 > voters.len()
}

fn sessions_of(node: NodeId) -> std::ops::RangeInclusive<Session> {
    let last = Position { ring: u64::MAX, number: u64::MAX };
    Session { node, opened: Position::default() }..=Session { node, opened: last }
}

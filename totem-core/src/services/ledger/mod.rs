//! The state that these services keep for themselves: one state machine, alike at every member that has it.
//!
//! It reads no clock and knows no member of its own. What depends on time is measured by members and told as a
//! [`Change`] that names what it ends: delivered too late, it does nothing. [SV-1.4]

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
pub(super) use sessions::{Answer, Arrival, Ending, Seat, Verdict};
pub(super) use timers::{Due, Timers};

use super::bounds;
use super::codec::wire;
use super::copies::Copies;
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

/// One step of the state, at one place of the order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    /// A view has a majority that has the state: from here on it changes.
    Activate {
        ring: RingId,
        members: Vec<Arrival>,
        /// Who has the state.
        ready: BTreeSet<NodeId>,
        /// Members that have run since they last took part in a primary view are a majority by themselves. [SV-12.6]
        /// rule 3
        unbroken: bool,
        founding: Option<Box<Founding>>,
    },
    Command(Command),
    /// A member's clock says that the holder cannot act any more; `None`: nobody who was forgotten can.
    Over {
        session: Option<Session>,
        era: u64,
    },
    /// The time of something has come.
    Due {
        due: Due,
    },
    /// A member has the state now.
    Ready {
        node: NodeId,
    },
}

/// A request as it travels.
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

/// A state that begins, or goes on although not enough members remember.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Founding {
    pub(super) voters: BTreeSet<NodeId>,
    pub(super) limits: Limits,
    /// How long forgotten holders may act on.
    pub(super) wait: Duration,
}

wire!(struct Founding { voters, limits, wait });

impl super::codec::Wire for Change {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Activate { ring, members, ready, unbroken, founding } => {
                out.push(0);
                ring.put(out);
                members.put(out);
                ready.put(out);
                unbroken.put(out);
                founding.put(out);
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
        use super::codec::Wire;
        Ok(match u8::take(from)? {
            0 => Self::Activate {
                ring: Wire::take(from)?,
                members: Wire::take(from)?,
                ready: Wire::take(from)?,
                unbroken: Wire::take(from)?,
                founding: Wire::take(from)?,
            },
            1 => Self::Command(Wire::take(from)?),
            2 => Self::Over { session: Wire::take(from)?, era: Wire::take(from)? },
            3 => Self::Due { due: Wire::take(from)? },
            4 => Self::Ready { node: Wire::take(from)? },
            found => return Err(super::Malformed::Unknown { what: "change", found }),
        })
    }
}

/// A change and its layout, which is what members compare and remember.
#[derive(Clone, Debug)]
pub(super) struct Laid {
    pub(super) change: Change,
    pub(super) bytes: Bytes,
}

impl From<Change> for Laid {
    fn from(change: Change) -> Self {
        let bytes = super::codec::Wire::encoded(&change).into();
        Self { change, bytes }
    }
}

/// What a change means to members that look.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Effect {
    /// A lock was granted, or is gone.
    Lock(Claim),
    /// Somebody waits for what this claim holds.
    Wanted(Claim),
    /// An entry of the map is another, or gone.
    Entry(Bytes),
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
    /// Something becomes due after this time.
    Armed {
        due: Due,
        after: Duration,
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
    /// Holders that nobody remembers: until they cannot act any more, nothing is granted. [SV-12.6] rule 5
    pub(super) past: Option<Ending>,
    pub(super) sessions: BTreeMap<Session, Seat>,
    pub(super) locks: Locks,
    pub(super) queues: Queues,
    pub(super) timers: Timers,
    pub(super) map: Map,
}

// the map travels apart, in pieces
wire!(struct Ledger { ring, era, voters, voters_changed, ready, limits, past, sessions, locks, queues, timers, map });

impl Ledger {
    /// The session of a run of a node.
    pub(super) fn session(&self, node: NodeId, run: u64) -> Option<Session> {
        let of = |(session, seat): (&Session, &Seat)| (seat.run == run).then_some(*session);
        self.sessions.range(sessions_of(node)).rev().find_map(of)
    }

    /// Whether a change can be the next one, as far as its numbers tell.
    pub(super) fn may_follow(&self, change: &Change) -> bool {
        match change {
            Change::Activate { ring, .. } => ring.seq > self.ring.seq,
            Change::Command(next) => self.sessions.get(&next.session).is_some_and(|seat| next.number > seat.last),
            Change::Over { era, .. } => *era == self.era,
            Change::Due { due } => self.pends(due),
            Change::Ready { node } => !self.ready.contains(node),
        }
    }

    /// Applies one change. Whether a change takes effect depends on the state alone.
    pub(super) fn apply(&mut self, at: Position, change: &Change, copies: &mut Copies, effects: &mut Vec<Effect>) {
        match change {
            Change::Activate { ring, members, ready, unbroken, founding } => {
                if let Some(founding) = founding {
                    self.found(*ring, founding, effects);
                }
                self.activate(at, *ring, members, *unbroken);
                self.ready.clone_from(ready);
                self.deal(at, effects);
            }
            Change::Ready { node } => {
                self.ready.insert(*node);
            }
            Change::Over { session, era } => self.over(at, *session, *era, effects),
            Change::Due { due } => self.due(at, due, effects),
            Change::Command(command) => self.command(at, command, copies, effects),
        }
    }

    /// Gives out what can be given out: after a change of who is there.
    fn deal(&mut self, at: Position, effects: &mut Vec<Effect>) {
        if self.past.is_none() {
            self.locks.settle_all(at, &self.sessions, effects);
        }
        self.queues.settle_all(&self.sessions, effects);
    }

    /// A request takes effect once, in the order of its session: a repeated one and one that comes too early are passed
    /// over. [SV-1.3]
    fn command(&mut self, at: Position, command: &Command, copies: &mut Copies, effects: &mut Vec<Effect>) {
        let Some(seat) = self.sessions.get_mut(&command.session) else { return };
        if !seat.present || command.number != seat.last + 1 {
            return;
        }
        seat.last = command.number;
        seat.answers.settle(command.settled);
        let verdict = match self.guarded(command).and_then(|()| bounds::content(&command.operation, &self.limits)) {
            Err(refusal) => Verdict::Refused { refusal },
            Ok(()) => self.operate(at, command, copies, effects),
        };
        if let Some(seat) = self.sessions.get_mut(&command.session) {
            seat.answers.add(command.number, Answer { at, verdict });
        }
    }

    fn guarded(&self, command: &Command) -> Result<(), Refusal> {
        let Some((name, token)) = command.guard.as_deref() else { return Ok(()) };
        let held = self.past.is_none() && self.locks.holders(name).any(|(_, hold)| hold.token == Some(*token));
        if held { Ok(()) } else { Err(Refusal::Superseded { name: name.clone() }) }
    }

    fn operate(&mut self, at: Position, command: &Command, copies: &mut Copies, effects: &mut Vec<Effect>) -> Verdict {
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
                .request(claim, names, *shared, *wait && !names.is_empty(), &limits, self.past.is_none())
                .map(|()| {
                    if self.past.is_none() {
                        self.locks.settle(names, at, &self.sessions, effects);
                    }
                    self.locks.tell_wanted(names, claim, effects);
                }),
            Operation::Release { number } => {
                let claim = Claim { number: *number, ..claim };
                let names = self.locks.release(claim, false, effects);
                if self.past.is_none() {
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
            Operation::Send { queue, payload } => self.queues.send(at, queue, own(payload), &limits).map(|()| {
                self.queues.settle(queue, &self.sessions, effects);
            }),
            Operation::Receive { queue } => self.queues.receive(queue, claim, &limits).map(|()| {
                self.queues.settle(queue, &self.sessions, effects);
            }),
            Operation::Settle { queue, message, done } => {
                self.queues.finish(queue, *message, claim.session, *done).map(|()| {
                    self.queues.settle(queue, &self.sessions, effects);
                })
            }
            Operation::Timer { name, timer } => self.timers.set(at, name, timer.as_deref(), &limits, effects),
            Operation::Voter { node, votes, after } => self.vote(at, *node, *votes, *after),
            Operation::Limits { limits } => {
                self.limits = *limits;
                Ok(())
            }
            Operation::Leave => {
                self.clear(claim.session, false, effects);
                self.deal(at, effects);
                Ok(())
            }
        };
        Verdict::from(done)
    }

    /// One voter more or less. The sender must know of the change before it, and those who have the state must be a
    /// majority of the new voters too: so any two majorities, before and after, share a member that knows. [SV-12.8]
    fn vote(&mut self, at: Position, node: NodeId, votes: bool, after: Position) -> Result<(), Refusal> {
        let refuse = |reason: &str| Err(Refusal::Voters { reason: reason.to_owned() });
        if self.voters.contains(&node) == votes {
            return Ok(());
        }
        if after != self.voters_changed {
            return refuse("another change was made meanwhile");
        }
        let mut voters = self.voters.clone();
        if votes {
            voters.insert(node);
        } else {
            voters.remove(&node);
        }
        if node.0 == 0 || voters.is_empty() {
            return refuse("nobody would be left to vote");
        }
        if !majority(&voters, &self.ready) {
            return refuse("too few of the new voters are here and have the state");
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
                    if self.queues.send(at, &queue, payload, &self.limits).is_ok() {
                        self.queues.settle(&queue, &self.sessions, effects);
                    }
                }
            }
        }
    }

    /// Whether the time of this thing still matters.
    pub(super) fn pends(&self, due: &Due) -> bool {
        match due {
            Due::Entry { key, version } => self.map.entries().get(key).is_some_and(|entry| entry.version == *version),
            Due::Timer { name, version } => self.timers.pends(name, *version),
        }
    }

    /// Everything that will become due, each with its whole time: for a member that has just got the state.
    pub(super) fn dues(&self) -> impl Iterator<Item = (Due, Duration)> {
        self.map.dues().chain(self.timers.dues())
    }
}

/// Bytes from which on content is most of what came with it.
pub(super) const LARGE: usize = 4096;

/// Content that is kept, in memory of its own: a small part of a message must not keep the whole of it.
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

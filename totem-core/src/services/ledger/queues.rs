//! Queues: a message is there until a receiver has confirmed it; what a receiver did not finish goes to the next one.
//! [SV-7]

use super::{Claim, Effect, SessionState, bounds};
use crate::services::codec::wire;
use crate::services::{Limits, Position, Refusal, Session};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// Set in the number of a message that is settled: its receiver has not seen it, so the attempt does not count.
/// Releases up to 0.3.0 find no such message, and go on counting it.
pub(in crate::services) const UNSEEN: u64 = 1 << 63;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::services) struct QueuedMessage {
    pub(in crate::services) payload: Bytes,
    /// How often it was given out.
    pub(in crate::services) attempts: u32,
    pub(in crate::services) taken: Option<Claim>,
}

wire!(struct QueuedMessage { payload, attempts, taken });

#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Queue {
    /// By position, so that a returned message keeps its place in the queue.
    letters: BTreeMap<Position, QueuedMessage>,
    receivers: VecDeque<Claim>,
}

wire!(struct Queue { letters, receivers });

/// All queues. One without messages and receivers is forgotten.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Queues {
    queues: BTreeMap<String, Queue>,
    bytes: u64,
}

wire!(struct Queues { queues, bytes });

type Sessions = BTreeMap<Session, SessionState>;

impl Queues {
    /// Messages in a queue, those included that are being worked on.
    pub(in crate::services) fn len(&self, name: &str) -> usize {
        self.queues.get(name).map_or(0, |queue| queue.letters.len())
    }

    /// Messages in all queues, and their bytes.
    pub(in crate::services) fn usage(&self) -> (u64, u64) {
        (self.queues.values().map(|queue| queue.letters.len() as u64).sum(), self.bytes)
    }

    pub(in crate::services) fn letter(&self, name: &str, message: Position) -> Option<&QueuedMessage> {
        self.queues.get(name)?.letters.get(&message)
    }

    /// What a session has taken and not confirmed.
    pub(in crate::services) fn taken_by(&self, session: Session) -> impl Iterator<Item = (Claim, &String, Position)> {
        self.queues.iter().flat_map(move |(name, queue)| {
            queue.letters.iter().filter_map(move |(at, letter)| {
                letter.taken.filter(|claim| claim.session == session).map(|claim| (claim, name, *at))
            })
        })
    }

    pub(super) fn send(&mut self, at: Position, name: &str, payload: Bytes, limits: &Limits) -> Result<(), Refusal> {
        let (size, count) = (payload.len() as u64, self.len(name) as u64);
        // that of a timer may be older than the limits
        bounds::bytes(size, limits.value, "one message")?;
        bounds::bytes(self.bytes + size, limits.bytes, "all queues together")?;
        bounds::count(count + 1, limits.waiting, "messages", "one queue")?;
        self.check_new(name, limits)?;
        self.bytes += size;
        let letter = QueuedMessage { payload, attempts: 0, taken: None };
        self.queues.entry(name.to_owned()).or_default().letters.insert(at, letter);
        Ok(())
    }

    fn check_new(&self, name: &str, limits: &Limits) -> Result<(), Refusal> {
        if !self.queues.contains_key(name) {
            bounds::count(self.queues.len() as u64 + 1, limits.entries, "queues", "all members together")?;
        }
        bounds::bytes(name.len() as u64, limits.value, "the name of a queue")
    }

    pub(super) fn receive(&mut self, name: &str, claim: Claim, limits: &Limits) -> Result<(), Refusal> {
        self.check_new(name, limits)?;
        let queue = self.queues.entry(name.to_owned()).or_default();
        bounds::count(queue.receivers.len() as u64 + 1, limits.waiting, "receivers", "one queue")?;
        queue.receivers.push_back(claim);
        Ok(())
    }

    /// Gives messages to receivers that are there, both in their order.
    pub(super) fn settle(&mut self, name: &str, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let Some(queue) = self.queues.get_mut(name) else { return };
        let present = |claim: &Claim| sessions.get(&claim.session).is_some_and(|session_state| session_state.present);
        while let Some((&message, letter)) = queue.letters.iter_mut().find(|(_, letter)| letter.taken.is_none())
            && let Some(next) = queue.receivers.iter().position(present)
            && let Some(claim) = queue.receivers.remove(next)
        {
            letter.taken = Some(claim);
            letter.attempts = letter.attempts.saturating_add(1);
            effects.push(Effect::Taken { claim, queue: name.to_owned(), message });
        }
        if queue.letters.is_empty() && queue.receivers.is_empty() {
            self.queues.remove(name);
        }
    }

    pub(super) fn settle_all(&mut self, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let names: Vec<_> = self.queues.keys().cloned().collect();
        names.iter().for_each(|name| self.settle(name, sessions, effects));
    }

    /// A receiver has done its work, or gives the message back.
    pub(super) fn finish(&mut self, name: &str, message: Position, by: Session, done: bool) -> Result<(), Refusal> {
        let missing = || Refusal::Missing { what: "message taken by this member".to_owned() };
        let letters = &mut self.queues.get_mut(name).ok_or_else(missing)?.letters;
        let letter = letters.get_mut(&Position { number: message.number & !UNSEEN, ..message }).ok_or_else(missing)?;
        if letter.taken.is_none_or(|claim| claim.session != by) {
            return Err(missing());
        }
        if message.number & UNSEEN != 0 {
            letter.attempts = letter.attempts.saturating_sub(1);
            return Ok(());
        }
        letter.taken = None;
        if done {
            self.bytes -= letter.payload.len() as u64;
            letters.remove(&message);
        }
        Ok(())
    }

    pub(super) fn withdraw(&mut self, claim: Claim) {
        self.queues.retain(|_, queue| {
            queue.receivers.retain(|receiver| *receiver != claim);
            !queue.letters.is_empty() || !queue.receivers.is_empty()
        });
    }

    pub(super) fn end(&mut self, session: Session) {
        self.queues.retain(|_, queue| {
            queue.receivers.retain(|receiver| receiver.session != session);
            for letter in queue.letters.values_mut().filter(|l| l.taken.is_some_and(|c| c.session == session)) {
                letter.taken = None;
            }
            !queue.letters.is_empty() || !queue.receivers.is_empty()
        });
    }
}

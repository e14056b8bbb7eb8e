//! Queues: a message is there until a receiver has confirmed it; what a receiver did not finish goes to the next one.
//! [SV-7]

use super::{Claim, Effect, SessionState, bounds};
use crate::services::codec::{Malformed, Wire, wire};
use crate::services::cow_map::CowMap;
use crate::services::{Limits, Position, Refusal, Session};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// Set in the number of a message that is settled: its receiver has not seen it, so the attempt does not count.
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
    letters: CowMap<Position, QueuedMessage>,
    receivers: VecDeque<Claim>,
}

wire!(struct Queue { letters, receivers });

impl Queue {
    fn remove_receiver(&mut self, claim: Claim) {
        if let Some(index) = self.receivers.iter().position(|receiver| *receiver == claim) {
            self.receivers.remove(index);
        }
    }

    fn is_unused(&self) -> bool {
        self.letters.is_empty() && self.receivers.is_empty()
    }
}

/// All queues. One without messages and receivers is forgotten.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Queues {
    queues: CowMap<String, Queue>,
    bytes: u64,
    /// The queue at which each receiver waits.
    waiting: BTreeMap<Claim, String>,
    /// The queue of each message that a receiver has.
    taken: BTreeMap<Claim, (String, Position)>,
}

/// Without the indexes, which follow from the queues.
impl Wire for Queues {
    fn put(&self, out: &mut Vec<u8>) {
        self.parts().for_each(|part| out.extend(part));
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let mut all = Self { queues: Wire::take(from)?, bytes: Wire::take(from)?, ..Self::default() };
        for (name, queue) in all.queues.iter() {
            all.waiting.extend(queue.receivers.iter().map(|claim| (*claim, name.clone())));
            all.taken
                .extend(queue.letters.iter().filter_map(|(at, letter)| Some((letter.taken?, (name.clone(), *at)))));
        }
        Ok(all)
    }
}

type Sessions = BTreeMap<Session, SessionState>;

impl Queues {
    /// Messages in a queue, those included that are being worked on.
    pub(in crate::services) fn len(&self, name: &str) -> usize {
        self.queues.get(name).map_or(0, |queue| queue.letters.len())
    }

    pub(in crate::services) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// The messages of a queue from the oldest on, and who has each.
    pub(in crate::services) fn messages(&self, name: &str) -> impl Iterator<Item = (Position, Option<Claim>)> {
        let letters = self.queues.get(name).into_iter().flat_map(|queue| queue.letters.iter());
        letters.map(|(message, letter)| (*message, letter.taken))
    }

    pub(in crate::services) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Messages in all queues, and their bytes.
    pub(in crate::services) fn usage(&self) -> (u64, u64) {
        (self.queues.iter().map(|(_, queue)| queue.letters.len() as u64).sum(), self.bytes)
    }

    pub(in crate::services) fn letter(&self, name: &str, message: Position) -> Option<&QueuedMessage> {
        self.queues.get(name)?.letters.get(&message)
    }

    /// What a session has taken and not confirmed.
    pub(in crate::services) fn taken_by(&self, session: Session) -> impl Iterator<Item = (Claim, &String, Position)> {
        self.taken.range(Claim::all_of(session)).map(|(claim, (name, message))| (*claim, name, *message))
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
        self.queues.get_or_default(name.to_owned()).letters.insert(at, letter);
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
        let count = self.queues.get(name).map_or(0, |queue| queue.receivers.len() as u64);
        bounds::count(count + 1, limits.waiting, "receivers", "one queue")?;
        self.queues.get_or_default(name.to_owned()).receivers.push_back(claim);
        self.waiting.insert(claim, name.to_owned());
        Ok(())
    }

    /// Gives messages to receivers that are there, both in their order.
    pub(super) fn settle(&mut self, name: &str, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let Some(queue) = self.queues.get_mut(name) else { return };
        let present = |claim: &Claim| sessions.get(&claim.session).is_some_and(|session_state| session_state.present);
        let free = queue.letters.iter().filter(|(_, letter)| letter.taken.is_none()).map(|(message, _)| *message);
        let pairs: Vec<_> = queue.receivers.iter().copied().filter(present).zip(free).collect();
        for (claim, message) in pairs {
            queue.remove_receiver(claim);
            self.waiting.remove(&claim);
            self.taken.insert(claim, (name.to_owned(), message));
            let Some(letter) = queue.letters.get_mut(&message) else { continue };
            letter.taken = Some(claim);
            letter.attempts = letter.attempts.saturating_add(1);
            effects.push(Effect::Taken { claim, queue: name.to_owned(), message });
        }
        if queue.is_unused() {
            self.queues.remove(name);
        }
    }

    pub(super) fn settle_all(&mut self, sessions: &Sessions, effects: &mut Vec<Effect>) {
        let busy = self.queues.iter().filter(|(_, queue)| !queue.letters.is_empty() && !queue.receivers.is_empty());
        let names: Vec<_> = busy.map(|(name, _)| name.clone()).collect();
        names.iter().for_each(|name| self.settle(name, sessions, effects));
    }

    /// A receiver has done its work, or gives the message back.
    pub(super) fn finish(&mut self, name: &str, message: Position, by: Session, done: bool) -> Result<(), Refusal> {
        let missing = || Refusal::Missing { what: "message taken by this member".to_owned() };
        let letters = &mut self.queues.get_mut(name).ok_or_else(missing)?.letters;
        let letter = letters.get_mut(&Position { number: message.number & !UNSEEN, ..message }).ok_or_else(missing)?;
        let claim = letter.taken.filter(|claim| claim.session == by).ok_or_else(missing)?;
        if message.number & UNSEEN != 0 {
            letter.attempts = letter.attempts.saturating_sub(1);
            return Ok(());
        }
        letter.taken = None;
        self.taken.remove(&claim);
        if done {
            self.bytes -= letter.payload.len() as u64;
            letters.remove(&message);
        }
        Ok(())
    }

    pub(super) fn withdraw(&mut self, claim: Claim) {
        let Some(name) = self.waiting.remove(&claim) else { return };
        let Some(queue) = self.queues.get_mut(&name) else { return };
        queue.remove_receiver(claim);
        if queue.is_unused() {
            self.queues.remove(&name);
        }
    }

    pub(super) fn end(&mut self, session: Session) {
        while let Some((&claim, _)) = self.waiting.range(Claim::all_of(session)).next() {
            self.withdraw(claim);
        }
        while let Some((&claim, (name, message))) = self.taken.range(Claim::all_of(session)).next() {
            if let Some(letter) = self.queues.get_mut(name).and_then(|queue| queue.letters.get_mut(message)) {
                letter.taken = None;
            }
            self.taken.remove(&claim);
        }
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = Vec<u8>> + use<> {
        let queues = self.queues.clone().into_iter().flat_map(|(name, queue)| {
            std::iter::once(name.encoded()).chain(queue.letters.into_parts()).chain([queue.receivers.encoded()])
        });
        std::iter::once(self.queues.encoded_len()).chain(queues).chain([self.bytes.encoded()])
    }
}

//! The safety invariants of the services. [SV-14.1]

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;
use totem_core::NodeId;
use totem_core::services::{
    Context, Event, Malformed, Outcome, Output, Position, Primary, RequestId, Services, Snapshot, Standing, State,
    Token,
};

/// A broken invariant.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Violation {
    #[error("no journal")]
    NoJournal,
    #[error("{0}")]
    Read(String),
    #[error("line {line} of node {node} at {at} was asked for after {before} was answered")]
    Reordered { line: u64, node: usize, at: Position, before: Position },
    #[error("{from} sent what cannot be read: {error}")]
    Unreadable { from: NodeId, error: Malformed },
    #[error("node {node} gets message {message} again, whose work is done")]
    Redelivered { node: usize, message: Position },
    #[error("node {node} has a line twice")]
    Duplicate { node: usize },
    #[error("node {node} at {at} lacks line {line}, which was done at {place}: {found:?}")]
    Lost { node: usize, at: Position, line: u64, place: Position, found: Option<Position> },
    #[error("node {node} at {at} has line {line}, which was refused")]
    AppliedRefused { node: usize, at: Position, line: u64 },
    #[error("node {node} at {at} differs from another member")]
    Diverged { node: usize, at: Position },
    #[error("nodes {other} and {node} both hold lock {lock}, with tokens {before} and {token}")]
    TwoHolders { other: usize, node: usize, lock: usize, before: Token, token: Token },
    #[error("node {node} acts with token {token} after {highest}")]
    StaleToken { node: usize, token: Token, highest: Token },
    #[error("nodes {of} and {node} have the same token {token}")]
    SharedToken { of: usize, node: usize, token: Token },
}

/// A list of numbers, each with the place at which it was written: what was done twice stands there twice.
#[derive(Default)]
pub(crate) struct Journal {
    lines: Vec<(u64, Position)>,
    pub(crate) digest: u64,
}

impl Journal {
    fn push(&mut self, number: u64, at: Position) {
        self.lines.push((number, at));
        let mut hasher = DefaultHasher::new();
        (self.digest, number, at).hash(&mut hasher);
        self.digest = hasher.finish();
    }
}

impl State for Journal {
    fn apply(&mut self, command: Bytes, context: &Context) -> Result<Bytes, Bytes> {
        let number = <[u8; 8]>::try_from(&command[..]).map_err(|_| Bytes::from("not a number"))?;
        self.push(u64::from_le_bytes(number), context.at);
        Ok((self.lines.len() as u64).to_le_bytes().to_vec().into())
    }

    fn snapshot(&self) -> Snapshot {
        let lines = self.lines.clone();
        Snapshot::pieces(lines.into_iter().map(|(number, at)| {
            [number, at.ring, at.number].iter().flat_map(|n| n.to_le_bytes()).collect::<Vec<_>>().into()
        }))
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        *self = Self::default();
        for line in snapshot.chunks(24) {
            let number = |at: usize| Some(u64::from_le_bytes(line.get(at..at + 8)?.try_into().ok()?));
            let (Some(value), Some(ring), Some(count)) = (number(0), number(8), number(16)) else {
                return Err("cut off".to_owned());
            };
            let mut at = Position::default();
            (at.ring, at.number) = (ring, count);
            self.push(value, at);
        }
        Ok(())
    }
}

/// What was acknowledged to each node, and which locks it may hold.
#[derive(Default)]
pub(crate) struct Checker {
    /// Lines whose fate is open, with the last place that anybody had been told of when they were asked for.
    asked: BTreeMap<(usize, RequestId), (u64, Position)>,
    told: Position,
    /// Messages whose work is done, with the place of the confirmation, and those whose confirmation is under way.
    finished: BTreeMap<Position, Position>,
    finishing: BTreeMap<(usize, RequestId), Position>,
    /// Lock requests that may be held, by node: which lock, and whether others may share it.
    locks: BTreeMap<(usize, RequestId), (usize, bool)>,
    /// Highest token with which somebody acted, by lock, and who.
    tokens: BTreeMap<usize, (Token, usize)>,
    done: BTreeMap<u64, Position>,
    refused: BTreeSet<u64>,
    /// Of the data by its committed position, and of locks and voters by the delivered one.
    digests: BTreeMap<(bool, Position), u64>,
    /// Where the last view of a node began, until it has committed that and is checked again.
    unchecked: BTreeMap<usize, Position>,
    /// Nodes that have lost what they knew and not got it back.
    forgetful: BTreeSet<usize>,
    /// Checks reads too, for as long as no acknowledged data may be lost.
    pub(crate) reads: Option<super::reads::Reads>,
    pub(crate) nodes: usize,
    /// Whether a majority may go on without those who remember.
    pub(crate) may_lose: bool,
    next: u64,
    pub(crate) held: u64,
    pub(crate) answered: [u64; 3],
    pub(crate) overlaps: u64,
    /// Counts overlaps instead of failing.
    pub(crate) lenient: bool,
    /// Those of all views.
    pub(crate) standings: Vec<Primary>,
    /// A node whose journal is expected to stop.
    pub(crate) stopped: Option<usize>,
    pub(crate) taken: Vec<(usize, totem_core::services::Taken)>,
}

impl Checker {
    pub(crate) fn equip(services: &mut Services) {
        services.register("journal", Journal::default()).unwrap();
    }

    /// A process ended. Where more than half have forgotten, nothing can be promised any more.
    pub(crate) fn ended(&mut self, node: usize, forgot: bool) {
        self.asked.retain(|(other, _), _| *other != node);
        self.finishing.retain(|(other, _), _| *other != node);
        self.locks.retain(|(other, _), _| *other != node);
        if forgot {
            self.forgetful.insert(node);
            if self.may_lose || self.forgetful.len() * 2 >= self.nodes {
                self.reads = None;
                self.done.clear();
                self.finished.clear();
                self.digests.clear();
            }
        }
    }

    /// The next number for the journal.
    pub(crate) fn line(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    pub(crate) fn asked_line(&mut self, node: usize, request: RequestId, line: u64) {
        self.asked.insert((node, request), (line, self.told));
    }

    pub(crate) fn asked_lock(&mut self, node: usize, request: RequestId, lock: usize, shared: bool) {
        self.locks.insert((node, request), (lock, shared));
    }

    /// A node confirms a message.
    pub(crate) fn asked_to_finish(&mut self, node: usize, request: RequestId, message: Position) {
        self.finishing.insert((node, request), message);
    }

    /// The lock requests of a node.
    pub(crate) fn locks_of(&self, node: usize) -> Vec<(RequestId, usize)> {
        self.locks.iter().filter(|((other, _), _)| *other == node).map(|((_, r), l)| (*r, l.0)).collect()
    }

    pub(crate) fn released(&mut self, node: usize, request: RequestId) {
        self.locks.remove(&(node, request));
    }

    pub(crate) fn check_output(&mut self, node: usize, services: &Services, output: Output) -> Result<(), Violation> {
        if let (Some(reads), Output::Event(event)) = (&mut self.reads, &output) {
            reads.event(node, services, event).map_err(Violation::Read)?;
        }
        if let Output::Event(Event::View(view)) = &output {
            self.standings.push(view.standing);
        }
        match output {
            Output::Answer { request, outcome } => {
                let kind = match &outcome {
                    Outcome::Done { .. } => 0,
                    Outcome::Refused(_) => 1,
                    _ => 2,
                };
                self.answered[kind] += 1;
                if let (Some(message), Outcome::Done { at, .. }) = (self.finishing.remove(&(node, request)), &outcome) {
                    self.finished.entry(message).and_modify(|first| *first = (*first).min(*at)).or_insert(*at);
                }
                match (self.asked.remove(&(node, request)), outcome) {
                    // what was answered before another was asked for stands before it
                    (Some((line, before)), Outcome::Done { at, .. }) if at <= before => {
                        return Err(Violation::Reordered { line, node, at, before });
                    }
                    (Some((line, _)), Outcome::Done { at, .. }) => {
                        self.told = self.told.max(at);
                        self.done.insert(line, at);
                    }
                    (Some((line, _)), Outcome::Refused(_)) => drop(self.refused.insert(line)),
                    _ => {}
                }
                Ok(())
            }
            Output::Event(Event::Standing(request)) => {
                if services.standing(Duration::ZERO, request) == Standing::Lost {
                    self.locks.remove(&(node, request));
                }
                Ok(())
            }
            Output::Event(Event::Malformed { from, error }) => Err(Violation::Unreadable { from, error }),
            Output::Event(Event::View(_) | Event::Replaced { .. })
                if services.is_primary() && self.stopped != Some(node) =>
            {
                self.forgetful.remove(&node);
                self.unchecked.insert(node, services.delivered());
                self.check_state(node, services)
            }
            // A paused member may learn at any later time of a delivery that was ordered before the confirmation.
            Output::Event(Event::Taken(taken))
                if self.finished.get(&taken.message).is_some_and(|at| *at <= services.position()) =>
            {
                Err(Violation::Redelivered { node, message: taken.message })
            }
            Output::Event(Event::Taken(taken)) => {
                self.taken.push((node, taken));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Reads a node whose outputs are drained.
    pub(crate) fn check_reads(&mut self, node: usize, services: &mut Services) -> Result<(), String> {
        let is_due = self.unchecked.get(&node).is_some_and(|at| *at <= services.position());
        if is_due && services.is_primary() && self.stopped != Some(node) {
            self.unchecked.remove(&node);
            self.check_state(node, services).map_err(|violation| violation.to_string())?;
        }
        self.reads.as_mut().map_or(Ok(()), |reads| reads.check(node, services))
    }

    /// What a member of a primary view has: everything that was answered, nothing that was refused, nothing twice, and
    /// what others had at the same place.
    pub(crate) fn check_state(&mut self, node: usize, services: &Services) -> Result<(), Violation> {
        let at = services.position();
        let journal = services.state::<Journal>("journal").ok_or(Violation::NoJournal)?;
        let lines: BTreeMap<u64, Position> = journal.lines.iter().copied().collect();
        if lines.len() != journal.lines.len() {
            return Err(Violation::Duplicate { node });
        }
        if let Some((line, place)) = self.done.iter().find(|(line, p)| **p <= at && lines.get(line) != Some(p)) {
            return Err(Violation::Lost { node, at, line: *line, place: *place, found: lines.get(line).copied() });
        }
        if let Some(line) = self.refused.iter().find(|line| lines.contains_key(line)) {
            return Err(Violation::AppliedRefused { node, at, line: *line });
        }
        let mut hasher = DefaultHasher::new();
        journal.digest.hash(&mut hasher);
        for (key, entry) in services.entries(b"") {
            (key, &entry.value, entry.version).hash(&mut hasher);
        }
        let data = std::mem::take(&mut hasher).finish();
        for lock in 0..3 {
            services
                .holders(&format!("lock{lock}"))
                .iter()
                .for_each(|h| (h.session, h.token, h.shared).hash(&mut hasher));
        }
        services.voters().hash(&mut hasher);
        for (key @ (_, at), digest) in [((true, at), data), ((false, services.delivered()), hasher.finish())] {
            if self.digests.insert(key, digest).is_some_and(|other| other != digest) {
                return Err(Violation::Diverged { node, at });
            }
        }
        Ok(())
    }

    /// No two nodes may act under one lock at one moment of true time, and whoever acts has a greater token than
    /// whoever did before.
    pub(crate) fn check_locks<'a>(
        &mut self,
        nodes: impl Iterator<Item = Option<(&'a Services, Duration)>>,
    ) -> Result<(), Violation> {
        let nodes: Vec<_> = nodes.collect();
        let mut holders: BTreeMap<usize, (usize, Token, bool)> = BTreeMap::new();
        for (&(node, request), &(lock, shared)) in &self.locks {
            let Some((services, now)) = nodes[node] else { continue };
            let Standing::Held { token, .. } = services.standing(now, request) else { continue };
            if let Some((other, before, both)) = holders.insert(lock, (node, token, shared))
                && !(both && shared)
            {
                self.overlaps += 1;
                if !self.lenient {
                    return Err(Violation::TwoHolders { other, node, lock, before, token });
                }
            }
            if shared {
                continue;
            }
            match self.tokens.get(&lock) {
                Some((highest, _)) if *highest > token && !self.lenient => {
                    return Err(Violation::StaleToken { node, token, highest: *highest });
                }
                Some((highest, of)) if *highest == token && *of != node => {
                    return Err(Violation::SharedToken { of: *of, node, token });
                }
                Some((highest, _)) if *highest == token => {}
                _ => {
                    self.held += 1;
                    self.tokens.insert(lock, (token, node));
                }
            }
        }
        Ok(())
    }
}

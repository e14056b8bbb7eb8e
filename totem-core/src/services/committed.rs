//! What users read: the replica without its uncommitted changes. [SV-17.2]
//!
//! A member applies and stores a change when it is delivered, because the next view may need it. But that view may
//! also drop it. So maps and queues are read through an undo log, and commands reach the users' states at their commit.

use super::ledger::{Change, Effect, Map};
use super::{Entry, Event, Position, Services};
use bytes::Bytes;
use itertools::{EitherOrBoth, Itertools};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

/// For each key with uncommitted changes, its entry before each of them, the oldest first.
#[derive(Default)]
pub(super) struct Undo(BTreeMap<Bytes, VecDeque<Option<Entry>>>);

fn from(prefix: &[u8]) -> (Bound<&[u8]>, Bound<&[u8]>) {
    (Bound::Included(prefix), Bound::Unbounded)
}

/// Replaces applied entries with what they were before. Both are in key order.
fn undone<K: Ord, V>(
    applied: impl Iterator<Item = (K, V)>,
    before: impl Iterator<Item = (K, Option<V>)>,
) -> impl Iterator<Item = (K, V)> {
    applied.merge_join_by(before, |a, b| a.0.cmp(&b.0)).filter_map(|either| match either {
        EitherOrBoth::Left(unchanged) => Some(unchanged),
        EitherOrBoth::Both(_, (key, before)) | EitherOrBoth::Right((key, before)) => Some((key, before?)),
    })
}

impl Undo {
    pub(super) fn get<'a>(&'a self, map: &'a Map, key: &[u8]) -> Option<&'a Entry> {
        self.0.get(key).map_or_else(|| map.entries().get(key), |before| before.front()?.as_ref())
    }

    pub(super) fn entries<'a>(
        &'a self,
        map: &'a Map,
        prefix: &'a [u8],
    ) -> impl Iterator<Item = (&'a Bytes, &'a Entry)> {
        let applied = map.entries().range::<[u8], _>(from(prefix)).take_while(move |(key, _)| key.starts_with(prefix));
        undone(applied, self.changed(prefix))
    }

    pub(super) fn snapshot(&self, map: &Map, prefix: &[u8]) -> impl Iterator<Item = (Bytes, Entry)> + use<> {
        let changed: Vec<_> = self.changed(prefix).map(|(key, before)| (key.clone(), before.cloned())).collect();
        undone(map.entries().snapshot(Bytes::copy_from_slice(prefix)), changed.into_iter())
    }

    fn changed<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a Bytes, Option<&'a Entry>)> {
        let changed = self.0.range::<[u8], _>(from(prefix)).take_while(move |(key, _)| key.starts_with(prefix));
        changed.map(|(key, before)| (key, before.front().and_then(Option::as_ref)))
    }

    fn push(&mut self, key: Bytes, before: Option<Entry>) {
        self.0.entry(key).or_insert_with(|| VecDeque::with_capacity(1)).push_back(before);
    }

    fn pop(&mut self, key: &Bytes) {
        match self.0.get_mut(key) {
            Some(before) if before.len() > 1 => drop(before.pop_front()),
            _ => drop(self.0.remove(key)),
        }
    }
}

/// What watchers had seen when a snapshot replaced the replica.
struct Replaced {
    at: Position,
    map: Map,
    undo: Undo,
}

#[derive(Default)]
pub(super) struct Committed {
    /// Reads show the state at this position.
    at: Position,
    /// That state is known to be committed. One from the disk or from a snapshot may end with changes that are not,
    /// and they cannot be undone.
    is_known: bool,
    /// How often the replica was replaced. Positions can be compared only within one generation.
    generation: u64,
    /// The last change that has ended the session of an absent member.
    last_session_end: Position,
    undo: Undo,
    /// The effects of later changes, in their order.
    effects: VecDeque<(Position, Effect)>,
    replaced: Option<Replaced>,
}

impl Committed {
    /// For a replica from the disk that ends at `delivered`. `readable` is from its commit record.
    pub(super) fn recovered(delivered: Position, readable: Option<Position>) -> Self {
        Self { at: readable.unwrap_or(delivered), is_known: readable.is_some(), ..Self::default() }
    }

    pub(super) fn at(&self) -> Position {
        self.at
    }

    pub(super) fn is_known(&self) -> bool {
        self.is_known
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    pub(super) fn last_session_end(&self) -> Position {
        self.last_session_end
    }

    pub(super) fn undo(&self) -> &Undo {
        &self.undo
    }

    /// A change was applied. `is_committed`: its delivery alone has committed it.
    pub(super) fn note_change(&mut self, at: Position, change: &Change, is_committed: bool) {
        if is_committed {
            debug_assert!(self.is_known, "a change is committed before those that precede it");
            self.at = at;
        }
        if matches!(change, Change::Over { .. }) {
            self.last_session_end = at;
        }
    }

    /// The replica may be that of another cluster, so it is not read until a primary view has committed it.
    pub(super) fn distrust(&mut self) {
        self.is_known = false;
    }

    /// A snapshot that ends here has taken the place of the [abandoned](Self::abandon) replica.
    pub(super) fn note_snapshot(&mut self, at: Position) {
        debug_assert!(!self.is_known && self.effects.is_empty(), "the old replica was not abandoned");
        self.at = at;
    }

    /// Keeps an effect until its change is committed.
    pub(super) fn defer(&mut self, at: Position, mut effect: Effect) {
        if let Effect::Entry { key, before } = &mut effect {
            self.undo.push(key.clone(), before.take());
        }
        self.effects.push_back((at, effect));
    }

    /// The replica with this map is given up.
    pub(super) fn abandon(&mut self, map: Map) {
        let Self { at, generation, undo, replaced, .. } = std::mem::take(self);
        (self.generation, self.replaced) = (generation + 1, replaced.or(Some(Replaced { at, map, undo })));
    }

    /// The committed length of a queue, if it has changed since.
    pub(super) fn queue_len(&self, name: &str) -> Option<usize> {
        self.effects.iter().find_map(|(_, effect)| match effect {
            Effect::Length { queue, before } if queue == name => Some(*before),
            _ => None,
        })
    }

    /// Reveals the next change with effects, unless it lies behind `limit`.
    fn pop(&mut self, limit: Position) -> Option<Vec<(Position, Effect)>> {
        self.at = self.effects.front().map(|(at, _)| *at).filter(|at| *at <= limit)?;
        let count = self.effects.iter().take_while(|(at, _)| *at == self.at).count();
        let effects: Vec<_> = self.effects.drain(..count).collect();
        for (_, effect) in &effects {
            if let Effect::Entry { key, .. } = effect {
                self.undo.pop(key);
            }
        }
        Some(effects)
    }
}

impl Services {
    /// The last change that was delivered here. Those behind [`position`](Self::position) cannot be read yet: they may
    /// still be lost, or this member has not learned of their commit.
    pub fn delivered(&self) -> Position {
        self.replica.history.at
    }

    /// Whether such changes concern entries with this key prefix.
    pub fn has_uncommitted_writes(&self, prefix: &[u8]) -> bool {
        self.committed.undo.changed(prefix).next().is_some()
    }

    /// Whether such changes concern this registered state.
    pub fn has_uncommitted_commands(&self, state: &str) -> bool {
        self.replica.copies.last_waiting(state).is_some_and(|at| at > self.committed.at)
    }

    pub(super) fn is_committed(&self, at: Position) -> bool {
        self.committed.is_known && at <= self.committed.at
    }

    /// The committed position, if no later change concerns what users read.
    pub(super) fn readable(&self) -> Option<Position> {
        let Committed { at, is_known, effects, .. } = &self.committed;
        (*is_known && effects.is_empty() && !self.replica.copies.has_commands_after(*at)).then_some(*at)
    }

    /// Whether delivery alone commits the next change.
    pub(super) fn commits_at_once(&self) -> bool {
        !self.waits_for_disks() && self.is_open() && self.is_committed(self.delivered())
    }

    /// Reveals the changes that every later primary view is certain to have.
    pub(super) fn advance_commit(&mut self) {
        if self.is_open() && (!self.is_committed(self.delivered()) || !self.committed.effects.is_empty()) {
            self.safe_position().into_iter().for_each(|safe| self.commit_up_to(safe));
        }
        self.await_stores();
        if self.disk.is_leaving() {
            self.record_readable();
        }
    }

    pub(super) fn commit_up_to(&mut self, limit: Position) {
        debug_assert!(limit <= self.delivered(), "a change is committed before its delivery");
        if limit < self.committed.at {
            return;
        }
        self.committed.is_known = true;
        self.confirm_presence(limit);
        if let Some(Replaced { at, map, undo }) = self.committed.replaced.take() {
            self.emit(Event::Replaced { from: at, to: self.committed.at });
            self.emit_differences(&map, &undo);
        }
        while let Some(effects) = self.committed.pop(limit) {
            effects.into_iter().for_each(|(at, effect)| self.emit_effect(at, effect));
        }
        self.committed.at = limit;
        self.apply_committed();
    }
}

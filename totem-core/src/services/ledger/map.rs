//! The map: entries with versions, written together or not at all. [SV-4]

use super::{Due, Effect, bounds};
use crate::services::codec::{Malformed, Wire, wire};
use crate::services::cow_map::CowMap;
use crate::services::request::{Batch, Expected};
use crate::services::{Entry, Limits, Position, Refusal, Session};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

wire!(struct Entry { value, version, owner, lifetime });

/// A value up to this size shares an allocation with its key.
const SMALL: usize = 256;

/// Copies a key and its value, so that they do not pin the other writes of their batch.
fn own(key: &[u8], value: &[u8]) -> (Bytes, Bytes) {
    if value.len() > SMALL {
        return (Bytes::copy_from_slice(key), Bytes::copy_from_slice(value));
    }
    let mut both = Bytes::from([key, value].concat());
    (both.split_to(key.len()), both)
}

/// Reports that an entry was written or deleted, and cancels the deadline that it had.
fn report(key: Bytes, before: Option<Entry>, effects: &mut Vec<Effect>) {
    if let Some(Entry { version, lifetime: Some(_), .. }) = before {
        effects.push(Effect::Deadline { due: Due::Entry { key: key.clone(), version }, after: None });
    }
    effects.push(Effect::Entry { key, before });
}

/// Entries by key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Map {
    entries: CowMap<Bytes, Entry>,
    /// Of keys and values.
    bytes: u64,
    /// How many entries each session has.
    owned: BTreeMap<Session, u64>,
}

/// Only the entries: the rest follows from them.
impl Wire for Map {
    fn put(&self, out: &mut Vec<u8>) {
        self.entries.put(out);
    }
    fn take(from: &mut Bytes) -> Result<Self, Malformed> {
        let mut map = Self::default();
        map.extend(BTreeMap::take(from)?);
        Ok(map)
    }
}

impl Map {
    pub(in crate::services) fn entries(&self) -> &CowMap<Bytes, Entry> {
        &self.entries
    }

    pub(in crate::services) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(in crate::services) fn owned_by(&self, session: Session) -> usize {
        self.owned.get(&session).map_or(0, |count| *count as usize)
    }

    pub(in crate::services) fn into_entries(self) -> CowMap<Bytes, Entry> {
        self.entries
    }

    /// Adds entries of another copy.
    pub(in crate::services) fn extend(&mut self, entries: impl IntoIterator<Item = (Bytes, Entry)>) {
        entries.into_iter().for_each(|(key, entry)| drop(self.insert(key, entry)));
    }

    fn insert(&mut self, key: Bytes, entry: Entry) -> Option<Entry> {
        let key_len = key.len();
        self.bytes += (key_len + entry.value.len()) as u64;
        if let Some(owner) = entry.owner {
            *self.owned.entry(owner).or_default() += 1;
        }
        self.entries.insert(key, entry).inspect(|before| self.subtract(key_len, before))
    }

    fn remove(&mut self, key: &Bytes) -> Option<Entry> {
        self.entries.remove(key).inspect(|before| self.subtract(key.len(), before))
    }

    fn subtract(&mut self, key_len: usize, entry: &Entry) {
        self.bytes -= (key_len + entry.value.len()) as u64;
        if let Some(owner) = entry.owner
            && let Some(count @ 2..) = self.owned.remove(&owner)
        {
            self.owned.insert(owner, count - 1);
        }
    }

    /// All changes of a batch, or none.
    pub(super) fn write(
        &mut self,
        at: Position,
        from: Session,
        batch: &Batch,
        limits: &Limits,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        for (key, expected) in &batch.expected {
            let found = self.entries.get(key).map(|entry| entry.version);
            let met = match expected {
                Expected::Absent => found.is_none(),
                Expected::Present => found.is_some(),
                Expected::Version { at } => found == Some(*at),
            };
            if !met {
                return Err(Refusal::Changed { key: key.clone() });
            }
        }
        self.check_capacity(batch, limits)?;
        for (key, content) in &batch.changes {
            let Some(content) = content else {
                report(key.clone(), self.remove(key), effects);
                continue;
            };
            let ((key, value), lifetime) = (own(key, &content.value), content.lifetime);
            let entry = Entry { value, version: at, owner: content.bound.then_some(from), lifetime };
            report(key.clone(), self.insert(key.clone(), entry), effects);
            if lifetime.is_some() {
                effects.push(Effect::Deadline { due: Due::Entry { key, version: at }, after: lifetime });
            }
        }
        Ok(())
    }

    /// Counts what is written as if nothing were replaced or deleted, unless that is too much: only then the exact sum
    /// matters.
    fn check_capacity(&self, batch: &Batch, limits: &Limits) -> Result<(), Refusal> {
        let written = || batch.changes.iter().filter_map(|(key, content)| Some((key, content.as_ref()?)));
        let size = |key: &Bytes, value: &Bytes| (key.len() + value.len()) as u64;
        let more: u64 = written().map(|(key, content)| size(key, &content.value)).sum();
        let (mut entries, mut bytes) = (self.entries.len() as u64 + written().count() as u64, self.bytes + more);
        if entries > limits.entries || bytes > limits.bytes {
            let keys: BTreeSet<_> = batch.changes.iter().map(|(key, _)| key).collect();
            let replaced = keys.iter().filter_map(|key| Some(size(key, &self.entries.get(*key)?.value)));
            entries -= replaced.clone().count() as u64;
            bytes -= replaced.sum::<u64>();
        }
        bounds::count(entries, limits.entries, "entries", "all maps together")?;
        bounds::bytes(bytes, limits.bytes, "all maps together")
    }

    pub(super) fn expire(&mut self, key: &Bytes, version: Position, effects: &mut Vec<Effect>) {
        if self.entries.get(key).is_some_and(|entry| entry.version == version) {
            report(key.clone(), self.remove(key), effects);
        }
    }

    pub(super) fn end(&mut self, session: Session, effects: &mut Vec<Effect>) {
        if self.owned.remove(&session).is_some() {
            let removed = |key: Bytes, entry: Entry| {
                self.bytes -= (key.len() + entry.value.len()) as u64;
                report(key, Some(entry), effects);
            };
            self.entries.remove_where(|_, entry| entry.owner == Some(session), removed);
        }
    }

    pub(super) fn dues(&self) -> impl Iterator<Item = Option<(Due, Duration)>> + use<> {
        let due = |(key, entry): (_, Entry)| Some((Due::Entry { key, version: entry.version }, entry.lifetime?));
        self.entries.clone().into_iter().map(due)
    }
}

//! The map: entries with versions, written together or not at all. [SV-4]

use super::{Due, Effect, bounds, own};
use crate::services::codec::{Malformed, Wire, wire};
use crate::services::request::{Batch, Expected};
use crate::services::{Entry, Limits, Position, Refusal, Session};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

wire!(struct Entry { value, version, owner, lifetime });

/// Entries by key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Map {
    entries: BTreeMap<Bytes, Entry>,
    /// Of keys and values.
    bytes: u64,
    owned: BTreeMap<Session, BTreeSet<Bytes>>,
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
    pub(in crate::services) fn entries(&self) -> &BTreeMap<Bytes, Entry> {
        &self.entries
    }

    pub(in crate::services) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(in crate::services) fn into_entries(self) -> BTreeMap<Bytes, Entry> {
        self.entries
    }

    /// Adds entries of another copy.
    pub(in crate::services) fn extend(&mut self, entries: impl IntoIterator<Item = (Bytes, Entry)>) {
        entries.into_iter().for_each(|(key, entry)| drop(self.insert(key, entry)));
    }

    fn insert(&mut self, key: Bytes, entry: Entry) -> Option<Entry> {
        let before = self.remove(&key);
        self.bytes += (key.len() + entry.value.len()) as u64;
        if let Some(owner) = entry.owner {
            self.owned.entry(owner).or_default().insert(key.clone());
        }
        self.entries.insert(key, entry);
        before
    }

    fn remove(&mut self, key: &Bytes) -> Option<Entry> {
        let entry = self.entries.remove(key)?;
        self.bytes -= (key.len() + entry.value.len()) as u64;
        if let Some(owner) = entry.owner
            && let Some(keys) = self.owned.get_mut(&owner)
        {
            keys.remove(key);
            if keys.is_empty() {
                self.owned.remove(&owner);
            }
        }
        Some(entry)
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
            let before = match content {
                Some(content) => {
                    let (value, lifetime) = (own(&content.value), content.lifetime);
                    let owner = content.bound.then_some(from);
                    if let Some(after) = lifetime {
                        effects.push(Effect::Armed { due: Due::Entry { key: key.clone(), version: at }, after });
                    }
                    self.insert(own(key), Entry { value, version: at, owner, lifetime })
                }
                None => self.remove(key),
            };
            effects.push(Effect::Entry { key: key.clone(), before });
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
            effects.push(Effect::Entry { key: key.clone(), before: self.remove(key) });
        }
    }

    pub(super) fn end(&mut self, session: Session, effects: &mut Vec<Effect>) {
        for key in self.owned.get(&session).cloned().unwrap_or_default() {
            effects.push(Effect::Entry { before: self.remove(&key), key });
        }
    }

    pub(super) fn dues(&self) -> impl Iterator<Item = (Due, Duration)> {
        self.entries
            .iter()
            .filter_map(|(key, entry)| Some((Due::Entry { key: key.clone(), version: entry.version }, entry.lifetime?)))
    }
}

//! Local reads, watches and subscriptions.

use super::committed::Undo;
use super::ledger::Map;
use super::{Entry, Event, Position, Services, Session};
use crate::wire::NodeId;
use bytes::Bytes;
use itertools::{EitherOrBoth, Itertools};
use std::any::Any;
use std::collections::BTreeSet;

/// The watched prefixes of keys and topics.
#[derive(Default)]
pub(super) struct Watches {
    keys: Vec<Bytes>,
    topics: Vec<String>,
}

impl Watches {
    fn has(&self, key: &Bytes) -> bool {
        self.keys.iter().any(|prefix| key.starts_with(prefix))
    }
}

impl Services {
    /// Reads show the state at this position. It is committed if the member [has a state](Self::has_state).
    pub fn position(&self) -> Position {
        self.committed.at()
    }

    /// Whether this member's copy belongs to a primary view now. What is read here may still be older than what others
    /// have read, by as long as a message takes; after an answer to a
    /// [read barrier](super::Request::read_barrier) it is not.
    pub fn is_primary(&self) -> bool {
        self.is_open()
    }

    /// An entry of the map, as this member knows it.
    pub fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.committed.undo().get(&self.replica.ledger.map, key)
    }

    /// All entries with this key prefix, in key order.
    pub fn entries<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a Bytes, &'a Entry)> {
        self.committed.undo().entries(&self.replica.ledger.map, prefix)
    }

    /// The entries with this prefix, to read later or on another thread. The call is quick even for a million.
    pub fn snapshot_entries(&self, prefix: &[u8]) -> impl Iterator<Item = (Bytes, Entry)> + Send + use<> {
        self.committed.undo().snapshot(&self.replica.ledger.map, prefix)
    }

    /// A registered state, as this member knows it.
    pub fn state<S: Any>(&self, name: &str) -> Option<&S> {
        self.replica.copies.get(name).and_then(<dyn Any>::downcast_ref)
    }

    /// Messages in a queue, those included that are being worked on.
    pub fn queue_len(&self, queue: &str) -> usize {
        self.committed.queue_len(queue).unwrap_or_else(|| self.replica.ledger.queues.len(queue))
    }

    /// Who votes, as this member knows it; the configured ones before there is a state.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        let mut voters = BTreeSet::new();
        voters.extend(&self.replica.ledger.voters);
        if voters.is_empty() {
            voters.extend(&self.config.voters);
        }
        voters
    }

    /// Whether a node may still act under locks: as a member, or out of reach until its lease is over, also one that
    /// has been forgotten. By the last state that this member knows.
    pub fn may_act(&self, node: NodeId) -> bool {
        let ledger = &self.replica.ledger;
        ledger.unknown_holders.is_some() || ledger.sessions.keys().any(|session| session.node == node)
    }

    /// This member's session, once a primary view knows it.
    pub fn session(&self) -> Option<Session> {
        self.requests.session()
    }

    /// Reports each later write or deletion of an entry with this key prefix. With `since`, entries written after that
    /// position are reported first; deletions in between are not.
    pub fn watch(&mut self, prefix: impl Into<Bytes>, since: Option<Position>) -> Position {
        let (prefix, now) = (prefix.into(), self.position());
        if let Some(since) = since {
            let newer = self.entries(&prefix).filter(|(_, entry)| entry.version > since);
            let newer: Vec<_> = newer.map(|(key, entry)| (key.clone(), entry.clone())).collect();
            for (key, entry) in newer {
                self.emit(Event::Changed { key, at: entry.version, entry: Some(entry) });
            }
        }
        self.watches.keys.push(prefix);
        now
    }

    /// Ends one watch of these keys.
    pub fn unwatch(&mut self, prefix: &[u8]) {
        if let Some(at) = self.watches.keys.iter().position(|other| other == prefix) {
            self.watches.keys.remove(at);
        }
    }

    /// Subscribes to events with this topic prefix.
    pub fn subscribe(&mut self, topic: impl Into<String>) {
        self.watches.topics.push(topic.into());
    }

    /// Ends one subscription.
    pub fn unsubscribe(&mut self, topic: &str) {
        if let Some(at) = self.watches.topics.iter().position(|other| other == topic) {
            self.watches.topics.remove(at);
        }
    }

    pub(super) fn emit_entry(&mut self, key: Bytes, at: Position) {
        self.index_job(&key);
        if self.watches.has(&key) {
            let entry = self.get(&key).cloned();
            self.emit(Event::Changed { key, entry, at });
        }
    }

    pub(super) fn emit_published(&mut self, topic: String, payload: Bytes, from: Session, at: Position) {
        if self.watches.topics.iter().any(|prefix| topic.starts_with(prefix)) {
            self.emit(Event::Published { topic, payload, from, at });
        }
    }

    /// A snapshot has skipped the events since this position.
    pub(super) fn emit_gap(&mut self, from: Position) {
        if !self.watches.topics.is_empty() {
            self.emit(Event::Gap { from, to: self.delivered() });
        }
    }

    /// Reports the differences after a snapshot has replaced the state.
    pub(super) fn emit_differences(&mut self, old: &Map, undo: &Undo) {
        self.reset_job_index();
        let mut keys = BTreeSet::new();
        for prefix in BTreeSet::from_iter(&self.watches.keys) {
            let pairs = undo.entries(old, prefix).merge_join_by(self.entries(prefix), |old, new| old.0.cmp(new.0));
            let changed = pairs.filter(|pair| !matches!(pair, EitherOrBoth::Both(old, new) if old == new));
            keys.extend(changed.map(|pair| pair.into_right().0.clone()));
        }
        keys.into_iter().for_each(|key| self.emit_entry(key, self.committed.at()));
    }
}

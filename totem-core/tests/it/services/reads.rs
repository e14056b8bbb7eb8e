//! Every kind of read and watch shows committed data only. [SV-14.1]
//!
//! After each step, every member that has a state is read. A history is never rewritten, so what any member has shown
//! at a change's number is what all members show there, for ever: also after partitions and power failures.

use super::checker::Journal;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;
use totem_core::NodeId;
use totem_core::services::{Config, Entry, Event, Feed, Identity, Position, Services, State, Step};

/// What one process has seen.
struct Reader {
    last: Option<(Position, Position)>,
    /// The map by its watch.
    watched: BTreeMap<Bytes, Entry>,
    /// A state that gets its commands as steps.
    external: Journal,
    /// A read-only member that follows it.
    mirror: (Services, Feed),
}

#[derive(Default)]
pub(crate) struct Reads {
    readers: BTreeMap<usize, Reader>,
    /// By the number of a change: its position, and the digest of all reads there.
    shown: BTreeMap<u64, (Position, u64)>,
    externals: BTreeMap<u64, u64>,
}

fn digest(services: &Services) -> u64 {
    let mut hasher = DefaultHasher::new();
    for (key, entry) in services.entries(b"") {
        assert_eq!(services.get(key), Some(entry));
        (key, entry.value.len(), entry.version).hash(&mut hasher);
    }
    for prefix in [&b""[..], b"key", b"key2"] {
        let owned = services.entries(prefix).map(|(key, entry)| (key.clone(), entry.clone()));
        assert!(services.snapshot_entries(prefix).eq(owned));
    }
    (0..4).for_each(|n| services.get(format!("key{n}").as_bytes()).is_some().hash(&mut hasher));
    (services.queue_len("queue"), services.job_count("jobs")).hash(&mut hasher);
    services.state::<Journal>("journal").map(|journal| journal.digest).hash(&mut hasher);
    hasher.finish()
}

impl Reads {
    pub(crate) fn start(&mut self, node: usize, services: &mut Services) {
        let mut config = Config::new(services.voters()).in_memory();
        config.read_only = true;
        let mut mirror = Services::new(config, Identity::new(NodeId(99), 1), Duration::ZERO).unwrap();
        mirror.register("journal", Journal::default()).unwrap();
        let feed = Feed::new(mirror.bookmark()).unwrap();
        assert!(services.register_external("external"));
        services.watch("", Some(Position::default()));
        let (watched, external) = Default::default();
        self.readers.insert(node, Reader { last: None, watched, external, mirror: (mirror, feed) });
    }

    pub(crate) fn event(&mut self, node: usize, services: &Services, event: &Event) -> Result<(), String> {
        let watched = &mut self.readers.get_mut(&node).unwrap().watched;
        let at = match event {
            Event::Changed { key, entry, at } => {
                watched.remove(key);
                watched.extend(entry.clone().map(|entry| (key.clone(), entry)));
                *at
            }
            Event::Taken(taken) => taken.message,
            _ => return Ok(()),
        };
        if at > services.position() { Err(format!("node {node} gets the uncommitted {event:?}")) } else { Ok(()) }
    }

    pub(crate) fn check(&mut self, node: usize, services: &mut Services) -> Result<(), String> {
        let (reader, at) = (self.readers.get_mut(&node).unwrap(), services.position());
        while let Some(step) = services.poll_step("external") {
            match step {
                Step::Restore(snapshot) => reader.external.restore(snapshot.unwrap_or_default())?,
                Step::Apply(command, context) => drop(reader.external.apply(command, &context)),
                _ => {}
            }
        }
        if !services.has_state() || reader.last == Some((at, services.delivered())) {
            return Ok(());
        }
        if reader.last.replace((at, services.delivered())).is_some_and(|(before, _)| at.number < before.number) {
            return Err(format!("node {node} goes back to {at}"));
        }
        if !services.entries(b"").eq(&reader.watched) {
            return Err(format!("the watch of node {node} differs from its map at {at}"));
        }
        if *self.externals.entry(at.number).or_insert(reader.external.digest) != reader.external.digest {
            return Err(format!("the external state of node {node} at {at} differs from an earlier read"));
        }
        let (mirror, feed) = &mut reader.mirror;
        if let Some(portion) = services.feed(feed) {
            mirror.handle_feed(Duration::ZERO, portion.records, portion.complete).unwrap();
            while mirror.poll_output().is_some() {}
        }
        for (who, copy) in [("node", &*services), ("the mirror of node", mirror)] {
            let shown @ (at, _) = (copy.position(), digest(copy));
            if copy.has_state() && *self.shown.entry(at.number).or_insert(shown) != shown {
                return Err(format!("{who} {node} at {at} differs from a read at {}", self.shown[&at.number].0));
            }
        }
        Ok(())
    }
}

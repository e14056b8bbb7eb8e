//! The virtual disk of a node. Synchronised files survive a crash, and others may be lost or half written.

use crate::scenario::DiskFault;
use harness_node::Persist;
use rand::{Rng, RngExt};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The files of one node.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The files as programs see them, each with the time of its last change.
    files: BTreeMap<String, (Arc<[u8]>, u64)>,
    /// The files as they are after a crash.
    durable: BTreeMap<String, Arc<[u8]>>,
    /// Whether there is no space for documents. For numbers there is always some, because their files are reserved.
    pub full: bool,
    /// How long a sync takes.
    pub slow: Duration,
    /// Whether it reports the CIB as durable when it is not.
    pub lies: bool,
    moment: u64,
}

impl Disk {
    /// An empty disk. With `lies`, it can lose synchronised files.
    pub fn new(lies: bool) -> Self {
        Disk { lies, ..Disk::default() }
    }

    /// Executes one step; `false` if the disk is full.
    pub fn apply(&mut self, step: &Persist) -> bool {
        self.moment += 1;
        match step {
            Persist::Write { name, content } => {
                if self.full && name.contains("cib") {
                    return false;
                }
                self.put(name, content.as_bytes().into());
            }
            Persist::Link { from, to } => {
                if let Some((content, _)) = self.files.get(from).cloned() {
                    self.put(to, content);
                }
                if let Some(content) = self.durable.get(from).cloned() {
                    self.durable.insert(to.clone(), content);
                }
            }
            Persist::Sync(name) => {
                let lies = self.lies && name.contains("cib");
                if let (Some((content, _)), false) = (self.files.get(name), lies) {
                    self.durable.insert(name.clone(), content.clone());
                }
            }
            Persist::Rename { from, to } => {
                // Renaming is atomic. As on journalling file systems, the new name is durable together with the
                // synchronised content.
                if let Some((content, _)) = self.files.remove(from) {
                    self.put(to, content);
                }
                if let Some(content) = self.durable.remove(from) {
                    self.durable.insert(to.clone(), content);
                }
            }
            // Changes of names are durable at once.
            Persist::SyncDirectory => {}
            Persist::Remove(name) => {
                self.files.remove(name);
                self.durable.remove(name);
            }
        }
        true
    }

    /// How long a step takes.
    pub fn time_of(&self, step: &Persist) -> Duration {
        if matches!(step, Persist::Sync(_)) { self.slow } else { Duration::ZERO }
    }

    /// Whether every write succeeds at once.
    pub fn is_well(&self) -> bool {
        !self.full && self.slow == Duration::ZERO
    }

    /// The disk begins or ceases to fail.
    pub fn set(&mut self, fault: DiskFault) {
        self.full = fault == DiskFault::Full;
        self.slow = if let DiskFault::Slow(span) = fault { span } else { Duration::ZERO };
    }

    fn put(&mut self, name: &str, content: Arc<[u8]>) {
        self.files.insert(name.to_owned(), (content, self.moment));
    }

    /// Replaces a file at once and durably, whatever faults the disk has.
    pub(crate) fn install(&mut self, name: &str, content: &[u8]) {
        self.put(name, content.into());
        self.durable.insert(name.to_owned(), content.into());
    }

    /// A file as programs see it.
    pub fn read(&self, name: &str) -> Option<&[u8]> {
        self.files.get(name).map(|(content, _)| &**content)
    }

    /// Names of all files, each with the time of its last change.
    pub fn names(&self) -> impl Iterator<Item = (&str, u64)> {
        self.files.iter().map(|(name, (_, moment))| (name.as_str(), *moment))
    }

    /// Power is lost: each file that was not synchronised is old, new, or cut in the middle.
    pub fn crash(&mut self, rng: &mut impl Rng) {
        for (name, (content, _)) in &self.files {
            if self.durable.get(name).is_some_and(|old| Arc::ptr_eq(old, content) || old == content) {
                continue;
            }
            let left = match rng.random_range(0..3) {
                0 => content.clone(),
                1 => content[..rng.random_range(0..=content.len())].into(),
                _ => continue,
            };
            self.durable.insert(name.clone(), left);
        }
        self.files =
            self.durable.iter().map(|(name, content)| (name.clone(), (content.clone(), self.moment))).collect();
    }

    /// Exchanges the files for those of other cluster software. The sequence of the last ring is common to both.
    pub(crate) fn exchange(&mut self, other: &mut Disk) {
        fn but_ring<T>(ours: &mut BTreeMap<String, T>, theirs: &mut BTreeMap<String, T>) {
            std::mem::swap(ours, theirs);
            ours.extend(theirs.remove_entry("ringid"));
        }
        but_ring(&mut self.files, &mut other.files);
        but_ring(&mut self.durable, &mut other.durable);
    }

    /// Deletes everything.
    pub fn erase(&mut self) {
        self.files.clear();
        self.durable.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn what_was_synced_survives() {
        let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(3);
        let mut disk = Disk::default();
        let write = |c: &str| Persist::Write { name: "a.new".into(), content: c.into() };
        let rename = Persist::Rename { from: "a.new".into(), to: "a".into() };
        for step in [write("one"), Persist::Sync("a.new".into()), rename] {
            assert!(disk.apply(&step));
        }
        disk.apply(&write("two, never synced"));
        disk.crash(&mut rng);
        assert_eq!(disk.read("a"), Some(&b"one"[..]));
    }
}

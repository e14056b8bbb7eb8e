//! The files of a node as values under keys.
//!
//! Files that must change together share a value, so each write of a node replaces exactly one value. In format 1, a
//! value is the byte 1, the XXH3-128 of the rest (little endian), and a map from file names to texts in `postcard`.

use crate::{NodeError, Persist, Stored, storage};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use twox_hash::XxHash3_128;

const FORMAT: u8 = 1;
/// The key of the configuration.
const CIB: &str = "cib";
/// The key of all that is no CIB, such as the ring sequence, the inventory and the members.
pub(super) const RING: &str = "ring";

type Files = BTreeMap<String, String>;

/// Storage for an [`EmbeddedNode`](super::EmbeddedNode) in memory, for tests. Clones share their content.
///
/// To simulate a slow disk, call [`store`](Self::store) late. To lose a write in a crash, do not call it.
#[derive(Clone, Debug, Default)]
pub struct MemoryStorage(Arc<Mutex<BTreeMap<String, Bytes>>>);

impl MemoryStorage {
    /// Replaces the value of a key.
    pub fn store(&self, key: &str, value: Bytes) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(key.to_owned(), value);
    }

    /// All keys and values, for [`EmbeddedNode::new`](super::EmbeddedNode::new).
    pub fn load(&self) -> BTreeMap<String, Bytes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// The latest content of each key.
#[derive(Default)]
pub(super) struct Values(BTreeMap<&'static str, Files>);

impl Values {
    pub(super) fn load(&mut self, key: &str, value: &[u8]) -> Result<(), NodeError> {
        let known = [CIB, RING].into_iter().find(|known| *known == key);
        let known = known.ok_or_else(|| NodeError::UnknownKey(key.to_owned()))?;
        let files = decode(value).filter(|files| files.keys().all(|name| key_of(name) == known));
        self.0.insert(known, files.ok_or_else(|| NodeError::UnreadableValue(key.to_owned()))?);
        Ok(())
    }

    pub(super) fn stored(&self) -> Stored {
        let read = |name: &str| Some(self.0.get(key_of(name))?.get(name)?.clone().into_bytes());
        Stored::read(read, self.0.values().flat_map(Files::keys).map(|name| (name.as_str(), 0)))
    }

    pub(super) fn discarded(&self) -> impl Iterator<Item = (&str, &str)> {
        let files = self.0.get(CIB).into_iter().flatten().map(|(name, text)| (name.as_str(), text.as_str()));
        files.filter(|(name, _)| name.starts_with(cib_core::replica::DISCARDED_FILE))
    }

    /// Applies one write of the node, and returns the key and value to store for it.
    pub(super) fn apply(&mut self, steps: Vec<Persist>) -> (&'static str, Bytes) {
        let key = if steps.iter().all(storage::writes_document) { CIB } else { RING };
        let files = self.0.entry(key).or_default();
        for step in steps {
            match step {
                Persist::Write { name, content } => _ = files.insert(name, content),
                Persist::Remove(name) => _ = files.remove(&name),
                Persist::Rename { from, to } => {
                    if let Some(content) = files.remove(&from) {
                        files.insert(to, content);
                    }
                }
                // Links make backups, which a value that is replaced atomically does not need.
                Persist::Link { .. } | Persist::Sync(_) | Persist::SyncDirectory => {}
            }
        }
        (key, encode(files))
    }
}

fn key_of(file: &str) -> &'static str {
    if storage::holds_number(file) { RING } else { CIB }
}

fn encode(files: &Files) -> Bytes {
    let body = postcard::to_vec(files).expect("a map of strings can be serialised");
    [&[FORMAT][..], &XxHash3_128::oneshot(&body).to_le_bytes(), &body].concat().into()
}

fn decode(value: &[u8]) -> Option<Files> {
    let (checksum, body) = value.strip_prefix(&[FORMAT])?.split_first_chunk()?;
    if u128::from_le_bytes(*checksum) == XxHash3_128::oneshot(body) { postcard::from_bytes(body).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_survives_a_restart_and_the_write_of_another() {
        let (key, value) = Values::default().apply(storage::ring_steps(260).into());
        assert_eq!((key, value[0], &value[17..]), ("ring", 1, &b"\x01\x06ringid\x04260\n"[..]), "format 1");
        let (mut second, mut third) = (Values::default(), Values::default());
        second.load(key, &value).unwrap();
        let (key, value) = second.apply(storage::format_steps(2).into());
        third.load(key, &value).unwrap();
        assert_eq!((third.stored().ring_sequence(), third.stored().format()), (260, 2));
    }

    #[test]
    fn damaged_and_misplaced_values_are_refused() {
        let mut values = Values::default();
        let (key, value) = values.apply(storage::ring_steps(260).into());
        for at in 0..value.len() {
            let mut flipped = value.to_vec();
            flipped[at] ^= 1;
            assert_eq!(values.load(key, &flipped), Err(NodeError::UnreadableValue(key.into())));
            assert_eq!(values.load(key, &value[..at]), Err(NodeError::UnreadableValue(key.into())));
        }
        assert_eq!(values.load(CIB, &value), Err(NodeError::UnreadableValue(CIB.into())));
        assert_eq!(values.load("n1/ring", &value), Err(NodeError::UnknownKey("n1/ring".into())));
    }
}

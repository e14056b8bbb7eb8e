//! A replicated map with versions and watches.

use super::{Batch, Entry, Fleet, Outcome, Position, Refusal, Request, feed};
use bytes::{BufMut, Bytes, BytesMut};

/// A map that all members share. Values are bytes; each entry has the place in the order of all changes at which it was
/// written as its version.
#[derive(Clone, Debug)]
pub struct Map {
    fleet: Fleet,
    /// What its keys begin with among those of all maps.
    prefix: Bytes,
}

/// A change of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// Its key.
    pub key: Bytes,
    /// What is there now; `None` if it was deleted.
    pub entry: Option<Entry>,
    /// Where in the order of all changes.
    pub at: Position,
    /// The reader was 16 MiB of changes behind, so some were left out here. It still gets the latest value of every
    /// entry.
    pub lagged: bool,
}

/// Follows the changes of a map.
#[derive(Debug)]
pub struct Watch {
    changes: feed::Receiver<feed::Changes>,
    prefix: usize,
    /// The member stays in the fleet as long as somebody listens.
    _fleet: Fleet,
}

impl Watch {
    /// The next change; `None` when the member has left. A member that was given the whole state, because it came late
    /// or had been cut off, hears only of the latest value of each entry.
    pub async fn next(&mut self) -> Option<Change> {
        self.changes.next().await.map(|change| Change { key: change.key.slice(self.prefix..), ..change })
    }
}

impl Map {
    fn key(&self, key: impl AsRef<[u8]>) -> Bytes {
        let key = key.as_ref();
        let mut whole = BytesMut::with_capacity(self.prefix.len() + key.len());
        whole.put_slice(&self.prefix);
        whole.put_slice(key);
        whole.freeze()
    }

    /// Writes an entry, whatever was there.
    pub async fn put(&self, key: impl AsRef<[u8]>, value: impl Into<Bytes>) -> Outcome {
        self.write(Batch::new().put(self.key(key), value)).await
    }

    /// Writes an entry that is not there yet: refused with [`Refusal::Changed`] if it is.
    pub async fn insert(&self, key: impl AsRef<[u8]>, value: impl Into<Bytes>) -> Outcome {
        let key = self.key(key);
        self.write(Batch::new().if_absent(key.clone()).put(key, value)).await
    }

    /// Writes an entry that nobody has written since `version` was read: refused with [`Refusal::Changed`] otherwise.
    pub async fn replace(&self, key: impl AsRef<[u8]>, version: Position, value: impl Into<Bytes>) -> Outcome {
        let key = self.key(key);
        self.write(Batch::new().if_version(key.clone(), version).put(key, value)).await
    }

    /// Writes an entry that goes with this member: when it leaves, or the others give it up.
    pub async fn put_while_here(&self, key: impl AsRef<[u8]>, value: impl Into<Bytes>) -> Outcome {
        self.write(Batch::new().put(self.key(key), value).with_session()).await
    }

    /// Deletes an entry, if it is there.
    pub async fn delete(&self, key: impl AsRef<[u8]>) -> Outcome {
        self.write(Batch::new().delete(self.key(key))).await
    }

    async fn write(&self, batch: Batch) -> Outcome {
        match self.fleet.request(Request::write(batch)).await {
            // Its name within this map.
            Outcome::Refused(Refusal::Changed { key }) if key.starts_with(&self.prefix) => {
                Outcome::Refused(Refusal::Changed { key: key.slice(self.prefix.len()..) })
            }
            outcome => outcome,
        }
    }

    /// An entry as this member knows it, which may be older than what others have read: see [`Map::current`]. Like
    /// [`Replicated::read`](super::Replicated::read) it waits for the state, and finds nothing if that does not come.
    pub async fn get(&self, key: impl AsRef<[u8]>) -> Option<Entry> {
        let key = self.key(key);
        self.fleet.read(move |core| core.services.get(&key).cloned()).await.flatten()
    }

    /// All entries whose keys begin so, in the order of their keys, as this member knows them.
    pub async fn entries(&self, beginning: impl AsRef<[u8]>) -> Vec<(Bytes, Entry)> {
        let (from, cut) = (self.key(beginning), self.prefix.len());
        let entries = self.fleet.read(move |core| {
            core.services.entries(&from).map(|(key, entry)| (key.slice(cut..), entry.clone())).collect()
        });
        entries.await.unwrap_or_default()
    }

    /// Waits until this member knows every change that was done before the question: what is read then is current.
    ///
    /// # Errors
    /// More than half of the members cannot be reached.
    pub async fn current(&self) -> Result<&Map, Refusal> {
        self.fleet.current().await.map(|()| self)
    }

    /// Tells of all entries whose keys begin so: those that are there first, then each change. An empty beginning means
    /// all.
    pub async fn watch(&self, beginning: impl AsRef<[u8]>) -> Watch {
        let (tell, changes) = feed::channel();
        let prefix = self.key(beginning);
        // A member that has left tells nothing.
        let _ = self.fleet.ask(move |core| core.when_state_is_here(Box::new(|core| core.watch(prefix, tell)))).await;
        Watch { changes, prefix: self.prefix.len(), _fleet: self.fleet.clone() }
    }
}

impl Fleet {
    /// The map of this name, which is there for all members. Maps of different names have nothing in common.
    /// [`Map::typed`] gives its values a type.
    pub fn map(&self, name: impl AsRef<str>) -> Map {
        // No name contains the byte that ends it.
        let name = name.as_ref().replace('\0', "\u{1}");
        Map { fleet: self.clone(), prefix: format!("{name}\0").into() }
    }
}

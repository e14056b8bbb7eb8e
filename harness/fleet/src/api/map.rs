//! A replicated map with versions and watches.

use super::errors::position;
use crate::runtime::feed;
use crate::{Batch, Entry, Fleet, NotDone, Outcome, Position, ReadError, Refusal, Request, Services, trace};
use bytes::{BufMut, Bytes, BytesMut};
use tokio::sync::oneshot;

/// A replicated key-value map of bytes. An entry's version is the position of the write that produced it, which
/// the write returns.
#[derive(Clone, Debug)]
pub struct Map {
    pub(super) fleet: Fleet,
    /// The prefix of this map's keys in the shared key space.
    prefix: Bytes,
}

/// A change of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// The changed key.
    pub key: Bytes,
    /// The new entry, or `None` if it was deleted.
    pub entry: Option<Entry>,
    /// The change's position in the total order of changes.
    pub at: Position,
    /// Whether changes were skipped because the reader was 16 MiB behind. The latest value of every entry is still
    /// delivered.
    pub lagged: bool,
}

/// A stream of changes, from [`Map::watch`].
#[derive(Debug)]
#[must_use = "the watch ends when it is dropped"]
pub struct Watch {
    changes: feed::Receiver<feed::Changes>,
    prefix: usize,
    /// Keeps the member in the fleet.
    _fleet: Fleet,
}

impl Watch {
    /// Returns the next change, or `None` once the member has left.
    ///
    /// A member that catches up from a snapshot, after a late start or a partition, sees only the latest value of each
    /// entry.
    #[track_caller]
    #[expect(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> impl Future<Output = Option<Change>> {
        trace::read("next", async move {
            self.changes.next().await.map(|change| Change { key: change.key.slice(self.prefix..), ..change })
        })
    }
}

impl Map {
    pub(crate) fn key(&self, key: impl AsRef<[u8]>) -> Bytes {
        let key = key.as_ref();
        let mut whole = BytesMut::with_capacity(self.prefix.len() + key.len());
        whole.put_slice(&self.prefix);
        whole.put_slice(key);
        whole.freeze()
    }

    /// Writes an entry unconditionally.
    #[track_caller]
    pub fn put(
        &self,
        key: impl AsRef<[u8]>,
        value: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("put", async move { self.write(Batch::new().put(self.key(key), value)).await })
    }

    /// Creates an entry. Refused with [`Refusal::Changed`] if it exists.
    #[track_caller]
    pub fn insert(
        &self,
        key: impl AsRef<[u8]>,
        value: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("insert", async move {
            let key = self.key(key);
            self.write(Batch::new().if_absent(key.clone()).put(key, value)).await
        })
    }

    /// Compare and swap: writes the entry if it still has `version`. Otherwise refused with [`Refusal::Changed`].
    #[track_caller]
    pub fn replace(
        &self,
        key: impl AsRef<[u8]>,
        version: Position,
        value: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("replace", async move {
            let key = self.key(key);
            self.write(Batch::new().if_version(key.clone(), version).put(key, value)).await
        })
    }

    /// Writes an ephemeral entry, which is deleted when this member leaves or is declared failed.
    #[doc(alias = "ephemeral")]
    #[track_caller]
    pub fn put_while_here(
        &self,
        key: impl AsRef<[u8]>,
        value: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("put_while_here", async move {
            self.write(Batch::new().put(self.key(key), value).with_session()).await
        })
    }

    /// Deletes an entry if it exists.
    #[track_caller]
    pub fn delete(&self, key: impl AsRef<[u8]>) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("delete", async move { self.write(Batch::new().delete(self.key(key))).await })
    }

    async fn write(&self, batch: Batch) -> Result<Position, NotDone> {
        self.request(Request::write(batch)).await
    }

    pub(crate) async fn request(&self, write: Request) -> Result<Position, NotDone> {
        match self.fleet.request(write).await {
            // Report the key without the name of its map.
            Outcome::Refused(Refusal::Changed { key }) => {
                let prefix = key.iter().position(|byte| *byte == 0).map_or(0, |end| end + 1);
                Err(Refusal::Changed { key: key.slice(prefix..) }.into())
            }
            outcome => position(outcome),
        }
    }

    /// Reads a committed entry from the local replica, which may lack writes that other members have finished.
    /// [`Map::current`] makes it linearizable.
    ///
    /// `None` always means that there was no such entry. A member that has left reads its last replica.
    ///
    /// # Errors
    /// The member has no replica after [`Config::patience`](crate::Config::patience), or has left without one.
    #[track_caller]
    pub fn get(&self, key: impl AsRef<[u8]>) -> impl Future<Output = Result<Option<Entry>, ReadError>> {
        trace::read("get", async move { self.read(self.key(key), |services, key| services.get(key).cloned()).await })
    }

    /// Returns the entries of the local replica whose keys start with `prefix`, sorted by key.
    ///
    /// # Errors
    /// As for [`get`](Self::get).
    #[track_caller]
    pub fn entries(&self, prefix: impl AsRef<[u8]>) -> impl Future<Output = Result<Vec<(Bytes, Entry)>, ReadError>> {
        trace::read("entries", async move {
            let mut entries = Vec::new();
            for (key, entry) in self.read(self.key(prefix), Services::snapshot_entries).await? {
                entries.push((key.slice(self.prefix.len()..), entry));
                tokio::task::consume_budget().await;
            }
            Ok(entries)
        })
    }

    async fn read<T: Send + 'static>(
        &self,
        prefix: Bytes,
        read: impl FnOnce(&Services, &[u8]) -> T + Clone + Send + 'static,
    ) -> Result<T, ReadError> {
        let concerned = prefix.clone();
        let is_changing = move |services: &Services| services.has_uncommitted_writes(&concerned);
        self.fleet.read_data(is_changing, move |services| read(services, &prefix)).await
    }

    /// Waits until the local replica has every change committed before the call, so the next read is linearizable.
    ///
    /// # Errors
    /// No majority is reachable.
    #[track_caller]
    pub fn current(&self) -> impl Future<Output = Result<&Map, Refusal>> {
        trace::query("current", async move { self.fleet.current().await.map(|()| self) })
    }

    /// Watches the keys that start with `prefix`: first the existing entries, then each change. An empty prefix matches
    /// all keys.
    #[track_caller]
    pub fn watch(&self, prefix: impl AsRef<[u8]>) -> impl Future<Output = Watch> {
        trace::plain("watch", async move {
            let (sender, changes) = feed::channel();
            let prefix = self.key(prefix);
            let (begin, begun) = oneshot::channel();
            let has_state = self.fleet.call(move |core| {
                core.when_readable(Box::new(|core| {
                    core.watch(prefix, sender);
                    let _ = begin.send(());
                }));
                core.services.has_state()
            });
            // Without a state it is `next` that waits. If the member has left, the watch ends immediately.
            if has_state.await == Some(true) {
                let _ = begun.await;
            }
            Watch { changes, prefix: self.prefix.len(), _fleet: self.fleet.clone() }
        })
    }
}

impl Fleet {
    /// Returns the map called `name`. Each name is a separate key space, shared by all members. The empty name is
    /// reserved for the fleet's own entries. See also [`Map::typed`].
    pub fn map(&self, name: impl AsRef<str>) -> Map {
        // NUL terminates the name, so it must not occur inside it.
        let name = name.as_ref().replace('\0', "\u{1}");
        Map { fleet: self.clone(), prefix: format!("{name}\0").into() }
    }
}

//! A map whose values are of one type.

use crate::codec::{decode, encode};
use crate::{CodecError, Entry, Map, Position, ReadError, Refusal, RequestError, Watch, trace};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::marker::PhantomData;

/// A [`Map`] from strings to values of a serde type. Writes return the new version.
///
/// Reading an entry that does not decode returns [`ReadError::Codec`] and leaves it unchanged. Unknown fields are
/// skipped, so an older program that writes a value back drops them; `#[serde(deny_unknown_fields)]` prevents that.
#[derive(Debug)]
pub struct TypedMap<V> {
    pub(crate) map: Map,
    value: PhantomData<fn(V) -> V>,
}

impl<V> Clone for TypedMap<V> {
    fn clone(&self) -> Self {
        TypedMap { map: self.map.clone(), value: PhantomData }
    }
}

/// A value of a [`TypedMap`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Versioned<V> {
    /// The value.
    pub value: V,
    /// The value's version, for [`TypedMap::replace`].
    pub version: Position,
}

/// A key with its value.
type Decoded<V> = (String, Result<Versioned<V>, CodecError>);

fn versioned<V: DeserializeOwned>(entry: Entry) -> Result<Versioned<V>, CodecError> {
    Ok(Versioned { value: decode(&entry.value)?, version: entry.version })
}

/// A stream of changes, from [`TypedMap::watch`].
#[derive(Debug)]
#[must_use = "the watch ends when it is dropped"]
pub struct TypedWatch<V> {
    watch: Watch,
    value: PhantomData<fn() -> V>,
}

/// A [`Change`](crate::Change) of a [`TypedMap`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TypedChange<V> {
    /// The changed key.
    pub key: String,
    /// The new value; `None` if it was deleted.
    pub value: Result<Option<V>, CodecError>,
    /// The change's position in the total order of changes.
    pub at: Position,
    /// Whether changes were skipped because the reader was too far behind.
    pub lagged: bool,
}

impl<V: DeserializeOwned> TypedWatch<V> {
    /// Waits for the next change, like [`Watch::next`].
    #[track_caller]
    #[expect(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> impl Future<Output = Option<TypedChange<V>>> {
        trace::read("next", async move {
            let crate::Change { key, entry, at, lagged } = self.watch.next().await?;
            let value = entry.map(|entry| decode(&entry.value)).transpose();
            Some(TypedChange { key: String::from_utf8_lossy(&key).into(), value, at, lagged })
        })
    }
}

impl Map {
    /// This map with values of a serde type instead of bytes.
    pub fn typed<V: Serialize + DeserializeOwned>(self) -> TypedMap<V> {
        TypedMap { map: self, value: PhantomData }
    }
}

impl<V: Serialize + DeserializeOwned> TypedMap<V> {
    /// Writes an entry unconditionally.
    #[track_caller]
    pub fn put(&self, key: &str, value: &V) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("put", async move { Ok(self.map.put(key, encode(value)?).await?) })
    }

    /// Writes a new entry: [`Refusal::Changed`] if it exists.
    #[track_caller]
    pub fn insert(&self, key: &str, value: &V) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("insert", async move { Ok(self.map.insert(key, encode(value)?).await?) })
    }

    /// Compare and swap: [`Refusal::Changed`] unless the entry has this version.
    #[track_caller]
    pub fn replace(
        &self,
        key: &str,
        version: Position,
        value: &V,
    ) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("replace", async move { Ok(self.map.replace(key, version, encode(value)?).await?) })
    }

    /// Writes an entry that is deleted when this member leaves or dies.
    #[track_caller]
    pub fn put_while_here(&self, key: &str, value: &V) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("put_while_here", async move { Ok(self.map.put_while_here(key, encode(value)?).await?) })
    }

    /// Deletes an entry, if it exists.
    #[track_caller]
    pub fn delete(&self, key: &str) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("delete", async move { Ok(self.map.delete(key).await?) })
    }

    /// Reads the local replica, which may be stale, like [`Map::get`].
    #[track_caller]
    pub fn get(&self, key: &str) -> impl Future<Output = Result<Option<Versioned<V>>, ReadError>> {
        trace::read("get", async move { Ok(self.map.get(key).await?.map(versioned).transpose()?) })
    }

    /// Returns the entries of the local replica whose keys start with `prefix`, sorted by key, like [`Map::entries`].
    #[track_caller]
    pub fn entries(&self, prefix: &str) -> impl Future<Output = Result<Vec<Decoded<V>>, ReadError>> {
        trace::read("entries", async move {
            let entries = self.map.entries(prefix).await?.into_iter();
            Ok(entries.map(|(key, entry)| (String::from_utf8_lossy(&key).into(), versioned(entry))).collect())
        })
    }

    /// Waits until the local replica is up to date, like [`Map::current`].
    #[track_caller]
    pub fn current(&self) -> impl Future<Output = Result<&Self, Refusal>> {
        trace::query("current", async move { self.map.current().await.map(|_| self) })
    }

    /// Watches the keys that start with `prefix`: first the existing entries, then each change.
    #[track_caller]
    pub fn watch(&self, prefix: &str) -> impl Future<Output = TypedWatch<V>> {
        trace::plain("watch", async move { TypedWatch { watch: self.map.watch(prefix).await, value: PhantomData } })
    }
}

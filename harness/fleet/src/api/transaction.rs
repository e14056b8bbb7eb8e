//! Atomic, conditional writes to typed maps.

use crate::codec::encode;
use crate::{Batch, Bytes, CodecError, Position, Request, RequestError, Token, Turn, TypedMap, trace};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::time::Duration;

/// Writes that take effect together or not at all, from [`TypedMap::transaction`].
///
/// All conditions are checked before the first write.
///
/// ```no_run
/// # use harness_fleet::{Fleet, Position, RequestError, Turn};
/// # use std::time::Duration;
/// # async fn pay(fleet: Fleet, turn: Turn<'_>, version: Position) -> Result<(), RequestError> {
/// let (open, receipts) = (fleet.map("open").typed::<u32>(), fleet.map("receipts").typed::<String>());
/// open.transaction()
///     .fenced(&turn)
///     .if_version("4711", version)
///     .delete("4711")
///     .on(&receipts)
///     .put_for("4711", &"paid".into(), Duration::from_secs(3600))
///     .commit()
///     .await?;
/// # Ok(()) }
/// ```
#[derive(Debug)]
#[must_use = "nothing is written until `commit`"]
pub struct Transaction<V> {
    map: TypedMap<V>,
    /// Or the first value that could not be encoded.
    batch: Result<Batch, CodecError>,
    fence: Option<(String, Token)>,
}

impl<V: Serialize + DeserializeOwned> TypedMap<V> {
    /// Begins a transaction: for several writes, a conditional delete, a time to live or a fenced write.
    pub fn transaction(&self) -> Transaction<V> {
        Transaction { map: self.clone(), batch: Ok(Batch::new()), fence: None }
    }
}

impl<V: Serialize + DeserializeOwned> Transaction<V> {
    fn add(self, key: &str, step: impl FnOnce(Batch, Bytes) -> Result<Batch, CodecError>) -> Self {
        Self { batch: self.batch.and_then(|batch| step(batch, self.map.map.key(key))), ..self }
    }

    /// Requires that the entry has this version.
    pub fn if_version(self, key: &str, version: Position) -> Self {
        self.add(key, |batch, key| Ok(batch.if_version(key, version)))
    }

    /// Requires that there is no such entry.
    pub fn if_absent(self, key: &str) -> Self {
        self.add(key, |batch, key| Ok(batch.if_absent(key)))
    }

    /// Requires that a lease, lock or [shard](crate::Shard::lease) has not been released or lost when the transaction
    /// is applied. A transaction has one such condition: the last call counts.
    pub fn fenced(self, lease: &Turn<'_>) -> Self {
        Self { fence: Some((lease.lock_name().to_owned(), lease.token())), ..self }
    }

    /// Writes an entry.
    pub fn put(self, key: &str, value: &V) -> Self {
        self.add(key, |batch, key| Ok(batch.put(key, encode(value)?)))
    }

    /// Writes an entry that is deleted after its time to live, unless it is written again.
    #[doc(alias("ttl", "expire"))]
    pub fn put_for(self, key: &str, value: &V, time_to_live: Duration) -> Self {
        let written = self.put(key, value);
        Self { batch: written.batch.map(|batch| batch.for_time(time_to_live)), ..written }
    }

    /// Deletes an entry, if it exists.
    pub fn delete(self, key: &str) -> Self {
        self.add(key, |batch, key| Ok(batch.delete(key)))
    }

    /// Continues with the keys of another map of the same fleet.
    pub fn on<W>(self, map: &TypedMap<W>) -> Transaction<W> {
        Transaction { map: map.clone(), batch: self.batch, fence: self.fence }
    }

    /// Applies the transaction, and returns the version of the entries that it has written.
    ///
    /// # Errors
    /// [`Refusal::Changed`](crate::Refusal::Changed) names the key of a condition that does not hold, and
    /// [`Refusal::Superseded`](crate::Refusal::Superseded) a lease that is lost.
    #[track_caller]
    pub fn commit(self) -> impl Future<Output = Result<Position, RequestError>> {
        trace::write("commit", async move {
            let mut request = Request::write(self.batch?);
            if let Some((lock, token)) = self.fence {
                request = request.under(lock, token);
            }
            Ok(self.map.map.request(request).await?)
        })
    }
}

//! Size limits of the replicated state.

use crate::{Fleet, Limits, NotDone, Request, Services};

impl Fleet {
    /// Returns the current limits, or `None` if the member has left.
    ///
    /// A request that exceeds one fails with [`Refusal::Limit`](crate::Refusal::Limit), which reports size and limit.
    ///
    /// | Limit on | Default | Field |
    /// | --- | --- | --- |
    /// | one entry with its key and the name of its map; one message, event or command | 1 MiB | `value` |
    /// | entries of all maps; locks and elections; queues | 1,000,000 each | `entries` |
    /// | all maps together; all queues together | 1 GiB each | `bytes` |
    /// | messages in one queue; requests that wait for one lock or queue | 10,000 | `waiting` |
    /// | one request | 16 MiB | |
    /// | pending requests of one member | 65,536 | |
    ///
    /// Every member keeps all data in memory. For the request timeout, see
    /// [`Config::patience`](crate::Config::patience).
    pub async fn limits(&self) -> Option<Limits> {
        self.look(Services::limits).await
    }

    /// Sets the limits for all members. They are part of the replicated state. Existing data is kept.
    ///
    /// # Errors
    /// The change was refused, or its outcome is unknown.
    pub async fn set_limits(&self, limits: Limits) -> Result<(), NotDone> {
        self.request(Request::limits(limits)).await.done().map(drop)
    }
}

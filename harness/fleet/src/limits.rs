//! How much a fleet may hold.

use super::{Fleet, Limits, Outcome, Request, Services};

impl Fleet {
    /// The limits in force; `None` when the member has left. What goes beyond one is refused with
    /// [`Refusal::Limit`](super::Refusal::Limit), which names both numbers.
    ///
    /// | What | At most, unless set | Field |
    /// | --- | --- | --- |
    /// | one entry with its key and the name of its map; one message, event or command | 1 MiB | `value` |
    /// | entries of all maps; locks and turns; queues | 1,000,000 each | `entries` |
    /// | all maps together; all queues together | 1 GiB each | `bytes` |
    /// | messages in one queue; requests that wait for one lock or queue | 10,000 | `waiting` |
    /// | one request | 16 MiB | |
    /// | requests of one member that have no answer yet | 65,536 | |
    ///
    /// Every member keeps all of it in memory. For times, see [`Config::patience`](super::Config::patience).
    pub async fn limits(&self) -> Option<Limits> {
        self.look(Services::limits).await
    }

    /// Sets other limits, for all members and as long as the state lives. What is there stays.
    pub async fn set_limits(&self, limits: Limits) -> Outcome {
        self.request(Request::limits(limits)).await
    }
}

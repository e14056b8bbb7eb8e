//! News for all who listen.

use super::{Fleet, Outcome, Position, Request, feed};
use bytes::Bytes;

/// Something that was published, or that was missed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum News {
    /// An event.
    #[non_exhaustive]
    Event {
        /// Its topic.
        topic: String,
        /// What was published.
        payload: Bytes,
        /// The member that published it.
        from: String,
        /// Where in the order of all changes.
        at: Position,
    },
    /// This member was away, or 16 MiB of events were waiting for this reader: what was published between these two
    /// places is missing. What must not be missed belongs into a map or a queue.
    #[non_exhaustive]
    Gap {
        /// Last place before the gap.
        from: Position,
        /// First place behind it.
        to: Position,
    },
}

/// Hears events.
#[derive(Debug)]
pub struct Subscription {
    heard: feed::Receiver<feed::Events>,
    /// The member stays in the fleet as long as somebody listens.
    _fleet: Fleet,
}

impl Subscription {
    /// The next event, in the same order for all members; `None` when this one has left.
    pub async fn next(&mut self) -> Option<News> {
        self.heard.next().await
    }
}

impl Fleet {
    /// Tells all who subscribed to a beginning of this topic.
    pub async fn publish(&self, topic: impl Into<String>, payload: impl Into<Bytes>) -> Outcome {
        self.request(Request::publish(topic, payload)).await
    }

    /// Hears every event from here on whose topic begins so.
    pub async fn subscribe(&self, beginning: impl Into<String>) -> Subscription {
        let (tell, heard) = feed::channel();
        let topic = beginning.into();
        // A member that has left tells nothing.
        let _ = self.ask(move |core| core.subscribe(topic, tell)).await;
        Subscription { heard, _fleet: self.clone() }
    }
}

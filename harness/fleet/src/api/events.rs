//! Publish and subscribe.

use super::errors::position;
use crate::runtime::feed;
use crate::{Fleet, NotDone, Position, Request, trace};
use bytes::Bytes;

/// A published event, or a notice that events were missed.
#[doc(alias = "Event")]
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum News {
    /// An event.
    #[non_exhaustive]
    Event {
        /// The event's topic.
        topic: String,
        /// The event's payload.
        payload: Bytes,
        /// The member that published it.
        from: String,
        /// The event's position in the total order of changes.
        at: Position,
    },
    /// Events between two positions were missed, because this member was disconnected or the reader was 16 MiB behind.
    /// Use a map or a queue for data that must not be missed.
    #[non_exhaustive]
    Gap {
        /// The last position before the gap.
        from: Position,
        /// The first position after the gap.
        to: Position,
    },
}

/// A stream of events, from [`Fleet::subscribe`].
#[derive(Debug)]
#[must_use = "the subscription ends when it is dropped"]
pub struct Subscription {
    events: feed::Receiver<feed::Events>,
    /// Keeps the member in the fleet.
    _fleet: Fleet,
}

impl Subscription {
    /// Returns the next event, or `None` once this member has left. All members see the same order.
    #[track_caller]
    #[expect(clippy::should_implement_trait, reason = "it is asynchronous")]
    pub fn next(&mut self) -> impl Future<Output = Option<News>> {
        let result = |news: &Option<News>| if matches!(news, Some(News::Gap { .. })) { "gap" } else { "event" };
        trace::call("next", &["event", "gap"], result, async move { self.events.next().await })
    }
}

impl Fleet {
    /// Publishes an event to all subscribers of a prefix of `topic`.
    #[track_caller]
    pub fn publish(
        &self,
        topic: impl Into<String>,
        payload: impl Into<Bytes>,
    ) -> impl Future<Output = Result<Position, NotDone>> {
        trace::write("publish", async move { position(self.request(Request::publish(topic, payload)).await) })
    }

    /// Subscribes to future events whose topic starts with `prefix`.
    #[track_caller]
    pub fn subscribe(&self, prefix: impl Into<String>) -> impl Future<Output = Subscription> {
        trace::plain("subscribe", async move {
            let (sender, events) = feed::channel();
            let topic = prefix.into();
            // If the member has left, the subscription ends immediately.
            let _ = self.call(move |core| core.subscribe(topic, sender)).await;
            Subscription { events, _fleet: self.clone() }
        })
    }
}

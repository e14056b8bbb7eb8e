//! The messages that the ring has yet to take.

use crate::member::Signal;
use crate::ring::Guarantee;
use crate::services::message::{Message, OutgoingMessage, Route};
use bytes::Bytes;
use std::collections::VecDeque;

/// With fewer batches than this, a transfer may add more.
const SHORT: usize = 4;

/// Batches leave in the order in which their messages came.
#[derive(Default)]
pub(super) struct Outbox {
    /// The ring has refused it, so it goes before the others.
    refused: Option<(Bytes, Guarantee)>,
    batches: VecDeque<OutgoingMessage>,
}

impl Outbox {
    pub(super) fn push(&mut self, message: &Message, route: Route) {
        // Only the last batch may grow, or the message would overtake others.
        if !self.batches.back_mut().is_some_and(|last| last.add(message, route)) {
            self.batches.push_back(OutgoingMessage::new(message, route));
        }
    }

    pub(super) fn push_signal(&mut self, signal: Signal) {
        self.batches.push_back(OutgoingMessage::signal(signal));
    }

    pub(super) fn pop(&mut self) -> Option<(Bytes, Guarantee)> {
        self.refused.take().or_else(|| self.batches.pop_front().map(OutgoingMessage::close))
    }

    pub(super) fn put_back(&mut self, batch: (Bytes, Guarantee)) {
        debug_assert!(self.refused.is_none(), "a refused batch is lost");
        self.refused = Some(batch);
    }

    pub(super) fn is_short(&self) -> bool {
        self.batches.len() < SHORT
    }
}

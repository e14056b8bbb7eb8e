//! What members send each other.
//!
//! A payload is the format number (1) and a batch of messages, each with its length, tag and [encoded](super::codec)
//! fields. Members refuse unknown formats and report the sender. Fields are never added to a format: the next format is
//! used once all members support it.

use super::codec::{Malformed, Wire, wire};
use super::ledger::{Change, Command, LARGE};
use super::replica::{History, Record};
use super::request::Operation;
use super::{Limits, Position, Timing};
use crate::member::Signal;
use crate::ring::Guarantee;
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::collections::BTreeSet;

/// The format that is written, and the newest that is read.
const FORMAT: u8 = 1;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Message {
    /// What a member brings into a view.
    Hello { hello: Box<Hello> },
    /// A change that takes effect when it is delivered.
    Propose { change: Change },
    /// A part of the state for those who lack it; the last one carries the digest of all.
    Piece { serial: u64, number: u64, records: Vec<Record>, digest: Option<u128> },
    /// The sender has got the state.
    Ready { serial: u64 },
    /// Starts a view change, after a failed transfer or an administrator's decision.
    ViewChange,
    /// The sender has everything up to here on disk.
    Stored { era: u64, at: Position },
}

wire!(enum Message, "message" {
    0 = Hello { hello },
    1 = Propose { change },
    2 = Piece { serial, number, records, digest },
    3 = Ready { serial },
    4 = ViewChange,
    5 = Stored { era, at },
});

impl Message {
    /// Whether it is a command for a user's state.
    fn is_command(&self) -> bool {
        matches!(self, Self::Propose { change: Change::Command(Command { operation: Operation::Apply { .. }, .. }) })
    }
}

/// Messages are batched up to this many bytes, because the ring's cost is mostly per message.
const MAX_BATCH: usize = 16 * 1024;
/// The initial capacity of a batch.
const INITIAL_CAPACITY: usize = 1024;
/// Payloads up to this size are always copied.
const ALWAYS_COPIED: usize = 512;
/// Bytes of the length before each message.
const LENGTH: usize = 4;

/// How messages travel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Route {
    Ring(Guarantee),
    /// The fast path of this term. If not all members support it, the ring delivers them as safe messages.
    FastPath(u64),
}

/// Messages queued for the member.
pub(super) struct OutgoingMessage {
    bytes: Vec<u8>,
    /// `None` for a signal, which is never batched.
    route: Option<Route>,
}

impl OutgoingMessage {
    pub(super) fn new(message: &Message, route: Route) -> Self {
        let mut outgoing = Self { bytes: Vec::with_capacity(INITIAL_CAPACITY), route: Some(route) };
        if let Route::FastPath(term) = route {
            Signal::Led(term).put(&mut outgoing.bytes);
        }
        outgoing.bytes.push(FORMAT);
        outgoing.put(message);
        outgoing
    }

    pub(super) fn signal(signal: Signal) -> Self {
        Self { bytes: signal.encoded().into(), route: None }
    }

    fn put(&mut self, message: &Message) {
        let begin = self.bytes.len();
        0_u32.put(&mut self.bytes);
        message.put(&mut self.bytes);
        // Requests and pieces of a state are far smaller than what 32 bits hold.
        let len = u32::try_from(self.bytes.len() - begin - LENGTH).unwrap_or(u32::MAX);
        self.bytes[begin..begin + LENGTH].copy_from_slice(&len.to_le_bytes());
    }

    /// Adds a message to the batch; `false` if it has to be sent separately.
    pub(super) fn add(&mut self, message: &Message, route: Route) -> bool {
        let before = self.bytes.len();
        if Some(route) != self.route || before > MAX_BATCH {
            return false;
        }
        // A second message suggests that more will follow.
        self.bytes.reserve_exact(MAX_BATCH + 2 * INITIAL_CAPACITY - before);
        self.put(message);
        let fits = self.bytes.len() <= MAX_BATCH;
        if !fits {
            self.bytes.truncate(before);
        }
        fits
    }

    pub(super) fn close(self) -> (Bytes, Guarantee) {
        let guarantee = match self.route {
            Some(Route::Ring(guarantee)) => guarantee,
            Some(Route::FastPath(_)) => Guarantee::Safe,
            None => Guarantee::Agreed,
        };
        (self.bytes.into(), guarantee)
    }
}

/// The messages of a batch, each with its encoding, up to the first malformed one. They are copied, so that retained
/// changes do not pin a datagram. Small commands are not, since their states get a copy.
pub(super) struct Messages {
    rest: Bytes,
    copied: bool,
}

impl Messages {
    /// `kept`: the messages may be kept as they are.
    pub(super) fn read(bytes: &Bytes, kept: bool) -> Result<Self, Malformed> {
        match bytes.first() {
            None => Err(Malformed::Short { what: "a message" }),
            Some(&FORMAT) if kept || bytes.len() <= ALWAYS_COPIED => {
                Ok(Self { rest: Bytes::copy_from_slice(&bytes[1..]), copied: true })
            }
            Some(&FORMAT) => Ok(Self { rest: bytes.slice(1..), copied: false }),
            Some(&found) => Err(Malformed::Format { found, known: FORMAT }),
        }
    }

    fn take(&mut self) -> Result<(Message, Bytes), Malformed> {
        let mut layout = <Bytes as Wire>::take(&mut self.rest)?;
        if self.copied || layout.len() < LARGE {
            let message = Message::decoded(layout.clone())?;
            if self.copied || message.is_command() {
                return Ok((message, layout));
            }
        }
        let mut copy = Bytes::from([&layout[..], &self.rest[..]].concat());
        layout = copy.split_to(layout.len());
        *self = Self { rest: copy, copied: true };
        Ok((Message::decoded(layout.clone())?, layout))
    }
}

impl Iterator for Messages {
    type Item = Result<(Message, Bytes), Malformed>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let read = self.take();
        if read.is_err() {
            self.rest.clear();
        }
        Some(read)
    }
}

/// A member's input to a view change. No change is applied until all are delivered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Hello {
    /// The view it is about: one that was meant for another is ignored.
    pub(super) ring: RingId,
    pub(super) members: BTreeSet<NodeId>,
    /// Names this message among those of its sender.
    pub(super) serial: u64,
    pub(super) incarnation: u64,
    pub(super) timing: Timing,
    pub(super) limits: Limits,
    /// The voters by its copy of the state, or by its configuration if it has none.
    pub(super) voters: BTreeSet<NodeId>,
    /// The history of its replica; `None` if it has no state.
    pub(super) history: Option<History>,
    /// It has run since it last took part in a primary view.
    pub(super) continuous: bool,
    /// It is configured with `Recovery::Remember`.
    pub(super) remember: bool,
    /// An administrator says that those who are not here will not come back.
    pub(super) force_bootstrap: bool,
    /// Transfers to it that failed since the last good one: another member sends the next.
    pub(super) failures: u32,
}

wire!(struct Hello {
    ring, members, serial, incarnation, timing, limits, voters, history, continuous, remember, force_bootstrap, failures
});

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::ledger::Due;
    use std::time::Duration;

    const SAFE: Route = Route::Ring(Guarantee::Safe);

    fn samples() -> Vec<Message> {
        let hello = Hello {
            ring: RingId::new(NodeId(1), 9),
            members: [NodeId(1), NodeId(2)].into(),
            serial: 3,
            incarnation: 4,
            timing: Timing::new(Duration::from_secs(1)),
            limits: Limits::default(),
            voters: [NodeId(1)].into(),
            history: Some(History::default()),
            continuous: true,
            remember: false,
            force_bootstrap: false,
            failures: 0,
        };
        let due = Due::Timer { name: "t".to_owned(), version: Position::default() };
        let records = vec![Record::Part { part: Bytes::from("abc") }, Record::End];
        vec![
            Message::Hello { hello: Box::new(hello) },
            Message::Propose { change: Change::Due { due } },
            Message::Piece { serial: 1, number: 2, records, digest: Some(5) },
            Message::Ready { serial: 7 },
            Message::ViewChange,
            Message::Stored { era: 1, at: Position::default() },
        ]
    }

    fn read(bytes: Bytes) -> Result<Vec<Message>, Malformed> {
        Messages::read(&bytes, false)?.map(|read| Ok(read?.0)).collect()
    }

    #[test]
    fn messages_are_read_as_they_were_written() {
        for message in samples() {
            let (bytes, _) = OutgoingMessage::new(&message, SAFE).close();
            assert_eq!(read(bytes), Ok(vec![message]));
        }
        assert_eq!(read(Bytes::from_static(&[2, 4])), Err(Malformed::Format { found: 2, known: 1 }));
        assert_eq!(read(Bytes::new()), Err(Malformed::Short { what: "a message" }));
    }

    #[test]
    fn messages_travel_together_up_to_a_size_and_with_one_guarantee() {
        let mut outgoing = OutgoingMessage::new(&Message::ViewChange, SAFE);
        let all = samples();
        assert!(all.iter().all(|message| outgoing.add(message, SAFE)));
        assert!(!outgoing.add(&Message::ViewChange, Route::Ring(Guarantee::Agreed)));
        let large = Record::Part { part: vec![0; MAX_BATCH].into() };
        let large = Message::Piece { serial: 1, number: 1, records: vec![large], digest: None };
        assert!(!outgoing.add(&large, SAFE));
        assert!(!OutgoingMessage::new(&large, SAFE).add(&Message::ViewChange, SAFE));
        let (bytes, _) = outgoing.close();
        let layouts: Vec<_> = Messages::read(&bytes, false).unwrap().map(|read| read.unwrap().1).collect();
        let sent = std::iter::once(&Message::ViewChange).chain(&all).map(Wire::encoded);
        assert!(sent.eq(layouts.iter().map(|layout| layout.to_vec())));
        assert_eq!(read(bytes), Ok([vec![Message::ViewChange], all].concat()));
    }

    #[test]
    fn only_small_commands_are_read_from_the_datagram_itself() {
        let command = |len| {
            let operation =
                Operation::Apply { state: crate::services::label::Label::new("a"), command: vec![7; len].into() };
            let session = crate::services::Session { node: NodeId(1), opened: Position::default() };
            let command = Command { session, number: 1, settled: 1, guard: None, operation };
            Message::Propose { change: Change::Command(command) }
        };
        for (second, kept, shared) in [
            (command(9), false, [true; 3]),
            (command(9), true, [false; 3]),
            (command(LARGE), false, [true, false, false]),
            (Message::ViewChange, false, [true, false, false]),
        ] {
            let mut outgoing = OutgoingMessage::new(&command(ALWAYS_COPIED), SAFE);
            assert!(outgoing.add(&second, SAFE) && outgoing.add(&command(1), SAFE));
            let (bytes, _) = outgoing.close();
            let (read, layouts): (Vec<_>, Vec<_>) = Messages::read(&bytes, kept).unwrap().map(Result::unwrap).unzip();
            assert_eq!(read, [command(ALWAYS_COPIED), second, command(1)]);
            assert!(layouts.iter().map(|layout| bytes.as_ptr_range().contains(&layout.as_ptr())).eq(shared));
        }
    }

    /// Corrupted or truncated input is either decoded or refused.
    #[test]
    fn damaged_messages_are_refused_or_harmless() {
        for message in samples() {
            let (bytes, _) = OutgoingMessage::new(&message, SAFE).close();
            (2..bytes.len()).for_each(|len| assert!(read(bytes.slice(..len)).is_err()));
            for bit in 0..bytes.len() * 8 {
                let mut damaged = bytes.to_vec();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let _ = read(damaged.into());
            }
        }
    }
}

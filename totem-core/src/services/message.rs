//! What members send each other.
//!
//! What the ring carries is the format number (1), then one message or several that were sent together: each its
//! length, the number of its kind, and its fields as the codec of this room lays them out. Members refuse formats they
//! do not know, and tell their users who speaks them. Fields are never added to a format: a member that needs more
//! sends the next one, once all members say that they read it.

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
    /// The members are to agree anew: a transfer failed, or an administrator decided.
    Again,
    /// The sender has everything up to here on disk.
    Stored { era: u64, at: Position },
}

wire!(enum Message, "message" {
    0 = Hello { hello },
    1 = Propose { change },
    2 = Piece { serial, number, records, digest },
    3 = Ready { serial },
    4 = Again,
    5 = Stored { era, at },
});

impl Message {
    /// Whether it is a command for a user's state.
    fn is_command(&self) -> bool {
        matches!(self, Self::Propose { change: Change::Command(Command { operation: Operation::Apply { .. }, .. }) })
    }
}

/// Messages that travel as one, as long as they are no more bytes than this: what the ring does for a message costs
/// more than what it carries.
const TOGETHER: usize = 16 * 1024;
/// Room that a parcel begins with.
const BEGINNING: usize = 1024;
/// So few bytes are copied without a look whether they need it.
const FEW: usize = 512;
/// Bytes of the length before each message.
const LENGTH: usize = 4;

/// How messages travel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Way {
    Ring(Guarantee),
    /// The short way of this term. Where not all members know it, the ring delivers them as safe.
    Short(u64),
}

/// Messages on their way to the member.
pub(super) struct Parcel {
    bytes: Vec<u8>,
    /// `None` for a signal, which takes nothing along.
    way: Option<Way>,
}

impl Parcel {
    pub(super) fn new(message: &Message, way: Way) -> Self {
        let mut parcel = Self { bytes: Vec::with_capacity(BEGINNING), way: Some(way) };
        if let Way::Short(term) = way {
            Signal::Led(term).put(&mut parcel.bytes);
        }
        parcel.bytes.push(FORMAT);
        parcel.put(message);
        parcel
    }

    pub(super) fn signal(signal: Signal) -> Self {
        Self { bytes: signal.encoded().into(), way: None }
    }

    fn put(&mut self, message: &Message) {
        let begin = self.bytes.len();
        0_u32.put(&mut self.bytes);
        message.put(&mut self.bytes);
        // Requests and pieces of a state are far smaller than what 32 bits hold.
        let len = u32::try_from(self.bytes.len() - begin - LENGTH).unwrap_or(u32::MAX);
        self.bytes[begin..begin + LENGTH].copy_from_slice(&len.to_le_bytes());
    }

    /// Takes another message along; `false` if that has to travel by itself.
    pub(super) fn add(&mut self, message: &Message, way: Way) -> bool {
        let before = self.bytes.len();
        if Some(way) != self.way || before > TOGETHER {
            return false;
        }
        // Where one has followed, many do.
        self.bytes.reserve_exact(TOGETHER + 2 * BEGINNING - before);
        self.put(message);
        let fits = self.bytes.len() <= TOGETHER;
        if !fits {
            self.bytes.truncate(before);
        }
        fits
    }

    pub(super) fn close(self) -> (Bytes, Guarantee) {
        let guarantee = match self.way {
            Some(Way::Ring(guarantee)) => guarantee,
            Some(Way::Short(_)) => Guarantee::Safe,
            None => Guarantee::Agreed,
        };
        (self.bytes.into(), guarantee)
    }
}

/// The messages that came together, in order, each with its layout. Nothing follows one that cannot be read. They have
/// memory of their own, so that what is remembered keeps no datagram. Only small commands need none: their states get a
/// copy.
pub(super) struct Messages {
    rest: Bytes,
    copied: bool,
}

impl Messages {
    /// `kept`: the messages may be kept as they are.
    pub(super) fn read(bytes: &Bytes, kept: bool) -> Result<Self, Malformed> {
        match bytes.first() {
            None => Err(Malformed::Short { what: "a message" }),
            Some(&FORMAT) if kept || bytes.len() <= FEW => {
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

/// What a member knows when a view begins. The state stands still until all have said it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Hello {
    /// The view it is about: one that was meant for another is passed over.
    pub(super) ring: RingId,
    pub(super) members: BTreeSet<NodeId>,
    /// Names this message among those of its sender.
    pub(super) serial: u64,
    pub(super) run: u64,
    pub(super) timing: Timing,
    pub(super) limits: Limits,
    /// The voters by its copy of the state, or by its configuration if it has none.
    pub(super) voters: BTreeSet<NodeId>,
    /// Its copy; `None` if it remembers nothing.
    pub(super) history: Option<History>,
    /// It has run since it last took part in a primary view.
    pub(super) unbroken: bool,
    /// It rather waits than goes on without what others remember.
    pub(super) remember: bool,
    /// An administrator says that those who are not here will not come back.
    pub(super) found: bool,
    /// Transfers to it that failed since the last good one: another member sends the next.
    pub(super) failures: u32,
}

wire!(struct Hello { ring, members, serial, run, timing, limits, voters, history, unbroken, remember, found, failures });

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::ledger::Due;
    use std::time::Duration;

    const SAFE: Way = Way::Ring(Guarantee::Safe);

    fn samples() -> Vec<Message> {
        let hello = Hello {
            ring: RingId::new(NodeId(1), 9),
            members: [NodeId(1), NodeId(2)].into(),
            serial: 3,
            run: 4,
            timing: Timing::new(Duration::from_secs(1)),
            limits: Limits::default(),
            voters: [NodeId(1)].into(),
            history: Some(History::default()),
            unbroken: true,
            remember: false,
            found: false,
            failures: 0,
        };
        let due = Due::Timer { name: "t".to_owned(), version: Position::default() };
        let records = vec![Record::Part { part: Bytes::from("abc") }, Record::End];
        vec![
            Message::Hello { hello: Box::new(hello) },
            Message::Propose { change: Change::Due { due } },
            Message::Piece { serial: 1, number: 2, records, digest: Some(5) },
            Message::Ready { serial: 7 },
            Message::Again,
            Message::Stored { era: 1, at: Position::default() },
        ]
    }

    fn read(bytes: Bytes) -> Result<Vec<Message>, Malformed> {
        Messages::read(&bytes, false)?.map(|read| Ok(read?.0)).collect()
    }

    #[test]
    fn messages_are_read_as_they_were_written() {
        for message in samples() {
            let (bytes, _) = Parcel::new(&message, SAFE).close();
            assert_eq!(read(bytes), Ok(vec![message]));
        }
        assert_eq!(read(Bytes::from_static(&[2, 4])), Err(Malformed::Format { found: 2, known: 1 }));
        assert_eq!(read(Bytes::new()), Err(Malformed::Short { what: "a message" }));
    }

    #[test]
    fn messages_travel_together_up_to_a_size_and_with_one_guarantee() {
        let mut parcel = Parcel::new(&Message::Again, SAFE);
        let all = samples();
        assert!(all.iter().all(|message| parcel.add(message, SAFE)));
        assert!(!parcel.add(&Message::Again, Way::Ring(Guarantee::Agreed)));
        let large = Record::Part { part: vec![0; TOGETHER].into() };
        let large = Message::Piece { serial: 1, number: 1, records: vec![large], digest: None };
        assert!(!parcel.add(&large, SAFE));
        assert!(!Parcel::new(&large, SAFE).add(&Message::Again, SAFE));
        let (bytes, _) = parcel.close();
        let layouts: Vec<_> = Messages::read(&bytes, false).unwrap().map(|read| read.unwrap().1).collect();
        let sent = std::iter::once(&Message::Again).chain(&all).map(Wire::encoded);
        assert!(sent.eq(layouts.iter().map(|layout| layout.to_vec())));
        assert_eq!(read(bytes), Ok([vec![Message::Again], all].concat()));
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
            (Message::Again, false, [true, false, false]),
        ] {
            let mut parcel = Parcel::new(&command(FEW), SAFE);
            assert!(parcel.add(&second, SAFE) && parcel.add(&command(1), SAFE));
            let (bytes, _) = parcel.close();
            let (read, layouts): (Vec<_>, Vec<_>) = Messages::read(&bytes, kept).unwrap().map(Result::unwrap).unzip();
            assert_eq!(read, [command(FEW), second, command(1)]);
            assert!(layouts.iter().map(|layout| bytes.as_ptr_range().contains(&layout.as_ptr())).eq(shared));
        }
    }

    /// Whatever a bit or an end does to messages: they are read as some messages, or refused.
    #[test]
    fn damaged_messages_are_refused_or_harmless() {
        for message in samples() {
            let (bytes, _) = Parcel::new(&message, SAFE).close();
            (2..bytes.len()).for_each(|len| assert!(read(bytes.slice(..len)).is_err()));
            for bit in 0..bytes.len() * 8 {
                let mut damaged = bytes.to_vec();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let _ = read(damaged.into());
            }
        }
    }
}

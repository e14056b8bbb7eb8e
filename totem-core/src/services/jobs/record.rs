//! How jobs are stored in the map. [SV-22.4]

use crate::services::Position;
use crate::services::codec::{Malformed, Wire, take_format, wire};
use bytes::Bytes;

const FORMAT: u8 = 1;
const PREFIX: &[u8] = b"\0jobs\0";

/// Identifies a job within its queue, or an attempt. Later ones sort higher.
pub(super) type Id = [u8; 32];

/// The id of the job that a message becomes. Other jobs have a counter above 0.
pub(super) fn id_of_message(message: Position) -> Id {
    let mut id = Id::default();
    id.copy_from_slice([message.ring, message.number, 0, 0].map(u64::to_be_bytes).as_flattened());
    id
}

/// The message that a job was made from.
pub(super) fn message_of(id: &Id) -> Option<Position> {
    let [ring, number, counter, member] = std::array::from_fn(|n| u64::from_be_bytes(id.as_chunks().0[n]));
    (counter == 0 && member == 0).then_some(Position { ring, number })
}

/// The kinds of entries of a queue.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Table {
    Payload = b'p',
    /// The [`Record`] of a job that waits or runs.
    Live = b'l',
    /// The [`Record`] of a dead letter.
    Dead = b'd',
    /// Hides a job from workers: bound to a session during an attempt, with a lifetime during a retry delay.
    Lease = b'h',
    IdempotencyKey = b'k',
    /// A message has become a job, and may still be in its queue.
    Migrated = b'm',
    /// The end of a message that does not fit into one entry together with the key of its payload.
    PayloadEnd = b'e',
}

impl Table {
    pub(super) fn key(self, queue: &str, rest: &[u8]) -> Bytes {
        [PREFIX, &queue.to_owned().encoded(), &[self as u8], rest].concat().into()
    }
}

/// The queue and the job that a key belongs to.
pub(super) fn parse_key(key: &Bytes) -> Option<(String, Id)> {
    let mut rest = key.slice_ref(key.strip_prefix(PREFIX)?);
    let (queue, _table) = <(String, u8)>::take(&mut rest).ok()?;
    Some((queue, *rest.first_chunk()?))
}

/// Whether a key belongs to a job, and is not that of its payload.
pub(in crate::services) fn is_progress(key: &Bytes) -> bool {
    let table = key.strip_prefix(PREFIX).and_then(|rest| <(String, u8)>::take(&mut key.slice_ref(rest)).ok());
    table.is_some_and(|(_, table)| table != Table::Payload as u8)
}

#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    /// How many have begun.
    pub(super) attempts: u32,
    /// The last one has no result yet.
    pub(super) running: bool,
    /// Why the last attempt of a dead letter failed.
    pub(super) reason: String,
}

wire!(struct Record { attempts, running, reason });

impl Record {
    pub(super) fn new(attempts: u32, running: bool) -> Self {
        Self { attempts, running, reason: String::new() }
    }

    pub(super) fn write(self) -> Vec<u8> {
        (FORMAT, self).encoded()
    }

    pub(super) fn read(mut bytes: Bytes) -> Result<Self, Malformed> {
        take_format(&mut bytes, FORMAT)?;
        Self::decoded(bytes)
    }
}

//! The one file of an ensemble's member: its ring sequence, its state and the commit record. [SV-17.10]

use super::OpenError;
use crate::services::codec::{Wire, wire};
use crate::services::replica::link;
use crate::wire::NodeId;
use bytes::{Buf, Bytes};
use std::time::Duration;

/// Begins the file, and names its format.
const MAGIC: &[u8] = b"MTRENS01";
/// The bytes of a frame's offset, its length, and two checksums.
const HEADER: usize = 32;
/// The delay before a failed write is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A change of a member's file. Carrying it out twice does no harm.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileWrite {
    /// Cut the file to `at` bytes, append `bytes`, and sync it.
    Append {
        /// The length of the file after the last confirmed write.
        at: u64,
        /// What follows.
        bytes: Bytes,
    },
    /// Replace the file atomically: write and sync a new file, rename it, and sync the directory.
    Replace(Bytes),
}

impl FileWrite {
    /// Carries the write out on a file in memory.
    pub fn apply_to(&self, file: &mut Vec<u8>) {
        let (at, bytes) = match self {
            Self::Append { at, bytes } => (usize::try_from(*at).unwrap_or(usize::MAX), bytes),
            Self::Replace(bytes) => (0, bytes),
        };
        file.truncate(at);
        file.extend_from_slice(bytes);
    }
}

/// Names a write. That of another write, or of an earlier start, confirms nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ticket {
    incarnation: u64,
    number: u64,
}

/// What a frame has before its part of the state file.
struct Head {
    node: NodeId,
    ring_sequence: u64,
    /// Describes the state file up to the end of this frame, unless an earlier one does.
    commit: Option<Bytes>,
    /// Makes the checksums of each file unique.
    ticket: Ticket,
}

wire!(struct Ticket { incarnation, number });
wire!(struct Head { node, ring_sequence, commit, ticket });

/// What a file holds.
#[derive(Default, PartialEq, Debug)]
pub(super) struct Content {
    pub(super) ring_sequence: u64,
    pub(super) state: Bytes,
    pub(super) commit: Option<Bytes>,
}

fn checksum(salt: u64, bytes: &[u8]) -> u64 {
    link(salt.into(), bytes) as u64
}

/// The length and the checksum of the body, if a header of this file is at this offset.
fn header_at(file: &[u8], at: usize, salt: u64) -> Option<(usize, u64)> {
    let header = file.get(at..)?.first_chunk::<HEADER>()?;
    let mut fields = &header[..];
    let [offset, len, body, own] = [(); 4].map(|()| fields.get_u64_le());
    (offset == at as u64 && own == checksum(salt, &header[..HEADER - 8])).then_some((len.try_into().ok()?, body))
}

/// Reads a file, without a last frame that was not completed.
pub(super) fn read(file: &Bytes, me: NodeId) -> Result<Content, OpenError> {
    if file.is_empty() {
        return Ok(Content::default());
    }
    if !file.starts_with(MAGIC) {
        return Err(OpenError::UnknownFormat);
    }
    let (mut content, mut state, mut at, mut salt) = (Content::default(), Vec::new(), MAGIC.len(), 0);
    while let Some((len, sum)) = header_at(file, at, salt)
        && let Some(body) = file[at + HEADER..].get(..len).filter(|body| checksum(salt, body) == sum)
    {
        let mut body = file.slice_ref(body);
        let head = Head::take(&mut body).map_err(|_| OpenError::Damaged(at as u64))?;
        if head.node != me {
            return Err(OpenError::OtherMember(head.node));
        }
        content.ring_sequence = head.ring_sequence;
        content.commit = head.commit.map(|commit| Bytes::copy_from_slice(&commit)).or(content.commit);
        state.extend_from_slice(&body);
        (salt, at) = (if at == MAGIC.len() { sum } else { salt }, at + HEADER + len);
    }
    // The first frame is written atomically, and any other is followed by a header only once it is synced.
    if at == MAGIC.len() || (at + 1..file.len()).any(|later| header_at(file, later, salt).is_some()) {
        return Err(OpenError::Damaged(at as u64));
    }
    Ok(Content { state: state.into(), ..content })
}

/// The latest requests to store something that a write fulfils.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub(super) struct Confirmed {
    pub(super) ring_sequence: Option<u64>,
    /// The ticket of the services.
    pub(super) state: Option<u64>,
}

impl Confirmed {
    fn then(self, later: Self) -> Self {
        Self { ring_sequence: later.ring_sequence.or(self.ring_sequence), state: later.state.or(self.state) }
    }
}

/// The content of one frame.
#[derive(Default)]
struct Batch {
    replaces: bool,
    state: Vec<Bytes>,
    commit: Option<Bytes>,
    fulfils: Confirmed,
}

impl Batch {
    fn extend(&mut self, later: Self) {
        if later.replaces {
            self.state.clear();
        }
        self.replaces |= later.replaces;
        self.state.extend(later.state);
        self.commit = later.commit.or(self.commit.take());
        self.fulfils = self.fulfils.then(later.fulfils);
    }
}

/// A write that the caller has yet to confirm, with the length and the salt of the file after it.
struct Writing {
    batch: Batch,
    end: (u64, u64),
}

/// Turns what the ring and the services want stored into one write at a time.
pub(super) struct Store {
    node: NodeId,
    /// That of the last write.
    ticket: Ticket,
    ring_sequence: u64,
    /// The length and the salt of the file.
    end: (u64, u64),
    queued: Batch,
    writing: Option<Writing>,
    /// What the last frame has. It counts once another follows: damage to it would look like an unfinished write.
    last_frame: Confirmed,
    pub(super) retry_at: Option<Duration>,
}

impl Store {
    /// The first write replaces the file, whose end or name may not be durable after a crash of the process.
    pub(super) fn new(node: NodeId, incarnation: u64, content: Content) -> Self {
        let Content { ring_sequence, state, commit } = content;
        let queued = Batch { replaces: true, state: vec![state], commit, fulfils: Confirmed::default() };
        let (ticket, last_frame) = (Ticket { incarnation, number: 0 }, Confirmed::default());
        Self { node, ticket, ring_sequence, end: (0, 0), queued, writing: None, last_frame, retry_at: None }
    }

    pub(super) fn queue_ring_sequence(&mut self, sequence: u64) {
        self.ring_sequence = self.ring_sequence.max(sequence);
        self.queued.fulfils.ring_sequence = Some(sequence);
    }

    pub(super) fn queue_state(&mut self, ticket: u64, replaces: bool, bytes: Bytes, commit: Bytes) {
        let fulfils = Confirmed { ring_sequence: None, state: Some(ticket) };
        self.queued.extend(Batch { replaces, state: vec![bytes], commit: Some(commit), fulfils });
    }

    /// The next write, with everything that is queued.
    pub(super) fn poll_write(&mut self) -> Option<(Ticket, FileWrite)> {
        let is_idle = self.last_frame.then(self.queued.fulfils) == Confirmed::default();
        if is_idle || self.writing.is_some() || self.retry_at.is_some() {
            return None;
        }
        let batch = std::mem::take(&mut self.queued);
        self.ticket.number += 1;
        let (prefix, (at, salt)) = if batch.replaces { (MAGIC, (MAGIC.len() as u64, 0)) } else { (&[][..], self.end) };
        let mut bytes = [prefix, &[0; HEADER]].concat();
        Head { node: self.node, ring_sequence: self.ring_sequence, commit: batch.commit.clone(), ticket: self.ticket }
            .put(&mut bytes);
        batch.state.iter().for_each(|part| bytes.extend_from_slice(part));
        let (header, body) = bytes[prefix.len()..].split_at_mut(HEADER);
        let (len, sum) = (body.len() as u64, checksum(salt, body));
        let fields = [at, len, sum].map(u64::to_le_bytes).concat();
        header.copy_from_slice(&[&fields[..], &checksum(salt, &fields).to_le_bytes()].concat());

        let (bytes, replaces) = (Bytes::from(bytes), batch.replaces);
        self.writing = Some(Writing { batch, end: (at + HEADER as u64 + len, if replaces { sum } else { salt }) });
        Some((self.ticket, if replaces { FileWrite::Replace(bytes) } else { FileWrite::Append { at, bytes } }))
    }

    /// Takes the result of a write, and returns what is safely stored now.
    pub(super) fn handle_result(&mut self, now: Duration, ticket: Ticket, is_stored: bool) -> Confirmed {
        let Some(Writing { mut batch, end }) = self.writing.take_if(|_| ticket == self.ticket) else {
            return Confirmed::default();
        };
        if !is_stored {
            batch.extend(std::mem::take(&mut self.queued));
            (self.queued, self.retry_at) = (batch, Some(now + RETRY_INTERVAL));
            return Confirmed::default();
        }
        self.end = end;
        let followed = std::mem::replace(&mut self.last_frame, batch.fulfils);
        if batch.replaces { followed.then(std::mem::take(&mut self.last_frame)) } else { followed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(1);

    /// Carries out all writes. Returns the file after each, and the last ticket of the services that counts by then.
    fn drain(store: &mut Store, file: &mut Vec<u8>) -> Vec<(Vec<u8>, Option<u64>)> {
        let step = || {
            let (ticket, write) = store.poll_write()?;
            write.apply_to(file);
            Some((file.clone(), store.handle_result(Duration::ZERO, ticket, true).state))
        };
        std::iter::from_fn(step).collect()
    }

    /// A file with the state "abc", of which all is confirmed.
    fn written() -> (Store, Vec<u8>) {
        let (mut store, mut file) = (Store::new(NODE, 7, Content::default()), Vec::new());
        store.queue_ring_sequence(256);
        for (ticket, part) in (1..).zip(["a", "b", "c"]) {
            store.queue_state(ticket, ticket == 1, part.into(), part.into());
            assert_eq!(drain(&mut store, &mut file).pop().unwrap().1, Some(ticket));
        }
        (store, file)
    }

    fn content(state: &'static str) -> Content {
        Content { ring_sequence: 256, state: state.into(), commit: Some(state[state.len() - 1..].into()) }
    }

    #[test]
    fn a_flipped_bit_is_refused_or_loses_nothing() {
        let (_, file) = written();
        for bit in 0..file.len() * 8 {
            let mut flipped = file.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&flipped.into(), NODE).ok().is_none_or(|found| found == content("abc")), "bit {bit}");
        }
    }

    #[test]
    fn an_unfinished_append_is_left_out() {
        let (mut store, mut file) = written();
        let len = file.len();
        store.queue_state(4, false, "d".into(), "d".into());
        let (whole, confirmed) = drain(&mut store, &mut file).swap_remove(0);
        assert_eq!((read(&whole.clone().into(), NODE), confirmed), (Ok(content("abcd")), None));
        for (end, zeros) in (len..whole.len()).flat_map(|end| [(end, 0), (end, 4096)]) {
            assert_eq!(read(&[&whole[..end], &vec![0; zeros]].concat().into(), NODE), Ok(content("abc")), "{end}");
        }
    }

    #[test]
    fn blocks_of_an_earlier_file_at_the_end_are_ignored() {
        let (mut store, old) = written();
        let mut file = old.clone();
        store.queue_state(4, true, "x".into(), "x".into());
        drain(&mut store, &mut file);
        file.extend_from_slice(&old[file.len()..]);
        assert_eq!(read(&file.into(), NODE), Ok(content("x")));
    }

    #[test]
    fn a_failed_write_is_repeated_and_a_stale_ticket_confirms_nothing() {
        let (mut store, mut file) = written();
        store.queue_state(4, false, "d".into(), "d".into());
        let (failed, _) = store.poll_write().unwrap();
        file.extend_from_slice(b"half of it");
        store.handle_result(Duration::ZERO, failed, false);
        store.queue_state(5, false, "e".into(), "e".into());
        assert!(store.poll_write().is_none() && store.retry_at.take().is_some());

        let (ticket, write) = store.poll_write().unwrap();
        assert_eq!(store.handle_result(Duration::ZERO, failed, true), Confirmed::default());
        write.apply_to(&mut file);
        store.handle_result(Duration::ZERO, ticket, true);
        assert_eq!(drain(&mut store, &mut file).pop().unwrap().1, Some(5));
        assert_eq!(read(&file.into(), NODE), Ok(content("abcde")));
    }

    #[test]
    fn the_file_of_another_member_or_program_is_refused() {
        assert_eq!(read(&written().1.into(), NodeId(2)), Err(OpenError::OtherMember(NODE)));
        assert_eq!(read(&"{}".into(), NODE), Err(OpenError::UnknownFormat));
    }
}

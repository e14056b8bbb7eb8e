//! Messages in the rings of a connection, many at a time [CI-4.2, CI-4.3]. The server's positions are kept here, since
//! the client can write to the files.

use super::files::{Files, STEP, Word};
use bytes::Bytes;
use std::collections::VecDeque;
use std::io;
use totem_core::ipc::MAX_MESSAGE;

/// The mark of a message that has been written.
pub(super) const MARK: u32 = 0xa1a1_a1a1;
/// Bytes before those of a message: its size and the mark.
const PREFIX_LEN: usize = 8;
/// Messages are written together up to so many bytes.
const BATCH: usize = 64 * 1024;

fn broken(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// The ring that the client writes.
pub(super) struct Inbox {
    pub(super) files: Files,
    position: u32,
    /// Bytes that the last message took, as a guess for the next ones.
    usual: usize,
}

impl Inbox {
    pub(super) fn new(files: Files) -> Inbox {
        Inbox { files, position: 0, usual: 512 }
    }

    /// Takes the `count` messages that the client has announced, [`STEP`] at most.
    pub(super) fn take(&mut self, count: usize) -> io::Result<Vec<Bytes>> {
        let (mut copy, mut places, mut end) = (Vec::new(), Vec::with_capacity(count), 0);
        for left in (0..count).rev() {
            self.fetch(&mut copy, end + PREFIX_LEN, (left + 1) * self.usual)?;
            let word = |at: usize| u32::from_ne_bytes(copy[at..at + 4].try_into().expect("four bytes"));
            let size = word(end) as usize;
            if word(end + 4) != MARK || size > MAX_MESSAGE {
                return Err(broken("its ring buffer has no request at the expected position"));
            }
            places.push(end + PREFIX_LEN..end + PREFIX_LEN + size);
            self.usual = PREFIX_LEN + size.next_multiple_of(4);
            end += self.usual;
            self.fetch(&mut copy, end, left * self.usual)?;
        }
        self.files.add(Word::Semaphore, -(count as i32))?;
        self.position = self.files.advance(Word::Read, self.position, (end / 4) as u32)?;
        // A guess that was too large must not stay in memory with the messages.
        copy.truncate(end);
        copy.shrink_to_fit();
        let copy = Bytes::from(copy);
        Ok(places.into_iter().map(|place| copy.slice(place)).collect())
    }

    /// Makes sure that `copy` has the ring's next `need` bytes. If it has to read, it takes up to `more` in addition.
    fn fetch(&self, copy: &mut Vec<u8>, need: usize, more: usize) -> io::Result<()> {
        let (have, all) = (copy.len(), self.files.words as usize * 4);
        if need >= all {
            return Err(broken("it has announced more requests than its ring buffer holds"));
        }
        if need > have {
            copy.resize(all.min(need + more.min(BATCH)), 0);
            self.files.read(self.position + (have / 4) as u32, &mut copy[have..])?;
        }
        Ok(())
    }
}

/// Messages as they lie in a ring.
#[derive(Default)]
struct Batch {
    bytes: Vec<u8>,
    count: u32,
}

/// A ring that the client reads, with the messages that do not fit in yet.
pub(crate) struct Outbox {
    files: Files,
    position: u32,
    /// The client's position when it was last checked.
    read: u32,
    waiting: VecDeque<Batch>,
    backlog: usize,
}

impl Outbox {
    pub(super) fn new(files: Files) -> Outbox {
        Outbox { files, position: 0, read: 0, waiting: VecDeque::new(), backlog: 0 }
    }

    /// Bytes that wait for space in the ring.
    pub(super) fn backlog(&self) -> usize {
        self.backlog
    }

    /// Queues a message, which comes in two pieces.
    pub(crate) fn push(&mut self, [head, payload]: [&[u8]; 2]) {
        let length = head.len() + payload.len();
        let size = PREFIX_LEN + length.next_multiple_of(4);
        let open = self.waiting.pop_back();
        let fits = |batch: &Batch| batch.bytes.len() + size <= BATCH && batch.count < STEP;
        let mut batch = match open {
            Some(batch) if fits(&batch) => batch,
            full => {
                self.waiting.extend(full);
                Batch::default()
            }
        };
        let end = batch.bytes.len() + size;
        batch.bytes.reserve(size);
        for piece in [&(length as u32).to_ne_bytes(), &MARK.to_ne_bytes(), head, payload] {
            batch.bytes.extend_from_slice(piece);
        }
        batch.bytes.resize(end, 0);
        batch.count += 1;
        self.backlog += size;
        self.waiting.push_back(batch);
    }

    /// Writes as many messages as the ring has space for. Returns their number.
    pub(crate) fn flush(&mut self) -> io::Result<usize> {
        let mut written = 0;
        while let Some(words) = self.waiting.front().map(|batch| (batch.bytes.len() / 4) as u32)
            && self.has_space(words)?
            && let Some(Batch { bytes, count }) = self.waiting.pop_front()
        {
            self.backlog -= bytes.len();
            self.files.write(self.position, &bytes)?;
            self.position = self.files.advance(Word::Written, self.position, words)?;
            // The client looks at none of it before this.
            self.files.add(Word::Semaphore, count as i32)?;
            written += count as usize;
        }
        Ok(written)
    }

    /// Looks at the client's position. Returns whether it has taken something since the last check.
    pub(super) fn has_moved(&mut self) -> io::Result<bool> {
        match self.files.load(Word::Read)? {
            Some(read) if read >= self.files.words => Err(broken("its position is outside its ring buffer")),
            Some(read) => Ok(std::mem::replace(&mut self.read, read) != read),
            None => Ok(true),
        }
    }

    fn has_space(&mut self, words: u32) -> io::Result<bool> {
        let (all, position) = (self.files.words, self.position);
        // Equal positions mean that the ring is empty.
        let fits = |read: u32| words < (read + all - position - 1) % all;
        Ok(fits(self.read) || (self.has_moved()? && fits(self.read)))
    }
}

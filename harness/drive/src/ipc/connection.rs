//! One client: its stream, its three rings, and its flow control [CI-4, CI-6].

use super::files::{Files, HEADER, Owner, Word};
use super::rings::{Inbox, Outbox};
use bytes::Bytes;
use std::fs::Permissions;
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;
use totem_core::ipc::{Message, Peer, RECEIPT, Request, Service, welcome};

/// How the names of the connections' directories begin.
pub(super) const FOLDER: &str = "qb-metronome-";
/// With requests of this weight waiting, a client is told to keep its multicasts.
const WINDOW: usize = 8 * RECEIPT;
/// With this weight, its requests are left in its ring. None is ever dropped.
pub(super) const LIMIT: usize = 4 * WINDOW;
/// The most bytes that are read from a stream or written to it at once. Each stands for a message.
const SIGNALS: usize = 1024;
/// A client streams if it is so many requests [ahead](Connection::ahead).
const STREAM: u32 = 8;
/// How long to batch a streaming client's requests, per request that it is ahead. One that waits for its messages to
/// come back would have waited about as long.
const GATHER: Duration = Duration::from_micros(16);
/// Limits batching to a millisecond. A token that [waits for them](super::token_hold) is held for
/// longer.
const AHEAD: u32 = 64;

/// The three rings of a client.
pub(crate) struct Rings {
    /// The files lose their names when the client is known to have opened them, so that a crash leaves nothing behind.
    directory: Option<TempDir>,
    requests: Inbox,
    pub(crate) responses: Outbox,
    pub(crate) events: Outbox,
}

impl Rings {
    /// Makes them in a new directory in `memory`, in which the client can change nothing. Returns the answer that names
    /// them, too.
    pub(crate) fn create(memory: &Path, service: &str, owner: Owner) -> io::Result<(Rings, Vec<u8>)> {
        let closed = Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix(FOLDER).permissions(closed).tempdir_in(memory)?;
        let stems = ["request", "response", "event"].map(|ring| directory.path().join(format!("qb-{ring}-{service}")));
        let requests = Inbox::new(Files::create(&stems[0], HEADER + 4, owner)?);
        let responses = Outbox::new(Files::create(&stems[1], HEADER, owner)?);
        let events = Outbox::new(Files::create(&stems[2], HEADER, owner)?);
        std::fs::set_permissions(directory.path(), Permissions::from_mode(0o711))?;
        let answer = welcome(Ok(stems.each_ref().map(|stem| stem.as_os_str().as_bytes())));
        Ok((Rings { directory: Some(directory), requests, responses, events }, answer))
    }

    /// Takes the `count` requests that the client has announced.
    pub(crate) fn take(&mut self, count: usize) -> io::Result<Vec<Bytes>> {
        self.directory = None;
        self.requests.take(count)
    }

    /// Bytes that wait for space.
    pub(crate) fn backlog(&self) -> usize {
        self.responses.backlog() + self.events.backlog()
    }
}

pub(super) struct Connection {
    pub(super) peer: Peer,
    pub(super) stream: UnixStream,
    rings: Rings,
    /// The weight of its requests for which there is no receipt.
    unserved: usize,
    /// Whether its multicasts are refused at present.
    held: bool,
    /// Events in its ring for which its stream has no byte yet.
    unannounced: usize,
    /// Whether it has closed its stream. Its last requests may still be unread.
    closed: bool,
    /// Its requests since its last response, halved whenever it has taken events between two of them.
    ahead: u32,
    /// Whether its requests are left to [gather](Self::gathering).
    pub(super) gathers: bool,
}

impl Connection {
    pub(super) fn new(peer: Peer, stream: UnixStream, rings: Rings) -> Connection {
        Connection {
            peer,
            stream,
            rings,
            unserved: 0,
            held: false,
            unannounced: 0,
            closed: false,
            ahead: 0,
            gathers: false,
        }
    }

    /// Whether more of its requests may be read.
    pub(super) fn reads(&self) -> bool {
        self.unserved < LIMIT && !self.gathers
    }

    /// How long to leave its next requests in its ring, if it streams. Otherwise each one would wake this thread and
    /// those of all members, which go before the client, and it would never get further than one message.
    pub(super) fn gathering(&self) -> Option<Duration> {
        (self.ahead >= STREAM).then(|| GATHER * self.ahead)
    }

    /// Whether it waits for space in its stream.
    pub(super) fn writes(&self) -> bool {
        self.unannounced > 0
    }

    /// Bytes that wait for space in its rings.
    pub(super) fn backlog(&self) -> usize {
        self.rings.backlog()
    }

    /// Its next requests; `None` at the end of the connection.
    ///
    /// # Errors
    /// If it has sent what no library sends, or has damaged its files.
    pub(super) fn receive(&mut self) -> io::Result<Option<Vec<Request>>> {
        let count = match self.stream.read(&mut [0; SIGNALS]) {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                return Ok(Some(Vec::new()));
            }
            Ok(0) | Err(_) => return Ok(None),
            Ok(count) => count,
        };
        let decode = |bytes| Request::decode(self.peer.service, bytes).map_err(io::Error::other);
        let requests = self.rings.take(count)?.iter().map(decode).collect::<io::Result<Vec<_>>>()?;
        self.unserved += requests.iter().map(Request::weight).sum::<usize>();
        if self.peer.service == Service::Cpg {
            let before = if self.rings.events.has_moved()? { self.ahead / 2 } else { self.ahead };
            self.ahead = AHEAD.min(before + count as u32);
        }
        Ok(Some(requests))
    }

    pub(super) fn take_receipt(&mut self, weight: usize) {
        self.unserved = self.unserved.saturating_sub(weight);
    }

    pub(super) fn respond(&mut self, response: &Message) {
        self.ahead = 0;
        self.rings.responses.push(response.pieces());
    }

    pub(super) fn tell(&mut self, event: &Message) {
        if !self.closed {
            self.rings.events.push(event.pieces());
        }
    }

    /// Passes on what waits, as far as the client has freed space, and tells it whether it may multicast. Returns
    /// whether a message has gone.
    ///
    /// # Errors
    /// If it has damaged its files.
    pub(super) fn flush(&mut self, ring_changes: bool) -> io::Result<bool> {
        let hold = self.peer.service == Service::Cpg && (ring_changes || self.unserved >= WINDOW);
        if std::mem::replace(&mut self.held, hold) != hold {
            self.rings.requests.files.set(Word::Flow, if hold { 2 } else { 0 })?;
        }
        // A client that has its response expects the events that its request has caused.
        let events = self.rings.events.flush()?;
        self.unannounced += events;
        while self.writes() {
            match self.stream.write(&[0; SIGNALS][..self.unannounced.min(SIGNALS)]) {
                Ok(count) => self.unannounced -= count,
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => break,
                Err(_) => (self.closed, self.unannounced) = (true, 0),
            }
        }
        Ok(events + self.rings.responses.flush()? > 0)
    }
}

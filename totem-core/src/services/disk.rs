//! The copy on disk, and what the voters have there: only that survives when all end at once. [SV-10.6]
//!
//! One file holds a copy and the changes since. When these have become many, a new copy takes the file's place; it is laid out a little with each
//! visit of the token, so that a large state does not keep the token waiting.

use super::message::Message;
use super::replica::{Record, Records};
use super::{Output, Position, Services, Write};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Bytes of a new copy that are laid out at once.
const AT_ONCE: usize = 1024 * 1024;
/// A new copy is laid out this many times as fast as changes come, at least.
const AHEAD: usize = 4;

/// What was written, and what is known to be.
#[derive(Default)]
pub(super) struct Disk {
    ticket: u64,
    /// Writes under way: ticket, and the place up to which the copy is on disk then.
    tickets: VecDeque<(u64, Position)>,
    /// Bytes of changes behind the copy in the file; 0 if the file is none of this copy.
    log: usize,
    saving: Option<Saving>,
    stored: Position,
    /// What the others were told, and whether that is still under way.
    announced: Position,
    announcing: bool,
    /// What others have told in this era.
    voters: BTreeMap<NodeId, Position>,
}

/// A copy that is being laid out.
struct Saving {
    records: Records,
    file: Vec<u8>,
    /// Changes since it was begun.
    since: Vec<u8>,
}

impl Services {
    /// A change that was just applied.
    pub(super) fn persist(&mut self, change: &Bytes) {
        if !self.config.durable || self.provisional {
            return;
        }
        let mut bytes = Vec::new();
        Record::Change { bytes: change.clone() }.framed(&mut bytes);
        if let Some(saving) = &mut self.disk.saving {
            saving.since.extend_from_slice(&bytes);
        }
        if self.disk.log > 0 {
            self.disk.log += bytes.len();
            self.write(Write::Append(bytes.into()));
        }
        if self.disk.saving.is_none() && (self.disk.log == 0 || self.disk.log > self.config.log) {
            self.save();
        }
        // The token may rest while changes come the short way.
        if self.disk.saving.as_ref().is_some_and(|saving| saving.since.len() * AHEAD > saving.file.len()) {
            self.save_more();
        }
    }

    /// The file is that of another copy.
    pub(super) fn persist_anew(&mut self) {
        self.disk.log = 0;
        if self.config.durable && !self.provisional {
            self.save();
        }
    }

    fn save(&mut self) {
        self.disk.saving = Some(Saving { records: self.replica.records(), file: Vec::new(), since: Vec::new() });
        self.save_more();
    }

    /// Lays out more of the new copy; the last part brings it to the disk.
    pub(super) fn save_more(&mut self) {
        let Some(saving) = &mut self.disk.saving else { return };
        let enough = saving.file.len() + AT_ONCE;
        while saving.file.len() < enough {
            let Some(record) = saving.records.next() else {
                let (mut file, since) = (std::mem::take(&mut saving.file), std::mem::take(&mut saving.since));
                file.extend_from_slice(&since);
                self.disk.saving = None;
                self.disk.log = since.len().max(1);
                return self.write(Write::Replace(file.into()));
            };
            record.framed(&mut saving.file);
        }
    }

    fn write(&mut self, write: Write) {
        self.disk.ticket += 1;
        self.disk.tickets.push_back((self.disk.ticket, self.replica.history.at));
        self.outputs.push_back(Output::Persist { ticket: self.disk.ticket, write });
    }

    /// What [`Output::Persist`] asked for with this ticket, and everything before it, is on disk.
    pub fn handle_stored(&mut self, now: Duration, ticket: u64) {
        self.enter(now);
        while let Some((_, at)) = self.disk.tickets.front().copied().filter(|(other, _)| *other <= ticket) {
            self.disk.tickets.pop_front();
            self.disk.stored = at;
        }
        self.announce_stored();
    }

    /// Tells the others how far this member's disk is, one message at a time.
    pub(super) fn announce_stored(&mut self) {
        let Disk { stored, announced, announcing, .. } = &mut self.disk;
        let opened = self.replica.ledger.ring.seq == stored.ring;
        if !self.config.durable || !opened || *stored <= *announced || *announcing {
            return;
        }
        let at = *stored;
        if self.is_open() {
            (self.disk.announced, self.disk.announcing) = (at, true);
            self.send(&Message::Stored { era: self.replica.ledger.era, at }, Guarantee::Agreed);
        }
    }

    pub(super) fn on_stored(&mut self, from: NodeId, era: u64, at: Position) {
        if era != self.replica.ledger.era || !self.is_open() {
            return;
        }
        self.disk.voters.insert(from, at);
        self.answer();
        if from == self.me {
            self.disk.announcing = false;
            self.announce_stored();
        }
    }

    /// What was told in the last view does not count in the next.
    pub(super) fn forget_stores(&mut self) {
        self.disk.voters.clear();
        (self.disk.announcing, self.disk.announced) = (false, Position::default());
    }

    /// Whether what stands here survives: more than half of the voters have it, on disk if that is asked for. What a view does that keeps nothing need not.
    pub(super) fn is_safe(&self, at: Position) -> bool {
        let having = self.disk.voters.iter().filter(|(_, stored)| **stored >= at).map(|(node, _)| node);
        !self.config.durable || self.provisional || self.replica.ledger.is_majority(having)
    }
}

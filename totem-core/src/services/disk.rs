//! The copy on disk, and what the voters have there: only that survives when all end at once. [SV-10.6]
//!
//! One file holds a copy and the changes since. When these have become many, a new copy takes the file's place; it is laid out a little with each
//! visit of the token, so that a large state does not keep the token waiting.

use super::ledger::{Change, Laid};
use super::message::{Message, Parcel};
use super::replica::{FRAME, Record, Records};
use super::{Output, Position, Services, Write};
use crate::member::Signal;
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::collections::VecDeque;
use std::time::Duration;

use sorted_runs::SortedMap;

/// Bytes of a new copy that are laid out at once.
const AT_ONCE: usize = 1024 * 1024;
/// A new copy is laid out this many times as fast as changes come, at least.
const AHEAD: usize = 4;
/// The first reminder comes after this part of a lease, and each further one twice as late, up to a whole lease.
const SOON: u32 = 32;
/// The shortest time between two reminders.
const LEAST: Duration = Duration::from_millis(1);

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
    voters: SortedMap<NodeId, Position>,
    direct: Option<Direct>,
}

/// In an open term, only the sender of a command hears of the disks that have it. [SV-18.6]
#[derive(Default)]
struct Direct {
    /// How far this member's disk was when it last said so.
    reported: Position,
    /// The members with commands behind that, each with its last one.
    waiting: SortedMap<NodeId, Position>,
    reminder: Option<Reminder>,
}

/// An answer of this member waits for the disks.
struct Reminder {
    place: Position,
    /// When to ask the others, and how long that is after the last time.
    due: Duration,
    after: Duration,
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
    pub(super) fn persist(&mut self, Laid { change, bytes: layout }: &Laid) {
        if !self.config.durable || self.provisional {
            return;
        }
        if let (Some(direct), Change::Command(command)) = (&mut self.disk.direct, change) {
            direct.waiting.insert(command.session.node, self.replica.history.at);
        }
        // with the record's kind and length
        let mut bytes = Vec::with_capacity(FRAME + 5 + layout.len());
        Record::Change { bytes: layout.clone() }.framed(&mut bytes);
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
        self.tell_stored();
    }

    /// How far this member's disk is, if that means something to the others.
    fn stored(&self) -> Option<Position> {
        let opened = self.replica.ledger.ring.seq == self.disk.stored.ring;
        (self.config.durable && opened && self.is_open()).then_some(self.disk.stored)
    }

    /// Says how far this member's disk is: in an open term to those whose answers wait for it, and otherwise to all. [SV-18.6]
    pub(super) fn tell_stored(&mut self) {
        let stored = self.stored();
        let (Some(term), Some(direct)) = (self.term, &mut self.disk.direct) else { return self.announce_stored() };
        let Some(at) = stored.filter(|at| *at > direct.reported) else { return };
        direct.reported = at;
        direct.waiting.retain(|&to, last| {
            if to != self.me {
                self.sends.push_back(Parcel::signal(Signal::Stored { term, to, number: at.number }));
            }
            *last > at
        });
        self.note_stored(self.me, at);
        self.pour();
    }

    /// A message has come the short way, so all members know it. Each of them may still wait for an earlier change.
    pub(super) fn tell_stores_directly(&mut self) {
        if self.config.durable && self.disk.direct.is_none() {
            let members = self.agreement.iter().flat_map(|agreement| &agreement.members);
            let waiting = members.map(|member| (member.node, self.replica.history.at)).collect();
            self.disk.direct = Some(Direct { waiting, ..Direct::default() });
            self.tell_stored();
            self.answer();
        }
    }

    /// Tells all how far this member's disk is, in the order, one message at a time.
    pub(super) fn announce_stored(&mut self) {
        if let Some(at) = self.stored().filter(|at| *at > self.disk.announced && !self.disk.announcing) {
            (self.disk.announced, self.disk.announcing) = (at, true);
            self.send(&Message::Stored { era: self.replica.ledger.era, at }, Guarantee::Agreed);
        }
    }

    pub(super) fn on_stored(&mut self, from: NodeId, era: u64, at: Position) {
        if era != self.replica.ledger.era || !self.is_open() {
            return;
        }
        self.note_stored(from, at);
        if from == self.me {
            self.disk.announcing = false;
            self.tell_stored();
        }
    }

    fn note_stored(&mut self, node: NodeId, at: Position) {
        let known = self.disk.voters.entry(node).or_default();
        *known = at.max(*known);
        self.answer();
    }

    /// The next answer waits for the disks to reach this place, or none does.
    pub(super) fn await_stores(&mut self, place: Option<Position>) {
        let Some(Direct { reminder, .. }) = &mut self.disk.direct else { return };
        if reminder.as_ref().map(|reminder| reminder.place) != place {
            let after = self.config.timing.length / SOON;
            *reminder = place.map(|place| Reminder { place, due: self.now.saturating_add(after), after });
        }
    }

    /// When to [remind](Self::remind) the others.
    pub(super) fn next_reminder(&self) -> Option<Duration> {
        Some(self.disk.direct.as_ref()?.reminder.as_ref()?.due)
    }

    /// Asks for what the others may have said in vain.
    pub(super) fn remind(&mut self) {
        let reminder = self.disk.direct.as_mut().and_then(|direct| direct.reminder.as_mut());
        if let (Some(term), Some(reminder)) = (self.term, reminder.filter(|reminder| reminder.due <= self.now)) {
            reminder.after = reminder.after.saturating_mul(2).min(self.config.timing.length).max(LEAST);
            reminder.due = self.now.saturating_add(reminder.after);
            self.sends.push_back(Parcel::signal(Signal::Remind(term)));
        }
    }

    /// What was told in the last view does not count in the next.
    pub(super) fn forget_stores(&mut self) {
        self.disk.voters.clear();
        (self.disk.announcing, self.disk.announced, self.disk.direct) = (false, Position::default(), None);
    }

    /// Whether what stands here survives: more than half of the voters have it, on disk if that is asked for. What a view does that keeps nothing need not.
    pub(super) fn is_safe(&self, at: Position) -> bool {
        let voters = &self.replica.ledger.voters;
        let having = self.disk.voters.iter().filter(|(node, stored)| **stored >= at && voters.contains(node));
        !self.config.durable || self.provisional || having.count() * 2 > voters.len()
    }
}

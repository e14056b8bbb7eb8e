//! One member's replica of the state, with the history that ranks it against others.

use super::codec::{Malformed, Wire, wire};
use super::copies::{Buffered, BufferedCommand, States};
use super::ledger::{Change, Effect, EncodedChange, Ledger, Map};
use super::recent::Recent;
use super::{Entry, Position, Snapshot};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use twox_hash::XxHash3_128;

/// Bytes of a state that stand in one record.
const PART: usize = 32 * 1024;
/// Bytes before a stored record.
pub(super) const FRAME: usize = 12;
/// Bytes before a stored change: also the kind of its record, and its length.
pub(super) const CHANGE_OVERHEAD: usize = FRAME + 5;

/// Identifies the changes that a replica has applied; equal histories mean equal replicas. The greater one wins a
/// merge: any two primary views share a member, which carries every acknowledged change into the later one. [SV-10.3]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct History {
    /// Last change, with the last primary ring that began with this copy.
    pub(super) at: Position,
    /// Digest of all changes in their order.
    pub(super) chain: u128,
}

wire!(struct History { at, chain });

impl History {
    /// Matches no replica, not even the empty one.
    pub(super) const UNKNOWN: Self = Self { at: Position { ring: 0, number: 0 }, chain: 1 };

    /// The history of a provisional replica. It ranks below all others, because no ring has the number 0.
    pub(super) fn provisional(self) -> Self {
        Self { at: Position { ring: 0, ..self.at }, ..self }
    }

    pub(super) fn is_provisional(self) -> bool {
        self.at.ring == 0
    }

    /// The history with one change more, which is encoded in these bytes.
    pub(super) fn after(self, change: &Change, bytes: &[u8]) -> Self {
        let ring = if let Change::Activate { ring, .. } = change { ring.seq } else { self.at.ring };
        Self { at: Position { ring, number: self.at.number + 1 }, chain: link(self.chain, bytes) }
    }
}

/// Extends a hash chain: XXH3, seeded with half of the previous digest. It detects accidental differences only; members
/// trust each other.
pub(super) fn link(chain: u128, bytes: &[u8]) -> u128 {
    XxHash3_128::oneshot_with_seed(chain as u64, bytes)
}

/// The whole replicated state at one member.
#[derive(Default)]
pub(super) struct Replica {
    pub(super) history: History,
    pub(super) ledger: Ledger,
    pub(super) copies: States,
    recent: Recent,
}

/// A part of a snapshot or log, on the wire and on disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Record {
    /// Begins a snapshot.
    Head {
        history: History,
    },
    /// More of the ledger, encoded without its map.
    Core {
        part: Bytes,
    },
    Entries {
        entries: Vec<(Bytes, Entry)>,
    },
    /// Begins a user's state. Without a snapshot it is as it was in the beginning.
    State {
        name: String,
        snapshot: bool,
    },
    /// More of its snapshot.
    Part {
        part: Bytes,
    },
    /// A command that it has still to apply.
    BufferedCommand {
        kept: BufferedCommand,
    },
    /// Ends a snapshot.
    End,
    /// A change after it.
    Change {
        bytes: Bytes,
    },
    /// Begins an incremental transfer: the changes after this history follow.
    Follow {
        from: History,
    },
}

wire!(enum Record, "record" {
    0 = Head { history },
    1 = Core { part },
    2 = Entries { entries },
    3 = State { name, snapshot },
    4 = Part { part },
    5 = BufferedCommand { kept },
    6 = End,
    7 = Change { bytes },
    8 = Follow { from },
});

impl Record {
    /// The record as it is stored: digest, length, bytes.
    pub(super) fn framed(&self, out: &mut Vec<u8>) {
        let begin = out.len();
        out.extend_from_slice(&[0; FRAME]);
        self.put(out);
        let (frame, bytes) = out[begin..].split_at_mut(FRAME);
        frame[..8].copy_from_slice(&(link(0, bytes) as u64).to_le_bytes());
        // Records are far smaller than what 32 bits hold.
        frame[8..].copy_from_slice(&u32::try_from(bytes.len()).unwrap_or(u32::MAX).to_le_bytes());
    }

    /// Reads the next stored record; `None` at the end, or if its length or digest is wrong.
    pub(super) fn unframed(from: &mut Bytes) -> Result<Option<Self>, Malformed> {
        let mut rest = from.clone();
        let (Ok(digest), Ok(bytes)) = (u64::take(&mut rest), Bytes::take(&mut rest)) else { return Ok(None) };
        if link(0, &bytes) as u64 != digest {
            return Ok(None);
        }
        *from = rest;
        Self::decoded(bytes).map(Some)
    }
}

impl Replica {
    /// Applies a change at the next position in the total order, and remembers it among the last `recall` bytes.
    pub(super) fn apply(&mut self, next: &EncodedChange, effects: &mut Vec<Effect>, recall: usize) {
        let (EncodedChange { change, bytes }, before) = (next, self.history);
        self.history = before.after(change, bytes);
        self.ledger.apply(self.history.at, change, &mut self.copies, effects);
        self.recent.push(before, bytes, recall);
    }

    /// The changes since the earliest of these histories, if all of them are in the recent log.
    pub(super) fn since(&self, places: impl Iterator<Item = Option<History>>) -> Option<Vec<Record>> {
        let mut begin = self.recent.len();
        for place in places {
            begin = begin.min(self.recent.find(place?)?);
        }
        let follow = Record::Follow { from: self.recent.before(begin)? };
        let rest = (begin..self.recent.len()).map(|index| Record::Change { bytes: self.recent.change(index) });
        Some(std::iter::once(follow).chain(rest).chain([Record::End]).collect())
    }

    /// The change that came after this place, and where it led, if it is remembered.
    pub(super) fn change_after(&self, place: History) -> Option<(Bytes, History)> {
        let index = self.recent.find(place)?;
        Some((self.recent.change(index), self.recent.before(index + 1).unwrap_or(self.history)))
    }

    /// The bytes that the changes after this place take on disk, if they are remembered.
    pub(super) fn log_since(&self, place: History) -> Option<u64> {
        let index = if place == self.history { self.recent.len() } else { self.recent.find(place)? };
        Some(self.recent.bytes_from(index) + ((self.recent.len() - index) * CHANGE_OVERHEAD) as u64)
    }

    /// Returns to the initial state. A user's state that refuses its initial snapshot stays as it is until the next
    /// transfer replaces it.
    pub(super) fn reset(&mut self) {
        (self.history, self.ledger, self.recent) = (History::default(), Ledger::default(), Recent::default());
        let _ = self.copies.replace(BTreeMap::new(), &self.ledger.map);
    }

    /// A snapshot of the current state. It is encoded lazily, while the replica keeps changing.
    pub(super) fn records(&self) -> Records {
        let states = self.copies.snapshots().into_iter();
        Records {
            head: Some(Record::Head { history: self.history }),
            core: Box::new(self.ledger.parts()),
            entries: self.ledger.map.entries().clone().into_iter(),
            states: states.map(|(name, snapshot, kept)| (Some(name), snapshot, kept.into_iter())).collect(),
            part: Bytes::new(),
            ended: false,
        }
    }
}

/// The records of a snapshot.
pub(super) struct Records {
    head: Option<Record>,
    core: Box<dyn Iterator<Item = Vec<u8>> + Send + Sync>,
    entries: super::cow_map::IntoIter<Bytes, Entry>,
    /// Each with its name until that has been told.
    states: VecDeque<(Option<String>, Option<Snapshot>, std::vec::IntoIter<BufferedCommand>)>,
    part: Bytes,
    ended: bool,
}

impl Records {
    fn core(&mut self) -> Option<Record> {
        let mut part = Vec::new();
        while part.len() < PART
            && let Some(more) = self.core.next()
        {
            part.extend(more);
        }
        (!part.is_empty()).then(|| Record::Core { part: part.into() })
    }

    fn entries(&mut self) -> Option<Record> {
        let (mut entries, mut size) = (Vec::new(), 0);
        while size < PART
            && let Some((key, entry)) = self.entries.next()
        {
            size += key.len() + entry.value.len() + 64;
            entries.push((key, entry));
        }
        (!entries.is_empty()).then_some(Record::Entries { entries })
    }

    fn state(&mut self) -> Option<Record> {
        loop {
            if !self.part.is_empty() {
                return Some(Record::Part { part: self.part.split_to(self.part.len().min(PART)) });
            }
            let (name, snapshot, commands) = self.states.front_mut()?;
            if let Some(name) = name.take() {
                return Some(Record::State { name, snapshot: snapshot.is_some() });
            }
            if let Some(part) = snapshot.as_mut().and_then(Iterator::next) {
                self.part = part;
            } else if let Some(kept) = commands.next() {
                return Some(Record::BufferedCommand { kept });
            } else {
                self.states.pop_front();
            }
        }
    }
}

impl Iterator for Records {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        let record = self.head.take().or_else(|| self.core()).or_else(|| self.entries()).or_else(|| self.state());
        record.or_else(|| (!std::mem::replace(&mut self.ended, true)).then_some(Record::End))
    }
}

/// A snapshot that is being received.
#[derive(Default)]
pub(super) struct SnapshotBuilder {
    history: Option<History>,
    core: Vec<u8>,
    pub(super) map: Map,
    states: BTreeMap<String, Buffered>,
    name: Option<String>,
    parts: Vec<u8>,
}

impl SnapshotBuilder {
    /// Adds the next record; true when the copy is complete.
    pub(super) fn add(&mut self, record: Record) -> Result<bool, Malformed> {
        match record {
            Record::Head { history } => *self = Self { history: Some(history), ..Self::default() },
            Record::Core { part } => self.core.extend_from_slice(&part),
            Record::Entries { entries } => self.map.extend(entries),
            Record::State { name, snapshot } => {
                self.close();
                let base = snapshot.then(Bytes::new);
                self.states.insert(name.clone(), Buffered::new(base));
                self.name = Some(name);
            }
            Record::Part { part } => self.parts.extend_from_slice(&part),
            Record::BufferedCommand { kept } => {
                if let Some(buffered) = self.name.as_ref().and_then(|name| self.states.get_mut(name)) {
                    buffered.push(kept);
                }
            }
            Record::End if self.history.is_none() => return Err(Malformed::Short { what: "a copy of the state" }),
            Record::End => {
                self.close();
                return Ok(true);
            }
            Record::Change { .. } | Record::Follow { .. } => {
                return Err(Malformed::Unknown { what: "part of a copy", found: 7 });
            }
        }
        Ok(false)
    }

    fn close(&mut self) {
        let parts = std::mem::take(&mut self.parts);
        let current = self.name.take().and_then(|name| self.states.get_mut(&name));
        if let Some(Buffered { base: Some(base), .. }) = current {
            *base = parts.into();
        }
    }

    /// Replaces the replica.
    pub(super) fn install(self, replica: &mut Replica) -> Result<(), Malformed> {
        let history = self.history.ok_or(Malformed::Short { what: "a copy of the state" })?;
        let ledger = Ledger { map: self.map, ..Ledger::decoded(self.core.into())? };
        // The last step that can fail comes first, so that the history never claims a state that was not installed.
        replica.copies.replace(self.states, &ledger.map)?;
        (replica.history, replica.ledger, replica.recent) = (history, ledger, Recent::default());
        Ok(())
    }
}

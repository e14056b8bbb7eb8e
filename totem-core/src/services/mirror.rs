//! Read-only replicas outside the ring. A member streams committed changes to them. [SV-17.6]

use super::codec::{Malformed, Wire};
use super::ledger::{Change, EncodedChange};
use super::replica::{History, Record, Records, SnapshotBuilder};
use super::{Event, Participant, Primary, Services};
use bytes::Bytes;
use std::time::Duration;

/// Bytes after which a portion takes no further record.
const PORTION: usize = 256 * 1024;

/// How far one mirror has been fed. The member that feeds it keeps this.
pub struct Feed {
    at: History,
    /// The rest of a whole copy, which ends there.
    copy: Option<Records>,
    /// The generation of the replica that it was taken from.
    generation: u64,
}

impl Feed {
    /// For a mirror with this [`Services::bookmark`].
    ///
    /// # Errors
    /// The bytes are no bookmark.
    pub fn new(bookmark: Bytes) -> Result<Self, Malformed> {
        Ok(Self { at: History::decoded(bookmark)?, copy: None, generation: 0 })
    }
}

/// What a mirror gets next.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Portion {
    /// For [`Services::handle_feed`]; empty if there is nothing new.
    pub records: Bytes,
    /// With these, the mirror has all that this member knows to be committed.
    pub complete: bool,
}

/// The mirror's side.
#[derive(Default)]
pub(super) struct Mirror {
    arriving: SnapshotBuilder,
    /// The era whose members its users know.
    shown_era: Option<u64>,
}

impl Services {
    /// The next portion for a mirror: the changes that it lacks if they are remembered, or else the whole state. `None`
    /// while this member is in no primary view, or [another](Self::has_worse_replay) should send the whole state.
    /// Nothing piles up for a mirror that is slow.
    pub fn feed(&self, feed: &mut Feed) -> Option<Portion> {
        if !self.is_open() || !self.committed.is_known() || self.status.is_provisional() {
            return None;
        }
        let (mut records, mut complete, generation) = (Vec::new(), false, self.committed.generation());
        while records.len() < PORTION && !complete {
            if feed.copy.take_if(|_| feed.generation != generation).is_some() {
                feed.at = History::UNKNOWN;
            } else if let Some(copy) = &mut feed.copy {
                if !self.is_committed(feed.at.at) {
                    break;
                }
                match copy.next() {
                    Some(record) => record.put(&mut records),
                    None => feed.copy = None,
                }
            } else if let Some((bytes, after)) = self.replica.change_after(feed.at) {
                complete = !self.is_committed(after.at);
                if !complete {
                    Record::Change { bytes }.put(&mut records);
                    feed.at = after;
                }
            } else if feed.at == self.replica.history {
                complete = true;
            } else if self.has_worse_replay() {
                return None;
            } else {
                *feed = Feed { at: self.replica.history, copy: Some(self.replica.records()), generation };
            }
        }
        Some(Portion { records: records.into(), complete })
    }

    /// How far this copy is, for [`Feed::new`] at a member.
    pub fn bookmark(&self) -> Bytes {
        // A new member would replay the first commands of a state on its own initial value.
        let needs_copy = self.needs_snapshot() || !self.committed.is_known();
        if needs_copy { History::UNKNOWN } else { self.replica.history }.encoded().into()
    }

    /// Takes the next [`Portion`]. Only services that are [`read_only`](super::Config::read_only) do; others ignore it.
    ///
    /// # Errors
    /// It cannot be read, or a state refuses its snapshot. Begin another [`Feed`].
    pub fn handle_feed(&mut self, now: Duration, mut records: Bytes, complete: bool) -> Result<(), Malformed> {
        self.enter(now);
        if !self.config.read_only {
            return Ok(());
        }
        while !records.is_empty() {
            match Record::take(&mut records)? {
                Record::Change { bytes } => {
                    self.advance(&EncodedChange { change: Change::decoded(bytes.clone())?, bytes });
                    self.commit_up_to(self.delivered());
                    self.emit_effects();
                }
                record => {
                    if self.mirror.arriving.add(record)? {
                        let copy = std::mem::take(&mut self.mirror).arriving;
                        self.install_snapshot(copy, Vec::new())?;
                        self.commit_up_to(self.delivered());
                    }
                }
            }
        }
        let ledger = &self.replica.ledger;
        if complete && self.mirror.shown_era.replace(ledger.era) != Some(ledger.era) {
            let present = ledger.sessions.iter().filter(|(_, session_state)| session_state.present);
            let members = present
                .map(|(session, session_state)| Participant {
                    node: session.node,
                    incarnation: session_state.incarnation,
                })
                .collect();
            let view = self.last_members.next_view(ledger.ring, members, Primary::Yes, Vec::new());
            self.emit(Event::View(view));
        }
        Ok(())
    }

    /// The mirror has lost its source: its view is empty, and its replica becomes stale.
    pub fn handle_unfed(&mut self) {
        if std::mem::take(&mut self.mirror).shown_era.is_some() {
            let standing = Primary::NoMajority { present: 0, needed: self.voters().len() / 2 + 1 };
            let view = self.last_members.next_view(self.replica.ledger.ring, Vec::new(), standing, Vec::new());
            self.emit(Event::View(view));
        }
    }
}

//! This member's side of the state transfer in one view. [SV-9.3]

use crate::services::codec::{Malformed, Wire};
use crate::services::ledger::{Change, EncodedChange};
use crate::services::message::Message;
use crate::services::replica::{History, Record, SnapshotBuilder, link};
use crate::wire::NodeId;
use std::iter::Peekable;

/// Bytes of records in one message.
const PIECE: usize = 60 * 1024;

/// A member sends or receives, never both.
#[derive(Default)]
pub(in crate::services) struct Transfer(Role);

#[derive(Default)]
enum Role {
    #[default]
    Idle,
    Sending(Outbound),
    Receiving(Inbound),
}

struct Outbound {
    serial: u64,
    records: Peekable<Box<dyn Iterator<Item = Record> + Send + Sync>>,
    /// The number of the next piece, and the digest of the records before it.
    number: u64,
    digest: u128,
}

/// What has arrived so far.
pub(in crate::services) struct Inbound {
    source: (NodeId, u64),
    /// The number of the next piece, and the digest of the records before it.
    number: u64,
    digest: u128,
    content: Content,
    /// The present piece has the last record.
    has_end: bool,
    /// Changes since the view change, and the memory that they take.
    buffered: Vec<EncodedChange>,
    buffered_bytes: usize,
}

pub(in crate::services) enum Content {
    Snapshot(SnapshotBuilder),
    /// An incremental transfer, which has reached this history.
    Changes(History),
}

impl Transfer {
    /// `serial` is that of this member's `Hello`.
    pub(in crate::services) fn begin_sending(
        &mut self,
        serial: u64,
        records: Box<dyn Iterator<Item = Record> + Send + Sync>,
    ) {
        self.begin(Role::Sending(Outbound { serial, records: records.peekable(), number: 0, digest: 0 }));
    }

    /// `source` is the sender, and the serial of its `Hello`.
    pub(in crate::services) fn begin_receiving(&mut self, source: (NodeId, u64)) {
        let (content, buffered) = (Content::Snapshot(SnapshotBuilder::default()), Vec::new());
        self.put_back(Inbound { source, number: 0, digest: 0, content, has_end: false, buffered, buffered_bytes: 0 });
    }

    fn begin(&mut self, role: Role) {
        debug_assert!(matches!(self.0, Role::Idle), "two transfers at once");
        self.0 = role;
    }

    pub(super) fn is_sending(&self) -> bool {
        matches!(self.0, Role::Sending(_))
    }

    /// The next piece to send, and the bytes of its records. The last one carries the digest of all.
    pub(in crate::services) fn next_piece(&mut self) -> Option<(Message, usize)> {
        let Role::Sending(outbound) = &mut self.0 else { return None };
        let (mut records, mut size) = (Vec::new(), 0);
        while size < PIECE
            && let Some(record) = outbound.records.next()
        {
            let bytes = record.encoded();
            size += bytes.len();
            outbound.digest = link(outbound.digest, &bytes);
            records.push(record);
        }
        let digest = outbound.records.peek().is_none().then_some(outbound.digest);
        let piece = Message::Piece { serial: outbound.serial, number: outbound.number, records, digest };
        outbound.number += 1;
        if digest.is_some() {
            self.0 = Role::Idle;
        }
        Some((piece, size))
    }

    /// What has arrived, if this piece is the next. The transfer ends unless that is [put back](Self::put_back).
    pub(in crate::services) fn take_for_piece(&mut self, source: (NodeId, u64), number: u64) -> Option<Inbound> {
        match std::mem::take(&mut self.0) {
            Role::Receiving(inbound) if (inbound.source, inbound.number) == (source, number) => {
                Some(Inbound { number: number + 1, has_end: false, ..inbound })
            }
            other => {
                self.0 = other;
                None
            }
        }
    }

    pub(in crate::services) fn put_back(&mut self, inbound: Inbound) {
        self.begin(Role::Receiving(inbound));
    }

    /// Keeps a change that this member cannot apply yet. Returns false if the changes now take more than `limit`
    /// bytes. That ends the transfer, because dropping one would leave a gap.
    pub(in crate::services) fn buffer(&mut self, next: EncodedChange, limit: usize) -> bool {
        let Role::Receiving(inbound) = &mut self.0 else { return true };
        inbound.buffered_bytes += size_of::<EncodedChange>() + next.bytes.len();
        inbound.buffered.push(next);
        let fits = inbound.buffered_bytes <= limit;
        if !fits {
            self.0 = Role::Idle;
        }
        fits
    }
}

impl Inbound {
    /// Takes the next record. Returns its change, if a replica with the history `own` has to apply that now.
    pub(in crate::services) fn receive(
        &mut self,
        record: Record,
        own: History,
    ) -> Result<Option<EncodedChange>, Malformed> {
        self.digest = link(self.digest, &record.encoded());
        match (&mut self.content, record) {
            (Content::Snapshot(_), Record::Follow { from }) => self.content = Content::Changes(from),
            (Content::Snapshot(copy), record) => self.has_end |= copy.add(record)?,
            (Content::Changes(place), Record::Change { bytes }) => {
                let change = Change::decoded(bytes.clone())?;
                // The stream starts at the member that is furthest behind. Apply only what directly follows this
                // replica's own history, digest included.
                let follows = *place == own;
                *place = place.after(&change, &bytes);
                return Ok(follows.then_some(EncodedChange { change, bytes }));
            }
            (Content::Changes(_), record) => self.has_end |= record == Record::End,
        }
        Ok(None)
    }

    /// After the last piece, which has this digest: what was transferred, and the changes since the view change.
    pub(in crate::services) fn finish(self, digest: u128) -> Result<(Content, Vec<EncodedChange>), Malformed> {
        if digest != self.digest || !self.has_end {
            return Err(Malformed::Digest { what: "the state" });
        }
        Ok((self.content, self.buffered))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: (NodeId, u64) = (NodeId(1), 5);

    fn change() -> EncodedChange {
        Change::Ready { node: NodeId(2) }.into()
    }

    /// Transfers one piece, without the record at `lost`. Returns how many changes a replica at `own` has applied.
    fn transfer(records: Vec<Record>, lost: Option<usize>, mut own: History) -> Result<usize, Malformed> {
        let (mut sender, mut receiver, mut applied) = (Transfer::default(), Transfer::default(), 0);
        sender.begin_sending(SOURCE.1, Box::new(records.into_iter()));
        receiver.begin_receiving(SOURCE);
        let Some((Message::Piece { records, digest: Some(digest), .. }, _)) = sender.next_piece() else { panic!() };
        assert!(sender.next_piece().is_none());
        assert!(receiver.take_for_piece(SOURCE, 1).is_none() && receiver.take_for_piece((NodeId(1), 4), 0).is_none());
        let mut inbound = receiver.take_for_piece(SOURCE, 0).unwrap();
        for (_, record) in records.into_iter().enumerate().filter(|(index, _)| Some(*index) != lost) {
            if let Some(next) = inbound.receive(record, own)? {
                (own, applied) = (own.after(&next.change, &next.bytes), applied + 1);
            }
        }
        inbound.finish(digest).map(|_| applied)
    }

    #[test]
    fn a_receiver_applies_what_it_lacks_and_notices_a_missing_record() {
        let (from, EncodedChange { change, bytes }) = (History::default(), change());
        let (later, record) = (from.after(&change, &bytes), Record::Change { bytes });
        let records = vec![Record::Follow { from }, record.clone(), record, Record::End];
        assert_eq!([from, later].map(|own| transfer(records.clone(), None, own)), [Ok(2), Ok(1)]);
        assert!(transfer(records.clone(), Some(2), from).is_err());
        assert!(transfer(records[..3].to_vec(), None, from).is_err());
    }

    #[test]
    fn too_many_buffered_changes_end_the_transfer() {
        let (mut receiver, limit) = (Transfer::default(), 2 * size_of::<EncodedChange>());
        receiver.begin_receiving(SOURCE);
        assert!(receiver.buffer(change(), limit) && !receiver.buffer(change(), limit));
        assert!(receiver.take_for_piece(SOURCE, 0).is_none());
    }
}

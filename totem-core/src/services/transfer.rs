//! State transfer to members that are behind. [SV-9.3]
//!
//! One member with the best history sends a snapshot as of the view change, in chunks between token visits, while
//! changes continue. Receivers buffer those changes, install the snapshot, apply them, and send `Ready`. If the recent
//! log covers all receivers, they get only the changes that they lack.

use super::Services;
use super::codec::{Malformed, Wire};
use super::ledger::{Change, EncodedChange};
use super::message::Message;
use super::replica::{History, Record, SnapshotBuilder, link};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::iter::Peekable;

/// Bytes of records in one message.
const PIECE: usize = 60 * 1024;

/// The sender's side of a transfer.
pub(super) struct Outbound {
    serial: u64,
    records: Peekable<Box<dyn Iterator<Item = Record> + Send + Sync>>,
    number: u64,
    digest: u128,
}

/// The receiver's side of a transfer.
pub(super) struct Inbound {
    source: (NodeId, u64),
    number: u64,
    digest: u128,
    copy: SnapshotBuilder,
    /// The position of an incremental transfer.
    following: Option<History>,
    /// Changes since the view change.
    queue: Vec<EncodedChange>,
    bytes: usize,
}

impl Services {
    /// Starts a transfer of the state as of the view change.
    pub(super) fn begin_transfer(&mut self) {
        let Some(agreement) = self.agreement.as_ref().filter(|agreement| agreement.is_viable()) else { return };
        let source = agreement.source;
        if agreement.ready.len() == agreement.members.len() {
            return;
        }
        if !self.up_to_date {
            let (copy, queue) = (SnapshotBuilder::default(), Vec::new());
            self.inbound = Some(Inbound { source, number: 0, digest: 0, copy, following: None, queue, bytes: 0 });
        } else if source.0 == self.me {
            let behind = self.hellos.iter().filter(|(node, _)| !agreement.ready.contains(node));
            let may_follow = |node, at| at >= self.replica.copies.last_begun && !self.screening.needs_snapshot(node);
            let places = behind.map(|(node, hello)| hello.history.filter(|history| may_follow(*node, history.at)));
            let changes = self.replica.since(places);
            let records: Box<dyn Iterator<Item = Record> + Send + Sync> = match changes {
                Some(changes) => Box::new(changes.into_iter()),
                None => Box::new(self.replica.records()),
            };
            self.outbound = Some(Outbound { serial: source.1, records: records.peekable(), number: 0, digest: 0 });
            self.send_chunks();
        }
    }

    /// Sends the next pieces, as many as one visit of the token may carry.
    pub(super) fn send_chunks(&mut self) {
        if self.transitional || self.outbound.is_none() || !self.is_free_to_send() {
            return;
        }
        let mut sent = 0;
        while sent < self.config.transfer
            && let Some(outbound) = &mut self.outbound
        {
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
            let (serial, number) = (outbound.serial, outbound.number);
            outbound.number += 1;
            if digest.is_some() {
                self.outbound = None;
            }
            sent += size;
            self.send(&Message::Piece { serial, number, records, digest }, Guarantee::Agreed);
        }
    }

    pub(super) fn on_piece(
        &mut self,
        from: NodeId,
        serial: u64,
        number: u64,
        records: Vec<Record>,
        digest: Option<u128>,
    ) {
        let Some(mut inbound) = self.inbound.take_if(|i| i.source == (from, serial) && i.number == number) else {
            return;
        };
        inbound.number += 1;
        let mut complete = false;
        for record in records {
            inbound.digest = link(inbound.digest, &record.encoded());
            match self.receive_record(&mut inbound, record) {
                Ok(end) => complete |= end,
                Err(error) => return self.fail(from, error),
            }
        }
        match digest {
            Some(digest) if digest != inbound.digest || !complete => {
                self.fail(from, Malformed::Digest { what: "the state" });
            }
            Some(_) => self.install(inbound),
            None => self.inbound = Some(inbound),
        }
    }

    fn receive_record(&mut self, inbound: &mut Inbound, record: Record) -> Result<bool, Malformed> {
        let Some(place) = &mut inbound.following else {
            if let Record::Follow { from } = record {
                inbound.following = Some(from);
                return Ok(false);
            }
            return inbound.copy.add(record);
        };
        let Record::Change { bytes } = record else { return Ok(record == Record::End) };
        let change = Change::decoded(bytes.clone())?;
        // The stream starts at the member that is furthest behind. Apply only what directly follows this replica's own
        // history, digest included.
        let here = *place == self.replica.history;
        *place = place.after(&change, &bytes);
        if here {
            self.advance(&EncodedChange { change, bytes });
        }
        Ok(false)
    }

    /// A change that this member cannot apply yet.
    pub(super) fn queue(&mut self, next: EncodedChange) {
        let Some(inbound) = &mut self.inbound else { return };
        inbound.bytes += size_of::<EncodedChange>() + next.bytes.len();
        inbound.queue.push(next);
        if inbound.bytes > self.config.backlog {
            // Dropping a change would leave a gap, so restart with a newer snapshot.
            self.inbound = None;
            self.send(&Message::ViewChange, Guarantee::Safe);
        }
    }

    fn install(&mut self, inbound: Inbound) {
        let Inbound { source, copy, queue, following, .. } = inbound;
        // A provisional state counts for nothing once it is replaced.
        self.initialised &= !self.provisional || following.is_some();
        if !self.awaits_bootstrap() {
            self.adopt_cluster(following.is_none());
        }
        self.provisional = self.is_provisional_view();
        if let Some(place) = following {
            if place != self.replica.history {
                return self.fail(source.0, Malformed::Digest { what: "the changes since this member was away" });
            }
            queue.iter().for_each(|next| self.advance(next));
        } else if let Err(error) = self.install_snapshot(copy, queue) {
            return self.fail(source.0, error);
        }
        // Only after the installation: `Ready` counts this member towards the majority that activates the view.
        self.send(&Message::Ready { serial: source.1 }, Guarantee::Safe);
        self.catch_up();
    }

    /// Replaces the replica with a snapshot and the changes since.
    pub(super) fn install_snapshot(
        &mut self,
        copy: SnapshotBuilder,
        since: Vec<EncodedChange>,
    ) -> Result<(), Malformed> {
        self.stop_states(self.outdated(&copy.map));
        let from = self.delivered();
        self.committed.abandon(std::mem::take(&mut self.replica.ledger.map));
        copy.install(&mut self.replica).inspect_err(|_| self.forget())?;
        (self.faults.diverged, self.faults.slow) = (false, false);
        for next in since {
            self.apply(&next, &mut Vec::new());
        }
        self.replaced();
        self.emit_gap(from);
        Ok(())
    }
}

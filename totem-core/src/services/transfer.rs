//! State transfer to members that are behind. [SV-9.3]
//!
//! One member with the best history sends a snapshot as of the view change, in chunks between token visits, while
//! changes continue. Receivers buffer those changes, install the snapshot, apply them, and send `Ready`. If the recent
//! log covers all receivers, they get only the changes that they lack.

use super::Services;
use super::codec::Malformed;
use super::ledger::EncodedChange;
use super::message::Message;
use super::replica::{Record, SnapshotBuilder};
use super::view::{Content, Inbound, Transfer};
use crate::ring::Guarantee;
use crate::wire::NodeId;

impl Services {
    /// Starts a transfer of the state as of the view change.
    pub(super) fn begin_transfer(&mut self) {
        let Some(agreement) = self.view.agreement().filter(|it| it.is_viable() && !it.is_whole()) else { return };
        let source = agreement.source();
        if !self.status.is_up_to_date() {
            self.view.transfer_mut().into_iter().for_each(|transfer| transfer.begin_receiving(source));
        } else if source.0 == self.me {
            let behind = self.view.hellos().iter().filter(|(node, _)| !agreement.is_ready(**node));
            let may_follow = |node, at| at >= self.replica.copies.last_begun && !self.screening.needs_snapshot(node);
            let places = behind.map(|(node, hello)| hello.history.filter(|history| may_follow(*node, history.at)));
            let records: Box<dyn Iterator<Item = Record> + Send + Sync> = match self.replica.since(places) {
                Some(changes) => Box::new(changes.into_iter()),
                None => Box::new(self.replica.records()),
            };
            if let Some(transfer) = self.view.transfer_mut() {
                transfer.begin_sending(source.1, records);
            }
            self.send_chunks();
        }
    }

    /// Sends the next pieces, as many as one visit of the token may carry.
    pub(super) fn send_chunks(&mut self) {
        if self.membership.is_transitional() || !self.view.may_send_pieces() {
            return;
        }
        let mut sent = 0;
        while sent < self.config.transfer
            && let Some((piece, size)) = self.view.transfer_mut().and_then(Transfer::next_piece)
        {
            sent += size;
            self.view.send(&piece, Guarantee::Agreed);
        }
    }

    /// `source` is the sender, and the serial of its transfer.
    pub(super) fn on_piece(&mut self, source: (NodeId, u64), number: u64, records: Vec<Record>, digest: Option<u128>) {
        let Some(inbound) = self.view.transfer_mut().and_then(|it| it.take_for_piece(source, number)) else { return };
        if let Err(error) = self.receive_piece(inbound, source.1, records, digest) {
            self.fail(source.0, error);
        }
    }

    fn receive_piece(
        &mut self,
        mut inbound: Inbound,
        serial: u64,
        records: Vec<Record>,
        digest: Option<u128>,
    ) -> Result<(), Malformed> {
        for record in records {
            if let Some(next) = inbound.receive(record, self.replica.history)? {
                self.advance(&next);
            }
        }
        if let Some(digest) = digest {
            let (content, buffered) = inbound.finish(digest)?;
            self.install(content, buffered)?;
            // Only after the installation: `Ready` counts this member towards the majority that activates the view.
            self.view.send(&Message::Ready { serial }, Guarantee::Safe);
            self.catch_up();
        } else if let Some(transfer) = self.view.transfer_mut() {
            transfer.put_back(inbound);
        }
        Ok(())
    }

    /// A change that this member cannot apply yet.
    pub(super) fn queue(&mut self, next: EncodedChange) {
        if self.view.transfer_mut().is_some_and(|transfer| !transfer.buffer(next, self.config.backlog)) {
            // The next view sends a newer snapshot.
            self.view.send(&Message::ViewChange, Guarantee::Safe);
        }
    }

    fn install(&mut self, content: Content, buffered: Vec<EncodedChange>) -> Result<(), Malformed> {
        let by_snapshot = matches!(content, Content::Snapshot(_));
        let is_replaced = self.status.begin_installation(by_snapshot, self.view.is_provisional());
        if !self.awaits_bootstrap() {
            self.adopt_cluster(is_replaced);
        }
        match content {
            Content::Snapshot(copy) => self.install_snapshot(copy, buffered),
            Content::Changes(place) if place != self.replica.history => {
                Err(Malformed::Digest { what: "the changes since this member was away" })
            }
            Content::Changes(_) => {
                buffered.iter().for_each(|next| self.advance(next));
                Ok(())
            }
        }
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
        self.status.note_snapshot();
        for next in since {
            self.apply(&next, &mut Vec::new());
        }
        self.replaced();
        self.emit_gap(from);
        Ok(())
    }
}

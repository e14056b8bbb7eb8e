//! The members tell each other how far their disks are. A change is committed once a majority has it. [SV-10.6]

use super::extension::Extension;
use super::message::Message;
use super::view::Stores;
use super::{Position, Services};
use crate::member::Signal;
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::time::Duration;

impl Services {
    /// The last delivered change that a majority of the voters has on disk, or that needs no disk.
    pub(super) fn safe_position(&self) -> Option<Position> {
        if !self.waits_for_disks() {
            return Some(self.delivered());
        }
        // Only voters count: a majority of them is what every later primary view intersects.
        Some(self.delivered().min(self.view.stores()?.majority_position(&self.replica.ledger.voters)?))
    }

    /// This member's durable position, if it is valid in this view.
    fn stored(&self) -> Option<Position> {
        // A position from an earlier ring may belong to a history that this view has discarded.
        let opened = self.replica.ledger.ring.seq == self.disk.stored().ring;
        (self.config.durable && opened && self.is_open()).then_some(self.disk.stored())
    }

    /// Reports the durable position to all: in an open term directly, otherwise in the total order. [SV-18.6]
    pub(super) fn report_stored(&mut self) {
        self.report_space();
        let Some(at) = self.stored() else { return };
        self.report_durable();
        let Some(term) = self.view.term_mut().filter(|it| it.reports_directly()) else { return self.announce_stored() };
        if !term.report(at) {
            return;
        }
        let term = term.name();
        for &to in self.membership.participants().iter().filter(|to| **to != self.me) {
            self.view.signal(Signal::Stored { term, to, number: at.number });
        }
        self.note_stored(self.me, at);
        self.send_pending();
    }

    /// A fast path message has arrived, so all members support direct reports.
    pub(super) fn enable_direct_reports(&mut self) {
        if self.config.durable
            && let Some(term) = self.view.term_mut().filter(|term| !term.reports_directly())
        {
            term.enable_direct_reports();
            self.report_stored();
            self.answer();
        }
    }

    /// Announces the durable position in the total order, with one message in flight at most.
    pub(super) fn announce_stored(&mut self) {
        if let Some(at) = self.stored()
            && self.view.stores_mut().is_some_and(|stores| stores.announce(at))
        {
            self.view.send(&Message::Stored { era: self.replica.ledger.era, at }, Guarantee::Agreed);
        }
    }

    pub(super) fn on_stored(&mut self, from: NodeId, era: u64, at: Position) {
        // A report from another era may describe a file that has been replaced since.
        if era != self.replica.ledger.era || !self.is_open() {
            return;
        }
        self.note_stored(from, at);
        if from == self.me {
            self.view.stores_mut().into_iter().for_each(Stores::end_announcement);
            self.report_stored();
        }
    }

    fn note_stored(&mut self, node: NodeId, at: Position) {
        if let Some(stores) = self.view.stores_mut() {
            stores.note(node, at);
        }
        self.answer();
    }

    /// Keeps a reminder while changes wait for their commit.
    pub(super) fn await_stores(&mut self) {
        let place = (!self.is_committed(self.delivered())).then_some(self.committed.at());
        if let Some(term) = self.view.term_mut() {
            term.await_commit(place, self.now, self.failure_timeout);
        }
    }

    /// When to [remind](Self::remind) the others.
    pub(super) fn next_reminder(&self) -> Option<Duration> {
        self.view.term()?.next_reminder()
    }

    /// Asks the others to repeat reports that may have been lost.
    pub(super) fn remind(&mut self) {
        let Some(term) = self.view.term_mut() else { return };
        if term.poll_reminder(self.now, self.failure_timeout) {
            let signal = Signal::Remind(term.name());
            self.view.signal(signal);
        }
    }

    /// Tells the others that this view is on this member's disk, if their provenance depends on that. [SV-19.1]
    fn report_durable(&mut self) {
        let is_awaited = self.screening.provenance.is_some_and(|view| view.bootstrapping || view.backup.is_some());
        if is_awaited && self.view.stores_mut().is_some_and(Stores::announce_durable) {
            self.send_extension(&Extension::Durable);
        }
    }

    pub(super) fn on_durable(&mut self, from: NodeId) {
        let is_open = self.is_open();
        let Some(stored) = self.view.stores_mut().map(|stores| stores.note_durable(from)) else { return };
        // A member that is still catching up gets here again with its own report.
        if is_open && self.status.note_durable(&self.replica.ledger.voters, stored) {
            self.renew_commit();
        }
    }
}

//! Holds back snapshots of typed states that some member may be unable to read. [SV-22.1]

use super::Services;
use super::extension::Extension;
use super::view::Formats;
use crate::wire::NodeId;
use bytes::Bytes;

impl Services {
    pub(super) fn announce_formats(&mut self) {
        if let Some(typed) = self.view.formats_mut().and_then(Formats::announce) {
            self.send_extension(&Extension::Formats { typed });
        }
    }

    pub(super) fn on_formats(&mut self, from: NodeId, typed: u8) {
        self.view.formats_mut().into_iter().for_each(|formats| formats.note(from, typed));
        for name in self.replica.copies.registered() {
            if let Some((steps, snapshot)) = self.replica.copies.external(&name).and_then(|it| it.held.take()) {
                self.handle_upgraded_snapshot(&name, steps, snapshot);
            }
        }
    }

    /// Like [`handle_snapshot`](Self::handle_snapshot), for one that release 0.4.0 cannot read. The commands are kept
    /// instead while a member has that release or a voter is absent, up to a quarter of the backlog at which the state
    /// would stop.
    pub fn handle_upgraded_snapshot(&mut self, name: &str, steps: u64, snapshot: Bytes) {
        let mut members = self.view.hellos().keys().chain(&self.replica.ledger.voters);
        let all_read_it =
            self.is_open() && self.view.formats().is_some_and(|it| members.all(|node| it.is_upgraded(node)));
        let is_full = self.replica.copies.external(name).is_some_and(|it| it.kept.exceeds(self.config.backlog / 4));
        if all_read_it || is_full || self.config.read_only {
            self.handle_snapshot(name, steps, snapshot);
        } else if let Some(external) = self.replica.copies.external(name).filter(|it| it.kept.base.is_none()) {
            external.held = Some((steps, snapshot));
        }
    }
}

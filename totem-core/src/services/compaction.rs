//! A member that has not registered a state keeps its commands. It replaces them with the snapshot of a member that
//! has. [SV-20.3]

use super::extension::Extension;
use super::view::{Compaction, Received};
use super::{Position, Services};
use crate::wire::NodeId;
use bytes::Bytes;

/// A state, and the place up to which a snapshot includes its commands.
type Subject = (String, Position);

impl Services {
    /// Whether the commands that are kept for unregistered states have outgrown their snapshots. A
    /// [read-only](super::Config::read_only) member then begins another [`Feed`](super::Feed).
    pub fn needs_snapshot(&self) -> bool {
        self.replica.copies.overgrown(self.config.log / 8).next().is_some()
    }

    pub(super) fn ask_for_snapshot(&mut self, state: &str, from: NodeId) {
        let copies = &self.replica.copies;
        let is_needed = copies.lacks_snapshot(state) || copies.overgrown(self.config.log / 8).any(|s| s == state);
        // Any command may have shrunk the state.
        let is_needed = is_needed || (self.is_space_low() && copies.waiting(state) > 0);
        if is_needed && self.view.compaction_mut().is_some_and(|compaction| compaction.want(state, from)) {
            self.send_extension(&Extension::NeedSnapshot { state: state.to_owned(), from });
        }
    }

    pub(super) fn on_snapshot_needed(&mut self, state: String, from: NodeId) {
        if from != self.me || !self.is_open() {
            return;
        }
        let committed = self.position();
        let Some(compaction) = self.view.compaction_mut().filter(|compaction| !compaction.is_sending()) else { return };
        // One that includes no command changes nothing, and ends the wait.
        let nothing = || (Position::default(), Bytes::new().into());
        let (at, snapshot) = self.replica.copies.snapshot(&state, committed).unwrap_or_else(nothing);
        compaction.begin_sending(state, at, snapshot);
        self.send_snapshot_part();
    }

    fn send_snapshot_part(&mut self) {
        if let Some(part) = self.view.compaction_mut().and_then(Compaction::next_part) {
            self.send_extension(&part);
        }
    }

    pub(super) fn on_snapshot_part(&mut self, from: NodeId, subject: Subject, offset: u64, part: &[u8], last: bool) {
        let ((state, at), is_open) = (subject, self.is_open());
        let Some(compaction) = self.view.compaction_mut() else { return };
        if from == self.me {
            return if last { compaction.end_sending() } else { self.send_snapshot_part() };
        }
        match compaction.receive(from, &state, offset, part, last) {
            None => {}
            Some(Received::Part) if is_open => {}
            Some(Received::Whole(snapshot)) if is_open => {
                let freed = self.replica.copies.compact(&state, at, snapshot);
                self.note_obsolete(freed);
                while let Some((state, from)) = self.view.compaction_mut().and_then(Compaction::next_wanted) {
                    self.ask_for_snapshot(&state, from);
                }
            }
            // That member is asked again after the next check.
            Some(_) => {
                compaction.stop_receiving();
                self.check_later();
            }
        }
    }
}

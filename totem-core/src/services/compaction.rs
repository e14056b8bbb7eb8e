//! A member that has not registered a state keeps its commands. It replaces them with the snapshot of a member that
//! has. [SV-20.3]

use super::extension::Extension;
use super::{Position, Services, Snapshot};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::VecDeque;

/// Bytes of a snapshot in one message. The next is sent when this one is delivered.
const PART: usize = 256 * 1024;

/// A state, and the place up to which a snapshot includes its commands.
type Subject = (String, Position);

/// The snapshots under way in this view.
#[derive(Default)]
pub(super) struct Compaction {
    sending: Option<Sending>,
    /// Whom this member has asked for which state, and what has arrived.
    receiving: Option<(NodeId, String, Vec<u8>)>,
    /// The states to ask for next, and whom.
    wanted: VecDeque<(String, NodeId)>,
}

struct Sending {
    subject: Subject,
    snapshot: Snapshot,
    /// The rest of its last piece.
    piece: Bytes,
    offset: u64,
}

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
        if self.compaction.receiving.is_none() && is_needed {
            self.compaction.receiving = Some((from, state.to_owned(), Vec::new()));
            self.send_extension(&Extension::NeedSnapshot { state: state.to_owned(), from });
        } else if is_needed && self.compaction.wanted.iter().all(|(wanted, _)| wanted != state) {
            self.compaction.wanted.push_back((state.to_owned(), from));
        }
    }

    pub(super) fn on_snapshot_needed(&mut self, state: String, from: NodeId) {
        if from != self.me || self.compaction.sending.is_some() || !self.is_open() {
            return;
        }
        // One that includes no command changes nothing, and ends the wait.
        let nothing = || (Position::default(), Bytes::new().into());
        let (at, snapshot) = self.replica.copies.snapshot(&state, self.position()).unwrap_or_else(nothing);
        self.compaction.sending = Some(Sending { subject: (state, at), snapshot, piece: Bytes::new(), offset: 0 });
        self.send_snapshot_part();
    }

    fn send_snapshot_part(&mut self) {
        let Some(sending) = &mut self.compaction.sending else { return };
        let (mut part, mut last) = (Vec::new(), false);
        while part.len() < PART && !last {
            part.extend_from_slice(&sending.piece.split_to(sending.piece.len().min(PART - part.len())));
            if sending.piece.is_empty() {
                last = sending.snapshot.next().map(|piece| sending.piece = piece).is_none();
            }
        }
        let ((state, at), offset) = (sending.subject.clone(), sending.offset);
        sending.offset += part.len() as u64;
        self.send_extension(&Extension::Snapshot { state, at, offset, part: part.into(), last });
    }

    pub(super) fn on_snapshot_part(&mut self, from: NodeId, subject: Subject, offset: u64, part: &[u8], last: bool) {
        if from == self.me {
            self.compaction.sending.take_if(|_| last);
            return self.send_snapshot_part();
        }
        let Some((_, state, mut bytes)) = self.compaction.receiving.take_if(|(asked, ..)| *asked == from) else {
            return;
        };
        // If that member was busy with another snapshot, it is asked again after the next check.
        if state != subject.0 || offset != bytes.len() as u64 || !self.is_open() {
            return self.check_later();
        }
        bytes.extend_from_slice(part);
        if last {
            let freed = self.replica.copies.compact(&state, subject.1, bytes.into());
            self.note_obsolete(freed);
            while self.compaction.receiving.is_none()
                && let Some((state, from)) = self.compaction.wanted.pop_front()
            {
                self.ask_for_snapshot(&state, from);
            }
        } else {
            self.compaction.receiving = Some((from, state, bytes));
        }
    }
}

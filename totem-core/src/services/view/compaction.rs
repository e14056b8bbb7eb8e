//! The snapshots of users' states that are under way in one view. [SV-20.3]

use crate::services::extension::Extension;
use crate::services::{Position, Snapshot};
use crate::wire::NodeId;
use bytes::Bytes;
use std::collections::VecDeque;

/// Bytes of a snapshot in one message. The next is sent when this one is delivered.
const PART: usize = 256 * 1024;

/// A member sends one snapshot at a time, and receives one at a time.
#[derive(Default)]
pub(in crate::services) struct Compaction {
    sending: Option<Sending>,
    receiving: Option<Receiving>,
    /// The states to ask for next, each once, and whom.
    wanted: VecDeque<(String, NodeId)>,
}

struct Sending {
    state: String,
    /// The snapshot includes the commands up to here.
    at: Position,
    snapshot: Snapshot,
    /// The rest of its last piece.
    piece: Bytes,
    offset: u64,
}

struct Receiving {
    from: NodeId,
    state: String,
    bytes: Vec<u8>,
}

/// What a part of a snapshot has led to.
#[derive(PartialEq, Eq, Debug)]
pub(in crate::services) enum Received {
    /// More parts will follow.
    Part,
    Whole(Bytes),
    /// The member that was asked is busy with another snapshot.
    Other,
}

impl Compaction {
    /// Returns whether to ask for this snapshot now. Otherwise it waits for [its turn](Self::next_wanted).
    pub(in crate::services) fn want(&mut self, state: &str, from: NodeId) -> bool {
        if self.receiving.is_none() {
            self.receiving = Some(Receiving { from, state: state.to_owned(), bytes: Vec::new() });
            return true;
        }
        if self.wanted.iter().all(|(wanted, _)| wanted != state) {
            self.wanted.push_back((state.to_owned(), from));
        }
        false
    }

    pub(in crate::services) fn next_wanted(&mut self) -> Option<(String, NodeId)> {
        if self.receiving.is_some() { None } else { self.wanted.pop_front() }
    }

    /// `None` if this member waits for nothing from the sender.
    pub(in crate::services) fn receive(
        &mut self,
        from: NodeId,
        state: &str,
        offset: u64,
        part: &[u8],
        last: bool,
    ) -> Option<Received> {
        let mut receiving = self.receiving.take_if(|receiving| receiving.from == from)?;
        if receiving.state != state || offset != receiving.bytes.len() as u64 {
            return Some(Received::Other);
        }
        receiving.bytes.extend_from_slice(part);
        if last {
            return Some(Received::Whole(receiving.bytes.into()));
        }
        self.receiving = Some(receiving);
        Some(Received::Part)
    }

    pub(in crate::services) fn stop_receiving(&mut self) {
        self.receiving = None;
    }

    pub(in crate::services) fn is_sending(&self) -> bool {
        self.sending.is_some()
    }

    pub(in crate::services) fn begin_sending(&mut self, state: String, at: Position, snapshot: Snapshot) {
        debug_assert!(!self.is_sending(), "a snapshot is cut off by the next");
        self.sending = Some(Sending { state, at, snapshot, piece: Bytes::new(), offset: 0 });
    }

    pub(in crate::services) fn next_part(&mut self) -> Option<Extension> {
        let sending = self.sending.as_mut()?;
        let (mut part, mut last) = (Vec::new(), false);
        while part.len() < PART && !last {
            part.extend_from_slice(&sending.piece.split_to(sending.piece.len().min(PART - part.len())));
            if sending.piece.is_empty() {
                last = sending.snapshot.next().map(|piece| sending.piece = piece).is_none();
            }
        }
        let offset = sending.offset;
        sending.offset += part.len() as u64;
        Some(Extension::Snapshot { state: sending.state.clone(), at: sending.at, offset, part: part.into(), last })
    }

    /// The last part was delivered.
    pub(in crate::services) fn end_sending(&mut self) {
        self.sending = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_arrives_in_parts_before_the_next_is_asked_for() {
        let (mut sender, mut receiver, from) = (Compaction::default(), Compaction::default(), NodeId(1));
        assert!(receiver.want("a", from) && !receiver.want("b", from) && !receiver.want("b", from));
        let snapshot = Bytes::from(vec![7; PART + 1]);
        sender.begin_sending("a".to_owned(), Position::default(), snapshot.clone().into());
        for expected in [Received::Part, Received::Whole(snapshot)] {
            assert_eq!(receiver.next_wanted(), None);
            let Some(Extension::Snapshot { state, offset, part, last, .. }) = sender.next_part() else { panic!() };
            assert_eq!(receiver.receive(NodeId(2), &state, offset, &part, last), None);
            assert_eq!(receiver.receive(from, &state, offset, &part, last), Some(expected));
        }
        assert_eq!([receiver.next_wanted(), receiver.next_wanted()], [Some(("b".to_owned(), from)), None]);
        assert!(receiver.want("b", from));
        assert_eq!(receiver.receive(from, "a", 0, b"", true), Some(Received::Other));
    }
}

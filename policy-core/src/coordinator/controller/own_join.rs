//! This node's side of the join ([CT-4.4]). A coordinator joins itself in the same way.

use super::NodeId;

/// A join: its coordinator, and the number of the round.
type JoinId = (NodeId, u32);

/// The last request of this node to join, and its last confirmation.
#[derive(Clone, Debug, Default)]
pub(super) struct OwnJoin {
    asked: Option<JoinId>,
    confirmed: Option<JoinId>,
    /// How often this node has asked again since its last confirmation.
    retries: u32,
}

impl OwnJoin {
    pub(super) fn ask(&mut self, join: JoinId) {
        self.asked = Some(join);
    }

    pub(super) fn note_retry(&mut self) {
        self.retries = self.retries.saturating_add(1);
    }

    /// Withdraws the request, so that its result is ignored.
    pub(super) fn withdraw(&mut self) {
        (self.asked, self.retries) = (None, 0);
    }

    /// Returns whether it is the first confirmation of this process.
    pub(super) fn confirm(&mut self, join: JoinId) -> bool {
        debug_assert_eq!(self.asked, Some(join), "a join is confirmed without a request");
        self.retries = 0;
        self.confirmed.replace(join).is_none()
    }

    pub(super) fn asked(&self) -> Option<JoinId> {
        self.asked
    }

    pub(super) fn confirmed(&self) -> Option<JoinId> {
        self.confirmed
    }

    pub(super) fn retries(&self) -> u32 {
        self.retries
    }
}

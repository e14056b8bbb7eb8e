//! The calls of a controller to the CIB.

use super::CallId;
use std::collections::BTreeMap;

/// The next step after a CIB write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WriteEnd {
    Nothing,
    JoinCommitted,
    Fenced,
}

/// Numbers the calls, and tracks the writes that have not ended. No number is used twice, so a late answer cannot be
/// taken for that of another call.
#[derive(Clone, Debug, Default)]
pub(super) struct Calls {
    last: CallId,
    writing: BTreeMap<CallId, WriteEnd>,
}

impl Calls {
    /// The number for a new call.
    pub(super) fn begin(&mut self) -> CallId {
        self.last += 1;
        self.last
    }

    pub(super) fn begin_write(&mut self, end: WriteEnd) -> CallId {
        let call = self.begin();
        let earlier = self.writing.insert(call, end);
        debug_assert!(earlier.is_none(), "call {call} is used twice");
        call
    }

    /// `None` if this is no write in flight.
    pub(super) fn end_write(&mut self, call: CallId) -> Option<WriteEnd> {
        self.writing.remove(&call)
    }

    pub(super) fn is_writing(&self) -> bool {
        !self.writing.is_empty()
    }
}

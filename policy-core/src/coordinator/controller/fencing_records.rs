//! What a controller remembers of fencing ([CT-9.11], [CT-9.12]).

use super::NodeId;
use std::collections::BTreeMap;

/// Every node keeps these records, because it may be the next coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct FencingRecords {
    /// Failures in a row, by target. A change of the coordinator must not renew `fencing-max-attempts`.
    failures: BTreeMap<String, u32>,
    /// Nodes that were fenced while there was no coordinator. The next one has to write their state.
    unrecorded: Vec<(NodeId, String)>,
}

impl FencingRecords {
    /// Counts the result of an attempt.
    pub(super) fn count(&mut self, target: &str, ok: bool) {
        if ok {
            self.forget_failures(target);
        } else {
            *self.failures.entry(target.to_owned()).or_default() += 1;
        }
    }

    pub(super) fn failures(&self, target: &str) -> u32 {
        let failures = self.failures.get(target).copied();
        debug_assert_ne!(failures, Some(0), "{target} has an entry without a failure");
        failures.unwrap_or(0)
    }

    pub(super) fn forget_failures(&mut self, target: &str) {
        self.failures.remove(target);
    }

    pub(super) fn note_unrecorded(&mut self, target: NodeId, name: &str) {
        self.unrecorded.push((target, name.to_owned()));
    }

    /// A node is back. Recording its earlier fencing now would erase the history of a live node.
    pub(super) fn note_return(&mut self, node: NodeId) {
        self.unrecorded.retain(|(target, _)| *target != node);
    }

    /// This node has become coordinator, and records them.
    pub(super) fn take_unrecorded(&mut self) -> Vec<(NodeId, String)> {
        std::mem::take(&mut self.unrecorded)
    }

    /// Another node has become coordinator, and records them.
    pub(super) fn forget_unrecorded(&mut self) {
        self.unrecorded.clear();
    }
}

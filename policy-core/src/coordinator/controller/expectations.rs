//! What is expected of nodes about which this controller has no first-hand knowledge ([CT-7.7]).

use super::{Expected, NodeId};
use cib_core::xml::Document;
use std::collections::BTreeSet;

/// The expected states in the CIB, and the evidence for nodes that have none.
#[derive(Clone, Debug, Default)]
pub(super) struct Expectations {
    /// Nodes for which the CIB has an expected state.
    recorded: BTreeSet<NodeId>,
    /// Nodes whose controller has ever been in the group, or that any CIB has shown as members. It never shrinks,
    /// because a copy without status may replace the CIB.
    arrived: BTreeSet<NodeId>,
}

impl Expectations {
    pub(super) fn read(&mut self, cib: &Document) {
        let status = cib.child(cib.root(), "status");
        let states = status.into_iter().flat_map(|s| cib.children_named(s, "node_state"));
        self.recorded.clear();
        for (id, expected) in states.filter_map(|n| Some((cib.id(n)?.parse().ok()?, cib.attr(n, "expected")?))) {
            self.recorded.insert(id);
            if expected == Expected::Member.as_str() {
                self.arrived.insert(id);
            }
        }
    }

    /// A node is a member, or has been one.
    pub(super) fn note_member(&mut self, id: NodeId) {
        self.arrived.insert(id);
    }

    /// The nodes for which the CIB has an expected state.
    pub(super) fn recorded(&self) -> impl Iterator<Item = NodeId> {
        self.recorded.iter().copied()
    }

    /// The state to assume for a lost node, unless the CIB has one. It is down ([CT-4.3]), unless it is known as a
    /// member: then it may run resources, and with `two_node` it has quorum, too.
    pub(super) fn assumed(&self, id: NodeId) -> Option<Expected> {
        let assumed = if self.arrived.contains(&id) { Expected::Member } else { Expected::Down };
        (!self.recorded.contains(&id)).then_some(assumed)
    }
}

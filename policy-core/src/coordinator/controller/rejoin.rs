//! Nodes that come back after a shutdown or after fencing.
//!
//! A node that is expected to be down is not fenced when it is missing ([CT-7.7]). So nothing may run on it as long as
//! any present or future coordinator expects that.

use super::{CibWrite, Controller, Expected, NodeId, WriteEnd};
use crate::coordinator::transition::Transition;

impl Controller {
    /// This node carries out a plan or an operation.
    pub(super) fn note_use_of_quorum(&mut self) {
        if !self.quorum.is_held() {
            return;
        }
        // A quorum that returns while one of its members is being reset ends with that reset.
        let is_member = |name: &str| self.peers.named(name).is_some_and(|peer| peer.online);
        let resets_member = self
            .superseded()
            .flat_map(Transition::unfinished)
            .filter(|action| action.element.operation == "stonith" && action.meta("stonith_action") != Some("on"))
            .any(|action| action.element.node.as_ref().is_some_and(|it| is_member(&it.name)));
        if !resets_member {
            self.quorum.note_use();
        }
    }

    /// A controller has joined the group.
    pub(super) fn note_arrival(&mut self, id: NodeId) {
        let was_down = self.peers.get(id).is_some_and(|peer| peer.expected == Some(Expected::Down));
        self.quorum.note_arrival(id, was_down);
        self.forget_shutdown(id);
        self.expectations.note_member(id);
    }

    /// Only the current coordinator learns that a node is a member again, and writes that to the CIB. A later one must
    /// not overwrite it with what it remembers of the node's last shutdown.
    fn forget_shutdown(&mut self, id: NodeId) {
        if let Some(peer) = self.peers.get_mut(id).filter(|_| id != self.me.id) {
            peer.expected.take_if(|expected| *expected == Expected::Down);
        }
    }

    /// This partition has gained quorum. Absent nodes may have joined the other one meanwhile, as its CIB will show.
    pub(super) fn note_quorum_gained(&mut self) {
        let absent: Vec<NodeId> = self.peers.iter().filter(|peer| !peer.online).map(|peer| peer.id).collect();
        absent.into_iter().for_each(|id| self.forget_shutdown(id));
    }

    /// Names the nodes that are proved to have started nothing since they were last known as down.
    #[doc(hidden)]
    pub fn set_down(&mut self, nodes: std::collections::BTreeSet<NodeId>) {
        self.proved_down = nodes;
    }

    /// A node without quorum may have survived its fencing, and kept an outdated status. So when its partition gains
    /// quorum, the nodes that it knows as down may be running resources. They are fenced like unseen ones, unless that is
    /// [disproved](Self::set_down).
    pub(super) fn expect_absent_nodes(&mut self) {
        if !(self.quorum.note_plan() && self.settings.is_fencing_survivable()) {
            return;
        }
        let is_unknown = |id| self.peers.get(id).is_none_or(|peer| !peer.online && peer.expected.is_none());
        let absent: Vec<NodeId> =
            self.expectations.recorded().filter(|&id| !self.proved_down.contains(&id) && is_unknown(id)).collect();
        let write = CibWrite::merge("status", |doc, root| {
            for id in &absent {
                let state = doc.append(root, "node_state");
                doc.set_attr(state, "id", &id.to_string());
                doc.set_attr(state, "expected", Expected::Member.as_str());
            }
        });
        if !absent.is_empty() {
            self.write(vec![write], WriteEnd::Nothing);
        }
    }

    /// The nodes that have joined this partition since it last had quorum. A partition with quorum may take them to be
    /// down, and then does not fence them.
    pub fn joined_without_quorum(&self) -> impl Iterator<Item = NodeId> {
        self.quorum.joined_without()
    }
}

//! Who is in the ring and in the process group, and whether they have quorum.

mod names;
mod quorum;

pub(crate) use names::name_announcement;
pub(crate) use quorum::Quorum;

use crate::{Event, NodeConfig};
use cib_core::replica::{self, MemberId};
use cib_core::xml::Document;
use policy_core::coordinator::controller::{self, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use totem_core::member::QuorumChange;
use totem_core::ring::{ConfigurationChange, ConfigurationKind};
use totem_core::wire::RingId;

/// The membership, as far as the ring has delivered it to the services.
#[derive(Clone, Debug, Default)]
pub(crate) struct Membership {
    names: BTreeMap<NodeId, String>,
    ring: Option<RingId>,
    ring_text: String,
    /// The ring that the controller was last told of.
    shown: Option<RingId>,
    /// The ring in which the copies of the CIB were last compared.
    compared: Option<RingId>,
    members: Vec<NodeId>,
    quorate: bool,
    /// The ring that is being installed: set from the transitional configuration until quorum is decided.
    pending_ring: Option<RingId>,
    /// Ascending.
    group: Vec<NodeId>,
    /// Nodes that have left the ring since the services last synchronised, but not the group.
    departed: BTreeSet<NodeId>,
}

/// One step of a change of the group, in which nodes either leave or join. It takes effect with
/// [`Membership::set_group`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Regrouping {
    pub(crate) group: Vec<NodeId>,
    pub(crate) joined: Vec<NodeId>,
    pub(crate) left: Vec<NodeId>,
}

impl Membership {
    pub(crate) fn new(config: &NodeConfig, cib: &Document) -> Self {
        let mut membership = Membership::default();
        membership.configure(config, cib);
        membership
    }

    /// The sequence of the current ring.
    pub(crate) fn sequence(&self) -> Option<u64> {
        self.ring.map(|ring| ring.seq)
    }

    pub(crate) fn ring_text(&self) -> &str {
        &self.ring_text
    }

    /// The nodes in the ring.
    pub(crate) fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// The nodes in the process group, ascending.
    pub(crate) fn group(&self) -> &[NodeId] {
        &self.group
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.quorate
    }

    /// Whether a ring is being installed, and its quorum is not decided yet.
    pub(crate) fn is_changing(&self) -> bool {
        self.pending_ring.is_some()
    }

    /// Returns the event for a new ring; `None` for a transitional configuration.
    pub(crate) fn handle_configuration(&mut self, change: &ConfigurationChange) -> Option<Event> {
        if change.kind != ConfigurationKind::Regular {
            self.departed.extend(change.left.iter().map(|node| node.0));
            // What the old ring still delivers reaches only the members that join the new one.
            self.pending_ring = Some(change.ring);
            return None;
        }
        self.ring = Some(change.ring);
        self.ring_text = change.ring.to_string();
        self.members = change.members.iter().map(|node| node.0).collect();
        let members = self.members.iter().map(|&id| self.name_of(id)).collect();
        Some(Event::Ring { id: self.ring_text.clone(), members })
    }

    /// Returns whether quorum was gained or lost.
    pub(crate) fn handle_quorum(&mut self, change: &QuorumChange) -> bool {
        // A quorum result for an earlier ring says nothing about the one being installed.
        self.pending_ring = self.pending_ring.filter(|ring| *ring != change.ring);
        std::mem::replace(&mut self.quorate, change.quorate) != change.quorate
    }

    /// The members of the new ring have synchronised. Returns the steps for the nodes that left the ring and came back
    /// before that. The group has not noticed, but the two sides have received different messages in between, and the
    /// other side may have seen this node leave. So such a node leaves and joins again.
    pub(crate) fn handle_synchronized(&mut self) -> Vec<Regrouping> {
        self.pending_ring = None;
        let departed = std::mem::take(&mut self.departed);
        self.steps(self.group.clone(), |id| departed.contains(id))
    }

    /// Returns the steps towards a new group. A node that left and came back within one change has missed messages in
    /// between, so it leaves first.
    pub(crate) fn handle_group(&mut self, group: &[NodeId], left: &[NodeId], joined: &[NodeId]) -> Vec<Regrouping> {
        let steps = self.steps(group.to_vec(), |id| left.contains(id) || joined.contains(id) || !group.contains(id));
        self.departed.retain(|id| steps.iter().all(|step| !step.left.contains(id)));
        steps
    }

    fn steps(&self, group: Vec<NodeId>, leaves: impl Fn(&NodeId) -> bool) -> Vec<Regrouping> {
        let (left, rest): (Vec<NodeId>, Vec<NodeId>) = self.group.iter().partition(|id| leaves(id));
        let joined: Vec<NodeId> = group.iter().copied().filter(|id| !rest.contains(id)).collect();
        debug_assert!(rest.iter().all(|id| group.contains(id)), "a node that the new group lacks has left");
        let leaving = (!left.is_empty()).then(|| Regrouping { group: rest, joined: Vec::new(), left });
        let joining = (!joined.is_empty()).then(|| Regrouping { group, joined, left: Vec::new() });
        leaving.into_iter().chain(joining).collect()
    }

    pub(crate) fn set_group(&mut self, group: Vec<NodeId>) {
        self.group = group;
        self.group.sort();
    }

    /// The view for the controller, once in each ring.
    pub(crate) fn poll_view(&mut self) -> Option<controller::View> {
        debug_assert!(self.shown.is_none() || self.ring.is_some(), "only an installed ring is shown");
        let ring = self.ring.filter(|_| self.shown != self.ring)?;
        self.shown = Some(ring);
        let members = self.members.iter().map(|&id| (id, self.name_of(id))).collect();
        Some(controller::View { sequence: ring.seq, members, quorate: self.quorate })
    }

    /// Makes [`Self::poll_view`] give the same ring again, because its quorum, a name or the controller is new.
    pub(crate) fn repeat_view(&mut self) {
        self.shown = None;
    }

    /// Whether the copies of the CIB have yet to be compared in this ring. Other nodes may have lost each other while
    /// this node lost nobody, so all do that in each new ring.
    pub(crate) fn needs_comparison(&self) -> bool {
        self.compared != self.ring && !self.group.is_empty()
    }

    /// The view and the members for a comparison of the copies.
    pub(crate) fn begin_comparison(&mut self) -> (replica::View, Vec<MemberId>) {
        self.compared = self.ring;
        let view = replica::View { number: self.view_number(), sequence: self.sequence().unwrap_or(1) };
        (view, self.group.iter().map(|&id| MemberId(id)).collect())
    }

    /// A number for the current membership of the group: the same on all its members, and another one for each other
    /// membership.
    pub(crate) fn view_number(&self) -> u32 {
        debug_assert!(self.group.is_sorted(), "all members hash the group in the same order");
        let ring = self.ring.map_or([0, 0], |r| [u64::from(r.rep.0), r.seq]);
        let numbers = ring.into_iter().chain(self.group.iter().map(|&id| u64::from(id)));
        // FNV-1a over the numbers.
        let hash = numbers
            .flat_map(u64::to_be_bytes)
            .fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3));
        (hash ^ (hash >> 32)) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::wire::NodeId as Node;

    #[test]
    fn a_node_that_is_back_before_the_group_has_missed_it_leaves_and_joins() {
        let mut membership = Membership::default();
        membership.set_group(vec![2, 1]);
        let (kind, ring) = (ConfigurationKind::Transitional, RingId { rep: Node(1), seq: 8 });
        let change = ConfigurationChange { kind, ring, members: vec![Node(1)], left: vec![Node(2)], joined: vec![] };
        assert_eq!(membership.handle_configuration(&change), None);
        assert!(membership.is_changing());

        let leaves = Regrouping { group: vec![1], joined: vec![], left: vec![2] };
        let joins = Regrouping { group: vec![1, 2], joined: vec![2], left: vec![] };
        assert_eq!(membership.handle_synchronized(), [leaves, joins]);
        assert!(!membership.is_changing() && membership.handle_synchronized().is_empty());
    }
}

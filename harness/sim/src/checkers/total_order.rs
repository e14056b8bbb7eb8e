//! Invariant 1 for a whole cluster: gives the checker of extended virtual synchrony everything that nodes submit and
//! deliver.

use crate::NodeIx;
use crate::evs::{Event, Evs, Token, Violation};
use harness_node::Order;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;
use totem_core::wire::{NodeId, RingId};

/// The checker, and how it numbers the incarnations of each node.
#[derive(Clone, Debug, Default)]
pub(crate) struct TotalOrder {
    evs: Evs,
    incarnations: FxHashMap<(u32, u32), u32>,
    /// The ids of new machines. The others count from 1.
    ids: BTreeMap<NodeIx, u32>,
    /// Where each ring begins to count. The checker gets the distance from there, which does not wrap around.
    pub(crate) first_sequence: u32,
}

impl TotalOrder {
    fn id(&self, node: NodeIx) -> u32 {
        self.ids.get(&node).copied().unwrap_or(node as u32 + 1)
    }

    /// A new machine takes the place of a node.
    pub(crate) fn renumber(&mut self, node: NodeIx, id: u32) {
        self.ids.insert(node, id);
    }

    /// A node starts with this incarnation number.
    pub(crate) fn started(&mut self, node: NodeIx, incarnation: u32) {
        let restarts = self.evs.incarnation(NodeId(self.id(node)));
        self.incarnations.insert((self.id(node), incarnation), restarts);
        self.evs.starts_outside(NodeId(self.id(node)));
    }

    /// A node has ended. `forgot`: its stored ring sequence is lost, too.
    pub(crate) fn gone(&mut self, node: NodeIx, forgot: bool) {
        // A crash by itself breaks no invariant.
        let _ = self.evs.observe(NodeId(self.id(node)), Event::Crashed { forgot });
    }

    /// A node ends in this ring, and is owed no more of its messages. Its services may not have heard of the ring yet.
    pub(crate) fn ends_in(&mut self, node: NodeIx, ring: RingId) {
        self.evs.stands_outside(ring, NodeId(self.id(node)));
    }

    /// A node has joined the group.
    pub(crate) fn joined(&mut self, node: NodeIx) {
        let _ = self.evs.observe(NodeId(self.id(node)), Event::Joined);
    }

    /// Takes what a Pacemaker has seen. It is in the rings, but not in the group.
    pub(crate) fn observe_outsider(&mut self, node: NodeIx, order: &Order) {
        if let Order::Changed(change) = order {
            self.evs.stands_outside(change.ring, NodeId(self.id(node)));
        }
    }

    fn token(&self, node: u32, incarnation: u32, count: u32) -> Token {
        let incarnation = self.incarnations.get(&(node, incarnation)).copied().unwrap_or(u32::MAX);
        Token { node: NodeId(node), incarnation, count }
    }

    /// Takes what a node has submitted or seen.
    pub(crate) fn observe(&mut self, node: NodeIx, order: &Order) -> Result<(), Violation> {
        let at = NodeId(self.id(node));
        match *order {
            Order::Submitted { incarnation, count } => {
                let token = self.token(at.0, incarnation, count);
                self.evs.observe(at, Event::Submitted(token))
            }
            Order::Delivered { from, incarnation, count, ring, seq, safe } => {
                let token = self.token(from, incarnation, count);
                let seq = seq.wrapping_sub(self.first_sequence);
                self.evs.observe(at, Event::Delivered { token, from: NodeId(from), ring, seq, safe })
            }
            Order::Changed(ref change) => self.evs.observe(at, Event::Changed(change)),
        }
    }

    /// Call this when the cluster is settled. Finds gaps, and messages that never came back. `alive` are the nodes that
    /// run.
    pub(crate) fn finish(&self, alive: impl Iterator<Item = NodeIx>) -> Result<(), Violation> {
        let alive: Vec<NodeId> = alive.map(|node| NodeId(self.id(node))).collect();
        self.evs.finish(&alive)
    }

    /// Messages delivered so far, at all nodes.
    pub(crate) fn deliveries(&self) -> u64 {
        self.evs.deliveries()
    }
}

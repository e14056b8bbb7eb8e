//! Services joined by a perfect ring per partition. They synchronise in lockstep, as [TM-14.3] wants it. A round may
//! take time: a quorum device that owes its poll holds it up.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use testnet::{Channel, Group};
use totem_core::sync::{Progress, Service, ServiceMessage, SyncPhase};
use totem_core::wire::{ByteOrder, NodeId, RingId};

pub(crate) struct Member<S> {
    pub(crate) service: S,
    /// Members of the last ring, for transitional lists.
    last: Vec<NodeId>,
    pub(crate) ring: RingId,
    /// Whether the ring's round is over: before that the node serves nobody.
    pub(crate) settled: bool,
}

/// A synchronisation that is not over.
struct Round {
    members: Vec<NodeId>,
    ready: BTreeSet<NodeId>,
}

pub(crate) struct Rings<S> {
    pub(crate) running: BTreeMap<u32, Member<S>>,
    /// Partitions of the network, each a set of node ids, running or not.
    pub(crate) partitions: Vec<Vec<u32>>,
    pub(crate) now: Duration,
    channel: Channel<Bytes>,
    rounds: Vec<Round>,
    sequence: u64,
}

impl<S: Service> Rings<S> {
    /// So many connected nodes, none of which runs. Rings are numbered from `sequence` on.
    pub(crate) fn new(size: u32, sequence: u64) -> Self {
        let (running, partitions) = (BTreeMap::new(), vec![(1..=size).collect()]);
        Rings { running, partitions, now: Duration::ZERO, channel: Channel::new(), rounds: Vec::new(), sequence }
    }

    /// Starts a node, which is in no ring until [`Self::form_rings`].
    pub(crate) fn add(&mut self, node: u32, service: S) {
        self.running.insert(node, Member { service, last: Vec::new(), ring: RingId::default(), settled: false });
    }

    /// Nodes crash.
    pub(crate) fn kill(&mut self, nodes: &[u32]) {
        for node in nodes {
            self.running.remove(node);
        }
        self.form_rings();
    }

    pub(crate) fn split(&mut self, partitions: Vec<Vec<u32>>) {
        self.partitions = partitions;
        self.form_rings();
    }

    /// A new ring in every partition whose running members are not those of the ring they are in.
    pub(crate) fn form_rings(&mut self) {
        for partition in self.partitions.clone() {
            let members: Vec<NodeId> =
                partition.iter().filter(|n| self.running.contains_key(n)).map(|n| NodeId(*n)).collect();
            let changed = members.iter().any(|n| {
                let member = &self.running[&n.0];
                member.last != members || member.ring != self.running[&members[0].0].ring
            });
            if changed {
                self.begin_round(&members);
            }
        }
        self.regroup(self.memberships());
        self.pump();
    }

    fn begin_round(&mut self, members: &[NodeId]) {
        self.sequence += 4;
        let ring = RingId::new(*members.iter().min().expect("a ring has members"), self.sequence);
        let before: BTreeMap<NodeId, RingId> = members.iter().map(|n| (*n, self.running[&n.0].ring)).collect();
        for round in &mut self.rounds {
            round.members.retain(|n| !members.contains(n));
        }
        self.rounds.retain(|round| !round.members.is_empty());
        for node in members {
            let together: Vec<NodeId> = members
                .iter()
                .copied()
                .filter(|other| other == node || (before[other] == before[node] && before[node] != RingId::default()))
                .collect();
            let now = self.now;
            let member = self.running.get_mut(&node.0).expect("members run");
            if !member.settled {
                member.service.handle_sync(now, SyncPhase::Abort);
            }
            let transitional = if member.last.is_empty() { Vec::new() } else { together };
            member.service.handle_sync(now, SyncPhase::Init { transitional: &transitional, members, ring });
            (member.ring, member.settled, member.last) = (ring, false, members.to_vec());
        }
        self.rounds.push(Round { members: members.to_vec(), ready: BTreeSet::new() });
    }

    /// Lets every round go as far as it goes now.
    pub(crate) fn pump(&mut self) {
        self.settle();
        let mut rounds = std::mem::take(&mut self.rounds);
        for round in &mut rounds {
            for node in &round.members {
                let (now, running) = (self.now, &mut self.running);
                let Some(member) = running.get_mut(&node.0) else { continue };
                if member.service.handle_sync(now, SyncPhase::Process) == Progress::Done {
                    round.ready.insert(*node);
                }
            }
        }
        self.settle();
        let (over, open): (Vec<_>, Vec<_>) =
            rounds.into_iter().partition(|round| round.members.iter().all(|n| round.ready.contains(n)));
        for node in over.iter().flat_map(|round| &round.members) {
            let (now, running) = (self.now, &mut self.running);
            if let Some(member) = running.get_mut(&node.0) {
                member.service.handle_sync(now, SyncPhase::Activate);
                member.settled = true;
            }
        }
        self.rounds = open;
        self.settle();
    }

    /// Rings with their members, lowest first.
    pub(crate) fn memberships(&self) -> Vec<Vec<u32>> {
        let mut rings: BTreeMap<RingId, Vec<u32>> = BTreeMap::new();
        for (id, member) in &self.running {
            rings.entry(member.ring).or_default().push(*id);
        }
        let mut all: Vec<_> = rings.into_values().collect();
        all.sort();
        all
    }
}

impl<S: Service> Group for Rings<S> {
    type Message = Bytes;

    fn channel(&mut self) -> &mut Channel<Bytes> {
        &mut self.channel
    }

    fn poll_broadcast(&mut self, node: u32) -> Option<Bytes> {
        let outgoing = self.running.get_mut(&node)?.service.poll_send()?;
        Some([outgoing.head, outgoing.payload].concat().into())
    }

    fn handle_message(&mut self, node: u32, from: u32, data: &Bytes) {
        let function = u16::from_le_bytes([data[0], data[1]]);
        let message = ServiceMessage { from: NodeId(from), function, order: ByteOrder::Little, data: data.clone() };
        if let Some(member) = self.running.get_mut(&node).filter(|member| member.ring != RingId::default()) {
            member.service.handle_message(self.now, &message).expect("own messages decode");
        }
    }
}

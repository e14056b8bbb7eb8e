//! One-way connectivity: nodes that send but do not receive, as behind a firewall that drops inbound traffic.
//!
//! Under the plain rules of GATHER, such a node disrupts healthy ones in two ways. If it receives during only part of
//! an attempt, it declares some of them failed, and the others believe it [TM-8.5]. And once it is alone, each of its
//! messages makes them gather until their consensus timers expire [TM-8.7].

use super::Ring;
use crate::wire::{Body, Datagram, Join, NodeId};
use std::time::Duration;

use std::collections::BTreeMap;

/// How often an attempt is repeated because reception was interrupted. Bounded, so that a ring forms under heavy loss.
const REPEATS: u8 = 3;
/// This many consecutive joins may be lost by chance.
const LOST_JOINS: u32 = 4;

/// Evidence about connectivity in each direction.
#[derive(Clone, Debug, Default)]
pub(super) struct Reception {
    /// When this node began to wait for answers, or got the last one.
    since: Duration,
    /// Whether any has come, and the longest time without one.
    answered: bool,
    longest_silence: Duration,
    /// Attempts that were repeated since the last ring.
    repeated: u8,
    /// Nodes that were given up and have been in no ring with this one since, and when each may be invited next.
    given_up: BTreeMap<NodeId, Duration>,
}

impl Reception {
    /// An attempt begins.
    pub(super) fn listen(&mut self, now: Duration) {
        (self.since, self.answered, self.longest_silence) = (now, false, Duration::ZERO);
    }

    /// The join of another node has come.
    pub(super) fn hear(&mut self, now: Duration) {
        self.longest_silence = self.longest_silence.max(now - self.since);
        (self.since, self.answered) = (now, true);
    }

    /// Whether a node has to prove with a join that it receives, before it is waited for.
    pub(super) fn has_given_up(&self, node: NodeId) -> bool {
        self.given_up.contains_key(&node)
    }
}

impl Ring {
    /// Whether the last attempt proves nothing about silent nodes, because this node's own reception was interrupted. A
    /// healthy node in COMMIT may be silent for a token timeout, so only the rest of the consensus timeout may be
    /// missed.
    pub(super) fn must_listen_again(&mut self) -> bool {
        let (timers, reception) = (&self.config.timers, &mut self.reception);
        let harmless = timers.consensus.saturating_sub(timers.token).max(timers.join * LOST_JOINS + timers.send_join);
        let silence = reception.longest_silence.max(self.now - reception.since);
        let again = reception.answered && silence > harmless && reception.repeated < REPEATS;
        reception.repeated += u8::from(again);
        again
    }

    /// A ring is installed: notes who was left out.
    pub(super) fn note_given_up(&mut self) {
        let Reception { given_up, repeated, .. } = &mut self.reception;
        *repeated = 0;
        given_up.retain(|node, _| !self.new_memb.contains(node));
        for &node in self.failed.iter().filter(|node| !self.leavers.contains(node)) {
            if given_up.len() < crate::wire::MAX_NODES {
                given_up.insert(node, self.now);
            }
        }
    }

    /// Answers a message from the ring of a node that was given up with a join to that node alone. If it hears, it
    /// gathers, and its joins make this ring gather, too. Returns false for any other node.
    pub(super) fn invite(&mut self, node: NodeId) -> bool {
        let Some(due) = self.reception.given_up.get_mut(&node) else { return false };
        if *due <= self.now {
            *due = self.now + self.config.timers.join;
            let (ring_seq, proc, width) = (self.ring.seq, self.memb.clone(), self.own_width());
            let join = Join { system_from: self.me, ring_seq, proc, failed: Vec::new(), width };
            self.counters.memb_join_tx += 1;
            self.unicast(node, Datagram::new(self.me, Body::Join(join)).encode());
        }
        true
    }
}

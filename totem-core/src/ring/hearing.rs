//! Nodes that send and do not hear, as behind a firewall that drops what comes in.
//!
//! By the rules of GATHER alone, such a node harms those that are well in two ways. If it hears for a part of an
//! attempt, it finds some of them silent and names them as failed, and the others believe it [TM-8.5]. And once it is
//! alone, each of its messages makes them gather and wait for its answer until their consensus timers expire, again and
//! again [TM-8.7].

use super::Ring;
use crate::wire::{Body, Datagram, Join, NodeId};
use std::time::Duration;

use std::collections::BTreeMap;

/// How often an attempt is repeated because this node has not heard throughout. A ring must also form where much is
/// lost.
const REPEATS: u8 = 3;
/// So many joins in a row may be lost without any meaning.
const LOST_JOINS: u32 = 4;

/// Whether this node hears the others, and they this node.
#[derive(Debug, Default)]
pub(super) struct Hearing {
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

impl Hearing {
    /// An attempt begins.
    pub(super) fn listen(&mut self, now: Duration) {
        (self.since, self.answered, self.longest_silence) = (now, false, Duration::ZERO);
    }

    /// The join of another node has come.
    pub(super) fn hear(&mut self, now: Duration) {
        self.longest_silence = self.longest_silence.max(now - self.since);
        (self.since, self.answered) = (now, true);
    }

    /// Whether a node has to show that it hears, by a join, before it is waited for.
    pub(super) fn has_given_up(&self, node: NodeId) -> bool {
        self.given_up.contains_key(&node)
    }
}

impl Ring {
    /// Whether the attempt that has just ended proves nothing about those who did not answer, because this node heard
    /// others only for a part of it. A node that is well may be silent for a token timeout, in COMMIT. So one has to
    /// listen for that long, and may miss the rest of the consensus timeout.
    pub(super) fn must_listen_again(&mut self) -> bool {
        let (timers, hearing) = (&self.config.timers, &mut self.hearing);
        let harmless = timers.consensus.saturating_sub(timers.token).max(timers.join * LOST_JOINS + timers.send_join);
        let silence = hearing.longest_silence.max(self.now - hearing.since);
        let again = hearing.answered && silence > harmless && hearing.repeated < REPEATS;
        hearing.repeated += u8::from(again);
        again
    }

    /// A ring is installed: notes who was left out.
    pub(super) fn note_given_up(&mut self) {
        let Hearing { given_up, repeated, .. } = &mut self.hearing;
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
        let Some(due) = self.hearing.given_up.get_mut(&node) else { return false };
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

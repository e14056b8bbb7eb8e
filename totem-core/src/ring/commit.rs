//! COMMIT: the commit token collects what each member has of its old ring. [TM-8.6]

use super::seq::{lt, max};
use super::{Output, Ring, State, Timer, nodes};
use crate::wire::{Body, CommitEntry, CommitToken, Datagram, NodeId, OrfToken, RingId};
use twox_hash::XxHash3_128;

/// The low bits of a salted ring sequence, which are a hash. The others count.
const HASH_MASK: u64 = (1 << 24) - 1;

impl Ring {
    /// The representative starts a ring of all nodes that agreed.
    pub(super) fn create_commit_token(&mut self) {
        let mut members: Vec<_> = self.candidates().into_iter().map(|n| (n, CommitEntry::default())).collect();
        members.sort_by_key(|m| m.0);
        let ring = RingId::new(self.me, self.next_sequence(&members));
        self.commit(CommitToken { token_seq: 0, ring, retrans_flg: 0, memb_index: 0, members });
    }

    /// A sequence above all that were seen in a join, so that the new ring is later than the old ring of each member.
    ///
    /// A node that has lost its sequence counts from the beginning again. With the hash, it repeats an id only for the
    /// same members, and only if all of them have lost theirs. So no member mistakes the ring for one that it knows.
    fn next_sequence(&self, members: &[(NodeId, CommitEntry)]) -> u64 {
        let Some(salt) = self.salt else { return self.ring_seq_max.saturating_add(4) };
        let ids = members.iter().flat_map(|member| member.0.0.to_le_bytes());
        let bytes: Vec<u8> = salt.to_le_bytes().into_iter().chain(ids).collect();
        (self.ring_seq_max | HASH_MASK).saturating_add(1) | (XxHash3_128::oneshot(&bytes) as u64 & HASH_MASK)
    }

    pub(super) fn on_commit_token(&mut self, token: CommitToken) {
        let members: Vec<NodeId> = token.members.iter().map(|m| m.0).collect();
        match self.state {
            State::Stopped | State::Operational => {}
            State::Gather => {
                let mine = members.get(token.memb_index as usize) == Some(&self.me);
                // The sequence rejects delayed tokens of earlier attempts. The member list must be the agreed one, or
                // nodes would install the same ring id with different members.
                if mine && token.ring.seq > self.ring.seq && nodes::same(&members, &self.candidates()) {
                    // A member names this node's abandoned ring as its old one, so it has installed it. Do the same
                    // before filling in the entry, or the two would appear to come from different rings.
                    if token.members[..token.memb_index as usize].iter().any(|m| m.1.ring == self.ring) {
                        self.install_unfinished();
                    }
                    self.commit(token);
                }
            }
            State::Commit => {
                // Recover only on the second rotation, when every member sees the same complete set of entries.
                let complete = token.memb_index as usize == members.len();
                if complete && token.ring == self.ring && members == self.new_memb {
                    self.recover(token);
                }
            }
            State::Recovery => {
                // The token is back a second time, so all members are in RECOVERY. A retransmitted copy must not create
                // a second ordering token.
                if self.me == self.ring.rep && token.ring == self.ring && !self.originated_token {
                    self.originate_token();
                }
            }
        }
    }

    /// Enters COMMIT with a token whose next free entry is this node's.
    fn commit(&mut self, mut token: CommitToken) {
        // Saved once per installed ring. After a failed attempt `self.ring` names a ring that was never installed, and
        // the messages to recover are still those of the one before.
        if !self.old_saved {
            self.old_saved = true;
            self.old_ring = self.ring;
            self.old_aru = self.my_aru;
            self.old_high_seq = self.my_high_seq;
        }
        // The entry below names the old ring to the others, so the abandoned ring can no longer be installed.
        self.unfinished = None;
        self.new_memb = token.members.iter().map(|m| m.0).collect();
        self.fill_entry(&mut token);
        let next = token.memb_index as usize % token.members.len();
        let (ring, target) = (token.ring, token.members[next].0);
        self.token_target = target;
        // The sequence must be durable before the token that can form the ring is sent.
        self.outputs.push_back(Output::PersistRingSequence(ring.seq));
        if self.config.nodes.is_empty() || self.config.nodes.contains(&target) {
            token.token_seq = token.token_seq.wrapping_add(1);
            self.send_commit_token(token);
        }
        self.timers.cancel(Timer::Join);
        self.timers.cancel(Timer::Consensus);
        self.timers.cancel(Timer::SendJoin);
        self.ring = ring;
        self.ring_seq_max = ring.seq;
        self.state = State::Commit;
        self.reset_token_timers();
        self.counters.commit_entered += 1;
        self.counters.continuous_gather = 0;
        (self.my_trc, self.my_pbl, self.my_cbl) = (0, 0, 0);
    }

    /// Step 2: writes what this node has received, and finds out which members of the same old ring lack messages.
    fn fill_entry(&mut self, token: &mut CommitToken) {
        let index = token.memb_index as usize;
        self.received_flg = self.my_aru == self.my_high_seq;
        token.members[index].1 = CommitEntry {
            ring: self.old_ring,
            aru: self.old_aru,
            high_delivered: self.my_high_delivered,
            received: u32::from(self.received_flg),
        };
        let filled = &mut token.members[..=index];
        let same_ring = |e: &CommitEntry| e.ring == self.old_ring;
        // A member without gaps may still have missed the last messages. Only a higher aru of another member shows
        // that.
        let high = filled.iter().filter(|m| same_ring(&m.1)).map(|m| m.1.aru).fold(self.old_aru, max);
        for (_, entry) in filled.iter_mut().filter(|m| same_ring(&m.1) && lt(m.1.aru, high)) {
            entry.received = 0;
        }
        self.received_flg = filled[index].1.received != 0;
        token.memb_index += 1;
    }

    fn send_commit_token(&mut self, token: CommitToken) {
        let datagram = self.encode_commit(token);
        self.counters.memb_commit_token_tx += 1;
        self.saved_token = Some((self.token_target, datagram.clone()));
        self.unicast(self.token_target, datagram);
        self.start(Timer::TokenRetransmit, self.config.timers.token_retransmit);
    }

    /// The second rotation of the commit token.
    pub(super) fn forward_commit_token(&mut self, mut token: CommitToken) {
        token.token_seq = token.token_seq.wrapping_add(1);
        self.send_commit_token(token);
    }

    /// The first ordering token of the ring.
    fn originate_token(&mut self) {
        self.originated_token = true;
        self.set_retrans_flg = !self.retrans.is_empty();
        let token = OrfToken {
            seq: self.first_seq,
            token_seq: self.first_seq,
            aru: self.first_seq.wrapping_sub(1),
            aru_addr: self.me,
            ring: self.ring,
            retrans_flg: u32::from(self.set_retrans_flg),
            ..OrfToken::default()
        };
        let mut d = Datagram::new(self.me, Body::Token(token));
        d.header.target = self.token_target.0;
        let datagram = d.encode();
        self.counters.orf_token_tx += 1;
        self.saved_token = Some((self.token_target, datagram.clone()));
        self.unicast(self.token_target, datagram);
        self.reset_token_timers();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ring::{Config, Identity};
    use std::time::Duration;

    #[test]
    fn the_member_before_the_wrap_around_lacks_messages() {
        let identity = Identity { node: NodeId(2), ring_sequence: 0, seed: 0 };
        let mut ring = Ring::new(Config::default(), identity, Duration::ZERO);
        ring.old_aru = 2;
        let behind = CommitEntry { ring: ring.old_ring, aru: u32::MAX, high_delivered: u32::MAX, received: 1 };
        let members = vec![(NodeId(1), behind), (NodeId(2), CommitEntry::default())];
        let mut token = CommitToken { token_seq: 1, ring: ring.ring, retrans_flg: 0, memb_index: 1, members };
        ring.fill_entry(&mut token);
        assert_eq!([0, 1].map(|i| token.members[i].1.received), [0, 1]);
    }
}

//! RECOVERY: old-ring messages are exchanged on the new ring, which is then installed. [TM-10]

use super::deliver::Mode;
use super::seq::{le, lt, max, min};
use super::store::Stored;
use super::{ConfigurationChange, ConfigurationKind, Notice, Output, Ring, State, nodes};
use crate::wire::{CommitToken, ENCAPSULATED, Header, MULTICAST_LEN, MulticastHeader, OrfToken};
use bytes::{Bytes, BytesMut};

impl Ring {
    /// [TM-10.1]
    pub(super) fn recover(&mut self, token: CommitToken) {
        self.notice(Notice::Recovery);
        self.discard_tokens = false;
        let first = self.first_seq;
        self.recovery.reset(first);
        self.retrans.clear();
        let entries = token.members.clone();
        self.state = State::Recovery;
        self.forward_commit_token(token);
        self.my_token_seq = first.wrapping_sub(1);

        let entry = |node| entries.iter().find(|m| m.0 == node).map(|m| m.1);
        // Having been a member is not enough: a node that has installed another ring since has a different history, and
        // must be reported as leaving and joining.
        let survived = |node| entry(node).is_some_and(|e| e.ring == self.old_ring);
        self.trans_memb = self.memb.iter().copied().filter(|&n| survived(n)).collect();
        self.deliver_memb.clone_from(&self.trans_memb);
        let survivors = || self.trans_memb.iter().filter_map(|&n| entry(n));
        // If one of them has delivered a message in the old configuration, safe messages included, all of them must
        // deliver it there.
        let delivered = survivors().map(|e| e.high_delivered).fold(self.my_high_delivered, max);
        if survivors().any(|e| e.received == 0) {
            // Everything above the lowest aru may be missing somewhere. All resend what they have, because no single
            // member needs to have all of it.
            let low = survivors().map(|e| e.aru).fold(self.old_high_seq, min);
            self.copy_old_messages(low);
        }
        self.old_delivered = delivered;

        (self.my_aru, self.my_high_seq, self.install_seq, self.last_released) = (first, first, first, first);
        (self.my_aru_count, self.my_seq_unchanged) = (0, 0);
        (self.retrans_flg_count, self.rotation_count) = (0, 0);
        self.token_held = false;
        self.reset_token_timers();
        self.counters.recovery_entered += 1;
        self.counters.continuous_gather = 0;
    }

    /// Sends all messages of the old ring after `low` that this node has again, inside messages of the new ring.
    fn copy_old_messages(&mut self, low: u32) {
        let (head, span) = (self.regular.head(), self.regular.span());
        for seq in (0..span).map(|i| head.wrapping_add(i)) {
            if self.retrans.len() >= self.config.recovery_limit {
                break;
            }
            if lt(low, seq)
                && le(seq, self.old_high_seq)
                && let Some(stored) = self.regular.get(seq)
            {
                self.retrans.push_back(stored.datagram.clone());
            }
        }
    }

    /// Wraps the next old-ring message for the new ring. [TM-4.8]
    pub(super) fn encapsulate(header: &MulticastHeader, inner: &Bytes) -> Bytes {
        let mut out = BytesMut::with_capacity(MULTICAST_LEN + inner.len());
        out.resize(MULTICAST_LEN, 0);
        header.write(&mut out);
        out.extend_from_slice(inner);
        out.freeze()
    }

    /// Handles the part of each token about the progress of recovery. [TM-10.2]
    pub(super) fn recovery_token(&mut self, token: &mut OrfToken) {
        if !self.retrans.is_empty() {
            if token.retrans_flg == 0 {
                token.retrans_flg = 1;
                self.set_retrans_flg = true;
            }
        } else if token.retrans_flg != 0 && self.set_retrans_flg {
            // Only the member that set the flag clears it. Another one with a backlog sets it again within the
            // rotation.
            token.retrans_flg = 0;
            self.set_retrans_flg = false;
        }
        self.retrans_flg_count = if token.retrans_flg == 0 { self.retrans_flg_count.saturating_add(1) } else { 0 };
        // Clear on two successive visits: nobody had anything left to resend for a whole rotation, so `token.seq` is
        // the last recovery message.
        if self.retrans_flg_count == 2 {
            self.install_seq = token.seq;
        }
        if self.retrans_flg_count >= 2 && !self.received_flg && le(self.install_seq, self.my_aru) {
            self.received_flg = true;
            self.deliver_memb.clone_from(&self.trans_memb);
        }
        self.rotation_count =
            if self.retrans_flg_count >= 3 && le(self.install_seq, token.aru) { self.rotation_count + 1 } else { 0 };
        // The aru has to cover that message on two successive visits, because a member later in the rotation may still
        // lower it. Only then do all have the same old messages to deliver.
        if self.rotation_count == 2 {
            self.install();
            (self.rotation_count, self.retrans_flg_count) = (0, 0);
        }
    }

    /// Enters OPERATIONAL. [TM-10.3]
    pub(super) fn install(&mut self) {
        self.originated_token = false;
        self.consensus.clear();
        self.old_saved = false;
        // Before any delivery, so that all survivors deliver from the same set of messages.
        self.unwrap_recovered();

        let keep = std::mem::replace(&mut self.my_aru, self.old_aru);
        let left = nodes::minus(&self.memb, &self.trans_memb);
        let joined = nodes::minus(&self.new_memb, &self.trans_memb);
        // A safe message belongs to the old configuration only if all its members had it. The evidence is that a
        // survivor has delivered it, which all survivors read from the same commit token.
        self.safe_to = self.old_delivered;
        self.deliver(self.old_high_seq, Mode::Normal);

        self.memb.clone_from(&self.new_memb);
        self.set_retrans_flg = false;
        self.outputs.push_back(Output::Configuration(ConfigurationChange {
            kind: ConfigurationKind::Transitional,
            ring: self.ring,
            members: self.trans_memb.clone(),
            left: left.clone(),
            joined: Vec::new(),
        }));
        self.waiting = true;
        // Messages that perhaps not all members of the old ring have are delivered only among the members that are also
        // in the new one.
        self.safe_to = self.old_high_seq;
        self.deliver(self.old_high_seq, Mode::Normal);
        // What is still missing now, no survivor has, so all of them skip the same gaps.
        self.deliver(self.old_high_seq, Mode::Skip);
        self.my_aru = keep;
        // Only now, because safe messages of nodes that left had to be delivered before.
        for &node in &left {
            self.outputs.push_forget(node);
        }
        self.outputs.push_back(Output::Configuration(ConfigurationChange {
            kind: ConfigurationKind::Regular,
            ring: self.ring,
            members: self.new_memb.clone(),
            left: Vec::new(),
            joined: joined.clone(),
        }));
        if !joined.is_empty() {
            self.normal.restart();
        }
        self.note_given_up();
        self.switch_stores();
        self.announce(joined, left);
    }

    /// Step 2: puts old-ring messages that came inside new-ring ones in their old places.
    fn unwrap_recovered(&mut self) {
        for seq in (1..self.recovery.span()).map(|i| self.recovery.head().wrapping_add(i)) {
            if lt(self.my_aru, seq) {
                break;
            }
            let Some(outer) = self.recovery.get(seq) else { continue };
            if outer.datagram[4] != ENCAPSULATED {
                continue;
            }
            let inner = outer.datagram.slice(MULTICAST_LEN..);
            let Ok(header) = Header::decode(&inner) else { continue };
            let Ok(fields) = MulticastHeader::read(&inner, header.order) else { continue };
            // Merging partitions recover on the same new ring. Sequence numbers of another old ring mean nothing here.
            if header.kind != crate::wire::Kind::Multicast || fields.ring != self.old_ring {
                continue;
            }
            let seq = fields.seq;
            if self.regular.insert(Stored::new(inner, header.order, &fields)) && lt(self.old_high_seq, seq) {
                self.old_high_seq = seq;
            }
        }
    }

    /// Steps 9 and 10: the new ring's messages become the ordinary ones; recovery messages are never delivered as such.
    fn switch_stores(&mut self) {
        std::mem::swap(&mut self.regular, &mut self.recovery);
        self.recovery.reset(self.first_seq);
        (self.my_last_aru, self.sent_aru) = (self.first_seq, self.first_seq);
        let mut high = self.first_seq;
        for seq in (0..self.regular.span()).map(|i| self.regular.head().wrapping_add(i)) {
            if le(seq, self.my_high_seq) && self.regular.contains(seq) {
                high = seq;
            }
        }
        self.my_high_delivered = high;
        self.last_released = high;
        self.safe_to = high;
        self.regular.release(high);
        self.proc.clone_from(&self.new_memb);
        self.failed.clear();
    }

    fn announce(&mut self, joined: Vec<crate::wire::NodeId>, left: Vec<crate::wire::NodeId>) {
        let silent = nodes::minus(&left, &self.leavers);
        self.notice(Notice::Membership { ring: self.ring, joined, left });
        if !silent.is_empty() {
            self.notice(Notice::NoLeaveMessage(silent));
        }
        self.leavers.clear();
        self.state = State::Operational;
        self.installed_at = Some(self.now);
        self.received_flg = true;
        self.counters.operational_entered += 1;
        self.counters.continuous_gather = 0;
        self.watch_pause();
        self.old_ring = self.ring;
        self.set_width();
    }
}

//! Joins and leaves: proposals, and agreement with them. [TM-8.5]

use super::{GatherReason, Notice, Ring, State, nodes};
use crate::wire::Join;

/// No cluster ever forms this many rings. If a larger value were accepted, real sequences would never be accepted
/// again.
const RING_SEQ_LIMIT: u64 = 1 << 62;

impl Ring {
    pub(super) fn on_join(&mut self, join: Join, leave: bool) {
        if !self.is_known(join.system_from) {
            return;
        }
        if join.ring_seq >= RING_SEQ_LIMIT {
            self.counters.rx_msg_dropped += 1;
            self.counters.refuse("invalid ring sequence");
            return;
        }
        match join.width {
            0 => self.native_peers.remove(&join.system_from),
            width => self.native_peers.insert(join.system_from, width),
        };
        // [TM-8.5] step 0: joins that waited while the driver paused are outdated.
        if self.paused_at == Some(self.now) && join.system_from != self.me {
            self.notice(Notice::Pause(self.config.timers.token / 2));
            return;
        }
        self.ring_seq_max = self.ring_seq_max.max(join.ring_seq);
        if join.system_from != self.me {
            self.reception.hear(self.now);
        }
        match self.state {
            State::Stopped => {}
            State::Operational => {
                // A member's join with an older sequence is a delayed one from the formation of this ring.
                let stale = self.memb.contains(&join.system_from) && join.ring_seq < self.ring.seq;
                if !stale && !join.failed.contains(&self.me) {
                    self.process_join(&join, leave);
                }
            }
            State::Gather => {
                if !self.is_late_exclusion(&join) {
                    self.process_join(&join, leave);
                }
            }
            State::Commit => {
                if self.concerns_new_ring(&join) || self.has_restarted_gather(&join) {
                    self.process_join(&join, leave);
                    if self.state == State::Commit {
                        self.gather(GatherReason::JoinCommit);
                    }
                }
            }
            State::Recovery => {
                if self.concerns_new_ring(&join) {
                    self.counters.recovery_token_lost += 1;
                    self.process_join(&join, leave);
                    if self.state == State::Recovery {
                        self.gather(GatherReason::JoinRecovery);
                    }
                }
            }
        }
    }

    fn concerns_new_ring(&self, join: &Join) -> bool {
        // Joins from before the commit token carry a lower sequence, and must not abort the ring that they agreed to.
        self.new_memb.contains(&join.system_from) && join.ring_seq >= self.ring.seq
    }

    /// Whether a member of the next ring gathers again, with a node that is new to this one or without one that it has
    /// agreed to. It is not going to pass on the commit token, so this node need not wait until the token's timer
    /// expires. The first happens when several nodes start at the same time. If the second were ignored, this node
    /// would learn too late who gave up whom, and might side with the one that does not hear.
    fn has_restarted_gather(&self, join: &Join) -> bool {
        let has_news = !nodes::subset(&join.proc, &self.proc) || !nodes::subset(&join.failed, &self.failed);
        self.new_memb.contains(&join.system_from) && has_news && !self.is_late_exclusion(join)
    }

    /// Whether a join that excludes this node may have been sent before this node's ring was formed. If the sender
    /// means the new ring, it repeats the join. If such a join were taken for an answer to this node's present lists,
    /// the node would exclude the sender, and the sender the node in return. Nodes that have just formed separate rings
    /// would then exclude each other until their consensus timers expire, perhaps again and again.
    fn is_late_exclusion(&self, join: &Join) -> bool {
        let formed = self.installed_at.is_some_and(|at| self.now < at + self.config.timers.join);
        formed && join.failed.contains(&self.me)
    }

    fn process_join(&mut self, join: &Join, leave: bool) {
        if leave {
            if let Some(&leaver) = join.failed.last() {
                nodes::add(&mut self.leavers, leaver);
            }
            self.notice(Notice::Leave(join.system_from));
        }
        let mut merged = false;
        // Only identical lists count as agreement. With a subset, two nodes could commit to different memberships.
        if nodes::same(&join.proc, &self.proc) && nodes::same(&join.failed, &self.failed) {
            if !leave && !self.consensus.contains(&join.system_from) {
                self.consensus.push(join.system_from);
                self.reset_backoff();
            } else if !leave && self.state == State::Gather && join.system_from != self.me {
                return; // A repetition cannot complete the consensus.
            }
            if self.agreed() {
                return;
            }
        } else {
            self.reset_backoff();
            let nothing_new = nodes::subset(&join.proc, &self.proc) && nodes::subset(&join.failed, &self.failed);
            if !nothing_new && !self.failed.contains(&join.system_from) {
                self.merge(join);
                merged = true;
            }
        }
        if !merged && self.state == State::Operational {
            self.gather(GatherReason::JoinOperational);
        }
    }

    /// Step 3: checks whether all agree. Returns true if this node went on to COMMIT. Outside of GATHER, the set of
    /// nodes that agreed is from an earlier attempt (or empty), and a new attempt follows anyway.
    fn agreed(&mut self) -> bool {
        if self.state != State::Gather || !self.consensus_reached() {
            return false;
        }
        if self.failed_to_recv {
            self.failed_to_recv = false;
            self.proc = vec![self.me];
            self.failed.clear();
            self.create_commit_token();
            return true;
        }
        // All candidates have the same lists, so exactly one of them creates the token.
        if self.candidates().iter().min() == Some(&self.me) {
            self.create_commit_token();
            return true;
        }
        false
    }

    /// Step 5: takes over new entries of the other node's lists, and starts again. Entries that are not believed change
    /// nothing, and do not start GATHER again either. Otherwise two nodes that do not believe each other's failed lists
    /// would answer each other's joins for ever, at the speed of the network, and the consensus timer of neither would
    /// ever expire.
    fn merge(&mut self, join: &Join) {
        let before = (self.proc.len(), self.failed.len());
        for &node in &join.proc {
            self.add_proc(node);
        }
        let excluded = join.failed.contains(&self.me);
        if excluded {
            // No ring can contain both. Excluding the sender in return lets each side reach consensus.
            nodes::add(&mut self.failed, join.system_from);
        } else if self.memb.contains(&join.system_from) {
            // Only members are believed, so that an outsider with a bad network cannot split a working ring.
            for &node in &join.failed {
                if self.failed.len() < crate::wire::MAX_NODES {
                    nodes::add(&mut self.failed, node);
                }
            }
        }
        if self.state == State::Gather && before == (self.proc.len(), self.failed.len()) {
            return;
        }
        // Third nodes believe whichever of the two they hear first. The answer must not overtake the join that it
        // answers.
        if excluded && nodes::minus(&join.proc, &join.failed).len() > 1 {
            self.gather_silently(GatherReason::MergeJoin);
        } else {
            self.gather(GatherReason::MergeJoin);
        }
    }
}

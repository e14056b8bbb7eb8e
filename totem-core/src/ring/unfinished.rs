//! A ring that some members have installed, and others not: the token was lost in the last rotation of RECOVERY.
//!
//! Under [TM-10] alone, the two sides come from different rings when they meet again, so each sees the other leave and
//! join although both were healthy. But a ring is installed only after all members have every recovery message
//! [TM-10.2]. So a member that learns of an installation before its next COMMIT can install the ring, too.

use super::seq::le;
use super::{Ring, State, nodes};
use crate::wire::Join;

/// What a recovery had received when it was abandoned, with nothing missing. The messages stay in their store until the
/// next one begins.
#[derive(Clone, Debug)]
pub(super) struct Unfinished {
    aru: u32,
    high_seq: u32,
}

impl Ring {
    /// RECOVERY ends without a ring.
    pub(super) fn note_unfinished(&mut self) {
        // `install_seq` is valid from the second visit with a clear flag. With a message missing, this node would
        // deliver less than the members that have installed the ring.
        let complete = self.retrans_flg_count >= 2 && le(self.install_seq, self.my_aru);
        self.unfinished = complete.then_some(Unfinished { aru: self.my_aru, high_seq: self.my_high_seq });
    }

    /// The sender of this join has installed the ring that it names.
    pub(super) fn on_installed_elsewhere(&mut self, join: &Join) {
        if self.state != State::Recovery && self.unfinished.is_none() {
            return;
        }
        let members = &self.new_memb;
        if join.ring_seq == self.ring.seq && members.contains(&join.system_from) && nodes::subset(members, &join.proc) {
            if self.state == State::Recovery {
                self.abandon_recovery();
            }
            self.install_unfinished();
        }
    }

    /// Installs the ring whose recovery was abandoned, if there is one. GATHER goes on as it stands.
    pub(super) fn install_unfinished(&mut self) {
        let Some(Unfinished { aru, high_seq }) = self.unfinished.take() else { return };
        // `install` resets these lists, but they belong to the membership round in progress.
        let lists = (self.proc.clone(), self.failed.clone(), self.consensus.clone(), self.leavers.clone());
        (self.my_aru, self.my_high_seq) = (aru, high_seq);
        self.install();
        (self.proc, self.failed, self.consensus, self.leavers) = lists;
        self.state = State::Gather;
    }
}

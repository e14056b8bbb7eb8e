//! Exponential backoff of repeated joins.
//!
//! After a crash, all survivors repeat their joins to all others until the consensus timeout, which grows with the
//! cluster. At a fixed interval, that traffic is cubic in the number of nodes.

use super::{Ring, State, Timer};
use std::time::Duration;

/// Up to this many nodes, joins cost little, and keep the configured interval.
const SMALL_CLUSTER: usize = 10;
/// The repetitions at the configured interval, so that ordinary loss does not delay a ring.
const FAST_JOINS: u32 = 16;
/// The fewest joins that another node is sent within its consensus timeout, whenever that has started.
const JOINS_PER_CONSENSUS: u32 = 64;
/// The fewest within the time by which that timeout exceeds the token timeout. A node that hears none for so long
/// [repeats its attempt](Ring::must_listen_again). Also the fewest within a token timeout, which is all that a node
/// waits after a consensus without a commit token.
const JOINS_PER_MARGIN: u32 = 8;

impl Ring {
    /// The join timer has expired.
    pub(super) fn repeat_join(&mut self) {
        if matches!(self.state, State::Gather | State::Commit) {
            self.send_join();
            self.repeated_joins = self.repeated_joins.saturating_add(1);
            self.start(Timer::Join, self.join_interval());
        }
    }

    /// Returns to the configured interval, because another node may be waiting for this node's join.
    pub(super) fn reset_backoff(&mut self) {
        if self.state == State::Gather && self.join_interval() > self.config.timers.join {
            self.start(Timer::Join, self.config.timers.join);
        }
        self.repeated_joins = 0;
    }

    fn join_interval(&self) -> Duration {
        let timers = &self.config.timers;
        if self.proc.len() <= SMALL_CLUSTER || self.repeated_joins <= FAST_JOINS {
            return timers.join;
        }
        let margin = timers.consensus.saturating_sub(timers.token).min(timers.token);
        let longest = (timers.consensus / JOINS_PER_CONSENSUS).min(margin / JOINS_PER_MARGIN);
        let factor = 2u32.saturating_pow(self.repeated_joins - FAST_JOINS);
        timers.join.saturating_mul(factor).min(longest).max(timers.join)
    }
}

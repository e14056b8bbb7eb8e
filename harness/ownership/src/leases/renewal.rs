//! Renews the lease of this node through the ring ([OW-10.1]).
//!
//! A request is a safe message. If it comes back in a ring with quorum, then every member has received it.

use crate::rules::{Rule, Rules};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A request for a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The sender's clock, at the latest when it sent this.
    pub sent: Duration,
    /// It counts only when it has come back a second time. The vote of a quorum device may have ended before it was
    /// sent, and that is announced only behind it.
    pub repeats: bool,
}

/// The requests of one node. This runs beside the ring, so that a queue of older messages delays none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Renewal {
    has_quorum: bool,
    /// A ring is being installed, and its quorum is not decided.
    is_changing: bool,
    unsent: Option<Request>,
    acknowledged: Option<Duration>,
    pub(crate) rules: Rules,
}

impl Renewal {
    /// Asks for the lease again.
    pub fn renew(&mut self, now: Duration, has_device: bool) {
        self.unsent = Some(Request { sent: now, repeats: has_device && self.rules.has(Rule::RepeatWithDevice) });
    }

    /// Passes the request that waits to `send`, which returns whether the ring has taken it. Returns the same.
    pub fn send(&mut self, send: impl FnOnce(Request) -> bool) -> bool {
        self.unsent.take_if(|request| send(*request)).is_some()
    }

    /// A membership change has begun, or has ended.
    pub fn handle_change(&mut self, is_changing: bool) {
        self.is_changing = is_changing;
    }

    /// The loss of quorum ends the lease early.
    pub fn handle_quorum(&mut self, has_quorum: bool) {
        self.has_quorum = has_quorum;
        self.acknowledged.take_if(|_| !has_quorum);
    }

    /// A request of this node has come back, and all members have it. Returns whether that renews the lease.
    pub fn handle_delivery(&mut self, request: Request) -> bool {
        if !self.has_quorum || (self.is_changing && self.rules.has(Rule::RenewInDecidedRing)) {
            return false;
        }
        if request.repeats {
            self.unsent.get_or_insert(Request { repeats: false, ..request });
            return false;
        }
        self.acknowledged = self.acknowledged.max(Some(request.sent));
        true
    }

    /// When the last request was sent that a quorum has acknowledged.
    pub fn acknowledged(&self) -> Option<Duration> {
        self.acknowledged
    }

    /// Moves all times back, for the model checker.
    #[cfg(test)]
    pub(crate) fn age(&mut self, by: Duration) {
        let times = self.unsent.iter_mut().map(|request| &mut request.sent).chain(&mut self.acknowledged);
        times.for_each(|at| *at = at.saturating_sub(by));
    }
}

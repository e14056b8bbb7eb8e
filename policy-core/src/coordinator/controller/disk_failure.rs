//! A coordinator whose disk fails steps down in favour of a node that can still write.

use super::fsa::Input;
use super::{Controller, State};
use std::time::Duration;

/// How often it calls an election.
const ATTEMPTS: u8 = 3;
/// The time between them. Nodes do not win within two seconds after they have lost an election ([CT-3.5]), and each one
/// that they lose counts.
const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// Whether this node's disk fails, and its attempts to step down.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskFailure {
    failing: bool,
    attempts: u8,
    /// When it may call the next election.
    next: Duration,
}

impl Controller {
    /// Reports whether this node's disk fails; call it again after each failed write. Meanwhile the node votes with age
    /// zero, and so loses to all others in every release. A coordinator calls an election if `others` says that another
    /// member can still write.
    pub fn handle_disk(&mut self, now: Duration, fails: bool, others: bool) {
        self.disk_failure.failing = fails;
        if !fails || !others {
            // The age of its votes stays until the next change of the group, as that of all nodes.
            self.disk_failure.attempts = 0;
        }
        if !fails {
            return;
        }
        self.update_age(now);
        let is_established = matches!(self.state, State::Idle | State::PolicyEngine | State::TransitionEngine);
        if self.is_dc
            && is_established
            && others
            && self.disk_failure.attempts < ATTEMPTS
            && self.disk_failure.next <= now
        {
            self.disk_failure.attempts += 1;
            self.disk_failure.next = now + RETRY_INTERVAL;
            self.append(Input::Election);
            self.run(now);
        }
    }

    /// Takes the age of this process for the next elections.
    pub(super) fn update_age(&mut self, now: Duration) {
        let age = self.me.age + now.saturating_sub(self.started);
        self.elector.set_age(if self.disk_failure.failing { Duration::ZERO } else { age });
    }
}

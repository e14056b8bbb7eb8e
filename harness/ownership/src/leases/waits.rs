//! Decides that the lease of an absent node has ended, and that its machine has been reset ([OW-10.3]).

use super::RENEWAL_INTERVAL;
use crate::rules::{Rule, Rules};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The longest time between two inputs that counts. A clock that jumps forward shortens a wait by no more.
const LONGEST_STEP: Duration = RENEWAL_INTERVAL.saturating_add(Duration::from_millis(100));

/// What one node knows of the last requests that the others can have had acknowledged. Inputs may come late, but must
/// come in the order of the ring.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Waits {
    now: Duration,
    /// From then on, no absent node has had a request acknowledged that this one has not received.
    since: Duration,
    /// When the last request of each node has arrived, after that.
    heard: BTreeMap<u32, Duration>,
    /// The members that have not yet told their declarations since the last one joined.
    silent: BTreeSet<u32>,
    /// When this node sent its last request that a quorum has acknowledged.
    acknowledged: Option<Duration>,
    pub(crate) rules: Rules,
}

impl Waits {
    /// Time has passed. Call this before any other input, and once in each [`RENEWAL_INTERVAL`].
    pub fn handle_time(&mut self, now: Duration) {
        let skipped = now.saturating_sub(std::mem::replace(&mut self.now, now)).saturating_sub(LONGEST_STEP);
        if !skipped.is_zero() {
            self.heard.values_mut().chain([&mut self.since]).for_each(|at| *at += skipped);
        }
    }

    /// Absent nodes may have had quorum until now: this node has gained it, or a device has given it its vote anew.
    pub fn restart(&mut self) {
        self.since = self.now;
        self.heard.clear();
    }

    /// Nodes have joined, which may have been with the absent ones until now. These are the members.
    pub fn handle_join(&mut self, members: impl IntoIterator<Item = u32>) {
        if self.rules.has(Rule::RestartAtJoin) {
            self.restart();
        }
        self.silent = members.into_iter().filter(|_| self.rules.has(Rule::HearAllMembers)).collect();
    }

    /// A member has told all declarations that it knows, or has left.
    pub fn stop_awaiting(&mut self, member: u32) {
        // The others may have been a quorum only with it, and it may have been the one that knows of a longer lease.
        self.acknowledged.take_if(|_| self.silent.contains(&member));
        self.silent.remove(&member);
    }

    /// A message of another node about its lease has arrived.
    pub fn handle_request(&mut self, from: u32) {
        self.heard.insert(from, self.now);
    }

    /// A quorum has acknowledged the request that this node sent then.
    pub fn handle_acknowledgement(&mut self, sent: Duration) {
        self.acknowledged = Some(sent);
    }

    /// The wait for an absent node whose machine is reset within `time` of a request, by its own clocks. Each clock may
    /// be wrong by 1/12, which is how fast chrony corrects one.
    pub fn with_drift(time: Duration) -> Duration {
        (time / 11).saturating_mul(13)
    }

    /// When a `wait` for an absent node ends, unless it has to begin anew.
    pub fn end(&self, node: u32, wait: Duration) -> Duration {
        self.heard.get(&node).copied().unwrap_or(self.since).saturating_add(wait)
    }

    /// Whether the members have still been a quorum at that time. News of the opposite may wait in a queue.
    pub fn has_passed(&self, end: Duration) -> bool {
        let proved = if self.rules.has(Rule::RenewAfterWait) { self.acknowledged } else { Some(self.now) };
        self.silent.is_empty() && proved.is_some_and(|sent| sent >= end)
    }

    /// Moves all times back, for the model checker.
    #[cfg(test)]
    pub(crate) fn age(&mut self, by: Duration) {
        let times = self.heard.values_mut().chain([&mut self.now, &mut self.since]).chain(&mut self.acknowledged);
        times.for_each(|at| *at = at.saturating_sub(by));
    }

    /// Keeps only what a wait for this node depends on, so that the model checker has fewer states.
    #[cfg(test)]
    pub(crate) fn focus(&mut self, node: u32) {
        self.since = self.end(node, Duration::ZERO);
        self.heard.clear();
    }
}

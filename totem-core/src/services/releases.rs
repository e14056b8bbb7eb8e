//! Refuses members of releases before 0.6.0. [SV-19.2]
//!
//! Such a member does not know that it is refused: with the `Hello`s of all, it would activate a view and grant leases.
//! So it must never get a `Hello` that counts for it. Members that follow this rule mark their process ids, and send
//! their `Hello`s after those of all unmarked members. The details of these tell 0.6.0 from earlier releases.

#[cfg(test)]
mod tests;

use super::message::Hello;
use super::replica::History;
use crate::groups::Address;
use crate::wire::NodeId;
use std::collections::BTreeSet;

/// The bits that a process id has on Linux.
const PID: u32 = (1 << 22) - 1;
/// The other bits of a marked one.
const MARK: u32 = 0x6d40_0000;

/// The process id under which the services join their group.
pub(super) fn marked(pid: u32) -> u32 {
    MARK | pid & PID
}

/// What is known about the releases in the group. It follows from the total order, so all marked members agree on it.
/// Only whether to leave is each member's own decision.
#[derive(Default)]
pub(super) struct Releases {
    marked: BTreeSet<NodeId>,
    unmarked: BTreeSet<NodeId>,
    /// The unmarked members whose `Hello` has been delivered.
    known: BTreeSet<NodeId>,
    /// Those among them of a release before 0.6.0.
    refused: BTreeSet<NodeId>,
    /// One of the known members has a replica.
    has_state: bool,
    /// The latest history of the known members.
    history: Option<History>,
    /// The lists of voters that they name.
    voters: BTreeSet<BTreeSet<NodeId>>,
    /// This member gives way to those that are left out.
    must_leave: bool,
}

impl Releases {
    pub(super) fn of(group: &[Address]) -> Self {
        let marked = group.iter().filter(|member| member.pid & !PID == MARK).map(|member| member.node).collect();
        let all: BTreeSet<_> = group.iter().map(|member| member.node).collect();
        Self { unmarked: &all - &marked, marked, ..Self::default() }
    }

    /// The same group in a new ring, in which any member may be another program.
    pub(super) fn in_next_ring(&self) -> Self {
        Self { marked: self.marked.clone(), unmarked: self.unmarked.clone(), ..Self::default() }
    }

    /// Whether the release of each member is known, so that this one may send its `Hello`.
    pub(super) fn is_complete(&self) -> bool {
        self.known.len() == self.unmarked.len()
    }

    /// Takes a `Hello` of the present ring and group. Returns whether it was the last one that was awaited.
    pub(super) fn note_hello(&mut self, from: NodeId, hello: &Hello, has_details: bool) -> bool {
        if !self.unmarked.contains(&from) || !self.known.insert(from) {
            return false;
        }
        self.refused.extend((!has_details).then_some(from));
        self.has_state |= hello.history.is_some_and(|history| !history.is_provisional());
        self.history = self.history.max(hello.history);
        self.voters.insert(hello.voters.clone());
        self.is_complete()
    }

    /// Those that are left out cannot go on while a marked member is in the group. So this one leaves if they are a
    /// majority of its own voters, and have all of its history. A later history proves that only with the same voters.
    pub(super) fn decide_on_leaving(&mut self, voters: &BTreeSet<NodeId>, history: Option<History>) {
        let is_majority = 2 * voters.intersection(&self.unmarked).count() > voters.len();
        self.must_leave = is_majority && history <= self.history && self.voters.iter().all(|theirs| theirs == voters);
    }

    pub(super) fn must_leave(&self) -> bool {
        self.must_leave
    }

    pub(super) fn refused(&self) -> &BTreeSet<NodeId> {
        &self.refused
    }

    /// Whether the unmarked members are left out of the views. Those of 0.6.0 would count a refused member, so they
    /// cannot take part beside one.
    pub(super) fn excludes_unmarked(&self) -> bool {
        !self.refused.is_empty() && self.is_complete()
    }

    pub(super) fn excludes(&self, node: NodeId) -> bool {
        self.excludes_unmarked() && self.unmarked.contains(&node)
    }

    /// Whether a member that is left out has a replica.
    pub(super) fn excludes_state(&self) -> bool {
        self.excludes_unmarked() && self.has_state
    }

    /// The members that take part in views.
    pub(super) fn participants(&self) -> BTreeSet<NodeId> {
        if self.excludes_unmarked() { self.marked.clone() } else { &self.marked | &self.unmarked }
    }
}

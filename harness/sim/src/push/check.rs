//! The invariants of a push, checked on the disks and ring members of the nodes.
//!
//! Nodes may end with different files only if one was absent from a push, or if a commit was sent and the tool has not
//! reported success.

use super::node::{DEAD_ADDRESS, Node, Version};
use std::time::Duration;

/// How long a member may take to count the votes of a new ring. Until then it reports its last decision.
const RECOUNT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Violation {
    /// The tool reports success, but a participant lacks the change or can still roll it back.
    FalseSuccess,
    /// The tool reports that nothing has changed, but a node has the change.
    FalseRollback,
    /// The tool commits a change with which participants cannot reach each other.
    BrokenChangeCommitted,
    /// The tool commits although a participant had rolled back before its last status.
    CommitAfterRollback,
    /// A node ends with files that were never committed, or that a successful push has replaced.
    Uncommitted,
    /// Long after the last fault, the tool still runs or an undo record is left.
    Unfinished,
    /// A node ends with another `corosync.conf` in use than its own, or with a key that is on no disk. (With
    /// `crypto_model: metronome` the links change keys only together, so a node that has missed the commit of a key may
    /// restore its file and keep using the new key.)
    NotInUse,
    /// All nodes end with the same files, but not in one ring.
    SplitRing,
    /// Two rings without a common member have quorum, and not because both use `two_node`.
    TwoQuorums,
}

pub(super) fn ensure(holds: bool, violation: Violation) -> Result<(), Violation> {
    if holds { Ok(()) } else { Err(violation) }
}

pub(super) struct Checker {
    /// The versions with which each node may end.
    allowed: Vec<Vec<Version>>,
    /// The nodes to which the last commit was sent.
    participants: Vec<usize>,
    /// The files of each node when it last reported its status.
    at_last_status: Vec<Version>,
    two_quorums_since: Option<Duration>,
}

impl Checker {
    pub(super) fn new(nodes: &[Node]) -> Checker {
        let allowed = nodes.iter().map(|node| vec![node.disk.version()]).collect();
        Checker {
            allowed,
            participants: Vec::new(),
            two_quorums_since: None,
            at_last_status: nodes.iter().map(|node| node.disk.version()).collect(),
        }
    }

    pub(super) fn check_quorums(&mut self, now: Duration, nodes: &[Node]) -> Result<(), Violation> {
        let rings = nodes.iter().filter_map(|node| Some(&node.process.as_ref()?.ring));
        let all = rings.map(|ring| (ring.member.status(), ring.config.quorum.two_node));
        let quorate: Vec<_> = all.filter(|(status, _)| status.quorate).collect();
        let split = quorate.iter().filter(|(_, two_node)| !two_node).any(|(one, _)| {
            quorate.iter().any(|(other, _)| !one.ring.members.iter().any(|id| other.ring.members.contains(id)))
        });
        self.two_quorums_since = split.then(|| self.two_quorums_since.unwrap_or(now));
        ensure(self.two_quorums_since.is_none_or(|since| now < since + RECOUNT), Violation::TwoQuorums)
    }

    pub(super) fn status_reported(&mut self, node: usize, on_disk: Version) {
        self.at_last_status[node] = on_disk;
    }

    pub(super) fn commit_requested(&mut self, ids: &[String], new: &Version) -> Result<(), Violation> {
        self.participants = ids.iter().map(|id| id.parse::<usize>().unwrap() - 1).collect();
        self.participants.iter().for_each(|node| self.allowed[*node].push(new.clone()));
        // It is the first node's address, and can only be tried between that node and another participant.
        let tried = self.participants.contains(&0) && self.participants.len() > 1;
        ensure(!(tried && new.conf.contains(DEAD_ADDRESS)), Violation::BrokenChangeCommitted)?;
        ensure(self.participants.iter().all(|node| self.at_last_status[*node] == *new), Violation::CommitAfterRollback)
    }

    pub(super) fn succeeded(&mut self, nodes: &[Node], new: &Version) -> Result<(), Violation> {
        self.participants.iter().try_for_each(|&index| {
            self.allowed[index] = vec![new.clone()];
            let Node { disk, process, .. } = &nodes[index];
            let in_use = process.as_ref().is_none_or(|process| process.ring.uses(new));
            ensure(disk.version() == *new && disk.undo_record.is_none() && in_use, Violation::FalseSuccess)
        })
    }

    pub(super) fn rolled_back(nodes: &[Node], new: &Version) -> Result<(), Violation> {
        let uses = |node: &Node| node.process.as_ref().is_some_and(|process| process.ring.uses(new));
        ensure(!nodes.iter().any(|node| node.disk.version() == *new || uses(node)), Violation::FalseRollback)
    }

    /// Returns whether all nodes have the same files.
    pub(super) fn finish(&self, nodes: &[Node]) -> Result<bool, Violation> {
        let agree = nodes.iter().all(|node| node.disk.version() == nodes[0].disk.version());
        for (node, allowed) in nodes.iter().zip(&self.allowed) {
            let (version, ring) = (node.disk.version(), &node.process.as_ref().expect("restarted").ring);
            ensure(node.disk.undo_record.is_none(), Violation::Unfinished)?;
            ensure(allowed.contains(&version), Violation::Uncommitted)?;
            let uses_key_of = |other: &Node| ring.uses(&Version { key: other.disk.version().key, ..version.clone() });
            ensure(nodes.iter().any(uses_key_of), Violation::NotInUse)?;
            ensure(!agree || ring.member.status().ring.members.len() == nodes.len(), Violation::SplitRing)?;
        }
        Ok(agree)
    }
}

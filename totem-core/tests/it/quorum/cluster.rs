//! Vote quorum services on perfect rings.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::synchronized::Rings;
use testnet::Group;
use totem_core::config::QuorumSection;
use totem_core::quorum::{Options, Refusal, Roster, VoteQuorum};
use totem_core::sync::Service;
use totem_core::wire::NodeId;

pub(crate) struct Cluster {
    pub(crate) rings: Rings<VoteQuorum>,
    pub(crate) size: u32,
    section: QuorumSection,
    votes: BTreeMap<u32, u32>,
    /// Whether nodes start with [`VoteQuorum::require_agreement`].
    pub(crate) agreement: bool,
}

impl Cluster {
    pub(crate) fn new(size: u32, section: QuorumSection, votes: BTreeMap<u32, u32>) -> Self {
        Cluster { rings: Rings::new(size, 1), size, section, votes, agreement: false }
    }

    fn votes_of(&self, node: u32) -> u32 {
        self.votes.get(&node).copied().unwrap_or(1)
    }

    pub(crate) fn options(&self, node: u32) -> Result<Options, Refusal> {
        let all = (1..=self.size).map(|n| self.votes_of(n)).sum();
        let roster = Roster { own_votes: self.votes_of(node), nodes: self.size, votes: all };
        Options::at_start(&self.section, Some(roster), 0, &mut Vec::new())
    }

    /// Starts nodes that are not running; the ring they find is formed at once.
    pub(crate) fn start(&mut self, nodes: &[u32]) -> Result<(), Refusal> {
        for node in nodes {
            let mut service = VoteQuorum::new(NodeId(*node), self.options(*node)?, 0);
            if self.agreement {
                service.require_agreement();
            }
            self.rings.add(*node, service);
        }
        self.rings.form_rings();
        Ok(())
    }

    /// The running nodes read a file with so many nodes of one vote, one after the other.
    pub(crate) fn reload(&mut self, size: u32, section: QuorumSection) {
        (self.size, self.section, self.rings.partitions) = (size, section, vec![(1..=size).collect()]);
        for node in self.rings.running.keys().copied().collect::<Vec<_>>() {
            let roster = Roster { own_votes: 1, nodes: size, votes: size };
            self.rings.running.get_mut(&node).expect("it runs").service.reconfigure(&self.section, Some(roster));
            self.rings.settle();
        }
    }

    /// Nodes shut down gracefully.
    pub(crate) fn leave(&mut self, nodes: &[u32]) {
        for node in nodes {
            if let Some(member) = self.rings.running.get_mut(node) {
                member.service.leave();
            }
            self.rings.settle();
            self.rings.kill(&[*node]);
        }
    }

    pub(crate) fn next_timer(&self) -> Option<Duration> {
        self.rings.running.values().filter_map(|m| m.service.poll_timeout()).min()
    }

    /// Moves to a moment and lets the timers that are due fire.
    pub(crate) fn move_to(&mut self, now: Duration) {
        self.rings.now = self.rings.now.max(now);
        let now = self.rings.now;
        for member in self.rings.running.values_mut() {
            if member.service.poll_timeout().is_some_and(|at| at <= now) {
                member.service.handle_timeout(now);
            }
        }
        self.rings.pump();
    }

    /// Lets time pass, with every timer at its moment.
    pub(crate) fn wait(&mut self, time: Duration) {
        let end = self.rings.now + time;
        while let Some(at) = self.next_timer().filter(|at| *at <= end) {
            self.move_to(at);
        }
        self.rings.now = end;
    }
}

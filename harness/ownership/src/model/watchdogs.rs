//! Fencing by watchdogs in the model. Whether it is true follows from the target's inventory and declaration.
//!
//! This model has no clock. It assumes that a wait is long enough, which [`super::leases`] checks.

use super::{ALL, Action, Beginnings, Cluster, Fencer, Forming, Node, Packet, Rule, START, World};
use super::{Order, bounds, explore, is_full, name, nodes_of};
use crate::leases::{Declaration, Output, ResetTime, Votes};
use std::time::Duration;

pub(super) const TIME: ResetTime = ResetTime { seconds: 10, total: Some(Duration::from_secs(15)) };

impl Fencer {
    pub(super) fn nodes(self) -> usize {
        if self == Fencer::WatchdogsWithArbiter { 2 } else { 3 }
    }

    pub(super) fn votes(self) -> Votes {
        Votes {
            nodes: (0..).take(self.nodes()).map(|id| (id, 1)).collect(),
            device: 3 - self.nodes() as u32,
            expected: 0,
        }
    }

    pub(super) fn is_quorum(self, members: u8) -> bool {
        members.count_ones() >= 2 || self == Fencer::WatchdogsWithArbiter
    }
}

impl Node {
    pub(super) fn drain_watchdogs(&mut self) {
        while let Some(output) = self.watchdogs.poll_output() {
            match output {
                Output::Broadcast(message) => self.outbox.push_back(Packet::Watchdogs(message)),
                Output::Store(stored) => self.unstored = Some(stored),
            }
        }
    }

    /// The first declaration waits for the disk, which is quick then.
    pub(super) fn limit_lease(&mut self) {
        let is_first = self.disk == Default::default();
        self.watchdogs.declare(Declaration::Limited(TIME));
        if is_first {
            self.drain_watchdogs();
            self.store();
            self.watchdogs.declare(Declaration::Limited(TIME));
        }
    }

    /// A node that loses quorum leaves the in-sync replicas, as one does that shuts down.
    pub(super) fn excuse_unlimited(&mut self) {
        if self.is_leaving && self.record.has_quorum && self.record.is_settled() {
            for absent in nodes_of(0b111).filter(|&it| self.watchdogs.is_unlimited(it as u32)).map(name) {
                if self.record.unknown().any(|it| *it == absent) {
                    self.record.excuse(absent);
                }
            }
        }
    }

    pub(super) fn store(&mut self) {
        if let Some(stored) = self.unstored.take() {
            self.disk = stored.clone();
            self.watchdogs.handle_stored(stored);
        }
    }
}

impl World {
    /// Whether a node counts another one as reset if it waits. All members have answered its query.
    pub(super) fn may_await_watchdog(&self, by: usize, target: usize) -> bool {
        let members = self.with_ring_of(by);
        self.nodes[by].ring == Some((self.rings, members))
            && self.fencer.is_quorum(members)
            && nodes_of(members).all(|at| at != target && self.nodes[at].outbox.is_empty())
            && matches!(self.nodes[by].watchdogs.of(target as u32), Some(Declaration::Limited(_)))
    }

    /// The wait ends. A target that was allowed to stop its watchdog has done so, and has kept its service.
    pub(super) fn await_watchdog(&mut self, by: usize, target: usize) {
        let Node { watchdogs, inventory, .. } = &*self.nodes[target];
        self.restart(target, !watchdogs.may_leave(inventory.entries().is_empty()));
        for at in nodes_of(self.with_ring_of(by)) {
            self.with(at, |node| {
                node.record.handle_fencing_began(name(by), name(target));
                node.record.handle_fencing_ended(name(by), true);
            });
        }
    }

    /// Whether a confirmation would end a withdrawal.
    pub(super) fn may_confirm(&self, by: usize, target: usize) -> bool {
        let is_absent = self.nodes[by].ring.is_some_and(|ring| nodes_of(ring.1).all(|at| at != target));
        is_absent && self.nodes[by].watchdogs.is_unlimited(target as u32)
    }

    pub(super) fn confirm(&mut self, by: usize, target: usize) {
        self.restart(target, true);
        for at in nodes_of(self.with_ring_of(by)) {
            self.with(at, |node| {
                node.record.handle_confirmation(name(target));
                node.watchdogs.handle_confirmation(target as u32);
            });
        }
    }
}

const BOTH: Action = Action::Form(0b011, Forming::Direct);
const RUNNING: &[Action] = &[ALL, START];
const MIGRATED: &[Action] = &[ALL, START, Action::Order(0, Order::MigrateTo(1))];
const THIRD_DOWN: &[Action] = &[ALL, START, Action::Leave(2), Action::Restart(2), BOTH];
const PAIR: &[Action] = &[BOTH, START];
const PEER_DOWN: &[Action] = &[BOTH, START, Action::Leave(1), Action::Restart(1), Action::Form(0b001, Forming::Direct)];

fn cluster(fencer: Fencer, beginnings: Beginnings, limits: [u8; 4], without: Option<Rule>) -> Cluster {
    Cluster { beginnings, bounds: bounds(limits), without, is_clone: false, fencer }
}

#[test]
#[ignore = "slow"]
fn a_resource_never_runs_twice_with_watchdogs() {
    let all: &[[u8; 4]] =
        if is_full() { &[[1, 3, 2, 0], [2, 2, 1, 0], [1, 3, 1, 1], [3, 1, 1, 0]] } else { &[[1, 2, 1, 0]] };
    for &limits in all {
        assert_eq!(explore(cluster(Fencer::Watchdogs, &[&[ALL], RUNNING, MIGRATED, THIRD_DOWN], limits, None)), None);
        assert_eq!(explore(cluster(Fencer::WatchdogsWithArbiter, &[&[BOTH], PAIR, PEER_DOWN], limits, None)), None);
    }
}

/// The confirmed node boots, fences the one that has taken the confirmation, and runs the resource.
#[test]
fn a_confirmation_hides_no_later_withdrawal() {
    let after_boot = |absent: u8, present: u8| {
        let [absent, present] = [absent, present].map(|members| Action::Form(members, Forming::Direct));
        [START, Action::Withdraw(0), absent, Action::Confirm(1, 0), present, Action::Fence(0, 1), START]
    };
    let cases = [
        (Fencer::Watchdogs, ALL, after_boot(0b110, 0b101)),
        (Fencer::WatchdogsWithArbiter, BOTH, after_boot(0b010, 0b001)),
    ];
    for (fencer, first, rest) in cases {
        let actions: &'static [Action] = [&[first][..], &rest].concat().leak();
        let beginnings: Beginnings = vec![actions].leak();
        assert_eq!(World::new(fencer, None).after(actions).roles, [Some(crate::Role::Started), None, None]);
        assert_eq!(explore(cluster(fencer, beginnings, [1, 2, 1, 0], None)), None);
        assert!(explore(cluster(fencer, beginnings, [1, 2, 1, 0], Some(Rule::StayArmed))).is_some());
    }
}

#[test]
#[ignore = "slow"]
fn each_rule_of_watchdogs_is_needed() {
    let cases: [(Rule, Fencer, Beginnings, [u8; 4]); 6] = [
        (Rule::StayArmed, Fencer::Watchdogs, &[RUNNING], [1, 1, 1, 0]),
        (Rule::RecordBeforeStart, Fencer::WatchdogsWithArbiter, &[&[BOTH]], [2, 1, 1, 1]),
        (Rule::RecordTarget, Fencer::Watchdogs, &[MIGRATED], [1, 1, 1, 0]),
        (Rule::ExchangeDeclarations, Fencer::Watchdogs, &[THIRD_DOWN], [1, 2, 1, 0]),
        (Rule::ReachEveryQuorum, Fencer::WatchdogsWithArbiter, &[PEER_DOWN], [1, 2, 1, 0]),
        (Rule::StoreBeforeAcknowledging, Fencer::WatchdogsWithArbiter, &[PAIR], [1, 3, 1, 1]),
    ];
    for (rule, fencer, beginnings, limits) in cases {
        assert!(explore(cluster(fencer, beginnings, limits, Some(rule))).is_some(), "{rule:?} is not needed");
        assert_eq!(explore(cluster(fencer, beginnings, limits, None)), None);
    }
}

/// The same holds of a node in maintenance, which need not even have an unlimited lease.
#[test]
#[ignore = "slow"]
fn an_absent_node_with_an_unlimited_lease_must_not_be_excused() {
    const CUT_OFF: &[Action] =
        &[ALL, Action::Leave(0), Action::Form(0b110, Forming::Direct), Action::Order(2, Order::Start)];
    assert!(explore(cluster(Fencer::WatchdogsWithExcuses, &[CUT_OFF], [1, 2, 1, 0], None)).is_some());
    assert_eq!(explore(cluster(Fencer::Watchdogs, &[CUT_OFF], [1, 2, 1, 0], None)), None);
}

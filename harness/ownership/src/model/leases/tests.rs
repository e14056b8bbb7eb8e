//! The searches, and their bounds.

use super::Action::{self, Configure, Confirm, Form, Maintenance, Reboot, Slow, Step, Vote};
use super::Part::{Disk, Inbox, Outbox};
use super::Quorum::{self, Arbiter, Majority, TieBreaker};
use super::{Bounds, Cluster, LONG_TOKEN, Mutation, QUICK, RECOVERS, SAFE, SLOW_DEVICE, Setup};
use crate::model::is_full;
use crate::rules::Rule;
use stateright::{Checker, HasDiscoveries, Model};

/// Changes, faults and slow parts.
type Limits = [u8; 3];

/// Explores all states within the bounds. Returns a counterexample if there is one, and whether a machine recovers.
fn explore(setup: Setup, beginnings: Vec<Vec<Action>>, [changes, faults, slow]: Limits) -> (Option<Vec<Action>>, bool) {
    let bounds = Bounds { changes, faults, slow };
    let checker = Cluster { setup, beginnings, bounds }.checker();
    let checker = checker.finish_when(HasDiscoveries::AnyFailures).spawn_dfs().join();
    let found = checker.discovery(SAFE).map(stateright::Path::into_actions);
    println!("{bounds:?}, {setup:?}: {} states, {found:?}", checker.unique_state_count());
    (found, checker.discovery(RECOVERS).is_some())
}

fn assert_safe(quorum: Quorum) {
    let all: &[Limits] = match (quorum.all().count_ones(), is_full()) {
        (..=3, false) => &[[3, 1, 0], [2, 0, 1]],
        (..=3, true) => &[[4, 1, 0], [3, 2, 0], [3, 0, 1], [2, 1, 1]],
        (_, false) => &[[2, 0, 0]],
        (_, true) => &[[3, 0, 0], [2, 1, 0]],
    };
    let whole = |timers| vec![Configure(timers), Form(quorum.all())];
    let mut beginnings = vec![whole(QUICK), whole(LONG_TOKEN)];
    if quorum.has_device() {
        beginnings.extend([0, 1].map(|node| vec![Form(0b11), Vote(Some(node)), Form(1 << node)]));
    }
    let mut recovers = false;
    for &limits in all {
        let (found, has_recovered) = explore(Setup { quorum, mutation: None }, beginnings.clone(), limits);
        assert_eq!(found, None);
        recovers |= has_recovered;
    }
    assert!(recovers, "it never happens that {RECOVERS}");
}

#[test]
#[ignore = "slow"]
fn a_majority_outwaits_a_lease() {
    assert_safe(Majority(5));
    assert_safe(Majority(3));
}

#[test]
#[ignore = "slow"]
fn a_node_with_the_arbiter_outwaits_a_lease() {
    assert_safe(Arbiter);
}

#[test]
#[ignore = "slow"]
fn a_half_with_the_tie_breaker_outwaits_a_lease() {
    // Of two nodes, only the one with the tie breaker can wait.
    [TieBreaker(2, 1), TieBreaker(4, 0), TieBreaker(4, 1)].into_iter().for_each(assert_safe);
}

/// In each case the holder's machine loses a write, and boots with longer timers while it is alone with the arbiter.
#[test]
#[ignore = "slow"]
fn a_later_boot_keeps_to_a_declaration_that_its_disk_has_lost() {
    let confirmed = [Maintenance, Form(0b10), Confirm(1)];
    let cases = [
        // Its first declaration.
        [&[Slow(0, Disk), Form(0b11), Step(0, Disk), Reboot(0)][..], &[Configure(SLOW_DEVICE)]].concat(),
        // Its first limit, which a confirmation would bring into force.
        [&[Slow(0, Disk), Form(0b11)][..], &confirmed, &[Configure(SLOW_DEVICE)]].concat(),
        // The same with a shorter limit.
        [&SHORTENED[..], &confirmed, &[Configure(LONG_TOKEN)]].concat(),
    ];
    for case in cases {
        let beginning = [&case[..], &ALONE].concat();
        assert_eq!(explore(Setup { quorum: Arbiter, mutation: None }, vec![beginning], [2, 0, 0]).0, None);
    }
}

const SHORTENED: [Action; 4] = [Configure(LONG_TOKEN), Form(0b11), Slow(0, Disk), Configure(QUICK)];
const ALONE: [Action; 3] = [Vote(Some(0)), Form(0b01), Slow(0, Outbox)];

/// Each search fails with its mutation, and only with it.
fn assert_found<const N: usize>(cases: [(Mutation, Quorum, &[Action], Limits); N]) {
    for (mutation, quorum, beginning, limits) in cases {
        let search = |mutation| explore(Setup { quorum, mutation }, vec![beginning.to_vec()], limits).0;
        assert!(search(Some(mutation)).is_some(), "{mutation:?} does no harm");
        assert_eq!(search(None), None);
    }
}

const THREE: Action = Form(0b111);

#[test]
#[ignore = "slow"]
fn the_faults_of_the_last_release_are_found() {
    assert_found([
        (Mutation::FeedUntilNews, Majority(3), &[THREE, Slow(0, Inbox), Form(0b001)], [1, 0, 0]),
        (Mutation::WaitByOwnTimers, Majority(3), &[THREE], [1, 1, 0]),
        // A longer time takes effect before the peer knows it.
        (Mutation::Without(Rule::KeepToLimit), Arbiter, &[Form(0b11)], [2, 1, 0]),
        (Mutation::Without(Rule::ReachEveryQuorum), Arbiter, &[Form(0b11)], [2, 1, 0]),
    ]);
}

/// Without [`Rule::ExchangeDeclarations`] the members stay silent, and no wait ends. The model without a clock has it.
#[test]
#[ignore = "slow"]
fn each_rule_of_leases_is_needed() {
    use Mutation::Without;
    let rebooted = [&SHORTENED[..], &[Reboot(0), Configure(LONG_TOKEN)], &ALONE].concat();
    assert_found([
        (Without(Rule::RenewInDecidedRing), Majority(3), &[THREE, Slow(0, Outbox)], [2, 0, 0]),
        (Without(Rule::RepeatWithDevice), Arbiter, &[&[Form(0b11)][..], &ALONE].concat(), [2, 0, 0]),
        (Without(Rule::KeepToLimit), Majority(3), &[THREE], [1, 1, 0]),
        (Without(Rule::StoreLimitFirst), Arbiter, &rebooted, [2, 0, 0]),
        (Without(Rule::StayArmed), Majority(3), &[THREE], [1, 0, 0]),
        (Without(Rule::ReachEveryQuorum), Majority(3), &[THREE], [1, 1, 0]),
        (Without(Rule::StoreBeforeAcknowledging), Arbiter, &[Form(0b11), Vote(Some(1)), Slow(1, Disk)], [1, 2, 0]),
        (Without(Rule::RestartAtJoin), Majority(3), &[THREE], [2, 0, 0]),
        (Without(Rule::HearAllMembers), Majority(3), &[THREE, Form(0b101), Slow(2, Outbox)], [1, 1, 0]),
        (Without(Rule::RenewAfterWait), Majority(3), &[THREE, Slow(1, Inbox)], [2, 0, 0]),
        (Mutation::NoRestartIfTied, Arbiter, &[Form(0b11)], [4, 0, 0]),
    ]);
}

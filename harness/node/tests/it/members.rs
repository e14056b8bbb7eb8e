//! Members are added and removed while the job runs.

use crate::cluster::{Cluster, NEVER, NODES, address};
use harness_node::{EmbeddedNode, Outcome, Request, RequestError, RequestId};
use rand::RngExt;
use std::time::Duration;

fn add(new: usize) -> impl FnOnce(&mut EmbeddedNode, Duration) -> RequestId {
    move |node, now| node.add_member(now, (new as u16 + 1, format!("n{new}"), address(new)))
}

fn remove(old: usize) -> impl FnOnce(&mut EmbeddedNode, Duration) -> RequestId {
    move |node, now| node.remove_member(now, format!("n{old}"))
}

fn start(cluster: &mut Cluster, new: usize) {
    (cluster.hosts[new].listed, cluster.hosts[new].boots_at) = (new + 1, cluster.net.now);
    cluster.pass(8000);
}

fn shut_down(cluster: &mut Cluster, at: usize) {
    cluster.call(at, |node, now| node.shutdown(now));
    cluster.pass_until(30_000, |cluster| cluster.hosts[at].node.is_none());
    cluster.hosts[at].boots_at = NEVER;
    cluster.pass(3000);
}

fn expected_votes(node: &EmbeddedNode) -> usize {
    node.expected_votes() as usize
}

fn assert_members(cluster: &Cluster, members: &[usize]) {
    for node in members.iter().map(|&at| cluster.node(at)) {
        let ids: Vec<u32> = members.iter().map(|&at| at as u32 + 1).collect();
        assert_eq!((node.group(), node.status().quorate), (&ids[..], true), "{node:?}");
        assert_eq!(expected_votes(node), ids.len());
    }
    assert_eq!(cluster.world.lock().unwrap().running.len(), 1);
}

fn refusal(outcome: Outcome) -> String {
    if let Outcome::Refused(error) = outcome { error.to_string() } else { panic!("{outcome:?}") }
}

#[test]
#[ignore = "slow"]
fn three_grow_to_five_and_shrink_to_two_without_fencing() {
    let mut cluster = Cluster::with_spares(1, 2);
    for new in [3, 4] {
        assert_eq!(cluster.ask(new - 1, add(new)), Outcome::Stored);
        cluster.pass(30_000);
        start(&mut cluster, new);
    }
    assert_members(&cluster, &[0, 1, 2, 3, 4]);
    for old in [0, 1, 2] {
        shut_down(&mut cluster, old);
        assert_eq!(cluster.ask(4, remove(old)), Outcome::Stored);
        cluster.pass(5000);
    }
    assert_members(&cluster, &[3, 4]);
    // They restart with their first configurations.
    [3, 4].into_iter().for_each(|at| cluster.crash(at));
    cluster.pass(60_000);
    assert_members(&cluster, &[3, 4]);
    assert_eq!(cluster.world.lock().unwrap().fenced, 0);
}

#[test]
fn what_would_be_unsafe_is_refused() {
    let mut cluster = Cluster::with_spares(1, 2);
    assert!(refusal(cluster.ask(0, remove(1))).contains("n1 is running"));
    let twin = |node: &mut EmbeddedNode, now| node.add_member(now, (2, "other", address(4)));
    assert!(refusal(cluster.ask(0, twin)).contains("two members have the id 2"));
    assert_eq!(cluster.ask(0, add(3)), Outcome::Stored);
    assert!(refusal(cluster.ask(0, add(4))).contains("n3 is absent"));
    assert_eq!((cluster.ask(1, add(3)), cluster.ask(1, remove(3))), (Outcome::Stored, Outcome::Stored));

    // A lost member may still run the job.
    let holder = *cluster.world.lock().unwrap().running.first().unwrap();
    let other = (holder + 1) % NODES;
    assert_eq!(cluster.ask(other, |node, now| node.change(now, |it| it.disable("switch"))), Outcome::Stored);
    cluster.pass(3000);
    cluster.net.partition(|at| at == holder);
    cluster.pass(10_000);
    assert!(refusal(cluster.ask(other, remove(holder))).contains("shut down or fenced"));
    assert_eq!(cluster.ask(holder, remove(other)), Outcome::Refused(RequestError::NoQuorum));
}

#[test]
fn a_lost_member_is_not_removed_after_the_others_have_restarted() {
    let mut cluster = Cluster::new(1);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.disable("switch"))), Outcome::Stored);
    cluster.net.partition(|at| at == 2);
    [0, 1].into_iter().for_each(|at| cluster.crash(at));
    cluster.pass(30_000);
    std::assert_matches!(cluster.ask(0, remove(2)), Outcome::Refused(RequestError::NotNow(_)));
    // Nor is its entry, without which nobody would fence it.
    assert!(refusal(cluster.ask(0, |node, now| node.change(now, |it| it.remove("n2")))).contains("may still run"));
    let delete = Request::Crm("node delete n2".to_owned());
    assert!(refusal(cluster.ask(0, |node, now| node.submit(now, delete))).contains("may still run"));
}

/// It may have run, and the others may have lost power before they had stored its entry.
#[test]
fn a_new_member_is_fenced_before_its_removal_if_the_others_have_restarted() {
    let mut cluster = Cluster::with_spares(1, 1);
    assert_eq!(cluster.ask(0, add(3)), Outcome::Stored);
    cluster.hosts[3].listed = 4;
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.pass(4000);
    while cluster.ask(1, remove(3)) != Outcome::Stored {
        assert!(cluster.net.now < Duration::from_secs(120), "it is refused for ever");
        cluster.pass(20);
        cluster.hosts[3].boots_at = NEVER;
    }
    assert_eq!(cluster.world.lock().unwrap().fenced, 1);
}

#[test]
fn a_member_gets_no_attribute_before_it_has_joined() {
    let mut cluster = Cluster::with_spares(1, 1);
    assert_eq!(cluster.ask(0, add(3)), Outcome::Stored);
    let standby = Request::Standby { node: "n3".to_owned(), standby: true };
    assert!(refusal(cluster.ask(0, |node, now| node.submit(now, standby))).contains("n3 has not joined"));
}

#[test]
#[ignore = "slow"]
fn a_member_that_has_missed_two_removals_learns_of_both() {
    let mut cluster = Cluster::with_spares(1, 3);
    for new in [3, 4, 5] {
        assert_eq!(cluster.ask(0, add(new)), Outcome::Stored);
        start(&mut cluster, new);
    }
    shut_down(&mut cluster, 3);
    for old in [5, 4] {
        shut_down(&mut cluster, old);
        assert_eq!(cluster.ask(0, remove(old)), Outcome::Stored);
    }
    start(&mut cluster, 3);
    assert_eq!(cluster.ask(0, remove(4)), Outcome::Stored);
    cluster.pass(5000);
    assert_members(&cluster, &[0, 1, 2, 3]);
}

#[test]
#[ignore = "slow"]
fn a_member_that_returns_during_its_removal_is_not_fenced() {
    for head_start in (0..600).step_by(100) {
        let mut cluster = Cluster::new(1);
        shut_down(&mut cluster, 2);
        cluster.hosts[2].boots_at = cluster.net.now;
        cluster.pass(head_start);
        let outcome = cluster.ask(0, remove(2));
        cluster.pass(20_000);
        assert_eq!(cluster.world.lock().unwrap().fenced, 0, "after {head_start} ms: {outcome:?}");
    }
}

#[test]
fn names_that_are_the_ids_of_other_members_are_not_mistaken_for_them() {
    let mut cluster = Cluster::unstarted(1, NODES + 1);
    (cluster.has_numeric_names, cluster.hosts[3].boots_at) = (true, NEVER);
    cluster.pass(8000);
    assert_eq!(cluster.ask(0, |node, now| node.add_member(now, (4, "3", address(3)))), Outcome::Stored);
    start(&mut cluster, 3);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.standby("2"))), Outcome::Stored);
    cluster.net.partition(|at| at == 3);
    cluster.pass(20_000);
    assert_eq!(cluster.ask(0, |node, now| node.remove_member(now, "3")), Outcome::Stored);
    assert_members(&cluster, &[0, 1, 2]);
    assert!(cluster.node(0).cib().write().contains("standby"));
    assert_eq!(cluster.world.lock().unwrap().fenced, 1);
}

/// n3 has missed the removal of n4, which then starts with its old list.
#[test]
#[ignore = "slow"]
fn a_removed_member_takes_none_along_that_has_missed_the_removal() {
    let mut cluster = Cluster::with_spares(1, 2);
    for new in [3, 4] {
        assert_eq!(cluster.ask(0, add(new)), Outcome::Stored);
        start(&mut cluster, new);
    }
    [3, 4].into_iter().for_each(|at| shut_down(&mut cluster, at));
    assert_eq!(cluster.ask(0, remove(4)), Outcome::Stored);
    [3, 4].into_iter().for_each(|at| start(&mut cluster, at));
    cluster.pass(30_000);
    assert_eq!(cluster.world.lock().unwrap().fenced, 0, "nobody is fenced");
}

#[test]
fn a_member_that_has_missed_a_removal_learns_of_it_when_that_is_repeated() {
    let mut cluster = Cluster::with_spares(1, 2);
    for new in [3, 4] {
        assert_eq!(cluster.ask(0, add(new)), Outcome::Stored);
        start(&mut cluster, new);
    }
    [3, 4].into_iter().for_each(|at| shut_down(&mut cluster, at));
    assert_eq!(cluster.ask(0, remove(4)), Outcome::Stored);
    cluster.hosts[3].boots_at = cluster.net.now;
    cluster.pass(10_000);
    let another = |node: &mut EmbeddedNode, now| node.add_member(now, (9, "n8", address(8)));
    assert!(refusal(cluster.ask(3, another)).contains("n4 is absent"));
    assert!(refusal(cluster.ask(3, remove(7))).contains("disagree about n4"));
    assert_eq!(cluster.ask(0, remove(4)), Outcome::Stored);
    cluster.pass(5000);
    assert_members(&cluster, &[0, 1, 2, 3]);
}

/// The agent of the job checks that it never runs twice.
#[test]
#[ignore = "slow"]
fn an_addition_that_a_fault_interrupts_can_be_repeated() {
    let mut interrupted = 0;
    for seed in testkit::seeds(0..10) {
        println!("seed {seed}");
        let mut cluster = Cluster::with_spares(seed, 1);
        let [at, victim] = [(); 2].map(|()| cluster.net.rng.random_range(0..NODES));
        let key = (at, cluster.call(at, add(3)));
        let delay = cluster.net.rng.random_range(0..30u64).pow(2);
        cluster.pass(delay);
        if seed % 2 == 0 {
            cluster.crash(victim);
        } else {
            cluster.net.partition(|other| other == victim);
        }
        cluster.pass(20_000);
        cluster.net.heal();
        cluster.pass(70_000);
        let listing = (0..NODES).filter(|&at| expected_votes(cluster.node(at)) == 4).count();
        match cluster.outcomes.get(&key) {
            Some(Outcome::Stored) => assert_eq!(listing, NODES),
            Some(Outcome::Refused(_)) => assert_eq!(listing, 0),
            _ => interrupted += 1,
        }
        assert_eq!(cluster.ask(at, add(3)), Outcome::Stored);
        start(&mut cluster, 3);
        assert_members(&cluster, &[0, 1, 2, 3]);
    }
    assert!(interrupted > 0);
}

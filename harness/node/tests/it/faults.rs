//! Under crashes and partitions, the job never runs twice and acknowledged changes are kept.

use crate::cluster::{Cluster, NODES};
use cib_core::cib::{self, Operation};
use cib_core::xml::Document;
use harness_node::{FenceAction, Request};
use rand::RngExt;

fn change(number: u64) -> Request {
    let set = Document::parse(&format!("<cluster_property_set id='change-{number}'/>")).unwrap();
    Request::Cib { number, request: Box::new(cib::Request::new(Operation::Create).section("crm_config").input(set)) }
}

/// Each fault strikes while a change is in progress, or at the moment of its acknowledgement.
fn run_with_faults(cluster: &mut Cluster) {
    for number in 1..=16 {
        let [writer, victim] = [(); 2].map(|()| cluster.net.rng.random_range(0..NODES));
        let [delay, pause] = [1500, 12_000].map(|most| cluster.net.rng.random_range(0..most));
        cluster.request(writer, change(number));
        cluster.pass_until(delay, |cluster| cluster.acknowledged.contains(&number));
        match cluster.net.rng.random_range(0..5) {
            0 => cluster.crash(victim),
            1 => (0..NODES).for_each(|at| cluster.crash(at)),
            2 => cluster.net.partition(|at| at == victim),
            3 => cluster.net.partition(|at| cluster.world.lock().unwrap().running.contains(&at)),
            _ => cluster.net.heal(),
        }
        cluster.pass(pause);
    }
    cluster.net.heal();
    cluster.pass(40_000);
    for host in &cluster.hosts {
        let node = host.node.as_ref().expect("all nodes are up");
        for number in &cluster.acknowledged {
            let found = node.cib().find_id(node.cib().root(), &format!("change-{number}"));
            assert!(found.is_some(), "an acknowledged change is lost: {number} on {node:?}");
        }
    }
    assert_eq!(cluster.world.lock().unwrap().running.len(), 1, "the job runs in the end");
}

#[test]
#[ignore = "slow"]
fn the_job_never_runs_twice_and_acknowledged_changes_are_kept() {
    let (mut acknowledged, mut lost_writes, mut fenced) = (0, 0, 0);
    for seed in testkit::seeds(0..6) {
        println!("seed {seed}");
        let mut cluster = Cluster::new(seed);
        run_with_faults(&mut cluster);
        acknowledged += cluster.acknowledged.len();
        lost_writes += cluster.lost_writes;
        fenced += cluster.world.lock().unwrap().fenced;
    }
    println!("{acknowledged} changes acknowledged, {lost_writes} writes lost, {fenced} nodes fenced");
    assert!(acknowledged > 0 && lost_writes > 0 && fenced > 0);
}

#[test]
fn new_members_that_start_first_fence_the_old_one_and_take_its_configuration() {
    let mut cluster = Cluster { is_alone: true, ..Cluster::unstarted(1, NODES) };
    cluster.hosts[1..].iter_mut().for_each(|host| host.boots_at = testnet::ms(40_000));
    cluster.pass(30_000);
    cluster.request(0, change(1));
    cluster.pass(5000);
    assert_eq!((&cluster.acknowledged[..], cluster.world.lock().unwrap().running.len()), (&[1][..], 1));
    // Its process ends, and the job keeps running. Only a fencing boots it again.
    (cluster.is_alone, cluster.hosts[0].node, cluster.hosts[0].boots_at) = (false, None, testnet::ms(1_000_000));
    cluster.pass(80_000);
    assert_eq!(cluster.world.lock().unwrap().fenced, 1);
    for node in cluster.hosts.iter().map(|host| host.node.as_ref().unwrap()) {
        assert!(node.cib().find_id(node.cib().root(), "change-1").is_some(), "{node:?}");
        assert_eq!(node.discarded_configurations().count(), 0);
    }
}

#[test]
#[should_panic = "an acknowledged change is lost"]
#[ignore = "slow"]
fn the_checker_finds_storage_that_confirms_too_early() {
    for mut cluster in (0..6).map(Cluster::new) {
        cluster.storage_lies = true;
        run_with_faults(&mut cluster);
    }
}

#[test]
#[should_panic = "the job runs twice"]
fn the_checker_finds_a_fence_device_that_does_nothing() {
    for mut cluster in (0..6).map(Cluster::new) {
        cluster.world.lock().unwrap().fencing_lies = true;
        run_with_faults(&mut cluster);
    }
}

#[test]
fn others_learn_of_the_fencing_that_a_restarted_node_requests() {
    let mut cluster = Cluster::new(1);
    for number in [1, 2] {
        cluster.log.clear();
        cluster.request(1, Request::Fence { number, target: "n2".into(), action: FenceAction::Off });
        cluster.pass(15_000);
        assert!(cluster.acknowledged.contains(&number));
        assert!(cluster.log.iter().any(|(at, line)| *at == 0 && line.to_string().contains("n2 was terminated (off)")));
        cluster.crash(1);
        cluster.pass(15_000);
    }
}

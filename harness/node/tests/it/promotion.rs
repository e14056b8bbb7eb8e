//! Which copy is promoted if its agent has no score.

use crate::cluster::{Cluster, NODES};
use agents::ExitStatus;
use harness_node::Outcome;
use std::time::Duration;

fn change(cluster: &mut Cluster, change: impl FnMut(policy_core::Cluster) -> policy_core::Cluster + Send + 'static) {
    assert_eq!(cluster.ask(1, |node, now| node.change(now, change)), Outcome::Stored);
    cluster.pass(6000);
}

/// A primary and a replica on n1 and n2, and n0, which would win any tie. Returns the first two.
fn with_two_copies(seed: u64) -> (Cluster, usize, usize) {
    let (mut cluster, second) = (Cluster::new(seed), Duration::from_secs(1));
    change(&mut cluster, |it| it.remove("job").standby("n0"));
    change(&mut cluster, move |it| {
        let it = it.service("db", "ocf:demo:Database").promotable("dbs", "db").copies("dbs", 2);
        it.monitor("db", 2 * second).monitor_promoted("db", second)
    });
    change(&mut cluster, |it| it.online("n0"));
    let [primary] = promotions(&cluster)[..] else { panic!("{:?}", promotions(&cluster)) };
    (cluster, primary, 3 - primary)
}

fn promotions(cluster: &Cluster) -> Vec<usize> {
    cluster.world.lock().unwrap().promotions.clone()
}

fn primaries(cluster: &Cluster) -> Vec<usize> {
    let world = cluster.world.lock().unwrap();
    world.databases.iter().filter(|it| *it.1 == ExitStatus::RUNNING_PROMOTED).map(|it| *it.0).collect()
}

#[test]
fn the_replica_replaces_a_lost_primary_and_stays_when_that_returns() {
    for seed in testkit::seeds(0..3) {
        let (mut cluster, primary, replica) = with_two_copies(seed);
        cluster.crash(primary);
        cluster.pass(30_000);
        assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![primary, replica], vec![replica]));
    }
}

#[test]
fn the_replica_replaces_a_primary_that_has_died_with_its_process() {
    let (mut cluster, primary, replica) = with_two_copies(1);
    cluster.world.lock().unwrap().databases.remove(&primary);
    cluster.restart_process(primary);
    cluster.pass(20_000);
    assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![primary, replica], vec![replica]));
}

#[test]
fn a_primary_that_outlives_the_processes_of_nodes_stays() {
    for seed in testkit::seeds(0..3) {
        let (mut cluster, primary, replica) = with_two_copies(seed);
        for restarted in [&[primary][..], &[replica], &[0, 1, 2], &[primary]] {
            restarted.iter().for_each(|&at| cluster.restart_process(at));
            cluster.pass(15_000);
            assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![primary], vec![primary]), "{restarted:?}");
        }
    }
}

#[test]
fn the_last_primary_or_else_a_replica_is_promoted_after_a_power_cut() {
    let (mut cluster, first, second) = with_two_copies(1);
    change(&mut cluster, move |it| it.ban("db", "n0").standby(format!("n{first}")));
    change(&mut cluster, move |it| it.online(format!("n{first}")).clear("db", "n0"));
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.pass(40_000);
    assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![first, second, second], vec![second]));

    change(&mut cluster, |it| it.disable("dbs"));
    change(&mut cluster, move |it| it.standby(format!("n{second}")));
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.pass(40_000);
    change(&mut cluster, |it| it.enable("dbs"));
    assert_eq!(promotions(&cluster)[3..], [first]);
}

#[test]
fn a_copy_that_may_lack_data_is_promoted_only_on_request() {
    let (mut cluster, primary, replica) = with_two_copies(1);
    change(&mut cluster, move |it| it.standby("n0").standby(format!("n{replica}")));
    change(&mut cluster, move |it| it.standby(format!("n{primary}")));
    change(&mut cluster, move |it| it.online("n0").online(format!("n{replica}")));
    assert_eq!((cluster.node(0).running("db").len(), primaries(&cluster)), (2, vec![]));
    assert!(cluster.has_logged("db is not promoted on n0"));
    change(&mut cluster, move |it| it.prefers_promoted("db", format!("n{replica}"), 10));
    assert_eq!(primaries(&cluster), [replica]);
}

#[test]
fn a_preference_moves_the_primary_and_a_removal_leaves_no_score() {
    let (mut cluster, _, replica) = with_two_copies(1);
    change(&mut cluster, move |it| it.prefers_promoted("db", format!("n{replica}"), 10));
    assert_eq!(primaries(&cluster), [replica]);
    change(&mut cluster, |it| it.remove("dbs").remove("db"));
    assert!(!cluster.node(0).cib().write().contains("master-"), "{}", cluster.node(0).cib().write());
}

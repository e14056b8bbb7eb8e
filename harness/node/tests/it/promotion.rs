//! Which copy is promoted if its agent has no score.

use crate::cluster::{Cluster, NEVER, NODES};
use agents::ExitStatus;
use harness_node::Outcome;
use harness_node::Request;
use policy_core::coordinator::controller::CibWrite;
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
    assert!(primaries(&cluster).is_empty());

    for value in [Some("10".to_owned()), None] {
        let (node, name) = (format!("n{replica}"), "master-db".to_owned());
        cluster.request(0, Request::Attribute { node, name, value, delay_ms: None, permanent: true });
        cluster.pass(5000);
        assert_eq!(primaries(&cluster), [replica]);
    }
}

#[test]
fn a_preference_moves_the_primary_and_a_removal_leaves_no_score() {
    let (mut cluster, _, replica) = with_two_copies(1);
    change(&mut cluster, move |it| it.prefers_promoted("db", format!("n{replica}"), 10));
    assert_eq!(primaries(&cluster), [replica]);
    change(&mut cluster, |it| it.remove("dbs").remove("db"));
    let cib = cluster.node(0).cib().write();
    assert!(["master-", "copy-db"].iter().all(|it| !cib.contains(it)), "{cib}");
}

/// A primary on n1. The other nodes are in standby.
fn with_one_copy() -> Cluster {
    let mut cluster = Cluster::new(1);
    change(&mut cluster, |it| it.remove("job").standby("n0").standby("n2"));
    change(&mut cluster, |it| {
        it.service("db", "ocf:demo:Database").promotable("dbs", "db").monitor_promoted("db", Duration::from_secs(20))
    });
    assert_eq!(promotions(&cluster), [1]);
    cluster
}

fn switch_off(cluster: &mut Cluster, at: usize) {
    cluster.crash(at);
    cluster.hosts[at].boots_at = NEVER;
}

#[test]
fn plain_preferences_do_not_move_the_primary() {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| {
        let it = it.service("web", "ocf:demo:Copy").colocate_with_promoted("web", "db");
        it.prefers("db", "n0", 50).prefers("web", "n2", 5000).online("n0").online("n2")
    });
    cluster.pass(25_000);
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (3, vec![1]));
}

#[test]
fn a_preferred_copy_is_promoted_only_after_a_check_of_the_primary() {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| it.prefers_promoted("db", "n0", 100).online("n0"));
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (2, vec![1]));
    cluster.pass(20_000);
    assert_eq!(promotions(&cluster), [1, 0]);
}

#[test]
fn a_copy_that_starts_beside_a_dead_primary_is_not_promoted() {
    let mut cluster = with_one_copy();
    cluster.world.lock().unwrap().databases.remove(&1);
    change(&mut cluster, |it| it.online("n0"));
    cluster.pass(25_000);
    assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![1, 1], vec![1]));
}

#[test]
fn the_removal_of_the_last_primary_promotes_no_new_copy() {
    let mut cluster = with_one_copy();
    cluster.call(1, |node, now| node.shutdown(now));
    cluster.pass_until(20_000, |it| it.hosts[1].node.is_none());
    switch_off(&mut cluster, 1);
    cluster.pass(5000);
    assert_eq!(cluster.ask(0, |node, now| node.remove_member(now, "n1")), Outcome::Stored);
    assert_eq!(cluster.ask(0, |node, now| node.change(now, |it| it.online("n0"))), Outcome::Stored);
    cluster.pass(10_000);
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (1, vec![1]));
    assert!(cluster.has_logged("db is not promoted on n0"));
}

#[test]
fn a_power_cut_just_after_a_failover_does_not_bring_the_old_primary_back() {
    for seed in testkit::seeds(0..3) {
        let (mut cluster, primary, replica) = with_two_copies(seed);
        cluster.crash(primary);
        cluster.pass_until(30_000, |it| promotions(it).len() == 2);
        (0..NODES).for_each(|at| cluster.crash(at));
        cluster.pass(40_000);
        assert_eq!(promotions(&cluster), [primary, replica, replica]);
    }
}

#[test]
fn a_replica_that_has_left_is_not_promoted_after_a_power_cut() {
    let (mut cluster, primary, replica) = with_two_copies(1);
    change(&mut cluster, |it| it.ban("db", "n0"));
    cluster.call(replica, |node, now| node.shutdown(now));
    cluster.pass_until(20_000, |it| it.hosts[replica].node.is_none());
    switch_off(&mut cluster, replica);
    cluster.pass(3000);
    (0..NODES).for_each(|at| cluster.crash(at));
    for _ in 0..400 {
        switch_off(&mut cluster, primary);
        cluster.pass(100);
    }
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (1, vec![primary]));
}

#[test]
fn a_last_primary_that_has_lost_its_storage_is_not_promoted() {
    let (mut cluster, primary, replica) = with_two_copies(1);
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.hosts[primary].storage = Default::default();
    cluster.pass(40_000);
    assert_eq!(promotions(&cluster), [primary, replica]);
}

fn configure(cluster: &mut Cluster, text: &str) {
    let request = Request::Configure(text.to_owned());
    assert_eq!(cluster.ask(1, |node, now| node.submit(now, request)), Outcome::Stored);
    cluster.pass(6000);
}

fn epoch(cluster: &Cluster) -> u64 {
    let cib = cluster.node(0).cib();
    cib.attr(cib.root(), "epoch").unwrap().parse().unwrap()
}

#[test]
fn two_promotions_that_wait_together_both_end() {
    let mut cluster = Cluster::new(1);
    configure(&mut cluster, "primitive db ocf:demo:Database\nclone dbs db meta promotable=true promoted-max=2");
    change(&mut cluster, |it| it.disable("dbs"));
    let before = epoch(&cluster);
    change(&mut cluster, |it| it.enable("dbs"));
    assert_eq!(primaries(&cluster).len(), 2);
    assert!(epoch(&cluster) - before < 8);
}

#[test]
fn a_service_that_becomes_promotable_is_promoted_where_it_ran() {
    for (host, is_stopped) in [(0, false), (2, false), (1, true)] {
        let mut cluster = Cluster::new(1);
        change(&mut cluster, move |it| it.service("db", "ocf:demo:Database").prefers("db", format!("n{host}"), 10));
        if is_stopped {
            change(&mut cluster, |it| it.disable("db"));
        }
        change(&mut cluster, move |it| it.clear("db", format!("n{host}")).enable("db").promotable("dbs", "db"));
        assert_eq!((promotions(&cluster), primaries(&cluster)), (vec![host], vec![host]));
    }
}

#[test]
fn a_service_that_was_plain_in_between_is_promoted_on_the_replica_that_ran_it() {
    let (mut cluster, primary, replica) = with_two_copies(1);
    change(&mut cluster, move |it| it.remove("dbs").prefers("db", format!("n{replica}"), 1000));
    change(&mut cluster, |it| it.disable("db"));
    change(&mut cluster, move |it| it.clear("db", format!("n{replica}")).enable("db").promotable("dbs", "db"));
    assert_eq!(promotions(&cluster), [primary, replica]);
}

#[test]
fn a_deleted_list_is_written_back() {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| it.standby("n1").online("n0"));
    let writes = vec![CibWrite::Delete { xpath: "//cluster_property_set[@id='promotable-copies']".into() }];
    let before = epoch(&cluster);
    cluster.request(0, Request::Write { number: 1, writes });
    cluster.pass(6000);
    assert!(epoch(&cluster) > before && cluster.node(0).cib().write().contains("copies-of-db"));
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (1, vec![1]));
}

#[test]
fn the_primary_of_a_removed_service_writes_no_list() {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| it.option("maintenance-mode", true));
    let before = epoch(&cluster);
    change(&mut cluster, |it| it.remove("dbs").remove("db"));
    assert_eq!((epoch(&cluster) - before, primaries(&cluster)), (2, vec![1]));
}

/// The primaries after the only copy, on n1, has been in standby.
fn primaries_after_standby(stickiness: &'static str) -> Vec<usize> {
    let mut cluster = with_one_copy();
    configure(&mut cluster, &format!("rsc_defaults resource-stickiness={stickiness}"));
    change(&mut cluster, |it| it.copies("dbs", 1).online("n0").standby("n1"));
    assert_eq!((cluster.node(0).running("db").len(), primaries(&cluster)), (1, vec![]));
    change(&mut cluster, |it| it.online("n1"));
    primaries(&cluster)
}

#[test]
fn a_listed_copy_takes_the_only_place_from_an_empty_one() {
    assert_eq!(primaries_after_standby("100"), [1]);
}

#[test]
fn a_listed_copy_takes_the_only_place_back_after_a_reboot() {
    let mut cluster = with_one_copy();
    configure(&mut cluster, "rsc_defaults resource-stickiness=100");
    change(&mut cluster, |it| it.copies("dbs", 1).online("n0"));
    for _ in 0..150 {
        switch_off(&mut cluster, 1);
        cluster.pass(100);
    }
    assert_eq!((cluster.node(0).running("db").len(), primaries(&cluster)), (1, vec![]));
    cluster.hosts[1].boots_at = cluster.net.now;
    cluster.pass(15_000);
    assert_eq!(primaries(&cluster), [1]);
}

/// A known defect: no score outweighs infinite stickiness.
#[test]
#[should_panic = "the empty copy keeps its place"]
fn a_listed_copy_takes_the_only_place_despite_infinite_stickiness() {
    assert_eq!(primaries_after_standby("INFINITY"), [1], "the empty copy keeps its place");
}

/// A primary on n1 that has no monitor.
fn with_unmonitored_primary() -> Cluster {
    let mut cluster = Cluster::new(1);
    change(&mut cluster, |it| it.remove("job").standby("n0").standby("n2"));
    configure(&mut cluster, "primitive db ocf:demo:Database\nclone dbs db meta promotable=true");
    cluster
}

#[test]
fn a_copy_that_starts_beside_a_dead_primary_without_a_monitor_is_not_promoted() {
    let mut cluster = with_unmonitored_primary();
    cluster.world.lock().unwrap().databases.remove(&1);
    change(&mut cluster, |it| it.online("n0"));
    cluster.crash(1);
    cluster.pass(30_000);
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (2, vec![1, 1]));
}

#[test]
fn a_later_replica_asks_for_a_monitor_of_the_primary_and_can_then_replace_it() {
    let mut cluster = with_unmonitored_primary();
    change(&mut cluster, |it| it.online("n0"));
    assert!(cluster.has_logged("give the promoted role a monitor"));
    change(&mut cluster, |it| it.monitor_promoted("db", Duration::from_secs(1)));
    switch_off(&mut cluster, 1);
    cluster.pass(20_000);
    assert_eq!(promotions(&cluster), [1, 0]);
}

#[test]
fn the_only_copy_of_a_service_that_becomes_promotable_is_promoted() {
    let mut cluster = Cluster::new(1);
    change(&mut cluster, |it| it.service("db", "ocf:demo:Database").prefers("db", "n2", 10));
    change(&mut cluster, |it| it.promotable("dbs", "db").copies("dbs", 1));
    assert_eq!(primaries(&cluster), [2]);
}

fn declare(cluster: policy_core::Cluster, name: &str) -> policy_core::Cluster {
    cluster.service(name, "ocf:demo:Database").promotable("dbs", name)
}

fn remove(cluster: policy_core::Cluster, name: &str) -> policy_core::Cluster {
    cluster.remove("dbs").remove(name)
}

fn cut_power(cluster: &mut Cluster) {
    (0..NODES).for_each(|at| cluster.crash(at));
    cluster.pass(30_000);
}

/// Only n1 has the data, and is in standby. An empty copy runs on n0.
fn with_an_empty_copy() -> Cluster {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| it.standby("n1"));
    change(&mut cluster, |it| it.online("n0"));
    cluster
}

/// Asserts that the empty copy on n0 waits, and that n1 is promoted when it ends its standby.
#[track_caller]
fn assert_waits_for_n1(cluster: &mut Cluster, service: &str) {
    assert_eq!((cluster.node(0).running(service).len(), primaries(cluster)), (1, vec![]), "n0 does not wait");
    assert!(cluster.has_logged(&format!("{service} is not promoted on n0")));
    change(cluster, |it| it.online("n1"));
    assert_eq!(primaries(cluster), [1]);
    assert!(!promotions(cluster).contains(&0));
}

#[test]
fn a_service_that_is_declared_again_waits_for_its_data() {
    let mut cluster = with_an_empty_copy();
    change(&mut cluster, |it| remove(it, "db"));
    cut_power(&mut cluster);
    change(&mut cluster, |it| declare(it, "db").param("db", "port", 1));
    assert_waits_for_n1(&mut cluster, "db");
}

#[test]
fn a_plain_run_on_an_empty_node_does_not_replace_the_data_of_a_primary() {
    let mut cluster = with_an_empty_copy();
    change(&mut cluster, |it| it.remove("dbs"));
    change(&mut cluster, |it| it.remove("db"));
    change(&mut cluster, |it| declare(it, "db"));
    assert_eq!((cluster.node(0).running("db").len(), promotions(&cluster)), (1, vec![1]));
}

#[test]
fn a_renamed_service_waits_for_its_data_also_with_later_parameters() {
    for is_one_change in [true, false] {
        let mut cluster = with_an_empty_copy();
        change(&mut cluster, move |it| if is_one_change { declare(remove(it, "db"), "pg") } else { remove(it, "db") });
        change(&mut cluster, |it| declare(it, "pg"));
        change(&mut cluster, |it| it.param("pg", "port", 1));
        assert_waits_for_n1(&mut cluster, "pg");
    }
}

#[test]
fn a_service_that_gets_its_old_name_back_does_not_trust_the_old_list() {
    let mut cluster = with_one_copy();
    change(&mut cluster, |it| declare(remove(it, "db"), "pg").online("n0"));
    cluster.pass(15_000);
    change(&mut cluster, |it| it.standby("n1"));
    assert_eq!(primaries(&cluster), [0]);
    change(&mut cluster, |it| it.standby("n0"));
    change(&mut cluster, |it| declare(remove(it, "pg"), "db").online("n1"));
    assert_eq!((cluster.node(0).running("db").len(), primaries(&cluster)), (1, vec![]));
}

#[test]
fn a_service_that_becomes_promotable_without_a_history_waits_for_its_last_host() {
    let mut cluster = Cluster::new(1);
    change(&mut cluster, |it| it.remove("job").standby("n2").service("db", "ocf:demo:Database").prefers("db", "n0", 9));
    change(&mut cluster, |it| it.prefers("db", "n1", 10));
    change(&mut cluster, |it| it.disable("db").standby("n1"));
    cut_power(&mut cluster);
    change(&mut cluster, |it| it.promotable("dbs", "db").enable("db"));
    assert_waits_for_n1(&mut cluster, "db");
}

#[test]
fn all_copies_of_a_plain_clone_have_data_until_they_stop() {
    for (stopped, promoted) in [("n0", vec![1]), ("n1", vec![])] {
        let mut cluster = Cluster::new(1);
        change(&mut cluster, |it| {
            it.remove("job")
                .service("db", "ocf:demo:Database")
                .cloned("dbs", "db")
                .monitor("db", Duration::from_secs(1))
        });
        change(&mut cluster, move |it| it.standby(stopped));
        change(&mut cluster, |it| it.disable("dbs"));
        change(&mut cluster, |it| it.promotable("dbs", "db").enable("dbs").standby("n0").online("n1").standby("n2"));
        assert_eq!(promotions(&cluster), promoted);
    }
}

#[test]
fn any_copy_is_promoted_after_the_old_or_the_new_name_is_forgotten() {
    for (before, after) in [("db", "other"), ("other", "pg")] {
        let mut cluster = with_an_empty_copy();
        change(&mut cluster, move |it| remove(it, "db").forget(before));
        assert_eq!(cluster.node(0).cib().write().contains("copies-of-db"), before != "db");
        change(&mut cluster, |it| declare(it, "pg"));
        change(&mut cluster, move |it| it.forget(after));
        assert_eq!(primaries(&cluster), [0]);
    }
}

#[test]
fn a_new_service_is_promoted_beside_the_list_of_a_removed_one() {
    let mut cluster = with_an_empty_copy();
    change(&mut cluster, |it| remove(it, "db"));
    change(&mut cluster, |it| it.service("pg", "ocf:demo:Database").param("pg", "port", 1).disable("pg"));
    change(&mut cluster, |it| it.promotable("dbs", "pg").enable("pg"));
    assert_eq!(primaries(&cluster), [0]);
}

/// The calls and the results of all actions are those of the test above, in which the service is new.
#[test]
#[should_panic = "n0 does not wait"]
fn known_defect_a_service_with_a_new_name_and_new_parameters_waits_for_its_data() {
    let mut cluster = with_an_empty_copy();
    change(&mut cluster, |it| remove(it, "db"));
    change(&mut cluster, |it| it.service("pg", "ocf:demo:Database").param("pg", "port", 1).disable("pg"));
    change(&mut cluster, |it| it.promotable("dbs", "pg").enable("pg"));
    assert_waits_for_n1(&mut cluster, "pg");
}

/// A cluster that has not started, and whose initial configuration has a promotable service.
fn with_initial_database() -> Cluster {
    let also_configured = "primitive db ocf:demo:Database op monitor interval=1s role=Promoted\n\
        clone dbs db meta promotable=true";
    Cluster { also_configured, ..Cluster::unstarted(1, NODES) }
}

/// Keeps n0 off, although it is fenced, until the others run their copies.
fn start_without_n0(cluster: &mut Cluster) {
    for _ in 0..500 {
        switch_off(cluster, 0);
        cluster.pass(100);
    }
    assert_eq!(cluster.node(1).running("db").len(), 2);
}

#[test]
fn new_members_that_start_first_take_the_configuration_and_the_primary_of_the_old_one() {
    let mut cluster = Cluster { is_alone: true, ..with_initial_database() };
    cluster.hosts[1..].iter_mut().for_each(|host| host.boots_at = Duration::from_secs(40));
    cluster.pass(30_000);
    let changed = cluster.ask(0, |node, now| node.change(now, |it| it.service("web", "ocf:demo:Copy")));
    assert_eq!((changed, promotions(&cluster)), (Outcome::Stored, vec![0]));
    cluster.is_alone = false;
    start_without_n0(&mut cluster);
    cluster.hosts[0].boots_at = cluster.net.now;
    cluster.pass(20_000);
    let web = |at: usize| cluster.hosts[at].node.as_ref().map(|it| it.running("web").len());
    assert_eq!(([0, 1, 2].map(web), promotions(&cluster)), ([Some(1); 3], vec![0, 0]));
}

#[test]
fn a_new_cluster_without_a_member_promotes_only_on_request() {
    let mut cluster = with_initial_database();
    start_without_n0(&mut cluster);
    assert!(promotions(&cluster).is_empty());
    assert!(cluster.has_logged("an absent member may have its data"));
    change(&mut cluster, |it| it.forget("db"));
    assert_eq!(primaries(&cluster).len(), 1);
}

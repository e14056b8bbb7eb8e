//! What a cluster remembers about services and their data when nodes and steps fail.

use crate::operator::{AGENT, NOW, database, plan, ready, restored, run, settled, with};
use policy_core::{Cluster, ClusterError, Problem, Role, Step, StepResult};
use std::assert_matches;

fn web() -> Cluster {
    settled(with(&["web"]).prefers("web", "m1", 10))
}

/// The cluster after a probe that must be ready has found this role on `m1`.
fn probed(mut cluster: Cluster, service: &str, role: Role) -> Cluster {
    let probe = Step::Probe { service: service.into(), on: "m1".into() };
    assert_eq!(ready(&cluster), [probe.to_string()]);
    cluster.begun(&probe, NOW);
    cluster.ended(&probe, StepResult::Found(role), NOW);
    cluster
}

#[test]
fn a_node_that_returns_unfenced_keeps_its_services_and_is_probed() {
    let back = restored(&web().lost("m1")).online("m1");
    assert_matches!(back.clone().remove("m1").plan(NOW), Err(ClusterError::NodeInUse { .. }));
    assert_eq!(run(&mut probed(back.clone(), "web", Role::Stopped)), ["start web on m1"]);
    let mut running = probed(back.clone(), "web", Role::Running);
    assert_eq!((run(&mut running).len(), plan(&running).monitors().count()), (0, 1));
    assert_eq!(run(&mut probed(back.remove("web"), "web", Role::Running))[0], "stop web on m1");

    let changed = web().lost("m1").param("web", "port", 1).online("m1");
    assert_eq!(run(&mut probed(changed, "web", Role::Running))[..2], ["stop web on m1", "start web on m1"]);
}

#[test]
fn a_cleanup_after_a_failed_stop_keeps_a_changed_parameter() {
    let mut cluster = web().param("web", "port", 1);
    cluster.ended(&Step::Stop { service: "web".into(), on: "m1".into() }, StepResult::Failed, NOW);
    let cleaned = restored(&cluster).cleanup("web", "m1");
    assert_eq!(run(&mut probed(cleaned, "web", Role::Running))[..2], ["stop web on m1", "start web on m1"]);
}

#[test]
fn no_copy_is_promoted_after_the_nodes_with_the_data_are_removed() {
    let dead = database().promoted("db", "m1").running("db", "m2").fenced("m1").fenced("m2");
    let removed = settled(dead).remove("m1").remove("m2");
    for cluster in [removed.clone(), removed.online("m1")] {
        assert_eq!(plan(&settled(cluster)).problems(), [Problem::NoPrimary { clone: "dbs".into() }]);
    }
}

#[test]
fn a_single_copy_is_promoted_elsewhere_only_with_a_score() {
    let moved = settled(database().copies("dbs", 1).promoted("db", "m1").offline("m3").standby("m1"));
    assert_eq!(plan(&moved).promoted("db"), [""; 0]);
    assert_eq!(plan(&moved.promotion_score("db", "m2", 1)).promoted("db"), ["m2"]);
}

#[test]
fn a_negative_score_rules_a_copy_out_also_after_its_node_was_lost() {
    let running = database().offline("m3").promoted("db", "m1").running("db", "m2");
    let cluster = running.promotion_score("db", "m2", -1).prefers_promoted("db", "m2", 1000);
    assert_eq!(plan(&cluster).promoted("db"), ["m1"]);
    assert_eq!(plan(&settled(cluster.lost("m2").online("m2")).standby("m1")).promoted("db"), [""; 0]);
}

#[test]
fn a_returning_replica_does_not_have_the_data_before_its_probe() {
    let running = database().offline("m3").promoted("db", "m1").running("db", "m2");
    let back = restored(&restored(&running.lost("m2")).online("m2"));
    assert_eq!(plan(&settled(back.fenced("m1"))).promoted("db"), [""; 0]);
}

#[test]
fn a_cleanup_after_a_probe_that_found_the_service_keeps_its_role_and_parameters() {
    let mut cluster = settled(probed(web().lost("m1").online("m1"), "web", Role::Running)).cleanup("web", "m1");
    assert_eq!(run(&mut cluster), [""; 0]);
    assert_eq!(run(&mut cluster.param("web", "port", 1)), ["stop web on m1", "start web on m1"]);
}

#[test]
fn a_node_that_returns_with_the_data_takes_the_place_of_an_empty_copy() {
    let cluster = settled(with(&["db"]).promotable("dbs", "db").copies("dbs", 1).default_stickiness(100));
    let primary = plan(&cluster).promoted("db")[0].to_owned();
    let cluster = settled(cluster.lost(&primary).fenced(&primary));
    assert_eq!((plan(&cluster).running("db").len(), plan(&cluster).promoted("db").len()), (1, 0));
    let cluster = settled(cluster.online(&primary));
    assert!(plan(&cluster).running("db").iter().all(|place| place.promoted && place.node == primary));
}

fn declare(cluster: Cluster, name: &str) -> Cluster {
    cluster.service(name, AGENT).promotable("dbs", name)
}

/// Only `m1` has the data of `db`, and is off. Empty copies run on the other nodes.
fn without_the_data() -> Cluster {
    settled(database().promoted("db", "m1").fenced("m1"))
}

#[track_caller]
fn assert_waits_for_m1(cluster: Cluster, service: &str) {
    let cluster = settled(cluster);
    assert_eq!(plan(&cluster).problems(), [Problem::NoPrimary { clone: "dbs".into() }]);
    assert_eq!(plan(&settled(cluster.online("m1"))).promoted(service), ["m1"]);
}

#[test]
fn a_service_that_is_declared_again_waits_for_its_data() {
    let removed = settled(without_the_data().remove("dbs").remove("db"));
    assert_waits_for_m1(declare(restored(&removed), "db").param("db", "port", 1), "db");
}

#[test]
fn a_renamed_service_waits_for_its_data_also_with_later_parameters() {
    let removed = without_the_data().remove("dbs").remove("db");
    for cluster in [removed.clone(), settled(removed)] {
        assert_waits_for_m1(restored(&declare(cluster, "pg")).param("pg", "port", 1), "pg");
    }
}

#[test]
fn a_renamed_service_waits_for_its_data_although_another_has_taken_its_name() {
    let renamed = declare(without_the_data().remove("dbs").remove("db"), "old");
    assert_waits_for_m1(renamed.service("db", AGENT).param("db", "port", 1), "old");
}

#[test]
fn a_service_that_becomes_promotable_waits_for_its_last_host() {
    let moved = settled(settled(with(&["db"]).prefers("db", "m2", 9)).prefers("db", "m1", 10));
    let stopped = settled(moved.disable("db")).offline("m1");
    assert_waits_for_m1(stopped.promotable("dbs", "db").enable("db"), "db");
}

#[test]
fn a_plain_run_on_an_empty_node_does_not_replace_the_data_of_a_primary() {
    let plain = settled(without_the_data().remove("dbs"));
    assert_eq!(plan(&settled(plain.promotable("dbs", "db"))).promoted("db"), [""; 0]);
}

#[test]
fn a_new_service_is_promoted_beside_the_record_of_a_removed_one() {
    let new = declare(without_the_data().remove("dbs").remove("db"), "pg").param("pg", "port", 1);
    assert_eq!(plan(&settled(new)).promoted("pg").len(), 1);
}

#[test]
fn any_copy_is_promoted_after_the_old_or_the_new_name_is_forgotten() {
    let removed = without_the_data().remove("dbs").remove("db");
    for cluster in [declare(removed.clone().forget("db"), "pg"), restored(&declare(removed, "pg")).forget("pg")] {
        assert_eq!(plan(&settled(cluster)).promoted("pg").len(), 1);
    }
    assert_matches!(database().forget("dbs").plan(NOW), Err(ClusterError::Unsuitable { .. }));
}

#[test]
fn removed_plain_services_displace_only_each_other() {
    let text = String::from_iter((0..300).map(|at| format!("primitive job{at} {AGENT} params number={at}\n")));
    let cluster = without_the_data().remove("dbs").remove("db").configure(text);
    let mut cib = (0..300).fold(cluster, |it, at| it.running(format!("job{at}"), "m2")).to_cib().unwrap();
    let resources = cib.path(cib.root(), &["configuration", "resources"]).unwrap();
    Vec::from_iter(cib.children(resources)).into_iter().for_each(|job| cib.remove(job));
    let saved = Cluster::from_cib(cib).unwrap().to_cib().unwrap().write();
    assert_eq!(saved.matches("<replicas service=\"job").count(), 256);
    assert!(saved.contains("<replicas service=\"db\""));
}

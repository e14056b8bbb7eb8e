//! What a cluster remembers about services and their data when nodes and steps fail.

use crate::operator::{NOW, database, plan, ready, restored, run, settled, with};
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

use super::*;

const REPLICATED: &str = "primitive db ocf:heartbeat:redis op monitor interval=10s op monitor interval=9s role=Promoted
clone dbs db meta promotable=true
location first dbs role=Promoted 1: n1
primitive power stonith:fence_apc
";

/// The CIB of a settled cluster.
fn settled(configuration: &str, events: &str) -> cib_core::Document {
    let text = format!("nodes n1 n2 n3\nagents ideal\nconfigure {{\n{configuration}}}\n{events}\n");
    let mut simulation = Script::read(&text).unwrap().begin(1).unwrap().0;
    simulation.run_until(Duration::from_secs(80));
    simulation.node("n1").unwrap().cib().clone()
}

fn with_scores(scores: [&str; 3]) -> Report {
    let mut cib = settled(REPLICATED, "");
    for state in input::elements(&cib, "node_state") {
        let pair = cib.descendants(state).find(|&it| cib.attr(it, "name") == Some("master-db")).unwrap();
        match scores[NODES.iter().position(|&node| Some(node) == cib.attr(state, "uname")).unwrap()] {
            "" => cib.remove(pair),
            score => cib.set_attr(pair, "value", score),
        }
    }
    Rehearsal::new(&cib.write()).run().unwrap()
}

#[test]
#[ignore = "slow"]
fn promotion_scores_decide_which_replica_takes_over() {
    let report = with_scores(["1001", "990", "1000"]);
    assert!(report.is_ok(), "{report}");
    assert_eq!(run(&report, "n1 loses power").services["db"].nodes, ["n3"]);

    let report = with_scores(["1001", "-1000", ""]);
    assert!(!report.is_ok() && !run(&report, "n1 goes to standby").services["db"].is_up(), "{report}");
    let cause = &report.findings[0].cause;
    assert!(
        cause.contains("score -1000 for dbs on n2") && cause.contains("no promotion score for dbs on n3"),
        "{cause}"
    );
}

#[test]
#[ignore = "slow"]
fn missing_software_failed_devices_and_absent_nodes_are_errors() {
    for (events, cause) in [
        (
            "at 0s agent db monitor fails with 5 on n2\nat 0s agent db monitor fails with 5 on n3",
            "'not installed' for db",
        ),
        ("at 0s agent power fails with 1", "power has failed, according to the status"),
        ("at 40s stop n3", "offline according to the status"),
    ] {
        let report = Rehearsal::new(&settled(SOUND, events).write()).run().unwrap();
        assert!(!report.is_ok() && report.findings[0].cause.contains(cause), "{events}\n{report}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fail_count_shows_a_broken_device_without_its_history() {
    let mut cib = settled(SOUND, "at 0s agent power fails with 1");
    let mut histories = input::elements(&cib, "lrm_resource");
    histories.retain(|&it| cib.id(it) == Some("power"));
    histories.into_iter().for_each(|it| cib.remove(it));
    let report = Rehearsal::new(&cib.write()).run().unwrap();
    assert!(report.findings[0].cause.contains("power has failed, according to the status"), "{report}");
}

#[test]
#[ignore = "slow"]
fn no_fix_gets_a_node_fenced_at_once() {
    let text = format!("{SOUND}property stonith-enabled=false\n");
    let failed_stop = "at 30s agent db stop fails with 1\nat 31s agent db recurring fails with 1";
    for (events, has_fix) in [("", true), (failed_stop, false)] {
        let report = Rehearsal::new(&settled(&text, events).write()).run().unwrap();
        assert_eq!(report.to_string().contains("property stonith-enabled=true"), has_fix, "{report}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fail_count_counts_until_it_expires() {
    let text = SOUND.replace("stickiness=1000", "stickiness=1000 failure-timeout=24h") + "location last db -inf: n2\n";
    let cib = settled(&text, "at 0s agent db start fails with 1 on n1").write();
    for (hours, is_ok) in [(1, false), (25, true)] {
        let report = Rehearsal::new(&cib).date(crate::builder::EPOCH.cast_signed() + hours * 3600).run().unwrap();
        assert_eq!(report.is_ok(), is_ok, "{report}");
    }
}

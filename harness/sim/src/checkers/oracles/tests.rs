//! Each oracle finds what it is for.

use crate::Simulation;
use crate::scenario::Script;
use std::time::Duration;

const SWITCH: &str = "primitive switch stonith:fence_dummy params pcmk_host_list=n1,n2,n3";

fn after(seconds: u64, statements: &str, configuration: &str) -> Simulation {
    let text = format!("model detailed\n{statements}\nconfigure {{\n{configuration}\n}}\n");
    let (mut simulation, _) = Script::read(&text).unwrap().begin(1).unwrap();
    simulation.world.log_calls();
    simulation.run_until(Duration::from_secs(seconds));
    simulation
}

fn broken_rule(simulation: &Simulation) -> Option<u8> {
    simulation.violations().first().map(|violation| violation.invariant)
}

#[test]
fn a_start_before_the_end_of_another_breaks_their_ordering() {
    let groups = ["group g a b", "group g a b meta ordered=true collocated=false"];
    for constraint in ["order o Mandatory: a b", "order o Mandatory: a b c"].into_iter().chain(groups) {
        let configuration = format!("{SWITCH}\nprimitive a Dummy\nprimitive b Dummy\nprimitive c Dummy\n{constraint}");
        let mut simulation = after(10, "nodes n1 n2 n3\nduration a start 15s", &configuration);
        let mut start = simulation.oracles.as_ref().unwrap().running().next().unwrap().1.clone();
        start.resource = "b".to_owned();
        assert!(simulation.broken_ordering("n2", &start).unwrap().contains("during the start of a"), "{constraint}");
        simulation.run_until(Duration::from_secs(30));
        assert_eq!((simulation.broken_ordering("n2", &start), broken_rule(&simulation)), (None, None));
    }
}

#[test]
fn an_operation_on_a_remote_host_is_judged_by_the_orderings_when_it_was_sent() {
    let configuration = format!(
        "{SWITCH}\nprimitive far ocf:pacemaker:remote\nprimitive a Dummy meta target-role=Stopped\nprimitive b Dummy\n\
        location l b -inf: n1"
    );
    let statements = "nodes n1\nremote far\nat 30s configure {\norder o Mandatory: a b\n}";
    let mut simulation = after(29, statements, &configuration);
    let is_start = |call: &&agents::standard::Call| call.resource == "b" && call.action == "start";
    let start = simulation.world.calls().iter().map(|(_, call)| call).find(is_start).unwrap().clone();
    simulation.run_until(Duration::from_secs(40));
    assert_eq!(simulation.broken_ordering("far", &start), None);
    simulation.note_orderings(0, "far", "b", "start");
    assert!(simulation.broken_ordering("far", &start).unwrap().contains("before a is Started"));
}

#[test]
fn an_instance_elsewhere_breaks_a_colocation() {
    for constraint in ["colocation c inf: b a", "group g a b", "group g a b meta ordered=false collocated=true"] {
        let configuration =
            format!("{SWITCH}\nprimitive a Dummy\nprimitive b Dummy\n{constraint}\nlocation l a inf: n1");
        let mut simulation = after(30, "nodes n1 n2 n3", &configuration);
        let judge = |simulation: &Simulation| simulation.judge_placement(simulation.node("n1").unwrap());
        assert_eq!(judge(&simulation), None);
        let (_, call) = simulation.world.calls().iter().find(|(_, call)| call.resource == "b").unwrap().clone();
        simulation.world.note("n2", &call, Some(agents::model::Role::Started));
        assert_eq!(judge(&simulation), Some((14, "b runs on n2 without a".to_owned())), "{constraint}");
    }
}

#[test]
fn a_dependent_needs_its_primary_unless_one_of_them_is_unmanaged() {
    for (unmanaged, is_found) in [("b", false), ("unrelated", true)] {
        let configuration = format!(
            "{SWITCH}\nprimitive a Dummy meta target-role=Stopped\nprimitive b Dummy\ncolocation c inf: b a\n\
            primitive unrelated Dummy"
        );
        let statements = format!("nodes n1 n2 n3\nat 20s crm resource unmanage {unmanaged}");
        let mut simulation = after(30, &statements, &configuration);
        let (_, call) = simulation.world.calls().iter().find(|(_, call)| call.resource == "b").unwrap().clone();
        simulation.world.note("n2", &call, Some(agents::model::Role::Started));
        assert_eq!(simulation.judge_placement(simulation.node("n1").unwrap()).is_some(), is_found, "{unmanaged}");
    }
}

#[test]
fn a_device_that_lies_about_an_idle_node_is_found() {
    let configuration = format!("{SWITCH}\nprimitive a Dummy\nlocation l a 100: n1");
    for (fault, rule) in [("lies", Some(15)), ("takes 1s", None)] {
        let statements = format!("nodes n1 n2 n3\nat 20s agent switch reboot {fault}\nat 20s cut n3");
        assert_eq!(broken_rule(&after(60, &statements, &configuration)), rule);
    }
}

#[test]
fn two_quorums_are_found_unless_they_are_configured() {
    let mut simulation = after(60, "nodes n1 n2\nquorum two_node 1\nat 20s cut n2", "property stonith-enabled=false");
    assert_eq!(broken_rule(&simulation), None);
    simulation.corosync.script.scenario.quorum =
        vec![("two_node".into(), "0".into()), ("expected_votes".into(), "2".into())];
    simulation.run_until(Duration::from_secs(70));
    assert_eq!(broken_rule(&simulation), Some(16));
}

#[test]
fn a_resumed_machine_is_excused_only_until_the_vote_of_a_device_expires() {
    let statements = "nodes n1 n2\nquorum two_node 1\nat 20s cut n2\nat 58s suspend n1 for 1s";
    let mut simulation = after(60, statements, "property stonith-enabled=false");
    simulation.corosync.script.scenario.quorum = vec![("device.model".into(), "net".into())];
    simulation.run_until(Duration::from_secs(68));
    assert_eq!(broken_rule(&simulation), None);
    simulation.run_until(Duration::from_secs(80));
    assert_eq!(broken_rule(&simulation), Some(16));
}

#[test]
fn a_paused_process_is_excused_only_while_it_counts_the_votes_again() {
    let statements = "nodes n1 n2\nquorum two_node 1\nat 20s cut n2\nat 50s pause n1 for 11s";
    let mut simulation = after(60, statements, "property stonith-enabled=false");
    simulation.corosync.script.scenario.quorum = vec![("device.model".into(), "net".into())];
    simulation.run_until(Duration::from_millis(61_900));
    assert_eq!(broken_rule(&simulation), None);
    simulation.run_until(Duration::from_secs(70));
    assert_eq!(broken_rule(&simulation), Some(16));
}

#[test]
fn an_old_list_excuses_a_watchdog_but_not_a_device() {
    let split = "nodes n1 n2\nquorum auto_tie_breaker 1\nat 20s list n2 n2\nat 21s crash n2\nat 22s boot n2";
    let restart = format!("{split}\nat 80s crash n1\nat 81s boot n1");
    let idle = "primitive a Dummy meta target-role=Stopped";
    let watchdog = format!("{idle}\nproperty stonith-watchdog-timeout=10");
    assert_eq!(
        broken_rule(&after(160, &format!("{restart}\nguardian n1 n2\nwatchdog 5s n1\nwatchdog 5s n2"), &watchdog)),
        None
    );
    let lying = format!("{restart}\nat 1s agent switch reboot lies");
    assert_eq!(broken_rule(&after(160, &lying, &format!("{idle}\n{SWITCH}"))), Some(15));
}

//! The checkers of planned operations find what they are for. Bugs are injected past the scenario, which would excuse
//! them as faults.

use super::durability::Mark;
use crate::Simulation;
use crate::scenario::Script;
use agents::model::{Fault, InjectedFault, Role};
use agents::standard::Call;
use std::time::Duration;

const IDENTIFIED: [&str; 4] =
    ["IPaddr2 params ip=10.0.0.9", "VirtualDomain params config=/vm", "Dummy params state=/run/a", "systemd:a"];
const RENAME: &str = "at 20s crm configure property maintenance-mode=true\nat 25s crm configure rename app web";

/// Three nodes after 40 s, with `app` on n1.
fn cluster(agent: &str, statements: &str) -> Simulation {
    let text = format!(
        "nodes n1 n2 n3\n{statements}\nconfigure {{\nprimitive app {agent}\nlocation home app 100: n1\n\
        primitive switch stonith:fence_dummy params pcmk_host_list=n1,n2,n3\n}}\n"
    );
    let (mut simulation, _) = Script::read(&text).unwrap().begin(1).unwrap();
    assert_eq!(finding(&mut simulation, 40), "");
    simulation
}

/// The first violation until this time; empty if there is none.
fn finding(simulation: &mut Simulation, seconds: u64) -> String {
    simulation.watch_resources();
    simulation.run_until(Duration::from_secs(seconds));
    simulation.violations().first().map_or(String::new(), |it| format!("{}: {}", it.invariant, it.text))
}

/// Lets the service of `app` appear on n2 under another id.
fn duplicate(simulation: &mut Simulation, id: &str) {
    let call = Call { resource: id.to_owned(), ..simulation.world.last_call("n1", "app").unwrap().clone() };
    simulation.world.note("n2", &call, Some(Role::Started));
}

#[test]
fn a_service_runs_twice_under_two_ids_if_its_parameters_identify_it() {
    for agent in IDENTIFIED.into_iter().chain(["Dummy"]) {
        let mut simulation = cluster(agent, "");
        let renamed = crate::Builder::cib(&format!("primitive web {agent}\n")).unwrap();
        simulation.check.instances.configure(&renamed, 0);
        duplicate(&mut simulation, "web");
        let expected = if agent == "Dummy" { "" } else { "3: web runs on n1 and n2 at once" };
        assert_eq!(finding(&mut simulation, 40), expected, "{agent}");
    }
}

#[test]
#[ignore = "slow"]
fn a_new_id_finds_and_stops_the_service_of_the_old_one() {
    let later = "at 30s crm resource refresh\nat 35s crm configure property maintenance-mode=false\n\
        at 45s crm resource stop web";
    for agent in IDENTIFIED {
        let mut simulation = cluster(agent, &format!("disruptions fail\n{RENAME}\n{later}"));
        let instances = Vec::from_iter(simulation.world.instances().map(|it| (it.resource, it.node)));
        assert_eq!((instances, simulation.unsettled()), (vec![("app", "n1"), ("web", "n1")], None), "{agent}");
        assert_eq!(finding(&mut simulation, 60), "");
        assert_eq!(simulation.world.instances().count(), 0, "{agent}");
    }
}

#[test]
fn an_instance_without_a_resource_is_found_unless_a_refresh_has_released_it() {
    let mut simulation = cluster("Dummy", "at 45s crm resource refresh");
    duplicate(&mut simulation, "old");
    assert_eq!(simulation.unsettled(), Some((5, "old is running on n2, but not according to the CIB".to_owned())));
    assert_eq!((finding(&mut simulation, 60), simulation.unsettled()), (String::new(), None));
}

#[test]
#[ignore = "slow"]
fn a_stop_needs_a_command_that_concerns_it_or_a_fault() {
    for (events, is_excused) in [
        ("at 40s standby n2", false),
        ("at 40s crm resource refresh app", false),
        ("at 20s standby n1\nat 25s online n1", false),
        ("at 40s standby n1", true),
        ("at 40s crm resource stop app", true),
        ("at 20s crm resource unmanage app\nat 25s standby n1", true),
        ("at 40s cut n3", true),
        ("at 40s crm resource clear stack", false),
        ("at 20s crm configure location cli-prefer-stack app 1: n1\nat 40s crm resource clear stack", true),
    ] {
        let mut simulation = cluster("Dummy", &format!("disruptions fail\n{events}"));
        assert!(simulation.world.fail_instance(simulation.now, "n1", "app"));
        let expected = if is_excused { "" } else { "17: app is stopped on n1, although no command concerns it" };
        assert_eq!(finding(&mut simulation, 40), expected, "{events}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fencing_or_reset_needs_a_fault() {
    for (more, expected) in [("", "17: n3 is to be fenced"), ("watchdog 1s n3", "17: n3 is reset")] {
        let mut simulation = cluster("Dummy", &format!("disruptions fail\n{more}"));
        simulation.end_software(2);
        assert!(finding(&mut simulation, 80).starts_with(expected), "{:?}", simulation.violations());
        assert_eq!(finding(&mut cluster("Dummy", &format!("disruptions fail\n{more}\nat 40s die n3")), 80), "");
    }
}

#[test]
fn a_member_may_be_fenced_when_what_it_has_left_is_managed_again() {
    for (node, left) in [("n1", "a service"), ("n2", "the fence device")] {
        let events = format!(
            "disruptions fail\nat 15s crm resource move switch n2\nat 20s crm node maintenance {node}\n\
            at 25s stop {node}\nat 45s crm node ready {node}"
        );
        assert_eq!(finding(&mut cluster("Dummy", &events), 80), "", "{left}");
    }
}

#[test]
#[ignore = "slow"]
fn an_outage_is_found_if_the_service_could_run() {
    for (event, could_run) in [
        ("standby n2", true),
        ("crash n2", false),
        ("crm resource stop app", false),
        ("crm resource unmanage app", false),
        ("agent switch reboot hangs", false),
    ] {
        let mut simulation = cluster("Dummy", &format!("outages fail\nat 41s {event}\nat 45s crash n1"));
        simulation.world.inject_fault(InjectedFault::new(Fault::Hang).action("reboot"));
        let expected = if could_run { "18: app is not started for 90 s, although it could be" } else { "" };
        assert_eq!(finding(&mut simulation, 150), expected, "{event}");
    }
}

#[test]
fn a_lost_change_is_found_before_the_end() {
    let mut simulation = cluster("Dummy", "at 30s mark\nat 45s stop n3");
    assert!(!simulation.check.marks.is_empty());
    let mark = Mark { time: simulation.now, stored_by: vec![1, 2, 3], in_every_quorum: true };
    simulation.check.marks.acknowledged(7, mark, &harness_node::empty_cib(), &[1, 2, 3]);
    assert_eq!(finding(&mut simulation, 60), "2: acknowledged writes are lost: [7]");
}

#[test]
fn only_an_unmanaged_service_is_moved_by_hand() {
    for (command, node) in [("maintenance app on", "n2"), ("cleanup", "n1")] {
        let simulation = cluster("Dummy", &format!("at 20s crm resource {command}\nat 30s relocate app to n2"));
        assert_eq!(Vec::from_iter(simulation.world.instances().map(|it| it.node)), [node]);
    }
}

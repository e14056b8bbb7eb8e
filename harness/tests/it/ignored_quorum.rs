//! With `no-quorum-policy=ignore`, both sides of a partition fence. See docs/failures.md, "Ignoring quorum".

use harness::sim::Simulation;
use harness::sim::rehearsal::Rehearsal;
use harness::sim::scenario::Event;
use std::time::Duration;

const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
/// Switches the ownership record off, which prevents most of these double runs.
const WITHOUT_RECORD: &str = "enable-startup-probes=false";

/// A fenced machine boots before the device has reset the next one.
fn configuration(options: &str) -> String {
    format!(
        "primitive app ocf:pacemaker:Dummy op monitor interval=10s\n\
         primitive switch stonith:fence_dummy params pcmk_host_list=n1,n2,n3,n4,n5 delay=15\n\
         property stonith-timeout=120s {options}\n"
    )
}

/// n1 leaves cleanly, and comes back behind a partition.
fn partitioned(seed: u64, members: usize, options: &str) -> Simulation {
    let others = NODES[1..members].iter().map(|&node| node.to_owned()).collect();
    let mut simulation = Simulation::builder(seed)
        .nodes(&NODES[..members])
        .totem("token", "1000")
        .configure(&configuration(options))
        .at(Duration::from_secs(50), Event::Stop("n1".into()))
        .at(Duration::from_secs(60), Event::Partition(vec![vec!["n1".into()], others]))
        .at(Duration::from_secs(65), Event::Boot("n1".into()))
        .build()
        .unwrap();
    simulation.run_until(Duration::from_secs(400));
    simulation
}

#[test]
#[ignore = "slow"]
fn the_coordinator_warns_of_exactly_the_clusters_that_run_a_service_twice() {
    let cases = [
        (3, "no-quorum-policy=ignore", true),
        (5, "no-quorum-policy=ignore", true),
        (2, "no-quorum-policy=ignore", false),
        (3, "no-quorum-policy=ignore stonith-action=off", false),
        (5, "no-quorum-policy=ignore stonith-action=off", false),
        (3, "no-quorum-policy=stop", false),
    ];
    for (seed, (members, options, is_unsafe)) in (1..).zip(cases) {
        let simulation = partitioned(seed, members, &format!("{options} {WITHOUT_RECORD}"));
        let warns = simulation.timeline().iter().any(|line| line.text.contains("a service may run twice"));
        let violations = simulation.violations();
        assert_eq!((warns, !violations.is_empty()), (is_unsafe, is_unsafe), "{members}, {options}: {violations:?}");
    }
}

#[test]
#[ignore = "slow"]
fn the_ownership_record_keeps_three_nodes_safe_in_that_partition() {
    let simulation = partitioned(1, 3, "no-quorum-policy=ignore");
    assert!(simulation.violations().is_empty() && simulation.refusals().count() > 0);
}

#[test]
#[ignore = "slow"]
fn a_rehearsal_names_the_policy_as_the_cause() {
    let text = configuration("no-quorum-policy=ignore concurrent-fencing=false").replace("delay=", "pcmk_delay_base=");
    let report = Rehearsal::new(&text).nodes(&NODES).run().unwrap().to_string();
    assert!(report.contains("app runs twice: a fenced node reboots"), "{report}");
}

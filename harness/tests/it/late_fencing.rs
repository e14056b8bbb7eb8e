//! A fence agent resets n3 or the remote host rem at once, and ends 40 s later, when that is back. [CT-9.12]
//!
//! The model acts when the agent ends. So its first run, which begins while the target is off, does nothing, and a boot
//! stands for its reset.

use harness::sim::scenario::{AgentFault, Event};
use harness::sim::tools::{Progress, Tool};
use harness::sim::{Builder, Simulation};
use harness_node::{Caller, Request, Services, ServicesOutput};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

fn seconds(s: u64) -> Duration {
    Duration::from_secs(s)
}

/// Without `reports`, a node that has joined sends nothing until its first start has ended.
fn cluster(seed: u64, executor: &str, reports: bool) -> Builder {
    let configuration = format!(
        "primitive app ocf:pacemaker:Dummy\nlocation app-first app inf: n3\n\
         primitive switch stonith:fence_dummy params pcmk_host_list=n3 delay=40\n\
         location switch-first switch inf: {executor}\n\
         primitive others stonith:fence_dummy params pcmk_host_list=n1,n2,n4,n5\n\
         location others-first others -inf: n3\n\
         op_defaults record-pending={reports}\nproperty no-quorum-policy=freeze enable-startup-probes={reports}\n"
    );
    with_slow_switch(seed, &configuration)
}

/// `options` are parameters and meta attributes of the connection.
fn remote_cluster(seed: u64, executor: &str, holder: &str, options: &str) -> Builder {
    let configuration = format!(
        "primitive app ocf:pacemaker:Dummy op monitor interval=10s\nlocation app-first app inf: rem\n\
         primitive rem ocf:pacemaker:remote params server=rem {options} op monitor interval=2s timeout=5s\n\
         location rem-first rem 100: {holder}\n\
         primitive switch stonith:fence_dummy params pcmk_host_list=rem delay=40\n\
         location switch-first switch inf: {executor}\n\
         primitive others stonith:fence_dummy params pcmk_host_list=n1,n2,n3,n4,n5\n"
    );
    with_slow_switch(seed, &configuration).remote("rem")
}

fn with_slow_switch(seed: u64, configuration: &str) -> Builder {
    let (resource, action) = ("switch".into(), Some("reboot".into()));
    let lies = Event::Agent { resource, action, fault: AgentFault::Lies, node: None, times: Some(1) };
    Simulation::builder(seed).nodes(&NODES).totem("token", "1000").configure(configuration).at(seconds(98), lies)
}

fn cut_off(node: &str) -> Event {
    let others = NODES.into_iter().filter(|other| *other != node).map(str::to_owned);
    Event::Partition(vec![others.collect(), vec![node.to_owned()]])
}

fn crm(line: &str) -> Event {
    Event::Crm(line.into())
}

fn restart(node: &str, stop: u64, boot: u64) -> [(u64, Event); 2] {
    [(stop, Event::Stop(node.into())), (boot, Event::Boot(node.into()))]
}

fn with_events(builder: Builder, events: impl IntoIterator<Item = (u64, Event)>) -> Builder {
    events.into_iter().fold(builder, |builder, (at, event)| builder.at(seconds(at), event))
}

fn count(simulation: &Simulation, text: &str) -> usize {
    simulation.timeline().iter().filter(|line| line.text.contains(text)).count()
}

fn hosts_of_app(simulation: &Simulation) -> Vec<String> {
    let running = simulation.world().instances().filter(|instance| instance.resource == "app");
    running.map(|instance| instance.node.to_string()).collect()
}

/// A sample. The step `late-fencing` of `.ci/run` continues it.
fn seeds() -> std::ops::Range<u64> {
    testkit::seeds(0..6)
}

fn run(seed: u64, builder: Builder, until: u64) -> Simulation {
    let mut simulation = builder.build().expect("a valid simulation");
    simulation.run_until(seconds(until));
    assert!(simulation.violations().is_empty(), "seed {seed}: {:?}", simulation.violations());
    simulation
}

#[test]
#[ignore = "slow"]
fn a_node_that_is_cut_off_in_its_first_start_is_fenced_again() {
    let fencings = |simulation: &Simulation| count(simulation, "Requesting fencing");
    for seed in 1..=4 {
        let builder = || {
            let (crash, boot) = (Event::Crash("n3".into()), Event::Boot("n3".into()));
            cluster(seed, "n1", false).at(seconds(100), crash).at(seconds(110), boot)
        };
        let undisturbed = run(seed, builder(), 400);
        let started = undisturbed.timeline().iter().rfind(|line| line.text == "app started").unwrap().time;
        let disturbed = run(seed, builder().at(started - Duration::from_millis(1), cut_off("n3")), 400);
        assert_eq!((fencings(&undisturbed), fencings(&disturbed)), (1, 2), "seed {seed}");
    }
}

/// An order that outlived its operation would delay the next one past its timeout, and so on.
#[test]
#[ignore = "slow"]
fn the_loss_of_the_executor_does_not_start_a_series_of_resets() {
    for seed in 1..=4 {
        let crash = |node: &str| Event::Crash(node.into());
        let simulation =
            run(seed, cluster(seed, "n4", true).at(seconds(100), crash("n3")).at(seconds(125), crash("n4")), 400);
        let resets = simulation.timeline().iter().filter(|line| line.text == "loses power");
        assert_eq!(resets.filter(|line| line.node.as_deref() == Some("n3")).count(), 1, "seed {seed}");
    }
}

/// n3 is cut off around the result, while the owner, the executor and the coordinator may come and go.
fn random_faults(seed: u64) -> Builder {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let other = |rng: &mut ChaCha8Rng| ["n1", "n2", "n4", "n5"][rng.random_range(0..4)];
    let by_hand = || crm("node fence n3");
    let mut events = Vec::new();
    if rng.random_bool(0.3) {
        // n5 is absent at the request. As the oldest node, it coordinates when it returns.
        events.extend([(33, cut_off("n5")), (rng.random_range(111..150), Event::Heal)]);
        for (node, at) in [("n5", 30), ("n1", 45), ("n2", 60), ("n4", 75)] {
            events.extend(restart(node, at, at + 5));
        }
    }
    if rng.random_bool(0.7) {
        events.extend([(90, Event::Stop("n3".into())), (100, by_hand())]);
    } else {
        events.push((99, Event::Crash("n3".into())));
    }
    events.push((rng.random_range(110..120), Event::Boot("n3".into())));
    events.extend([(rng.random_range(120..155), cut_off("n3")), (260, Event::Heal)]);
    for _ in 0..rng.random_range(0..=2) {
        let (node, begin) = (other(&mut rng), rng.random_range(110..150));
        let end = begin + rng.random_range(1..20);
        match rng.random_range(0..4) {
            0 => events.extend(restart(node, begin, end)),
            1 => events.push((begin, Event::Crash(node.into()))),
            2 => events.extend([(begin, cut_off(node)), (end, Event::Heal), (end, cut_off("n3"))]),
            _ => events.push((begin, by_hand())),
        }
    }
    with_events(cluster(seed, other(&mut rng), rng.random_bool(0.5)), events)
}

#[test]
#[ignore = "slow"]
fn the_service_runs_once_whoever_sees_the_result() {
    // Each new coordinator adds an order to the device's queue, and each order takes up to 50 s.
    for seed in seeds() {
        assert_recovers(seed, 600);
    }
}

/// With this seed, an operation times out while it waits for the device.
#[test]
#[ignore = "slow"]
fn a_failed_operation_does_not_delay_the_recovery() {
    let simulation = assert_recovers(1740, 400);
    assert!(count(&simulation, "n3 was not terminated (reboot) by <anyone>") > 0, "no operation has timed out");
}

fn assert_recovers(seed: u64, until: u64) -> Simulation {
    let simulation = run(seed, random_faults(seed), until);
    assert_eq!(hosts_of_app(&simulation).len(), 1, "seed {seed}: {}", simulation.status_text());
    simulation
}

/// n1 fences on its own, while the majority uses n3. As the oldest node, it coordinates after the merge.
#[test]
#[ignore = "slow"]
fn a_request_from_a_partition_without_quorum_does_not_count_after_the_merge() {
    for seed in 1..=4 {
        let mut events = vec![(33, cut_off("n1")), (100, crm("node fence n3"))];
        for (node, stop, boot) in [("n1", 30, 35), ("n2", 45, 50), ("n4", 60, 65), ("n5", 75, 80), ("n3", 90, 105)] {
            events.extend(restart(node, stop, boot));
        }
        events.extend([(120, Event::Heal), (120, cut_off("n3"))]);
        let simulation = run(seed, with_events(cluster(seed, "n1", true), events), 300);
        assert_eq!((count(&simulation, "loses power"), hosts_of_app(&simulation).len()), (1, 1), "seed {seed}");
    }
}

/// rem is fenced by hand while its connection is stopped, which is started again at `start`.
fn fenced_while_disconnected(start: u64) -> Vec<(u64, Event)> {
    vec![
        (80, crm("resource stop rem")),
        (90, Event::Crash("rem".into())),
        (100, crm("node fence rem")),
        (102, Event::Boot("rem".into())),
        (start, crm("resource start rem")),
    ]
}

#[test]
#[ignore = "slow"]
fn a_remote_host_that_is_in_use_again_keeps_its_service() {
    for (seed, holder) in (1..).zip(NODES) {
        let builder = remote_cluster(seed, "n1", holder, "reconnect_interval=60s");
        let simulation = run(seed, with_events(builder, fenced_while_disconnected(120)), 300);
        assert_eq!(hosts_of_app(&simulation), ["rem"], "seed {seed}");
        assert_eq!(count(&simulation, "Requesting fencing"), 0, "seed {seed}");
    }
}

/// The owner of the first operation may leave while its agent runs. A second one must not share that run.
#[test]
#[ignore = "slow"]
fn a_remote_host_that_is_lost_again_before_the_result_is_fenced_again() {
    for (seed, leaving) in (1..=4).flat_map(|seed| NODES[..4].iter().map(move |&node| (seed, node))) {
        let mut events = fenced_while_disconnected(120);
        events.extend([(115, Event::Stop(leaving.into())), (125, Event::Stop("rem".into()))]);
        let builder = remote_cluster(seed, "n5", "n5", "reconnect_interval=600s");
        let simulation = run(seed, with_events(builder, events), 400);
        assert!(count(&simulation, "rem loses power") > 0, "seed {seed}, {leaving}");
        assert_eq!(hosts_of_app(&simulation).len(), 1, "seed {seed}, {leaving}");
    }
}

/// Requests the fencing of rem on a chosen node; `crm` runs on the coordinator.
struct FenceRemote;

impl Tool for FenceRemote {
    fn resume(&mut self, node: Option<&mut Services>, now: Duration, _: Duration) -> Progress {
        let request = Request::Fence { number: 0, target: "rem".into(), action: "reboot".into() };
        node.unwrap().request_by(now, Caller::default(), request).unwrap();
        Progress::Exited(0, String::new())
    }

    fn handle_output(&mut self, _: &ServicesOutput) {}
}

/// Only the first coordinator and n5, which is too young to succeed it, know that rem was used.
#[test]
#[ignore = "slow"]
fn a_new_coordinator_assumes_that_the_remote_host_was_used() {
    for (seed, leaving) in (1..=2).flat_map(|seed| NODES[..4].iter().map(move |&node| (seed, node))) {
        let mut events = fenced_while_disconnected(115);
        events.retain(|(_, event)| *event != crm("node fence rem"));
        events.extend(restart("n5", 30, 40));
        events.extend([(120, Event::Stop(leaving.into())), (130, Event::Stop("rem".into()))]);
        let builder = remote_cluster(seed, "n5", "n5", "reconnect_interval=600s");
        let mut simulation = run(seed, with_events(builder, events), 100);
        assert!(simulation.start_tool("n5", Box::new(FenceRemote)));
        simulation.run_until(seconds(400));
        assert!(simulation.violations().is_empty(), "seed {seed}, {leaving}: {:?}", simulation.violations());
        assert_eq!((count(&simulation, "rem loses power"), hosts_of_app(&simulation).len()), (1, 1), "{leaving}");
    }
}

/// With the last two, a failure of the connection expires before fencing ends.
const CONNECTIONS: [&str; 4] = ["", "reconnect_interval=60s", "reconnect_interval=10s", "meta failure-timeout=10s"];

#[test]
#[ignore = "slow"]
fn a_lost_remote_host_is_fenced_once_even_if_its_failure_expires_meanwhile() {
    for (seed, options) in (1..).zip(CONNECTIONS) {
        let events = [(99, Event::Crash("rem".into())), (110, Event::Boot("rem".into()))];
        let simulation = run(seed, with_events(remote_cluster(seed, "n1", "n2", options), events), 500);
        assert_eq!(count(&simulation, "Requesting fencing"), 1, "{options}");
        assert_eq!(hosts_of_app(&simulation), ["rem"], "{options}");
    }
}

/// rem may be lost around the result, while the owner, the executor, the holder and the coordinator may come and go.
fn random_remote_faults(seed: u64) -> Builder {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let any = |rng: &mut ChaCha8Rng| NODES[rng.random_range(0..NODES.len())];
    let mut events = fenced_while_disconnected(rng.random_range(95..148));
    match (rng.random_range(0..3), rng.random_range(125..155)) {
        (0, at) => events.extend(restart("rem", at, 260)),
        (1, at) => events.push((at, Event::Pause("rem".into(), seconds(rng.random_range(10..60))))),
        _ => {}
    }
    for _ in 0..rng.random_range(0..=2) {
        let (node, begin) = (any(&mut rng), rng.random_range(110..150));
        let end = begin + rng.random_range(1..20);
        match rng.random_range(0..5) {
            0 => events.extend(restart(node, begin, end)),
            1 => events.push((begin, Event::Crash(node.into()))),
            2 => events.extend([(begin, cut_off(node)), (end, Event::Heal)]),
            3 => events.push((begin, Event::Standby(node.into()))),
            _ => events.push((begin, crm("node fence rem"))),
        }
    }
    let options = CONNECTIONS[rng.random_range(0..CONNECTIONS.len())];
    with_events(remote_cluster(seed, any(&mut rng), any(&mut rng), options), events)
}

#[test]
#[ignore = "slow"]
fn the_service_of_a_remote_host_runs_once_whoever_sees_the_result() {
    for seed in seeds() {
        let simulation = run(seed, random_remote_faults(seed), 600);
        assert_eq!(hosts_of_app(&simulation).len(), 1, "seed {seed}: {}", simulation.status_text());
    }
}

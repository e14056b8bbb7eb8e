//! A fence agent resets n3 at once and ends 40 s later, when n3 is back. [CT-9.12]
//!
//! The model acts when the agent ends. So its first run, which begins while n3 is off, does nothing, and a boot stands
//! for its reset.

use harness::sim::scenario::{AgentFault, Event};
use harness::sim::{Builder, Simulation};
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
    let (resource, action) = ("switch".into(), Some("reboot".into()));
    let lies = Event::Agent { resource, action, fault: AgentFault::Lies, node: None, times: Some(1) };
    Simulation::builder(seed).nodes(&NODES).totem("token", "1000").configure(&configuration).at(seconds(98), lies)
}

fn cut_off(node: &str) -> Event {
    let others = NODES.into_iter().filter(|other| *other != node).map(str::to_owned);
    Event::Partition(vec![others.collect(), vec![node.to_owned()]])
}

fn run(seed: u64, builder: Builder, until: u64) -> Simulation {
    let mut simulation = builder.build().expect("a valid simulation");
    simulation.run_until(seconds(until));
    assert!(simulation.violations().is_empty(), "seed {seed}: {:?}", simulation.violations());
    simulation
}

#[test]
fn a_node_that_is_cut_off_in_its_first_start_is_fenced_again() {
    let fencings = |simulation: &Simulation| {
        simulation.timeline().iter().filter(|line| line.text.contains("Requesting fencing")).count()
    };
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
    let restart = |node: &str, stop, boot| [(stop, Event::Stop(node.into())), (boot, Event::Boot(node.into()))];
    let by_hand = || Event::Crm("node fence n3".into());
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
    let builder = cluster(seed, other(&mut rng), rng.random_bool(0.5));
    events.into_iter().fold(builder, |builder, (at, event)| builder.at(seconds(at), event))
}

#[test]
fn the_service_runs_once_whoever_sees_the_result() {
    let seeds = std::env::var("LATE_FENCING_SEEDS").map_or(60, |text| text.parse().unwrap());
    // Each new coordinator adds an order to the device's queue, and each order takes up to 50 s.
    (0..seeds).for_each(|seed| assert_recovers(seed, 600));
}

/// With this seed, an operation times out while it waits for the device.
#[test]
fn a_failed_operation_does_not_delay_the_recovery() {
    assert_recovers(1740, 400);
}

fn assert_recovers(seed: u64, until: u64) {
    let simulation = run(seed, random_faults(seed), until);
    let running = simulation.world().instances().filter(|instance| instance.resource == "app");
    assert_eq!(running.count(), 1, "seed {seed}: {}", simulation.status_text());
}

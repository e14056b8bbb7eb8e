//! The number of messages grows linearly with the number of members, not quadratically.

use harness::sim::scenario::{AgentFault, Event};
use harness::sim::{Builder, Simulation};
use std::collections::BTreeMap;
use std::time::Duration;

/// How many jobs a simulated node takes at once.
const JOBS: usize = 4;

fn cluster(members: usize, services: usize) -> Builder {
    cluster_with(members, services, "")
}

/// The same with more cluster options.
fn cluster_with(members: usize, services: usize, options: &str) -> Builder {
    let names: Vec<String> = (1..=members).map(|n| format!("n{n}")).collect();
    let services: String = (1..=services).map(|n| format!("primitive s{n} ocf:pacemaker:Dummy\n")).collect();
    Simulation::builder(1).nodes(&names).configure(&format!("property fencing-enabled=false {options}\n{services}"))
}

/// Runs a cluster for this many seconds, after which it must be settled.
fn run_until_settled(cluster: Builder, seconds: u64) -> Simulation {
    let mut simulation = cluster.details(true).build().unwrap();
    simulation.run_until(Duration::from_secs(seconds));
    assert_eq!((simulation.violations(), simulation.unsettled()), (&[][..], None));
    simulation
}

/// The messages that each member gets until the cluster is settled.
fn messages(cluster: Builder) -> u64 {
    let simulation = run_until_settled(cluster, 15);
    simulation.deliveries() / simulation.names().count() as u64
}

/// The times of the lines of the log that have this text.
fn times(simulation: &Simulation, text: &str) -> Vec<Duration> {
    simulation.timeline().iter().filter(|line| line.text.contains(text)).map(|line| line.time).collect()
}

/// The maximum number of operations that ran at once on a node.
fn most_at_once(simulation: &Simulation) -> usize {
    let (mut running, mut most) = (BTreeMap::<_, usize>::new(), 0);
    for line in simulation.timeline() {
        let running = running.entry(&line.node).or_default();
        *running += usize::from(line.text.starts_with("Requesting local execution of "));
        *running -= usize::from(line.text.starts_with("Result of "));
        most = most.max(*running);
    }
    most
}

/// Lets the probes of all these services take so long on n5.
fn with_slow_probes(cluster: Builder, services: usize, time: Duration) -> Builder {
    (1..=services).fold(cluster, |cluster, n| {
        let (resource, action, node) = (format!("s{n}"), Some("monitor".into()), Some("n5".into()));
        cluster.at(Duration::ZERO, Event::Agent { resource, action, fault: AgentFault::Slow(time), node, times: None })
    })
}

#[test]
#[ignore = "slow"]
fn twice_the_members_take_about_twice_the_messages() {
    let (few, many) = (messages(cluster(12, 0)), messages(cluster(24, 0)));
    assert!(2 * many < 5 * few, "{few} messages among 12, {many} among 24");
}

#[test]
#[ignore = "slow"]
fn requests_are_batched_in_a_large_group() {
    let (together, singly) = (messages(cluster(9, 12)), messages(cluster(8, 12)));
    assert!(together + 20 < singly, "{together} messages among nine, and {singly} among eight");
}

#[test]
#[ignore = "slow"]
fn probes_that_are_sent_ahead_run_no_more_at_once_than_others() {
    let sent_at_first = |simulation: &Simulation| {
        let sent = times(simulation, "Initiating monitor operation");
        sent.iter().filter(|time| **time == sent[0]).count() / 9
    };
    let limited = cluster_with(9, 20, "batch-limit=100");
    for (cluster, sent) in [(cluster(9, 20), 20), (cluster(9, 20).pacemaker("n9"), JOBS), (limited, JOBS)] {
        let simulation = run_until_settled(cluster, 15);
        assert_eq!((sent_at_first(&simulation), most_at_once(&simulation)), (sent, JOBS));
        assert_eq!(times(&simulation, "Result of probe").len(), 9 * 20);
    }
}

#[test]
#[ignore = "slow"]
fn slow_probes_are_given_back_and_run_later() {
    let simulation = run_until_settled(with_slow_probes(cluster(9, 20), 20, Duration::from_secs(3)), 30);
    assert_eq!((times(&simulation, "Result of probe").len(), most_at_once(&simulation)), (9 * 20, JOBS));
    let again = times(&simulation, "Initiating monitor operation").len() - 9 * 20;
    assert!((1..64).contains(&again), "{again} were sent again");
    assert_eq!(times(&simulation, "Event failed").len(), 0);
}

#[test]
#[ignore = "slow"]
fn an_abort_waits_only_for_the_probes_that_run() {
    let (probe, change) = (Duration::from_secs(10), Duration::from_secs(6));
    let cluster = with_slow_probes(cluster(9, 20), 20, probe).at(change, Event::Standby("n2".into()));
    let simulation = run_until_settled(cluster, 90);
    let (begun, ended) = (times(&simulation, "Initiating monitor")[0], times(&simulation, "(Complete=")[0]);
    assert!(begun < change && ended < begun + probe + Duration::from_secs(1), "from {begun:?} to {ended:?}");
}

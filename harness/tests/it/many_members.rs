//! What members say to each other grows with their number, not with its square.

use harness::sim::Simulation;
use std::time::Duration;

/// The messages that each member gets until a cluster without resources is at rest.
fn messages(members: u64) -> u64 {
    let names: Vec<String> = (1..=members).map(|n| format!("n{n}")).collect();
    let mut simulation =
        Simulation::builder(1).nodes(&names).configure("property fencing-enabled=false\n").build().unwrap();
    simulation.run_until(Duration::from_secs(15));
    assert_eq!((simulation.violations(), simulation.unsettled()), (&[][..], None));
    simulation.deliveries() / members
}

#[test]
fn twice_the_members_take_about_twice_the_messages() {
    let (few, many) = (messages(12), messages(24));
    assert!(2 * many < 5 * few, "{few} messages among 12, {many} among 24");
}

/// A member of the first release could not read orders that come together.
#[test]
fn orders_for_one_node_come_together_if_all_members_can_read_that() {
    let names: Vec<String> = (1..=9).map(|n| format!("n{n}")).collect();
    let services: String = (1..=12).map(|n| format!("primitive s{n} ocf:pacemaker:Dummy\n")).collect();
    let cluster =
        Simulation::builder(1).nodes(&names).configure("property fencing-enabled=false\n").configure(&services);
    let [together, singly] = [cluster.clone(), cluster.format("n9", 1)].map(|cluster| {
        let mut simulation = cluster.build().unwrap();
        simulation.run_until(Duration::from_secs(15));
        assert_eq!((simulation.violations(), simulation.unsettled()), (&[][..], None));
        simulation.deliveries() / 9
    });
    assert!(together + 40 < singly, "{together} messages, and {singly} beside the first release");
}

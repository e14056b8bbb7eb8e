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

//! The agents of the example `embed` under the simulator's faults.

#[path = "../../examples/embed/service.rs"]
mod service;

use harness::sim::{Builder, Faults, Simulation};
use policy_core::Cluster;
use service::{PowerSwitch, Replica, Site};

fn under_faults(cluster: Cluster) -> Builder {
    Simulation::builder(1)
        .nodes(&["n1", "n2", "n3", "n4", "n5"])
        .configure(&cluster.to_crm().unwrap())
        .shared(Site::default)
        .agent("demo", "Replica", |place| Replica::new(place.shared(), place.node))
        .fence_agent("fence_demo", |place| PowerSwitch(place.shared()))
        .faults(&Faults::standard())
        .always(|world| world.shared::<Site>().state().entries.is_sorted())
        .finally(|world| world.promoted_on("log").len() == 1 && world.runs_on("log").len() == 5)
        .sometimes("a machine is fenced", |world| !world.shared::<Site>().state().switched_off.is_empty())
        .seeds(5)
}

#[test]
#[ignore = "slow"]
fn the_log_has_one_primary_at_a_time() {
    under_faults(service::describe(Cluster::new())).test();
}

#[test]
#[ignore = "slow"]
fn without_fencing_it_does_not() {
    let careless =
        service::describe(Cluster::new()).option("fencing-enabled", false).option("no-quorum-policy", "ignore");
    let failure = under_faults(careless).run().unwrap_err().to_string();
    assert!(failure.contains("embedded_service.rs"), "{failure}");
}

//! Places two services on three machines, and asks what would happen if one of them were lost.

use policy_core::{Cluster, ClusterError};
use std::time::SystemTime;

fn main() -> Result<(), ClusterError> {
    let cluster = Cluster::new()
        .online("m1")
        .online("m2")
        .online("m3")
        .service("db", "ocf:heartbeat:pgsql")
        .service("web", "ocf:heartbeat:nginx")
        .order("db", "web")
        .apart("web", "db")
        .prefers("db", "m2", 100)
        .default_stickiness(50);
    let plan = cluster.plan(SystemTime::now())?;
    for step in plan.steps() {
        println!("{step}");
    }

    let without_m2 = plan.apply().lost("m2").fenced("m2").plan(SystemTime::now())?;
    println!("\nWithout m2:\n{}", without_m2.difference(&plan));
    print!("{}", without_m2.why("db").unwrap_or_default());
    Ok(())
}

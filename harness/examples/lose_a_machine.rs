//! If any one machine is lost, is the database back within 30 seconds, and does it never run twice?

use harness::sim::{Simulation, TestError};
use std::time::Duration;

const CLUSTER: &str = r#"
    primitive db ocf:heartbeat:pgsql op monitor interval=10s
    primitive switch stonith:fence_dummy params pcmk_host_list="m1 m2 m3"
"#;

fn main() -> Result<(), TestError> {
    let cluster = Simulation::builder(1).nodes(&["m1", "m2", "m3"]).configure(CLUSTER);
    cluster.one_loss_at_a_time().back_within("db", Duration::from_secs(30)).never_twice("db").seeds(3).run()?;
    println!("yes");
    Ok(())
}

//! Starts, checks and stops a service with its OCF agent:
//! `cargo run -p agents --features process --example run_agent [AGENT]`.

use agents::{Local, Operation};
use std::time::Duration;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let agent = std::env::args().nth(1).unwrap_or("ocf:heartbeat:Dummy".into());
    let state = std::env::temp_dir().join("demo.state");
    let demo = Operation::new("demo", agent.parse()?, "start")
        .param("state", state.display())
        .timeout(Duration::from_secs(20));
    let local = Local::new();
    for action in ["start", "monitor", "stop", "monitor"] {
        println!("{}", local.run(demo.with_action(action)).await?);
    }
    Ok(())
}

//! Leader election among three processes. Start each in its own terminal, then stop the leader:
//!
//! `cargo run -p harness --example exactly_one -- n1`, the same with `n2`, and with `n3`.

use harness::fleet::{Config, Fleet};
use std::time::Duration;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let name = std::env::args().nth(1).ok_or("which member is this: n1, n2 or n3?")?;
    let port: u16 = std::env::args().nth(2).map_or(Ok(7000), |port| port.parse())?;
    let members = [1, 2, 3].map(|n| (format!("n{n}"), format!("127.0.0.1:{}", port + n)));
    // This fleet has no data to keep. One that has needs `state_dir`.
    let fleet = Fleet::join(Config::new(&name).members(members).in_memory()).await?;

    let mut billing = fleet.exactly_one("billing");
    while let Some(turn) = billing.turn().await {
        println!("{name} is the one, with token {}", turn.token());
        // Work that takes a second, and is stopped in the middle if the other processes cannot be reached.
        turn.run(tokio::time::sleep(Duration::from_secs(1))).await;
    }
    Ok(())
}

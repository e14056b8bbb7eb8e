//! Three members share a map. All see each write, and a write based on a stale version is refused.
//!
//! `cargo run -p harness --example replicated_map`: here all three are in one process; normally each has its own.

use harness::fleet::{Config, Fleet};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let port: u16 = std::env::args().nth(1).map_or(Ok(7010), |port| port.parse())?;
    let members = [1, 2, 3].map(|n| (format!("n{n}"), format!("127.0.0.1:{}", port + n)));
    let mut fleets = Vec::new();
    for (name, _) in &members {
        // The prices end with this process. With `state_dir` instead, they would survive it.
        fleets.push(Fleet::join(Config::new(name).members(members.clone()).in_memory()).await?);
    }
    let (one, two) = (fleets[0].map("prices").typed::<u32>(), fleets[1].map("prices").typed::<u32>());
    let mut changes = fleets[2].map("prices").typed::<u32>().watch("").await;

    let at = one.put("tea", &320).await.map_err(|error| format!("not written: {error}"))?;
    println!("n1 wrote the price of tea at {at}");
    let tea = two.current().await?.get("tea").await?.ok_or("n2 does not know tea")?;
    println!("n2 reads {}", tea.value);

    // Both changes rely on the price that n2 has read, so only the first one succeeds.
    println!("n2 raises it: {:?}", two.replace("tea", tea.version, &340).await);
    println!("n1 lowers it: {:?}", one.replace("tea", tea.version, &290).await);

    // A member that joined late may see only the last price.
    while let Some(change) = changes.next().await {
        let price = change.value?;
        println!("n3 hears of {price:?}");
        if price == Some(340) {
            break;
        }
    }
    Ok(())
}

//! How long a test of one's own program takes in the simulator, with the standard faults.
//!
//! `cargo run --release -p harness --example many_seeds -- 100 numbers`, or `turns` for a program that writes nothing
//! to its fleet.

use harness::fleet::{Fleet, Token};
use harness::sim::{Faults, Simulation};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The tokens under which invoices were sent, in order.
type Sent = Mutex<Vec<Token>>;

async fn send_invoices(fleet: Fleet, sent: Arc<Sent>) {
    let mut billing = fleet.exactly_one("billing");
    while let Some(turn) = billing.turn().await {
        let work = async {
            sent.lock().unwrap().push(turn.token());
            tokio::time::sleep(Duration::from_millis(200)).await;
        };
        turn.run(work).await;
    }
}

/// Invoice numbers, as they were printed.
type Printed = Mutex<Vec<u64>>;

async fn number_invoices(fleet: Fleet, printed: Arc<Printed>) {
    let (mut billing, numbers) = (fleet.exactly_one("billing"), fleet.map("numbers"));
    while let Some(turn) = billing.turn().await {
        let work = async {
            let Ok(last) = numbers.get("last").await else { return };
            let next = 1 + last.map_or(0, |last| String::from_utf8_lossy(&last.value).parse().unwrap());
            if numbers.put("last", next.to_string()).await.is_ok() {
                printed.lock().unwrap().push(next);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        turn.run(work).await;
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let test = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).faults(&Faults::standard()).in_parallel();
    let test = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [seeds, "turns"] => test
            .seeds(seeds.parse()?)
            .shared(Sent::default)
            .program(|fleet, place| send_invoices(fleet, place.shared()))
            .finally(|world| world.shared::<Sent>().lock().unwrap().is_sorted()),
        [seeds, "numbers"] => test
            .seeds(seeds.parse()?)
            .shared(Printed::default)
            .program(|fleet, place| number_invoices(fleet, place.shared()))
            .finally(|world| world.shared::<Printed>().lock().unwrap().is_sorted_by(|a, b| a < b)),
        _ => return Err("usage: many_seeds SEEDS turns|numbers".into()),
    };
    let begun = Instant::now();
    test.run()?;
    println!("all hold, after {:.2?}", begun.elapsed());
    Ok(())
}

//! A short pause is not detected as a failure.

use harness::sim::RunOptions;
use harness::sim::scenario::{At, Event, Script};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);
const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Every two seconds a node pauses for up to 300 ms, while attributes change.
fn pauses(seed: u64, until: Duration) -> Vec<At<Event>> {
    let mut draw = ChaCha8Rng::seed_from_u64(seed);
    let mut events = Vec::new();
    let mut push = |time, what| events.push(At { time, what, line: 0 });
    let mut now = Duration::from_secs(30);
    while now < until - Duration::from_secs(60) {
        now += Duration::from_millis(draw.random_range(100..4000));
        let [node, other] = [0, 0].map(|_| NODES[draw.random_range(0..NODES.len())]);
        push(now, Event::Pause(node.to_owned(), Duration::from_millis(draw.random_range(1..=300))));
        push(now, Event::Crm(format!("node attribute {other} set load {}", draw.random_range(0..1000))));
    }
    events
}

/// `PAUSE_HOURS`: how many simulated hours, each with a seed of its own; a few minutes if that is not set.
#[test]
#[ignore = "slow"]
fn short_pauses_cost_no_ring_and_move_nothing() {
    let hours = std::env::var("PAUSE_HOURS").ok().and_then(|hours| hours.parse().ok());
    let until = if hours.is_some() { HOUR } else { HOUR / 20 };
    let script = Script::read(include_str!("../../scenarios/short-pauses.scenario")).expect("a scenario");
    for seed in 0..hours.unwrap_or(1) {
        let options = RunOptions { extra: Some(pauses(seed, until)), until: Some(until), ..RunOptions::default() };
        let outcome = script.run(seed, &options).expect("a valid scenario");
        let last = outcome.last_moments(20);
        assert!(outcome.is_ok(), "seed {seed}: {:?}\n{last:#?}", outcome.broken);
    }
    println!("{} of {until:?} each: no false alarm", hours.unwrap_or(1));
}

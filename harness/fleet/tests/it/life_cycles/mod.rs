//! Life cycles of a fleet in virtual time: rollouts, scaling, changed settings and failing disks.
//!
//! The [`generator`] or a [script](scripted) calls [`operations`] on a [`world`] of pods. Each pod runs the
//! [`workload`] on a real `Fleet`, and tells the [`oracle`] what its calls have returned.

mod dns;
mod generator;
mod membership;
mod operations;
mod oracle;
mod scripted;
mod setup;
mod workload;
mod world;

use oracle::{Rule, Stuck};
use setup::Setup;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use world::World;

/// How many failing seeds are printed with their steps.
const REPORTS: usize = 3;

/// Runs a life cycle, repairs everything, and checks the result.
fn run(seed: u64, setup: Setup, life_cycle: impl Fn(&mut World) -> Result<(), Stuck>) -> World {
    let mut world = World::new(seed, setup);
    let whole = || life_cycle(&mut world).and_then(|()| world.finish());
    if catch_unwind(AssertUnwindSafe(whole)).is_err() {
        world.oracle().report(Rule::NoPanic, "see the message above");
    }
    world
}

/// Runs a life cycle with each seed, and fails with the seeds that break each rule.
fn sweep(seeds: Range<u64>, setup: impl Fn(u64) -> Setup, life_cycle: impl Fn(&mut World) -> Result<(), Stuck>) {
    let (seeds, thread) = (testkit::seeds(seeds), std::thread::current());
    let (mut broken, mut failures) = (BTreeMap::<_, Vec<_>>::new(), 0);
    for seed in seeds.clone() {
        let world = run(seed, setup(seed), &life_cycle);
        let oracle = world.oracle();
        oracle.broken.iter().for_each(|rule| broken.entry(rule.clone()).or_default().push(seed));
        failures += usize::from(!oracle.broken.is_empty());
        if !oracle.broken.is_empty() && failures <= REPORTS {
            println!("\nseed {seed}:\n{}", oracle.steps.join("\n"));
            println!(
                "Again, with the members' logs: METRONOME_SEEDS={seed} cargo test -p harness-fleet --features sim \
                 --test it -- --include-ignored --exact {}",
                thread.name().unwrap_or_default()
            );
        }
    }
    let lines: Vec<_> = broken.iter().map(|((rule, during), seeds)| format!("{rule:?}, {during}: {seeds:?}")).collect();
    assert!(failures == 0, "{failures} of the seeds {seeds:?} fail:\n{}", lines.join("\n"));
}

#[test]
#[ignore = "slow"]
fn random_life_cycles_hold() {
    sweep(0..12, generator::setup, generator::life_cycle);
}

#[test]
#[ignore = "slow"]
fn a_seed_repeats_its_run() {
    let [first, second] = [(); 2].map(|()| {
        let world = run(0, generator::setup(0), generator::life_cycle);
        (world.oracle().steps.clone(), world.net.sent)
    });
    assert_eq!(first, second);
}

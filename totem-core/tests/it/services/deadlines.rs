//! Lifetimes and timers end on time, whatever happens to a minority of the members. [SV-1.5]

use super::world::World;
use rand::RngExt;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{Batch, Request, Services, Timing};

const LIFETIME: Duration = ms(60_000);

/// With odd seeds a member that was away needs a snapshot.
fn three(seed: u64) -> World {
    let mut world = World::new(seed, 3, 0, |config, timers| {
        (config.timing, config.durable) = (Timing::brief(timers), true);
        config.recall = [config.recall, 0][seed as usize % 2];
    });
    world.checker.nodes = 3;
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    world
}

/// Sets a lifetime and a timer, and returns when they end.
fn set(world: &mut World, name: &'static str) -> (&'static str, Duration) {
    let end = world.net.now + LIFETIME;
    world.request(2, Request::write(Batch::new().put(name, "").for_time(LIFETIME)));
    world.request(2, Request::timer(name, LIFETIME, name, ""));
    world.run(ms(2000));
    (name, end)
}

fn ended(world: &World, name: &str) -> [bool; 2] {
    let services = world.services(2).unwrap();
    [services.get(name.as_bytes()).is_none(), services.queue_len(name) == 1]
}

#[test]
fn deadlines_are_neither_early_nor_late_after_a_rolling_restart() {
    for seed in 0..12 {
        let mut world = three(seed);
        let mut deadlines = vec![set(&mut world, "before")];
        for (i, name) in [(0, "while 1 is down"), (1, "while 2 is down"), (2, "")] {
            let loses_disk = world.net.rng.random_bool(0.3);
            world.crash(i, loses_disk);
            world.run(ms(6000));
            deadlines.extend((i != 2).then(|| set(&mut world, name)));
            world.start(i);
            world.settle(ms(20_000));
            world.run(ms(100));
        }
        for (name, end) in deadlines {
            world.run_until(end - ms(1));
            assert_eq!(ended(&world, name), [false; 2], "seed {seed}: {name}");
            world.run(LIFETIME / 100);
            assert_eq!(ended(&world, name), [true; 2], "seed {seed}: {name}");
        }
    }
}

#[test]
fn deadlines_count_from_their_write_at_a_proposer_that_was_cut_off() {
    for seed in 0..2 {
        let mut world = three(seed);
        world.net.partition(|i| i == 0);
        world.run(ms(6000));
        let (name, end) = set(&mut world, "key");
        world.run(LIFETIME / 2);
        world.heal();
        world.run_until(end - ms(1));
        assert_eq!(ended(&world, name), [false; 2]);
        world.run(LIFETIME / 100);
        assert_eq!(ended(&world, name), [true; 2]);
    }
}

#[test]
fn the_next_proposer_ends_what_became_due_without_one() {
    let mut world = three(0);
    let (name, end) = set(&mut world, "key");
    world.run_until(end - ms(10));
    world.crash(0, false);
    world.run(ms(5000));
    assert_eq!(ended(&world, name), [true; 2]);
}

#[test]
fn a_later_write_cancels_a_lifetime_also_within_one_batch() {
    let mut world = three(0);
    let limited = |batch: Batch, key| batch.put(key, "").for_time(ms(1000));
    world.request(2, Request::write(["a", "b", "c", "c"].into_iter().fold(Batch::new(), limited).put("a", "")));
    world.request(2, Request::write(Batch::new().put("b", "")));
    world.run(ms(2000));
    assert_eq!(["a", "b", "c"].map(|key| ended(&world, key)[0]), [false, false, true]);
}

#[test]
#[ignore = "slow"]
fn a_write_overtakes_a_mass_expiry() {
    const COUNT: u64 = 10_000;
    let mut world = three(0);
    let limited = |batch: Batch, key: u64| batch.put(key.to_string(), "").for_time(ms(1000));
    world.request(2, Request::write((0..COUNT).fold(Batch::new(), limited)));
    let run_until = |world: &mut World, condition: fn(&Services) -> bool| {
        while !condition(world.services(0).unwrap()) {
            assert!(world.net.now < LIFETIME);
            world.run(ms(1));
        }
    };
    run_until(&mut world, |services| (1..COUNT).contains(&services.usage().entries));
    world.request(0, Request::write(Batch::new().put("other", "")));
    run_until(&mut world, |services| services.get(b"other").is_some());
    assert!(world.services(0).unwrap().usage().entries > COUNT / 2);
    run_until(&mut world, |services| services.usage().entries == 1);
}

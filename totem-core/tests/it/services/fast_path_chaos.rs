//! A chaos test of the fast path: users send continuously, and faults are injected between their requests. [SV-18]

use super::chaos::{Report, recover, use_locks};
use super::world::{Tally, World};
use rand::RngExt;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{Batch, Recovery, Request, Timing};

pub(crate) fn run(seed: u64) -> Report {
    let nodes = [3, 3, 3, 3, 3, 3, 4, 5][(seed % 8) as usize];
    let mut world = World::new(seed, nodes, 85_000, |config, timers| {
        config.timing = Timing::brief(timers);
        (config.durable, config.recovery) = (seed.is_multiple_of(3), Recovery::Remember);
        (config.patience, config.log) = (ms(3000), 5_000);
        config.recall = [500, 1 << 20, 1 << 20][(seed / 3 % 3) as usize];
    });
    world.checker.nodes = nodes;
    world.checker.reads = Some(Default::default());
    (0..nodes).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    // The first lock waits for holders that nobody remembers.
    world.run(world.config.timing.wait());
    let mut faults = Tally::new();
    for _ in 0..world.net.rng.random_range(1..3) {
        // One that sends alone gets the lead.
        let alone = (world.net.rng.random_range(0..3) == 0).then(|| world.net.rng.random_range(0..nodes));
        let before = world.net.rng.random_range(1..if alone.is_some() { 30 } else { 8 });
        work(&mut world, alone, before);
        *faults.entry(inject_fault(&mut world)).or_default() += 1;
        work(&mut world, alone, 4);
        let calm = [20, 300, 4000][world.net.rng.random_range(0..3)];
        let calm = world.net.rng.random_range(0..calm);
        world.run(ms(calm));
    }
    recover(world, faults)
}

/// So many requests, less than a round trip apart.
fn work(world: &mut World, alone: Option<usize>, requests: u32) {
    for _ in 0..requests {
        let i = alone.unwrap_or_else(|| world.net.rng.random_range(0..world.machines.len()));
        match world.net.rng.random_range(0..8) {
            _ if !world.is_running(i) => {}
            // It takes several datagrams.
            0 => drop(world.request(i, Request::write(Batch::new().put("long", vec![i as u8; 3000])))),
            1 | 2 => use_locks(world, i),
            _ => {
                let line = world.checker.line();
                let request = world.request(i, Request::command("journal", line.to_le_bytes().to_vec()));
                world.checker.asked_line(i, request.expect("it runs"), line);
            }
        }
        let pause = world.net.rng.random_range(0..2000);
        world.run(Duration::from_micros(pause));
    }
}

/// One fault, at the leader in more than half of the cases; says which.
fn inject_fault(world: &mut World) -> &'static str {
    let nodes = world.machines.len();
    let any = world.net.rng.random_range(0..nodes);
    let leader = world.leader(any).unwrap_or(any);
    let i = if world.net.rng.random_range(0..2) == 0 { leader } else { any };
    let other = (i + world.net.rng.random_range(1..nodes)) % nodes;
    match world.net.rng.random_range(0..10) {
        0 => {
            let long = [30, 5000][world.net.rng.random_range(0..2)];
            let long = world.net.rng.random_range(1..long);
            world.pause(i, ms(long), long.is_multiple_of(2));
            "pause"
        }
        1 => {
            world.crash(i, false);
            "crash"
        }
        2 => {
            // What it has answered in its last moments, only the others can keep.
            (0..nodes).filter(|to| *to != other).for_each(|to| world.net.cut(i, to));
            work(world, Some(i), 4);
            world.crash(i, true);
            "crash after only one has heard"
        }
        3 => {
            let forget = world.net.rng.random_range(0..2) == 0;
            world.crash(i, forget);
            world.start(i);
            "quick restart"
        }
        4 => {
            world.net.partition(|node| node == i);
            "cut off"
        }
        5 => {
            world.net.partition(|node| node == i || node == other);
            "two cut off"
        }
        6 => {
            world.net.cut(i, other);
            "one-way cut"
        }
        7 => {
            world.net.profile.loss = [50, 150, 300][world.net.rng.random_range(0..3)];
            world.net.profile.delay.1 = [1500, 40_000][world.net.rng.random_range(0..2)];
            world.write_ms = 100;
            work(world, None, 8);
            "loss, delay and slow disks"
        }
        8 if world.is_running(i) => {
            world.pass_by(i);
            "new agreement in one ring"
        }
        _ => {
            (0..nodes).for_each(|i| world.crash(i, false));
            (0..nodes).for_each(|i| world.start(i));
            "power failure"
        }
    }
}

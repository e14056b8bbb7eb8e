//! A chaos test: a random workload under all kinds of faults, with a check of the final state.

use super::world::{Tally, World};
use rand::RngExt;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{Batch, BootstrapRule, Recovery, Request, Standing, Timing};

/// What a run was.
#[derive(Default, Debug)]
pub(crate) struct Report {
    /// Requests done, refused, unknown.
    pub(crate) answers: [u64; 3],
    /// Times that a lock was held under a new token.
    pub(crate) grants: u64,
    /// From healing until all members had the state.
    pub(crate) healed: Duration,
    pub(crate) faults: Tally,
    pub(crate) fast_path: Tally,
    pub(crate) events: u64,
}

pub(crate) fn run(seed: u64) -> Report {
    let nodes = [3, 3, 3, 4, 5][(seed % 5) as usize];
    let mut world = World::new(seed, nodes, 85_000, |config, timers| {
        let choice = seed / 5;
        config.timing = if choice.is_multiple_of(2) { Timing::brief(timers) } else { Timing::steady(timers) };
        config.durable = choice / 2 % 2 == 1;
        config.recovery = if choice / 4 % 4 == 3 { Recovery::Present } else { Recovery::Remember };
        config.bootstrap = if seed % 11 < 5 { BootstrapRule::Majority } else { BootstrapRule::AllVoters };
        config.patience = ms(3000);
        config.check_interval = Some(ms(1000));
        config.transfer = 4096;
        config.log = 5_000;
        // some remember too little for those who were away
        config.recall = [500, 1 << 20][(seed / 3 % 2) as usize];
    });
    // In two of seven, one member or all know only the ring.
    let old = [0, 0, 0, 0, 0, 1, nodes][(seed % 7) as usize];
    world.machines.iter_mut().rev().take(old).for_each(|machine| machine.ring_only = true);
    world.checker.nodes = nodes;
    world.checker.reads = Some(Default::default());
    world.checker.may_lose = world.config.recovery == Recovery::Present;
    let mut faults = Tally::new();
    for i in 0..nodes {
        world.start(i);
        let late = [0, 0, world.net.rng.random_range(0..2500)][world.net.rng.random_range(0..3)];
        world.run(ms(late));
    }
    world.run(ms(4000));
    for _ in 0..world.net.rng.random_range(3..7) {
        for _ in 0..world.net.rng.random_range(1..5) {
            work(&mut world);
            let pause = world.net.rng.random_range(0..600);
            world.run(ms(pause));
        }
        *faults.entry(disturb(&mut world)).or_default() += 1;
        work(&mut world);
        let calm = [500, 3000, 9000][world.net.rng.random_range(0..3)];
        let calm = world.net.rng.random_range(0..calm);
        world.run(ms(calm));
    }
    recover(world, faults)
}

/// Ends all faults, and lets the checker see what is left.
pub(crate) fn recover(mut world: World, faults: Tally) -> Report {
    let nodes = world.machines.len();
    world.heal();
    for i in 0..nodes {
        if world.machines[i].process.is_none() {
            world.start(i);
        }
    }
    world.run_until(*world.net.paused_until.iter().max().expect("there are nodes"));
    super::storage::accept_loss_of_majority(&mut world);
    let healed = world.settle(ms(90_000));
    finish(&mut world);
    let fast_path = world.fast_path();
    Report {
        answers: world.checker.answered,
        grants: world.checker.held,
        healed,
        faults,
        fast_path,
        events: world.steps,
    }
}

/// What each user does next.
pub(crate) fn work(world: &mut World) {
    for i in 0..world.machines.len() {
        if !world.is_running(i) {
            continue;
        }
        for _ in 0..world.net.rng.random_range(0..4) {
            let line = world.checker.line();
            if let Some(request) = world.request(i, Request::command("journal", line.to_le_bytes().to_vec())) {
                world.checker.asked_line(i, request, line);
            }
        }
        let key = format!("key{}", world.net.rng.random_range(0..4));
        let batch = match world.net.rng.random_range(0..4) {
            0 => Batch::new().delete(key),
            1 => Batch::new().put(key, "bound").with_session(),
            2 => Batch::new().put(key, "short").for_time(ms(700)),
            _ => Batch::new().if_absent(key.clone()).put(key, vec![i as u8; 3000]),
        };
        world.request(i, Request::write(batch));
        if world.checker.reads.is_some() {
            world.request(i, Request::command("external", world.steps.to_le_bytes().to_vec()));
            let job = world.with(i, |services| services.new_job("jobs", None, "job".into()));
            world.request(i, job.unwrap());
        }
        use_locks(world, i);
        match world.net.rng.random_range(0..6) {
            0 => drop(world.request(i, Request::send("queue", vec![i as u8; 10]))),
            1 => drop(world.request(i, Request::receive("queue"))),
            2 => drop(world.request(i, Request::timer("bell", ms(500), "queue", "ring"))),
            3 if world.net.rng.random_range(0..8) == 0 => {
                for (request, _) in world.checker.locks_of(i) {
                    world.checker.released(i, request);
                }
                world.request(i, Request::leave());
            }
            _ => {}
        }
        for (node, taken) in std::mem::take(&mut world.checker.taken) {
            if world.net.rng.random_range(0..3) == 0 {
                world.request(node, Request::give_back("queue", taken.message));
            } else if let Some(request) = world.request(node, Request::confirm("queue", taken.message)) {
                world.checker.asked_to_finish(node, request, taken.message);
            }
        }
    }
}

pub(crate) fn use_locks(world: &mut World, i: usize) {
    let mine = world.checker.locks_of(i);
    for (request, _) in &mine {
        let standing = world.services(i).map(|services| services.standing(world.clock(i), *request));
        if matches!(standing, Some(Standing::Held { .. })) && world.net.rng.random_range(0..3) == 0
            || standing == Some(Standing::Lost)
        {
            world.request(i, Request::release(*request));
            world.checker.released(i, *request);
        }
    }
    let lock = world.net.rng.random_range(0..3);
    if mine.iter().all(|(_, other)| *other != lock) {
        let request = Request::lock(format!("lock{lock}"));
        let request = if world.net.rng.random_range(0..5) == 0 { request.at_once() } else { request };
        let shared = world.net.rng.random_range(0..4) == 0;
        if let Some(request) = world.request(i, if shared { request.shared() } else { request }) {
            world.checker.asked_lock(i, request, lock, shared);
        }
    }
}

/// One fault; says which.
pub(crate) fn disturb(world: &mut World) -> &'static str {
    let nodes = world.machines.len();
    let i = world.net.rng.random_range(0..nodes);
    // those who hold something are worth more
    let holder = (0..nodes).find(|&i| {
        let held = |(request, _)| {
            matches!(world.services(i).unwrap().standing(world.clock(i), request), Standing::Held { .. })
        };
        world.is_running(i) && world.checker.locks_of(i).into_iter().any(held)
    });
    let i = if world.net.rng.random_range(0..2) == 0 { holder.unwrap_or(i) } else { i };
    match world.net.rng.random_range(0..14) {
        0..=2 => {
            let long = ms(world.net.rng.random_range(100..15_000));
            let stale = world.net.rng.random_range(0..2) == 0;
            world.pause(i, long, stale);
            if stale { "pause after the clock was read" } else { "pause" }
        }
        3 => {
            let long = ms(world.net.rng.random_range(100..15_000));
            world.sleep(i, long);
            "sleep"
        }
        4 => {
            world.crash(i, false);
            "crash"
        }
        5 => {
            world.crash(i, false);
            let away = world.net.rng.random_range(0..300);
            world.run(ms(away));
            world.start(i);
            "quick restart"
        }
        6 if !world.unreliable.is_empty() => {
            let i = world.unreliable[i % world.unreliable.len()];
            world.crash(i, true);
            let away = world.net.rng.random_range(0..3000);
            world.run(ms(away));
            world.start(i);
            "restart without memory"
        }
        7 | 8 => {
            let sides: Vec<u32> = (0..nodes).map(|_| world.net.rng.random_range(0..2)).collect();
            world.net.partition(|i| sides[i]);
            "partition"
        }
        9 => {
            world.net.partition(|other| other == i);
            "cut off"
        }
        10 => {
            let to = world.net.rng.random_range(0..nodes);
            world.net.cut(i, to);
            "one-way cut"
        }
        11 => {
            world.net.profile.loss = [10, 50, 150][world.net.rng.random_range(0..3)];
            world.write_ms = [5, 100, 2000][world.net.rng.random_range(0..3)];
            "loss and slow disks"
        }
        12 => {
            (0..nodes).for_each(|i| world.crash(i, false));
            (0..nodes).for_each(|i| world.start(i));
            "power failure"
        }
        _ => {
            world.heal();
            (0..nodes)
                .filter(|&i| world.machines[i].process.is_none())
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|i| world.start(i));
            "heal"
        }
    }
}

/// After the last fault everything works, and everybody has the same.
fn finish(world: &mut World) {
    let nodes = world.machines.len();
    let end = world.net.now + ms(90_000);
    for i in 0..nodes {
        // A ring that looked complete while it was still breaking up may make a request or two time out.
        let done = world.checker.answered[0];
        while world.checker.answered[0] == done {
            let (line, answered) = (world.checker.line(), world.checker.answered);
            let request = world.request(i, Request::command("journal", line.to_le_bytes().to_vec()));
            world.checker.asked_line(i, request.expect("it runs"), line);
            // where it has no majority for a moment, the request is refused at once
            if world.checker.answered[1] > answered[1] {
                world.run(ms(20));
            }
            while world.checker.answered == answered && world.net.now < end {
                world.run(ms(20));
            }
            if world.net.now >= end {
                world.net.fail("requests are not answered although nothing fails any more");
            }
        }
    }
    world.settle(ms(90_000));
    (0..nodes).for_each(|i| world.check(i));
}

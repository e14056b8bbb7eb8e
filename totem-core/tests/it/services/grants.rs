//! Grants that members forget, because their disks lag or they have none. [SV-12.16]

use super::chaos::{Report, recover};
use super::world::{Tally, World};
use super::{held, put, sweep_with, until_held};
use rand::RngExt;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{BootstrapRule, LocalLease, Primary, Recovery, Request, RequestId, Standing, Timing};

/// Long enough to outlast several membership changes.
const LEASE: Duration = Duration::from_secs(15);

/// None of its members runs.
fn world(seed: u64, nodes: usize, durable: bool) -> World {
    let mut world = World::new(seed, nodes, 85_000, |config, _| {
        (config.timing, config.durable) = (Timing::new(LEASE), durable);
        config.recovery = if durable { Recovery::Remember } else { Recovery::Present };
    });
    (world.checker.nodes, world.checker.may_lose) = (nodes, !durable);
    world
}

/// Three members that grant locks.
fn running(seed: u64, durable: bool) -> World {
    let mut world = world(seed, 3, durable);
    (0..3).for_each(|i| world.start(i));
    world.run(LEASE * 2);
    world
}

/// Requests the lock, whose holders the checker compares after each step.
fn lock(world: &mut World, i: usize) -> RequestId {
    let request = world.request(i, Request::lock("lock0")).unwrap();
    world.checker.asked_lock(i, request, 0, false);
    request
}

fn acquire(world: &mut World, i: usize) -> RequestId {
    let request = lock(world, i);
    until_held(world, i, request);
    request
}

fn standing(world: &World, i: usize, request: RequestId) -> Standing {
    world.services(i).unwrap().standing(world.clock(i), request)
}

fn stall_disk(world: &mut World, i: usize) {
    world.machines[i].disk.hangs_until = world.net.now + LEASE * 100;
}

/// Restarts a member with a working disk, and without the writes that were under way.
fn restart(world: &mut World, i: usize) {
    world.machines[i].disk.writes.clear();
    world.machines[i].disk.hangs_until = Duration::ZERO;
    world.crash(i, false);
    world.start(i);
}

fn isolate(world: &mut World, i: usize) {
    world.net.partition(|other| other == i);
}

#[test]
fn a_grant_waits_for_a_majority_of_the_disks() {
    let mut world = running(1, true);
    (1..3).for_each(|i| stall_disk(&mut world, i));
    let first = lock(&mut world, 0);
    world.run(ms(3000));
    assert_eq!(standing(&world, 0, first), Standing::Waiting);

    isolate(&mut world, 0);
    (1..3).for_each(|i| restart(&mut world, i));
    let second = acquire(&mut world, 1);
    world.heal();
    world.run(LEASE);
    world.request(1, Request::release(second));
    until_held(&mut world, 0, first);
}

#[test]
fn stalled_disks_and_a_restart_cost_the_holder_nothing() {
    let mut world = running(2, true);
    let first = acquire(&mut world, 0);
    (0..2).for_each(|i| stall_disk(&mut world, i));
    restart(&mut world, 2);
    world.run(LEASE * 2);
    assert!(held(&world, 0, first));
}

#[test]
fn the_first_member_with_a_disk_does_not_block_the_others() {
    let mut world = running(9, false);
    (world.config.durable, world.config.recovery) = (true, Recovery::Remember);
    restart(&mut world, 0);
    lock(&mut world, 0);
    world.run(LEASE);
    acquire(&mut world, 1);
}

#[test]
fn a_copy_of_the_lease_is_renewed_until_the_view_ends_or_the_lease_is_cut() {
    let (mut world, mut copy) = (running(10, true), LocalLease::default());
    let renews = |world: &mut World, copy: &mut LocalLease| {
        world.run(ms(8000));
        let before = copy.until();
        copy.handle_visit(world.machines[0].process.as_ref().unwrap().member().visit().unwrap());
        copy.until() > before
    };
    assert!(!renews(&mut world, &mut copy));
    world.with(0, |services| services.update_lease(&mut copy));
    assert!(renews(&mut world, &mut copy));
    assert_eq!(copy.until(), world.services(0).unwrap().lease());

    let now = world.clock(0);
    world.with(0, |services| {
        services.handle_suspended(now);
        services.update_lease(&mut copy);
    });
    assert_eq!(copy.until(), None);
    assert!(renews(&mut world, &mut copy));

    isolate(&mut world, 0);
    assert!(!renews(&mut world, &mut copy));
    world.with(0, |services| services.update_lease(&mut copy));
    assert!(!renews(&mut world, &mut copy));
}

#[test]
fn the_services_learn_what_a_copy_of_the_lease_has_promised() {
    let (mut world, mut copy) = (running(11, true), LocalLease::default());
    let now = world.clock(0);
    world.with(0, |services| {
        services.update_lease(&mut copy);
        services.handle_state_failed(now, "journal", "a bug".into());
    });
    world.checker.stopped = Some(0);
    world.run(LEASE / 2);
    copy.handle_visit(world.machines[0].process.as_ref().unwrap().member().visit().unwrap());
    world.with(0, |services| services.update_lease(&mut copy));
    let session = world.services(0).unwrap().session();
    world.run(LEASE / 4 * 3);
    assert!(copy.until() > Some(world.clock(0)));
    assert_eq!(world.services(0).unwrap().session(), session);
}

/// Only member 2 stores the end of the holder's session. That history loses one view, and wins the next.
#[test]
fn a_returning_holder_waits_until_its_return_is_committed() {
    let mut world = running(3, true);
    acquire(&mut world, 0);
    let second = lock(&mut world, 2);
    stall_disk(&mut world, 1);
    isolate(&mut world, 0);
    world.run(LEASE * 2);

    isolate(&mut world, 2);
    restart(&mut world, 1);
    stall_disk(&mut world, 1);
    world.run(LEASE);
    assert!(world.services(0).unwrap().is_primary());

    isolate(&mut world, 0);
    restart(&mut world, 1);
    until_held(&mut world, 2, second);
}

/// The holder learns that its session has ended, and then the others forget that.
#[test]
fn a_session_that_its_member_has_given_up_is_not_continued() {
    let mut world = running(4, true);
    let first = acquire(&mut world, 0);
    (1..3).for_each(|i| stall_disk(&mut world, i));
    isolate(&mut world, 0);
    world.run(LEASE * 2);
    world.heal();
    world.run(LEASE);
    assert_eq!(standing(&world, 0, first), Standing::Lost);

    isolate(&mut world, 0);
    (1..3).for_each(|i| restart(&mut world, i));
    world.run(ms(5000));
    world.heal();
    acquire(&mut world, 1);
    put(&mut world, 0, "after");
}

/// Rolling back most disks is outside the guarantees. It must still not leave two holders for good.
#[test]
fn a_holder_loses_a_grant_that_the_ledger_lacks() {
    for was_waiting in [false, true] {
        let mut world = running(5, true);
        let earlier = acquire(&mut world, 1);
        let waiting = was_waiting.then(|| lock(&mut world, 0));
        world.run(ms(500));
        let files = [1, 2].map(|i| (i, world.machines[i].disk.files.clone()));
        world.request(1, Request::release(earlier));
        let first = waiting.unwrap_or_else(|| lock(&mut world, 0));
        until_held(&mut world, 0, first);

        isolate(&mut world, 0);
        for (i, files) in files {
            world.crash(i, false);
            world.machines[i].disk.files = files;
            world.start(i);
        }
        world.run(ms(5000));
        world.heal();
        acquire(&mut world, 2);
        assert_eq!(standing(&world, 0, first), Standing::Lost);
    }
}

/// Member 2 has missed the grant, and sends its state to the restarted member 1. Their view ends just then.
#[test]
fn an_interrupted_bootstrap_still_waits_for_forgotten_holders() {
    let mut world = running(6, false);
    isolate(&mut world, 2);
    world.run(ms(5000));
    acquire(&mut world, 0);
    isolate(&mut world, 0);
    restart(&mut world, 1);
    let transfers = |world: &World| world.checker.standings.last() == Some(&Primary::Transferring);
    world.wait_for("a transfer", Duration::from_micros(100), LEASE, transfers);
    let has_state = |world: &World| world.services(1).unwrap().delivered().number > 0;
    world.wait_for("its end", Duration::from_micros(100), LEASE, has_state);
    world.pass_by(2);
    acquire(&mut world, 2);
}

/// All three are never together, so nothing is stored. Member 0 has the longer history, and member 2 the later one.
#[test]
fn the_latest_provisional_state_wins() {
    let mut world = world(7, 3, true);
    world.config.bootstrap = BootstrapRule::Majority;
    (0..2).for_each(|i| world.start(i));
    for _ in 0..10 {
        let request = acquire(&mut world, 0);
        world.request(0, Request::release(request));
    }
    world.run(ms(500));
    isolate(&mut world, 0);
    (1..3).for_each(|i| restart(&mut world, i));
    acquire(&mut world, 1);
    isolate(&mut world, 1);
    acquire(&mut world, 0);
}

/// The two others restart with a shorter lease, one after the other or together.
#[test]
fn a_forgotten_holder_with_a_longer_lease_is_outwaited() {
    for is_together in [false, true] {
        let mut world = running(8, false);
        acquire(&mut world, 0);
        // By the default rule, two members that restart together wait for the holder.
        (world.config.timing, world.config.bootstrap) = (Timing::new(ms(2000)), BootstrapRule::Majority);
        restart(&mut world, 1);
        world.settle(LEASE);
        if is_together {
            world.run(LEASE * 2);
            restart(&mut world, 1);
        }
        isolate(&mut world, 0);
        restart(&mut world, 2);
        acquire(&mut world, 2);
    }
}

/// Some members ask for the lock, and the others give it up.
fn compete(world: &mut World) {
    for i in 0..world.machines.len() {
        match world.checker.locks_of(i).pop() {
            _ if world.net.rng.random() => {}
            Some((request, _)) => {
                world.request(i, Request::release(request));
                world.checker.released(i, request);
            }
            None => _ = lock(world, i),
        }
    }
    let time = [50, 5000, 5000, 25_000][world.net.rng.random_range(0..4)];
    let time = world.net.rng.random_range(time / 2..time);
    world.run(ms(time));
}

/// Changing majorities, of which any members restart or have stalled disks.
fn forgetful(seed: u64) -> Report {
    let nodes = [3, 3, 5][(seed % 3) as usize];
    let mut world = world(seed, nodes, !seed.is_multiple_of(4));
    if seed.is_multiple_of(5) {
        isolate(&mut world, 0);
    }
    (0..nodes).for_each(|i| world.start(i));
    world.run(LEASE * 2);
    for _ in 0..8 {
        let stalled: Vec<_> = (0..nodes).filter(|_| world.net.rng.random_ratio(2, 3)).collect();
        stalled.iter().for_each(|&i| stall_disk(&mut world, i));
        compete(&mut world);
        let holder = (0..nodes).find(|&i| world.checker.locks_of(i).iter().any(|(lock, _)| held(&world, i, *lock)));
        let mut minority: Vec<_> = (0..nodes / 2).map(|_| world.net.rng.random_range(0..=nodes)).collect();
        minority[0] = holder.filter(|_| world.net.rng.random()).unwrap_or(minority[0]);
        world.net.partition(|i| minority.contains(&i));
        for i in stalled {
            world.machines[i].disk.hangs_until = Duration::ZERO;
            if !minority.contains(&i) && world.net.rng.random_ratio(2, 3) {
                restart(&mut world, i);
            }
            if world.net.rng.random_ratio(1, 4) {
                stall_disk(&mut world, i);
            }
        }
        compete(&mut world);
    }
    world.machines.iter_mut().for_each(|machine| machine.disk.hangs_until = Duration::ZERO);
    recover(world, Tally::new())
}

#[test]
#[ignore = "slow"]
fn sweep() {
    sweep_with(forgetful, 20);
}

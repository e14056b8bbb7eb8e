//! A leader orders the changes while a view stands. [SV-18]

use super::world::World;
use super::{fast_path_chaos, healthy, sweep_with};
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{Batch, Request, Timing};

/// Members whose datagrams take exactly one millisecond, and whose token rests.
fn even(seed: u64, nodes: usize) -> World {
    let mut world = healthy(seed, nodes);
    world.net.profile.delay = (1000, 1000);
    world.run(ms(100));
    world
}

/// How long a command of this node takes, in whole milliseconds.
fn command(world: &mut World, i: usize) -> u128 {
    let (line, done, start) = (world.checker.line(), world.checker.answered[0], world.net.now);
    let request = world.request(i, Request::command("journal", line.to_le_bytes().to_vec())).unwrap();
    world.checker.asked_line(i, request, line);
    while world.checker.answered[0] == done {
        world.run(Duration::from_micros(100));
        assert!(world.net.now < start + ms(20_000), "not done");
    }
    (world.net.now - start).as_millis()
}

/// `METRONOME_SEEDS=0..100000 cargo test --release -p totem-core --test it fast_path::sweep -- --ignored --nocapture`
#[test]
#[ignore = "slow"]
fn sweep() {
    let stats = sweep_with(fast_path_chaos::run, 100).fast_path;
    assert!(stats["delivered"] > 0, "{stats:?}");
}

#[test]
fn a_change_takes_two_hops_at_the_leader_and_the_lead_goes_to_who_sends_alone() {
    let mut world = even(1, 5);
    assert_eq!((command(&mut world, 0), command(&mut world, 3)), (2, 4));
    (0..20).for_each(|_| _ = command(&mut world, 3));
    assert!((0..5).all(|i| world.leader(i) == Some(3)));
    assert_eq!((command(&mut world, 3), command(&mut world, 0)), (2, 4));
    assert_eq!(world.fast_path()["repeats"], 0);
}

/// As [`even`], with disks that take no time.
fn durable(seed: u64, nodes: usize) -> World {
    let mut world = World::new(seed, nodes, 1000, |config, timers| {
        (config.timing, config.durable) = (Timing::brief(timers), true);
    });
    world.checker.nodes = nodes;
    (0..nodes).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    (world.net.profile.delay, world.write_ms) = ((1000, 1000), 0);
    command(&mut world, 0);
    world.run(ms(100));
    world
}

/// [SV-18.6] rule 1
#[test]
fn disks_tell_the_sender_directly() {
    let mut world = durable(8, 5);
    let before = world.fast_path()["delivered"];
    assert_eq!((command(&mut world, 0), command(&mut world, 3)), (4, 5));
    world.run(ms(1000));
    assert_eq!(world.fast_path()["delivered"] - before, 2 * 5, "the order has only the commands");
}

/// [SV-18.6] rule 2: the fifth hears only the leader, and the fourth, from which it has the token.
#[test]
fn a_sender_that_does_not_hear_of_enough_disks_asks_in_the_order() {
    let mut world = durable(9, 7);
    [1, 2, 5, 6].into_iter().for_each(|from| world.net.cut(from, 4));
    let (took, first) = (command(&mut world, 4), world.config.timing.length.as_millis() / 32);
    assert!((first..first + 20).contains(&took), "{took} ms");
    assert_eq!((world.leader(4), world.fast_path()["given up"]), (Some(0), 0));
}

/// The others hear of the last change of a series without another one behind it.
#[test]
fn a_leader_that_sends_alone_lets_the_others_wait_a_millisecond_at_most() {
    let mut world = even(2, 3);
    world.net.profile.delay = (100, 100);
    (0..40).for_each(|_| _ = command(&mut world, 0));
    world.run(Duration::from_micros(1200));
    assert!(world.is_whole());
}

#[test]
fn the_ring_orders_while_a_member_does_not_know_the_fast_path() {
    let mut world = even(3, 3);
    for old in [true, false] {
        world.crash(2, true);
        world.machines[2].ring_only = old;
        world.start(2);
        world.run(ms(5000));
        assert!(world.is_whole());
        assert_eq!(world.leader(0), (!old).then_some(0));
        (0..3).for_each(|i| _ = command(&mut world, i));
        (0..3).for_each(|i| world.check(i));
    }
}

/// The token does not pass from the first to the third, and the fourth repeats what the third lacks.
#[test]
fn the_ring_takes_over_where_the_leader_does_not_reach_a_member() {
    let mut world = even(4, 4);
    world.net.cut(0, 2);
    let first = command(&mut world, 0);
    assert!(first < 3000, "{first} ms");
    assert_eq!((world.leader(0), world.fast_path()["given up"]), (None, 4));
    assert!(command(&mut world, 0) < first, "it is not tried again in this ring");
}

/// Only one has heard the leader's last change: the other gets it from that one, and needs no whole copy.
#[test]
fn what_was_under_way_is_settled_by_the_next_view() {
    let mut world = even(5, 3);
    world.net.cut(0, 2);
    world.request(0, Request::write(Batch::new().put("last", "words")));
    world.run(ms(5));
    assert!((0..3).all(|i| world.services(i).unwrap().get(b"last").is_none()));
    world.crash(0, true);
    world.run(ms(5000));
    assert!((1..3).all(|i| world.services(i).unwrap().get(b"last").is_some() && world.leader(i) == Some(1)));
    assert_eq!(world.fast_path()["unsettled"], 1);
}

/// More than may be under way at once, and longer than a window, through a network that loses some.
#[test]
fn many_and_long_changes_need_no_token() {
    let mut world = even(6, 3);
    world.net.profile.loss = 10;
    for i in 0..3 {
        world.request(i, Request::write(Batch::new().put(format!("long{i}"), vec![i as u8; 1_000_000])));
        (0..1500).for_each(|_| _ = world.request(i, Request::read_barrier()));
    }
    world.run(ms(3000));
    assert_eq!((world.checker.answered, world.fast_path()["given up"]), ([4503, 0, 0], 0));
    let services = world.services(2).unwrap();
    assert!((0..3).all(|i| services.get(format!("long{i}").as_bytes()).unwrap().value == vec![i; 1_000_000]));
}

#[test]
fn one_member_leads_itself() {
    let mut world = World::new(7, 1, 1000, |config, timers| config.timing = Timing::brief(timers));
    world.checker.nodes = 1;
    world.start(0);
    world.run(ms(1000));
    assert_eq!((command(&mut world, 0), world.leader(0)), (0, Some(0)));
}

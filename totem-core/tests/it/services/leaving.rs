//! A member leaves with many ephemeral entries and locks. [SV-12.14]

use super::world::World;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{Batch, Request, Timing};

/// Member 0 has this many ephemeral entries and locks. One more entry is permanent.
fn with_session(durable: bool, entries: u64, locks: u64) -> World {
    let mut world = World::new(1, 3, 1000, |config, timers| {
        (config.timing, config.durable) = (Timing::brief(timers), durable);
    });
    world.checker.nodes = 3;
    (0..3).for_each(|i| world.start(i));
    world.run(ms(20_000));
    let put = |batch: Batch, n| batch.put(format!("{n:05}"), "bound").with_session();
    world.request(0, Request::write((0..entries).fold(Batch::new().put("0", "permanent"), put)));
    (0..locks).for_each(|n| _ = world.request(0, Request::lock(n.to_string())));
    usage_until(&mut world, (entries + 1, locks));
    world
}

/// The numbers of entries and locks that another member sees in turn.
fn usage_until(world: &mut World, end: (u64, u64)) -> Vec<(u64, u64)> {
    let (mut seen, deadline) = (Vec::new(), world.net.now + ms(60_000));
    while seen.last() != Some(&end) {
        assert!(world.net.now < deadline, "{seen:?}");
        let usage = world.services(1).unwrap().usage();
        seen.push((usage.entries, usage.locks));
        seen.dedup();
        world.run(Duration::from_micros(100));
    }
    seen
}

#[test]
#[ignore = "slow"]
fn a_large_session_ends_in_parts_and_its_entries_first() {
    for durable in [false, true] {
        let mut world = with_session(durable, 12_000, 12_000);
        world.request(0, Request::leave());
        let seen = usage_until(&mut world, (1, 0));
        assert!(seen.array_windows().all(|[a, b]| a.0 - b.0 + a.1 - b.1 <= 10_000), "{seen:?}");
        assert!(seen.iter().all(|&(entries, locks)| entries == 1 || locks == 12_000), "{seen:?}");
    }
}

#[test]
fn a_small_session_ends_at_once() {
    let mut world = with_session(true, 3000, 10);
    world.request(0, Request::leave());
    assert_eq!(usage_until(&mut world, (1, 0)), [(3001, 10), (1, 0)]);
}

#[test]
#[ignore = "slow"]
fn an_entry_that_another_member_overwrites_meanwhile_stays() {
    let mut world = with_session(true, 3000, 12_000);
    world.run(ms(1000));
    world.request(1, Request::write(Batch::new().put("00500", "taken over")));
    world.request(0, Request::leave());
    assert!(usage_until(&mut world, (2, 0)).contains(&(2, 12_000)));
    world.run(ms(1000));
    assert_eq!(world.services(2).unwrap().get(b"00500").unwrap().value, "taken over");
}

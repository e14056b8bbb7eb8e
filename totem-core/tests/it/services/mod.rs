//! Members with their services in virtual time: scenarios by hand, and sweeps over seeds with every fault at once.

mod chaos;
mod checker;
mod deadlines;
mod directories;
mod disk;
mod fast_path;
mod fast_path_chaos;
mod grants;
mod leaving;
mod migration;
mod reads;
mod states;
mod storage;
mod volumes;
mod voters;
mod world;

use chaos::Report;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::config::Timers;
use totem_core::link::VmEvent;
use totem_core::services::{Batch, BootstrapRule, Recovery, Request, RequestId, Standing, Timing};
use world::{World, id};

fn healthy(seed: u64, nodes: usize) -> World {
    let mut world = World::new(seed, nodes, 1000, |config, timers| config.timing = Timing::brief(timers));
    world.checker.nodes = nodes;
    (0..nodes).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    world
}

#[test]
fn members_agree_and_a_map_is_alike_everywhere() {
    let mut world = healthy(1, 3);
    world.request(0, Request::write(Batch::new().put("a", "1"))).unwrap();
    world.run(ms(200));
    for i in 0..3 {
        assert_eq!(world.services(i).unwrap().get(b"a").map(|entry| entry.value.clone()), Some("1".into()), "node {i}");
    }
}

#[test]
fn a_token_comes_back_from_its_128_bits() {
    let number = 7 << 64 | 9;
    let token = totem_core::services::Token::from_u128(number);
    assert_eq!((token.to_string(), token.as_u128()), ("7.9".to_owned(), number));
}

#[test]
fn one_of_three_has_the_lock_and_hands_it_over() {
    let mut world = healthy(2, 3);
    let requests: Vec<_> = (0..3).map(|i| world.request(i, Request::lock("x")).unwrap()).collect();
    world.run(ms(10_000));
    let standing = |world: &World| -> Vec<bool> {
        let held = |i: usize| Some(world.services(i)?.standing(world.clock(i), requests[i]));
        (0..3).map(|i| matches!(held(i), Some(Standing::Held { .. }))).collect()
    };
    let first = standing(&world).iter().position(|held| *held).unwrap();
    world.request(first, Request::release(requests[first]));
    world.run(ms(50));
    let second = standing(&world).iter().position(|held| *held).unwrap();
    assert_ne!(first, second);
    world.crash(second, false);
    let (start, third) = (world.net.now, 3 - first - second);
    while !standing(&world)[third] {
        world.run(ms(10));
        assert!(world.net.now < start + Duration::from_secs(20));
    }
}

/// A holder with the slowest clock is cut off, and others with the fastest ones wait for its end; says whether both
/// held the lock at one moment.
fn two_hold(drift: i64, adjust: impl Fn(&Timers) -> Timing) -> bool {
    let mut world = World::new(10, 3, 0, |config, timers| config.timing = adjust(timers));
    world.checker.nodes = 3;
    world.checker.lenient = true;
    for i in 0..3 {
        world.machines[i].clock.set_drift(Duration::ZERO, if i == 0 { -drift } else { drift });
        world.start(i);
    }
    world.settle(ms(20_000));
    let first = world.request(0, Request::lock("lock0")).unwrap();
    world.checker.asked_lock(0, first, 0, false);
    until_held(&mut world, 0, first);
    let second = world.request(1, Request::lock("lock0")).unwrap();
    world.checker.asked_lock(1, second, 0, false);
    // the token hurries, so that nothing but the clocks decides
    for _ in 0..100 {
        world.request(2, Request::read_barrier());
        world.run(ms(5));
    }
    world.net.partition(|i| i == 0);
    until_held(&mut world, 1, second);
    world.checker.overlaps > 0
}

/// The checker does find a violation if clock drift is a tenth above its bound, or if nobody waits.
#[test]
fn two_hold_one_lock_only_beyond_what_is_promised() {
    let long = |_: &Timers| Timing::new(Duration::from_secs(60));
    assert!(!two_hold(85_000, long));
    assert!(two_hold(93_500, long));
    assert!(!two_hold(85_000, Timing::steady));
    let hasty = |timers: &Timers| {
        let mut timing = Timing::steady(timers);
        timing.waiting = Some(Duration::ZERO);
        timing
    };
    assert!(two_hold(0, hasty));
}

/// `docs/testing.md` has the command for more seeds.
#[test]
#[ignore = "slow"]
fn sweep() {
    sweep_with(chaos::run, 20);
}

/// Runs so many seeds, unless the environment names others.
fn sweep_with(run: fn(u64) -> Report, seeds: u64) -> Report {
    let seeds = testkit::seeds(1..seeds + 1);
    let (mut total, mut slowest) = (Report::default(), seeds.start);
    for seed in seeds.clone() {
        let report = run(seed);
        (0..3).for_each(|kind| total.answers[kind] += report.answers[kind]);
        total.grants += report.grants;
        total.events += report.events;
        if report.healed > total.healed {
            (total.healed, slowest) = (report.healed, seed);
        }
        report.faults.into_iter().for_each(|(name, n)| *total.faults.entry(name).or_default() += n);
        report.fast_path.into_iter().for_each(|(name, n)| *total.fast_path.entry(name).or_default() += n);
    }
    println!("seeds {seeds:?}: {total:?}, slowest to heal: {slowest}");
    assert!(total.answers[0] > 0 && (total.grants > 0 || seeds.count() == 1));
    total
}

fn held(world: &World, i: usize, request: RequestId) -> bool {
    let standing = world.services(i).map(|services| services.standing(world.clock(i), request));
    matches!(standing, Some(Standing::Held { .. }))
}

/// How long until a node has the lock.
fn until_held(world: &mut World, i: usize, request: RequestId) -> Duration {
    let start = world.net.now;
    while !held(world, i, request) {
        world.run(ms(5));
        assert!(world.net.now < start + ms(200_000), "never held");
    }
    world.net.now - start
}

/// Two nodes that want one lock, the first one has it.
fn rivals(seed: u64, timing: impl Fn(&Timers) -> Timing) -> (World, [RequestId; 2]) {
    let mut world = World::new(seed, 3, 1000, |config, timers| config.timing = timing(timers));
    world.checker.nodes = 3;
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    let first = world.request(0, Request::lock("one")).unwrap();
    until_held(&mut world, 0, first);
    let second = world.request(1, Request::lock("one")).unwrap();
    world.run(ms(100));
    (world, [first, second])
}

/// No sign of death shortens the wait; a release and confirmed fencing do. [SV-12.6] rule 6
#[test]
fn takeover_takes_as_long_as_the_way_the_holder_went() {
    let (mut world, [first, second]) = rivals(3, Timing::steady);
    world.request(0, Request::release(first));
    let released = until_held(&mut world, 1, second);
    assert!(released < ms(100), "{released:?} after a release");

    let (mut world, [_, second]) = rivals(4, Timing::steady);
    world.crash(0, false);
    let died = until_held(&mut world, 1, second);
    let wait = world.config.timing.wait();
    assert!(died > wait - ms(700) && died < wait + ms(1000), "{died:?} after a death, with a wait of {wait:?}");

    let (mut world, [_, second]) = rivals(4, Timing::steady);
    world.crash(0, false);
    while world.services(1).unwrap().is_primary() {
        world.run(ms(10));
    }
    world.run(ms(200));
    let now = world.clock(1);
    assert!(world.with(1, |services| services.handle_fenced(now, id(0), now)));
    let fenced = until_held(&mut world, 1, second);
    assert!(fenced < ms(100), "{fenced:?} after fencing");
}

/// The holder is stopped at some moment of the token's way, with the next token waiting in its socket. When it goes on,
/// that token proves nothing about the time in between: whoever counts from its arrival holds the lock beside the next
/// holder. [SV-12.5]
#[test]
fn a_holder_that_was_stopped_does_not_go_on() {
    for (phase, stale) in (0..12).flat_map(|phase| [(phase, false), (phase, true)]) {
        let (mut world, [first, second]) = rivals(11, Timing::brief);
        world.checker.asked_lock(0, first, 0, false);
        world.checker.asked_lock(1, second, 0, false);
        world.run(Duration::from_micros(phase * 700));
        world.request(2, Request::read_barrier());
        world.run(Duration::from_micros(phase * 300));
        world.pause(0, ms(60_000), stale);
        until_held(&mut world, 1, second);
        // the checker looks at every event
        world.run(ms(70_000));
        assert!(held(&world, 1, second) && !held(&world, 0, first));
    }
}

/// A suspected VM pause does not end the lease, unless the others have moved on.
#[test]
fn a_suspected_pause_ends_a_lease_only_where_nobody_answers() {
    let (mut world, [first, _]) = rivals(7, Timing::steady);
    for _ in 0..20 {
        let now = world.clock(0);
        world.with(0, |services| services.handle_suspected_pause(now));
        for _ in 0..20 {
            world.run(ms(5));
            assert!(held(&world, 0, first));
        }
    }
    world.net.partition(|i| i == 0);
    let now = world.clock(0);
    let until = |world: &World| world.services(0).and_then(|services| services.lease());
    let before = until(&world);
    world.with(0, |services| services.handle_suspected_pause(now));
    assert!(until(&world) < before.map(|at| at - ms(1000)), "{before:?} {:?}", until(&world));
}

/// After a snapshot rollback a member rejoins with a new session, and its requests take effect.
#[test]
fn a_machine_that_was_rolled_back_has_a_new_session() {
    let (mut world, [first, second]) = rivals(8, Timing::brief);
    let now = world.clock(0);
    world.with(0, |services| services.handle_vm_event(now, VmEvent::Rollback(1 << 40)));
    assert!(!held(&world, 0, first));
    until_held(&mut world, 1, second);
    put(&mut world, 0, "since");
    assert!((0..3).all(|i| has(&world, i, "since")));
}

/// What a dead holder guarded may be half changed: the next holder learns of it, and the one after that does not.
#[test]
fn a_lock_of_a_dead_holder_is_poisoned() {
    let (mut world, [first, second]) = rivals(5, Timing::brief);
    let now = world.clock(0);
    let Standing::Held { token, poisoned: None, .. } = world.services(0).unwrap().standing(now, first) else {
        panic!()
    };
    world.crash(0, false);
    until_held(&mut world, 1, second);
    let Standing::Held { token: next, poisoned, .. } = world.services(1).unwrap().standing(world.clock(1), second)
    else {
        panic!()
    };
    assert!(poisoned == Some(token) && next > token);
    world.request(1, Request::release(second));
    let third = world.request(2, Request::lock("one")).unwrap();
    until_held(&mut world, 2, third);
    let standing = world.services(2).unwrap().standing(world.clock(2), third);
    std::assert_matches!(standing, Standing::Held { poisoned: None, .. });
}

/// A state of some size reaches a member that joins, while the others go on changing it.
#[test]
fn a_joiner_gets_the_state_while_others_work() {
    let mut world = healthy(6, 3);
    world.crash(2, true);
    world.run(ms(8000));
    let batches = 10 * std::env::var("SERVICES_MEGABYTES").map_or(6u64, |text| text.parse().unwrap());
    for n in 0..batches {
        let batch = (0..20).fold(Batch::new(), |batch, key| batch.put(format!("{n}/{key}"), vec![n as u8; 5000]));
        world.request(0, Request::write(batch));
        world.run(ms(5));
    }
    world.start(2);
    let (mut longest, began) = (Duration::ZERO, world.net.now);
    while !world.is_whole() {
        let (start, done) = (world.net.now, world.checker.answered[0]);
        world.request(1, Request::write(Batch::new().put("0/0", "new")));
        while world.checker.answered[0] == done {
            world.run(ms(5));
            assert!(world.net.now < start + ms(10_000), "changes stand still");
        }
        longest = longest.max(world.net.now - start);
    }
    println!("{} MB after {:?}; a change took {longest:?} at most", batches / 10, world.net.now - began);
    assert!(longest < ms(1000), "a change took {longest:?} during the transfer");
    world.run(ms(100));
    assert_eq!(world.services(2).unwrap().entries(b"").count() as u64, 20 * batches);
    assert_eq!(world.services(2).unwrap().get(b"0/0").unwrap().value, "new");
}

/// Voters are replaced one after the other, and the old majority decides nothing any more.
#[test]
fn voters_are_replaced_one_at_a_time() {
    let mut world = World::new(7, 4, 1000, |config, _| config.voters.truncate(3));
    world.checker.nodes = 4;
    (0..4).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    for request in [Request::add_voter(id(3)), Request::remove_voter(id(0))] {
        let done = world.checker.answered[0];
        world.request(1, request);
        world.run(ms(200));
        assert_eq!(world.checker.answered, [done + 1, 0, 0]);
    }
    assert_eq!(world.services(0).unwrap().voters(), [id(1), id(2), id(3)].into());
    world.net.partition(|i| i >= 2);
    world.run(ms(15_000));
    let primary: Vec<_> = (0..4).map(|i| world.services(i).unwrap().is_primary()).collect();
    assert_eq!(primary, [false, false, true, true]);
}

/// Two of three are permanently lost: nothing changes until an administrator says so.
#[test]
fn a_lost_majority_is_replaced_by_decision() {
    let mut world = healthy(8, 3);
    world.request(2, Request::write(Batch::new().put("kept", "yes")));
    world.run(ms(100));
    world.crash(0, true);
    world.crash(1, true);
    world.run(ms(20_000));
    assert!(!world.services(2).unwrap().is_primary());
    let refused = world.checker.answered[1];
    world.request(2, Request::write(Batch::new().put("more", "no")));
    assert_eq!(world.checker.answered[1], refused + 1, "refused at once");
    let now = world.clock(2);
    world.with(2, |services| services.force_bootstrap(now));
    world.run(ms(1000));
    let services = world.services(2).unwrap();
    assert!(services.is_primary() && services.get(b"kept").is_some());
    assert_eq!(services.voters(), [id(2)].into());
}

/// All members end at once: with disks nothing that was answered is lost.
#[test]
fn a_durable_state_survives_a_power_failure() {
    let mut world = World::new(9, 3, 1000, |config, _| config.durable = true);
    world.checker.nodes = 3;
    world.write_ms = 50;
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    for n in 0..20u64 {
        let line = world.checker.line();
        let request = world.request(n as usize % 3, Request::command("journal", line.to_le_bytes().to_vec())).unwrap();
        world.checker.asked_line(n as usize % 3, request, line);
        world.run(ms(20));
    }
    let done = world.checker.answered[0];
    assert!(done > 5, "{done}");
    (0..3).for_each(|i| world.crash(i, false));
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    for i in 0..3 {
        world.check(i);
    }
}

/// Three members with disks, of which the first two have started. A majority bootstraps, as in release 0.6.0.
fn two_of_three(seed: u64) -> World {
    let mut world = World::new(seed, 3, 1000, |config, timers| {
        config.timing = Timing::brief(timers);
        (config.durable, config.recovery, config.bootstrap) = (true, Recovery::Remember, BootstrapRule::Majority);
    });
    world.checker.nodes = 3;
    (0..2).for_each(|i| world.start(i));
    world
}

fn put(world: &mut World, i: usize, key: &'static str) {
    world.request(i, Request::write(Batch::new().put(key, "1")));
    world.run(ms(500));
}

fn has(world: &World, i: usize, key: &str) -> bool {
    world.services(i).unwrap().get(key.as_bytes()).is_some()
}

/// The other member has the default rule too, or acts like one of release 0.6.0.
#[test]
fn empty_members_grant_nothing_until_all_are_present_or_somebody_decides() {
    let others = [BootstrapRule::AllVoters, BootstrapRule::Majority];
    for (other, careful, durable) in others.iter().flat_map(|it| [(it, 0, true), (it, 1, true), (it, 1, false)]) {
        for is_forced in [false, true] {
            let mut world = World::new(11, 3, 1000, |config, timers| {
                (config.timing, config.durable) = (Timing::brief(timers), durable);
                config.recovery = if durable { Recovery::Remember } else { Recovery::Present };
            });
            world.checker.nodes = 3;
            world.start(careful);
            world.config.bootstrap = other.clone();
            world.start(1 - careful);
            let lock = world.request(0, Request::lock("one")).unwrap();
            world.run(ms(8000));
            std::assert_matches!(world.services(0).unwrap().standing(world.clock(0), lock), Standing::Waiting);
            assert!((0..2).all(|i| !world.services(i).unwrap().is_primary()));
            assert_eq!(world.services(careful).unwrap().awaited_for_bootstrap().len(), 1);
            let now = world.clock(0);
            if is_forced {
                world.with(0, |services| services.force_bootstrap(now))
            } else {
                world.start(2)
            }
            until_held(&mut world, 0, lock);
        }
    }
}

/// The third machine is not there yet: locks work, and nothing is kept. When it comes, the holder goes on.
#[test]
fn most_of_new_members_begin_and_keep_nothing_before_all_were_here() {
    let mut world = two_of_three(11);
    let lock = world.request(0, Request::lock("one")).unwrap();
    until_held(&mut world, 0, lock);
    put(&mut world, 0, "early");
    assert!(!has(&world, 1, "early") && world.checker.answered[1] == 1, "{:?}", world.checker.answered);
    world.start(2);
    for _ in 0..100 {
        world.run(ms(50));
        let standing = world.services(0).unwrap().standing(world.clock(0), lock);
        assert!(!matches!(standing, Standing::Waiting | Standing::Lost), "{standing:?}");
    }
    put(&mut world, 0, "late");
    assert!(has(&world, 2, "late"));
    // from here on two of them are enough
    (0..3).for_each(|i| world.crash(i, false));
    (0..2).for_each(|i| world.start(i));
    world.run(ms(5000));
    put(&mut world, 1, "later");
    assert!(has(&world, 0, "late") && has(&world, 0, "later"));
}

/// Two directories are lost while the third member, which knows everything, is off: what was done is there again when
/// it is back, and an administrator has accepted that it may be stale.
#[test]
fn what_only_one_remembers_comes_back_with_it() {
    let mut world = two_of_three(12);
    world.start(2);
    world.settle(ms(20_000));
    put(&mut world, 0, "kept");
    (0..3).for_each(|i| world.crash(i, i < 2));
    (0..2).for_each(|i| world.start(i));
    let lock = world.request(1, Request::lock("one")).unwrap();
    until_held(&mut world, 1, lock);
    put(&mut world, 1, "instead");
    world.start(2);
    storage::accept_loss_of_majority(&mut world);
    world.run(ms(8000));
    assert!((0..3).all(|i| has(&world, i, "kept") && !has(&world, i, "instead")));
    put(&mut world, 1, "more");
    assert!(has(&world, 2, "more"));
}

/// The third member never comes: an administrator says so, and everything is kept from then on.
#[test]
fn most_of_new_members_go_on_by_decision() {
    let mut world = two_of_three(13);
    world.run(ms(5000));
    let now = world.clock(0);
    world.with(0, |services| services.force_bootstrap(now));
    world.run(ms(3000));
    put(&mut world, 1, "kept");
    assert!(has(&world, 0, "kept"));
}

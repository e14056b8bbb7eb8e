//! Faults of storage, among all the others. [SV-19]

use super::chaos::{Report, disturb, recover, work};
use super::disk::Files;
use super::world::{Tally, World, id};
use super::{has, put, sweep_with, until_held};
use rand::RngExt;
use std::sync::OnceLock;
use testnet::{Driver, ms};
use totem_core::services::{Batch, BootstrapRule, Primary, Recovery, Request, Restored, Standing, Timing};

/// Members with empty disks, none of which runs.
pub(super) fn with_disks(seed: u64, nodes: usize) -> World {
    let mut world = World::new(seed, nodes, 1000, |config, timers| {
        (config.timing, config.patience) = (Timing::brief(timers), ms(3000));
        (config.durable, config.recovery, config.check_interval) = (true, Recovery::Remember, Some(ms(1000)));
        config.log = [5_000, 1 << 20][(seed / 5 % 2) as usize];
        config.recall = [500, 1 << 20][(seed / 10 % 2) as usize];
        config.backlog = [1 << 28, 40_000][(seed / 20 % 2) as usize];
    });
    world.checker.nodes = nodes;
    world
}

/// Members with disks, which have bootstrapped a cluster.
pub(super) fn bootstrapped(seed: u64, nodes: usize, adjust: impl FnOnce(&mut World)) -> World {
    let mut world = with_disks(seed, nodes);
    adjust(&mut world);
    (0..nodes).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    world.run(ms(500));
    world
}

/// The files of another cluster with the same voters, and later rings.
pub(super) fn foreign(nodes: usize) -> Files {
    static ALL: [OnceLock<Files>; 6] = [const { OnceLock::new() }; 6];
    let write = || {
        let mut world = bootstrapped(u64::MAX, nodes, |world| world.machines[0].disk.ring_sequence = 1 << 30);
        put(&mut world, 0, "foreign");
        world.machines[0].disk.files.clone()
    };
    ALL[nodes].get_or_init(write).clone()
}

/// Acts as the administrator if all members run, but refuse to continue because most of their disks are empty.
pub(super) fn accept_loss_of_majority(world: &mut World) {
    let (nodes, end) = (world.machines.len(), world.net.now + ms(90_000));
    let empty = |world: &World| world.machines.iter().filter(|machine| machine.disk.files.state.is_empty()).count();
    while world.config.durable && empty(world) * 2 > nodes && !world.is_whole() && world.net.now < end {
        if matches!(world.checker.standings.last(), Some(Primary::Damaged { .. })) {
            return force(world, 0);
        }
        world.run(ms(20));
    }
}

pub(super) fn force(world: &mut World, i: usize) {
    let now = world.clock(i);
    world.with(i, |services| services.force_bootstrap(now));
}

/// Ends a member, and does something to its files.
fn tamper(world: &mut World, i: usize, earlier: &Files) -> &'static str {
    world.crash(i, false);
    let (nodes, rng) = (world.machines.len(), &mut world.net.rng);
    let files = &mut world.machines[i].disk.files;
    let (what, new) = match rng.random_range(0..12) {
        0 => ("empty directory", Files::default()),
        1 => ("old directory", Files { location: rng.random(), ..earlier.clone() }),
        2 => ("foreign directory", foreign(nodes)),
        3 => ("foreign directory of an older release", Files { commit: None, ..foreign(nodes) }),
        4 if files.commit.is_some() && *files != foreign(nodes) => {
            ("old state file", Files { state: earlier.state.clone(), ..files.clone() })
        }
        _ => return files.damage(rng),
    };
    *files = new;
    what
}

/// The storage of the same minority fails again and again. Any member loses power, and any disk fails or hangs.
fn run(seed: u64, adjust: fn(&mut World)) -> Report {
    let nodes = [3, 3, 3, 4, 5][(seed % 5) as usize];
    let mut world = bootstrapped(seed, nodes, adjust);
    let first = world.net.rng.random_range(0..nodes);
    world.unreliable = (0..(nodes - 1) / 2).map(|n| (first + n) % nodes).collect();
    let mut earlier: Vec<Files> = world.machines.iter().map(|machine| machine.disk.files.clone()).collect();
    let mut faults = Tally::new();
    for _ in 0..world.net.rng.random_range(3..7) {
        work(&mut world);
        let pause = [3, 20, 500][world.net.rng.random_range(0..3)];
        let pause = world.net.rng.random_range(0..pause);
        world.run(ms(pause));
        let fault = inject_fault(&mut world, &mut earlier);
        world.net.note(fault);
        *faults.entry(fault).or_default() += 1;
        let calm = world.net.rng.random_range(0..5000);
        world.run(ms(calm));
    }
    // The administrator empties the directories that are refused.
    let stranger = foreign(nodes);
    for i in 0..nodes {
        if world.machines[i].disk.files.commit == stranger.commit {
            world.crash(i, false);
            world.machines[i].disk.files = Files::default();
        }
    }
    recover(world, faults)
}

fn inject_fault(world: &mut World, earlier: &mut [Files]) -> &'static str {
    let nodes = world.machines.len();
    let (any, until) = (world.net.rng.random_range(0..nodes), world.net.now + ms(world.net.rng.random_range(0..8000)));
    let victim = world.unreliable[any % world.unreliable.len()];
    match world.net.rng.random_range(0..10) {
        0 => {
            world.machines[any].disk.fails_until = until;
            "failed syncs"
        }
        1 => {
            world.machines[any].disk.hangs_until = until;
            "hung sync"
        }
        2 | 3 => {
            let fault = tamper(world, victim, &earlier[victim]);
            world.start(victim);
            fault
        }
        // The worst case: whoever else has the last changes may come back last.
        4..=6 => {
            (0..nodes).for_each(|i| world.crash(i, false));
            let fault = tamper(world, victim, &earlier[victim]);
            world.heal();
            (0..nodes).filter(|&i| i != any).for_each(|i| world.start(i));
            fault
        }
        _ => {
            if world.services(victim).is_some_and(|services| services.health().caught_up) {
                earlier[victim] = world.machines[victim].disk.files.clone();
            }
            disturb(world)
        }
    }
}

/// More seeds: `METRONOME_SEEDS=0..50000 cargo test --release -p totem-core --test it storage::faults -- --ignored`.
#[test]
#[ignore = "slow"]
fn faults_of_a_minority_lose_nothing() {
    sweep_with(|seed| run(seed, |_| {}), 200);
}

#[test]
fn without_commit_records_the_sweep_finds_a_loss() {
    // Some seeds fail in other ways without them.
    let failure = |seed| std::panic::catch_unwind(|| run(seed, |world| world.ignores_commits = true)).err();
    let mut messages = (0..200).filter_map(|seed| failure(seed)?.downcast::<String>().ok());
    assert!(messages.any(|message| message.contains("lacks line")));
}

#[test]
#[should_panic = "again, whose work is done"]
fn the_sweep_finds_a_confirmed_message_that_comes_back() {
    let mut world = bootstrapped(1, 3, |_| {});
    world.request(0, Request::send("queue", "job"));
    world.request(0, Request::receive("queue"));
    world.run(ms(1000));
    let message = world.checker.taken[0].1.message;
    let instead_of_confirming = world.request(0, Request::give_back("queue", message)).unwrap();
    world.checker.asked_to_finish(0, instead_of_confirming, message);
    world.run(ms(1000));
    world.request(1, Request::receive("queue"));
    world.run(ms(1000));
}

#[test]
fn damage_beyond_a_minority_stops_the_cluster_until_somebody_decides() {
    for seed in testkit::seeds(0..30) {
        let nodes = 1 + seed as usize % 5;
        let mut world = bootstrapped(seed, nodes, |_| {});
        put(&mut world, 0, "kept");
        (0..nodes).for_each(|i| world.crash(i, false));
        for machine in &mut world.machines[..=nodes / 2] {
            let intact = machine.disk.files.clone();
            while machine.disk.files == intact {
                machine.disk.files.damage(&mut world.net.rng);
            }
        }
        world.checker.standings.clear();
        (0..nodes).for_each(|i| world.start(i));
        world.run(ms(8000));
        let standings = &world.checker.standings;
        std::assert_matches!(standings.last(), Some(Primary::Damaged { .. }), "seed {seed}: {standings:?}");
        assert!(!standings.contains(&Primary::Yes) && !world.services(0).unwrap().has_state(), "seed {seed}");
        force(&mut world, 0);
        world.settle(ms(20_000));
        assert!(nodes < 3 || has(&world, 0, "kept"), "seed {seed}");
    }
}

pub(super) fn restart_with(world: &mut World, i: usize, files: Files) {
    world.crash(i, false);
    world.machines[i].disk.files = files;
    world.start(i);
    world.run(ms(8000));
}

#[test]
fn a_foreign_member_stays_out_with_its_files_untouched() {
    let mut world = bootstrapped(1, 3, |_| {});
    restart_with(&mut world, 0, foreign(3));
    put(&mut world, 1, "later");
    assert!(has(&world, 2, "later") && !has(&world, 2, "foreign") && world.machines[0].disk.files == foreign(3));
    let [stranger, member] = [0, 1].map(|i| world.services(i).unwrap().health());
    assert_eq!(member.foreign, [(id(0), stranger.cluster.unwrap())]);
    assert!(stranger.foreign.len() == 2 && !stranger.caught_up && !world.services(0).unwrap().has_state());
}

#[test]
fn a_foreign_directory_or_a_late_restore_serves_no_reads_once_it_has_met_the_fleet() {
    for is_backup in [false, true] {
        let mut world = bootstrapped(1, 3, |_| {});
        let files = if is_backup {
            let backup = world.services(0).unwrap().backup().unwrap().flatten().collect();
            let restored = Restored::new(&backup, &world.config, |_| true).unwrap();
            Files { state: restored.state.into(), commit: Some(restored.commit.encode(0)), location: 0 }
        } else {
            let mut other = bootstrapped(2, 3, |_| {});
            other.run(ms(3000));
            other.machines[0].disk.files.clone()
        };
        world.net.partition(|i| i == 0);
        restart_with(&mut world, 0, files);
        assert!(world.services(0).unwrap().has_state());
        for is_cut_off in [false, true] {
            world.net.heal();
            world.net.partition(|i| i == 0 && is_cut_off);
            world.run(ms(8000));
            assert!(!world.services(0).unwrap().has_state(), "backup {is_backup}, cut off {is_cut_off}");
        }
    }
}

#[test]
fn no_disk_outvotes_a_running_majority() {
    let mut world = bootstrapped(2, 3, |_| {});
    // As after the return to a snapshot of the volume: nothing tells that it is old.
    let old = world.machines[0].disk.files.clone();
    put(&mut world, 1, "kept");
    for files in [Files { commit: None, ..foreign(3) }, Files { state: foreign(3).state, ..old.clone() }, old] {
        restart_with(&mut world, 0, files);
        assert!((0..3).all(|i| has(&world, i, "kept") && !has(&world, i, "foreign")));
    }
}

#[test]
fn writes_behind_a_hung_disk_are_bounded_and_it_gets_a_snapshot_later() {
    let mut world = bootstrapped(3, 3, |world| world.config.backlog = 40_000);
    world.machines[2].disk.hangs_until = world.net.now + ms(10_000);
    for _ in 0..500 {
        world.request(0, Request::write(Batch::new().put("key", vec![0; 1000])));
        world.run(ms(10));
    }
    let health = world.services(2).unwrap().health();
    assert!(world.machines[2].disk.writes.len() < 20 && !health.caught_up && health.writing_since.is_some());
    put(&mut world, 0, "last");
    world.run(ms(6000));
    assert!(world.services(2).unwrap().health().caught_up);
    world.crash(2, false);
    world.start(2);
    assert!(has(&world, 2, "last"));
}

#[test]
fn entries_expire_after_all_members_have_restarted() {
    let mut world = bootstrapped(4, 3, |_| {});
    world.request(0, Request::write(Batch::new().put("brief", "1").for_time(ms(5000))));
    world.run(ms(500));
    (0..3).for_each(|i| world.crash(i, false));
    (0..3).for_each(|i| world.start(i));
    assert!(has(&world, 0, "brief"));
    world.run(ms(10_000));
    assert!(!has(&world, 0, "brief"));
}

#[test]
fn replacements_of_a_lost_majority_wait_or_have_their_tokens_exceeded() {
    for rule in [BootstrapRule::AllVoters, BootstrapRule::Majority] {
        let (mut world, waits) = (bootstrapped(5, 3, |_| {}), rule == BootstrapRule::AllVoters);
        (0..2).for_each(|i| world.crash(i, true));
        world.run(ms(8000));
        force(&mut world, 2);
        let survivor = world.request(2, Request::lock("one")).unwrap();
        until_held(&mut world, 2, survivor);
        world.net.partition(|i| i == 2);
        (world.config.bootstrap, world.machines[0].disk.ring_sequence) = (rule, 1000);
        (0..2).for_each(|i| world.start(i));
        let other = world.request(0, Request::lock("one")).unwrap();
        world.run(ms(10_000));
        let standing = |world: &World, i, request| world.services(i).unwrap().standing(world.clock(i), request);
        let Standing::Held { token: high, .. } = standing(&world, 0, other) else {
            assert!(waits);
            continue;
        };
        world.heal();
        world.settle(ms(20_000));
        assert!(!waits && standing(&world, 2, survivor) == Standing::Lost);
        let again = world.request(2, Request::lock("one")).unwrap();
        until_held(&mut world, 2, again);
        std::assert_matches!(standing(&world, 2, again), Standing::Held { token, .. } if token > high);
    }
}

#[test]
fn a_backup_begins_a_new_cluster_and_any_damage_to_it_is_refused() {
    let mut world = bootstrapped(6, 3, |_| {});
    put(&mut world, 0, "before");
    let backup = world.services(1).unwrap().backup().unwrap();
    put(&mut world, 0, "after");
    let (bytes, config) = (backup.flatten().collect::<Vec<u8>>(), world.config.clone());
    let restore = |bytes: &[u8]| Restored::new(&bytes.to_vec().into(), &config, |_| true);
    for at in 0..bytes.len() {
        let flipped = [&bytes[..at], &[bytes[at] ^ 1], &bytes[at + 1..]].concat();
        assert!(restore(&flipped).is_err() && restore(&bytes[..at]).is_err(), "{at}");
    }
    let (restored, old) = (restore(&bytes).unwrap(), world.services(0).unwrap().health().cluster);
    (0..3).for_each(|i| world.crash(i, true));
    (0..2).for_each(|i| world.start(i));
    let files = Files { state: restored.state.into(), commit: Some(restored.commit.encode(0)), location: 0 };
    restart_with(&mut world, 2, files);
    assert!(has(&world, 0, "before") && !has(&world, 0, "after") && world.services(0).unwrap().health().cluster != old);
}

/// Otherwise the two new voters would be a majority that the disk of the old one knows nothing of.
#[test]
fn a_second_voter_is_added_only_when_the_first_is_on_disk() {
    let mut world = bootstrapped(1, 3, |world| world.config.voters.truncate(1));
    world.machines[0].disk.hangs_until = world.net.now + ms(1500);
    for i in [1, 2] {
        world.request(i, Request::add_voter(super::id(i)));
        world.run(ms(500));
        assert_eq!(world.services(0).unwrap().voters().len(), 2);
    }
    world.run(ms(1500));
    world.request(2, Request::add_voter(super::id(2)));
    world.run(ms(500));
    assert_eq!(world.services(0).unwrap().voters().len(), 3);
}

#[test]
fn a_restarted_member_reads_alone_unless_its_last_write_may_be_lost() {
    for others_hang in [false, true] {
        let mut world = bootstrapped(1, 3, |_| {});
        if others_hang {
            (1..3).for_each(|i| world.machines[i].disk.hangs_until = world.net.now + ms(10_000));
        }
        world.request(0, Request::write(Batch::new().put("last", "yes")));
        world.run(ms(5000));
        (0..3).for_each(|i| world.crash(i, false));
        world.start(0);
        assert_eq!(world.services(0).unwrap().has_state(), !others_hang);
    }
}

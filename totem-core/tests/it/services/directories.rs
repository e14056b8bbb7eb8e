//! Three members start on every combination of state directories, and on restored ones. [SV-19] [SV-21]

use super::disk::Files;
use super::storage::{bootstrapped, force, foreign, restart_with, with_disks};
use super::world::{Tally, World};
use super::{has, put};
use Directory::{Absent, Damaged, Empty, Foreign, Good, OldCopy, Stale};
use testnet::{Driver, ms};
use totem_core::services::{Primary, Restored};

const ORDERS: [[usize; 3]; 6] = [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

#[derive(Clone, Copy, PartialEq, Debug)]
enum Directory {
    Good,
    /// As the member left it before the last write.
    Stale,
    /// A file copy of a stale directory.
    OldCopy,
    Empty,
    Damaged,
    Foreign,
    /// The member does not start.
    Absent,
}

fn files(world: &World) -> [Files; 3] {
    [0, 1, 2].map(|i| world.machines[i].disk.files.clone())
}

/// The directories of a cluster before and after it has acknowledged the key "last".
fn stale_and_good() -> [[Files; 3]; 2] {
    let mut world = bootstrapped(15, 3, |_| {});
    let stale = files(&world);
    put(&mut world, 0, "last");
    [stale, files(&world)]
}

/// Stopped members with these directories. As with a wall clock, their ring numbers exceed all earlier ones.
fn stopped(seed: u64, directories: [Files; 3]) -> World {
    let mut world = with_disks(seed, 3);
    for (machine, files) in world.machines.iter_mut().zip(directories) {
        (machine.disk.files, machine.disk.ring_sequence, machine.runs) = (files, (seed + 1) << 32, (seed + 1) << 8);
    }
    world
}

fn start(world: &mut World, order: impl IntoIterator<Item = usize>) {
    for i in order {
        world.start(i);
        world.run(ms(2500));
    }
}

fn accepts_writes(world: &mut World, i: usize) -> bool {
    let done = world.checker.answered[0];
    put(world, i, "probe");
    world.checker.answered[0] > done
}

/// The losses in `docs/fleet-operations.md`. Each looks exactly like a cluster that has lost nothing.
fn exception(kinds: [Directory; 3], existing: bool) -> Option<&'static str> {
    let count = |kind| kinds.iter().filter(|other| **other == kind).count();
    let cases = [
        // A majority had the write, so one of the two was rolled back.
        (count(Stale) >= 2, "a volume was rolled back"),
        (count(OldCopy) >= 2 && count(Good) + count(Absent) + count(Foreign) == 0, "most are old copies"),
        (count(Foreign) >= 2, "most belong to another cluster"),
        (count(Empty) == 3 && !existing, "all are empty"),
    ];
    cases.into_iter().find_map(|(applies, name)| applies.then_some(name))
}

/// Checks the result of a start, and names it.
fn judge(world: &mut World, kinds: [Directory; 3], before: &[Files; 3]) -> Result<&'static str, &'static str> {
    let running: Vec<_> = (0..3).filter(|&i| kinds[i] != Absent).collect();
    let writable: Vec<_> = running.iter().copied().filter(|&i| accepts_writes(world, i)).collect();
    for (i, old) in before.iter().enumerate() {
        let disk = &world.machines[i].disk;
        let is_kept = match kinds[i] {
            _ if !writable.contains(&i) => disk.files == *old,
            Good => has(world, i, "last") || disk.superseded == old.state,
            Damaged => disk.discarded.contains(&old.state),
            Foreign => has(world, i, "foreign"),
            _ => true,
        };
        if !is_kept {
            return Err("a directory was overwritten");
        }
    }
    if writable.iter().any(|&i| !has(world, i, "last")) {
        return exception(kinds, world.config.existing).ok_or("a write is lost");
    }
    if !writable.is_empty() {
        let all_serve = running.iter().all(|i| writable.contains(i) || kinds[*i] == Foreign);
        return if all_serve { Ok("all data") } else { Err("a member was not repaired") };
    }
    match world.checker.standings.last() {
        _ if kinds.iter().filter(|kind| matches!(kind, Good | Stale)).count() >= 2 => Err("an intact majority stops"),
        None if running.is_empty() => Ok("nothing runs"),
        Some(Primary::NoMajority { .. } | Primary::NoMemory { .. } | Primary::Damaged { .. } | Primary::Foreign) => {
            Ok("refused")
        }
        _ => Err("it stops without a reason"),
    }
}

#[test]
#[ignore = "slow"]
fn every_combination_in_every_order_keeps_the_data_or_refuses() {
    let ([stale, good], mut results, mut seed) = (stale_and_good(), Tally::new(), testkit::seeds(0..1).start);
    let all = [Good, Stale, OldCopy, Empty, Damaged, Foreign, Absent];
    for kinds in all.into_iter().flat_map(|a| all.into_iter().flat_map(move |b| all.map(|c| [a, b, c]))) {
        for (order, existing) in ORDERS.into_iter().flat_map(|order| [(order, false), (order, true)]) {
            seed += 1;
            let directory = |i: usize| match kinds[i] {
                Good | Damaged | Absent => good[i].clone(),
                Stale => stale[i].clone(),
                OldCopy => Files { location: 1, ..stale[i].clone() },
                Empty => Files::default(),
                Foreign => foreign(3),
            };
            let mut world = stopped(seed, [0, 1, 2].map(directory));
            for i in (0..3).filter(|&i| kinds[i] == Damaged) {
                while world.machines[i].disk.files == good[i] {
                    world.machines[i].disk.files.damage(&mut world.net.rng);
                }
            }
            world.config.existing = existing;
            let before = files(&world);
            start(&mut world, order.into_iter().filter(|&i| kinds[i] != Absent));
            match judge(&mut world, kinds, &before) {
                Ok(result) => *results.entry(result).or_default() += 1,
                Err(what) => panic!("{kinds:?} in the order {order:?}, existing {existing}: {what}"),
            }
        }
    }
    println!("{results:?}");
}

#[test]
fn a_member_that_was_ready_once_does_not_trust_two_empty_ones() {
    for seed in 0..20 {
        let mut world = with_disks(seed, 3);
        world.write_ms = 50;
        (0..3).for_each(|i| world.start(i));
        while !(world.is_whole() && world.services(2).unwrap().health().caught_up) {
            world.run(ms(1));
        }
        (0..3).for_each(|i| world.crash(i, i < 2));
        start(&mut world, 0..3);
        std::assert_matches!(world.checker.standings.last(), Some(Primary::Damaged { lost: 2, .. }), "seed {seed}");
    }
}

#[test]
fn volumes_that_return_win_or_are_set_aside_if_the_loss_was_accepted() {
    let [stale, good] = stale_and_good();
    for is_accepted in [false, true] {
        let mut world = stopped(1, [Files::default(), Files::default(), stale[2].clone()]);
        start(&mut world, 0..3);
        if is_accepted {
            force(&mut world, 2);
            world.run(ms(1000));
            (0..3).for_each(|i| world.crash(i, false));
            start(&mut world, 0..3);
        }
        for (i, volume) in good.iter().enumerate().take(2) {
            restart_with(&mut world, i, volume.clone());
            assert!(accepts_writes(&mut world, i) && has(&world, i, "last") != is_accepted);
            assert_eq!(world.machines[i].disk.discarded, Vec::from_iter(is_accepted.then(|| volume.state.clone())));
        }
    }
}

/// A directory with a restored backup that has the key "saved". Release 0.4.0 writes the same bytes.
fn restored() -> Files {
    let mut world = bootstrapped(6, 3, |_| {});
    put(&mut world, 0, "saved");
    let backup = world.services(0).unwrap().backup().unwrap().flatten().collect();
    let restored = Restored::new(&backup, &world.config, |_| true).unwrap();
    Files { state: restored.state.into(), commit: Some(restored.commit.encode(0)), location: 0 }
}

fn on_first(count: usize, files: &Files) -> [Files; 3] {
    [0, 1, 2].map(|i| if i < count { files.clone() } else { Files::default() })
}

#[test]
#[ignore = "slow"]
fn power_failures_during_a_bootstrap_or_a_restore_need_no_administrator() {
    let restored = restored();
    for seed in testkit::seeds(0..400) {
        let (count, order) = (seed as usize % 4, ORDERS[seed as usize / 4 % 6]);
        let mut world = stopped(seed, on_first(count, &restored));
        world.write_ms = 60;
        for round in 0..2 {
            let (before, end) = (files(&world), world.net.now + ms(5000));
            // Sometimes each attempt has another majority.
            order.into_iter().filter(|&i| seed % 5 < 3 || i != round).for_each(|i| world.start(i));
            while files(&world) == before && world.net.now < end {
                world.run(ms(1));
            }
            world.run(ms(seed / 24 % 17 * 6));
            world.machines.iter_mut().for_each(|machine| machine.disk.writes.clear());
            (0..3).for_each(|i| world.crash(i, false));
        }
        start(&mut world, order);
        assert!((0..3).all(|i| accepts_writes(&mut world, i) && has(&world, i, "saved") == (count > 0)), "seed {seed}");
    }
}

#[test]
fn a_restore_on_any_members_starts_and_an_earlier_one_never_undoes_it() {
    let restored = restored();
    for (count, order) in (1..=3).flat_map(|count| ORDERS.map(|order| (count, order))) {
        let mut first = stopped(1, on_first(count, &restored));
        first.config.existing = true;
        start(&mut first, order);
        put(&mut first, 0, "mistake");
        assert!((0..3).all(|i| has(&first, i, "saved") && has(&first, i, "mistake")), "{count} {order:?}");
        let [_, n2, n3] = files(&first);
        for n2 in [Files::default(), restored.clone(), n2] {
            let mut second = stopped(2, [restored.clone(), n2, n3.clone()]);
            start(&mut second, order);
            let reports = |i| !second.services(i).unwrap().health().foreign.is_empty();
            assert!(!has(&second, 0, "mistake") && reports(0) && reports(2), "{count} {order:?}");
        }
    }
}

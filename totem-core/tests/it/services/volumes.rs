//! Small and full volumes. [SV-17.9]

use super::chaos::{Report, disturb, recover, work};
use super::storage::bootstrapped;
use super::voters::{change_without, hang, voters, with_non_voter};
use super::world::{Tally, World, id};
use super::{has, sweep_with, until_held};
use bytes::Bytes;
use rand::RngExt;
use testnet::{Driver, ms};
use totem_core::services::{AttemptEnd, Batch, Context, Request, Restored, Retry, Snapshot, State};

pub(super) const VOLUME: usize = 200_000;
/// A hundredth of it.
const VALUE: usize = 2000;

pub(super) fn with_volumes(sizes: &[usize]) -> World {
    bootstrapped(1, sizes.len(), |world| {
        (world.config.log, world.config.recall) = (64 << 20, 1 << 20);
        world.machines.iter_mut().zip(sizes).for_each(|(machine, size)| machine.disk.capacity = Some(*size));
    })
}

/// Whether a request is done or refused. Its outcome must be known.
pub(super) fn is_done(world: &mut World, request: Request) -> bool {
    let before = world.checker.answered;
    world.request(0, request);
    world.wait_for("an answer", ms(2), ms(2900), |world| world.checker.answered != before);
    assert_eq!(world.checker.answered[2], before[2]);
    world.checker.answered[0] > before[0]
}

pub(super) fn put(world: &mut World, key: usize, size: usize) -> bool {
    is_done(world, Request::write(Batch::new().put(key.to_string(), vec![1; size])))
}

fn delete(world: &mut World, key: usize) -> bool {
    is_done(world, Request::write(Batch::new().delete(key.to_string())))
}

/// No second copy fits.
fn more_than_half_full(nodes: usize) -> World {
    let mut world = with_volumes(&vec![VOLUME; nodes]);
    assert!((0..55).all(|key| put(&mut world, key, VALUE)));
    world
}

fn restart_all(world: &mut World) {
    (0..world.machines.len()).for_each(|i| world.crash(i, false));
    (0..world.machines.len()).for_each(|i| world.start(i));
    world.settle(ms(30_000));
}

fn file_len(world: &World, i: usize) -> usize {
    world.machines[i].disk.files.state.len()
}

fn all_are_ready(world: &mut World) {
    let is_ready = |world: &World| (0..world.machines.len()).all(|i| world.services(i).unwrap().health().caught_up);
    world.wait_for("all disks to have the state", ms(100), ms(30_000), is_ready);
}

#[test]
#[ignore = "slow"]
fn overwrites_never_fill_a_volume() {
    for (nodes, keys, size) in [(1, 1, VALUE), (2, 40, VALUE), (3, 1, VOLUME / 5), (3, 47, VALUE), (5, 70, VALUE)] {
        let mut world = with_volumes(&vec![VOLUME; nodes]);
        let count = 3 * VOLUME / size;
        assert!((0..count).all(|n| put(&mut world, n % keys, size)), "{nodes} members, {keys} keys");
        assert!(world.machines.iter().all(|machine| machine.disk.written < 14 * count * size));
    }
}

#[test]
#[ignore = "slow"]
fn the_file_follows_the_size_of_the_data_and_health_warns_while_a_copy_fits() {
    let (mut world, size) = (with_volumes(&[40 << 20]), 500_000);
    let is_low = |world: &World| world.services(0).unwrap().health().low_space;
    for n in 0..70 {
        assert!(put(&mut world, n % 20, size) && !is_low(&world) && file_len(&world, 0) < 42 * size);
    }
    assert!(world.machines[0].disk.written < 2 * 70 * size);
    assert!((20..30).all(|key| put(&mut world, key, size)) && is_low(&world));
    assert!((0..30).all(|key| delete(&mut world, key)));
    world.run(ms(100));
    assert!(file_len(&world, 0) < 4 << 20 && !is_low(&world));
}

#[test]
fn growth_is_refused_until_data_is_deleted_even_after_a_restart() {
    for nodes in 1..=4 {
        let mut world = with_volumes(&vec![VOLUME; nodes]);
        let count = (0..).take_while(|key| put(&mut world, *key, VALUE)).count();
        assert!(if nodes < 3 { 40..42 } else { 55..75 }.contains(&count), "{count}");
        restart_all(&mut world);
        all_are_ready(&mut world);
        let lock = world.request(0, Request::lock("leader")).unwrap();
        until_held(&mut world, 0, lock);
        world.run(ms(100));
        assert!(!put(&mut world, count, 2 * VALUE));
        assert!((0..2).all(|key| delete(&mut world, key)));
        assert!((0..100).all(|_| put(&mut world, count, VALUE)), "{nodes} members");
    }
}

/// As release 0.5.0 or another program leaves them.
#[test]
fn members_recover_on_volumes_without_a_free_byte() {
    for restarts in [false, true] {
        let mut world = with_volumes(&[100 * VOLUME; 3]);
        assert!((0..50).all(|key| put(&mut world, key, VALUE)));
        world.run(ms(100));
        (0..3).for_each(|i| world.resize(i, file_len(&world, i)));
        if restarts {
            restart_all(&mut world);
        }
        assert!((0..20).all(|key| delete(&mut world, key)) && (0..50).all(|_| put(&mut world, 0, VALUE)));
        all_are_ready(&mut world);
    }
}

#[test]
fn one_small_volume_does_not_stop_the_others() {
    let mut world = with_volumes(&[VOLUME / 5, VOLUME * 9, VOLUME * 9]);
    assert!((0..100).all(|key| put(&mut world, key, VALUE)) && !world.services(0).unwrap().health().caught_up);
    assert!((0..90).all(|key| delete(&mut world, key)));
    all_are_ready(&mut world);
}

#[test]
fn no_file_is_overwritten_while_the_majority_needs_it() {
    let mut world = with_volumes(&[VOLUME; 3]);
    assert!((0..60).all(|key| put(&mut world, key, VALUE)));
    world.crash(2, false);
    world.run(ms(5000));
    assert!(!(0..100).all(|_| put(&mut world, 0, VALUE)) && delete(&mut world, 1));
    assert!(world.machines.iter().all(|machine| machine.disk.overwrites == 0));
    world.start(2);
    all_are_ready(&mut world);
    assert!((0..100).all(|_| put(&mut world, 0, VALUE)));
}

#[test]
fn one_hung_disk_of_five_stops_no_writes() {
    let mut world = more_than_half_full(5);
    world.machines[4].disk.hangs_until = world.net.now + ms(600_000);
    world.run(ms(10_000));
    assert!((0..200).all(|_| put(&mut world, 0, VALUE)));
}

#[test]
fn a_write_that_waits_for_a_hung_disk_delays_no_lock() {
    let mut world = bootstrapped(1, 3, |world| {
        (world.config.log, world.config.recall, world.config.patience) = (64 << 20, 1 << 20, ms(30_000));
        world.machines.iter_mut().for_each(|machine| machine.disk.capacity = Some(VOLUME));
    });
    assert!((0..55).all(|key| put(&mut world, key, VALUE)));
    world.machines[2].disk.hangs_until = world.net.now + ms(600_000);
    for _ in 0..100 {
        world.request(0, Request::write(Batch::new().put("0", vec![1; VALUE])));
        world.run(ms(100));
    }
    world.request(0, Request::lock("leader"));
    let is_held = |world: &World| !world.services(0).unwrap().holders("leader").is_empty();
    let waited = world.wait_for("the lock", ms(100), ms(60_000), is_held);
    assert!(waited < ms(6000), "{waited:?}");
}

#[test]
fn no_file_is_overwritten_beside_a_dead_disk() {
    let mut world = more_than_half_full(3);
    world.machines[2].disk.fails_until = world.net.now + ms(600_000);
    assert!(put(&mut world, 0, VALUE));
    world.run(ms(30_000));
    (0..100).for_each(|_| _ = put(&mut world, 0, VALUE));
    assert_eq!([0, 1].map(|i| world.machines[i].disk.overwrites), [0, 0]);
}

#[test]
fn full_volumes_recover_after_several_disks_have_failed() {
    for failing in 1..=3 {
        let mut world = more_than_half_full(3);
        let until = world.net.now + ms(500);
        world.machines[..failing].iter_mut().for_each(|machine| machine.disk.fails_until = until);
        let full = file_len(&world, 0);
        world.request(0, Request::write(Batch::new().delete("1").delete("2").delete("3")));
        world.run(ms(200));
        (0..3).for_each(|i| world.resize(i, full.max(file_len(&world, i))));
        world.run(ms(10_000));
        all_are_ready(&mut world);
        assert!((4..30).all(|key| delete(&mut world, key)) && put(&mut world, 0, VALUE), "{failing}");
    }
}

#[test]
fn a_stopped_fleet_moves_to_other_half_full_volumes() {
    for writes in [0, 15, 27] {
        let mut world = more_than_half_full(3);
        assert!((0..writes).all(|_| put(&mut world, 0, VALUE)));
        for i in 0..3 {
            world.request(i, Request::leave());
            world.run(ms(100));
            world.crash(i, false);
            world.machines[i].disk.files.location += 1;
            world.run(ms(3000));
        }
        (0..3).for_each(|i| world.start(i));
        world.settle(ms(30_000));
        all_are_ready(&mut world);
        assert!((0..50).all(|_| put(&mut world, 0, VALUE)));
    }
}

#[test]
fn a_backup_is_restored_on_half_full_volumes() {
    for (count, late) in [(1, 0), (3, 0), (2, 0), (3, 1)] {
        let mut world = more_than_half_full(3);
        let backup: Vec<u8> = world.services(0).unwrap().backup().unwrap().flatten().collect();
        let restored = Restored::new(&backup.into(), &world.config, |_| true).unwrap();
        (0..3).for_each(|i| world.crash(i, true));
        for machine in &mut world.machines[..count] {
            machine.disk.files.state = restored.state.to_vec();
            machine.disk.files.commit = Some(restored.commit.encode(0));
        }
        (0..3 - late).for_each(|i| world.start(i));
        world.run(ms(8000));
        (3 - late..3).for_each(|i| world.start(i));
        world.settle(ms(30_000));
        all_are_ready(&mut world);
        assert!((0..50).all(|_| put(&mut world, 0, VALUE)), "{count} {late}");
    }
}

#[test]
fn a_rollout_under_writes_keeps_half_full_volumes_working() {
    for nodes in [3, 5] {
        let mut world = more_than_half_full(nodes);
        for round in (0..16).step_by(5) {
            let i = 1 + round % (nodes - 1);
            assert!((0..round).all(|_| put(&mut world, 0, VALUE)));
            world.crash(i, false);
            world.run(ms(5000));
            assert!((0..5).all(|_| put(&mut world, 0, VALUE)), "{nodes} {round}");
            world.start(i);
            all_are_ready(&mut world);
            if nodes == 5 {
                let voter = id(4);
                is_done(
                    &mut world,
                    if round % 2 == 0 { Request::remove_voter(voter) } else { Request::add_voter(voter) },
                );
            }
        }
    }
}

#[test]
fn a_single_voter_deletes_small_entries_until_it_accepts_writes() {
    let mut world = with_volumes(&[VOLUME / 4]);
    let count = (0..).take_while(|key| put(&mut world, *key, 20)).count();
    assert!((0..count / 2).all(|key| delete(&mut world, key)));
    world.run(ms(5000));
    assert!(put(&mut world, 0, 20), "{count} entries, {} bytes", file_len(&world, 0));
}

#[test]
fn workers_empty_a_job_queue_that_has_filled_the_volumes() {
    let mut world = with_volumes(&[VOLUME / 4; 3]);
    let send = |world: &mut World| {
        let job = world.with(0, |services| services.new_job("jobs", None, Bytes::new())).unwrap();
        is_done(world, job)
    };
    while send(&mut world) {}
    while let Some(claim) = world.with(0, |services| services.poll_job("jobs", Retry::new(1, ms(1)))) {
        assert!(is_done(&mut world, claim.begin()) && is_done(&mut world, claim.end(&AttemptEnd::Done)));
    }
    assert!(send(&mut world));
}

/// Appends each command. One with only zeros clears it.
struct Text(Vec<u8>);

impl State for Text {
    fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.0 = if command.iter().all(|byte| *byte == 0) { Vec::new() } else { [&self.0, &command[..]].concat() };
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        Bytes::from(self.0.clone()).into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0 = snapshot.into();
        Ok(())
    }
}

/// A single voter with 9 MB of text, whose volume has space for a second copy but not for a large command as well.
fn with_space_for_one_copy() -> (World, Request) {
    let mut world = with_volumes(&[100 << 20]);
    world.with(0, |services| services.register("text", Text(Vec::new()))).unwrap();
    (0..18).for_each(|_| assert!(is_done(&mut world, Request::command("text", vec![1; 500_000]))));
    world.resize(0, 9_000_000 * 33 / 16 + 100_000);
    world.run(ms(5000));
    (world, Request::command("text", vec![0; 100_000]).frees_space())
}

#[test]
fn a_delete_that_is_held_for_longer_than_its_timeout_passes_when_it_is_repeated() {
    let (mut world, delete) = with_space_for_one_copy();
    let done = world.checker.answered[0];
    for _ in 0..3 {
        world.request(0, delete.clone());
        world.run(ms(3100));
    }
    assert!(world.checker.answered[0] > done);
}

#[test]
fn a_delete_that_is_held_delays_a_lock_for_two_seconds_at_most() {
    let (mut world, delete) = with_space_for_one_copy();
    world.request(0, delete);
    world.request(0, Request::lock("job"));
    world.run(ms(2500));
    assert_eq!(world.services(0).unwrap().holders("job").len(), 1);
}

#[test]
fn a_short_command_empties_a_state_that_has_filled_the_volumes() {
    for (nodes, registered) in [(1, 1), (3, 3), (3, 1)] {
        let mut world = with_volumes(&vec![VOLUME; nodes]);
        (0..registered).for_each(|i| world.with(i, |services| services.register("text", Text(Vec::new()))).unwrap());
        let append = |world: &mut World, size| is_done(world, Request::command("text", vec![1; size]));
        while append(&mut world, VALUE) {}
        world.run(ms(5000));
        assert!(append(&mut world, 0), "{nodes} {registered}");
        world.run(ms(5000));
        assert!((0..40).all(|_| append(&mut world, VALUE)), "{nodes} {registered}");
    }
}

#[test]
fn a_long_command_empties_a_full_state_if_it_is_marked() {
    for nodes in 1..=3 {
        let mut world = with_volumes(&vec![VOLUME; nodes]);
        (0..nodes).for_each(|i| world.with(i, |services| services.register("text", Text(Vec::new()))).unwrap());
        let [append, clear] = [1, 0].map(|byte| Request::command("text", vec![byte; VALUE]));
        while is_done(&mut world, append.clone()) {}
        world.run(ms(5000));
        while is_done(&mut world, append.clone()) {}
        assert!(!is_done(&mut world, clear.clone()) && is_done(&mut world, clear.frees_space()), "{nodes}");
        world.run(ms(5000));
        assert!((0..40).all(|_| is_done(&mut world, append.clone())), "{nodes}");
    }
}

#[test]
fn current_reads_never_fill_the_volumes_of_one_or_two_voters() {
    for (nodes, has_state) in [(1, false), (2, false), (1, true)] {
        let mut world = with_volumes(&vec![VOLUME / 10; nodes]);
        world.with(0, |services| services.register("text", Text(Vec::new()))).unwrap();
        while has_state && is_done(&mut world, Request::command("text", vec![1; VALUE / 10])) {}
        assert!(!(0..100).all(|key| put(&mut world, key, VALUE / 10)));
        assert!((0..300).all(|_| is_done(&mut world, Request::read_barrier())));
    }
}

/// No second copy fits, although one or two voters keep the space for it.
fn shrunken(nodes: usize) -> World {
    let mut world = with_volumes(&vec![VOLUME; nodes]);
    assert!((0..50).all(|key| put(&mut world, key, VALUE / 10)));
    (0..nodes).for_each(|i| world.resize(i, VOLUME / 10));
    world
}

#[test]
fn current_reads_do_not_fill_the_shrunken_volume_of_a_single_voter() {
    let mut world = shrunken(1);
    assert!((0..300).all(|_| is_done(&mut world, Request::read_barrier())));
    assert!(delete(&mut world, 0));
}

#[test]
fn such_a_read_waits_for_earlier_writes() {
    let mut world = shrunken(1);
    world.machines[0].disk.hangs_until = world.net.now + ms(1000);
    let before = world.checker.answered[0];
    world.request(0, Request::write(Batch::new().delete("1")));
    world.request(0, Request::read_barrier());
    world.run(ms(900));
    assert_eq!(world.checker.answered[0], before);
    world.run(ms(1000));
    assert_eq!(world.checker.answered[0], before + 2);
}

#[test]
fn a_single_voter_whose_log_has_filled_its_volume_reports_that_and_continues_on_a_larger_one() {
    let mut world = shrunken(1);
    for _ in 0..100 {
        let lock = world.request(0, Request::lock("leader")).unwrap();
        world.request(0, Request::release(lock));
        world.run(ms(10));
    }
    let lock = world.request(0, Request::lock("leader")).unwrap();
    world.run(ms(5000));
    let health = world.services(0).unwrap().health();
    assert!(health.low_space && !health.caught_up, "{health:?}");
    world.resize(0, VOLUME);
    all_are_ready(&mut world);
    until_held(&mut world, 0, lock);
    assert!(has(&world, 0, "49"));
}

#[test]
fn two_voters_without_space_for_a_second_copy_take_turns_to_overwrite() {
    let mut world = shrunken(2);
    assert!((0..300).all(|_| is_done(&mut world, Request::read_barrier()) && put(&mut world, 0, VALUE / 10)));
    assert!(world.machines.iter().all(|machine| machine.disk.overwrites > 0));
}

#[test]
fn two_voters_lose_nothing_in_a_power_failure_during_an_overwrite() {
    let mut world = shrunken(2);
    world.write_ms = 20;
    for round in 0..8 {
        let overwriting = |world: &World| world.machines.iter().filter(|machine| machine.disk.is_overwriting()).count();
        assert!(delete(&mut world, round));
        for step in 0.. {
            assert!(overwriting(&world) < 2 && step < 20_000);
            if overwriting(&world) == 1 {
                break;
            }
            if step % 20 == 0 {
                world.request(0, Request::read_barrier());
            }
            world.run(ms(1));
        }
        restart_all(&mut world);
        all_are_ready(&mut world);
        assert!((0..2).all(|i| (0..50).all(|key| has(&world, i, &key.to_string()) == (key > round))));
    }
}

/// Two voters, of which the first is overwriting its file.
fn overwriting() -> World {
    let mut world = shrunken(2);
    world.write_ms = 20;
    for step in 0.. {
        assert!(step < 40_000);
        if world.machines[0].disk.is_overwriting() {
            break;
        }
        if step % 20 == 0 {
            world.request(0, Request::read_barrier());
        }
        world.run(ms(1));
    }
    world
}

#[test]
fn the_second_voter_keeps_its_vote_after_the_overwrite_of_the_first_has_failed() {
    for sender in 0..2 {
        let mut world = overwriting();
        world.machines[0].disk.files.state.clear();
        world.machines[0].disk.writes.clear();
        hang(&mut world, 0);
        let now = world.clock(0);
        world.with(0, |services| services.handle_store_failed(now));
        world.request(sender, Request::remove_voter(id(1)));
        world.run(ms(2500));
        assert_eq!(voters(&world, 1), 2);
        world.machines[0].disk.writes.clear();
        world.machines[0].disk.hangs_until = world.net.now;
        restart_all(&mut world);
        assert!(has(&world, 0, "49"));
    }
}

#[test]
fn the_second_voter_keeps_its_vote_until_the_first_has_overwritten_its_file() {
    for sender in 0..2 {
        let mut world = overwriting();
        world.request(sender, Request::remove_voter(id(1)));
        world.wait_for("the removal", ms(1), ms(10_000), |world| voters(world, 0) == 1);
        assert!(!world.machines[0].disk.is_overwriting());
    }
}

#[test]
fn no_overwrite_begins_while_the_removal_of_the_second_voter_is_in_flight() {
    for (sender, offset) in (0..3).flat_map(|sender| (0..6).map(move |offset| (sender, offset))) {
        let mut world = with_non_voter(&[VOLUME, 10 * VOLUME, 10 * VOLUME]);
        assert!((0..30).all(|key| put(&mut world, key, VALUE)) && (0..5).all(|_| put(&mut world, 0, VALUE)));
        world.run(ms(100));
        world.write_ms = 50;
        world.resize(0, file_len(&world, 0) + 5 * VALUE);
        world.run(ms(2) / 5 * offset);
        world.request(sender, Request::remove_voter(id(1)));
        for _ in 0..1000 {
            world.run(ms(1));
            assert!(voters(&world, 1) == 2 || !world.machines[0].disk.is_overwriting(), "{sender}, {offset}");
        }
        assert_eq!(voters(&world, 1), 1);
    }
}

#[test]
fn no_overwrite_begins_once_the_removal_of_the_second_voter_is_announced() {
    for offset in 0..15 {
        let mut world = with_volumes(&[VOLUME, 10 * VOLUME]);
        assert!((0..30).all(|key| put(&mut world, key, VALUE)) && (0..5).all(|_| put(&mut world, 0, VALUE)));
        world.write_ms = 10;
        world.request(1, Request::remove_voter(id(1)));
        for step in 0..500 {
            if step == 3 * offset {
                world.resize(0, file_len(&world, 0) + 5 * VALUE);
            }
            world.run(ms(1));
            assert!(voters(&world, 1) == 2 || !world.machines[0].disk.is_overwriting(), "{offset}");
        }
        assert_eq!(voters(&world, 1), 1);
    }
}

/// The second member has never stored that the third has a vote. [SV-19] rule 8
#[test]
fn a_file_that_names_two_voters_and_a_lost_one_wait_for_the_member_that_was_joining() {
    for is_emptied in [false, true] {
        let mut world = with_non_voter(&[VOLUME, 10 * VOLUME, 10 * VOLUME]);
        change_without(&mut world, &[1], Request::add_voter(id(2)));
        assert!((0..55).all(|key| put(&mut world, key, VALUE)));
        world.write_ms = 10;
        for step in 0.. {
            assert!(step < 20_000);
            if world.machines[0].disk.is_overwriting() {
                break;
            }
            if step % 20 == 0 {
                world.request(0, Request::write(Batch::new().put("0", vec![2; VALUE])));
            }
            world.run(ms(1));
        }
        world.machines[0].disk.files.state.clear();
        world.machines[1].disk.hangs_until = world.net.now;
        (0..2).for_each(|i| world.machines[i].disk.writes.clear());
        (0..3).for_each(|i| world.crash(i, i == 0 && is_emptied));
        (0..2).for_each(|i| world.start(i));
        world.run(ms(8000));
        assert!(!world.services(1).unwrap().is_primary());
        world.start(2);
        world.run(ms(15_000));
        assert!((0..3).all(|i| (0..55).all(|key| has(&world, i, &key.to_string()))));
    }
}

/// The remaining voter has missed a write that the removed one has stored.
#[test]
fn no_file_is_overwritten_beside_one_voter_that_is_behind() {
    let mut world = more_than_half_full(3);
    world.machines[1].disk.hangs_until = world.net.now + ms(600_000);
    assert!(delete(&mut world, 1));
    world.request(0, Request::remove_voter(id(2)));
    world.run(ms(500));
    let before = world.machines[0].disk.overwrites;
    world.request(0, Request::write((2..10).fold(Batch::new(), |batch, key| batch.delete(key.to_string()))));
    world.resize(0, file_len(&world, 0) + VALUE);
    world.run(ms(10_000));
    assert_eq!((world.services(0).unwrap().voters().len(), world.machines[0].disk.overwrites), (2, before));
    world.machines[1].disk.hangs_until = world.net.now;
    world.machines[1].disk.writes.iter_mut().for_each(|write| write.done = world.net.now);
    world.run(ms(10_000));
    assert!(world.machines[0].disk.overwrites > before);
}

/// No second copy fits. Members crash and disks fail, preferably while a file is overwritten.
fn run(seed: u64) -> Report {
    let (nodes, mut faults) = ([3, 3, 3, 4, 5][(seed % 5) as usize], Tally::new());
    let mut world = bootstrapped(seed, nodes, |world| {
        world.machines.iter_mut().for_each(|machine| machine.disk.capacity = Some(VOLUME));
    });
    // No directory is emptied, so only overwrites can take files away.
    world.unreliable.clear();
    assert!((0..11).all(|key| put(&mut world, key, 5 * VALUE)));
    for _ in 0..6 {
        work(&mut world);
        let overwriting = |world: &World| world.machines.iter().position(|machine| machine.disk.is_overwriting());
        for step in 0..100 {
            if overwriting(&world).is_some() {
                break;
            }
            if step % 7 == 0 {
                world.request(step % nodes, Request::write(Batch::new().put("0", vec![2; 5 * VALUE])));
            }
            world.run(ms(1));
        }
        let (victim, until) = (overwriting(&world).unwrap_or(0), world.net.now + ms(3000));
        *faults.entry("during an overwrite").or_default() += u64::from(overwriting(&world).is_some());
        match world.net.rng.random_range(0..6) {
            0 => world.machines[victim].disk.fails_until = until,
            1 => world.machines.iter_mut().for_each(|machine| machine.disk.fails_until = until),
            2 | 3 => {
                (0..nodes).for_each(|i| world.crash(i, false));
                (0..nodes).for_each(|i| world.start(i));
            }
            _ => {
                world.machines[victim].disk.hangs_until = until;
                *faults.entry(disturb(&mut world)).or_default() += 1;
            }
        }
        for _ in 0..world.net.rng.random_range(0..1000) {
            let disks = world.machines.iter().map(|machine| &machine.disk);
            let at_risk = disks.filter(|disk| disk.is_overwriting() || disk.files.state.is_empty()).count();
            assert!(at_risk * 2 < nodes, "seed {seed}: a crash would leave no majority of the files");
            world.run(ms(5));
        }
    }
    let is_primary = |i: &usize| world.services(*i).is_some_and(|services| services.is_primary());
    assert!((0..nodes).filter(is_primary).all(|i| has(&world, i, "10")));
    recover(world, faults)
}

#[test]
#[ignore = "slow"]
fn faults_on_nearly_full_volumes_lose_nothing() {
    let total = sweep_with(run, 120);
    assert!(total.faults["during an overwrite"] > 0);
}

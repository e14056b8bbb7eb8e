//! Changes of the voters that some disks miss. [SV-12.8] [SV-19] rule 8

use super::has;
use super::volumes::{VOLUME, is_done, put, with_volumes};
use super::world::{World, id};
use testnet::{Driver, ms};
use totem_core::services::{Batch, Limits, Recovery, Request};

/// All members vote but the last.
pub(super) fn with_non_voter(sizes: &[usize]) -> World {
    let mut world = with_volumes(sizes);
    assert!(is_done(&mut world, Request::remove_voter(id(sizes.len() - 1))));
    world.run(ms(500));
    world
}

pub(super) fn voters(world: &World, i: usize) -> usize {
    world.services(i).unwrap().voters().len()
}

pub(super) fn hang(world: &mut World, i: usize) {
    world.machines[i].disk.hangs_until = world.net.now + ms(600_000);
}

/// The disks of these members hang just before they would store the change.
pub(super) fn change_without(world: &mut World, stale: &[usize], request: Request) {
    let before = voters(world, 0);
    let write_ms = std::mem::replace(&mut world.write_ms, 100);
    world.request(0, request);
    let has_changed = |world: &World| stale.iter().any(|i| voters(world, *i) != before);
    world.wait_for("the change", ms(1) / 100, ms(1000), has_changed);
    stale.iter().for_each(|i| hang(world, *i));
    world.write_ms = write_ms;
    world.run(ms(500));
}

/// The power fails, no pending write arrives, and these members lose their volumes.
fn power_failure(world: &mut World, emptied: &[usize]) {
    for i in 0..world.machines.len() {
        world.machines[i].disk.hangs_until = world.net.now;
        world.machines[i].disk.writes.clear();
        world.crash(i, emptied.contains(&i));
    }
}

fn act(world: &mut World, members: std::ops::Range<usize>) -> bool {
    members.for_each(|i| world.start(i));
    world.run(ms(15_000));
    world.services(1).unwrap().is_primary()
}

#[test]
fn a_second_voter_that_has_missed_its_removal_starts_no_fleet_with_an_empty_one() {
    let mut world = with_non_voter(&[10 * VOLUME; 3]);
    world.crash(2, true);
    world.run(ms(5000));
    change_without(&mut world, &[1], Request::remove_voter(id(1)));
    world.start(2);
    world.run(ms(5000));
    assert!(is_done(&mut world, Request::add_voter(id(2))) && put(&mut world, 7, 10));
    power_failure(&mut world, &[0]);
    assert!(!act(&mut world, 0..2));
    assert!(act(&mut world, 2..3) && (0..3).all(|i| has(&world, i, "7")));
}

#[test]
fn half_of_four_voters_that_have_missed_a_removal_do_not_go_on_with_empty_ones() {
    let mut world = with_volumes(&[10 * VOLUME; 4]);
    change_without(&mut world, &[1, 3], Request::remove_voter(id(1)));
    assert!(put(&mut world, 7, 10));
    power_failure(&mut world, &[0, 2]);
    assert!(!act(&mut world, 0..4));
}

#[test]
fn two_voters_stay_while_one_cannot_store_a_change() {
    for request in [Request::remove_voter(id(1)), Request::add_voter(id(2))] {
        let mut world = with_non_voter(&[10 * VOLUME; 3]);
        hang(&mut world, 1);
        let refused = world.checker.answered[1];
        world.request(0, request);
        world.run(ms(5000));
        assert_eq!((voters(&world, 0), world.checker.answered[1]), (2, refused + 1));
        power_failure(&mut world, &[0]);
        assert!(act(&mut world, 0..2));
    }
}

#[test]
fn a_third_voter_that_was_absent_at_its_addition_is_awaited() {
    let mut world = with_non_voter(&[10 * VOLUME; 3]);
    world.crash(2, true);
    world.run(ms(5000));
    change_without(&mut world, &[1], Request::add_voter(id(2)));
    world.start(2);
    world.run(ms(5000));
    assert!(put(&mut world, 7, 10));
    power_failure(&mut world, &[0]);
    assert!(!act(&mut world, 0..2));
    assert!(act(&mut world, 2..3) && (0..3).all(|i| has(&world, i, "7")));
}

#[test]
fn a_third_voter_that_has_lost_its_state_does_not_end_the_wait() {
    for emptied in [&[0][..], &[0, 2]] {
        let mut world = with_non_voter(&[10 * VOLUME; 3]);
        change_without(&mut world, &[1], Request::add_voter(id(2)));
        assert!(put(&mut world, 7, 10));
        power_failure(&mut world, emptied);
        world.machines[2].disk.files.state.pop();
        assert!(!act(&mut world, 0..3));
    }
}

#[test]
fn an_older_file_copy_does_not_end_the_wait() {
    let mut world = with_non_voter(&[10 * VOLUME; 3]);
    let files = &world.machines[0].disk.files;
    let copy = (files.state.clone(), files.commit.clone(), files.location + 1);
    change_without(&mut world, &[1], Request::add_voter(id(2)));
    assert!(put(&mut world, 7, 10));
    power_failure(&mut world, &[0]);
    let files = &mut world.machines[0].disk.files;
    (files.state, files.commit, files.location) = copy;
    assert!(!act(&mut world, 0..2));
    assert!(act(&mut world, 2..3) && (0..3).all(|i| has(&world, i, "7")));
}

#[test]
fn a_file_copy_with_an_announcement_does_not_go_on_with_a_member_without_a_disk() {
    let mut world = with_non_voter(&[10 * VOLUME; 3]);
    change_without(&mut world, &[1], Request::add_voter(id(2)));
    assert!(put(&mut world, 7, 10));
    power_failure(&mut world, &[0]);
    world.machines[1].disk.files.location += 1;
    let durable = world.config.clone();
    (world.config.durable, world.config.recovery, world.machines[0].disk.capacity) = (false, Recovery::Present, None);
    world.start(0);
    world.config = durable;
    assert!(!act(&mut world, 1..2));
}

#[test]
fn a_joiner_with_a_hung_disk_delays_no_removal() {
    let mut world = with_non_voter(&[10 * VOLUME; 3]);
    world.crash(2, true);
    world.run(ms(4000));
    hang(&mut world, 2);
    world.start(2);
    world.run(ms(4000));
    world.request(1, Request::remove_voter(id(1)));
    world.run(ms(500));
    assert_eq!(voters(&world, 0), 1);
}

#[test]
fn an_announcement_needs_an_entry_only_during_the_change() {
    let mut world = with_volumes(&[10 * VOLUME; 2]);
    let entries = |world: &World| world.services(0).unwrap().entries(b"").count();
    assert!(put(&mut world, 7, 10));
    let (before, mut limits) = (entries(&world), Limits::default());
    limits.entries = before as u64;
    assert!(is_done(&mut world, Request::limits(limits)) && !is_done(&mut world, Request::remove_voter(id(1))));
    assert!(is_done(&mut world, Request::write(Batch::new().delete("7"))));
    assert!(is_done(&mut world, Request::remove_voter(id(1))) && put(&mut world, 7, 10));
    assert_eq!(entries(&world), before);
}

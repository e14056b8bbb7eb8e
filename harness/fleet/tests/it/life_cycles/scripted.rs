//! Life cycles that have gone wrong with real processes. A seed varies their addresses and packet delays.

use super::oracle::Stuck;
use super::setup::Naming::{Addresses, StatefulSet};
use super::setup::{SMALL_VOLUME, Setup};
use super::world::{Exit, World};
use testnet::{Driver, ms, seconds};

/// Runs a script on a healthy fleet. It gets the leader, and the other members.
fn check(setup: Setup, script: impl Fn(&mut World, usize, &[usize]) -> Result<(), Stuck>) {
    let life_cycle = |world: &mut World| {
        world.bootstrap()?;
        let leader = world.holder(0)?;
        script(world, leader, &world.members_except(leader))
    };
    super::sweep(0..1, |_| setup.clone(), life_cycle);
}

/// With leases that outlast a restart, and no writes that renew them.
fn slow(setup: Setup) -> Setup {
    Setup { suspect_after: seconds(2), write_interval: seconds(20), ..setup }
}

fn small_volumes() -> Setup {
    Setup { capacity: Some(SMALL_VOLUME), ..Setup::new(Addresses, 3) }
}

#[test]
fn a_grant_on_stalled_disks_leaves_one_leader() {
    check(Setup::new(StatefulSet, 3), |world, leader, others| {
        world.begin("a majority fails");
        others.iter().for_each(|&pod| world.stall_disk(pod));
        world.run(seconds(1));
        world.new_lock(leader);
        world.run(seconds(2));
        world.cut_off(&[leader]);
        world.delete(others, Exit::IsKilled);
        world.run(seconds(5));
        for &pod in others {
            world.repair_disk(pod);
            world.start(pod)?;
        }
        world.holder(1).map(drop)
    });
}

/// One member is down, and the other cannot store a grant. Both start while the holder is cut off.
fn forget_grant(world: &mut World, holder: usize, others: &[usize]) -> Result<(), Stuck> {
    world.begin("a majority fails");
    world.fill_disk(others[0]);
    if world.running().contains(&others[1]) {
        world.stop(&others[1..], Exit::Leaves);
    }
    world.run(seconds(3));
    world.new_lock(holder);
    world.run(seconds(2));
    world.cut_off(&[holder]);
    world.stop(&others[..1], Exit::IsKilled);
    world.repair_disk(others[0]);
    others.iter().try_for_each(|&pod| world.start(pod))?;
    world.run(seconds(12));
    Ok(())
}

#[test]
fn a_forgotten_grant_has_one_holder() {
    check(slow(Setup::new(Addresses, 3)), forget_grant);
}

#[test]
fn a_forgotten_grant_has_one_holder_without_state_dir() {
    check(Setup { state_dir: false, ..slow(Setup::new(Addresses, 3)) }, forget_grant);
}

#[test]
fn nothing_is_granted_before_all_members_have_met() {
    let life_cycle = |world: &mut World| {
        (0..2).try_for_each(|pod| world.start(pod))?;
        world.run(seconds(12));
        assert_eq!(world.oracle().holder(0), None);
        forget_grant(world, 0, &[1, 2])
    };
    super::sweep(0..1, |_| slow(Setup::new(Addresses, 3)), life_cycle);
}

#[test]
fn a_removed_holder_keeps_its_promised_time() {
    check(slow(Setup::new(Addresses, 3)), |world, leader, others| {
        world.planned("remove_member", |world| world.remove_member(others[0], leader))
    });
}

#[test]
#[ignore = "slow"]
fn short_pauses_do_not_cancel_the_leader() {
    check(slow(Setup::new(Addresses, 3)), |world, _, others| {
        world.planned("short pauses", |world| {
            for delay in [100, 200, 300, 400] {
                world.run(ms(delay));
                world.pause(others[0], ms(1400));
            }
            Ok(())
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_raised_timeout_does_not_cancel_the_leader() {
    check(Setup { write_interval: seconds(20), ..Setup::new(Addresses, 3) }, |world, _, others| {
        world.planned("new timing", |world| {
            world.set_timing(seconds(2), None);
            world.roll_out(others, ms(10))
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_lowered_timeout_excludes_nobody() {
    check(slow(Setup::new(Addresses, 3)), |world, leader, others| {
        world.planned("new timing", |world| {
            world.set_timing(ms(200), None);
            world.roll_out(&[others, &[leader]].concat(), ms(400))
        })
    });
}

/// The members change their timeouts at different moments, when the last one with the old value is gone.
#[test]
#[ignore = "slow"]
fn a_raised_timeout_excludes_nobody() {
    check(Setup { suspect_after: ms(200), ..Setup::new(Addresses, 5) }, |world, leader, others| {
        world.planned("new timing", |world| {
            world.set_timing(seconds(2), None);
            world.roll_out(others, ms(10))?;
            // New links have longer timeouts.
            world.run(seconds(10));
            for downtime in [10, 100, 125, 150] {
                for suspect_after in [ms(200), seconds(2)] {
                    world.set_timing(suspect_after, None);
                    world.roll_out(&[leader], ms(downtime))?;
                }
                world.run(seconds(1));
            }
            Ok(())
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_stale_resolver_does_not_evict_the_leader() {
    check(Setup::new(StatefulSet, 3), |world, leader, others| {
        world.planned("rollout", |world| {
            world.freeze_resolver(leader, seconds(30));
            world.roll_out(others, seconds(1))
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_stateful_set_grows() {
    check(Setup::new(StatefulSet, 3), |world, _, _| world.planned("scaling", |world| world.scale(5, seconds(1))));
}

#[test]
#[ignore = "slow"]
fn a_stateful_set_shrinks() {
    check(Setup::new(StatefulSet, 5), |world, _, _| world.planned("scaling", |world| world.scale(3, seconds(1))));
}

#[test]
#[ignore = "slow"]
fn a_stateful_set_scales_from_1_to_3_to_5_to_3() {
    check(Setup::new(StatefulSet, 1), |world, _, _| {
        world.planned("scaling", |world| [3, 5, 3].into_iter().try_for_each(|count| world.scale(count, seconds(1))))
    });
}

#[test]
#[ignore = "slow"]
fn a_member_with_a_lagging_state_answers_or_is_not_ready() {
    check(slow(Setup::new(Addresses, 3)), |world, leader, others| world.outpace(leader, others[0], 100));
}

#[test]
#[ignore = "slow"]
fn the_log_does_not_fill_a_volume() {
    check(small_volumes(), |world, leader, _| {
        world.planned("overwriting", |world| world.overwrite(leader, SMALL_VOLUME / 100, 150))
    });
}

#[test]
#[ignore = "slow"]
fn deletes_work_after_a_restart_on_half_full_volumes() {
    check(small_volumes(), |world, leader, _| world.restart_with_data(leader, 60, Exit::Leaves));
}

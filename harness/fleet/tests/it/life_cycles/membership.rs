//! Members that move, join and depart. [SV-17.7] [SV-17.8]

use super::oracle::{Rule, Stuck};
use super::setup::Naming::{Addresses, HostNames, StatefulSet};
use super::setup::{Setup, name};
use super::world::{Exit, World};
use std::time::Duration;
use testnet::{Driver, ms, seconds};

const FOR_GOOD: Duration = seconds(10_000);

fn check(setup: Setup, script: impl Fn(&mut World) -> Result<(), Stuck>) {
    super::sweep(0..1, |_| setup.clone(), |world| world.bootstrap().and_then(|()| script(world)));
}

fn view(world: &mut World, pod: usize) -> String {
    world.process(pod).program.fleet.view().to_string()
}

/// Starts the new pods of a larger fleet.
fn add_pods(world: &mut World, count: usize) -> Result<(), Stuck> {
    let before = std::mem::replace(&mut world.setup.members, (0..count).collect()).len();
    (before..count).try_for_each(|pod| world.start(pod))
}

fn grow(world: &mut World, count: usize) -> Result<(), Stuck> {
    let old = Vec::from_iter(world.members().into_iter().rev());
    add_pods(world, count)?;
    world.await_ready()?;
    world.roll_out(&old, ms(300))
}

#[test]
#[ignore = "slow"]
fn pods_that_no_resolver_finds_meet_through_a_third() {
    check(Setup::new(StatefulSet, 3), |world| {
        let leader = world.holder(0)?;
        (0..3).for_each(|pod| world.freeze_resolver(pod, FOR_GOOD));
        world.planned("moves", |world| {
            for exit in [Exit::Leaves, Exit::IsKilled, Exit::LosesPower] {
                for pod in world.members_except(leader) {
                    world.delete(&[pod], exit);
                    world.start(pod)?;
                    world.await_ready()?;
                }
            }
            Ok(())
        })
    });
}

#[test]
#[ignore = "slow"]
fn pods_swap_addresses_while_the_answers_flap() {
    check(Setup::new(HostNames, 5), |world| {
        let leader = world.holder(0)?;
        let pair = world.members_except(leader)[..2].to_vec();
        world.planned("swap", |world| {
            world.stop(&pair, Exit::Leaves);
            world.dns().records.swap(pair[0], pair[1]);
            pair.iter().try_for_each(|&pod| world.start(pod))?;
            for _ in 0..11 {
                world.dns().records.swap(pair[0], pair[1]);
                world.run(ms(300));
            }
            Ok(())
        })
    });
}

#[test]
#[ignore = "slow"]
fn a_fleet_scales_up_down_and_up_with_its_old_volumes() {
    for (naming, state_dir) in [(StatefulSet, true), (StatefulSet, false), (HostNames, true), (Addresses, true)] {
        check(Setup { state_dir, ..Setup::new(naming, 1) }, |world| {
            world.planned("scaling", |world| {
                grow(world, 3)?;
                grow(world, 5)?;
                world.scale(3, seconds(1))?;
                grow(world, 5)
            })
        });
    }
}

#[test]
#[ignore = "slow"]
fn new_members_that_are_a_majority_keep_the_data_without_state_dir() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 1) }, |world| {
        world.planned("scaling", |world| grow(world, 5))
    });
}

#[test]
fn empty_members_wait_for_the_one_that_has_kept_the_data() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 3) }, |world| {
        let acknowledged = world.oracle().acknowledged.clone();
        world.cut_off(&[0]);
        world.stop(&[1, 2], Exit::IsKilled);
        world.oracle().acknowledged = acknowledged;
        (1..3).try_for_each(|pod| world.start(pod))?;
        world.run(seconds(6));
        assert_eq!(world.oracle().holder(0), None);
        Ok(())
    });
}

#[test]
fn a_member_in_memory_restarts_while_another_is_down() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 3) }, |world| {
        world.stop(&[1, 2], Exit::IsKilled);
        world.run(seconds(3));
        world.start(1)?;
        world.holder(0).map(drop)
    });
}

#[test]
fn pods_that_start_one_by_one_are_ready_before_the_next_exists() {
    check(Setup::new(StatefulSet, 1), |world| {
        world.setup.members = (0..3).collect();
        for pod in 1..3 {
            world.start(pod)?;
            world.run(seconds(3));
            world.call(pod, "a probe", |fleet| async move {
                fleet.health().await.ready.then_some(()).ok_or("not ready")
            })?;
        }
        Ok(())
    });
}

#[test]
fn new_members_that_do_not_reach_the_first_elect_no_leader() {
    for (naming, state_dir) in [(Addresses, true), (Addresses, false), (StatefulSet, true), (StatefulSet, false)] {
        check(Setup { state_dir, ..Setup::new(naming, 1) }, |world| {
            world.planned("scaling", |world| {
                world.cut_off(&[0]);
                add_pods(world, 3)?;
                world.run(seconds(6));
                assert!(view(world, 1).contains("pod-0 may be running the fleet"), "{}", view(world, 1));
                world.net.heal();
                Ok(())
            })
        });
    }
}

#[test]
#[ignore = "slow"]
fn old_pods_may_crash_before_they_get_the_new_list() {
    for before in [1, 3] {
        check(Setup::new(StatefulSet, before), |world| {
            let old = world.members();
            add_pods(world, before + 2)?;
            world.await_ready()?;
            world.stop(&old, Exit::IsKilled);
            let new = std::mem::replace(&mut world.setup.members, (0..before).collect());
            old.iter().try_for_each(|&pod| world.start(pod))?;
            world.setup.members = new;
            world.run(seconds(8));
            Ok(())
        });
    }
}

#[test]
#[ignore = "slow"]
fn the_first_restart_may_coincide_with_scaling_down() {
    check(Setup::new(StatefulSet, 5), |world| {
        world.planned("scaling", |world| {
            world.setup.members = (0..3).collect();
            world.delete(&[4, 3, 2], Exit::Leaves);
            world.run(seconds(3));
            world.start(2)
        })
    });
}

#[test]
#[ignore = "slow"]
fn departed_members_form_no_second_majority() {
    for (naming, state_dir) in [(StatefulSet, true), (StatefulSet, false), (Addresses, true), (Addresses, false)] {
        for third in [0, 2] {
            check(Setup { state_dir, ..Setup::new(naming, 5) }, |world| {
                [4, 3, third].iter().for_each(|&pod| world.stop(&[pod], Exit::Leaves));
                world.cut_off(&[4, 3, third]);
                [4, 3, third].iter().try_for_each(|&pod| world.start(pod))?;
                world.run(seconds(5));
                Ok(())
            });
        }
    }
}

#[test]
#[ignore = "slow"]
fn departed_members_with_empty_volumes_do_not_bootstrap() {
    check(Setup::new(Addresses, 5), |world| {
        [4, 3, 2].iter().for_each(|&pod| world.stop(&[pod], Exit::Leaves));
        world.pods[2..].iter_mut().for_each(|pod| pod.directory.remove());
        world.cut_off(&[2, 3, 4]);
        (2..5).try_for_each(|pod| world.start(pod))?;
        world.run(seconds(5));
        Ok(())
    });
}

#[test]
#[ignore = "slow"]
fn any_majority_starts_after_a_shutdown_in_the_order_of_the_list() {
    for first in [0, 2] {
        check(Setup::new(Addresses, 5), |world| {
            for pod in 0..5 {
                world.stop(&[pod], Exit::Leaves);
                world.run(seconds(1));
            }
            (first..first + 3).try_for_each(|pod| world.start(pod))?;
            world.holder(0).map(drop)
        });
    }
}

#[test]
#[ignore = "slow"]
fn killed_pods_keep_their_votes_until_remove_member() {
    check(Setup::new(StatefulSet, 5), |world| {
        world.delete(&[4, 3], Exit::IsKilled);
        world.run(seconds(5));
        assert!(view(world, 0).contains("start pod-3, pod-4, or call remove_member"), "{}", view(world, 0));
        for name in ["pod-4", "pod-3"] {
            world.call(0, "remove_member", |fleet| async move { fleet.remove_member(name).await })?;
        }
        world.setup.members = (0..3).collect();
        world.planned("rollout", |world| world.roll_out(&[2, 1, 0], seconds(1)))?;
        world.planned("scaling", |world| {
            add_pods(world, 5)?;
            world.run(seconds(6));
            assert!(view(world, 3).contains("add_member"), "{}", view(world, 3));
            for name in ["pod-3", "pod-4"] {
                let at = format!("{name}.fleet");
                world.call(0, "add_member", |fleet| async move { fleet.add_member(name, at).await })?;
            }
            Ok(())
        })
    });
}

#[test]
fn a_fleet_shrinks_to_one_with_remove_member() {
    check(Setup::new(StatefulSet, 3), |world| {
        world.planned("remove_member", |world| [2, 1].into_iter().try_for_each(|pod| world.remove_member(0, pod)))?;
        world.roll_out(&[0], ms(300))
    });
}

#[test]
fn a_process_that_lists_only_itself_gives_way_to_a_fleet() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 3) }, |world| {
        world.stop(&[0], Exit::Leaves);
        let all = std::mem::replace(&mut world.setup.members, [0].into());
        world.start(0)?;
        world.setup.members = all;
        world.run(seconds(5));
        assert!(world.describe().contains("pod-0: it has left"));
        world.stop(&[0], Exit::IsKilled);
        Ok(())
    });
}

#[test]
#[ignore = "slow"]
fn an_added_member_stays_when_the_state_is_lost() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 3) }, |world| {
        world.planned("add_member", |world| world.add_member(0, 3))?;
        world.cut_off(&[3]);
        world.stop(&[0, 1, 2], Exit::IsKilled);
        (0..3).try_for_each(|pod| world.start(pod))?;
        world.run(seconds(5));
        Ok(())
    });
}

/// Removes two of three pods, and keeps their volumes.
fn shrink_to_one(world: &mut World) -> Result<(), Stuck> {
    for pod in [2, 1] {
        world.call(0, "remove_member", |fleet| async move { fleet.remove_member(&name(pod)).await })?;
        world.delete(&[pod], Exit::Leaves);
    }
    world.setup.members = [0].into();
    world.roll_out(&[0], ms(300))
}

fn grow_from_one(world: &mut World, count: usize) -> Result<(), Stuck> {
    add_pods(world, count)?;
    world.run(seconds(3));
    assert!(!world.describe().contains("pod-0: it has left"));
    for pod in [1, 2] {
        let at = world.setup.endpoint(pod);
        world.call(0, "add_member", |fleet| async move { fleet.add_member(name(pod), at).await })?;
    }
    world.await_ready()
}

#[test]
#[ignore = "slow"]
fn kept_volumes_do_not_drive_out_the_only_member() {
    check(Setup::new(StatefulSet, 5), |world| {
        world.scale(3, ms(300))?;
        shrink_to_one(world)?;
        grow_from_one(world, 5)
    });
}

#[test]
fn empty_pods_that_add_member_admits_cost_no_lease() {
    check(Setup::new(StatefulSet, 3), |world| {
        shrink_to_one(world)?;
        world.pods[1..].iter_mut().for_each(|pod| pod.directory.remove());
        world.planned("scaling", |world| grow_from_one(world, 3))
    });
}

#[test]
#[ignore = "slow"]
fn a_rollout_drops_members_that_still_run() {
    check(Setup::new(Addresses, 5), |world| {
        world.setup.members = (0..3).collect();
        world.roll_out(&[0, 1, 2], ms(300))
    });
}

#[test]
#[ignore = "slow"]
fn a_rollout_replaces_a_member_that_still_runs() {
    check(Setup::new(HostNames, 3), |world| {
        world.setup.members = [0, 1, 3].into();
        world.start(3)?;
        for pod in [0, 1] {
            world.run(seconds(3));
            world.delete(&[pod], Exit::Leaves);
            world.start(pod)?;
        }
        Ok(())
    });
}

/// A choice in `docs/hazards.md`. The first pod has no state and lists only itself, so nothing tells it of the others.
#[test]
fn after_growing_without_state_dir_an_old_list_starts_a_second_fleet() {
    let world = super::run(0, Setup { state_dir: false, ..Setup::new(StatefulSet, 1) }, |world| {
        world.bootstrap()?;
        add_pods(world, 3)?;
        world.await_ready()?;
        (1..3).for_each(|pod| world.freeze_resolver(pod, seconds(10)));
        world.delete(&[0], Exit::Leaves);
        let new = std::mem::replace(&mut world.setup.members, [0].into());
        world.start(0)?;
        world.setup.members = new;
        world.run(seconds(15));
        world.delete(&[0], Exit::IsKilled);
        Ok(())
    });
    assert!(world.oracle().broken.iter().any(|(rule, _)| *rule == Rule::OneHolder));
}

#[test]
#[ignore = "slow"]
fn all_members_vote_after_growing_without_state_dir() {
    for before in [1, 3] {
        check(Setup { state_dir: false, ..Setup::new(StatefulSet, before) }, |world| {
            grow(world, 5)?;
            world.run(seconds(3));
            world.planned("two crashes", |world| {
                world.stop(&[0, 1], Exit::IsKilled);
                world.run(seconds(5));
                (0..2).try_for_each(|pod| world.start(pod))
            })
        });
    }
}

/// The absent old pod must not count as one that lists them.
#[test]
#[ignore = "slow"]
fn new_members_that_have_lost_their_votes_before_the_rollout_are_admitted_again() {
    for naming in [StatefulSet, Addresses] {
        check(Setup::new(naming, 3), |world| {
            world.stop(&[0], Exit::Leaves);
            add_pods(world, 5)?;
            world.run(seconds(3));
            let new = std::mem::replace(&mut world.setup.members, (0..3).collect());
            world.start(0)?;
            world.setup.members = new;
            world.await_ready()?;
            world.run(seconds(3));
            world.cut_off(&[3, 4]);
            world.run(seconds(3));
            Ok(())
        });
    }
}

#[test]
#[ignore = "slow"]
fn an_empty_member_admits_no_removed_one() {
    check(Setup { state_dir: false, ..Setup::new(Addresses, 5) }, |world| {
        for pod in [4, 3] {
            world.call(0, "remove_member", |fleet| async move { fleet.remove_member(&name(pod)).await })?;
            world.run(seconds(1));
            world.stop(&[pod], Exit::IsKilled);
            world.start(pod)?;
        }
        world.run(seconds(2));
        world.setup.members = (0..3).collect();
        world.planned("rollout", |world| world.roll_out(&[2, 1, 0], ms(300)))
    });
}

#[test]
#[ignore = "slow"]
fn a_retired_member_that_returns_loses_its_vote_when_it_is_switched_off() {
    check(Setup::new(Addresses, 5), |world| {
        world.setup.members = (0..3).collect();
        world.roll_out(&[0, 1, 2], ms(300))?;
        world.run(seconds(2));
        world.stop(&[3, 4], Exit::IsKilled);
        let new = std::mem::replace(&mut world.setup.members, (0..5).collect());
        world.start(4)?;
        world.setup.members = new;
        world.run(seconds(3));
        world.stop(&[4], Exit::IsKilled);
        world.run(seconds(3));
        world.planned("rollout", |world| world.roll_out(&[0, 1, 2], seconds(3)))
    });
}

#[test]
#[ignore = "slow"]
fn dropping_running_members_costs_no_lease() {
    for state_dir in [true, false] {
        check(Setup { state_dir, ..Setup::new(Addresses, 5) }, |world| {
            world.setup.members = (0..3).collect();
            world.planned("rollout", |world| world.roll_out(&[0, 1, 2], ms(300)))?;
            world.stop(&[3, 4], Exit::Leaves);
            Ok(())
        });
    }
}

fn start_with_old_list(world: &mut World, pods: std::ops::Range<usize>) -> Result<(), Stuck> {
    let new = std::mem::replace(&mut world.setup.members, (0..2).collect());
    pods.into_iter().try_for_each(|pod| world.start(pod))?;
    world.setup.members = new;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn a_second_voter_with_a_full_disk_is_removed_once_it_has_a_new_volume_or_by_force() {
    for is_forced in [false, true] {
        check(Setup::new(Addresses, 2), |world| {
            world.fill_disk(1);
            world.run(seconds(2));
            let refusal = world.call(0, "remove_member", |fleet| async move {
                fleet.remove_member("pod-1").await.err().ok_or("it is removed")
            })?;
            assert!(refusal.to_string().contains("empty volume"), "{refusal}");
            world.stop(&[1], Exit::IsKilled);
            world.pods[1].directory.remove();
            world.repair_disk(1);
            if is_forced {
                world.run(seconds(5));
                world.spawn(0, |fleet| async move { fleet.go_on_without_majority().await });
                world.run(seconds(5));
            } else {
                world.start(1)?;
                world.await_ready()?;
            }
            world.call(0, "remove_member", |fleet| async move { fleet.remove_member("pod-1").await })?;
            world.setup.members.remove(&1);
            world.add_member(0, 2)
        });
    }
}

#[test]
fn a_joiner_that_has_stored_nothing_is_not_awaited() {
    check(Setup::new(Addresses, 2), |world| {
        world.fill_disk(2);
        add_pods(world, 3)?;
        world.run(seconds(3));
        world.stop(&[0, 1, 2], Exit::LosesPower);
        world.pods[0].directory.remove();
        start_with_old_list(world, 0..2)
    });
}

#[test]
#[ignore = "slow"]
fn a_joiner_whose_vote_was_announced_is_awaited_and_admitted_while_the_fleet_waits() {
    for (naming, is_lost) in [(Addresses, false), (HostNames, false), (StatefulSet, false), (Addresses, true)] {
        check(Setup::new(naming, 2), |world| {
            add_pods(world, 3)?;
            until_announced(world, 1);
            (0..3).for_each(|pod| world.stall_disk(pod));
            world.stop(&[0, 1, 2], Exit::LosesPower);
            world.pods[0].directory.remove();
            (0..3).for_each(|pod| world.repair_disk(pod));
            start_with_old_list(world, 0..2)?;
            world.run(seconds(8));
            assert!(view(world, 1).contains("was being changed"), "{}", view(world, 1));
            if is_lost {
                world.setup.members.remove(&2);
                world.spawn(1, |fleet| async move { fleet.go_on_without_majority().await });
            }
            Ok(())
        });
    }
}

#[test]
fn a_joiner_without_a_state_directory_gets_no_vote_from_two_voters_with_one() {
    check(Setup::new(Addresses, 2), |world| {
        world.setup.state_dir = false;
        add_pods(world, 3)?;
        world.setup.state_dir = true;
        world.run(seconds(10));
        assert!(view(world, 2).contains("Give it a state directory"), "{}", view(world, 2));
        world.stop(&[2], Exit::Leaves);
        world.start(2)
    });
}

#[test]
#[ignore = "slow"]
fn a_departed_voter_that_full_maps_keep_from_being_removed_is_reported() {
    check(Setup::new(StatefulSet, 5), |world| {
        let limit = |world: &mut World, entries| {
            world.call(0, "setting the limit", move |fleet| async move {
                let mut limits = fleet.limits().await.unwrap();
                limits.entries = entries;
                fleet.set_limits(limits).await
            })
        };
        limit(world, 200)?;
        world.call(0, "filling the maps", |fleet| async move {
            let mut keys = 0..;
            while fleet.map("cache").put(keys.next().unwrap().to_string(), "").await.is_ok() {}
            Ok::<_, harness_fleet::NotDone>(())
        })?;
        // Its writes may be refused.
        let (holder, until) = (world.holder(0)?, world.net.now + seconds(30));
        world.oracle().bystanders.insert(holder, until);
        world.delete(&[3, 4], Exit::Leaves);
        world.setup.members = (0..3).collect();
        world.run(seconds(15));
        let health = view(world, 0);
        assert!(health.contains("if the maps are full") && health.contains("one more restart"), "{health}");
        limit(world, 1_000_000)?;
        world.run(seconds(5));
        let health = view(world, 0);
        assert!(!health.contains("if the maps are full") && !health.contains("one more restart"), "{health}");
        Ok(())
    });
}

/// Runs until a pod has stored that the voters are about to change.
fn until_announced(world: &mut World, pod: usize) {
    let end = world.net.now + seconds(10);
    while !world.pods[pod].directory.open().windows(6).any(|bytes| bytes == b"\0vote\0") {
        assert!(world.net.now < end, "no announcement");
        world.run(ms(1) / 2);
    }
}

/// The member that was being removed may have the only copy, so the advice is to keep it.
#[test]
#[ignore = "slow"]
fn an_interrupted_removal_with_half_of_the_volumes_lost_keeps_the_data_if_the_advice_is_followed() {
    for (naming, size) in [(Addresses, 2), (StatefulSet, 2), (Addresses, 4)] {
        check(Setup::new(naming, size), |world| {
            let (pods, last) = (Vec::from_iter(0..size), size - 1);
            world.run(seconds(5));
            world.spawn(0, move |fleet| async move { fleet.remove_member(&format!("pod-{last}")).await });
            until_announced(world, last);
            pods.iter().for_each(|&pod| world.stall_disk(pod));
            world.stop(&pods, Exit::LosesPower);
            (0..size / 2).for_each(|pod| world.pods[pod].directory.remove());
            pods.iter().for_each(|&pod| world.repair_disk(pod));
            pods.iter().try_for_each(|&pod| world.start(pod))?;
            world.run(seconds(15));
            assert!(view(world, last).contains("keep these running"), "{}", view(world, last));
            world.spawn(last, |fleet| async move { fleet.go_on_without_majority().await });
            Ok(())
        });
    }
}

#[test]
#[ignore = "slow"]
fn a_replaced_second_voter_that_has_missed_its_removal_starts_no_second_fleet() {
    check(Setup::new(Addresses, 2), |world| {
        let mut removal = world.spawn(0, |fleet| async move { fleet.remove_member("pod-1").await });
        until_announced(world, 1);
        world.fill_disk(1);
        world.run(seconds(10));
        assert_eq!(removal.try_recv(), Ok(Ok(())));
        world.stop(&[1], Exit::IsKilled);
        world.setup.members.remove(&1);
        for pod in [2, 3] {
            world.add_member(0, pod)?;
            world.await_ready()?;
        }
        world.stop(&[0], Exit::Leaves);
        world.pods[0].directory.remove();
        world.repair_disk(1);
        start_with_old_list(world, 0..2)?;
        world.run(seconds(15));
        assert!(view(world, 1).contains("the vote of pod-1 was being changed"), "{}", view(world, 1));
        world.stop(&[0, 1], Exit::IsKilled);
        Ok(())
    });
}

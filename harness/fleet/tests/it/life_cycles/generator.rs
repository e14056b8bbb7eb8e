//! Draws life cycles: a setup, a first start, and a few episodes, each of which ends with a healthy fleet.

use super::oracle::Stuck;
use super::setup::{Naming, PODS, SMALL_VOLUME, Setup};
use super::world::{Exit, World};
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::ops::Range;
use std::time::Duration;
use testnet::{Driver, ms};

const SUSPECT_AFTER: [Duration; 5] = [ms(200), ms(500), ms(500), ms(1000), ms(2000)];
const LEASE_FACTORS: [Option<u32>; 5] = [None, None, None, Some(1), Some(8)];
const EXITS: [Exit; 3] = [Exit::Leaves, Exit::IsKilled, Exit::LosesPower];

type Episode = fn(&mut World) -> Result<(), Stuck>;

fn pick<T: Copy>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    *choices.choose(rng).expect("there is a choice")
}

pub(super) fn setup(seed: u64) -> Setup {
    let rng = &mut ChaCha8Rng::seed_from_u64(!seed);
    let naming = pick(rng, &[Naming::StatefulSet, Naming::StatefulSet, Naming::HostNames, Naming::Addresses]);
    let members = pick(rng, if naming == Naming::StatefulSet { &[1, 3, 3, 3, 5] } else { &[3, 3, 3, 4, 5] });
    let state_dir = rng.random_ratio(3, 4);
    Setup {
        state_dir,
        suspect_after: pick(rng, &SUSPECT_AFTER),
        lease_factor: pick(rng, &LEASE_FACTORS),
        write_interval: pick(rng, &[ms(300), ms(1000), ms(5000)]),
        capacity: (state_dir && rng.random_ratio(1, 4)).then_some(SMALL_VOLUME),
        ..Setup::new(naming, members)
    }
}

pub(super) fn life_cycle(world: &mut World) -> Result<(), Stuck> {
    if world.members().len() > 1 && world.one_in(5) {
        majority_fails_before_bootstrap(world)?;
    } else {
        world.bootstrap()?;
    }
    for _ in 0..world.net.rng.random_range(1..=4) {
        if world.one_in(2) {
            world.warm_up()?;
        }
        let (is_set, is_small) = (world.setup.naming == Naming::StatefulSet, world.setup.capacity.is_some());
        // The shortest lease is not meant to outlast the failure of another member.
        let outlasts = world.setup.lease_factor != Some(1);
        let episodes: [(u32, Episode); 10] = [
            (4, rollout),
            (4, new_timing),
            (6, if is_set { scaling } else { member_change }),
            (2 * u32::from(outlasts), pauses),
            (2 * u32::from(outlasts), crash),
            (8, majority_fails),
            (5, random_faults),
            (1, slow_state),
            (4 * u32::from(is_small), overwriting),
            (4 * u32::from(is_small), filled_volumes),
        ];
        let (_, episode) = episodes.choose_weighted(&mut world.net.rng, |(weight, _)| *weight).expect("valid weights");
        if world.members().len() == 1 { scaling(world) } else { episode(world) }?;
    }
    Ok(())
}

impl World {
    fn one_in(&mut self, count: u32) -> bool {
        self.net.rng.random_ratio(1, count)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        pick(&mut self.net.rng, choices)
    }

    fn shuffled(&mut self, mut pods: Vec<usize>) -> Vec<usize> {
        pods.shuffle(&mut self.net.rng);
        pods
    }

    /// A time, in percent of `suspect_after`.
    fn span(&mut self, percent: Range<u32>) -> Duration {
        self.setup.suspect_after * self.net.rng.random_range(percent) / 100
    }

    /// A time that is much shorter than a lease, about as long, or longer.
    fn delay(&mut self) -> Duration {
        let most = self.pick(&[10, 200, 800]);
        self.span(1..most)
    }

    fn wait(&mut self) {
        let delay = self.delay();
        self.run(delay);
    }

    fn follower(&mut self) -> Result<usize, Stuck> {
        let leader = self.holder(0)?;
        Ok(self.pick(&self.members_except(leader)))
    }

    fn freeze_some_resolvers(&mut self) {
        if self.setup.naming != Naming::Addresses && self.one_in(2) {
            let pods = self.shuffled(self.members());
            for &pod in &pods[..self.net.rng.random_range(1..=pods.len())] {
                let length = ms(self.net.rng.random_range(1000..30_000));
                self.freeze_resolver(pod, length);
            }
        }
    }

    fn roll_out_all(&mut self) -> Result<(), Stuck> {
        for pod in self.shuffled(self.members()) {
            let downtime = self.delay();
            self.roll_out(&[pod], downtime)?;
            if self.one_in(2) {
                self.wait();
            }
        }
        Ok(())
    }

    fn draw_timing(&mut self) {
        let (suspect_after, lease_factor) = (self.pick(&SUSPECT_AFTER), self.pick(&LEASE_FACTORS));
        self.set_timing(suspect_after, lease_factor);
    }
}

fn rollout(world: &mut World) -> Result<(), Stuck> {
    world.planned("rollout", |world| {
        world.freeze_some_resolvers();
        world.roll_out_all()
    })
}

fn new_timing(world: &mut World) -> Result<(), Stuck> {
    world.planned("new timing", |world| {
        world.draw_timing();
        world.roll_out_all()
    })
}

fn scaling(world: &mut World) -> Result<(), Stuck> {
    let (name, replicas) = match world.members().len() {
        1 => ("scaling from 1 to 3", 3),
        3 => ("scaling from 3 to 5", 5),
        _ => ("scaling from 5 to 3", 3),
    };
    world.planned(name, |world| {
        world.freeze_some_resolvers();
        let downtime = world.delay();
        world.scale(replicas, downtime)?;
        if world.one_in(2) {
            world.note("unused volumes are deleted");
            world.pods[replicas..].iter_mut().for_each(|pod| pod.directory.remove());
        }
        Ok(())
    })
}

fn member_change(world: &mut World) -> Result<(), Stuck> {
    let members = world.members();
    if members.len() == 3 || (members.len() == 4 && world.one_in(2)) {
        let unused = Vec::from_iter((0..PODS).filter(|pod| !members.contains(pod)));
        let (caller, pod) = (world.pick(&members), world.pick(&unused));
        world.planned("add_member", |world| world.add_member(caller, pod))?;
        if world.one_in(2) {
            return Ok(());
        }
    }
    let pod = if world.one_in(2) { world.holder(0)? } else { world.follower()? };
    let caller = world.pick(&world.members());
    world.planned("remove_member", |world| world.remove_member(caller, pod))
}

fn pauses(world: &mut World) -> Result<(), Stuck> {
    let (name, percent) = if world.one_in(3) { ("long pauses", 90..400) } else { ("short pauses", 30..90) };
    world.planned(name, |world| {
        let pod = world.follower()?;
        for _ in 0..3 {
            let length = world.span(percent.clone());
            world.pause(pod, length);
        }
        Ok(())
    })
}

fn crash(world: &mut World) -> Result<(), Stuck> {
    world.planned("crash of a follower", |world| {
        let (pod, exit) = (world.follower()?, world.pick(&[Exit::IsKilled, Exit::LosesPower]));
        world.wait();
        world.stop(&[pod], exit);
        world.wait();
        world.start(pod)
    })
}

fn majority_fails_before_bootstrap(world: &mut World) -> Result<(), Stuck> {
    world.begin("a majority fails before the bootstrap");
    let pods = world.shuffled(world.members());
    pods[..=pods.len() / 2].iter().try_for_each(|&pod| world.start(pod))?;
    world.run(world.setup.suspect_after * 12);
    fail_majority(world)
}

fn majority_fails(world: &mut World) -> Result<(), Stuck> {
    world.begin(if world.setup.state_dir { "a majority fails" } else { "a majority without state_dir fails" });
    fail_majority(world)
}

/// A majority cannot store a grant. It restarts, and may not reach the holder for a while.
fn fail_majority(world: &mut World) -> Result<(), Stuck> {
    let leader = world.oracle().holder(0);
    let survivor = world.pick(&world.running());
    let mut victims = world.shuffled(world.members_except(survivor));
    victims.truncate(world.net.rng.random_range(world.setup.members.len() / 2 + 1..=victims.len()));
    for &pod in &victims {
        match world.net.rng.random_range(0..6) {
            0 if world.running().contains(&pod) => world.delete(&[pod], Exit::Leaves),
            1..4 if world.setup.state_dir => world.stall_disk(pod),
            4.. if world.setup.state_dir => world.fill_disk(pod),
            _ => {}
        }
    }
    world.wait();
    world.new_lock(survivor);
    if let Some(leader) = leader.filter(|leader| world.running().contains(leader) && world.one_in(2)) {
        world.hand_over(leader);
    }
    world.wait();
    if world.one_in(3) {
        world.freeze_resolver(survivor, ms(30_000));
    } else if !world.one_in(4) {
        world.cut_off(&victims);
    }
    // Only members with a stored state can know that earlier leases were longer than their own.
    let has_new_timing = world.setup.state_dir && world.is_bootstrapped && world.one_in(4);
    if has_new_timing {
        world.draw_timing();
    }
    restart_together(world, &victims)?;
    let apart = world.span(0..1200);
    world.run(apart);
    world.repair()?;
    if has_new_timing { rollout(world) } else { Ok(()) }
}

/// Faults and restarts in any order, which wait for nothing.
fn random_faults(world: &mut World) -> Result<(), Stuck> {
    world.begin(if world.setup.state_dir { "random faults" } else { "random faults without state_dir" });
    for _ in 0..world.net.rng.random_range(4..20) {
        let (pods, exit) = (world.shuffled(world.members()), world.pick(&EXITS));
        let (pod, some) = (pods[0], &pods[..world.net.rng.random_range(1..=pods.len())]);
        match world.net.rng.random_range(0..12) {
            _ if !world.running().contains(&pod) => world.start(pod)?,
            0 | 1 => world.delete(&[pod], exit),
            2 | 3 => restart_together(world, some)?,
            4..7 => world.cut_off(some),
            7 => some.iter().for_each(|&pod| world.stall_disk(pod)),
            8 => some.iter().for_each(|&pod| world.fill_disk(pod)),
            9 => some.iter().for_each(|&pod| world.repair_disk(pod)),
            10 => world.new_lock(pod),
            _ => world.hand_over(pod),
        }
        world.wait();
    }
    world.repair()?;
    if !world.setup.state_dir {
        // A member may have restarted before the last one had fetched the data.
        world.oracle().acknowledged.clear();
    }
    Ok(())
}

fn restart_together(world: &mut World, pods: &[usize]) -> Result<(), Stuck> {
    let running = Vec::from_iter(world.running().into_iter().filter(|pod| pods.contains(pod)));
    let exit = world.pick(&EXITS);
    if world.one_in(2) {
        world.stop(&running, exit);
    } else {
        world.delete(&running, exit);
    }
    world.wait();
    for &pod in pods {
        if !world.one_in(6) {
            world.repair_disk(pod);
        }
        world.start(pod)?;
        if world.one_in(4) {
            world.wait();
        }
    }
    Ok(())
}

fn slow_state(world: &mut World) -> Result<(), Stuck> {
    let (pods, commands) = (world.shuffled(world.members()), world.pick(&[3, 30, 300]));
    world.outpace(pods[0], pods[1], commands)
}

fn overwriting(world: &mut World) -> Result<(), Stuck> {
    let (pod, part) = (world.pick(&world.members()), world.pick(&[20, 50, 200]));
    world.planned("overwriting", |world| world.overwrite(pod, SMALL_VOLUME / part, part * 3 / 2))
}

fn filled_volumes(world: &mut World) -> Result<(), Stuck> {
    let (pod, percent, exit) = (world.pick(&world.members()), world.pick(&[30, 45, 60, 90, 110]), world.pick(&EXITS));
    world.restart_with_data(pod, percent, exit)
}

//! Users' states that differ, fail, or are not registered everywhere. [SV-20]

use super::storage::bootstrapped;
use super::until_held;
use super::world::{World, id};
use bytes::Bytes;
use testnet::{Driver, ms};
use totem_core::services::{Context, Request, Snapshot, Standing, State, StateFault};

#[derive(Clone, Copy, Default)]
struct Sum {
    value: u64,
    /// What it adds beside 1.
    error: u64,
    replies: bool,
    /// Bytes behind the value in its snapshot.
    padding: usize,
}

impl State for Sum {
    fn apply(&mut self, _: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.value += 1 + self.error;
        Ok(if self.replies { self.value.to_string().into() } else { Bytes::new() })
    }

    fn snapshot(&self) -> Snapshot {
        [&self.value.to_le_bytes()[..], &vec![0; self.padding]].concat().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.value = u64::from_le_bytes(*snapshot.first_chunk().ok_or("too short")?);
        Ok(())
    }
}

fn register(world: &mut World, i: usize, sum: Sum) {
    world.with(i, |services| services.register("sum", sum)).unwrap();
    world.run(ms(500));
}

fn with_sums(sums: &[Sum]) -> World {
    let mut world = bootstrapped(10, 3, |_| {});
    sums.iter().enumerate().for_each(|(i, sum)| register(&mut world, i, *sum));
    world
}

fn value(world: &World, i: usize) -> Option<u64> {
    Some(world.services(i)?.state::<Sum>("sum")?.value)
}

fn restart(world: &mut World, i: usize) {
    world.crash(i, false);
    world.start(i);
    register(world, i, Sum::default());
    world.run(ms(8000));
}

#[test]
fn the_odd_member_stops_gives_up_its_lock_and_is_repaired_by_a_restart() {
    for (odd, replies, at_once) in [(0, true, false), (1, false, false), (0, false, true)] {
        let mut world = with_sums(&[0, 1, 2].map(|i| Sum { error: u64::from(i == odd), replies, ..Sum::default() }));
        let [_, next] = [odd, 2].map(|i| {
            let request = world.request(i, Request::lock("lock0")).unwrap();
            world.checker.asked_lock(i, request, 0, false);
            world.run(ms(3000));
            request
        });
        world.request(2, Request::command("sum", ""));
        world.run(ms(1500));
        assert_eq!(world.services(odd).unwrap().health().stopped, [("sum".to_owned(), StateFault::Diverged)]);
        assert_eq!(world.services(2).unwrap().health().differing, [("sum".to_owned(), vec![id(odd)])]);
        assert_eq!((value(&world, odd), value(&world, 2)), (None, Some(1)));
        if !at_once {
            let promised = world.services(odd).unwrap().lease().unwrap();
            until_held(&mut world, 2, next);
            let standing = world.services(2).unwrap().standing(world.clock(2), next);
            assert!(world.clock(odd) >= promised && matches!(standing, Standing::Held { poisoned: Some(_), .. }));
        }
        restart(&mut world, odd);
        assert!((0..3).all(|i| value(&world, i) == Some(1)));
    }
}

#[test]
fn another_form_of_the_snapshot_is_reported_and_stops_nothing() {
    let mut world = with_sums(&[0, 0, 1].map(|padding| Sum { padding, ..Sum::default() }));
    world.request(2, Request::command("sum", ""));
    world.run(ms(5000));
    assert!((0..3).all(|i| value(&world, i) == Some(1) && !world.services(i).unwrap().health().differing.is_empty()));
}

#[test]
#[ignore = "slow"]
fn a_member_without_the_state_keeps_a_snapshot_instead_of_all_commands() {
    let mut world = with_sums(&[Sum { padding: 300_000, ..Sum::default() }; 2]);
    for _ in 0..300 {
        world.request(0, Request::command("sum", vec![0; 10_000]));
        world.run(ms(100));
        assert!(world.machines[2].disk.files.state.len() < 1_000_000);
    }
    world.run(ms(1000));
    register(&mut world, 2, Sum::default());
    assert_eq!(value(&world, 2), Some(300));
}

#[test]
fn commands_without_a_snapshot_are_replayed_on_the_initial_value_of_their_sender() {
    let mut world = with_sums(&[Sum { value: 100, ..Sum::default() }]);
    // The first snapshot of the only member that runs the state is never stored.
    world.machines[0].disk.hangs_until = world.net.now + ms(600_000);
    world.request(0, Request::command("sum", ""));
    world.run(ms(100));
    assert_eq!(value(&world, 0), Some(101));
    world.crash(0, true);
    world.machines[0].disk.hangs_until = world.net.now;
    // It registers the state before it has fetched the commands.
    world.start(0);
    register(&mut world, 0, Sum::default());
    world.run(ms(8000));
    assert_eq!(value(&world, 0), Some(101));
}

#[test]
fn a_new_command_waits_for_all_members_and_stops_one_that_was_rolled_back() {
    let mut world = with_sums(&[Sum::default(); 3]);
    let send = |world: &mut World| {
        world.request(0, Request::command("sum", "").since_version(1));
        world.run(ms(8000));
        value(world, 0)
    };
    // The second step is a rollback.
    for (i, version) in [(0, 1), (0, 0), (0, 1), (1, 1), (2, 1)] {
        assert_eq!(send(&mut world), Some(0));
        world.config.state_version = version;
        restart(&mut world, i);
    }
    assert_eq!(send(&mut world), Some(1));
    world.crash(2, true);
    assert_eq!(send(&mut world), Some(2), "the version stays in use");
    world.config.state_version = 0;
    world.checker.stopped = Some(2);
    restart(&mut world, 2);
    assert!(world.services(2).unwrap().health().stopped.contains(&("sum".to_owned(), StateFault::Outdated(1))));
    assert!(world.with(2, |services| services.register("other", Sum::default())).is_err());
    assert_eq!((send(&mut world), value(&world, 2)), (Some(3), None));
}

#[test]
fn keys_outlive_the_longest_timeout_of_any_member() {
    let mut world = bootstrapped(10, 3, |_| {});
    world.config.patience = ms(900_000);
    restart(&mut world, 2);
    let request = world.with(0, |services| services.new_job("q", Some(b"key"), Bytes::new())).unwrap();
    world.request(0, request);
    world.run(ms(500));
    let lifetime = world.services(0).unwrap().entries(b"\0jobs").find_map(|(_, entry)| entry.lifetime);
    assert_eq!(lifetime, Some(ms(1_800_000)));
}

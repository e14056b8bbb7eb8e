//! Calls end within the request timeout, and idempotency keys outlive it.

use crate::stepped::World;
use harness_fleet::{AsyncState, Bytes, Context, NotDone, Refusal, Request, RequestError, Snapshot};
use harness_fleet::{StateMachine, Trouble};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::sync::Semaphore;
use totem_core::services::IdempotencyTable;

/// Each command takes a permit.
struct Gated(Arc<Semaphore>);

impl AsyncState for Gated {
    async fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.0.acquire().await.unwrap().forget();
        Ok(command)
    }

    fn snapshot(&self) -> Snapshot {
        Bytes::new().into()
    }

    fn restore(&mut self, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

async fn assert_lags(world: &mut World, in_replay: bool) {
    let health = world.run(world.fleet(0).health()).await;
    assert!(health.live && !health.ready);
    std::assert_matches!(health.view.troubles[..], [Trouble::Lagging { replaying, .. }] if replaying == in_replay);
}

#[tokio::test]
async fn a_state_that_hangs_or_replays_is_not_ready_and_its_calls_time_out() {
    let (mut world, gate) = (World::new(1, true).await, Arc::new(Semaphore::new(0)));
    let state = world.run(world.fleet(0).replicated_async("it", Gated(gate.clone()))).await.unwrap();
    let begun = world.now;
    let results = world.run(async { tokio::join!(state.command(""), state.read_current(|_| ())) }).await;
    assert_eq!((results, (world.now - begun).as_secs()), ((Err(NotDone::Unknown), Err(Refusal::TimedOut)), 30));
    assert_lags(&mut world, false).await;
    world.run(world.fleet(0).leave()).await;

    world.start(0, 0);
    let (fleet, gate) = (world.fleet(0), Arc::new(Semaphore::new(0)));
    let state = Gated(gate.clone());
    let registration = tokio::spawn(async move { fleet.replicated_async("it", state).await });
    world.pause(3000).await;
    assert_lags(&mut world, true).await;
    gate.add_permits(1);
    world.run(registration).await.unwrap().unwrap();
    assert!(world.run(world.fleet(0).health()).await.ready);
}

machine!(Payments { sum: u8 }, |self, amount| -> u8 {
    self.sum += amount;
    self.sum
});

#[tokio::test]
async fn a_retry_gets_the_reply_of_an_evicted_key_while_new_keys_wait() {
    let mut world = World::new(3, true).await;
    let here = world.run(world.fleet(0).state("it", Payments::default())).await.unwrap();
    let there = world.run(world.fleet(2).state("it", Payments::default())).await.unwrap();
    world.run(here.command(&0)).await.unwrap();
    world.cut_off = Some(2);
    assert_eq!(world.run(here.command_once("payment", &100)).await, Ok(100));
    // Raw commands bypass the rate limit.
    for n in 0..18 {
        let command = IdempotencyTable::command(Some(&vec![n; 1_000_000]), &[1, 0]);
        world.run(world.fleet(0).request(Request::command("typed/it", command))).await.done().unwrap();
    }
    for (key, amount, waits) in [("payment", 100, false), ("new", 0, true)] {
        let begun = world.now;
        assert_eq!(world.run(here.command_once(key, &amount)).await, Ok(100));
        assert_eq!((world.now - begun).as_secs() > 0, waits);
    }
    world.cut_off = None;
    let mut retry = Err(RequestError::Unknown);
    for _ in 0..1000 {
        retry = retry.or(world.run(there.command_once("payment", &100)).await);
    }
    assert_eq!(retry, Ok(100));

    world.run(world.fleet(0).leave()).await;
    world.start(0, 0);
    let here = world.run(world.fleet(0).state("it", Payments::default())).await.unwrap();
    world.pause(5000).await;
    assert_eq!(world.run(here.command_once("payment", &100)).await, Ok(100));
}

// Each reply but that to 1 evicts all other keys.
machine!(Exports { sum: u8 }, |self, amount| -> String {
    self.sum += amount;
    "x".repeat(if amount == 1 { 1 } else { IdempotencyTable::BYTES })
});

#[tokio::test]
async fn a_command_applies_once_if_a_whole_table_passes_after_its_lookup() {
    for (is_durable, is_cut_off) in [(true, false), (false, false), (false, true)] {
        let mut world = World::new(3, is_durable).await;
        let here = world.run(world.fleet(0).state("it", Exports::default())).await.unwrap();
        let there = world.run(world.fleet(2).state("it", Exports::default())).await.unwrap();
        world.run(here.command(&1)).await.unwrap();
        world.pause(5000).await;
        world.cut_off = is_cut_off.then_some(2);
        let calls = [(&here, "key", 1), (&here, "large", 0), (if is_cut_off { &there } else { &here }, "key", 1)];
        let [first, large, second] = calls.map(|(state, key, amount)| {
            let state = state.clone();
            tokio::spawn(async move { state.command_once(key, &amount).await.map(|reply| reply.len()) })
        });
        assert_eq!(world.run(first).await.unwrap(), Ok(1));
        world.run(large).await.unwrap().unwrap();
        world.cut_off = None;
        let second = world.run(second).await.unwrap();
        assert!(second == Ok(1) || (is_cut_off && second == Err(RequestError::Unknown)), "{second:?}");
        world.pause(5000).await;
        for state in [here, there] {
            assert_eq!(world.run(state.read_current(|it| it.sum)).await, Ok(2));
        }
    }
}

machine!(Receipts {}, |self, _| -> String { "x".repeat(200_000) });

#[tokio::test]
async fn expired_keys_free_their_disk_space() {
    let (mut world, mut states) = (World::with_capacity(3, true, 32 << 20).await, Vec::new());
    for i in 0..3 {
        states.push(world.run(world.fleet(i).state("it", Receipts::default())).await.unwrap());
    }
    for n in 0..200 {
        if world.run(states[0].command_once(&format!("{n:036}"), &0)).await.is_err() {
            break;
        }
    }
    world.pause(180_000).await;
    assert_eq!(world.run(states[0].command_once(&"9".repeat(36), &0)).await.map(drop), Ok(()));
}

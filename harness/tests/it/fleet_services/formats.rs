//! Pinned samples of format 1. They must never change.

use super::*;
use bytes::Bytes;
use harness::fleet::{Batch, Request};
use totem_core::services::{IdempotencyTable, Sharding};

#[test]
fn typed_values_and_commands() {
    alone(|fleet| async move {
        #[derive(Serialize, Deserialize)]
        enum Order {
            Tea { cups: u32 },
        }

        fleet.map("map").typed().put("key", &Order::Tea { cups: 2 }).await.unwrap();
        assert_eq!(fleet.map("map").get("key").await.unwrap().unwrap().value, b"\x01\xa1cTea\xa1dcups\x02"[..]);
        let log = fleet.state("log", Log::default()).await.unwrap();
        let reply = fleet.request(Request::command("typed/log", "\x01\x01\x01\0\0\0k\x01\x07")).await;
        assert_eq!(reply.done().unwrap(), "\x01\0");
        assert_eq!(log.command_once("k", &8).await, Ok(0));
        assert_eq!(log.read(|log| log.0.clone()).await.unwrap(), [7]);
    });
}

#[test]
fn snapshots() {
    let sample = Bytes::from("\x01\x01\0\0\0\x01\0\0\0k\x05\0\0\0replystate");
    let (mut table, state) = IdempotencyTable::restore(sample.clone()).unwrap();
    assert_eq!(table.apply(IdempotencyTable::command(Some(b"k"), b""), Err), Ok(Ok("reply".into())));
    assert!(state == "state" && table.snapshot(&state) == sample);
    assert!((0..sample.len() - 5).all(|len| IdempotencyTable::restore(sample.slice(..len)).is_err()));
}

#[test]
fn jobs() {
    alone(|fleet| async move {
        let key = |table: char, id: u32| format!("\0jobs\0\x01\0\0\0q{table}{id:032}");
        let mut batch = Batch::new().put(key('h', 1), "").put("\0jobs\0\x01\0\0\0qkkey", "");
        for id in [1, 2] {
            batch = batch.put(key('p', id), vec![1, id as u8]).put(key('l', id), "\x01\x02\0\0\0\0\0\0\0\0");
        }
        fleet.request(Request::write(batch)).await.done().unwrap();
        let queue = fleet.jobs::<u32>("q", Retry::new(3, SECONDS(1)));
        queue.send_once("key", &3).await.unwrap();
        let attempt = queue.next().await.unwrap();
        assert_eq!((attempt.job(), attempt.number(), queue.len().await.unwrap()), (Ok(2), 3, 2));
        attempt.fail("no").await.unwrap();
        let dead = fleet.look(move |services| services.get(key('d', 2).as_bytes()).cloned()).await;
        assert_eq!(dead.flatten().unwrap().value, "\x01\x03\0\0\0\0\x02\0\0\0no");
    });
}

#[test]
fn shards() {
    let sharding = Sharding::new("a", 13);
    let locks = [sharding.guard(), sharding.membership(), sharding.lock(4)].map(|lock| lock.lock_names().join(" "));
    assert_eq!(locks, ["a/shards a/shards/13/guard", "a/shards/13/members", "a/shards/13/4"]);
    // XXH3-128 of no bytes.
    assert_eq!(u128::from(sharding.shard_of(b"")), 0x99aa_06d3_0147_98d8_6001_c324_468d_497f % 13);
    assert_eq!(["alice", "bob", "carol"].map(|key| sharding.shard_of(key.as_bytes())), [11, 11, 0]);
}

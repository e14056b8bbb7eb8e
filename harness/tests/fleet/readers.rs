//! Readers that do not keep up, or are cancelled.

use super::*;
use harness::fleet::News;

async fn alone() -> Fleet {
    let [own, ..] = members(port());
    Fleet::join(Config::new("n1").in_memory().members([own]).suspect_after(LONG)).await.unwrap()
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn readers_that_lag_are_told_so_and_get_the_latest_values() {
    let (fleet, large) = (alone().await, Bytes::from(vec![0; 1_000_000]));
    let map = fleet.map("map");
    map.put("deleted", "").await.unwrap();
    let (mut events, mut changes) = (fleet.subscribe("").await, map.watch("").await);
    for _ in 0..20 {
        fleet.publish("large", large.clone()).await.unwrap();
        map.put("large", large.clone()).await.unwrap();
    }
    map.put("brief", "").await.unwrap();
    for key in ["brief", "deleted"] {
        map.delete(key).await.unwrap();
    }
    map.put("large", "last").await.unwrap();
    // The answer to a write may arrive before the watcher has its change.
    fleet.current().await.unwrap();
    assert_eq!(changes.next().await.unwrap().key, "deleted");
    for _ in 0..17 {
        assert!(matches!(events.next().await, Some(News::Event { .. })) && !changes.next().await.unwrap().lagged);
    }
    let [deleted, last] = [changes.next().await.unwrap(), changes.next().await.unwrap()];
    assert!(
        deleted.lagged && deleted.key == "deleted" && deleted.entry.is_none() && last.entry.unwrap().value == "last"
    );
    fleet.publish("small", "").await.unwrap();
    std::assert_matches!(events.next().await, Some(News::Gap { .. }));
    std::assert_matches!(events.next().await, Some(News::Event { topic, .. }) if topic == "small");
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_cancelled_wait_for_a_message_counts_no_attempt() {
    let fleet = alone().await;
    let queue = fleet.jobs::<Vec<u8>>("jobs", harness::fleet::Retry::new(100, Duration::ZERO));
    fleet.request(harness::fleet::Request::send("jobs", "job")).await.done().unwrap();
    let mut seen = 0;
    for round in 0..20 {
        let mut next = Box::pin(queue.next());
        seen += u32::from(next.as_mut().poll(&mut std::task::Context::from_waker(std::task::Waker::noop())).is_ready());
        // Before the message is taken, or when it has been.
        if round % 2 == 0 {
            fleet.current().await.unwrap();
        }
    }
    for number in [seen + 1, seen + 2] {
        assert_eq!(timeout(TIMEOUT, queue.next()).await.unwrap().unwrap().number(), number);
    }
}

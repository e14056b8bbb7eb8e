//! No loop over calls that are ready at once starves the other tasks of its runtime.

use harness_fleet::{Config, Fleet};
use std::net::UdpSocket;

/// Repeats a call until another task has run.
async fn assert_yields<T>(name: &str, mut call: impl AsyncFnMut() -> T) {
    let other = tokio::spawn(async {});
    for _ in 0..1000 {
        call().await;
    }
    assert!(other.is_finished(), "{name} has never yielded");
}

#[tokio::test]
async fn calls_that_are_ready_at_once_let_other_tasks_run() {
    let address = UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.local_addr()).unwrap();
    let fleet = Fleet::join(Config::new("n1").members([("n1", address)]).in_memory()).await.unwrap();
    let (mut billing, map) = (fleet.exactly_one("billing"), fleet.map("map"));
    assert!(billing.turn().await.is_some());
    assert_yields("turn", async || billing.turn().await.is_some()).await;
    let turn = billing.turn().await.unwrap();
    assert_yields("run", async || turn.run(async {}).await).await;
    assert_yields("views", async || fleet.views().next().await).await;
    assert_yields("add_member", async || fleet.add_member("not a name", "127.0.0.1").await).await;
    assert_yields("change_secret", async || fleet.change_secret("short").await).await;
    assert_yields("join", async || Fleet::join(Config::new("n1")).await).await;

    fleet.clone().leave().await;
    assert_yields("until_lost", async || turn.until_lost().await).await;
    assert_yields("confirm", async || turn.confirm().await).await;
    assert_yields("put", async || map.put("key", "").await).await;
    assert_yields("get", async || map.get("key").await).await;
    assert_yields("lock", async || fleet.lock("lock").await).await;
    assert_yields("health", async || fleet.health().await).await;
    assert_yields("resign", async || fleet.exactly_one("other").resign().await).await;
}

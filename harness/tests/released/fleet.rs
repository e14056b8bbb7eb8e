//! Three members of a fleet share a map, and hand a turn on.

use harness::fleet::{Config, Fleet, Outcome};
use std::time::Duration;
use tokio::time::{sleep, timeout};

async fn three(port: u16) -> Option<[Fleet; 3]> {
    let members = [1, 2, 3].map(|n| (format!("n{n}"), format!("127.0.0.1:{}", port + n)));
    let config = |name| Config::new(name).members(members.clone()).suspect_after(Duration::from_secs(3));
    let join = |name| Fleet::join(config(name));
    Some([join("n1").await.ok()?, join("n2").await.ok()?, join("n3").await.ok()?])
}

async fn work([one, two, _three]: [Fleet; 3]) {
    while !matches!(one.map("prices").put("tea", "3.20").await, Outcome::Done { .. }) {
        sleep(Duration::from_millis(50)).await;
    }
    let prices = two.map("prices");
    while prices.current().await.is_err() {
        sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(prices.get("tea").await.unwrap().value, "3.20");

    let mut billing = one.exactly_one("billing");
    let token = billing.turn().await.unwrap().token();
    billing.resign().await;
    one.leave().await;
    assert!(two.exactly_one("billing").turn().await.unwrap().token() > token);
}

#[tokio::test]
async fn a_map_is_shared_and_a_turn_handed_on() {
    for port in (19_000..19_400).step_by(4) {
        if let Some(fleets) = three(port).await {
            return timeout(Duration::from_secs(120), work(fleets)).await.unwrap();
        }
    }
    panic!("no fleet starts on any port");
}

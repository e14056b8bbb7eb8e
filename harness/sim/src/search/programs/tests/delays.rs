//! Races between the tasks and branches of one process.

use super::*;
use harness_fleet::News;
use testnet::ms;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

fn search<F: Future<Output = ()> + Send + 'static>(
    program: impl Fn(Fleet) -> F + Send + Sync + 'static,
    runs: usize,
) -> Builder {
    Simulation::builder(1).nodes(&["n1"]).program(move |fleet, _| program(fleet)).until(SECOND * 4).search(runs)
}

/// Returns the fault that makes a test fail with this message, and checks that its seed repeats that.
fn fault(test: Builder, message: &str) -> String {
    let found = failure(test.clone());
    assert!(found.what.contains(message) && found.difference.is_none(), "{found}");
    let again = test.failure_of(&Run::read(&found.selection).unwrap(), None).unwrap().unwrap();
    assert_eq!((again.time, &again.injected), (found.time, &found.injected));
    found.injected.last().unwrap().clone()
}

/// A price in a database, and a cache of it that events invalidate.
#[derive(Default)]
struct Prices {
    stored: AtomicU64,
    /// The price of the last event, and the cached one.
    cache: Mutex<(u64, Option<u64>)>,
}

impl Prices {
    async fn edit(&self, fleet: &Fleet) {
        loop {
            sleep(SECOND).await;
            let price = self.stored.fetch_add(1, Ordering::Relaxed) + 1;
            _ = fleet.publish("price", price.to_be_bytes().to_vec()).await;
        }
    }

    async fn invalidate(&self, fleet: &Fleet) {
        let mut events = fleet.subscribe("price").await;
        while events.next().await.is_some() {
            *self.cache.lock().unwrap() = (self.stored.load(Ordering::Relaxed), None);
        }
    }

    /// A `careless` reader also stores a reply that an invalidation has overtaken.
    async fn read(&self, careless: bool) {
        loop {
            sleep(ms(170)).await;
            let (announced, cached) = *self.cache.lock().unwrap();
            assert!(cached.is_none_or(|price| price >= announced), "an old price is served");
            if cached.is_none() {
                let price = self.stored.load(Ordering::Relaxed);
                sleep(ms(2)).await;
                let mut cache = self.cache.lock().unwrap();
                cache.1 = (careless || cache.0 == announced).then_some(price);
            }
        }
    }
}

async fn cache(fleet: Fleet, careless: bool, spawns: bool) {
    let prices = Arc::<Prices>::default();
    let reader = prices.clone();
    let read = async move { reader.read(careless).await };
    let read = async { if spawns { tokio::spawn(read).await.unwrap() } else { read.await } };
    tokio::join!(prices.edit(&fleet), prices.invalidate(&fleet), read);
}

#[test]
fn a_fill_that_an_invalidation_overtakes_is_found_in_a_task_and_in_a_branch() {
    for spawns in [true, false] {
        let fault = fault(search(move |fleet| cache(fleet, true, spawns), 60), "an old price");
        assert!(fault.contains("delays one task") && fault.contains(file!()), "{fault}");
    }
}

#[test]
#[ignore = "slow"]
fn a_cache_that_drops_an_overtaken_fill_passes() {
    for spawns in [true, false] {
        search(move |fleet| cache(fleet, false, spawns), 100).test();
    }
}

#[test]
fn a_refresh_that_begins_beside_a_call_and_is_overtaken_is_found() {
    let program = |fleet: Fleet| async move {
        let (prices, mut events) = (Arc::<Prices>::default(), fleet.subscribe("price").await);
        let refresh = async {
            while events.next().await.is_some() {
                let prices = prices.clone();
                tokio::spawn(async move {
                    let price = prices.stored.load(Ordering::Relaxed);
                    sleep(ms(2)).await;
                    let before = prices.cache.lock().unwrap().1.replace(price);
                    assert!(before <= Some(price), "the price goes back");
                });
            }
        };
        tokio::join!(prices.edit(&fleet), refresh);
    };
    let fault = fault(search(program, 60), "goes back");
    assert!(fault.contains("delays one task"), "{fault}");
}

#[test]
fn a_write_that_a_later_branch_overtakes_is_found_with_its_line() {
    const LINE: u32 = line!() + 4;
    let program = |fleet: Fleet| async move {
        let map = fleet.map("data").typed::<u32>();
        map.put("key", &0).await.ok()?;
        let first = map.put("key", &1);
        let second = async {
            sleep(SECOND).await;
            map.put("key", &2).await
        };
        let (first, second) = tokio::join!(first, second);
        first.and(second).ok()?;
        assert_eq!(map.current().await.ok()?.get("key").await.ok()??.value, 2, "the older value has won");
        Some(())
    };
    let fault = fault(search(move |fleet| async move { _ = program(fleet).await }, 100), "older value");
    assert!(fault.contains(&format!("delays one call for 5s in `put` at {}:{LINE}", file!())), "{fault}");
}

#[test]
fn a_timeout_around_one_call_expires_after_its_effect() {
    let program = |fleet: Fleet| async move {
        let map = fleet.map("data").typed::<u32>();
        if map.delete("key").await.is_ok() && timeout(SECOND * 2, map.put("key", &1)).await.is_err() {
            assert!(!matches!(map.get("key").await, Ok(Some(_))), "it has timed out, and has had an effect");
        }
    };
    let fault = fault(search(program, 40), "has timed out");
    assert!(fault.contains("delays one call for 5s just before `put`"), "{fault}");
}

#[test]
fn a_timeout_around_the_reply_of_another_task_expires() {
    let program = |_| async {
        let reply = tokio::spawn(async { sleep(ms(2)).await });
        assert!(timeout(SECOND * 30, reply).await.is_ok(), "the reply is late");
    };
    let fault = fault(search(program, 40), "is late");
    assert!(fault.contains("delays one task for 61s"), "{fault}");
}

#[test]
fn a_program_that_is_late_at_a_channel_is_found() {
    let program = |_| async {
        let (counter, (requests, mut incoming)) = (Arc::new(AtomicU64::new(0)), mpsc::unbounded_channel());
        let other = counter.clone();
        tokio::spawn(async move {
            let reply: oneshot::Sender<()> = incoming.recv().await.unwrap();
            reply.send(()).unwrap();
            sleep(SECOND).await;
            other.fetch_add(1, Ordering::Relaxed);
        });
        let (before, (reply, replied)) = (counter.load(Ordering::Relaxed), oneshot::channel());
        requests.send(reply).unwrap();
        replied.await.unwrap();
        assert_eq!(counter.load(Ordering::Relaxed), before, "an update would be lost");
    };
    let fault = fault(search(program, 20), "would be lost");
    assert!(fault.contains("delays its program for 5s when another task wakes it"), "{fault}");
}

#[test]
fn a_task_that_starts_late_is_found() {
    let program = |fleet: Fleet| async move {
        let is_ready = Arc::new(AtomicU64::new(0));
        let flag = is_ready.clone();
        tokio::spawn(async move { flag.store(1, Ordering::Relaxed) });
        _ = fleet.map("data").put("key", "").await;
        assert_eq!(is_ready.load(Ordering::Relaxed), 1, "it is not set up");
    };
    let fault = fault(search(program, 20), "not set up");
    assert!(fault.contains("delays a new task"), "{fault}");
}

#[test]
fn a_late_call_that_is_cancelled_loses_no_event() {
    let program = |fleet: Fleet| async move {
        let mut events = fleet.subscribe("topic").await;
        let publish = async {
            sleep(SECOND * 2).await;
            for number in 0..3 {
                _ = fleet.publish("topic", vec![number]).await;
            }
        };
        let receive = async {
            for expected in 0.. {
                let news = loop {
                    if let Ok(news) = timeout(SECOND * 3, events.next()).await {
                        break news;
                    }
                };
                let Some(News::Event { payload, .. }) = news else { return };
                assert_eq!(payload[0], expected);
            }
        };
        tokio::join!(publish, receive);
    };
    let coverage = search(program, 40).run_with_coverage().unwrap().to_string();
    let faults = coverage.split_once("`next` at").unwrap().1.lines().find(|line| line.starts_with("  faults"));
    assert!(faults.is_some_and(|it| it.contains("slow call") && !it.contains("slow call 0")), "{coverage}");
}

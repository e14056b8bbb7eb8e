//! Typed values, idempotency keys, job queues and shards over real sockets. Their faults are tested in the simulator.

use super::*;
use harness::fleet::{RequestError, Retry, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Sum(i32);

impl StateMachine for Sum {
    type Command = i32;
    type Reply = i32;

    fn apply(&mut self, step: i32, _: &fleet::Context) -> i32 {
        self.0 += step;
        self.0
    }

    fn since_version(step: &i32) -> u32 {
        u32::from(*step < 0)
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn members_share_typed_data_jobs_and_shards() {
    let fleets = three().await;
    let all = async {
        typed_data(&fleets).await;
        jobs(&fleets).await;
        shards(fleets).await;
    };
    timeout(TIMEOUT, all).await.unwrap();
}

async fn typed_data(fleets: &[Fleet; 3]) {
    let mut changes = fleets[1].map("prices").typed::<u64>().watch("").await;
    fleets[0].map("prices").typed::<u32>().put("tea", &320).await.unwrap();
    assert_eq!(changes.next().await.unwrap().value, Ok(Some(320)));
    for fleet in fleets {
        let sum = fleet.state("sum", Sum(0)).await.unwrap();
        assert_eq!(sum.command_once("order-1", &5).await, Ok(5));
        std::assert_matches!(sum.command(&-1).await, Err(RequestError::Refused(Refusal::Version { .. })));
        assert_eq!(sum.read_current(|sum| sum.0).await, Ok(5));
    }
}

async fn jobs(fleets: &[Fleet; 3]) {
    let retry = Retry::new(2, Duration::from_millis(50));
    let (new, old) = (fleets[0].jobs::<String>("mails", retry), fleets[1].jobs::<u32>("mails", retry));
    new.send(&"alice".into()).await.unwrap();
    for _ in 0..2 {
        let attempt = old.next().await.unwrap();
        let error = attempt.job().unwrap_err();
        attempt.fail(error).await.unwrap();
    }
    let letter = new.dead_letters(10).await.unwrap().remove(0);
    assert!(letter.reason().starts_with("cannot decode u32"), "{}", letter.reason());
    letter.requeue().await.unwrap();
    std::assert_matches!(letter.discard().await, Err(RequestError::Refused(Refusal::Missing { .. })));
    let attempt = new.next().await.unwrap();
    assert_eq!((attempt.job(), attempt.number(), attempt.id()), (Ok("alice".into()), 1, letter.id()));
    attempt.done().await.unwrap();
    assert!(new.is_empty().await.unwrap());
}

async fn shards(fleets: [Fleet; 3]) {
    let (tell, mut holders) = tokio::sync::watch::channel([None; 12]);
    let [first, ..] = [0, 1, 2].map(|member| {
        let (shards, tell) = (fleets[member].shards("orders", 12), tell.clone());
        let work = move |shard: fleet::Shard| {
            tell.send_modify(|holders| holders[usize::from(shard.index())] = Some(member));
            std::future::pending()
        };
        tokio::spawn(async move { shards.run(work).await })
    });
    let shares = |all: &[_; 12]| [0, 1, 2].map(|member| all.iter().filter(|holder| **holder == Some(member)).count());
    holders.wait_for(|all| shares(all) == [4, 4, 4]).await.unwrap();
    fleets[0].clone().leave().await;
    first.await.unwrap();
    holders.wait_for(|all| shares(all) == [0, 6, 6]).await.unwrap();
}

//! Typed values, idempotency keys, shards and job queues in the simulator.
//!
//! Each has a program, a checker that knows only what the program saw, and deliberate bugs that the checker must find.

mod formats;
mod idempotency;
mod jobs;
mod reads;
mod shards;
mod transactions;
mod typed;

use harness::fleet::{Context, Fleet, Refusal, RequestError, Retry, StateMachine};
use harness::sim::scenario::{DiskFault, Event};
use harness::sim::{Builder, Faults, Simulation};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const SECONDS: fn(u64) -> Duration = Duration::from_secs;
/// Programs begin no new work after this.
const LAST_WORK: Duration = Duration::from_secs(30);

/// What the programs of a run have seen. It outlives their processes.
#[derive(Default)]
struct History<H>(Mutex<(H, Duration)>);

impl<H> History<H> {
    fn with<T>(&self, access: impl FnOnce(&mut H) -> T) -> T {
        access(&mut self.0.lock().unwrap_or_else(|error| error.into_inner()).0)
    }

    /// True time, as of the last event.
    fn now(&self) -> Duration {
        self.0.lock().unwrap().1
    }
}

async fn pause(millis: u64) {
    tokio::time::sleep(Duration::from_millis(millis)).await;
}

fn fleet_of<H: Default + Send + 'static, F: Future<Output = ()> + Send + 'static>(
    program: impl Fn(Fleet, Arc<History<H>>) -> F + Send + Sync + 'static,
    check: fn(&mut H),
) -> Builder {
    Simulation::builder(seeds().start)
        .nodes(&NODES)
        .shared(History::<H>::default)
        .program(move |fleet, place| program(fleet, place.shared()))
        .always(|world| _ = world.shared::<History<H>>().0.lock().map(|mut history| history.1 = world.now()))
        .finally(move |world| world.shared::<History<H>>().with(check))
}

/// Runs a program to its end on a fleet of one.
fn alone<F: Future<Output = ()> + Send + 'static>(program: fn(Fleet) -> F) {
    let run = move |fleet, ended: Arc<History<bool>>| async move {
        program(fleet).await;
        ended.with(|ended| *ended = true);
    };
    fleet_of(run, |ended| assert!(*ended, "it hangs")).nodes(&["n1"]).until(SECONDS(20)).test();
}

/// A partition while slow disks hold answers back, a member that loses its disk, and a power failure.
/// A machine takes ten seconds to boot.
fn with_fixed_faults(mut test: Builder) -> Builder {
    for node in NODES {
        test = test
            .at(SECONDS(4), Event::Disk(node.into(), DiskFault::Slow(Duration::from_millis(700))))
            .at(SECONDS(6), Event::Disk(node.into(), DiskFault::Well))
            .at(SECONDS(29), Event::Crash(node.into()))
            .at(SECONDS(30), Event::Boot(node.into()));
    }
    test.at(SECONDS(5), Event::Partition(vec![vec!["n1".into()], vec!["n2".into(), "n3".into()]]))
        .at(SECONDS(11), Event::Heal)
        .at(SECONDS(14), Event::Crash("n2".into()))
        .at(SECONDS(15), Event::Erase("n2".into()))
        .at(SECONDS(16), Event::Boot("n2".into()))
        .until(SECONDS(55))
}

fn seeds() -> std::ops::Range<u64> {
    testkit::seeds(1..4)
}

fn with_random_faults(test: Builder) -> Builder {
    test.faults(&Faults::dense()).seeds(seeds().count() as u64).until(SECONDS(110))
}

#[track_caller]
fn assert_found(test: Builder, expected: &str) {
    let failure = test.run().expect_err("the bug was not found").to_string();
    assert!(failure.contains(expected), "{failure}");
}

/// Appends numbers, and replies with their index.
#[derive(Default, Serialize, Deserialize)]
struct Log(Vec<u32>);

impl StateMachine for Log {
    type Command = u32;
    type Reply = usize;

    fn apply(&mut self, number: u32, _: &Context) -> usize {
        self.0.push(number);
        self.0.len() - 1
    }
}

//! Runs the operations of a fleet at the default [`Limits`], and prints lost leases, stalls and memory. Linux only.
//!
//! `cargo bench -p benches --no-default-features --features fleet --bench limits [CASE]`

mod cluster;
mod probe;

use cluster::Cluster;
use harness_fleet::{Batch, Limits, Request, Retry};
use std::process::Command;
use std::time::Duration;
use tokio::task::JoinSet;

const CASES: [&str; 9] = ["entries", "expiry", "batch", "bytes", "messages", "timers", "locks", "waiters", "jobs"];
/// Bytes of a name, and of a small value.
const NAME: usize = 28;
const VALUE: usize = 100;
/// Entries or locks in one request.
const BATCH: usize = 1000;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let Some(case) = std::env::args().skip(1).find(|argument| argument != "--bench") else {
        println!("| Operation | Seconds | Leases lost | Stall, ms | Stall, CPU ms | Memory, MB | Memory / data |");
        // A process for each, because peak memory is measured by process.
        for case in CASES {
            assert!(Command::new(std::env::current_exe().unwrap()).arg(case).status().unwrap().success());
        }
        return;
    };
    let (cluster, limits) = (&mut Cluster::start().await, Limits::default());
    let (count, size) = (limits.entries as usize, limits.value as usize - NAME);
    match case.as_str() {
        "entries" => entries(cluster, count).await,
        "expiry" => expiry(cluster, count).await,
        "batch" => batch(cluster).await,
        "bytes" => large(cluster, "entries", |n| Request::write(Batch::new().put(name(n), vec![1; size]))).await,
        "messages" => large(cluster, "messages", |_| Request::send("queue", vec![1; size])).await,
        "timers" => timers(cluster, count).await,
        // The probes hold locks too.
        "locks" => locks(cluster, count - BATCH).await,
        "waiters" => waiters(cluster, limits.waiting as usize).await,
        // A job has two entries, and jobs may fill nine tenths of the map.
        "jobs" => jobs(cluster, count * 9 / 20).await,
        _ => panic!("the cases are {CASES:?}"),
    }
}

/// A key of the map `m`. Consecutive ones are far apart.
fn name(number: usize) -> String {
    format!("m\0{:026x}", (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

async fn fill(cluster: &mut Cluster, count: usize, batch: usize, finish: fn(Batch) -> Batch) {
    cluster.data = count * (NAME + VALUE);
    let put = |batch: Batch, number| finish(batch.put(name(number), vec![1; VALUE]));
    let write = |first| Request::write((first..first + batch).fold(Batch::new(), put));
    cluster.send(64, (0..count).step_by(batch).map(write)).await;
}

async fn entries(cluster: &mut Cluster, count: usize) {
    fill(cluster, count, BATCH, Batch::with_session).await;
    cluster.report(&format!("**{count} ephemeral entries**: write")).await;
    cluster.snapshots().await;
    assert_eq!(cluster.client().map("m").entries("").await.unwrap().len(), count);
    cluster.report("list all").await;
    cluster.client().map("m").watch("").await.next().await.unwrap();
    cluster.report("watch all").await;
    cluster.end_session().await;
}

async fn expiry(cluster: &mut Cluster, count: usize) {
    fill(cluster, count, BATCH, |batch| batch.for_time(Duration::from_secs(60))).await;
    cluster.report(&format!("**{count} entries for 60 s**: write")).await;
    cluster.snapshots().await;
    cluster.until(|services| services.usage().entries == 0).await;
    cluster.report("all expire").await;
}

async fn batch(cluster: &mut Cluster) {
    // An entry counts as 32 bytes more than its key and value.
    let count = (16 << 20) / (NAME + VALUE + 32);
    fill(cluster, count, count, |batch| batch).await;
    cluster.report(&format!("**{count} entries in one request**")).await;
}

async fn large(cluster: &mut Cluster, what: &str, request: impl Fn(usize) -> Request) {
    let limits = Limits::default();
    let count = (limits.bytes / limits.value) as usize;
    cluster.data = limits.bytes as usize;
    cluster.send(64, (0..count).map(request)).await;
    cluster.report(&format!("**{count} {what} of 1 MiB**: write")).await;
    cluster.snapshots().await;
}

async fn timers(cluster: &mut Cluster, count: usize) {
    cluster.data = count * (2 * NAME + VALUE);
    let timer = |number| Request::timer(name(number), Duration::from_secs(30), name(number), vec![1; VALUE]);
    cluster.send(BATCH, (0..count).map(timer)).await;
    cluster.until(|services| services.usage().messages == services.limits().entries).await;
    cluster.report(&format!("**{count} timers**, each to its own queue")).await;
    cluster.snapshots().await;
}

async fn locks(cluster: &mut Cluster, count: usize) {
    cluster.data = count * NAME;
    cluster.send(BATCH, (0..count).map(|number| Request::lock(name(number)))).await;
    cluster.report(&format!("**{count} locks**: acquire")).await;
    cluster.snapshots().await;
    cluster.end_session().await;
}

async fn waiters(cluster: &mut Cluster, count: usize) {
    cluster.data = count * (2 * NAME + VALUE);
    let lock = cluster.client().lock(name(0)).await.unwrap();
    for request in [Request::lock(name(0)).shared(), Request::send(name(0), vec![1; VALUE]), Request::receive(name(0))]
    {
        cluster.send(BATCH, std::iter::repeat_n(request, count)).await;
    }
    lock.hand_over().await;
    cluster.report(&format!("**{count} waiters** of a lock and of a queue")).await;
}

async fn jobs(cluster: &mut Cluster, count: usize) {
    cluster.data = count * VALUE;
    let fleet = cluster.client();
    let queue = || fleet.jobs::<String>("jobs", Retry::new(1, Duration::ZERO));
    let senders = (0..BATCH).map(|_| queue()).map(|queue| async move {
        for _ in 0..count / BATCH {
            queue.send(&"x".repeat(VALUE)).await.unwrap();
        }
    });
    senders.collect::<JoinSet<_>>().join_all().await;
    assert_eq!(queue().len().await.unwrap(), count);
    let workers = (0..BATCH).map(|_| queue()).map(|queue| async move {
        for _ in 0..count / BATCH {
            queue.next().await.unwrap().fail("no").await.unwrap();
        }
    });
    workers.collect::<JoinSet<_>>().join_all().await;
    cluster.report(&format!("**{count} jobs**: send, count, fail")).await;
    assert_eq!(queue().dead_letters(count).await.unwrap().len(), count);
    cluster.report("list all dead letters").await;
}

//! The share of time with writes, and with a lease holder, while one member is badly connected or starved.
//!
//! Writes and the lease are at the leader, which is never the faulty member.

use crate::Result;
use crate::cluster::Cluster;
use crate::grpc::Client;
use crate::member::{LEASE_HELD, LEASE_LOST};
use crate::report::Metric;
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::Signal;
use std::convert::Infallible;
use std::ops::Range;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

const WRITE_INTERVAL: Duration = Duration::from_millis(50);
/// A longer gap between acknowledgements counts as time without writes.
const LONGEST_GAP: Duration = Duration::from_millis(250);
/// The first lease is granted some time after the first write.
const WARM_UP: Duration = Duration::from_secs(3);
const FLAP: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(crate) enum Degradation {
    /// It loses 20 % of its packets in each direction.
    Lossy,
    /// Its link is down and up for two seconds each.
    Flapping,
    /// It runs for 100 ms of each second.
    Starved,
    /// It does not reach the other follower.
    BrokenPath,
}

fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let status = Command::new(program).args(arguments).status().map_err(|error| format!("{program}: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("{program} {}: {status}", arguments.join(" ")).into()) }
}

/// Moves this thread, and what it starts, to a network namespace of its own, whose packet filter it may change.
pub(crate) fn isolate() -> Result<()> {
    unshare(CloneFlags::CLONE_NEWNET).map_err(|error| format!("these rows need root: {error}"))?;
    run("ip", &["link", "set", "lo", "up"])
}

/// Drops a share of the packets, in both directions, of each connection on which all of these groups have sent.
fn drop_packets(groups: &[u32], percent: u32) -> Result<()> {
    let mark = |(bit, group)| format!("meta skgid {group} ct mark set ct mark | {}; ", 1 << bit);
    let (marks, all): (String, u32) = (groups.iter().enumerate().map(mark).collect(), (1 << groups.len()) - 1);
    let drop = match percent {
        0 => String::new(),
        _ => format!("ct mark {all} numgen random mod 100 <= {} drop; ", percent - 1),
    };
    let chains = format!(
        "chain sent {{ type filter hook output priority 0; {marks}}}; \
         chain received {{ type filter hook input priority 0; {drop}}};"
    );
    run("nft", &[&format!("flush ruleset; table ip bench {{ {chains} }}")])
}

pub(crate) async fn measure(cluster: &Cluster, fault: Degradation, duration: Duration) -> Result<Vec<(Metric, f64)>> {
    sleep(WARM_UP).await;
    let (start, began) = (Instant::now(), SystemTime::now().duration_since(UNIX_EPOCH)?);
    let outage = tokio::select! {
        outage = time_without_writes(&cluster.clients[0], start..start + duration) => outage,
        Err(error) = inject(fault, cluster) => Err(error),
    };
    run("nft", &["flush ruleset"])?;
    let available = |outage: Duration| 100.0 * (1.0 - outage.div_duration_f64(duration));
    let mut values = vec![(Metric::TimeWithWrites, available(outage?))];
    if let Some((outage, losses)) = time_without_lease(&cluster.processes[0].log(), began..began + duration) {
        values.extend([(Metric::TimeWithLease, available(outage)), (Metric::LostLeases, losses.into())]);
    }
    Ok(values)
}

async fn inject(fault: Degradation, cluster: &Cluster) -> Result<Infallible> {
    let (process, groups) = (&cluster.processes[1], &cluster.groups);
    match fault {
        Degradation::Lossy => drop_packets(&groups[1..2], 20)?,
        Degradation::BrokenPath => drop_packets(&groups[1..], 100)?,
        Degradation::Flapping => {
            for percent in [100, 0].into_iter().cycle() {
                drop_packets(&groups[1..2], percent)?;
                sleep(FLAP).await;
            }
        }
        Degradation::Starved => loop {
            process.signal(Signal::SIGSTOP)?;
            sleep(Duration::from_millis(900)).await;
            process.signal(Signal::SIGCONT)?;
            sleep(Duration::from_millis(100)).await;
        },
    }
    std::future::pending().await
}

async fn time_without_writes(client: &Client, window: Range<Instant>) -> Result<Duration> {
    let mut ticks = interval(WRITE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut writes, mut acknowledged) = (JoinSet::new(), vec![window.start]);
    let mut number = 0;
    while Instant::now() < window.end {
        tokio::select! {
            _ = ticks.tick() => {
                let client = client.clone();
                writes.spawn(async move { client.put(number).await });
                number += 1;
            }
            Some(result) = writes.join_next() => acknowledged.extend(result?.is_ok().then(Instant::now)),
        }
    }
    acknowledged.push(window.end);
    Ok(acknowledged.array_windows().map(|&[before, after]| after - before).filter(|gap| *gap > LONGEST_GAP).sum())
}

/// Reads a member's log, and also counts the lost leases; `None` if it never had one, like etcd's members.
fn time_without_lease(log: &str, window: Range<Duration>) -> Option<(Duration, u32)> {
    let times = |prefix: &'static str| {
        let micros = log.lines().filter_map(move |line| line.strip_prefix(prefix)?.trim().parse().ok());
        micros.map(|micros| Duration::from_micros(micros).clamp(window.start, window.end))
    };
    let turns = times(LEASE_HELD).zip(times(LEASE_LOST).chain([window.end]));
    let held = turns.map(|(from, until)| until.saturating_sub(from)).reduce(|sum, turn| sum + turn)?;
    let losses = times(LEASE_LOST).filter(|time| window.start < *time && *time < window.end).count();
    Some(((window.end - window.start).saturating_sub(held), u32::try_from(losses).unwrap_or(u32::MAX)))
}

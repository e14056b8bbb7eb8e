//! The longest gap between acknowledged writes while one member is faulty.
//!
//! Writes are sent in an open loop, without waiting for earlier ones. A write that was forwarded to a failed leader can
//! hang long after the cluster has recovered, so a closed loop would measure the request timeout instead.

use crate::Result;
use crate::cluster::{Cluster, Role};
use crate::grpc::Client;
use crate::process::Process;
use crate::report::{Metric, milliseconds};
use nix::sys::signal::Signal;
use std::convert::Infallible;
use std::ops::Range;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

/// The time between writes, and therefore the resolution of a gap.
const WRITE_INTERVAL: Duration = Duration::from_millis(5);
const WARM_UP: Duration = Duration::from_millis(300);
/// A slow member is stopped for this long at a time, which is too short for either system's failure detector.
const SLOW_STOPPED: Duration = Duration::from_millis(90);
const SLOW_RUNNING: Duration = Duration::from_millis(10);

#[derive(Clone, Copy)]
pub(crate) enum Fault {
    None,
    Killed,
    Paused,
    Slow,
}

/// Injects the fault into a member with `role`, and writes through the other two for at least `duration`.
pub(crate) async fn measure(
    cluster: &Cluster,
    role: Role,
    fault: Fault,
    duration: Duration,
) -> Result<Vec<(Metric, f64)>> {
    let mut healthy = cluster.clients.clone();
    healthy.remove(role as usize);
    let start = Instant::now() + WARM_UP;
    tokio::select! {
        gap = longest_gap(&healthy, start..start + duration) => Ok(vec![(Metric::Gap, milliseconds(gap?))]),
        Err(error) = inject(fault, &cluster.processes[role as usize], start) => Err(error),
    }
}

/// Maintains the fault from `start` on.
async fn inject(fault: Fault, process: &Process, start: Instant) -> Result<Infallible> {
    sleep_until(start).await;
    match fault {
        Fault::None => {}
        Fault::Killed => process.signal(Signal::SIGKILL)?,
        Fault::Paused => process.signal(Signal::SIGSTOP)?,
        Fault::Slow => loop {
            process.signal(Signal::SIGSTOP)?;
            sleep(SLOW_STOPPED).await;
            process.signal(Signal::SIGCONT)?;
            sleep(SLOW_RUNNING).await;
        },
    }
    std::future::pending().await
}

/// Runs until a write is acknowledged after `window`, so the last gap is never cut short.
async fn longest_gap(clients: &[Client], window: Range<Instant>) -> Result<Duration> {
    let mut ticks = interval(WRITE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut writes, mut number) = (JoinSet::new(), 0);
    let (mut last, mut longest) = (window.start, Duration::ZERO);
    while last < window.end {
        tokio::select! {
            _ = ticks.tick() => {
                // Alternating between the members also keeps a fleet from moving its leader to one of them.
                let client = clients[number % clients.len()].clone();
                writes.spawn(async move { client.put(number).await });
                number += 1;
            }
            Some(result) = writes.join_next() => {
                let now = Instant::now();
                // Failed writes are expected here, and do not end a gap.
                if result?.is_ok() && now > last {
                    longest = longest.max(now - last);
                    last = now;
                }
            }
        }
    }
    Ok(longest)
}

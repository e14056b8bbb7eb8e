//! Watches one member from a thread of its own: its lease, and the latency of its event loop.

use harness_fleet::Fleet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_millis(5);

/// What the probes of all members have seen.
#[derive(Default)]
pub(crate) struct Observed {
    pub(crate) lost_leases: u32,
    /// The longest wait for an event loop.
    pub(crate) stall: Duration,
    /// The most CPU time that an event loop used between two probes. Other load on the machine hardly changes it.
    pub(crate) stall_cpu: Duration,
}

/// Returns once the member holds a lock. The probe ends when the result is dropped.
pub(crate) async fn start(fleet: Fleet, observed: Arc<Mutex<Observed>>) -> oneshot::Sender<()> {
    let (stop, stopped) = oneshot::channel();
    let name = fleet.name().to_owned();
    let mut lock = fleet.lock(&name).await.unwrap();
    let watch = async move {
        let lease = async {
            loop {
                lock.until_lost().await;
                observed.lock().unwrap().lost_leases += 1;
                drop(lock);
                let Ok(next) = fleet.lock(&name).await else { return };
                lock = next;
            }
        };
        tokio::select! {
            biased;
            _ = stopped => {}
            _ = async { tokio::join!(lease, stalls(&fleet, &observed)) } => {}
        }
    };
    std::thread::spawn(|| tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(watch));
    stop
}

async fn stalls(fleet: &Fleet, observed: &Mutex<Observed>) {
    let mut before = None;
    loop {
        sleep(INTERVAL).await;
        let asked = Instant::now();
        let Some(cpu) = fleet.look(|_| thread_cpu()).await else { return };
        let mut observed = observed.lock().unwrap();
        observed.stall = observed.stall.max(asked.elapsed());
        observed.stall_cpu = observed.stall_cpu.max(cpu - before.replace(cpu).unwrap_or(cpu));
    }
}

fn thread_cpu() -> Duration {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    Duration::from_nanos(text.split(' ').next().unwrap().parse().unwrap())
}

/// The peak resident memory of this process, in bytes.
pub(crate) fn peak_memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim_end_matches("kB").trim().parse::<usize>().unwrap() * 1024
}

//! Three members in this process, with state directories and default settings.

use super::probe::{self, Observed};
use harness_fleet::{Config, Fleet, Request, Services};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::sleep;

const MEMBERS: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Cluster {
    /// Each with its probe. The first one is restarted; the last one sends the requests.
    members: Vec<(Fleet, oneshot::Sender<()>)>,
    directory: tempfile::TempDir,
    observed: Arc<Mutex<Observed>>,
    since: Instant,
    /// Bytes of the names and values that the case stores.
    pub(crate) data: usize,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        let (directory, observed) = (tempfile::tempdir().unwrap(), Arc::default());
        let mut cluster = Self { members: Vec::new(), directory, observed, since: Instant::now(), data: 0 };
        for fleet in [cluster.join(1).await, cluster.join(2).await, cluster.join(3).await] {
            cluster.members.push(cluster.probed(fleet).await);
        }
        cluster.since = Instant::now();
        cluster
    }

    async fn join(&self, number: usize) -> Fleet {
        let members = (1..=MEMBERS).map(|n| (format!("n{n}"), format!("127.0.0.1{n}:7720")));
        let name = format!("n{number}");
        let config = Config::new(&name).members(members).state_dir(self.directory.path().join(name));
        Fleet::join(config.patience(Duration::from_secs(300))).await.unwrap()
    }

    async fn probed(&self, fleet: Fleet) -> (Fleet, oneshot::Sender<()>) {
        while !fleet.health().await.ready {
            sleep(POLL_INTERVAL).await;
        }
        (fleet.clone(), probe::start(fleet, self.observed.clone()).await)
    }

    pub(crate) fn client(&self) -> Fleet {
        self.members.last().unwrap().0.clone()
    }

    /// Sends requests, this many at a time.
    pub(crate) async fn send(&self, concurrency: usize, requests: impl Iterator<Item = Request>) {
        let mut tasks = JoinSet::new();
        for request in requests {
            if tasks.len() >= concurrency {
                tasks.join_next().await.unwrap().unwrap();
            }
            let fleet = self.client();
            tasks.spawn(async move { drop(fleet.request(request).await.done().unwrap()) });
        }
        tasks.join_all().await;
    }

    pub(crate) async fn until(&self, condition: fn(&Services) -> bool) {
        while !self.client().look(condition).await.unwrap() {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn stop(&mut self, index: usize) {
        let (fleet, probe) = self.members.remove(index);
        drop(probe);
        fleet.leave().await;
    }

    /// Measures a backup, and the replacement of a member by an empty one.
    pub(crate) async fn snapshots(&mut self) {
        self.client().backup(self.directory.path().join("backup")).await.unwrap();
        self.report("backup").await;
        self.stop(0).await;
        std::fs::remove_dir_all(self.directory.path().join("n1")).unwrap();
        self.members.insert(0, self.probed(self.join(1).await).await);
        self.report("view changes and transfer").await;
    }

    pub(crate) async fn end_session(&mut self) {
        self.stop(MEMBERS - 1).await;
        self.until(|services| services.usage().entries == 0).await;
        self.report("their session ends").await;
    }

    /// Prints what has happened since the last report.
    pub(crate) async fn report(&mut self, operation: &str) {
        let seconds = self.since.elapsed().as_secs_f64();
        for (fleet, _) in &self.members {
            _ = fleet.current().await;
        }
        sleep(POLL_INTERVAL).await;
        let Observed { lost_leases, stall, stall_cpu } = std::mem::take(&mut *self.observed.lock().unwrap());
        let (stall, cpu, memory) = (stall.as_millis(), stall_cpu.as_millis(), probe::peak_memory() / MEMBERS);
        let (megabytes, ratio) = (memory / 1_000_000, memory as f64 / self.data as f64);
        println!("| {operation} | {seconds:.1} | {lost_leases} | {stall} | {cpu} | {megabytes} | {ratio:.1} |");
        self.since = Instant::now();
    }
}

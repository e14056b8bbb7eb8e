//! Clients of maps, locks and queues that record each call and return for the linearizability checker in
//! `harness/trials`.
//!
//! ```text
//! histories simulate FILE FIRST_SEED SEEDS [stale]    under random faults; `stale` reads without `current`,
//!                                                     which a checker must find
//! histories member FILE NAME PORT DIRECTORY           one of three real processes, which all append to the file
//! ```
//!
//! A line is `OBJECT CALL > QUESTION` or `OBJECT CALL < ANSWER`. Their order in the file is their order in time. A call
//! without an answer may still take effect; one that is answered `-` has none.

use harness::fleet::{Config, Fleet, NotDone, Refusal, Request, RequestError, Retry};
use harness::sim::{Faults, Simulation};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::fs::File;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ROUND: Duration = Duration::from_millis(300);
/// Bytes of the file after which clients go on to new objects: checkers need short histories.
const GENERATION: u64 = 20_000;

/// The file, and how long it was when this run began.
struct History(File, u64);

impl History {
    fn open(path: &str) -> History {
        let mut history = History(File::options().create(true).append(true).open(path).expect("a file to write"), 0);
        history.1 = history.len();
        history
    }

    fn len(&self) -> u64 {
        self.0.metadata().expect("an open file").len() - self.1
    }
}

/// One client at one object.
struct Client<'a> {
    fleet: &'a Fleet,
    history: &'a History,
    object: String,
}

impl Client<'_> {
    /// A value that is unique to this client and call.
    fn word(&self) -> String {
        format!("{}.{}", self.fleet.name(), self.history.len())
    }

    async fn call(&self, question: &str, answer: impl Future<Output = Option<String>>) {
        let call = self.word();
        let note = |text: String| {
            (&self.history.0).write_all(format!("{} {call} {text}\n", self.object).as_bytes()).expect("disk space")
        };
        note(format!("> {question}"));
        // Without a timeout, a client would make no further calls during a partition.
        timeout(ROUND * 10, answer).await.into_iter().flatten().for_each(|answer| note(format!("< {answer}")));
    }

    async fn change<T>(&self, question: &str, change: impl Future<Output = Result<T, NotDone>>) {
        let answer = async {
            match change.await {
                Ok(_) => Some("ok".to_owned()),
                Err(NotDone::Refused(Refusal::Changed { .. })) => Some("changed".to_owned()),
                Err(NotDone::Refused(_)) => Some("-".to_owned()),
                Err(_) => None,
            }
        };
        self.call(question, answer).await;
    }

    async fn map(&self, choice: u8, stale: bool) {
        let (map, new) = (self.fleet.map(&self.object), self.word());
        let Ok(old) = map.get("key").await else { return };
        match (choice, old) {
            (0, _) => self.change(&format!("put {new}"), map.put("key", new)).await,
            (1, _) => self.change("put none", map.delete("key")).await,
            (2..=4, None) => self.change(&format!("swap none {new}"), map.insert("key", new)).await,
            (2..=4, Some(old)) => {
                self.change(&format!("swap {} {new}", text(&old.value)), map.replace("key", old.version, new)).await
            }
            _ => {
                let read = async {
                    if !stale {
                        map.current().await.ok()?;
                    }
                    Some(map.get("key").await.ok()?.map_or("none".to_owned(), |entry| text(&entry.value)))
                };
                self.call("get", read).await;
            }
        }
    }

    async fn lock(&self) {
        let mut held = None;
        let take = async { Some(held.insert(self.fleet.lock(&self.object).await.ok()?).token().as_i64().to_string()) };
        self.call("lock", take).await;
        let Some(lock) = held else { return };
        let holds = format!("holds {}", lock.token().as_i64());
        sleep(ROUND / 4).await;
        // Check the lock with the other members, and by the local clock.
        let check = self.fleet.request(Request::read_barrier().under(&self.object, lock.token()));
        self.change(&holds, async { check.await.done() }).await;
        self.call(&holds, async { lock.is_mine().then(|| "ok".to_owned()) }).await;
    }

    async fn job_change(&self, question: &str, change: impl Future<Output = Result<(), RequestError>>) {
        let answer = async {
            match change.await {
                Ok(()) => Some("ok".to_owned()),
                Err(RequestError::Refused(_)) => Some("-".to_owned()),
                Err(_) => None,
            }
        };
        self.call(question, answer).await;
    }

    async fn queue(&self, choice: u8) {
        let (queue, new) = (self.fleet.jobs::<String>(&self.object, Retry::new(u32::MAX, Duration::ZERO)), self.word());
        match choice {
            0..=2 => {
                // A job is ordered behind those that its sender has seen.
                let send = async {
                    self.fleet.current().await?;
                    queue.send(&new).await
                };
                self.job_change(&format!("send {new}"), send).await;
            }
            3 | 4 => {
                self.call("len", async {
                    self.fleet.current().await.ok()?;
                    Some(queue.len().await.ok()?.to_string())
                })
                .await
            }
            _ => {
                let mut taken = None;
                let take = async {
                    let job = taken.insert(timeout(ROUND / 2, queue.next()).await.ok()??);
                    Some(format!("{} {}", job.job().expect("a word"), job.number() - 1))
                };
                self.call("take", take).await;
                if let Some(job) = taken.filter(|_| choice != 5) {
                    self.job_change(&format!("done {}", job.job().expect("a word")), job.done()).await;
                }
            }
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

async fn work(fleet: Fleet, history: Arc<History>, stale: bool) {
    let mut rng = ChaCha8Rng::seed_from_u64(fleet.name().bytes().map(u64::from).sum::<u64>() + history.len());
    loop {
        // All clients start on one event, so that their calls overlap. A partitioned client continues slowly.
        if timeout(ROUND, fleet.subscribe("go").await.next()).await.is_err()
            && !matches!(timeout(ROUND, fleet.publish("go", "")).await, Ok(Ok(_)))
        {
            sleep(ROUND * 3).await;
        }
        let client = |kind| Client {
            fleet: &fleet,
            history: &history,
            object: format!("{kind}/{}.{}", history.1, history.len() / GENERATION),
        };
        let [map, lock, queue] = ["map", "lock", "queue"].map(client);
        tokio::join!(map.map(rng.random_range(0..8), stale), lock.lock(), queue.queue(rng.random_range(0..8)));
    }
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["simulate", file, first, seeds, ref how @ ..] => {
            let (file, stale) = (file.to_owned(), how == ["stale"]);
            Simulation::builder(first.parse()?)
                .nodes(&["n1", "n2", "n3"])
                .shared(move || History::open(&file))
                .program(move |fleet, place| work(fleet, place.shared(), stale))
                .faults(&Faults { partition: 10, ..Faults::dense() })
                .seeds(seeds.parse()?)
                .run()?;
        }
        ["member", file, name, port, directory] => {
            let port: u16 = port.parse()?;
            let members = [1, 2, 3].map(|n| (format!("n{n}"), format!("127.0.0.1:{}", port + n)));
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let fleet = runtime.block_on(Fleet::join(Config::new(name).members(members).state_dir(directory)))?;
            runtime.block_on(work(fleet, Arc::new(History(History::open(file).0, 0)), false));
        }
        _ => {
            return Err(
                "usage: histories simulate FILE FIRST_SEED SEEDS [stale] | member FILE NAME PORT DIRECTORY".into()
            );
        }
    }
    Ok(())
}

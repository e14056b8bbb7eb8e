//! Five small services, each with one bug that a single crash or pause shows, and a corrected twin.

use crate::Service;
use harness::fleet::{Fleet, Retry, Token};
use harness::sim::{Builder, Simulation};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::sleep;

pub(crate) const SERVICES: [Service; 5] = [
    ("check-then-act", |bug| service(move |fleet, outside| check_then_act(fleet, outside, bug))),
    ("index-before-record", |bug| service(move |fleet, outside| index_first(fleet, outside, bug, u32::MAX))),
    ("index-at-first-start", |bug| service(move |fleet, outside| index_first(fleet, outside, bug, 1))),
    ("job-confirmed-early", |bug| service(move |fleet, outside| mail(fleet, outside, bug, false))),
    ("job-repeated", |bug| service(move |fleet, outside| mail(fleet, outside, false, bug))),
];

/// What the world outside the fleet has seen.
#[derive(Default)]
struct Seen {
    broken: bool,
    tokens: Vec<Token>,
    next: u32,
    sent: BTreeSet<u32>,
    mailed: BTreeSet<u32>,
}
type Outside = Arc<Mutex<Seen>>;

const PERIOD: Duration = Duration::from_secs(2);
const CALL: Duration = Duration::from_millis(5);

/// Checks the lease, and writes a moment later outside `turn.run`.
async fn check_then_act(fleet: Fleet, outside: Outside, bug: bool) {
    let mut leader = fleet.exactly_one("leader");
    while let Some(turn) = leader.turn().await {
        let work = async {
            sleep(CALL).await;
            outside.lock().unwrap().tokens.push(turn.token());
        };
        if bug {
            work.await;
        } else {
            turn.run(work).await;
        }
        sleep(PERIOD).await;
    }
}

/// Writes an index entry before the record that it points to, `rounds` times.
async fn index_first(fleet: Fleet, outside: Outside, bug: bool, rounds: u32) {
    let (mut leader, map) = (fleet.exactly_one("leader"), fleet.map("data").typed::<u32>());
    while let Some(turn) = leader.turn().await {
        let work = async {
            let now = map.current().await.ok()?;
            let index = now.get("index").await.ok()?.map_or(0, |entry| entry.value);
            let record = now.get("record").await.ok()?.map_or(0, |entry| entry.value);
            outside.lock().unwrap().broken |= index > record;
            if index < rounds {
                for key in if bug { ["index", "record"] } else { ["record", "index"] } {
                    map.put(key, &(index + 1)).await.ok()?;
                }
            }
            Some(())
        };
        turn.run(work).await;
        sleep(PERIOD).await;
    }
}

/// Sends 60 mails through a job queue. `early` confirms a job before its work; `blind` does not expect a repetition.
async fn mail(fleet: Fleet, outside: Outside, early: bool, blind: bool) {
    let jobs = fleet.jobs::<u32>("mails", Retry::new(100, Duration::from_millis(100)));
    let send = async {
        loop {
            let id = {
                let mut seen = outside.lock().unwrap();
                seen.next += 1;
                seen.next
            };
            if id > 60 {
                break;
            }
            if jobs.send(&id).await.is_ok() {
                outside.lock().unwrap().sent.insert(id);
            }
            sleep(PERIOD * 3).await;
        }
    };
    let work = async {
        while let Some(attempt) = jobs.next().await {
            let id = attempt.job().unwrap();
            let deliver = async {
                sleep(CALL).await;
                let mut seen = outside.lock().unwrap();
                let again = !seen.mailed.insert(id);
                seen.broken |= again && blind;
            };
            if early {
                _ = attempt.done().await;
                deliver.await;
            } else {
                deliver.await;
                _ = attempt.done().await;
            }
        }
    };
    tokio::join!(send, work);
}

fn service<F: Future<Output = ()> + Send + 'static>(
    program: impl Fn(Fleet, Outside) -> F + Send + Sync + 'static,
) -> Builder {
    Simulation::builder(1)
        .nodes(&["n1", "n2", "n3"])
        .shared(Mutex::<Seen>::default)
        .program(move |fleet, place| program(fleet, place.shared()))
        .finally(|world| {
            let outside = world.shared::<Mutex<Seen>>();
            let seen = outside.lock().unwrap();
            // The last mail of each member may still be under way.
            let is_lost = seen.sent.iter().rev().skip(3).any(|id| !seen.mailed.contains(id));
            !seen.broken && seen.tokens.is_sorted() && !is_lost
        })
}

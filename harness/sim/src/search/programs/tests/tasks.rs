//! Programs that use tokio's tasks, timeouts and `select!`.

use super::*;
use std::future::pending;
use std::panic::{catch_unwind, resume_unwind};
use testnet::ms;
use tokio::time::{interval, timeout};
use tracing::Instrument;

/// A request to a database, which adds a row. The request and the reply each take `latency`.
async fn insert(rows: &Seen, row: &str, latency: Duration) {
    sleep(latency).await;
    rows.lock().unwrap().push(row.to_owned());
    sleep(latency).await;
}

fn count(rows: &Seen, row: &str) -> usize {
    rows.lock().unwrap().iter().filter(|it| *it == row).count()
}

fn on_one_node(test: Builder) -> Builder {
    test.nodes(&["n1"]).until(SECOND * 5)
}

#[test]
fn a_failed_assertion_in_a_spawned_task_fails_the_test() {
    const LINE: u32 = line!() + 4;
    let detached = test(|_, seen| async {
        let audit = async move {
            sleep(SECOND).await;
            assert_eq!(count(&seen, "payment"), 1, "the books do not balance");
        };
        tokio::spawn(async { drop(tokio::spawn(audit)) });
    });
    for test in [detached.clone(), detached.search(2).in_parallel()] {
        let found = failure(test);
        assert!(found.what.contains("do not balance") && found.difference.is_none(), "{found}");
        assert!(found.what.contains(&format!("(at {}:{LINE}:", file!())), "{found}");
    }
}

/// The message of a `JoinError` has the ID of its task, which differs in each run.
#[test]
fn the_first_panic_is_reported_and_not_the_unwrap_of_its_handle() {
    let found = failure(test(|_, _| async { tokio::spawn(async { panic!("no ledger") }).await.unwrap() }));
    assert!(found.what.contains("panicked: no ledger") && found.difference.is_none(), "{found}");
}

#[test]
fn a_program_can_catch_its_own_panic_and_end_a_task_on_purpose() {
    let program = test(|_, seen| async move {
        assert!(catch_unwind(|| panic!("expected")).is_err());
        assert!(tokio::spawn(async { resume_unwind(Box::new("expected")) }).await.unwrap_err().is_panic());
        insert(&seen, "end", ms(1)).await;
    });
    on_one_node(program).finally(has_seen("end")).test();
}

/// `.ci/run seeded-tokio` runs this with `--cfg tokio_unstable`.
#[test]
fn a_plain_select_passes_or_the_failure_says_how_to_seed_it() {
    let program = test(|fleet, _| async move {
        let (map, mut beat, mut flush) = (fleet.map("data"), interval(ms(200)), interval(ms(400)));
        loop {
            tokio::select! {
                _ = beat.tick() => drop(map.put("beat", "").await),
                _ = flush.tick() => drop(map.put("flush", "").await),
            }
        }
    });
    let test = program.until(SECOND * 5).search(4);
    if testnet::tasks::IS_SEEDED {
        test.test();
    } else {
        let text = failure(test).to_string();
        assert!(text.ends_with("\n  RUSTFLAGS=\"--cfg tokio_unstable\""), "{text}");
    }
}

/// Charges once in each process, and repeats the request after a timeout.
async fn charge(rows: Arc<Seen>, latency: Duration, limit: Duration) {
    static PROCESSES: AtomicU64 = AtomicU64::new(0);
    let order = PROCESSES.fetch_add(1, Ordering::Relaxed).to_string();
    sleep(SECOND).await;
    while timeout(limit, insert(&rows, &order, latency)).await.is_err() {}
    assert_eq!(count(&rows, &order), 1, "charged twice");
}

#[test]
fn a_request_outside_the_fleet_hits_its_timeout() {
    let tests = [
        test(|_, rows| charge(rows, ms(2), SECOND * 10)),
        test(|_, rows| async { drop(tokio::spawn(charge(rows, ms(2), SECOND * 60))) }),
        test(|_, rows| async { drop(tokio::spawn(charge(rows, ms(80), SECOND * 30))) }),
    ];
    for test in tests {
        let found = failure(on_one_node(test).search(50));
        assert!(found.what.contains("charged twice") && found.difference.is_none(), "{found}");
        assert!(found.injected.last().unwrap().contains("delays one task"), "{found}");
    }
}

/// The leader's worker writes until it is aborted.
async fn supervise(fleet: Fleet, tokens: Arc<Mutex<Vec<harness_fleet::Token>>>) {
    let mut leader = fleet.exactly_one("leader");
    while let Some(turn) = leader.turn().await {
        let (tokens, token) = (tokens.clone(), turn.token());
        let worker = tokio::spawn(async move {
            loop {
                sleep(SECOND).await;
                sleep(ms(2)).await;
                tokens.lock().unwrap().push(token);
            }
        });
        turn.until_lost().await;
        worker.abort();
    }
}

#[test]
#[ignore = "slow"]
fn a_worker_that_writes_before_it_is_aborted_is_found() {
    let test = Simulation::builder(1)
        .nodes(&["n1", "n2", "n3"])
        .shared(Mutex::<Vec<harness_fleet::Token>>::default)
        .program(|fleet, place| supervise(fleet, place.shared()))
        .finally(|world| world.shared::<Mutex<Vec<harness_fleet::Token>>>().lock().unwrap().is_sorted());
    let found = failure(test.until(SECOND * 5).search(50));
    assert!(found.injected.last().unwrap().contains("is paused") && found.difference.is_none(), "{found}");
}

/// Debits and credits, with an intent in the map. A `careless` recovery deletes the intent before it credits.
async fn transfer(fleet: Fleet, rows: Arc<Seen>, careless: bool) -> Option<()> {
    let map = fleet.map("intents");
    sleep(SECOND).await;
    if map.current().await.ok()?.get("open").await.unwrap().is_some() {
        if careless {
            map.delete("open").await.ok()?;
        }
    } else {
        map.put("open", "").await.ok()?;
    }
    for row in ["audit", "debit", "fee", "credit"] {
        insert(&rows, row, ms(2)).await;
    }
    map.delete("open").await.ok().map(drop)
}

#[test]
#[ignore = "slow"]
fn recovery_code_in_a_spawned_task_gets_a_second_fault_early() {
    async fn service(fleet: Fleet, rows: Arc<Seen>, careless: bool) {
        let is_open = fleet.map("intents").current().await.ok().unwrap().get("open").await.unwrap().is_some();
        assert!(is_open || rows.lock().unwrap().last().is_none_or(|row| row != "debit"), "a debit without a credit");
        tokio::spawn(transfer(fleet, rows, careless));
        pending().await
    }
    let found = failure(on_one_node(test(|fleet, rows| service(fleet, rows, true))).search(60));
    assert!(found.what.contains("without a credit") && found.injected.len() == 2, "{found}");
    on_one_node(test(|fleet, rows| service(fleet, rows, false))).search(60).test();
}

#[test]
fn the_timeline_of_a_failure_has_the_events_of_the_program() {
    let program = test(|_, _| async {
        let work = async {
            sleep(SECOND).await;
            tracing::warn!(cents = 250, "payment declined");
            tracing::trace!("too fine");
        };
        tokio::spawn(work.instrument(tracing::info_span!("order", id = 7)));
    });
    let test = on_one_node(program).finally(|_| false);
    for test in [test.clone(), test.search(2)] {
        let text = failure(test).to_string();
        let line = text.lines().find(|line| line.ends_with(" WARN order{id=7}: payment declined cents=250"));
        assert!(line.is_some_and(|line| line.trim_start().starts_with("1.") && line.contains(" n1 ")), "{text}");
        assert!(!text.contains("too fine"), "{text}");
    }
}

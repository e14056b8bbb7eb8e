mod config;
mod delays;
mod tasks;

use super::*;
use crate::scenario::Event;
use crate::{Failure, Place};
use harness_fleet::{Fleet, NotDone};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

/// What the programs have seen.
type Seen = Mutex<Vec<String>>;

fn test<F: Future<Output = ()> + Send + 'static>(program: fn(Fleet, Arc<Seen>) -> F) -> Builder {
    let test = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).shared(Seen::default);
    test.program(move |fleet, place| program(fleet, place.shared()))
}

fn has_seen(what: &'static str) -> impl Fn(&crate::World<'_>) -> bool {
    move |world| world.shared::<Seen>().lock().unwrap().iter().any(|seen| seen == what)
}

fn failure(test: Builder) -> Failure {
    let Err(TestError::Failure(failure)) = test.run() else { panic!("it has not failed") };
    *failure
}

const WRITE_LINE: u32 = line!() + 7;

/// Writes two keys at the first start, in this order. Whoever finds the index expects the record.
async fn set_up(fleet: Fleet, keys: [&str; 2]) {
    let (mut leader, map) = (fleet.exactly_one("leader"), fleet.map("data"));
    while let Some(turn) = leader.turn().await {
        let work = async {
            let write = |key| map.put(key, "");
            if map.current().await.ok()?.get("index").await.ok()?.is_some() {
                assert!(map.get("record").await.ok()?.is_some(), "an index without a record");
            } else {
                write(keys[0]).await.ok()?;
                write(keys[1]).await.ok()?;
            }
            Some(())
        };
        turn.run(work).await;
        sleep(SECOND * 5).await;
    }
}

#[test]
#[ignore = "slow"]
fn a_bug_of_the_first_start_is_found_with_its_line_and_replays() {
    let careless = test(|fleet, _| set_up(fleet, ["index", "record"])).search(100);
    let found = failure(careless.clone());
    let text = found.to_string();
    assert!(
        text.contains(&format!("`put` at {}:{WRITE_LINE}", file!())) && text.contains("without a record"),
        "{text}"
    );
    assert!(text.contains(&format!("METRONOME_SEED={} cargo test ", found.selection)), "{text}");
    assert_eq!(failure(careless.clone().in_parallel()).to_string(), text);

    let run = Run::read(&found.selection).unwrap();
    let again = careless.failure_of(&run, None).unwrap().unwrap();
    assert_eq!((again.time, again.what, again.injected), (found.time, found.what, found.injected));
}

#[test]
#[ignore = "slow"]
fn a_pass_says_what_was_tried_and_what_was_not() {
    let coverage = test(|fleet, _| set_up(fleet, ["record", "index"])).search(30).run_with_coverage().unwrap();
    let text = coverage.to_string();
    assert!(coverage.runs() == 30 && text.contains("Not tried: "), "{text}");
    let entry = text.split_once(&format!("`put` at {}:{WRITE_LINE}: ", file!())).unwrap().1;
    let lines = Vec::from_iter(entry.lines().skip(1).take(3));
    assert!(lines[0].starts_with("  results: done ") && lines[1].starts_with("  never seen: refused"), "{text}");
    assert!(lines[2].starts_with("  faults: crash "), "{text}");
}

#[test]
fn a_run_whose_fault_is_not_reached_is_no_pass() {
    let test = test(|_, _| std::future::pending()).search(1);
    for selection in ["1:0.999999.0.5000", "1:7.10.0.5000"] {
        let failure = test.failure_of(&Run::read(selection).unwrap(), None).unwrap().unwrap();
        assert!(failure.what.contains("never reaches"), "{failure}");
    }
    for text in ["1", "1:0.5", "1:0.5.99.1", "x:", "1:0.5.9.1", "1:0.5.0.1.0.0"] {
        assert_eq!(Run::read(text), None, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn writes_end_as_unknown_with_and_without_effect() {
    let program = |fleet: Fleet, seen: Arc<Seen>| async move {
        let map = fleet.map("data");
        sleep(SECOND * 2).await;
        if fleet.name() == "n1" && map.put("key", "").await == Err(NotDone::Unknown) {
            while map.current().await.is_err() {
                sleep(SECOND).await;
            }
            let effect = if map.get("key").await.unwrap().is_some() { "with effect" } else { "without effect" };
            seen.lock().unwrap().push(effect.to_owned());
        }
        std::future::pending().await
    };
    let with_both =
        test(program).sometimes("with", has_seen("with effect")).sometimes("without", has_seen("without effect"));
    with_both.search(30).test();
}

#[test]
fn a_condition_that_no_run_reaches_fails_the_test() {
    let started = |_, seen: Arc<Seen>| async move { seen.lock().unwrap().push("started".to_owned()) };
    let test = test(started).until(SECOND * 2).sometimes("a start", has_seen("started"));
    test.clone().test();
    let text = test.sometimes("an end", has_seen("ended")).run().unwrap_err().to_string();
    assert!(text.starts_with(&format!("no run has reached 'an end' ({}:", file!())), "{text}");
}

#[test]
fn a_program_that_is_not_deterministic_gets_no_seed() {
    static RUNS: AtomicU64 = AtomicU64::new(1000);
    let writes = test(|fleet, _| async move {
        _ = fleet.map("data").put("run", RUNS.fetch_add(1, Ordering::Relaxed).to_string()).await;
        std::future::pending().await
    });
    for test in [writes.clone().search(5), writes.until(SECOND * 2).finally(|_| false)] {
        let text = failure(test).to_string();
        assert!(text.contains("not deterministic") && text.contains("`put` at") && !text.contains(SEED), "{text}");
    }
}

#[test]
fn tasks_that_wait_for_the_fleet_together_are_deterministic() {
    let shards = test(|fleet, _| async move {
        for task in 0..8 {
            let map = fleet.map("data");
            tokio::spawn(async move { map.put(task.to_string(), "").await });
        }
        fleet.shards("shards", 6).run(|_| std::future::pending()).await;
    });
    shards.until(SECOND * 3).search(1).test();
}

#[test]
#[ignore = "slow"]
fn injected_faults_do_not_undo_the_events_of_the_test() {
    let polls = test(|fleet, _| async move {
        while fleet.map("data").get("key").await.unwrap().is_none() {
            sleep(SECOND).await;
        }
    });
    polls.at(SECOND * 3, Event::Crash("n3".to_owned())).finally(|world| !world.is_up("n3")).search(20).test();
}

#[test]
#[ignore = "slow"]
fn a_deploy_and_its_rollback_reach_every_node_in_turn() {
    let program = |fleet: Fleet, place: &Place<'_>| {
        place.shared::<Seen>().lock().unwrap().push(format!("{} {}", place.node, place.version));
        async move {
            let mut views = fleet.views();
            while views.next().await.is_some() {}
        }
    };
    let test = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).shared(Seen::default).program(program);
    let test = test.deploy(SECOND * 20, 3).deploy(SECOND * 5, 4).deploy(Duration::ZERO, 3).until(SECOND * 35);
    let starts = |world: &crate::World<'_>| world.shared::<Seen>().lock().unwrap().clone();
    test.clone()
        .finally(move |world| assert_eq!(starts(world)[3..], ["n1 4", "n2 4", "n3 4", "n1 3", "n2 3", "n3 3"]))
        .test();

    let ends_on_old_version = move |world: &crate::World<'_>| {
        let last = |node: &str| starts(world).into_iter().rfind(|start| start.starts_with(node)).unwrap();
        ["n1", "n2", "n3"].into_iter().all(|node| world.is_up(node) && last(node).ends_with('3'))
    };
    let paused = test.clone().at(SECOND * 19, Event::Pause("n1".to_owned(), SECOND * 4));
    paused.finally(ends_on_old_version).test();
    test.finally(ends_on_old_version).search(15).test();
}

#[test]
fn a_search_needs_programs_without_a_cluster() {
    let cluster = test(|_, _| async {}).configure("property stonith-enabled=false\n");
    for test in [cluster.clone().search(1), cluster.deploy(SECOND, 1), Simulation::builder(1).nodes(&["n1"]).search(1)]
    {
        std::assert_matches!(test.run(), Err(TestError::Build(BuildError::NeedsPrograms)));
    }
}

//! Tests with the programs' own `Config`.

use super::*;
use harness_fleet::Config;

fn production(name: &str) -> Config {
    let members = [("n1", "db1.example.org"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3:7000")];
    Config::new(name).members(members).secret([7; 32]).state_dir("/var/lib/billing")
}

/// Expects to find what it has written before.
async fn remember(fleet: Fleet, seen: Arc<Seen>) {
    let map = fleet.map("data").typed::<u32>();
    loop {
        let has_written = !seen.lock().unwrap().is_empty();
        if map.current().await.is_ok() && matches!(map.get("key").await, Ok(None)) {
            assert!(!has_written, "acknowledged data is gone");
            if map.put("key", &1).await.is_ok() {
                seen.lock().unwrap().push("written".to_owned());
            }
        }
        sleep(SECOND * 2).await;
    }
}

#[test]
#[ignore = "slow"]
fn a_blackout_finds_a_program_that_relies_on_data_in_memory() {
    let test = test(remember).until(SECOND * 5).search(40);
    for test in [test.clone().config(|place| production(place.node).in_memory()), test.clone().without_state_dir()] {
        let found = failure(test);
        assert!(found.what.contains("is gone") && found.injected[0].contains("with all others"), "{found}");
    }
    test.config(|place| production(place.node)).test();
}

#[test]
fn a_node_has_a_disk_exactly_if_its_config_has_a_state_dir() {
    let nodes = || ["n1", "n2", "n3"].into_iter().map(str::to_owned);
    let test = nodes().fold(test(remember), |test, node| test.at(SECOND * 5, Event::Crash(node)));
    let test = nodes().fold(test, |test, node| test.at(SECOND * 6, Event::Boot(node))).until(SECOND * 25);
    test.clone().config(|place| production(place.node)).finally(has_seen("written")).test();
    assert!(failure(test.config(|place| production(place.node).in_memory())).what.contains("is gone"));
}

/// Notes how it has become the leader.
async fn lead(fleet: Fleet, seen: Arc<Seen>) {
    let mut leader = fleet.exactly_one("leader");
    while let Some(turn) = leader.turn().await {
        if turn.remaining() > SECOND * 10 {
            seen.lock().unwrap().push("long lease".to_owned());
        }
        if turn.interrupted().is_some() {
            seen.lock().unwrap().push("takeover".to_owned());
        }
        sleep(SECOND).await;
    }
}

#[test]
fn the_fleet_has_the_settings_of_the_config() {
    let config = |place: &Place<'_>| Config::new(place.node).in_memory().lease_duration(SECOND * 15);
    test(lead).config(config).until(SECOND * 30).finally(has_seen("long lease")).test();
}

#[test]
#[ignore = "slow"]
fn faults_outlast_a_long_lease() {
    let test = test(lead).config(|place| production(place.node).lease_duration(SECOND * 15));
    let test = test.finally(|world| !has_seen("takeover")(world)).search(20);
    assert!(failure(test).injected[0].contains(" for 50s"));
}

#[test]
fn a_config_that_does_not_fit_the_test_is_refused() {
    let error = |test: Builder| match test.run() {
        Err(TestError::Build(error)) => error.to_string(),
        other => panic!("{other:?}"),
    };
    type Configure = fn(&Place<'_>) -> Config;
    let cases: [(Configure, &str); 6] = [
        (|place| Config::new(place.node), "no place for its data"),
        (|place| production(place.node).secret("short"), "can be guessed"),
        (|place| production(place.node).namespace(place.node), "they form no fleet"),
        (|_| production("n1"), "n2 cannot join: its Config is for 'n1'"),
        (|place| production(place.node).members([("n1", "10.0.0.1"), ("n9", "10.0.0.9")]), "'n9' is not one of"),
        (|place| production(place.node).members([("n9", "10.0.0.9")]).read_only(), "not simulated"),
    ];
    for (config, expected) in cases {
        let text = error(test(remember).config(config));
        assert!(text.contains(expected), "{text}");
    }
    assert!(error(test(remember).config(|place| production(place.node)).without_state_dir()).contains("remove"));
}

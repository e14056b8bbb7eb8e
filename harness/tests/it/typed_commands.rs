//! Scenarios run the real tools.

use std::process::Command;

#[test]
#[ignore = "slow"]
fn commands_run_in_virtual_time_and_the_same_in_every_run() {
    let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/typed_commands.scenario");
    let run = || {
        let output = Command::new(env!("CARGO_BIN_EXE_metronome")).args(["simulate", "-v", scenario]).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let timeline = run();
    assert!(timeline.ends_with("All 6 expectations held.\n"), "{timeline}");
    let statuses = timeline.lines().filter_map(|line| Some(line.split_once("command has ended with status ")?.1));
    assert_eq!(statuses.collect::<Vec<_>>(), ["0", "0", "0", "0", "0", "102", "126"]);
    assert_eq!(timeline, run());
}

/// The timeline of a scenario beside this file, whose expectations must hold.
fn timeline_of(name: &str) -> String {
    let scenario = format!("{}/tests/it/{name}.scenario", env!("CARGO_MANIFEST_DIR"));
    let output = Command::new(env!("CARGO_BIN_EXE_metronome")).args(["simulate", "-v", &scenario]).output().unwrap();
    let timeline = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{timeline}");
    timeline
}

#[test]
fn a_remote_host_that_has_left_is_connected_again() {
    assert!(timeline_of("remote_restart").ends_with("All 3 expectations held.\n"));
}

#[test]
#[ignore = "slow"]
fn what_a_frozen_primary_notes_reaches_the_majority() {
    let timeline = timeline_of("frozen_primary");
    assert!(timeline.contains("Error performing operation: Operation requires quorum"), "{timeline}");
    assert!(timeline.contains("corosync-quorumtool -e"), "{timeline}");
    let values = timeline.lines().filter_map(|line| Some(line.split_once("scope=nodes")?.1.split_once("value=")?.1));
    assert_eq!(values.collect::<Vec<_>>(), ["STREAMING|ASYNC", "DISCONNECT", "2"]);
}

//! Scenarios run the real tools.

use std::process::Command;

#[test]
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

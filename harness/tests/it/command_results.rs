//! Exit statuses and messages of commands on a running cluster.

use std::process::Command;

#[test]
#[ignore = "slow"]
fn a_command_succeeds_only_if_it_has_done_its_work() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/command_results.scenario");
    let output = Command::new(env!("CARGO_BIN_EXE_metronome")).args(["simulate", path]).output().unwrap();
    let timeline = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{timeline}");
    assert!(!timeline.contains("Deleted status"), "transient attributes are deleted silently: {timeline}");
    let mut rest = timeline.as_str();
    for line in include_str!("command_results.scenario").lines().filter(|line| line.starts_with("at ")) {
        let Some((_, expected)) = line.split_once("# ") else { continue };
        let (status, text) = expected.split_once(' ').unwrap_or((expected, ""));
        let (printed, after) = rest.split_once("command has ended with status ").expect(line);
        assert_eq!(after.lines().next(), Some(status), "{line}\n{printed}");
        assert!(printed.contains(text), "{line}\n{printed}");
        rest = after;
    }
}

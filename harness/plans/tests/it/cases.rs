//! The files in `tests/cases`, with both planners.

use crate::configurations::entries;
use crate::run::{Planner, Run};
use std::path::{Path, PathBuf};

fn run(case: &str, planner: Planner, expected: &str) -> Result<(), String> {
    let (configuration, events) = case.split_once("\n---\n").expect("a line ---");
    let configuration = Vec::from_iter(configuration.lines().filter(|line| !line.starts_with('#'))).join("\n");
    let mut run = Run::new(&configuration, planner);
    run.ignores_probes = planner == Planner::Pacemaker && !expected.starts_with("probe:");
    events.lines().filter(|line| !line.is_empty()).try_for_each(|line| run.line(line))
}

#[test]
#[ignore = "slow"]
fn written_cases_pass_and_fail_with_pacemakers_plans() {
    let chosen = std::env::var_os("METRONOME_CASE");
    let chosen = chosen.map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases"), PathBuf::from);
    let mut paths = if chosen.is_dir() { entries(&chosen) } else { vec![chosen] };
    paths.retain(|path| path.extension().is_some_and(|it| it == "case"));
    assert!(!paths.is_empty());
    let mut wrong = Vec::new();
    for path in paths {
        let case = std::fs::read_to_string(&path).unwrap();
        let planners = [(Planner::Metronome, "# Fails: "), (Planner::Pacemaker, "# Pacemaker: ")];
        // A comparison runs both planners by itself.
        for (planner, prefix) in planners.into_iter().take(if case.contains("\ncompare ") { 1 } else { 2 }) {
            let expected = case.lines().find_map(|line| line.strip_prefix(prefix)).unwrap_or("passes");
            let result = run(&case, planner, expected).err().unwrap_or("passes".to_owned());
            if !result.starts_with(expected) {
                wrong.push(format!("{}: {prefix}{result}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

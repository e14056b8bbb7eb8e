//! Reads `sequences.txt` and `differences.txt`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

pub(crate) struct Sequence {
    pub(crate) seed: u64,
    pub(crate) configuration: String,
    pub(crate) state: String,
    /// Step 0 is the start of the cluster.
    pub(crate) steps: Vec<Step>,
}

#[derive(Default)]
pub(crate) struct Step {
    pub(crate) line: String,
    /// The calls that pcs made to Pacemaker's tools, as shell lines.
    pub(crate) tools: Vec<String>,
    pub(crate) observed: BTreeSet<String>,
}

/// The number of a step, and the key of lines that differ in it.
pub(crate) type Differences = BTreeSet<(usize, String)>;

pub(crate) fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/recorded").join(name)
}

pub(crate) fn read(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

pub(crate) fn sequences() -> Vec<Sequence> {
    read("sequences.txt").split("\n\n").map(sequence).collect()
}

fn sequence(text: &str) -> Sequence {
    let steps: Vec<Step> = text.split("\n$ ").map(step).collect();
    let ["sequence", seed, configuration, state] = steps[0].line.split(' ').collect::<Vec<_>>()[..] else {
        panic!("not the head of a sequence: {}", steps[0].line)
    };
    Sequence { seed: seed.parse().unwrap(), configuration: configuration.into(), state: state.into(), steps }
}

fn step(text: &str) -> Step {
    let mut lines = text.lines().map(str::trim_start);
    let mut step = Step { line: lines.next().unwrap().to_owned(), ..Step::default() };
    for line in lines {
        if let Some(tool) = line.strip_prefix("tool ") {
            step.tools.push(tool.to_owned());
        } else {
            step.observed.insert(line.to_owned());
        }
    }
    step
}

/// The listed differences, by seed.
pub(crate) fn differences() -> BTreeMap<u64, Differences> {
    let mut listed: BTreeMap<u64, Differences> = BTreeMap::new();
    for entry in read("differences.txt").split("\n\n").filter(|entry| !entry.starts_with('#')) {
        let kinds = ["fault: ", "race: ", "lab: ", "deliberate: ", "open: "];
        assert!(kinds.iter().any(|kind| entry.starts_with(kind)), "an entry begins with one of {kinds:?}: {entry}");
        let (_, places) = entry.split_once("\n  ").unwrap_or_else(|| panic!("an entry names no step: {entry}"));
        for place in places.split_whitespace() {
            let [seed, step, keys] = place.split(['.', ':']).collect::<Vec<_>>()[..] else {
                panic!("not SEED.STEP:KEY,...: {place}")
            };
            let keys = keys.split(',').map(|key| (step.parse().unwrap(), key.to_owned()));
            listed.entry(seed.parse().unwrap()).or_default().extend(keys);
        }
    }
    listed
}

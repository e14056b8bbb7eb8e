//! The scenarios of fixed bugs hold, and those of known defects fail for their stated reason (`docs/testing.md`).

use harness::sim::scenario::Script;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::thread::available_parallelism;

struct Case {
    name: String,
    text: String,
}

fn directory(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(name)
}

impl Case {
    fn read(path: &Path) -> Case {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        Case { name: path.file_name().unwrap().to_string_lossy().into_owned(), text }
    }

    fn all(name: &str) -> Vec<Case> {
        let mut paths = Vec::from_iter(std::fs::read_dir(directory(name)).unwrap().map(|entry| entry.unwrap().path()));
        paths.sort();
        paths.iter().filter(|path| !path.ends_with("README.md")).map(|path| Case::read(path)).collect()
    }

    /// The rest of the first line that begins with `prefix`.
    fn line(&self, prefix: &str) -> Option<&str> {
        self.text.lines().find_map(|line| line.strip_prefix(prefix)).map(str::trim).filter(|rest| !rest.is_empty())
    }

    fn seed(&self) -> u64 {
        let script = Script::read(&self.text).unwrap_or_else(|error| panic!("{}:{error}", self.name));
        script.scenario.seed.unwrap_or_else(|| panic!("{} needs a statement `seed`", self.name))
    }

    fn expected_failure(&self) -> &str {
        self.line("# Fails:").unwrap_or_else(|| panic!("{} needs a comment `# Fails: MESSAGE`", self.name))
    }

    /// The message with which a run fails. `Script::run` would skip commands such as `crm_resource`.
    fn failure(&self, seed: u64) -> Option<String> {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join(&self.name), &self.text).unwrap();
        let arguments = ["simulate", "-q", &self.name, "--seed", &seed.to_string()];
        let output =
            Command::new(env!("CARGO_BIN_EXE_metronome")).args(arguments).current_dir(&directory).output().unwrap();
        match output.status.code() {
            Some(0) => None,
            Some(1) => Some(String::from_utf8_lossy(&output.stdout).trim().lines().next().unwrap().to_owned()),
            _ => panic!("{}, seed {seed}: {output:?}", self.name),
        }
    }

    /// How a known defect differs from its description.
    fn unexpected_result(&self) -> Option<String> {
        let (name, expected) = (&self.name, self.expected_failure());
        match self.failure(self.seed()) {
            Some(what) if what.contains(expected) => None,
            Some(what) => Some(format!("{name} fails for another reason than \"{expected}\": {what}")),
            None => Some(format!("{name} passes: see harness/tests/known-defects/README.md")),
        }
    }
}

#[test]
#[ignore = "slow"]
fn regression_scenarios_hold() {
    check_regressions(1);
}

#[test]
fn a_sample_of_the_regressions_holds() {
    check_regressions(50);
}

/// Runs every `step`th scenario with its own seed, or with those of `METRONOME_SEEDS`.
fn check_regressions(step: usize) {
    let (cases, failures) = (Case::all("regressions"), Mutex::new(Vec::new()));
    assert!(!cases.is_empty());
    harness::sim::in_order(
        cases.into_iter().step_by(step),
        available_parallelism().map_or(1, usize::from),
        |mut case| {
            // The others are about plans, whose faults the ownership record must not hide.
            if !case.name.starts_with("ownership-") {
                case.text += "\nrefusals fail\n";
            }
            let own = case.seed();
            for seed in testkit::seeds(own..own + 1) {
                let Some(what) = case.failure(seed) else { continue };
                failures.lock().unwrap().push(format!("{}, seed {seed}: {what}", case.name));
            }
            true
        },
    );
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn each_regression_scenario_says_what_it_must_reach() {
    let unmarked = Case::all("regressions").into_iter().filter(|case| case.line("reaches ").is_none());
    let names = Vec::from_iter(unmarked.map(|case| case.name));
    assert!(names.is_empty(), "these need a statement `reaches` (docs/testing.md): {names:?}");
}

#[test]
#[ignore = "slow"]
fn known_defect_scenarios_fail_as_stated() {
    let unexpected = Vec::from_iter(Case::all("known-defects").iter().filter_map(Case::unexpected_result));
    assert!(unexpected.is_empty(), "{}", unexpected.join("\n"));
}

/// The statements of a scenario cannot forbid a line of the log.
#[test]
fn a_change_while_a_migration_stops_its_source_logs_no_error() {
    let scenario = r#"
nodes n1 n2 n3
configure {
  primitive vm ocf:heartbeat:VirtualDomain params config=/v.xml meta allow-migrate=true op monitor interval=10s
  location home vm 100: n1
  primitive power stonith:fence_dummy params pcmk_host_list="n1 n2 n3"
}
at 10s agent vm stop takes 10s 1 times
at 25s crm resource move vm n2
at 30s crm configure property cluster-recheck-interval=10min
until 60s
always at most one vm
"#;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, scenario).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    let output = command.args(["simulate", "--seed", "1"]).arg(file.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8_lossy(&output.stdout).lines().find(|line| line.contains("might be active")), None);
}

/// Beside Pacemaker the ownership record is off, and the status does not show whether the service has arrived.
#[test]
fn a_migration_target_that_leaves_in_maintenance_is_fenced_only_without_the_record() {
    let scenario = r#"
nodes n1 n2 n3
configure {
  primitive vm ocf:heartbeat:VirtualDomain params config=/v.xml meta allow-migrate=true op monitor interval=30s
  location home vm 100: n1
  primitive power stonith:fence_dummy params pcmk_host_list="n1 n2 n3"
}
at 60s crm resource move vm n2
at 61s crm node maintenance n2
at 120s stop n2
until 180s
never n2 fenced
"#;
    let failure = |more: &str| Case { name: "it".into(), text: format!("{scenario}{more}") }.failure(1);
    assert_eq!(failure(""), None);
    let without_record = failure("pacemaker n2").unwrap();
    assert!(without_record.contains("n2 fenced"), "{without_record}");
}

#[test]
fn a_defect_that_passes_or_fails_otherwise_is_reported() {
    let result = |rule: &str| {
        Case { name: "it".into(), text: format!("# Fails: a fenced\nseed 1\nnodes a b\n{rule}") }.unexpected_result()
    };
    assert_eq!(result("by 5s a fenced"), None);
    assert!(result("by 5s b fenced").unwrap().starts_with("it fails for another reason"));
    assert!(result("never a fenced").unwrap().starts_with("it passes"));
}

//! Replays what `.ci/record-commands` typed into a running Pacemaker 3.0: the real tools against a simulated cluster.
//!
//! Each sequence is a test with a name such as `017-promotable-stopped`. It passes if it differs from its recording
//! exactly where `differences.txt` says so. With `--nocapture`, the differences and the timeline are always printed.
//! Without `--include-ignored`, only a sample runs.

mod cluster;
mod files;
mod observe;

use cluster::Cluster;
use files::{Differences, Sequence};
use libtest_mimic::{Arguments, Failed, Trial};
use std::fmt::Write;
use std::process::ExitCode;

fn main() -> ExitCode {
    let arguments = Arguments::from_args();
    let (mut listed, verbose) = (files::differences(), arguments.nocapture);
    let trial = |sequence: Sequence| {
        let name = format!("{:03}-{}-{}", sequence.seed, sequence.configuration, sequence.state);
        let listed = listed.remove(&sequence.seed).unwrap_or_default();
        let is_in_sample = sequence.seed.is_multiple_of(23);
        Trial::test(name, move || replay(&sequence, &listed, verbose)).with_ignored_flag(!is_in_sample)
    };
    let trials = files::sequences().into_iter().map(trial).collect();
    assert!(listed.is_empty(), "differences.txt names sequences that do not exist: {listed:?}");
    libtest_mimic::run(&arguments, trials).exit_code()
}

fn replay(sequence: &Sequence, listed: &Differences, verbose: bool) -> Result<(), Failed> {
    let mut cluster = Cluster::new(sequence);
    let (mut found, mut report) = (Differences::new(), String::new());
    for (number, step) in sequence.steps.iter().enumerate() {
        writeln!(report, "{}.{number} at {} s: {}", sequence.seed, cluster.simulation.now().as_secs(), step.line)?;
        let ours = if number == 0 { cluster.settle() } else { cluster.step(step) };
        if ours != step.observed {
            cluster.printed.lines().take(5).try_for_each(|line| writeln!(report, "    printed: {line}"))?;
        }
        for line in step.observed.symmetric_difference(&ours) {
            writeln!(report, "    {}: {line}", if ours.contains(line) { "Metronome" } else { "Pacemaker" })?;
            found.extend(line.split(' ').next().map(|key| (number, key.to_owned())));
        }
    }
    if verbose {
        cluster.simulation.timeline().iter().for_each(|line| println!("{line}"));
        println!("{report}");
    }
    if let Some(violation) = cluster.simulation.violations().first() {
        return Err(format!("{report}{violation:?}").into());
    }
    for (what, places) in [("not listed", &found - listed), ("listed, but equal", listed - &found)] {
        let places = places.iter().map(|(step, key)| format!("{}.{step}:{key}", sequence.seed));
        report.extend(observe::line(&format!("{what}:"), places).map(|line| line + "\n"));
    }
    if found == *listed { Ok(()) } else { Err(report.into()) }
}

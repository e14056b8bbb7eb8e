//! Classic bugs of distributed programs, and how many runs of the simulator find each.
//!
//! `cargo run --release -p harness --example planted_bugs` searches each service with its bug and without it. With
//! `-- random` it uses faults at random times instead, and with `-- NAME` it prints the failure of one service.

mod basic;
mod services;

use harness::sim::{Builder, Faults, TestError};
use std::process::ExitCode;
use std::time::Instant;

/// A name, and the test of that service: with its bug, or corrected.
type Service = (&'static str, fn(bool) -> Builder);

const RUNS: usize = 200;

/// The number of the first run that fails, and a description with the time taken.
fn measure(test: Builder) -> (Option<u64>, String) {
    let begun = Instant::now();
    let failed = match test.run() {
        Ok(()) => None,
        Err(TestError::Failure(failure)) => Some(failure.run.map_or(failure.seed, |run| run as u64)),
        Err(error) => panic!("{error}"),
    };
    let verdict = failed.map_or(format!("passes {RUNS} runs"), |run| format!("fails in run {run}"));
    (failed, format!("{verdict} ({:.1?})", begun.elapsed()))
}

fn main() -> ExitCode {
    let (argument, mut is_right) = (std::env::args().nth(1), true);
    for (name, service) in basic::SERVICES.into_iter().chain(services::SERVICES) {
        match argument.as_deref() {
            None => {
                let [bug, twin] = [true, false].map(|has_bug| measure(service(has_bug).search(RUNS)));
                println!("{name}: {}; corrected, it {}", bug.1, twin.1);
                is_right &= bug.0.is_some() && twin.0.is_none();
            }
            Some("random") => {
                println!("{name}: {}", measure(service(true).faults(&Faults::dense()).seeds(RUNS as u64)).1)
            }
            Some(chosen) if chosen == name => service(true).search(RUNS).test(),
            Some(_) => {}
        }
    }
    if is_right { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

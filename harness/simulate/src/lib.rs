//! `simulate`, `replay` and `sweep`: run scenarios in the deterministic simulator.
//!
//! ```sh
//! cargo run -p simulate -- harness/scenarios/web.scenario
//! cargo run --release -p simulate -- sweep --scenario harness/scenarios/web-faults.scenario \
//!     --faults standard --seeds 0..200
//! cargo run --release -p simulate -- sweep --swarm --seeds 0..200
//! ```
//!
//! They are commands of `metronome`, too; this program has them without compiling the tools. For simulations in a test,
//! begin at `harness::sim`.

mod check;
mod runs;
mod simulate;
mod sweep;

pub use simulate::{replay, simulate, simulate_with};
// For the manual pages and the completion of `metronome`.
pub use sweep::{sweep, sweep_with};
#[doc(hidden)]
pub use {simulate::Args as Simulate, sweep::Args as Sweep};

use clap::ValueEnum;
use harness_sim::scenario::{ScenarioError, Script};
use harness_sim::tools::Launcher;
use harness_sim::{Broken, BuildError, Faults, GrayFailures, Outcome};
use std::process::ExitCode;

/// Exit code for a wrong command line, scenario or configuration.
const USAGE_ERROR: u8 = 2;

/// Random faults in addition to the scenario's events.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FaultMix {
    /// No random faults
    None,
    /// The standard mix: crashes, blackouts, pauses, partitions, one-way cuts, flapping links, loss, delay, duplicates,
    /// clock jumps, full and slow disks, failing agents and fence devices, restarts, actions of operators; with several
    /// links, also faults of single links
    Standard,
    /// Loss up to 20 % and one crash
    Light,
    /// Gray failures of one member: false reports that it cannot be reached, a firewall that works in one direction, an
    /// old list of members, a full disk, agents that fail in `notify`, a guest that is paused or, with
    /// `crypto_model: metronome`, is rolled back to a snapshot. The others must keep their ring and their services
    Ordinary,
    /// Gray failures within ten seconds, in a run of two and a half minutes
    Brief,
    /// The standard mix, and gray failures of all members
    All,
}

impl FaultMix {
    fn faults(self) -> Option<Faults> {
        match self {
            FaultMix::None | FaultMix::Ordinary | FaultMix::Brief => None,
            FaultMix::Standard | FaultMix::All => Some(Faults::standard()),
            FaultMix::Light => Some(Faults::loss_and_one_crash()),
        }
    }

    fn flag(self) -> &'static str {
        match self {
            FaultMix::None => "",
            FaultMix::Standard => " --faults standard",
            FaultMix::Light => " --faults light",
            FaultMix::Ordinary => " --faults ordinary",
            FaultMix::Brief => " --faults brief",
            FaultMix::All => " --faults all",
        }
    }

    /// The script with what a seed adds to it, apart from [faults](Self::faults).
    fn script(self, script: Script, seed: u64) -> Result<Script, BuildError> {
        match self {
            FaultMix::Ordinary => script.with_gray_failures(seed, &GrayFailures::for_one()),
            FaultMix::Brief => script.with_gray_failures(seed, &GrayFailures::brief()),
            FaultMix::All => script.with_gray_failures(seed, &GrayFailures::for_all()),
            _ => Ok(script),
        }
    }
}

/// Describes a broken rule, with its line in the file.
fn place(path: &str, broken: &Broken) -> String {
    let place = if broken.line > 0 { format!("{path}:{}: ", broken.line) } else { String::new() };
    format!("{place}{} (at {:.3}s)", broken.what, broken.time.as_secs_f64())
}

fn print_last_lines(outcome: &Outcome, lines: usize) {
    println!("\nEnd of the timeline:");
    for line in outcome.last_moments(lines) {
        println!("{line}");
    }
}

/// Writes a scenario, or prints why that failed.
fn record(command: &str, path: &str, trace: &Script) -> Result<(), ExitCode> {
    harness_tool::file::write(path, trace.write()).map_err(|error| {
        eprintln!("{command}: {path}: {error}");
        ExitCode::FAILURE
    })
}

/// Reads a scenario file. Prints a mistake with file, line and column.
fn read_scenario(command: &str, path: &str, launcher: Option<Launcher>) -> Result<Script, ExitCode> {
    let text = harness_tool::reading::text(path).map_err(|error| {
        eprintln!("{command}: {path}: {error}");
        ExitCode::from(USAGE_ERROR)
    })?;
    let wrong = |error: ScenarioError| {
        eprintln!("{path}:{error}");
        ExitCode::from(USAGE_ERROR)
    };
    let mut script = Script::read(&text).map_err(wrong)?;
    check::check(&text, &script).map_err(wrong)?;
    if let Some(step) = script.steps.iter().find(|step| launcher.is_none() && step.what.needs_launcher()) {
        let what = format!("this program does not include the cluster's tools: use `metronome {command}`");
        return Err(wrong(ScenarioError { line: step.line, column: 1, what }));
    }
    script.launcher = launcher;
    Ok(script)
}

//! `metronome simulate SCENARIO`: runs a scenario once and prints a timeline.

use super::runs::Runs;
use super::{FaultMix, USAGE_ERROR, place, print_last_lines, record};
use clap::Parser;
use harness_sim::scenario::{Scenario, Script};
use harness_sim::tools::Launcher;
use harness_sim::{Bug, Outcome, RunOptions};
use std::process::ExitCode;

/// Runs a scenario in the deterministic simulator: prints what happens, the final status, and whether the expectations
/// held.
///
/// Exit code 0: all expectations held; 1: one did not; 2: the scenario or its configuration is wrong.
#[derive(Parser)]
#[command(name = "metronome simulate", bin_name = "metronome simulate")]
pub struct Args {
    /// The scenario file
    #[arg(required_unless_present = "swarm")]
    scenario: Option<String>,
    /// Draw the cluster, its operators and its faults from the seed, instead of reading a scenario
    #[arg(long, conflicts_with_all = ["scenario", "faults"])]
    swarm: bool,
    /// With --swarm: draw a long sequence of planned operations on a common cluster, with few faults or none
    #[arg(long, requires = "swarm", conflicts_with = "scenario")]
    planned: bool,
    /// Seed of all random numbers; the same seed gives the same output [default: the scenario's, or 1]
    #[arg(long)]
    seed: Option<u64>,
    /// Random faults in addition to the scenario's events, drawn from the seed
    #[arg(long, value_enum, default_value = "none")]
    faults: FaultMix,
    /// Inject a bug, to verify that a checker finds it
    #[arg(long, value_parser = Bug::names(), value_name = "RULE")]
    mutation: Option<String>,
    /// Write the run with all its events as a new scenario, which can be edited and replayed
    #[arg(long, value_name = "FILE.scenario")]
    record: Option<String>,
    /// Also print every line of every node's log
    #[arg(long, short)]
    verbose: bool,
    /// Print only the verdict
    #[arg(long, short)]
    quiet: bool,
    /// Write a web page that shows the run
    #[arg(long, value_name = "FILE.html")]
    report: Option<String>,
}

/// `replay`: run a recorded run, which is a scenario.
pub fn replay(args: &[String]) -> ExitCode {
    simulate(args)
}

/// `simulate`: run a scenario.
pub fn simulate(args: &[String]) -> ExitCode {
    simulate_with(args, None)
}

/// Runs `simulate` with a launcher for the commands in the scenario.
pub fn simulate_with(args: &[String], launcher: Option<Launcher>) -> ExitCode {
    run(args, launcher).unwrap_or_else(|code| code)
}

fn run(args: &[String], launcher: Option<Launcher>) -> Result<ExitCode, ExitCode> {
    let args: Args = harness_tool::options::read(args)?;
    let mut runs = Runs::new("simulate", args.scenario.as_deref(), args.faults, args.mutation.as_deref(), launcher)?;
    runs = runs.planned(args.planned);
    runs.options.details = args.verbose;
    let seed = args.seed.or_else(|| runs.script.as_ref()?.scenario.seed).unwrap_or(1);
    let (script, outcome) = runs.run(seed).map_err(|error| {
        eprintln!("{}: {error}", runs.source);
        ExitCode::from(USAGE_ERROR)
    })?;
    if !args.quiet {
        print_run(&script.scenario, &outcome);
    }
    write_files(&args, &script, &runs.options, &outcome)?;
    Ok(verdict(&args, &runs, &script, &outcome))
}

fn write_files(args: &Args, script: &Script, options: &RunOptions, outcome: &Outcome) -> Result<(), ExitCode> {
    if let Some(path) = &args.record {
        record("simulate", path, &script.story(outcome, options, &outcome.extra))?;
    }
    if let Some(path) = &args.report {
        harness_tool::file::write(path, harness_sim::report::page(&script.scenario, outcome)).map_err(|error| {
            eprintln!("simulate: {path}: {error}");
            ExitCode::FAILURE
        })?;
    }
    Ok(())
}

fn print_run(scenario: &Scenario, outcome: &Outcome) {
    if !scenario.title.is_empty() {
        println!("{} (seed {})\n", scenario.title, outcome.seed);
    }
    for line in outcome.simulation.timeline() {
        println!("{line}");
    }
    println!("\nStatus after {}s:\n", outcome.simulation.now().as_secs());
    print!("{}", outcome.simulation.status_text());
}

fn verdict(args: &Args, runs: &Runs<'_>, script: &Script, outcome: &Outcome) -> ExitCode {
    let scenario = &script.scenario;
    let count = scenario.expectations.len()
        + scenario.invariants.len()
        + scenario.recoveries.len()
        + script.confirmed.len()
        + script.checked_coverage_marks(outcome.seed, &runs.options);
    let Some(broken) = &outcome.broken else {
        let settled =
            if scenario.settles || args.faults != FaultMix::None { ", and the cluster is stable" } else { "" };
        println!("\nAll {count} expectations held{settled}.");
        return ExitCode::SUCCESS;
    };
    println!("\n{}", place(runs.source, broken));
    print_last_lines(outcome, 12);
    runs.print_replay(outcome.seed);
    ExitCode::FAILURE
}

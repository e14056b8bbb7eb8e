//! `metronome sweep`: runs a scenario with many seeds.

mod search;

use super::runs::Runs;
use super::{FaultMix, USAGE_ERROR, place, print_last_lines, record};
use clap::Parser;
use harness_sim::scenario::Script;
use harness_sim::tools::Launcher;
use harness_sim::{Broken, Bug, RunOptions};
use indicatif::{ProgressBar, ProgressStyle};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::panic::catch_unwind;
use std::process::ExitCode;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

/// Runs a scenario with a range of seeds and random faults, and shrinks the first failure to a small scenario.
///
/// Exit code 0: all runs passed; 1: a run failed; 2: the command line or the scenario is wrong.
#[derive(Parser)]
#[command(name = "metronome sweep", bin_name = "metronome sweep")]
pub struct Args {
    /// Seeds A..B, without B
    #[arg(long, value_parser = range)]
    seeds: (u64, u64),
    /// The scenario file
    #[arg(long, required_unless_present_any = ["swarm", "search"])]
    scenario: Option<String>,
    /// Draw the cluster, its operators and its faults from the seed, instead of reading a scenario
    #[arg(long, conflicts_with_all = ["scenario", "faults"])]
    swarm: bool,
    /// With --swarm: draw a long sequence of planned operations on a common cluster, with few faults or none
    #[arg(long, requires = "swarm", conflicts_with = "scenario")]
    planned: bool,
    /// Try every fault at every step: of the scenario, or else of the built-in scenario that each seed selects
    #[arg(long, conflicts_with_all = ["swarm", "faults", "mutation"])]
    search: bool,
    /// With --search: at most this many runs with one fault for each seed, in the situations that were tried least
    #[arg(long, requires = "search")]
    runs: Option<usize>,
    /// With --search: this many more runs with two faults for each seed
    #[arg(long, requires = "search", value_name = "RUNS")]
    depth_two: Option<usize>,
    /// Random faults in addition to the scenario's events
    #[arg(long, value_enum, default_value = "none")]
    faults: FaultMix,
    /// Threads [default: one per core]
    #[arg(long)]
    jobs: Option<usize>,
    /// Only every N-th seed, beginning with the I-th, to share a sweep between machines
    #[arg(long, value_name = "I/N", value_parser = shard)]
    shard: Option<(u64, u64)>,
    /// Inject a bug, to check that the sweep finds it
    #[arg(long, value_parser = Bug::names(), value_name = "RULE")]
    mutation: Option<String>,
    /// Stop at the first failure
    #[arg(long)]
    first: bool,
    /// The maximum number of runs that are spent on shrinking the first failure
    #[arg(long, value_name = "RUNS", default_value_t = 200)]
    shrink: usize,
    /// Write the shrunk failure as a scenario, which can be edited and replayed. With --search, an existing directory
    /// gets one scenario for each kind of failure instead
    #[arg(long, value_name = "FILE.scenario")]
    record: Option<String>,
    /// No progress bar
    #[arg(long, short)]
    quiet: bool,
}

impl Args {
    fn jobs(&self) -> usize {
        self.jobs.and_then(NonZero::new).or_else(|| thread::available_parallelism().ok()).map_or(1, NonZero::get)
    }
}

/// An invalid value of `--seeds` or `--shard`.
#[derive(Debug, thiserror::Error)]
enum ValueError {
    #[error("expected {0}")]
    Syntax(&'static str),
    #[error("'{0}' is not a number")]
    NotANumber(String),
    #[error("expected A..B with A below B")]
    EmptyRange,
    #[error("expected I/N with I from 1 to N")]
    NoSuchShard,
}

fn number(text: &str) -> Result<u64, ValueError> {
    text.parse().map_err(|_| ValueError::NotANumber(text.to_owned()))
}

fn range(text: &str) -> Result<(u64, u64), ValueError> {
    let (from, to) = text.split_once("..").ok_or(ValueError::Syntax("A..B"))?;
    let (from, to) = (number(from)?, number(to)?);
    if from < to { Ok((from, to)) } else { Err(ValueError::EmptyRange) }
}

fn shard(text: &str) -> Result<(u64, u64), ValueError> {
    let (i, n) = text.split_once('/').ok_or(ValueError::Syntax("I/N"))?;
    let (i, n) = (number(i)?, number(n)?);
    if i >= 1 && i <= n { Ok((i, n)) } else { Err(ValueError::NoSuchShard) }
}

/// `sweep`: run a scenario with many seeds.
pub fn sweep(args: &[String]) -> ExitCode {
    sweep_with(args, None)
}

/// Runs `sweep` with a launcher for the commands in the scenario.
pub fn sweep_with(args: &[String], launcher: Option<Launcher>) -> ExitCode {
    let args: Args = match harness_tool::options::read(args) {
        Ok(args) => args,
        Err(code) => return code,
    };
    let runs = match Runs::new("sweep", args.scenario.as_deref(), args.faults, args.mutation.as_deref(), launcher) {
        Ok(runs) => runs.planned(args.planned),
        Err(code) => return code,
    };
    let build_only = RunOptions { until: Some(Duration::ZERO), ..RunOptions::default() };
    if let Some(Err(error)) = runs.script.as_ref().map(|script| script.run(args.seeds.0, &build_only)) {
        eprintln!("sweep: {}: {error}", runs.source);
        return ExitCode::from(USAGE_ERROR);
    }
    let (i, n) = args.shard.unwrap_or((1, 1));
    let seeds: Vec<u64> = (args.seeds.0..args.seeds.1).filter(|s| s % n == i - 1).collect();
    if args.search {
        return search::run(&args, runs.script.as_ref(), &seeds);
    }
    let begin = Instant::now();
    let tally = all(&args, &runs, &seeds);
    for (seed, refusals) in tally.refusals.iter().filter(|_| args.mutation.is_none()) {
        println!("Refused in seed {seed}: {}", refusals.join("; "));
    }
    summary(&tally, begin.elapsed());
    let Some((&seed, broken)) = tally.failures.first_key_value() else { return ExitCode::SUCCESS };
    println!("\nThe lowest failing seed is {seed}: {}", place(runs.source, broken));
    // The seed may panic again, or a smaller scenario may.
    let small = catch_unwind(|| shrink(&runs, seed, args.shrink)).ok().flatten();
    runs.print_replay(seed);
    if let (Some(file), Some(small)) = (&args.record, small)
        && record("sweep", file, &small).is_ok()
    {
        println!("The shrunk scenario: metronome replay {}", cib_core::quoting::shell(file));
    }
    ExitCode::FAILURE
}

#[derive(Default)]
struct Tally {
    runs: u64,
    deliveries: u64,
    steps: u64,
    virtual_time: Duration,
    /// By seed.
    failures: BTreeMap<u64, Broken>,
    /// What ownership records have refused, by seed.
    refusals: BTreeMap<u64, Vec<String>>,
}

fn all(args: &Args, runs: &Runs<'_>, seeds: &[u64]) -> Tally {
    let bar = if args.quiet { ProgressBar::hidden() } else { ProgressBar::new(seeds.len() as u64) };
    bar.set_style(
        ProgressStyle::with_template("{bar:40} {pos}/{len} seeds, {per_sec}, {eta} left").expect("a valid template"),
    );
    let tally = Mutex::new(Tally::default());
    harness_sim::in_order(seeds.iter().copied(), args.jobs(), |seed| {
        let run = catch_unwind(|| runs.run(seed));
        let unfinished = |what| Some(Broken { time: Duration::ZERO, line: 0, invariant: None, what });
        let mut tally = tally.lock().expect("no thread panics while it holds the lock");
        let broken = match &run {
            Ok(Ok((_, outcome))) => {
                tally.steps += outcome.simulation.steps;
                tally.virtual_time += outcome.simulation.now();
                tally.deliveries += outcome.simulation.deliveries();
                let refusals: Vec<String> = outcome.simulation.refusals().collect();
                tally.refusals.extend((!refusals.is_empty()).then_some((seed, refusals)));
                outcome.broken.clone()
            }
            Ok(Err(error)) => unfinished(error.to_string()),
            Err(_) => unfinished("the simulation panicked".to_owned()),
        };
        tally.runs += 1;
        tally.failures.extend(broken.map(|broken| (seed, broken)));
        bar.inc(1);
        !args.first || tally.failures.is_empty()
    });
    bar.finish_and_clear();
    tally.into_inner().expect("no thread panicked")
}

fn summary(tally: &Tally, real: Duration) {
    let Tally { runs, steps, deliveries, failures, .. } = tally;
    let (real, simulated) = (real.as_secs_f64().max(1e-9), tally.virtual_time.as_secs_f64());
    println!(
        "{runs} seeds in {real:.1}s ({:.1} a second): {} failed; {simulated:.0} virtual seconds, \
         {:.0} times faster than real time, {steps} steps, {deliveries} messages delivered in order",
        *runs as f64 / real,
        failures.len(),
        simulated / real,
    );
    if !tally.refusals.is_empty() {
        let count: usize = tally.refusals.values().map(Vec::len).sum();
        println!("The ownership record refused {count} operations in {} seeds", tally.refusals.len());
    }
    if failures.len() > 1 {
        print_failing(failures);
    }
}

/// The first of these seeds, and the number of the others.
fn abridged(seeds: &BTreeSet<u64>) -> String {
    const SHOWN: usize = 20;
    let shown = Vec::from_iter(seeds.iter().take(SHOWN).map(u64::to_string)).join(", ");
    if seeds.len() > SHOWN { format!("{shown} and {} more", seeds.len() - SHOWN) } else { shown }
}

/// Prints the failing seeds, with one line for those that fail alike, and how many break each rule.
fn print_failing(failures: &BTreeMap<u64, Broken>) {
    let (mut alike, mut rules) = (BTreeMap::new(), BTreeMap::new());
    for (seed, broken) in failures {
        let (_, seeds) = alike.entry((broken.invariant, broken.signature())).or_insert((&broken.what, BTreeSet::new()));
        seeds.insert(*seed);
        broken.invariant.into_iter().for_each(|rule| *rules.entry(rule).or_insert(0) += 1);
    }
    for (what, seeds) in alike.values() {
        println!("Failing seeds: {}: {}", abridged(seeds), what.lines().next().unwrap_or_default());
    }
    for (rule, count) in rules {
        println!("Rule {rule}: {count} of the failing seeds");
    }
}

/// Shrinks a failing run, and prints the result.
fn shrink(runs: &Runs<'_>, seed: u64, tries: usize) -> Option<Script> {
    let (script, outcome) = runs.run(seed).ok()?;
    shrink_script(&script.story(&outcome, &runs.options, &outcome.extra), seed, tries)
}

fn shrink_script(whole: &Script, seed: u64, tries: usize) -> Option<Script> {
    let small = whole.minimize(seed, tries);
    let sizes = |script: &Script| {
        let Script { scenario, steps, .. } = script;
        (scenario.events.len() + steps.len(), scenario.nodes.len(), scenario.configuration.lines().count())
    };
    let (from, to) = (sizes(whole), sizes(&small));
    println!(
        "\nShrunk from {} to {} events, from {} to {} nodes, and from {} to {} lines of configuration:\n",
        from.0, to.0, from.1, to.1, from.2, to.2
    );
    print!("{}", small.write());
    print_last_lines(&small.run(seed, &RunOptions::default()).ok()?, 15);
    Some(small)
}

//! `metronome bench schedule`: how long a schedule takes, compared with Pacemaker's scheduler if that is installed.

use super::BenchError;
use crate::failure::Failure;
use benches::cluster::{Cluster, State};
use benches::shapes::Shape;
use cib_core::xml::{Document, Limits};
use policy_core::{Options, PlanContext, plan_transition};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

const USAGE: &str = "\
Usage: metronome bench schedule [--nodes N] [--instances N] [--growth] [--peer]
           [--state steady|one-node-lost|all-stopped] [--write FILE]

Times reading and scheduling of a generated cluster (default: 3x100, 8x500, 16x2000, 32x5000 in all states).
  --growth   processor time at 1, 2, 4 and 8 times the size, with the fitted exponent, for growing numbers of \
             instances, primitives, members of one group, clones, unique instances, constraints and history entries
  --write    only write the generated CIB to FILE
  --peer     also run Pacemaker's 'crm_simulate --profile' on it, if installed
";

/// The options of the command line.
struct Arguments {
    nodes: Option<usize>,
    instances: Option<usize>,
    state: Option<State>,
    growth: bool,
    write: Option<String>,
    peer: bool,
}

/// Times of one run.
struct Times {
    parse: Duration,
    plan: Duration,
    synapses: usize,
    megabytes: f64,
}

/// `bench schedule`.
pub(super) fn schedule(args: &[String]) -> ExitCode {
    let Some(wanted) = parse(args) else {
        eprint!("{}", harness_tool::help::wrap(USAGE));
        return ExitCode::from(64);
    };
    let states: Vec<(&str, State)> =
        State::ALL.into_iter().filter(|(_, s)| wanted.state.is_none_or(|w| w == *s)).collect();
    let sizes = match (wanted.nodes, wanted.instances) {
        (None, None) => vec![(3, 100), (8, 500), (16, 2_000), (32, 5_000)],
        (nodes, instances) => vec![(nodes.unwrap_or(32), instances.unwrap_or(5_000))],
    };
    if let Some(file) = &wanted.write {
        let (nodes, instances) = sizes[sizes.len() - 1];
        let state = states.first().map_or(State::Steady, |s| s.1);
        let text = Cluster { nodes, instances, state }.write();
        return match harness_tool::file::write(file, text) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => Failure::new(format!("cannot write '{file}': {error}"), 73).exit("bench"),
        };
    }
    if wanted.growth {
        growth();
        return ExitCode::SUCCESS;
    }
    println!(
        "{:>6} {:>9} {:<14} {:>8} {:>9} {:>9} {:>9}",
        "nodes", "instances", "state", "MB", "parse", "plan", "synapses"
    );
    for &(nodes, instances) in &sizes {
        for &(name, state) in &states {
            let text = Cluster { nodes, instances, state }.write();
            match run(&text) {
                Ok(t) => println!(
                    "{nodes:>6} {instances:>9} {name:<14} {:>8.1} {:>8.3}s {:>8.3}s {:>9}",
                    t.megabytes,
                    t.parse.as_secs_f64(),
                    t.plan.as_secs_f64(),
                    t.synapses
                ),
                Err(error) => eprintln!("bench: {error}"),
            }
            if wanted.peer {
                peer(&text);
            }
        }
    }
    ExitCode::SUCCESS
}

fn parse(args: &[String]) -> Option<Arguments> {
    let mut wanted = Arguments { nodes: None, instances: None, state: None, growth: false, write: None, peer: false };
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let mut value = || args.next().cloned();
        match arg.as_str() {
            "--nodes" => wanted.nodes = Some(value()?.parse().ok()?),
            "--instances" => wanted.instances = Some(value()?.parse().ok()?),
            "--state" => {
                let name = value()?;
                let state = State::ALL.into_iter().find(|(n, _)| *n == name)?;
                wanted.state = Some(state.1);
            }
            "--growth" => wanted.growth = true,
            "--write" => wanted.write = Some(value()?),
            "--peer" => wanted.peer = true,
            _ => return None,
        }
    }
    Some(wanted)
}

/// Parses and schedules once.
fn run(text: &str) -> Result<Times, BenchError> {
    let start = Instant::now();
    let cib = Document::parse_with(text, &Limits::file())?;
    let parse = start.elapsed();
    let start = Instant::now();
    let made = plan_transition(&cib, &PlanContext::default(), &Options::default())?;
    let plan = start.elapsed();
    Ok(Times { parse, plan, synapses: made.graph.steps.len(), megabytes: text.len() as f64 / 1e6 })
}

/// How long the quickest of three schedules of a CIB takes, without reading the text.
pub(super) fn quickest(text: &str) -> Option<Duration> {
    (0..3).filter_map(|_| run(text).ok()).map(|times| times.plan).min()
}

/// The processor time that this thread has used, which other programs do not influence.
pub(super) fn processor_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}

/// The least processor time of three schedules of a CIB.
fn least(text: &str) -> Option<Duration> {
    let cib = Document::parse_with(text, &Limits::file()).ok()?;
    let schedule = || plan_transition(&cib, &PlanContext::default(), &Options::default());
    let mut is_valid = true;
    let time = super::cib::least(3, || schedule().inspect_err(|_| is_valid = false));
    is_valid.then_some(time)
}

/// Prints processor times for 1, 2, 4 and 8 times a size for each shape, and the exponent of the growth, which is the
/// slope of a line through the logarithms.
fn growth() {
    for (name, shape, size) in Shape::ALL {
        let mut points = Vec::new();
        let mut line = format!("{name:<19}");
        for factor in [1, 2, 4, 8] {
            let Some(best) = least(&shape.write(size * factor)) else { continue };
            line.push_str(&format!(" {:>6}: {:.4}s", size * factor, best.as_secs_f64()));
            points.push(((factor as f64).ln(), best.as_secs_f64().max(1e-9).ln()));
        }
        println!("{line}  exponent {:.2}", slope(&points));
    }
}

/// The slope of the line that fits the points best.
pub(super) fn slope(points: &[(f64, f64)]) -> f64 {
    let n = points.len() as f64;
    let (mx, my) = (points.iter().map(|p| p.0).sum::<f64>() / n, points.iter().map(|p| p.1).sum::<f64>() / n);
    points.iter().map(|p| (p.0 - mx) * (p.1 - my)).sum::<f64>() / points.iter().map(|p| (p.0 - mx).powi(2)).sum::<f64>()
}

/// Times of a run of Pacemaker's scheduler.
pub(super) struct PacemakerTimes {
    /// The time that it prints, in seconds.
    pub(super) seconds: f64,
    /// The whole time in seconds, with starting and loading.
    pub(super) in_all: f64,
}

fn peer(text: &str) {
    match pacemaker(text) {
        Some(told) => println!("  crm_simulate: {:.2} secs; {:.1}s in all", told.seconds, told.in_all),
        None => println!("  crm_simulate is not installed, or gave no result: skipped"),
    }
}

/// Runs Pacemaker's scheduler on the same input, if it is installed.
pub(super) fn pacemaker(text: &str) -> Option<PacemakerTimes> {
    let directory = tempfile::tempdir_in(std::env::temp_dir().canonicalize().ok()?).ok()?;
    std::fs::write(directory.path().join("cluster.xml"), text).ok()?;
    let start = Instant::now();
    let output = Command::new("crm_simulate").arg("--profile").arg(directory.path()).output().ok()?;
    let in_all = start.elapsed().as_secs_f64();
    let told = String::from_utf8_lossy(&output.stdout);
    let seconds =
        told.lines().find_map(|line| line.trim().strip_suffix("secs")?.split_whitespace().last()?.parse().ok())?;
    Some(PacemakerTimes { seconds, in_all })
}

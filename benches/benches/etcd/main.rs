//! Compares a fleet with etcd: write throughput, latency, and the longest gap in writes when a member fails.
//!
//! Each runs as three processes on loopback, with synced storage and encryption. The fleet's members serve etcd's `Put`
//! call, so one gRPC client measures both. `docs/measurements.md` describes the method.
//!
//! `cargo bench -p benches --no-default-features --features etcd --bench etcd -- --help` lists the options.

mod availability;
mod cluster;
mod fault;
mod grpc;
mod load;
mod member;
mod process;
mod report;
mod tls;

use availability::Degradation;
use clap::builder::PossibleValuesParser;
use clap::{Parser, Subcommand, value_parser};
use cluster::{Cluster, Role, Settings, System};
use fault::Fault;
use load::Load;
use report::Report;
use std::process::ExitCode;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// How long a cluster may take to start, or to acknowledge a write, before the benchmark fails.
const TIMEOUT: Duration = Duration::from_secs(30);

const ROWS: [(&str, Workload); 14] = [
    ("1-at-leader", Workload::Load(Load { clients: 1, members: 1 })),
    ("64-at-leader", Workload::Load(Load { clients: 64, members: 1 })),
    ("64-at-all", Workload::Load(Load { clients: 64, members: 3 })),
    ("no-fault", Workload::Fault(Role::Follower, Fault::None)),
    ("follower-killed", Workload::Fault(Role::Follower, Fault::Killed)),
    ("follower-paused", Workload::Fault(Role::Follower, Fault::Paused)),
    ("follower-slow", Workload::Fault(Role::Follower, Fault::Slow)),
    ("leader-killed", Workload::Fault(Role::Leader, Fault::Killed)),
    ("leader-paused", Workload::Fault(Role::Leader, Fault::Paused)),
    ("leader-slow", Workload::Fault(Role::Leader, Fault::Slow)),
    ("lossy", Workload::Degraded(Degradation::Lossy)),
    ("flapping", Workload::Degraded(Degradation::Flapping)),
    ("starved", Workload::Degraded(Degradation::Starved)),
    ("broken-path", Workload::Degraded(Degradation::BrokenPath)),
];

#[derive(Clone, Copy)]
enum Workload {
    Load(Load),
    Fault(Role, Fault),
    Degraded(Degradation),
}

impl Workload {
    fn needs_root(self) -> bool {
        matches!(self, Workload::Degraded(_))
    }
}

/// Compares a fleet with etcd, and prints Markdown tables.
#[derive(Parser)]
struct Options {
    /// The rows to measure, separated by commas [default: all but the last four, which need root]
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(ROWS.map(|(name, _)| name)))]
    rows: Vec<String>,
    /// How often each row is measured
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// The length of one measurement. After a fault, it is extended until writes succeed again
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u32).range(100..))]
    duration_ms: u32,
    #[command(flatten)]
    settings: Settings,
    /// Passed by `cargo bench`.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
    #[command(subcommand)]
    child: Option<ChildCommand>,
}

#[derive(Subcommand)]
enum ChildCommand {
    #[command(hide = true)]
    Member(member::Options),
}

/// Measures one row for one system, on a new cluster.
async fn measure(options: &Options, system: System, workload: Workload) -> Result<Vec<(report::Metric, f64)>> {
    let duration = Duration::from_millis(options.duration_ms.into());
    let cluster = Cluster::start(system, &options.settings, workload.needs_root()).await?;
    let measurement = async {
        match workload {
            Workload::Load(load) => load::measure(&cluster, load, duration).await,
            Workload::Fault(role, fault) => fault::measure(&cluster, role, fault, duration).await,
            Workload::Degraded(fault) => availability::measure(&cluster, fault, duration).await,
        }
    };
    let result = tokio::time::timeout(2 * duration + TIMEOUT, measurement).await;
    result.unwrap_or_else(|_| Err("writes timed out".into())).map_err(|error| cluster.explain(error).into())
}

async fn compare(options: &Options) -> Result<()> {
    let version = options.settings.etcd_version()?;
    let is_selected = |(name, workload): &(&str, Workload)| match &options.rows[..] {
        [] => !workload.needs_root(),
        rows => rows.iter().any(|row| row == name),
    };
    let rows: Vec<_> = ROWS.into_iter().filter(is_selected).collect();
    if rows.iter().any(|(_, workload)| workload.needs_root()) {
        availability::isolate()?;
    }
    let mut report = Report::default();
    let mut order = [System::Fleet, System::Etcd];
    for round in 1..=options.rounds {
        for &(row, workload) in &rows {
            for system in order {
                let label = format!("round {round}, {row}, {system}");
                let values = measure(options, system, workload).await.map_err(|error| format!("{label}: {error}"))?;
                for (metric, value) in values {
                    eprintln!("{label}: {metric} {}", metric.format(value));
                    report.add(row, metric, system, value);
                }
            }
        }
        order.reverse();
    }
    let (election_timeout, rounds) = (options.settings.election_timeout_ms, options.rounds);
    print!("etcd {version} with an election timeout of {election_timeout} ms. Rounds: {rounds}.\n{report}");
    Ok(())
}

async fn run(options: Options) -> Result<()> {
    if let Some(ChildCommand::Member(member)) = options.child {
        return member::run(member).await;
    }
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Cancelling the comparison drops its cluster, which kills the members, including a paused one.
    tokio::select! {
        result = compare(&options) => result,
        _ = interrupt.recv() => Err("interrupted".into()),
        _ = terminate.recv() => Err("terminated".into()),
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    if let Err(error) = run(Options::parse()).await {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

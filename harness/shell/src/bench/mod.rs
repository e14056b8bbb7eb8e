//! Benchmarks, side by side with Pacemaker and Corosync.

mod all;
mod cib;
mod growth;
mod recovery;
mod rehearse;
mod ring;
mod schedule;

use clap::{Arg, ArgAction, Command, CommandFactory};
use std::process::ExitCode;

/// Why a measurement has no result.
#[derive(Debug, thiserror::Error)]
enum BenchError {
    #[error(transparent)]
    Xml(#[from] cib_core::xml::XmlError),
    #[error(transparent)]
    Scheduler(#[from] policy_core::Error),
    #[error(transparent)]
    Build(#[from] harness_sim::BuildError),
    #[error(transparent)]
    Preview(#[from] crate::scheduler::preview::PreviewError),
    #[error("{reason}")]
    Unsettled { reason: String },
}

const USAGE: &str = "Usage: metronome bench COMMAND [OPTIONS]

  all       every comparison with Pacemaker and Corosync, in one table
  cib       reading, comparing, patching and writing a large CIB
  growth    how the work of a whole cluster grows with its members, hosts and resources
  recovery  recovery during a slow action, compared with an idle cluster
  rehearse  all single failures of a generated cluster
  ring      messages per second and latency of a ring of three, compared with Corosync
  schedule  the scheduler, compared with Pacemaker's

'metronome bench COMMAND --help' shows the options.";

/// The measurements for manual pages and for completion.
pub fn described() -> Command {
    let value = |name: &'static str, value: &'static str, about: &'static str| {
        Arg::new(name).long(name).value_name(value).help(about)
    };
    let flag =
        |name: &'static str, about: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue).help(about);
    let all = Command::new("all").about("every comparison with Pacemaker and Corosync, in one table");
    let cib = Command::new("cib")
        .about("reading, comparing, patching and writing a large CIB")
        .arg(value("resources", "N", "the number of resources"))
        .arg(value("runs", "N", "report the fastest of this many runs"))
        .arg(flag("growth", "at several sizes, with the exponent"));
    let growth = Command::new("growth")
        .about("how the work of a whole cluster grows with its members, hosts and resources")
        .arg(value("times", "N", "scale the clusters by this factor"));
    let recovery = Command::new("recovery").about("recovery during a slow action, compared with an idle cluster");
    let schedule = Command::new("schedule")
        .about("the scheduler, compared with Pacemaker's")
        .arg(value("nodes", "N", "how many nodes the cluster has"))
        .arg(value("instances", "N", "how many instances of resources"))
        .arg(value("state", "STATE", "the state of the cluster").value_parser([
            "steady",
            "one-node-lost",
            "all-stopped",
        ]))
        .arg(flag("growth", "at several sizes, with the exponent"))
        .arg(value("write", "FILE", "only write the CIB to a file"))
        .arg(flag("peer", "also run Pacemaker's scheduler, if it is installed"));
    let rehearse = rehearse::Arguments::command().name("rehearse");
    let ring = ring::Arguments::command()
        .name("ring")
        .about("messages per second and latency of a ring of three, compared with Corosync");
    Command::new("bench")
        .long_about("Runs parts of the cluster side by side with Pacemaker and Corosync")
        .subcommands([all, cib, growth, recovery, rehearse, ring, schedule])
}

/// `bench`: measure, and compare with Pacemaker's tools.
pub fn bench(args: &[String]) -> ExitCode {
    match args.first().map(String::as_str) {
        Some("all") => all::all(&args[1..]),
        Some("cib") => cib::cib(&args[1..]),
        Some("growth") => growth::growth(&args[1..]),
        Some("recovery") => recovery::recovery(&args[1..]),
        Some("rehearse") => rehearse::rehearse(&args[1..]),
        Some("ring") => ring::ring(&args[1..]),
        Some("schedule") => schedule::schedule(&args[1..]),
        Some("--help" | "-h" | "help") => {
            println!("{}", harness_tool::help::wrap(USAGE));
            ExitCode::SUCCESS
        }
        _ => {
            eprintln!("{}", harness_tool::help::wrap(USAGE));
            ExitCode::from(64)
        }
    }
}

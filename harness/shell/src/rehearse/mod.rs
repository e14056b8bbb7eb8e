//! `metronome rehearse`: reads a cluster from files or from a node, and prints its [rehearsal](harness_sim::rehearsal).

mod source;

use clap::Parser;
use harness_client::ClientError;
use harness_client::clock::local_now;
use harness_client::history::Secrets;
use harness_sim::rehearsal::{Rehearsal, RehearsalError, Report};
use harness_tool::{file, reading};
use indicatif::{ProgressBar, ProgressStyle};
use policy_core::display::report::printable;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const EXAMPLES: &str = "Examples:
  metronome rehearse                                    the running cluster (Pacemaker too)
  metronome rehearse cib.xml --corosync corosync.conf   files (Pacemaker's too)
  metronome rehearse web.crm --nodes n1,n2,n3           a planned configuration
  metronome rehearse report.tar.bz2 --html out.html     an archive of crm_report, sos or pcs

Exit status 0: no errors, perhaps notes; 1: errors; 2: there is no result.";

/// Show what a cluster will do when things fail.
///
/// A simulated copy goes through every single failure of a node, link, fence device or resource. Nothing real is started
/// or stopped.
#[derive(Parser)]
#[command(name = "metronome rehearse", after_help = EXAMPLES)]
pub struct Arguments {
    /// A CIB, a file in the crm language, a report, a backup, or - for standard input; the running cluster if not given
    source: Option<PathBuf>,
    /// Take nodes, links, timeouts and quorum from this file
    #[arg(long, value_name = "FILE")]
    corosync: Option<PathBuf>,
    /// The cluster nodes, if no file names them
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    nodes: Vec<String>,
    /// Add all pairs of failures
    #[arg(long)]
    pairs: bool,
    /// Add runs with random faults, from the seeds 1 to N
    #[arg(long, value_name = "N")]
    random: Option<u16>,
    /// Rehearse at most N failures, however large the cluster is
    #[arg(long, value_name = "N")]
    sample: Option<usize>,
    /// Leave out a failure such as 'n1 hangs', or the findings about a resource or node; may be repeated
    #[arg(long, value_name = "NAME")]
    ignore: Vec<String>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    /// Write a web page with a matrix of failures by services
    #[arg(long, value_name = "FILE.html")]
    html: Option<PathBuf>,
    /// Write a scenario for each finding into this directory, for `metronome simulate`
    #[arg(long, value_name = "DIR")]
    save: Option<PathBuf>,
    /// The number of parallel runs [default: one for each processor]
    #[arg(long, short, value_name = "N")]
    jobs: Option<usize>,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{}: {error}", .path.display())]
    File { path: PathBuf, error: io::Error },
    #[error(transparent)]
    Node(#[from] ClientError),
    #[error("{0}, and `cibadmin -Q` cannot reach Pacemaker: {1}\nRun this as root on a cluster node, or name a file.")]
    NoCluster(ClientError, String),
    #[error("{0}{hint}", hint = hint(.0))]
    Rehearsal(#[from] RehearsalError),
}

fn hint(error: &RehearsalError) -> String {
    match error {
        RehearsalError::NoNodes => ": add --corosync corosync.conf, or --nodes n1,n2".to_owned(),
        RehearsalError::TooManyRuns { sample, .. } => format!(": add --sample {sample}, or a larger number"),
        RehearsalError::PcsOutput => format!("\n  metronome rehearse cib.xml --corosync {}", source::COROSYNC_CONF),
        _ => String::new(),
    }
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> Error {
    move |error| Error::File { path: path.to_owned(), error }
}

/// `rehearse`: show what a cluster will do when things fail.
pub fn rehearse(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    match run(&arguments) {
        Ok(report) => ExitCode::from(u8::from(!report.is_ok())),
        Err(error) => {
            // An error can quote a value.
            let text = Secrets::new(&[]).map(|mut secrets| secrets.hide(&error.to_string())).unwrap_or_default();
            format!("rehearse: {text}").lines().for_each(|line| eprintln!("{}", printable(line)));
            ExitCode::from(2)
        }
    }
}

fn run(arguments: &Arguments) -> Result<Report, Error> {
    let rehearsal = describe(arguments)?;
    let style = ProgressStyle::with_template("{bar:40} {pos}/{len} failures, {eta} left").expect("a valid template");
    let bar = ProgressBar::no_length().with_style(style);
    let report = rehearsal.run_with_progress(|done, all| {
        bar.set_length(all as u64);
        bar.set_position(done as u64);
    });
    bar.finish_and_clear();
    let report = report?;
    harness_tool::print(&match arguments.json {
        true => serde_json::to_string_pretty(&report).expect("plain data") + "\n",
        false => width().map_or_else(|| report.to_string(), |width| format!("{report:width$}")),
    });
    if let Some(path) = &arguments.html {
        file::write(path, report.page()).map_err(at(path))?;
    }
    if let Some(folder) = &arguments.save {
        std::fs::create_dir_all(folder).map_err(at(folder))?;
        for (number, finding) in (1..).zip(&report.findings) {
            let (path, run) = (folder.join(format!("finding-{number}.scenario")), &report.runs[finding.runs[0]]);
            let text = format!("# {}\n{}", printable(&finding.to_string()), report.scenario(run).write());
            file::write(&path, text).map_err(at(&path))?;
        }
    }
    Ok(report)
}

/// The width of the terminal, unless `COLUMNS` overrides it. Text for a pipe or file is not wrapped.
fn width() -> Option<usize> {
    let given = reading::variable("COLUMNS").and_then(|text| text.parse().ok()).filter(|&columns| columns > 0);
    given.or_else(|| Some(console::Term::stdout().size_checked()?.1)).map(usize::from)
}

fn describe(arguments: &Arguments) -> Result<Rehearsal, Error> {
    let source::Source { configuration, corosync: found } = match &arguments.source {
        Some(path) => source::read(path, arguments.corosync.is_none()).map_err(at(path))?,
        None => source::running_cluster()?,
    };
    let read = |path: &PathBuf| source::open(path).and_then(source::text).map_err(at(path));
    let given = arguments.corosync.as_ref().map(read).transpose()?;
    let mut rehearsal = Rehearsal::new(&configuration)
        .nodes(&arguments.nodes)
        .date(local_now().epoch_seconds())
        .pairs(arguments.pairs)
        .random(arguments.random.unwrap_or(0))
        .threads(arguments.jobs.unwrap_or(0));
    if let Some(text) = given.or(found) {
        rehearsal = rehearsal.corosync(&text);
    }
    if let Some(runs) = arguments.sample {
        rehearsal = rehearsal.sample(runs);
    }
    Ok(arguments.ignore.iter().fold(rehearsal, |rehearsal, name| rehearsal.ignore(name)))
}

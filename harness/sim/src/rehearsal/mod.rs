//! Rehearses failures on a simulated copy of a real cluster, and reports what goes wrong.
//!
//! ```
//! # mod harness { pub use harness_sim as sim; }
//! use harness::sim::rehearsal::{Problem, Rehearsal};
//!
//! let configuration = "primitive db ocf:heartbeat:pgsql op monitor interval=10s
//!     primitive power stonith:fence_apc params pcmk_host_list='n1 n2 n3'
//!     rsc_defaults resource-stickiness=100";
//! Rehearsal::new(configuration).nodes(&["n1", "n2", "n3"]).test(); // it survives any single failure
//!
//! let report = Rehearsal::new(&configuration.replace("n1 n2", "n2")).nodes(&["n1", "n2", "n3"]).run()?;
//! assert_eq!(report.findings[0].problem, Problem::StaysDown);
//! assert!(report.findings[0].cause.starts_with("no device can fence n1"));
//! # Ok::<(), harness_sim::rehearsal::RehearsalError>(())
//! ```
//!
//! Nothing real is contacted, and the same input gives the same report. `docs/rehearse.md` lists the failures and the
//! assumptions.

mod causes;
mod checks;
mod cluster;
mod confined;
mod failures;
mod fixes;
mod input;
mod known_agents;
mod page;
mod parse;
mod recorded;
mod redact;
mod redundancy;
mod report;
mod ring;
mod runner;
mod startup;
#[cfg(test)]
mod tests;
mod text;
mod unchecked;
mod view;
mod watch;

#[doc(hidden)]
pub use parse::read_xml;
pub use report::{Finding, Impact, Problem, Report, Run};
#[doc(hidden)]
pub use ring::is_same_ring;

use crate::BuildError;
use crate::runner::parallel::in_parallel;
use cluster::Cluster;
use failures::Failure;
use input::Input;
use runner::Checkpoint;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Runs times hosts times resource instances: more needs a [sample](Rehearsal::sample).
const MAX_WORK: usize = 500_000;
/// More runs are never made, because the report keeps each timeline.
const MAX_RUNS: usize = 20_000;
/// Hosts times resource instances: a larger cluster is refused, because each simulated member holds all histories.
const MAX_SIZE: usize = 100_000;
/// The same for members.
const MAX_MEMBERS: usize = 64;
/// The failures are run again for at most this many fixes, and only within [`MAX_WORK`].
const MAX_FIXES: usize = 5;

/// Why a cluster cannot be rehearsed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RehearsalError {
    /// The configuration or `corosync.conf` is invalid.
    #[error(transparent)]
    Invalid(#[from] BuildError),
    /// Neither the configuration nor `corosync.conf` names a node.
    #[error("the configuration names no cluster nodes")]
    NoNodes,
    /// The two files are of different clusters.
    #[error("the node list names none of the nodes of the configuration, such as '{0}'")]
    OtherNodes(String),
    /// A name that a scenario cannot hold.
    #[error("the node name '{0}' is not a host name, or is used twice")]
    NodeName(String),
    /// An argument of [`Rehearsal::ignore`] names nothing.
    #[error("no resource or failure is called '{0}'")]
    UnknownName(String),
    /// The cluster is beyond the limits.
    #[error("the limits are {MAX_MEMBERS} cluster nodes, and {MAX_SIZE} for nodes times resource instances")]
    TooLarge,
    /// It would take long, and no [sample](Rehearsal::sample) size was given.
    #[error("this cluster needs {needed} runs; a sample of {sample} takes a few minutes")]
    #[non_exhaustive]
    TooManyRuns {
        /// For all failures.
        needed: usize,
        /// A reasonable number.
        sample: usize,
    },
    /// The input is empty, or configures no resource.
    #[error("the input is empty, or has no resources")]
    NoResources,
    /// The input is a listing of pcs, which lacks parts of the configuration.
    #[error("this looks like output of pcs, which cannot be read. Use the CIB:\n  pcs cluster cib >cib.xml")]
    PcsOutput,
}

/// Describes a rehearsal.
#[derive(Clone, Default)]
#[must_use = "it does nothing until it is run"]
pub struct Rehearsal {
    configuration: String,
    corosync: Option<String>,
    nodes: Vec<String>,
    date: Option<i64>,
    pairs: bool,
    seeds: u16,
    sample: Option<usize>,
    ignored: Vec<String>,
    threads: usize,
}

impl Rehearsal {
    /// Takes a CIB as XML, its section `configuration` alone, or a configuration in the crm language.
    pub fn new(configuration: &str) -> Self {
        Rehearsal { configuration: configuration.to_owned(), ..Rehearsal::default() }
    }

    /// Takes the nodes, links, timeouts and quorum options from the text of a `corosync.conf`.
    pub fn corosync(self, text: &str) -> Self {
        Rehearsal { corosync: Some(text.to_owned()), ..self }
    }

    /// Names the cluster nodes, unless `corosync.conf` does.
    pub fn nodes<S: AsRef<str>>(self, names: &[S]) -> Self {
        Rehearsal { nodes: names.iter().map(|name| name.as_ref().to_owned()).collect(), ..self }
    }

    /// The date for rules, in seconds since 1970, unless the CIB has an `execution-date`. The default is 2026-01-01.
    pub fn date(self, seconds: i64) -> Self {
        Rehearsal { date: Some(seconds), ..self }
    }

    /// Whether to add all pairs of failures.
    pub fn pairs(self, pairs: bool) -> Self {
        Rehearsal { pairs, ..self }
    }

    /// Adds runs with random faults, from the seeds 1 to `seeds`.
    pub fn random(self, seeds: u16) -> Self {
        Rehearsal { seeds, ..self }
    }

    /// Rehearses at most this many failures, of as many kinds as possible. The limit is 20,000.
    pub fn sample(self, runs: usize) -> Self {
        Rehearsal { sample: Some(runs), ..self }
    }

    /// Leaves out a failure such as `n1 hangs`, or the findings about a resource.
    pub fn ignore(mut self, name: &str) -> Self {
        self.ignored.push(name.to_owned());
        self
    }

    /// How many runs are made at once. The default, 0, is one for each processor.
    pub fn threads(self, threads: usize) -> Self {
        Rehearsal { threads, ..self }
    }

    /// Runs all failures.
    ///
    /// # Errors
    /// See [`RehearsalError`].
    pub fn run(&self) -> Result<Report, RehearsalError> {
        self.run_with_progress(|_, _| {})
    }

    /// Runs all failures, and calls `progress` with the number of finished runs and of all runs. The count begins again
    /// for each fix that is tried.
    ///
    /// # Errors
    /// See [`RehearsalError`].
    pub fn run_with_progress(&self, progress: impl Fn(usize, usize) + Sync) -> Result<Report, RehearsalError> {
        let input = Input::read(self)?;
        let mut report = self.report(&input, &progress)?;
        let repeats = if report.is_complete() { MAX_FIXES.min(MAX_WORK / input.size / report.runs.len()) } else { 0 };
        fixes::suggest(self, &input, &mut report, repeats, &progress);
        Ok(report)
    }

    /// The report without fixes.
    fn report(&self, input: &Input, progress: &(impl Fn(usize, usize) + Sync)) -> Result<Report, RehearsalError> {
        let cluster = Cluster::new(input)?;
        let checkpoint = Checkpoint::new(&cluster)?;
        let start = checkpoint.fork().run(&Failure::none());
        let (failures, possible) = failures::choose(self, &cluster, &start)?;
        let done = AtomicUsize::new(0);
        progress(0, failures.len());
        let threads = std::num::NonZero::new(self.threads).or_else(|| std::thread::available_parallelism().ok());
        let runs = in_parallel(&failures, threads.map_or(1, usize::from), |failure| {
            let run = checkpoint.fork().run(failure);
            progress(done.fetch_add(1, Ordering::Relaxed) + 1, failures.len());
            run
        });
        let runs = std::iter::once(start).chain(runs).collect();
        Ok(Report::new(input, cluster, runs, possible))
    }

    /// Asserts that the report has no errors. It may have notes.
    ///
    /// # Panics
    /// With the report, or with the reason why there is none.
    #[track_caller]
    pub fn test(&self) {
        match self.run() {
            Ok(report) => assert!(report.is_ok(), "{report}"),
            Err(error) => panic!("{error}"),
        }
    }
}

/// `a`, `a and b`, `a, b and c`, or `a, b, c and 2 more`.
fn list<S: AsRef<str>>(names: impl IntoIterator<Item = S>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.as_ref().to_owned()).collect();
    match names.as_slice() {
        [] | [_] => names.concat(),
        [first @ .., last] if names.len() <= 4 => format!("{} and {last}", first.join(", ")),
        _ => format!("{} and {} more", names[..3].join(", "), names.len() - 3),
    }
}

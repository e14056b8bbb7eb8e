//! The result of a rehearsal, and its text.

use super::causes::Cause;
use super::cluster::Cluster;
use super::failures::Failure;
use super::fixes::Fix;
use super::{list, runner};
use crate::Line;
use crate::scenario::{At, Event, Script, Step};
use policy_core::display::report::printable;
use serde::{Serialize, Serializer};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// What can go wrong, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Problem {
    /// A service has more instances, or more promoted ones, than it may.
    RunsTwice,
    /// Another safety rule of the engine is broken. Please report that.
    BrokenRule,
    /// Two nodes switch each other off.
    MutualFencing,
    /// Nodes are fenced again whenever they return.
    FencingLoop,
    /// The cluster does not come to rest.
    Unsettled,
    /// A service does not run, or is not promoted, when the cluster has settled.
    StaysDown,
    /// A lost node cannot be fenced, although no service is down yet.
    NotFenced,
    /// A service is stopped or demoted on a healthy node.
    Interrupted,
    /// A service that has failed over is moved once more.
    MovesBack,
}

/// One problem with one cause.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// What goes wrong.
    pub problem: Problem,
    /// The services, or for problems of fencing the nodes.
    pub subjects: BTreeSet<String>,
    /// The constraint or option behind it.
    pub cause: String,
    /// A change with which the first of its runs was repeated without the problem.
    pub fix: Option<String>,
    /// Whether quorum is meant to work this way. Such a finding needs no attention.
    pub is_expected: bool,
    /// The positions in [`Report::runs`] of the runs that show it.
    pub runs: Vec<usize>,
    #[serde(skip)]
    pub(super) candidates: Vec<Fix>,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (s, is) = if self.subjects.len() == 1 { ("s", "is") } else { ("", "are") };
        let names = list(&self.subjects);
        match self.problem {
            Problem::RunsTwice => write!(f, "{names} run{s} twice"),
            Problem::BrokenRule => f.write_str("Metronome breaks a safety rule"),
            Problem::MutualFencing => write!(f, "{names} fence each other"),
            Problem::FencingLoop => write!(f, "{names} {is} fenced in a loop"),
            Problem::Unsettled => f.write_str("the cluster does not settle"),
            Problem::StaysDown => write!(f, "{names} stay{s} down"),
            Problem::NotFenced => write!(f, "{names} {is} not fenced"),
            Problem::Interrupted => write!(f, "{names} {is} interrupted on a healthy node"),
            Problem::MovesBack => write!(f, "{names} move{s} back, and {is} interrupted again"),
        }?;
        write!(f, ": {}", self.cause)
    }
}

/// What a failure does to one service.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Impact {
    /// Where it runs, or is promoted, when the cluster has settled and nothing is repaired yet.
    pub nodes: Vec<String>,
    /// For how long it ran nowhere, in the whole run.
    #[serde(rename = "outage_seconds", serialize_with = "seconds")]
    pub outage: Duration,
    /// The worst finding about it.
    pub problem: Option<Problem>,
}

fn seconds<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(time.as_millis() as f64 / 1000.0)
}

impl Impact {
    /// Whether it has [nodes](Self::nodes).
    pub fn is_up(&self) -> bool {
        !self.nodes.is_empty()
    }
}

/// A few words for a cell of the matrix.
impl fmt::Display for Impact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problem {
            Some(Problem::RunsTwice) => f.write_str("twice"),
            problem if !self.is_up() || problem == Some(Problem::StaysDown) => f.write_str("down"),
            _ if self.outage.is_zero() => f.write_str(&list(&self.nodes)),
            _ => write!(f, "{}, {:.1} s", list(&self.nodes), self.outage.as_secs_f64()),
        }
    }
}

/// The rehearsal of one failure.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Run {
    /// Such as `n1 loses power`.
    pub failure: String,
    /// The nodes that were fenced, or reset themselves.
    pub fenced: BTreeSet<String>,
    /// The services that it affects.
    pub services: BTreeMap<String, Impact>,
    /// What happened from the failure on.
    #[serde(skip)]
    pub timeline: Vec<Line>,
    #[serde(skip)]
    pub(super) faults: Failure,
    #[serde(skip)]
    pub(super) findings: Vec<Finding>,
    #[serde(skip)]
    pub(super) events: Vec<At<Event>>,
    #[serde(skip)]
    pub(super) steps: Vec<At<Step>>,
    #[serde(skip)]
    pub(super) end: Duration,
}

impl Run {
    pub(super) fn new(faults: &Failure) -> Self {
        let (fenced, services, timeline, findings, events, steps, end) = Default::default();
        Run { failure: faults.name(), faults: faults.clone(), fenced, services, timeline, findings, events, steps, end }
    }

    /// Adds a finding, without the subjects that already have one that is at least as bad.
    pub(super) fn add<'s>(&mut self, problem: Problem, subjects: impl IntoIterator<Item = &'s String>, cause: Cause) {
        let mut subjects: BTreeSet<String> = subjects.into_iter().cloned().collect();
        let is_general = subjects.is_empty();
        subjects.retain(|id| !self.findings.iter().any(|old| old.problem <= problem && old.subjects.contains(id)));
        let Cause { text: cause, fixes: candidates, is_expected, .. } = cause;
        if let Some(same) = self.findings.iter_mut().find(|old| old.problem == problem && old.cause == cause) {
            same.subjects.extend(subjects);
        } else if is_general || !subjects.is_empty() {
            self.findings.push(Finding {
                problem,
                subjects,
                cause,
                fix: None,
                is_expected,
                runs: Vec::new(),
                candidates,
            });
        }
    }

    /// Whether it has a finding that is not [expected](Finding::is_expected).
    pub fn needs_attention(&self) -> bool {
        self.findings.iter().any(|finding| !finding.is_expected)
    }
}

/// The result of a rehearsal. It displays as text, and serializes as the JSON of `metronome rehearse`.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// The worst first.
    pub findings: Vec<Finding>,
    /// What the input does not say, in sentences.
    pub assumptions: Vec<String>,
    /// The number of failures, of which the runs may be a sample.
    pub possible: usize,
    /// The first has no failure, and lists all services that are meant to run.
    pub runs: Vec<Run>,
    #[serde(skip)]
    pub(super) script: Script,
}

impl Report {
    pub(super) fn new(cluster: Cluster, runs: Vec<Run>, possible: usize) -> Self {
        let mut merged = BTreeMap::<_, Finding>::new();
        for (at, run) in runs.iter().enumerate() {
            for new in &run.findings {
                let finding = merged.entry((new.problem, &new.cause)).or_insert_with(|| new.clone());
                finding.subjects.extend(new.subjects.iter().cloned());
                finding.runs.push(at);
            }
        }
        let mut findings: Vec<Finding> = merged.into_values().collect();
        findings.sort_by_key(|finding| (finding.is_expected, finding.problem, finding.runs[0]));
        let Cluster { script, mut assumptions, mut present, .. } = cluster;
        present.retain(|id, nodes| {
            runs[0].services.get(id).is_some_and(|it| nodes.iter().any(|node| !it.nodes.contains(node)))
        });
        if !present.is_empty() {
            assumptions
                .push(format!("Moved or stopped by the scheduler before any failure: {}.", list(present.keys())));
        }
        Report { findings, assumptions, possible, runs, script }
    }

    /// Whether nothing needs attention.
    pub fn is_ok(&self) -> bool {
        !self.runs.iter().any(Run::needs_attention)
    }

    /// Such as `41 failures rehearsed, 2 need attention`.
    pub fn summary(&self) -> String {
        let count = self.runs.len() - 1;
        let of = if count < self.possible { format!(" of {}", self.possible) } else { String::new() };
        let verdict = match self.runs.iter().filter(|run| run.needs_attention()).count() {
            _ if self.runs[0].needs_attention() => "and the cluster needs attention even without one".to_owned(),
            0 => "none needs attention".to_owned(),
            1 => "1 needs attention".to_owned(),
            several => format!("{several} need attention"),
        };
        format!("{count}{of} failures rehearsed, {verdict}")
    }

    /// A scenario that repeats one of its runs exactly.
    pub fn scenario(&self, run: &Run) -> Script {
        let mut script = Script { steps: run.steps.clone(), ..self.script.clone() };
        let scenario = &mut script.scenario;
        (scenario.title, scenario.seed, scenario.until) = (run.failure.clone(), Some(runner::SEED), Some(run.end));
        scenario.events.extend(run.events.iter().cloned());
        script
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.summary())?;
        let failure = |&at: &usize| self.runs[at].failure.as_str();
        let width = self.findings.iter().map(|it| failure(&it.runs[0]).chars().count()).max().unwrap_or(0);
        let mut row = |left: &str, right: String| writeln!(f, "  {:width$}   {}", printable(left), printable(&right));
        for finding in &self.findings {
            let note = if finding.is_expected { "as designed, " } else { "" };
            row(failure(&finding.runs[0]), format!("{note}{finding}"))?;
            if finding.runs.len() > 1 {
                row("", format!("also: {}", list(finding.runs[1..].iter().map(failure))))?;
            }
            finding.fix.iter().try_for_each(|fix| row("", format!("confirmed fix: {fix}")))?;
        }
        writeln!(f, "\nAssumptions:")?;
        self.assumptions.iter().try_for_each(|assumption| writeln!(f, "  {}", printable(assumption)))
    }
}

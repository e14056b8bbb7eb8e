//! The result of a rehearsal.

use super::causes::Cause;
use super::cluster::Cluster;
use super::failures::Failure;
use super::fixes::Fix;
use super::input::Input;
use super::{list, runner};
use crate::Line;
use crate::scenario::{At, Event, Script, Step};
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
    /// The configuration or its status shows a mistake or a risk, without any run.
    Misconfigured,
    /// All nodes are up, but a clone runs on only one, or two services share one that are meant to be apart.
    NotRedundant,
}

impl Problem {
    fn describe(self, subjects: &BTreeSet<String>) -> String {
        let (s, is) = if subjects.len() == 1 { ("s", "is") } else { ("", "are") };
        let names = list(subjects);
        match self {
            Problem::RunsTwice => format!("{names} run{s} twice"),
            Problem::BrokenRule => "Metronome breaks a safety rule".to_owned(),
            Problem::MutualFencing => format!("{names} fence each other"),
            Problem::FencingLoop => format!("{names} {is} fenced in a loop"),
            Problem::Unsettled => "the cluster does not settle".to_owned(),
            Problem::StaysDown => format!("{names} stay{s} down"),
            Problem::NotFenced => format!("{names} {is} not fenced"),
            Problem::Interrupted => format!("{names} {is} interrupted on a healthy node"),
            Problem::MovesBack => format!("{names} move{s} back, and {is} interrupted again"),
            Problem::Misconfigured => names,
            Problem::NotRedundant => format!("{names} {is} not redundant"),
        }
    }
}

/// One cause, with the worst problem that it leads to.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Finding {
    /// What goes wrong.
    pub problem: Problem,
    /// The services, or for problems of fencing the nodes.
    pub subjects: BTreeSet<String>,
    /// The constraint or option behind it.
    pub cause: String,
    /// A change with which all failures were run again, without this finding and without a new error.
    pub fix: Option<String>,
    /// The [fix](Self::fix) as a command of crm, and as one of pcs.
    pub commands: Vec<String>,
    /// Whether this is a note and not an error: the configuration asks for it, or it is a risk to know about.
    pub is_expected: bool,
    /// The positions in [`Report::runs`] of the runs that show it. A finding that needs no failure has the first run.
    pub runs: Vec<usize>,
    /// The lesser problems that have the same cause, each as a finding without runs.
    further: Vec<Finding>,
    /// Equal for findings with the same cause.
    #[serde(skip)]
    pub(super) key: String,
    #[serde(skip)]
    pub(super) candidates: Vec<Fix>,
    /// As in [`Cause`].
    #[serde(skip)]
    is_placement: bool,
    #[serde(skip)]
    is_derived: bool,
}

impl Finding {
    /// Its runs, unless it was found without any.
    pub(super) fn failures(&self) -> &[usize] {
        if self.problem == Problem::Misconfigured { &[] } else { &self.runs }
    }

    /// Makes one finding of those with the same cause. Errors come first, and then the worst.
    fn merge(runs: &[Run]) -> Vec<Finding> {
        let mut all: Vec<_> =
            (0..).zip(runs).flat_map(|(at, run)| run.findings.iter().map(move |it| (at, it))).collect();
        all.sort_by_key(|(_, it)| (it.is_expected, it.problem, it.is_derived));
        let mut merged = BTreeMap::<&String, Finding>::new();
        for (at, new) in all {
            let explains = |old: &Finding| {
                old.is_placement
                    && (old.problem, old.is_expected) == (new.problem, new.is_expected)
                    && old.subjects.is_superset(&new.subjects)
            };
            let origin = new.is_derived.then(|| merged.iter().find(|(_, old)| explains(old))).flatten();
            let finding = merged.entry(origin.map_or(&new.key, |(&key, _)| key)).or_insert_with(|| new.clone());
            match new.problem {
                same if same == finding.problem => finding.subjects.extend(new.subjects.iter().cloned()),
                Problem::Misconfigured => continue,
                lesser => match finding.further.iter_mut().find(|old| old.problem == lesser) {
                    Some(old) => old.subjects.extend(new.subjects.iter().cloned()),
                    None => finding.further.push(new.clone()),
                },
            }
            if !finding.runs.contains(&at) {
                finding.runs.push(at);
            }
        }
        let mut findings: Vec<Finding> = merged.into_values().collect();
        findings.sort_by_key(|finding| (finding.is_expected, finding.problem, finding.runs[0]));
        findings
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = self.problem.describe(&self.subjects);
        write!(f, "{what}{}{}", if what.is_empty() { "" } else { ": " }, self.cause)?;
        self.further.iter().try_for_each(|it| match it.problem {
            Problem::StaysDown if it.cause != self.cause => write!(f, "; also, {it}"),
            problem => write!(f, "; also, {}", problem.describe(&it.subjects)),
        })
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
    pub(super) states: Vec<crate::report::StateChange>,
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
        let (fenced, services, timeline, states, findings, events, steps, end) = Default::default();
        let (failure, faults) = (faults.name(), faults.clone());
        Run { failure, faults, fenced, services, timeline, states, findings, events, steps, end }
    }

    /// Adds a finding, without the subjects that already have one that is at least as bad.
    pub(super) fn add<'s>(&mut self, problem: Problem, subjects: impl IntoIterator<Item = &'s String>, cause: Cause) {
        let mut subjects: BTreeSet<String> = subjects.into_iter().cloned().collect();
        let is_general = subjects.is_empty();
        let Cause { text: cause, fixes: candidates, is_expected, key, is_placement, is_derived, .. } = cause;
        let covers = |old: &Finding| {
            problem < Problem::Misconfigured && old.problem <= problem && (is_expected || !old.is_expected)
        };
        subjects.retain(|id| !self.findings.iter().any(|old| covers(old) && old.subjects.contains(id)));
        if let Some(same) = self.findings.iter_mut().find(|old| old.problem == problem && old.cause == cause) {
            same.subjects.extend(subjects);
        } else if is_general || !subjects.is_empty() {
            self.findings.push(Finding {
                problem,
                subjects,
                key: key.unwrap_or_else(|| cause.clone()),
                cause,
                fix: None,
                commands: Vec::new(),
                further: Vec::new(),
                is_expected,
                runs: Vec::new(),
                candidates,
                is_placement,
                is_derived,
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
    /// The name and the nodes of the cluster, and the date of the input, in sentences.
    pub input: String,
    /// The errors and then the notes, each with the worst first.
    pub findings: Vec<Finding>,
    /// What the input does not say, in sentences.
    pub assumptions: Vec<String>,
    /// What the rehearsal cannot tell about this cluster, in sentences.
    pub unchecked: Vec<String>,
    /// The number of failures, of which the runs may be a sample.
    pub possible: usize,
    /// The first has no failure, and lists all services that are meant to run.
    pub runs: Vec<Run>,
    #[serde(skip)]
    pub(super) script: Script,
}

impl Report {
    pub(super) fn new(input: &Input, cluster: Cluster, runs: Vec<Run>, possible: usize) -> Self {
        let findings = Finding::merge(&runs);
        let Cluster { script, mut assumptions, mut present, unchecked, .. } = cluster;
        present.retain(|id, nodes| {
            runs[0].services.get(id).is_some_and(|it| nodes.iter().any(|node| !it.nodes.contains(node)))
        });
        if !present.is_empty() {
            assumptions
                .push(format!("Moved or stopped by the scheduler before any failure: {}.", list(present.keys())));
        }
        Report { input: input.description.clone(), findings, assumptions, unchecked, possible, runs, script }
    }

    /// Whether it has all failures, and not a sample.
    pub(super) fn is_complete(&self) -> bool {
        self.runs.len() > self.possible
    }

    /// Whether nothing needs attention.
    pub fn is_ok(&self) -> bool {
        !self.runs.iter().any(Run::needs_attention)
    }

    /// The counts in one line, such as `41 failures rehearsed, 2 errors need attention (1 note)`.
    pub fn summary(&self) -> String {
        let of = if self.is_complete() { String::new() } else { format!(" of {}", self.possible) };
        let notes = self.findings.iter().filter(|finding| finding.is_expected).count();
        let verdict = match self.findings.len() - notes {
            0 => "none needs attention".to_owned(),
            1 => "1 error needs attention".to_owned(),
            several => format!("{several} errors need attention"),
        };
        let notes = match notes {
            0 => String::new(),
            1 => " (1 note)".to_owned(),
            several => format!(" ({several} notes)"),
        };
        format!("{}{of} failures rehearsed, {verdict}{notes}", self.runs.len() - 1)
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

//! The changes that a report may suggest, and their test against all failures.
//!
//! A run shows only that a finding has gone, not why a setting was there. So each kind adds a safeguard, or deletes
//! what `move` or `ban` has left behind. None removes or softens another constraint, or ends a maintenance.

use super::cluster::{Cluster, watchdog};
use super::input::{Input, elements, options};
use super::startup::append;
use super::{Finding, Rehearsal, Report, Run, list, runner};
use cib_core::cib::pairs;
use cib_core::options::cluster_option;
use cib_core::quoting;
use cib_core::xml::Document;
use std::fmt;
use totem_core::config::Voting;

/// At most this many fixes are tried for a report.
const MAX_CANDIDATES: usize = 20;
/// An interval that other monitors are unlikely to have, and a generous timeout.
const MONITOR: (&str, &str) = ("31s", "120s");

/// The strings are ids, and then names and values.
#[derive(Clone, Debug)]
pub(super) enum Fix {
    DeleteLeftover(String),
    /// Restores the default of a cluster option.
    Option(&'static str, &'static str),
    Meta(String, &'static str, &'static str),
    /// Sets `pcmk_delay_base`.
    Delay(String, String),
    /// Adds a monitor, perhaps for the promoted role.
    Monitor(String, bool),
    /// Switches on a key of the section `quorum`.
    Quorum(&'static str),
}

impl fmt::Display for Fix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fix::DeleteLeftover(id) => write!(f, "delete {id}, if the reason for that move or ban is gone"),
            Fix::Option(name @ ("stonith-enabled" | "fencing-enabled"), value) => {
                write!(f, "set the cluster option {name}={value}, once you have tested the fence devices")
            }
            Fix::Option(name, value) => write!(f, "set the cluster option {name}={value}"),
            Fix::Meta(id, name, value) => write!(f, "give {id} the meta-attribute {name}={value}"),
            Fix::Delay(id, value) => {
                let release = if value.contains(':') { " (Pacemaker 2.1.2 or later)" } else { "" };
                write!(f, "give {id} the parameter pcmk_delay_base={value}{release}")
            }
            Fix::Monitor(id, false) => write!(f, "give {id} the operation monitor"),
            Fix::Monitor(id, true) => write!(f, "give {id} the operation monitor with role=Promoted"),
            Fix::Quorum(key) => write!(f, "set {key}: 1 in corosync.conf on all nodes, while the cluster is stopped"),
        }
    }
}

impl Fix {
    /// The deletion of a constraint, if `move` or `ban` has made it.
    pub(super) fn leftover(id: &str) -> Option<Fix> {
        (id.starts_with("cli-ban-") || id.starts_with("cli-prefer-")).then(|| Fix::DeleteLeftover(id.to_owned()))
    }

    /// Gives an option its newer name if the CIB has that, because the older one is then ignored.
    fn spelled_as_in(self, cib: &Document) -> Fix {
        let Fix::Option(name, value) = self else { return self };
        let is_set = |newer: &&str| options(cib, name).iter().any(|&pair| cib.attr(pair, "name") == Some(newer));
        Fix::Option(cluster_option(name).map(|it| it.name).filter(is_set).unwrap_or(name), value)
    }

    /// The commands for crm and for pcs. `None` if they have a control character, which crm refuses.
    fn commands(&self) -> Option<[String; 2]> {
        let both = |crm: &[&str], pcs: &[&str]| {
            let pcs = pcs.iter().fold("pcs".to_owned(), |line, word| format!("{line} {}", quoting::shell(word)));
            [quoting::crm_command(crm), pcs]
        };
        let commands = match self {
            Fix::DeleteLeftover(id) => both(&["configure", "delete", id], &["constraint", "remove", id]),
            Fix::Option(name, value) => {
                let pair = format!("{name}={value}");
                both(&["configure", "property", &pair], &["property", "set", &pair])
            }
            Fix::Meta(id, name, value) => both(
                &["resource", "meta", id, "set", name, value],
                &["resource", "meta", id, &format!("{name}={value}")],
            ),
            Fix::Delay(id, value) => both(
                &["resource", "param", id, "set", "pcmk_delay_base", value],
                &["stonith", "update", id, &format!("pcmk_delay_base={value}")],
            ),
            Fix::Monitor(id, promoted) => {
                let (interval, timeout) = MONITOR;
                let (suffix, role) = if *promoted { (":Promoted", &["role=Promoted"][..]) } else { ("", &[][..]) };
                let times = [format!("interval={interval}"), format!("timeout={timeout}")];
                both(
                    &["configure", "monitor", &format!("{id}{suffix}"), &format!("{interval}:{timeout}")],
                    &[&["resource", "op", "add", id, "monitor", &times[0], &times[1]], role].concat(),
                )
            }
            Fix::Quorum(key) => {
                both(&["corosync", "set", &format!("quorum.{key}"), "1"], &["quorum", "update", &format!("{key}=1")])
            }
        };
        (!commands[0].contains(char::is_control)).then_some(commands)
    }

    /// `None` if there is nothing to change, or the change could do harm.
    pub(super) fn apply(&self, mut input: Input) -> Option<Input> {
        let cib = &mut input.cib;
        let find = |cib: &Document, id: &str| {
            let sections = ["resources", "constraints"].into_iter().flat_map(|name| elements(cib, name));
            sections.into_iter().find_map(|section| cib.find_id(section, id))
        };
        match self {
            Fix::DeleteLeftover(id) => cib.remove(find(cib, id)?),
            // The real quorum options are unknown.
            Fix::Option("no-quorum-policy", _) | Fix::Quorum(_) if !input.has_corosync => return None,
            // The users of DLM cannot stop without quorum.
            Fix::Option("no-quorum-policy", _)
                if elements(cib, "primitive").iter().any(|&it| cib.attr(it, "type") == Some("controld")) =>
            {
                return None;
            }
            Fix::Option(name, value) => {
                let pair = options(cib, name).into_iter().find(|&it| cib.attr(it, "name") == Some(name))?;
                // The other policies are safeguards themselves.
                (*name != "no-quorum-policy" || cib.attr(pair, "value") == Some("ignore")).then_some(())?;
                cib.set_attr(pair, "value", value);
            }
            Fix::Meta(id, name, value) => {
                let resource = find(cib, id)?;
                pairs::put(cib, resource, "meta_attributes", "suggested", name, value);
            }
            Fix::Delay(id, value) => {
                let resource = find(cib, id)?;
                pairs::put(cib, resource, "instance_attributes", "suggested", "pcmk_delay_base", value);
            }
            Fix::Monitor(id, promoted) => {
                let resource = find(cib, id)?;
                // Other agents may forbid a monitor.
                matches!(cib.attr(resource, "provider")?, "heartbeat" | "pacemaker" | "linbit").then_some(())?;
                let all = cib.child(resource, "operations").unwrap_or_else(|| cib.append(resource, "operations"));
                let op = append(cib, all, "op", &[("id", "suggested"), ("name", "monitor"), ("interval", MONITOR.0)]);
                if *promoted {
                    cib.set_attr(op, "role", "Promoted");
                }
            }
            Fix::Quorum(key) => {
                let watchdog_counts =
                    |it: &Input| watchdog(&it.cib).is_some() && it.watchdog_obstacle(Voting::CURRENT).is_none();
                let has_counted = watchdog_counts(&input);
                input.script.scenario.quorum.retain(|(name, _)| name != key);
                input.script.scenario.quorum.push(((*key).to_owned(), "1".to_owned()));
                // No run shows that loss while a fence device works.
                (!has_counted || watchdog_counts(&input)).then_some(())?;
            }
        }
        Some(input)
    }
}

/// Gives the worst errors the first fix with which they are gone, and no failure has a new error. It repeats the whole
/// rehearsal at most `repeats` times.
pub(super) fn suggest(
    rehearsal: &Rehearsal,
    input: &Input,
    report: &mut Report,
    mut repeats: usize,
    progress: &(impl Fn(usize, usize) + Sync),
) {
    let errors = report.findings.iter().enumerate().filter(|(_, it)| !it.is_expected);
    let candidates =
        errors.flat_map(|(at, it)| it.candidates.iter().map(move |fix| (at, fix.clone().spelled_as_in(&input.cib))));
    for (at, fix) in candidates.take(MAX_CANDIDATES).collect::<Vec<_>>() {
        let finding = &report.findings[at];
        if finding.fix.is_some() {
            continue;
        }
        if repeats == 0 {
            let text = "Further fixes, since each has to be tried against all failures.";
            return report.unchecked.push(text.to_owned());
        }
        let (Some(commands), Some(changed)) = (fix.commands(), fix.apply(input.clone())) else { continue };
        let Some(effect) = immediate_effect(input, &changed) else { continue };
        let Ok(cluster) = Cluster::new(&changed) else { continue };
        let first = runner::Checkpoint::new(&cluster).map(|it| it.run(&report.runs[finding.runs[0]].faults));
        if !first.is_ok_and(|run| is_better(report, finding, &run)) {
            continue;
        }
        repeats -= 1;
        let again = rehearsal.report(&changed, progress);
        if again.is_ok_and(|again| again.is_complete() && again.runs.iter().all(|run| is_better(report, finding, run)))
        {
            (report.findings[at].fix, report.findings[at].commands) =
                (Some(format!("{fix}{effect}")), commands.to_vec());
        }
    }
}

/// What a change does at once in the recorded state, as an addition to its text. `None` if it fences a node or stops a
/// service.
fn immediate_effect(input: &Input, changed: &Input) -> Option<String> {
    if elements(&input.cib, "lrm_resource").is_empty() {
        return Some(String::new());
    }
    let plan = |it: &Input| policy_core::Cluster::from_cib(it.cib.clone()).ok()?.plan(it.date).ok();
    let (before, after) = (plan(input)?, plan(changed)?);
    let is_within = |new: Vec<&str>, old: Vec<&str>| new.iter().all(|it| old.contains(it));
    (is_within(after.fenced(), before.fenced()) && is_within(after.unplaced(), before.unplaced())).then_some(())?;
    let changes = list(after.changes().iter().filter(|it| !before.changes().contains(it)).map(ToString::to_string));
    Some(if changes.is_empty() { changes } else { format!(". The cluster will then at once {changes}") })
}

/// Whether a run with a fix has neither the finding, nor an error that its failure did not have before.
fn is_better(report: &Report, finding: &Finding, run: &Run) -> bool {
    let before = report.runs.iter().find(|old| old.failure == run.failure).map_or(&[][..], |old| &old.findings);
    let is_known = |new: &Finding| {
        let is_same = |old: &Finding| old.problem == new.problem && old.subjects.is_superset(&new.subjects);
        before.iter().any(|old| old.key != finding.key && !old.is_expected && is_same(old))
    };
    run.findings.iter().all(|new| new.is_expected || is_known(new))
}

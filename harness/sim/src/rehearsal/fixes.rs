//! Changes that may remove a finding, and the second run that confirms one.

use super::cluster::Cluster;
use super::failures::Failure;
use super::input::{Input, elements, section};
use super::startup::append;
use super::{Finding, Problem, Report, Run, runner};
use cib_core::cib::pairs;
use cib_core::options::cluster_option;
use cib_core::xml::Document;
use std::fmt;

/// At most this many fixes are tried for a finding.
const CANDIDATES: usize = 4;
const STICKINESS: &str = "1000";

/// The strings are ids, and then names and values.
#[derive(Clone, Debug)]
pub(super) enum Fix {
    Delete(String),
    /// Makes a colocation that keeps resources apart optional.
    Soften(String),
    Option(&'static str, &'static str),
    Meta(String, &'static str, &'static str),
    Parameter(String, &'static str, String),
    Stickiness,
    /// Adds a monitor, perhaps for the promoted role.
    Monitor(String, bool),
    DefaultOnFail(String),
    Cleanup(String),
    /// Switches on a key of the section `quorum`.
    Quorum(&'static str),
}

impl fmt::Display for Fix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fix::Delete(id) if id.starts_with("cli-") => write!(f, "delete {id}, which a move or ban has left behind"),
            Fix::Delete(id) => write!(f, "delete the constraint {id}"),
            Fix::Soften(id) => write!(f, "give {id} the score -500"),
            Fix::Option(name, value) => write!(f, "set the cluster option {name}={value}"),
            Fix::Meta(id, name, value) => write!(f, "give {id} the meta-attribute {name}={value}"),
            Fix::Parameter(id, name, value) => write!(f, "give {id} the parameter {name}={value}"),
            Fix::Stickiness => write!(f, "set resource-stickiness={STICKINESS} in rsc_defaults"),
            Fix::Monitor(id, false) => write!(f, "give {id} the operation monitor interval=13s"),
            Fix::Monitor(id, true) => write!(f, "give {id} the operation monitor interval=13s role=Promoted"),
            Fix::DefaultOnFail(id) => write!(f, "remove on-fail from the operations of {id}"),
            Fix::Cleanup(id) => write!(f, "clean up the old failures of {id}"),
            Fix::Quorum(key) => write!(f, "set {key}: 1 in corosync.conf"),
        }
    }
}

impl Fix {
    /// `None` if there is nothing to change.
    fn apply(&self, mut input: Input) -> Option<Input> {
        let cib = &mut input.cib;
        let find = |cib: &Document, id: &str| {
            let sections = ["resources", "constraints"].into_iter().flat_map(|name| elements(cib, name));
            sections.into_iter().find_map(|section| cib.find_id(section, id))
        };
        let named = |cib: &Document, matches: &dyn Fn(&str) -> bool| {
            elements(cib, "nvpair")
                .into_iter()
                .filter(|&pair| cib.attr(pair, "name").is_some_and(matches))
                .collect::<Vec<_>>()
        };
        match self {
            Fix::Delete(id) => cib.remove(find(cib, id)?),
            Fix::Soften(id) => cib.set_attr(find(cib, id)?, "score", "-500"),
            // These fixes restore defaults.
            Fix::Option(name, value) => {
                let option = cluster_option(name)?;
                cib.set_attr(*named(cib, &|name| option.is_called(name)).first()?, "value", value);
            }
            Fix::Meta(id, name, value) => {
                let resource = find(cib, id)?;
                pairs::put(cib, resource, "meta_attributes", "suggested", name, value);
            }
            Fix::Parameter(id, name, value) => {
                let resource = find(cib, id)?;
                pairs::put(cib, resource, "instance_attributes", "suggested", name, value);
            }
            Fix::Stickiness => {
                let defaults = section(cib, "rsc_defaults");
                pairs::put(cib, defaults, "meta_attributes", "suggested", "resource-stickiness", STICKINESS);
            }
            Fix::Monitor(id, promoted) => {
                let resource = find(cib, id)?;
                let all = cib.child(resource, "operations").unwrap_or_else(|| cib.append(resource, "operations"));
                let op = append(cib, all, "op", &[("id", "suggested"), ("name", "monitor"), ("interval", "13s")]);
                if *promoted {
                    cib.set_attr(op, "role", "Promoted");
                }
            }
            Fix::DefaultOnFail(id) => {
                let parts: Vec<_> = cib.descendants(find(cib, id)?).collect();
                parts.into_iter().for_each(|part| cib.remove_attr(part, "on-fail"));
            }
            Fix::Cleanup(id) => {
                let counts = named(cib, &|name| name.split('#').next() == Some(&format!("fail-count-{id}")));
                counts.first()?;
                counts.into_iter().for_each(|count| cib.remove(count));
            }
            Fix::Quorum(key) => {
                input.script.scenario.quorum.retain(|(name, _)| name != key);
                input.script.scenario.quorum.push(((*key).to_owned(), "1".to_owned()));
            }
        }
        Some(input)
    }
}

/// The first fix with which everything still starts, the finding is gone, and nothing as bad has appeared.
pub(super) fn confirmed(input: &Input, report: &Report, finding: &Finding) -> Option<String> {
    let (start, run) = (&report.runs[0], &report.runs[finding.runs[0]]);
    let is_known = |before: &Run, new: &Finding| {
        before.findings.iter().any(|old| old.problem == new.problem && old.subjects.is_superset(&new.subjects))
    };
    let remains = |new: &Finding| {
        let is_alike = new.problem == finding.problem || new.problem.min(finding.problem) >= Problem::Interrupted;
        is_alike && (finding.subjects.is_empty() || !new.subjects.is_disjoint(&finding.subjects))
    };
    let helps = |fix: &Fix| {
        let cluster = Cluster::new(&fix.apply(input.clone())?).ok()?;
        let again = runner::run(&cluster, &run.faults).ok()?;
        let is_harmless = |new: &Finding| {
            !remains(new) && (new.problem >= Problem::Interrupted || new.is_expected || is_known(run, new))
        };
        let starts = || {
            runner::run(&cluster, &Failure::none()).is_ok_and(|it| it.findings.iter().all(|new| is_known(start, new)))
        };
        (again.findings.iter().all(is_harmless) && starts()).then(|| fix.to_string())
    };
    finding.candidates.iter().take(CANDIDATES).find_map(helps)
}

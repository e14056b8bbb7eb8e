//! Checks the configuration in a scenario before it runs.

use cib_core::xml::Document;
use harness_node::empty_cib;
use harness_sim::scenario::{CibEdit, Condition, Event, Scenario, ScenarioError, Script, Step};
use std::collections::BTreeSet;

/// Checks the configuration, later changes of it, and that all resources in the scenario exist. After a command that
/// may change anything, that is left to the run.
///
/// # Errors
/// The first error and its position.
pub(super) fn check(text: &str, script: &Script) -> Result<(), ScenarioError> {
    let scenario = &script.scenario;
    let mut doc = empty_cib();
    let line = scenario.configuration_line;
    if scenario.configuration.trim_start().starts_with('<') {
        let cib = harness_sim::Builder::cib(&scenario.configuration);
        doc = cib.map_err(|error| ScenarioError { line, column: 1, what: error.to_string() })?;
    } else {
        configure(&mut doc, &scenario.configuration, line)?;
    }
    if script.steps.iter().any(|step| matches!(step.what, Step::Command(..) | Step::Cib(CibEdit::Push))) {
        return Ok(());
    }
    for event in &scenario.events {
        match &event.what {
            Event::Configure(more, line) => configure(&mut doc, more, *line)?,
            // The effect of these commands is known only in the run, which checks names, too.
            Event::Crm(line)
                if matches!(line.split_whitespace().nth(1), Some("rename" | "modgroup" | "set" | "rm")) =>
            {
                return Ok(());
            }
            Event::Crm(line) => {
                if let Some(ids) = line.strip_prefix("configure delete ") {
                    let unknown = ids.split_whitespace().find(|id| doc.find_id(doc.root(), id).is_none());
                    if let Some(id) = unknown {
                        let what = format!("there is no object with the id '{id}'");
                        return Err(ScenarioError { line: event.line, column: column(text, event.line, id), what });
                    }
                } else if let Some(more) = line.strip_prefix("configure ") {
                    let column = column(text, event.line, more);
                    configure(&mut doc, more, event.line)
                        .map_err(|error| ScenarioError { column: error.column + column - 1, ..error })?;
                }
            }
            _ => {}
        }
    }
    resources(text, scenario, &doc)
}

/// Applies configuration text that begins on `line` of the file.
fn configure(doc: &mut Document, text: &str, line: usize) -> Result<(), ScenarioError> {
    let text = format!("{text}\n");
    if let Err(error) = cib_core::crmsh::parse(&text) {
        let expected = error.expected.join(", ");
        let what = if expected.is_empty() { error.to_string() } else { format!("{error}\n  expected: {expected}") };
        return Err(ScenarioError { line: line + error.line.saturating_sub(1), column: error.column, what });
    }
    cib_core::crmsh::configure(doc, &text).map(|_| ()).map_err(|error| {
        let error = error.to_string();
        let (below, column) = best_place(&text, &error);
        ScenarioError { line: line + below, column, what: error }
    })
}

/// Finds a place for an error that has none: the line that has the most words of the message, and the column of the
/// last of them.
fn best_place(text: &str, message: &str) -> (usize, usize) {
    let words: BTreeSet<&str> =
        message.split_whitespace().map(|w| w.trim_matches(|c: char| !c.is_alphanumeric())).collect();
    let shared = |line: &str| line.split_whitespace().filter(|w| words.contains(w)).count();
    let best = text.lines().enumerate().max_by_key(|(i, line)| (shared(line), std::cmp::Reverse(*i)));
    let Some((at, line)) = best.filter(|(_, line)| shared(line) > 0) else { return (0, 1) };
    let last = line.split_whitespace().rfind(|w| words.contains(w)).and_then(|w| line.rfind(w)).unwrap_or(0);
    (at, line[..last].chars().count() + 1)
}

/// The column of `part` in a line of the file, from 1.
fn column(text: &str, line: usize, part: &str) -> usize {
    let line = text.lines().nth(line.saturating_sub(1)).unwrap_or("");
    line.find(part).map_or(1, |byte| line[..byte].chars().count() + 1)
}

/// Checks that every resource in the scenario is configured.
fn resources(text: &str, scenario: &Scenario, doc: &Document) -> Result<(), ScenarioError> {
    let top = doc.path(doc.root(), &["configuration", "resources"]);
    let known: BTreeSet<&str> = top.into_iter().flat_map(|t| doc.descendants(t)).filter_map(|n| doc.id(n)).collect();
    let primitive = |n| matches!(doc.name(n), "primitive" | "group" | "clone" | "master");
    let names = top.into_iter().flat_map(|t| doc.descendants(t)).filter(|&n| primitive(n)).filter_map(|n| doc.id(n));
    let names: Vec<&str> = names.collect();
    let bundles = || top.into_iter().flat_map(|t| doc.children_named(t, "bundle")).filter_map(|n| doc.id(n));
    let is_instance = |name: &str| name.rsplit_once(':').is_some_and(|(id, _)| known.contains(id));
    let is_known = |name: &str| {
        known.contains(name) || is_instance(name) || bundles().any(|id| name.starts_with(&format!("{id}-")))
    };
    let unknown = |(line, name): &(usize, &str)| (*line > 0 && !is_known(name)).then_some((*line, (*name).to_owned()));
    match named(scenario).iter().find_map(unknown) {
        None => Ok(()),
        Some((line, name)) => {
            let column = column(text, line, &name);
            let what = format!("expected a resource ({}), found '{name}'", names.join(", "));
            Err(ScenarioError { line, column, what })
        }
    }
}

/// The resources that events and expectations name, with their lines.
fn named(scenario: &Scenario) -> Vec<(usize, &str)> {
    let events = scenario.events.iter().filter_map(|e| match &e.what {
        Event::Kill(resource, _) | Event::Agent { resource, .. } => Some((e.line, resource.as_str())),
        _ => None,
    });
    let expected = scenario.expectations.iter().filter_map(|e| Some((e.line, of_condition(&e.what)?)));
    let lasting = scenario.invariants.iter().filter_map(|i| Some((i.line, of_condition(&i.condition)?)));
    let recovered = scenario.recoveries.iter().map(|r| (r.line, r.resource.as_str()));
    events.chain(expected).chain(lasting).chain(recovered).collect()
}

fn of_condition(condition: &Condition) -> Option<&str> {
    match condition {
        Condition::Not(inner) => of_condition(inner),
        Condition::Started(r, _) | Condition::Promoted(r, _) | Condition::Stopped(r, _) => Some(r),
        Condition::Instances(r, _) | Condition::FailCount(r, _, _) => Some(r),
        Condition::AtMostOne(r) | Condition::AtMostOnePromoted(r) => Some(r),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_line_and_column() {
        let wrong = |text: &str| check(text, &Script::read(text).unwrap()).unwrap_err().to_string();
        let head = "nodes a b\nconfigure {\n primitive ip ocf:heartbeat:IPaddr2\n}\n";
        assert_eq!(wrong(&format!("{head}by 5s web started\n")), "5:7: expected a resource (ip), found 'web'");
        assert!(wrong("nodes a\nconfigure {\n\n primitiv ip Dummy\n}\n").starts_with("4:2: "));
        assert!(wrong(&format!("{head}at 5s configure {{\n clon x ip\n}}\n")).starts_with("6:2: "));
        assert!(wrong(&format!("{head}at 5s crm configure clon x ip\n")).starts_with("5:21: "));
        assert!(wrong(&format!("{head}at 5s crm configure delete ip web\n")).starts_with("5:31: there is no object"));
        let stray = wrong("nodes a\nconfigure {\n primitive ip Dummy\n colocation x inf: ip nothere\n}\n");
        assert!(stray.starts_with("4:23: "), "{stray}");
        let text = format!("{head}at 5s kill ip on a\nalways at most one ip\n");
        assert_eq!(check(&text, &Script::read(&text).unwrap()), Ok(()));
    }
}

//! The last things that happened to resources, in sentences, for `crm status` and `metronome why`.

use super::{DUPLICATE_WINDOW_MS, History, Part, Period, day_and_time, nodes, quoted, time_of_day};
use crate::NodeClient;
use cib_core::xml::Document;
use harness_node::RecordQuestion;
use harness_node::journal::Entry;
use harness_node::journal::incident::{Incident, find_incidents};
use policy_core::display::report::printable;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// These sentences are an addition, for which `crm status` does not wait long.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of sentences.
const MOST: usize = 5;
/// How far back they go, in milliseconds.
const DAY: i64 = 24 * 60 * 60 * 1000;

/// The section for `crm status`: the failures of the last day that are not cleaned up, and what came of them. Empty if
/// there are none.
pub fn of_failures(live: &NodeClient, cib: &Document) -> String {
    let status = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.descendants(status));
    let counts = status.filter_map(|pair| cib.attr(pair, "name")?.strip_prefix("fail-count-")?.split('#').next());
    let failed: BTreeSet<&str> = counts.collect();
    if failed.is_empty() {
        return String::new();
    }
    section(live, false, |incident| {
        incident.entry.is_fault() && incident.entry.resource.as_deref().is_some_and(|id| failed.contains(id))
    })
}

/// The section for `metronome why`: what happened in the last day to a resource, or to those in it.
pub fn of_resource(live: &NodeClient, cib: &Document, id: &str) -> String {
    let found = cib.path(cib.root(), &["configuration", "resources"]).and_then(|all| cib.find_id(all, id));
    let parts =
        found.into_iter().flat_map(|found| cib.descendants(found)).filter(|&part| cib.name(part) == "primitive");
    let ids: BTreeSet<&str> = parts.filter_map(|part| cib.id(part)).chain([id]).collect();
    let is_its =
        |resource: &str| ids.contains(resource) || resource.split(':').next().is_some_and(|id| ids.contains(id));
    section(live, true, |incident| incident.entry.resource.as_deref().is_some_and(is_its))
}

/// The coordinator's journal has the operations of all nodes; that of this node may go further back.
fn section(live: &NodeClient, with_output: bool, wanted: impl Fn(&Incident<'_>) -> bool) -> String {
    let Ok(report) = live.status() else { return String::new() };
    let question = RecordQuestion::new("events").between(Some(jiff::Timestamp::now().as_millisecond() - DAY), None);
    // `why` is often asked while a machine is overloaded.
    let timeout = if with_output { nodes::RECORD_TIMEOUT } else { STATUS_TIMEOUT };
    let part = |node: String| {
        let entries = nodes::entries(live, &node, question.clone(), timeout).unwrap_or_default();
        Part { node, entries, inputs: Vec::new() }
    };
    let asked: BTreeSet<String> = report.dc.into_iter().chain([report.name]).collect();
    let mut history = History { parts: asked.into_iter().map(part).collect(), ..History::default() };
    let more = transcripts(live, &report.online, &history, &last_incidents(&history, &wanted), timeout);
    history.parts.push(Part { entries: more, ..Part::default() });
    let line = |incident: &Incident<'_>| {
        let output = quoted(incident.transcript.filter(|_| with_output).into_iter().flat_map(|it| it.details()));
        let sentence = incident.sentence.english(&time_of_day);
        format!("  * {}: {}\n{output}", day_and_time(incident.entry.time), printable(&sentence))
    };
    let lines: String = last_incidents(&history, &wanted).iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\nLately:\n{lines}") }
}

fn last_incidents<'h>(history: &'h History, wanted: impl Fn(&Incident<'_>) -> bool) -> Vec<Incident<'h>> {
    let mut told = find_incidents(history.entries(Period::default()));
    told.retain(wanted);
    told.split_off(told.len().saturating_sub(MOST))
}

/// Fetches the transcripts that these incidents lack from the members that ran the agents.
fn transcripts(
    live: &NodeClient,
    members: &[String],
    known: &History,
    told: &[Incident<'_>],
    timeout: Duration,
) -> Vec<Entry> {
    let lacking = || told.iter().filter(|incident| incident.entry.is_fault() && incident.transcript.is_none());
    let Some(first) = lacking().next() else { return Vec::new() };
    let question = RecordQuestion::new("events").between(Some(first.entry.time - DUPLICATE_WINDOW_MS), None);
    let hosts = || lacking().filter_map(|incident| incident.entry.target.as_ref());
    // A remote host has no journal, and any member may have held its connection.
    let asked = members.iter().filter(|&node| hosts().any(|host| host == node || !members.contains(host)));
    let asked = asked.filter(|&node| known.parts.iter().all(|part| part.node != *node));
    let began = Instant::now();
    let entries = |node: &String| nodes::entries(live, node, question.clone(), timeout).unwrap_or_default();
    asked.take_while(|_| began.elapsed() < timeout).flat_map(entries).filter(Entry::is_failed_run).collect()
}

//! The last things that happened to resources, in sentences, for `crm status` and `metronome why`.

use super::{History, Part, Period, day_and_time, nodes, time_of_day};
use crate::cluster::Live;
use cib_core::xml::Document;
use harness_node::RecordQuestion;
use harness_node::journal::Entry;
use harness_node::journal::story::{Story, stories};
use policy_core::display::report::printable;
use sorted_runs::SortedSet;
use std::time::Duration;

/// These sentences are an addition, for which a tool does not wait long.
const PATIENCE: Duration = Duration::from_secs(2);
/// The most sentences.
const MOST: usize = 5;
/// How far back they go, in milliseconds.
const DAY: i64 = 24 * 60 * 60 * 1000;

/// The section for `crm status`: the failures of the last day that are not cleaned up, and what came of them. Empty if there are none.
#[doc(hidden)]
pub fn of_failures(live: &Live, cib: &Document) -> String {
    let status = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.descendants(status));
    let counts = status.filter_map(|pair| cib.attr(pair, "name")?.strip_prefix("fail-count-")?.split('#').next());
    let failed: SortedSet<&str> = counts.collect();
    if failed.is_empty() {
        return String::new();
    }
    section(live, |story| {
        story.entry.is_fault() && story.entry.resource.as_deref().is_some_and(|id| failed.contains(id))
    })
}

/// The section for `metronome why`: what happened in the last day to a resource, or to those in it.
pub(crate) fn of_resource(live: &Live, cib: &Document, id: &str) -> String {
    let found = cib.path(cib.root(), &["configuration", "resources"]).and_then(|all| cib.find_id(all, id));
    let parts =
        found.into_iter().flat_map(|found| cib.descendants(found)).filter(|&part| cib.name(part) == "primitive");
    let ids: SortedSet<&str> = parts.filter_map(|part| cib.id(part)).chain([id]).collect();
    let is_its =
        |resource: &str| ids.contains(resource) || resource.split(':').next().is_some_and(|id| ids.contains(id));
    section(live, |story| story.entry.resource.as_deref().is_some_and(is_its))
}

/// The coordinator's journal has the operations of all nodes; that of this node may go further back.
fn section(live: &Live, wanted: impl Fn(&Story<'_>) -> bool) -> String {
    let Ok(report) = live.status() else { return String::new() };
    let question = RecordQuestion::new("events").between(Some(jiff::Timestamp::now().as_millisecond() - DAY), None);
    let part = |node: String| {
        let entries = nodes::entries(live, &node, question.clone(), PATIENCE).unwrap_or_default();
        Part { node, entries, inputs: Vec::new() }
    };
    let asked: SortedSet<String> = report.dc.into_iter().chain([report.name]).collect();
    let history = History { parts: asked.into_iter().map(part).collect(), ..History::default() };
    written(history.entries(Period::default()), wanted)
}

fn written(entries: Vec<&Entry>, wanted: impl Fn(&Story<'_>) -> bool) -> String {
    let mut told = stories(entries);
    told.retain(wanted);
    let line = |story: &Story<'_>| {
        format!("  * {}: {}\n", day_and_time(story.entry.time), printable(&story.sentence.english(&time_of_day)))
    };
    let lines: String = told[told.len().saturating_sub(MOST)..].iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\nLately:\n{lines}") }
}

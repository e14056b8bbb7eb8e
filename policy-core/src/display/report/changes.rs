//! The transition summary, which shows the planned changes [SM-6].

use super::text::{Report, printable};
use crate::scheduler::model::{Model, Task};
use std::fmt;

pub use crate::scheduler::planned::{Change, changes, settle};

/// The details as text, with an arrow before the new node, or before the role if that changes.
fn details(change: &Change) -> String {
    let next = if change.details.iter().any(|(name, _)| *name == "next-role") { "next-role" } else { "dest" };
    let words = change.details.iter().map(|(name, value)| {
        if *name == next && change.details.len() > 1 { format!("-> {value}") } else { value.clone() }
    });
    words.collect::<Vec<_>>().join(" ")
}

fn reason(change: &Change) -> String {
    match (&change.reason, change.blocked) {
        (Some(reason), false) => format!("  due to {reason}"),
        (Some(reason), true) => format!("  due to {reason} (blocked)"),
        (None, false) => String::new(),
        (None, true) => "  blocked".to_owned(),
    }
}

/// A row of the transition summary. It displays as its line there, without a line break.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    text: String,
    is_blocked: bool,
}

impl Row {
    /// Whether its action cannot run.
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.is_blocked
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "  * {}", printable(&self.text))
    }
}

/// The rows that [`summary`] writes.
#[doc(hidden)]
pub fn rows(m: &mut Model) -> Vec<Row> {
    let nodes = node_changes(m).into_iter().map(|change| Row { text: change.to_string(), is_blocked: false });
    nodes
        .chain(resource_changes(m).into_iter().map(|(change, text)| Row { text, is_blocked: change.blocked }))
        .collect()
}

/// Writes the transition summary.
pub fn summary(m: &mut Model, report: &mut Report) {
    report.open_as("actions", "Transition Summary");
    for change in node_changes(m) {
        let NodeChange { task, node, reason } = &change;
        report.tell("node_action", &change).with("task", task).with("node", node).with("reason", reason);
    }
    for (row, text) in resource_changes(m) {
        let id = m.id(row.resource);
        let attributes =
            report.tell("rsc_action", text).with("action", row.word.to_ascii_lowercase()).with("resource", id);
        let details = row.details.iter();
        details
            .fold(attributes, |attributes, (name, value)| attributes.with(name, value))
            .maybe("reason", row.reason.as_ref())
            .maybe("blocked", row.blocked.then_some(true));
    }
    report.close();
}

/// The changes of resources, each with its text in aligned columns.
fn resource_changes(m: &mut Model) -> Vec<(Change, String)> {
    let rows = changes(m).into_iter().map(|row| {
        let details = details(&row);
        (row, details)
    });
    let rows: Vec<(Change, String)> = rows.collect();
    let (mut id_width, mut details_width) = (5, 5);
    for (row, details) in &rows {
        let length = m.id(row.resource).len();
        if length > id_width {
            id_width = length + 2;
        }
        details_width = details_width.max(details.len());
    }
    let aligned = rows.into_iter().map(|(row, details)| {
        let id = m.id(row.resource);
        // Widths count bytes.
        let id_pad = id_width.saturating_sub(id.len());
        let details_pad = details_width.saturating_sub(details.len());
        let text = format!("{:<8}   {id}{:id_pad$}   ( {:details_pad$}{details} ){}", row.word, "", "", reason(&row));
        (row, text)
    });
    aligned.collect()
}

/// The shutdown or fencing of a node.
struct NodeChange {
    task: String,
    node: String,
    reason: String,
}

impl fmt::Display for NodeChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} '{}'", self.task, self.node, self.reason)
    }
}

/// [SM-6.1]
fn node_changes(m: &Model) -> Vec<NodeChange> {
    let mut changes = Vec::new();
    for action in m.actions.iter().rev() {
        if action.resource.is_some() || action.optional() {
            continue;
        }
        let task = match action.task {
            Task::DoShutdown => "Shutdown".to_owned(),
            Task::Stonith => {
                let operation = m.symbols.find("stonith_action").and_then(|n| action.meta.get(n));
                format!("Fence ({})", operation.map_or("", |o| m.text(o)))
            }
            _ => continue,
        };
        let (Some(node), Some(reason)) = (action.node, &action.reason) else { continue };
        let launcher = m[node].connection.filter(|_| m[node].is_guest()).and_then(|c| m[c].launcher);
        let inside = launcher.map_or(String::new(), |l| format!(" (resource: {})", m.id(l)));
        changes.push(NodeChange { task, node: format!("{}{inside}", m.node_name(node)), reason: reason.to_string() });
    }
    changes
}

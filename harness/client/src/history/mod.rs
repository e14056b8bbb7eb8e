//! The history of a cluster, from the journals of its nodes or from a report.

mod causes;
mod error;
mod logs;
mod nodes;
mod patterns;
pub mod recent;
mod secrets;
mod stored;
mod times;
mod transitions;

pub use causes::{fault, reasons};
pub use error::HistoryError;
pub use nodes::{RECORD_TIMEOUT, entries as read_entries, gather, read as read_record};
pub use patterns::regex;
pub use secrets::{PatternError, Secrets, is_secret, without_secrets};
pub use stored::{inputs as read_inputs, read as read_report};
pub use times::{InvalidTime, Period, day_and_time, parse as parse_time, time_of_day};
pub use transitions::{Transition, during, transitions, triggers};

use crate::NodeClient;
use cib_core::xml::{Document, Limits};
use harness_node::journal::{Entry, Kind, Severity};
use std::collections::HashMap;
use std::path::PathBuf;

/// If several nodes report the same within this many milliseconds, it is one event.
pub const DUPLICATE_WINDOW_MS: i64 = 10_000;

/// Where a saved input of the scheduler can be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// A file.
    File(PathBuf),
    /// The node that has it.
    Node(String),
}

/// A saved input of the scheduler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The input's name, such as `pe-input-31`.
    pub name: String,
    /// The time of the decision, in milliseconds since 1970.
    pub time: i64,
    /// Where to read it.
    pub place: Place,
}

/// The history of one node.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// The node's name.
    pub node: String,
    /// The node's journal.
    pub entries: Vec<Entry>,
    /// The scheduler inputs that it has saved.
    pub inputs: Vec<Input>,
}

/// The history of a cluster.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// `live`, or the path of a report.
    pub source: String,
    /// When the history was collected, as text.
    pub created: String,
    /// The program that collected it.
    pub by: String,
    /// The history of each node.
    pub parts: Vec<Part>,
    /// The configuration at the end, as XML.
    pub cib: Option<String>,
    /// Missing parts, with the reasons.
    pub missing: Vec<String>,
    /// The node to ask for more.
    pub live: Option<NodeClient>,
}

/// An entry as a line for people, with time, node and text. Control characters in texts of agents and users are made
/// harmless.
pub fn line(entry: &Entry) -> String {
    let mark = match entry.severity {
        Severity::Error => "ERROR ",
        Severity::Warning => "WARNING ",
        _ => "",
    };
    let text = policy_core::display::report::printable(&entry.text);
    format!("{}.{:03} {}  {mark}{text}\n", day_and_time(entry.time), entry.time.rem_euclid(1000), entry.node)
        + &quoted(entry.details())
}

/// The lines of a transcript, to stand below the line that they belong to.
fn quoted<'l>(lines: impl Iterator<Item = &'l str>) -> String {
    lines.map(|line| format!("      | {}\n", policy_core::display::report::printable(line))).collect()
}

/// For each of these entries, sorted by time: `false` if another node has just reported the same event.
pub fn first_occurrences<'e>(entries: impl Iterator<Item = &'e Entry>) -> Vec<bool> {
    let mut told: HashMap<(Kind, &str), &Entry> = HashMap::new();
    let is_news = |entry: &'e Entry| {
        if matches!(entry.kind, Kind::Engine | Kind::Quorum | Kind::Transition | Kind::Coordinator) {
            return true;
        }
        let last = told.entry((entry.kind, &entry.text)).or_insert(entry);
        let is_news = last.node == entry.node || last.time <= entry.time - DUPLICATE_WINDOW_MS;
        if is_news {
            *last = entry;
        }
        is_news
    };
    entries.map(is_news).collect()
}

impl History {
    /// All entries of a period, ordered by time. An event that several nodes report is shown once.
    pub fn entries(&self, period: Period) -> Vec<&Entry> {
        let all = self.parts.iter().flat_map(|part| &part.entries);
        let mut entries: Vec<&Entry> = all.filter(|entry| period.has(entry.time)).collect();
        entries.sort_by(|a, b| a.place().cmp(&b.place()));
        let mut first = first_occurrences(entries.iter().copied()).into_iter();
        entries.retain(|_| first.next() == Some(true));
        entries
    }

    /// The CIB at the end. If it lacks its status, the last input of the scheduler tells better what ran.
    pub fn last_state(&self) -> Option<Document> {
        let parsed = |text: &str| Document::parse_with(text, &Limits::file()).ok();
        let has_status = |cib: &Document| {
            cib.child(cib.root(), "status").is_some_and(|status| cib.children(status).next().is_some())
        };
        let last = || {
            let inputs = self.parts.iter().flat_map(|part| &part.inputs);
            parsed(&self.input(inputs.max_by_key(|input| input.time)?).ok()?)
        };
        match self.cib.as_deref().and_then(parsed) {
            Some(cib) if has_status(&cib) => Some(cib),
            configured => last().or(configured),
        }
    }

    /// The cluster's `corosync.conf`, if the node or the report has it.
    pub fn corosync_conf(&self) -> Option<String> {
        const NAME: &str = "corosync.conf";
        let Some(live) = &self.live else { return stored::file(&self.source, &self.parts, NAME) };
        String::from_utf8(nodes::read(live, &live.name()?, NAME, Period::default()).ok()?).ok()
    }

    /// The text of a saved input.
    ///
    /// # Errors
    /// It was deleted, or cannot be read.
    pub fn input(&self, input: &Input) -> Result<String, HistoryError> {
        let bytes = match (&input.place, &self.live) {
            (Place::File(path), _) => {
                std::fs::read(path).map_err(|error| HistoryError::Io { path: path.display().to_string(), error })?
            }
            (Place::Node(node), Some(live)) => nodes::read(live, node, &input.name, Period::default())?,
            (Place::Node(node), None) => {
                return Err(HistoryError::NotConnected { input: input.name.clone(), node: node.to_owned() });
            }
        };
        let text = harness_tool::reading::unpacked(bytes)
            .map_err(|error| HistoryError::Io { path: input.name.clone(), error })?;
        String::from_utf8(text)
            .map_err(std::io::Error::other)
            .map_err(|error| HistoryError::Io { path: input.name.clone(), error })
    }
}

//! The history of a cluster, from the journals of its nodes or from a report, for `crm history` and `crm_report`.

mod causes;
#[doc(hidden)]
pub mod lately;
mod logs;
mod metrics;
mod nodes;
mod patterns;
mod report;
mod secrets;
mod stored;
mod times;
mod transitions;

#[doc(hidden)]
pub use causes::{fault, reasons};
#[doc(hidden)]
pub use metrics::Arguments as MetricsArguments;
pub use metrics::metrics;
#[doc(hidden)]
pub use nodes::{entries as read_entries, gather};
#[doc(hidden)]
pub use patterns::regex;
pub use report::crm_report;
#[doc(hidden)]
pub use report::{Arguments as ReportArguments, Wish, translated, write as write_report};
#[doc(hidden)]
pub use secrets::{is_secret, without_secrets};
#[doc(hidden)]
pub use stored::inputs as read_inputs;
#[doc(hidden)]
pub use stored::read as read_report;
#[doc(hidden)]
pub use times::{Period, day_and_time, parse as parse_time, time_of_day};
#[doc(hidden)]
pub use transitions::{Transition, during, transitions, triggers};

use crate::cluster::Live;
use harness_node::journal::{Entry, Kind, Severity};
use std::collections::HashMap;
use std::path::PathBuf;

/// If several nodes report the same within this many milliseconds, it is one event.
#[doc(hidden)]
pub const TOGETHER: i64 = 10_000;

/// Where a saved input of the scheduler can be read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Place {
    /// A file.
    File(PathBuf),
    /// The node that has it.
    Node(String),
}

/// A saved input of the scheduler.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Input {
    /// Its name, such as `pe-input-31`.
    #[doc(hidden)]
    pub name: String,
    /// The time of the decision, in milliseconds since 1970.
    #[doc(hidden)]
    pub time: i64,
    #[doc(hidden)]
    pub place: Place,
}

/// The history of one node.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Part {
    #[doc(hidden)]
    pub node: String,
    #[doc(hidden)]
    pub entries: Vec<Entry>,
    #[doc(hidden)]
    pub inputs: Vec<Input>,
}

/// The history of a cluster.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct History {
    /// `live`, or the path of a report.
    #[doc(hidden)]
    pub source: String,
    /// When and by which program it was collected, as text.
    #[doc(hidden)]
    pub created: String,
    #[doc(hidden)]
    pub by: String,
    #[doc(hidden)]
    pub parts: Vec<Part>,
    /// The configuration at the end, as XML.
    #[doc(hidden)]
    pub cib: Option<String>,
    /// Missing parts, with the reasons.
    #[doc(hidden)]
    pub missing: Vec<String>,
    /// The node to ask for more.
    #[doc(hidden)]
    pub live: Option<Live>,
}

/// An entry as a line for people, with time, node and text. Control characters in texts of agents and users are made
/// harmless.
#[doc(hidden)]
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

/// For each of these entries, which are in the order of time: whether it is news, and not what another node has just
/// told.
#[doc(hidden)]
pub fn first_tellings<'e>(entries: impl Iterator<Item = &'e Entry>) -> Vec<bool> {
    let mut told: HashMap<(Kind, &str), &Entry> = HashMap::new();
    let is_news = |entry: &'e Entry| {
        if matches!(entry.kind, Kind::Engine | Kind::Quorum | Kind::Transition | Kind::Coordinator) {
            return true;
        }
        let last = told.entry((entry.kind, &entry.text)).or_insert(entry);
        let is_news = last.node == entry.node || last.time <= entry.time - TOGETHER;
        if is_news {
            *last = entry;
        }
        is_news
    };
    entries.map(is_news).collect()
}

impl History {
    /// All entries of a period, ordered by time. An event that several nodes report is shown once.
    #[doc(hidden)]
    pub fn entries(&self, period: Period) -> Vec<&Entry> {
        let all = self.parts.iter().flat_map(|part| &part.entries);
        let mut entries: Vec<&Entry> = all.filter(|entry| period.has(entry.time)).collect();
        entries.sort_by(|a, b| a.place().cmp(&b.place()));
        let mut first = first_tellings(entries.iter().copied()).into_iter();
        entries.retain(|_| first.next() == Some(true));
        entries
    }

    /// The text of a saved input.
    ///
    /// # Errors
    /// It was deleted, or cannot be read.
    #[doc(hidden)]
    pub fn input(&self, input: &Input) -> Result<String, String> {
        let bytes = match (&input.place, &self.live) {
            (Place::File(path), _) => std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?,
            (Place::Node(node), Some(live)) => nodes::read(live, node, &input.name, Period::default())?,
            (Place::Node(node), None) => return Err(format!("{}: {node} cannot be asked", input.name)),
        };
        let text = harness_tool::reading::unpacked(bytes).map_err(|error| format!("{}: {error}", input.name))?;
        String::from_utf8(text).map_err(|error| format!("{}: {error}", input.name))
    }
}

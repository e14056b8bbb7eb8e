//! Text: status, transition summary, scores.
//!
//! Everything is written to a [`Report`], which handles nested lists, and keeps the texts for both output streams in
//! order. Nothing here prints.

mod attributes;
pub mod changes;
mod clones;
mod elements;
mod explain;
mod failures;
mod grouped;
mod monitor;
mod names;
mod nodes;
mod one_line;
mod picture;
mod resources;
mod scope;
mod scores;
mod single;
mod text;
mod warnings;
mod why;

pub use elements::Attributes;
pub use explain::explain;
pub use failures::counts_line;
pub use monitor::{Fencing, FencingDisplay, FencingState, Wording, latest_fencing, sort_fencing};
pub use monitor::{Monitor, Summary, UnknownSection, monitor, monitor_of};
pub use names::{execution_status_text, result_text};
pub use one_line::one_line;
pub use picture::svg;
pub use resources::{agent, displayed_id};
pub use scope::Scope;
pub use single::{resource_line, resource_list, resource_status};
pub use text::{Chunk, Report, printable};
pub use warnings::{
    BAD_PATH, CONFIGURATION_DIFFERS, DISK_FAILURE, ENABLED_UNITS, EXCLUDED, WAITING, WATCHDOG_INEFFECTIVE, why_waiting,
};
pub use why::{Explanation, Outcome, REFUSED, why};

use crate::scheduler::model::{Document, Model};

/// The options of a status display [SM-8] [SM-12].
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools)]
pub struct Display {
    /// Pending operations instead of roles.
    pub pending: bool,
    /// Resources that are not active.
    pub inactive: bool,
    /// Node attributes.
    pub attributes: bool,
    /// Fail counts and failures.
    pub failcounts: bool,
    /// Resources below the nodes where they run.
    pub by_node: bool,
    /// Only the numbers of primitives.
    pub brief: bool,
    /// Every instance and every node in full, with ids and descriptions.
    pub detail: bool,
    /// Failed actions with the names and numbers of the history instead of sentences.
    pub technical: bool,
}

impl Display {
    /// The options for the current status in a simulation.
    #[must_use]
    pub fn current() -> Self {
        Self { pending: true, inactive: true, technical: true, ..Self::default() }
    }

    /// The options for the status after a simulation.
    #[must_use]
    pub fn revised() -> Self {
        Self { pending: false, ..Self::current() }
    }
}

/// Writes a status display under a title: a list of sections with blank lines between them [SM-8.1]. If `display` has
/// no pending operations, it is the status after a simulation.
pub fn status(m: &mut Model, cib: &Document, display: Display, title: &str, report: &mut Report) {
    report.open_as(if display.pending { "cluster_status" } else { "revised_cluster_status" }, title);
    status_sections(m, cib, display, report);
    report.close();
}

/// Writes the sections of [`status`] without a title.
#[doc(hidden)]
pub fn status_sections(m: &mut Model, cib: &Document, display: Display, report: &mut Report) {
    let scope = Scope::default();
    let view = scope::View::new(display, &scope);
    let mut printed = !m.nodes.is_empty() && nodes::section(m, view, report);
    if printed {
        report.blank();
    }
    resources::section(m, view, report);
    printed = true;
    if display.attributes {
        attributes::section(m, view, &mut printed, report);
    }
    if display.failcounts {
        failures::counts_section(m, cib, view, &mut printed, report);
        failures::section(m, cib, view, &mut printed, report);
    }
}

/// Writes the items of the resource section of [`status`] as text; nothing if there are no resources.
#[doc(hidden)]
pub fn resource_items(m: &Model, display: Display, report: &mut Report) {
    resources::items(m, scope::View::new(display, &Scope::default()), report);
}

pub use scores::scores;

//! A one-shot display of a CIB, as by `crm_mon` [SM-12].

mod bans;
mod fencing;
mod operations;
mod summary;
mod tickets;

pub use fencing::{Fencing, FencingDisplay, FencingState, Wording, latest as latest_fencing, sort as sort_fencing};
pub use summary::Summary;
pub(super) use summary::feature_set;

use super::scope::{Scope, View};
use super::{Display, attributes, failures, grouped, nodes, resources, text::Report, warnings};
use crate::scheduler::config::constraints;
use crate::scheduler::model::{Document, Model};

/// The sections and options of the display.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools)]
pub struct Monitor {
    /// Lines of the summary.
    pub summary: Summary,
    /// The notice that the cluster takes no action by itself.
    pub maintenance: bool,
    /// The nodes.
    pub nodes: bool,
    /// The resources.
    pub resources: bool,
    /// Attributes of nodes.
    pub attributes: bool,
    /// The history of operations.
    pub operations: bool,
    /// Fail counts; left out if the history is shown.
    pub failcounts: bool,
    /// Failed actions.
    pub failures: bool,
    /// The history of fencing, if a cluster was asked for it.
    pub fencing: FencingDisplay,
    /// Tickets.
    pub tickets: bool,
    /// Location constraints that keep resources away, if their id begins with this.
    pub bans: Option<String>,
    /// When operations were, and how long they took.
    pub timing: bool,
    /// How nodes and resources are written.
    pub display: Display,
    /// Whether all sections are shown by default.
    pub whole: bool,
}

impl Default for Monitor {
    fn default() -> Self {
        Self {
            summary: Summary::default(),
            maintenance: true,
            nodes: true,
            resources: true,
            attributes: false,
            operations: false,
            failcounts: false,
            failures: true,
            fencing: FencingDisplay::default(),
            tickets: false,
            bans: None,
            timing: false,
            display: Display { pending: true, ..Display::default() },
            whole: false,
        }
    }
}

/// A word that names no section of the display.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown section '{name}'")]
#[non_exhaustive]
pub struct UnknownSection {
    /// The word.
    pub name: String,
}

impl Monitor {
    /// All sections, for an XML report.
    #[must_use]
    pub fn whole() -> Self {
        let mut whole = Self { whole: true, ..Self::default() };
        whole.set_all(true);
        whole
    }

    /// Applies a list of sections, separated by commas, as after `--include` (`on`) or `--exclude`.
    ///
    /// # Errors
    /// The first word that names no section.
    pub fn select_sections(&mut self, words: &str, on: bool) -> Result<(), UnknownSection> {
        for word in words.split(',').filter(|word| !word.is_empty()) {
            self.select_one(word, on).ok_or_else(|| UnknownSection { name: word.to_owned() })?;
        }
        Ok(())
    }

    fn select_one(&mut self, word: &str, on: bool) -> Option<()> {
        let usual = if self.whole { Self::whole() } else { Self::default() };
        match word {
            "all" | "none" => self.set_all(on == (word == "all")),
            "default" | "defaults" => {
                self.set_all(false);
                let history = self.fencing.history.take();
                let (display, timing, fencing) =
                    (self.display, self.timing, FencingDisplay { history, ..usual.fencing });
                *self = Self { display, timing, fencing, ..usual };
            }
            "stack" => self.summary.stack = on,
            "dc" => self.summary.dc = on,
            "times" => self.summary.times = on,
            "counts" => self.summary.counts = on,
            "options" => self.summary.options = on,
            "summary" => {
                self.summary = Summary { options: self.summary.options, ..Summary::all(on) };
                self.maintenance = on;
            }
            "maint-mode" => self.maintenance = on,
            "nodes" => self.nodes = on,
            "resources" => self.resources = on,
            "attributes" => self.attributes = on,
            "operations" => self.operations = on,
            "failcounts" => self.failcounts = on,
            "failures" => self.failures = on,
            "tickets" => self.tickets = on,
            "bans" => self.bans = on.then(String::new),
            "fencing" => {
                let fencing = &mut self.fencing;
                (fencing.failed, fencing.pending, fencing.succeeded) = (on, on, on);
            }
            "fencing-failed" => self.fencing.failed = on,
            "fencing-pending" => self.fencing.pending = on,
            "fencing-succeeded" => self.fencing.succeeded = on,
            _ => self.bans = Some(word.strip_prefix("bans:").filter(|_| on)?.to_owned()),
        }
        Some(())
    }

    /// Switches everything on, except for the cluster options in a text; or everything off.
    fn set_all(&mut self, on: bool) {
        self.summary = Summary { options: on && self.whole, ..Summary::all(on) };
        self.bans = on.then(String::new);
        for section in [
            &mut self.maintenance,
            &mut self.nodes,
            &mut self.resources,
            &mut self.attributes,
            &mut self.operations,
            &mut self.failcounts,
            &mut self.failures,
            &mut self.fencing.failed,
            &mut self.fencing.pending,
            &mut self.fencing.succeeded,
            &mut self.tickets,
        ] {
            *section = on;
        }
    }
}

/// Writes the display of a document and its model; `clock` is the real time in seconds since the epoch.
pub fn monitor(m: &mut Model, cib: &Document, what: &Monitor, clock: i64, report: &mut Report) {
    monitor_of(m, cib, what, &Scope::default(), clock, report);
}

/// Like [`monitor`], for only some nodes and resources.
pub fn monitor_of(m: &mut Model, cib: &Document, what: &Monitor, scope: &Scope, clock: i64, report: &mut Report) {
    let view = View::new(what.display, scope);
    let mut printed = summary::section(m, cib, what, scope, clock, report);
    if report.elements().is_some() && (what.tickets || what.bans.is_some()) {
        // Elements show the effects of a lost ticket on nodes and resources, so the constraints must be read first.
        read_constraints(m);
    }
    if what.maintenance && summary::maintenance(m, report) {
        printed = true;
    }
    if what.nodes && (report.elements().is_some() || !view.nodes(m).is_empty()) {
        report.separate(&mut printed);
        if view.by_node && report.elements().is_none() {
            grouped::nodes(m, view, report);
        } else {
            nodes::section(m, view, report);
        }
    }
    if what.nodes && report.elements().is_none() {
        warnings::sections(m, view, &mut printed, report);
    }
    if what.resources && (!view.by_node || view.inactive || report.elements().is_some()) {
        report.separate(&mut printed);
        resources::section(m, view, report);
    }
    if what.attributes {
        attributes::section(m, view, &mut printed, report);
    }
    if what.operations {
        operations::section(m, cib, view, what.timing, &mut printed, report);
    } else if what.failcounts {
        failures::counts_section(m, cib, view, &mut printed, report);
    }
    if what.failures {
        failures::section(m, cib, view, &mut printed, report);
    }
    let wording = Wording { technical: view.detail, utc_offset: m.utc_offset, ..Wording::default() };
    what.fencing.write_failed(wording, &mut printed, report);
    if what.tickets {
        tickets::section(m, cib, &mut printed, report);
    }
    if let Some(prefix) = &what.bans {
        bans::section(m, prefix, view, &mut printed, report);
    }
    what.fencing.write_others(wording, &mut printed, report);
}

/// Reads the constraints, which other parts of a status display do not need.
fn read_constraints(m: &mut Model) {
    if m.locations.is_empty() && m.orders.is_empty() && m.colocations.is_empty() {
        constraints::unpack(m);
    }
}

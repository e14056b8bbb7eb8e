//! Runs `crm_simulate` without files or streams [SM-3].

use super::arguments::Arguments;
use crate::cib_tools::checker::NO_SCHEMA;
use cib_core::rules::{DateTime, parse_integer};
use cib_core::schema::UpgradeError;
use cib_core::xml::{Document, Limits, XmlError};
use harness_node::SavedInput;
use policy_core::display::report::{self, Display, Report};
use policy_core::display::simulate;
use policy_core::scheduler::graph::{self, CompactGraph, Graph};
use policy_core::scheduler::model::{Model, Wants};
use policy_core::{Options, PrepareError, TransitionPlan, plan_transition, prepare};

/// The exit statuses of `crm_simulate` [SM-2.3].
pub mod exit {
    /// Success.
    pub const OK: u8 = 0;
    /// The transition was invalid.
    pub const ERROR: u8 = 1;
    /// Wrong usage.
    pub const USAGE: u8 = 64;
    /// Unreadable input.
    pub const DATA: u8 = 65;
    /// An internal error.
    pub const SOFTWARE: u8 = 70;
    /// A file cannot be written.
    pub const CANTCREAT: u8 = 73;
    /// No node runs here.
    pub const DISCONNECT: u8 = 102;
    /// A graph file cannot be written.
    pub const IO: u8 = 74;
    /// The configuration is invalid.
    pub const CONFIG: u8 = 78;
    /// No such directory.
    pub const NOSUCH: u8 = 105;
}

/// The results of a run.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The printed report.
    pub report: Report,
    /// The exit status.
    pub exit: u8,
    /// The graph as XML.
    pub graph: Option<String>,
    /// The graph as DOT.
    pub dot: Option<String>,
    /// The CIB after injections.
    pub input: Option<String>,
    /// The CIB at the end.
    pub result: Option<String>,
    /// The graph itself, if a picture is asked for.
    pub made: Option<Graph>,
}

/// Reads a CIB and upgrades it to the newest schema [SM-2.2].
///
/// # Errors
/// The exit status. The report says why.
pub fn load(text: &str, report: &mut Report) -> Result<Document, u8> {
    parsed(Planner::Pacemaker, Document::parse_with(text, &Limits::file()), report)
}

fn parsed(planner: Planner, stored: Result<Document, XmlError>, report: &mut Report) -> Result<Document, u8> {
    let stored = stored.map_err(|error| {
        report.error(format!("crm_simulate: {error}"));
        report.error("crm_simulate: Could not read input XML: Bad input value provided");
        exit::DATA
    })?;
    upgraded(planner, stored, report)
}

/// Upgrades a CIB to the newest schema [SM-2.2].
///
/// # Errors
/// The exit status. The report says why.
pub fn ready(stored: Document, report: &mut Report) -> Result<Document, u8> {
    upgraded(Planner::Pacemaker, stored, report)
}

fn upgraded(planner: Planner, stored: Document, report: &mut Report) -> Result<Document, u8> {
    let cib = prepare(stored).map_err(|error| {
        // Pacemaker prints nothing about an unknown schema.
        if !matches!((planner, &error), (Planner::Pacemaker, PrepareError::Upgrade(UpgradeError::Unknown(_)))) {
            report.error(error);
        }
        exit::CONFIG
    })?;
    if cib.attr(cib.root(), "validate-with") == Some("none") {
        report.error(NO_SCHEMA);
    }
    Ok(cib)
}

/// Whose plan a run shows.
#[derive(Clone, Copy)]
pub(super) enum Planner {
    /// Pacemaker's, for `crm_simulate` itself.
    Pacemaker,
    /// The one that a coordinator executes.
    Coordinator,
}

/// The state of a run.
struct Session<'a> {
    planner: Planner,
    arguments: &'a Arguments,
    cib: Document,
    options: Options,
    report: Report,
    /// Whether an earlier step has printed something.
    printed: bool,
    outcome: Outcome,
    /// A second run that uses the same schedule for graphs and scores.
    second: Option<(&'a Arguments, Outcome)>,
}

/// Runs with the CIB in `text`. `clock` is the real time in seconds since 1970. Local time is always `utc_offset`
/// seconds ahead of UTC.
#[must_use]
pub fn run(arguments: &Arguments, text: &str, clock: i64, utc_offset: i32) -> Outcome {
    run_in(arguments, text, clock, |_| utc_offset)
}

/// Runs with the CIB in `text` in a time zone. `zone` returns its offset from UTC at a time since 1970, in seconds,
/// positive to the east. The document's own time is shown with the offset of that time, and dates without an offset
/// have the present one [IN-4.2].
#[must_use]
pub fn run_in(arguments: &Arguments, text: &str, clock: i64, zone: impl Fn(i64) -> i32) -> Outcome {
    run_parsed(Planner::Pacemaker, arguments, Document::parse_with(text, &Limits::file()), clock, zone)
}

/// The time at which a saved input was scheduled.
pub(super) fn recorded_time(cib: &Document, zone: impl Fn(i64) -> i32) -> Option<DateTime> {
    let at = cib.attr(cib.root(), "execution-date").and_then(parse_integer)?;
    Some(DateTime::from_epoch(at, zone(at)))
}

pub(super) fn run_parsed(
    planner: Planner,
    arguments: &Arguments,
    stored: Result<Document, XmlError>,
    clock: i64,
    zone: impl Fn(i64) -> i32,
) -> Outcome {
    let mut report = if arguments.xml { Report::of_elements("crm_simulate") } else { Report::new() };
    let cib = match parsed(planner, stored, &mut report) {
        Ok(cib) => cib,
        Err(exit) => return Outcome { report, exit, ..Outcome::default() },
    };
    let recorded = recorded_time(&cib, &zone);
    let mut session = session(arguments, cib, report, clock, zone(clock));
    session.planner = planner;
    session.options.now = session.options.now.or(recorded);
    session.run().0
}

/// Runs with a CIB that was [loaded](load), for two sets of arguments that only differ in what they show. `report` has
/// the messages of loading. The second, quiet run gets its scores and graphs from the schedule of the first.
#[must_use]
pub fn run_pair(
    (shown, quiet): (&Arguments, &Arguments),
    cib: Document,
    report: Report,
    clock: i64,
    utc_offset: i32,
) -> (Outcome, Outcome) {
    let second = Outcome { report: report.clone().quiet().plain(), ..Outcome::default() };
    let mut session = session(shown, cib, report, clock, utc_offset);
    session.options.wants.scores |= quiet.scores;
    session.second = Some((quiet, second));
    let (first, second) = session.run();
    (first, second.unwrap_or_default())
}

fn session(arguments: &Arguments, cib: Document, mut report: Report, clock: i64, utc_offset: i32) -> Session<'_> {
    if arguments.quiet {
        report = report.quiet();
        if arguments.scores {
            report = report.plain();
        }
    }
    let local = DateTime::from_epoch(clock, utc_offset);
    let options = Options {
        now: arguments.datetime.as_ref().and_then(|text| DateTime::parse(text, &local).ok()),
        utc_offset,
        clock,
        wants: Wants { scores: arguments.scores, utilization: arguments.utilization, ..Wants::default() },
    };
    let planner = Planner::Pacemaker;
    Session { planner, arguments, cib, options, report, printed: false, outcome: Outcome::default(), second: None }
}

impl Session<'_> {
    fn run(mut self) -> (Outcome, Option<Outcome>) {
        match self.steps() {
            Ok(exit) => self.outcome.exit = exit,
            Err((exit, text)) => {
                self.report.error(format_args!("crm_simulate: {text}"));
                self.outcome.exit = exit;
            }
        }
        if self.arguments.save_output.is_some() || self.arguments.in_place {
            self.outcome.result = Some(self.cib.write());
        }
        self.outcome.report = self.report;
        (self.outcome, self.second.map(|(_, outcome)| outcome))
    }

    fn steps(&mut self) -> Result<u8, (u8, String)> {
        let mut model = self.read()?;
        self.effective_time();
        if !self.quiet() {
            self.header(&model);
            self.separate();
            let Arguments { attributes, failcounts, .. } = *self.arguments;
            let display = Display { attributes, failcounts, ..Display::current() };
            report::status(&mut model, &self.cib, display, "Current cluster status", &mut self.report);
            self.printed = true;
        }
        if !self.arguments.injections.is_empty() {
            self.separate();
            self.inject(&model)?;
            model = self.read()?;
            self.effective_time();
        }
        if self.arguments.save_input.is_some() {
            self.outcome.input = Some(self.cib.write());
        }
        if !self.arguments.process() {
            return Ok(exit::OK);
        }
        let graph = match self.planner {
            Planner::Pacemaker => model.decide_compact(),
            Planner::Coordinator => {
                let plan = plan(&mut self.cib, &self.options)?;
                model = plan.model;
                plan.graph
            }
        };
        self.show_plan(&mut model, &graph);
        let mut status = exit::OK;
        if self.arguments.simulate {
            status = self.simulate(&model, &graph)?;
        }
        self.outcome.made = self.arguments.save_svg.is_some().then(|| graph.into());
        Ok(status)
    }

    /// Whether to print less. XML always has everything.
    fn quiet(&self) -> bool {
        self.arguments.quiet && self.report.elements().is_none()
    }

    fn read(&self) -> Result<Model, (u8, String)> {
        Model::read(&self.cib, &self.options).map_err(|error| (exit::DATA, error.to_string()))
    }

    /// A blank line, if anything was printed before.
    fn separate(&mut self) {
        if self.printed {
            self.report.blank();
        }
    }

    /// [SM-3.1]
    fn effective_time(&mut self) {
        if let Some(text) = &self.arguments.datetime {
            self.report.info(format_args!("Setting effective cluster time: {text}"));
        } else if let Some(time) = self.cib.attr(self.cib.root(), "execution-date").and_then(parse_integer) {
            let time = DateTime::from_epoch(time, 0);
            self.report.info(format_args!("Using the original execution date of: {time}"));
        }
    }

    fn header(&mut self, model: &Model) {
        if model.options.maintenance_mode {
            self.report.blank();
            self.report.info("              *** Resource management is DISABLED ***");
            self.report.info("  The cluster will not attempt to start, stop or recover services");
            self.printed = true;
        }
        if let Some(line) = report::counts_line(model) {
            self.separate();
            self.report.info(line);
            self.printed = true;
        }
    }

    fn inject(&mut self, model: &Model) -> Result<(), (u8, String)> {
        let (quiet, add_nodes) = (self.quiet(), !self.arguments.injections.node_up.is_empty());
        let mut copy = simulate::Copy::new(&mut self.cib, self.options.clock, add_nodes);
        self.printed = true;
        let mut unseen = Report::new();
        let shown = if quiet { &mut unseen } else { &mut self.report };
        simulate::try_inject(&mut copy, model, &self.arguments.injections, shown)
            .map_err(|error| (exit::SOFTWARE, error.to_string()))
    }

    /// Prints scores and the summary, and writes the graphs.
    fn show_plan(&mut self, model: &mut Model, graph: &CompactGraph) {
        let (scores, utilization) = (self.arguments.scores, self.arguments.utilization);
        if scores || utilization {
            self.separate();
            let (element, title) = match (scores, utilization) {
                (true, true) => ("allocations_utilizations", "Assignment Scores and Utilization Information"),
                (true, false) => ("allocations", "Assignment Scores"),
                _ => ("utilizations", "Utilization Information"),
            };
            self.report.open_as(element, title);
            if self.arguments.live && utilization && !self.arguments.xml {
                // hawk looks for lines that begin with `Remaining:` [SM-3.3].
                self.report.close();
                report::scores(model, &mut self.report);
            } else {
                report::scores(model, &mut self.report);
                self.report.close();
            }
            self.printed = true;
        }
        write_graphs(self.arguments, model, graph, &mut self.outcome);
        if let Some((arguments, outcome)) = &mut self.second {
            if !arguments.injections.is_empty() {
                outcome.report.blank();
            }
            report::scores(model, &mut outcome.report);
            write_graphs(arguments, model, graph, outcome);
        }
        if !self.quiet() {
            self.separate();
            report::changes::summary(model, &mut self.report);
            self.printed = true;
        }
    }

    fn simulate(&mut self, model: &Model, graph: &CompactGraph) -> Result<u8, (u8, String)> {
        let quiet = self.quiet();
        self.separate();
        if let Some((_, outcome)) = &mut self.second {
            outcome.report.blank();
        }
        // In quiet mode the actions are also carried out, but not shown.
        let mut unseen = Report::new();
        let shown = if quiet { &mut unseen } else { &mut self.report };
        if !quiet {
            shown.open_as("transition", "Executing Cluster Transition");
        }
        let add_nodes = !self.arguments.injections.node_up.is_empty();
        let mut copy = simulate::Copy::new(&mut self.cib, self.options.clock, add_nodes);
        let complete = simulate::execute_compact(&mut copy, model, graph, &self.arguments.failures, shown);
        if quiet {
            return Ok(if complete { exit::OK } else { exit::ERROR });
        }
        self.report.close();
        self.effective_time();
        let mut revised = self.read()?;
        self.report.blank();
        let Arguments { attributes, failcounts, .. } = *self.arguments;
        let display = Display { attributes, failcounts, ..Display::revised() };
        report::status(&mut revised, &self.cib, display, "Revised Cluster Status", &mut self.report);
        Ok(if complete { exit::OK } else { exit::ERROR })
    }
}

/// The coordinator's plan for a prepared CIB, which may be a saved input.
pub(super) fn plan(cib: &mut Document, options: &Options) -> Result<TransitionPlan, (u8, String)> {
    let context = SavedInput::take_context(cib);
    plan_transition(cib, &context, options).map_err(|error| (exit::DATA, error.to_string()))
}

/// Writes the graph in the requested forms.
fn write_graphs(arguments: &Arguments, model: &Model, graph: &CompactGraph, outcome: &mut Outcome) {
    if arguments.save_graph.is_some() {
        outcome.graph = Some(graph.write());
    }
    if arguments.save_dot.is_some() {
        let options = graph::DotOptions { all_actions: arguments.all_actions, verbose: arguments.verbose > 0 };
        outcome.dot = Some(graph::dot(model, options));
    }
}

/// The output of `metronome explain`.
///
/// # Errors
/// The exit status and a text.
pub fn explain(text: &str, resource: &str, datetime: Option<String>, clock: i64) -> Result<String, (u8, String)> {
    explain_at(text, resource, datetime, DateTime::from_epoch(clock, 0))
}

/// Like [`explain`], for a given time and offset from UTC.
///
/// # Errors
/// The exit status and a text.
pub fn explain_at(
    text: &str,
    resource: &str,
    datetime: Option<String>,
    local: DateTime,
) -> Result<String, (u8, String)> {
    let mut report = Report::new();
    let mut cib = load(text, &mut report).map_err(|exit| (exit, "the CIB cannot be used".to_owned()))?;
    let options = Options {
        now: datetime.and_then(|text| DateTime::parse(&text, &local).ok()),
        utc_offset: local.offset(),
        clock: local.epoch_seconds(),
        wants: Wants { trace: true, ..Wants::default() },
    };
    plan(&mut cib, &options)?.explain(resource).ok_or_else(|| (exit::NOSUCH, format!("no resource named '{resource}'")))
}

/// How long it takes to schedule a file `repeat` times, without loading it; `None` if it cannot be scheduled.
#[must_use]
pub fn time(file: &str, repeat: u32) -> Option<std::time::Duration> {
    let text = harness_tool::reading::xml(file).ok()?;
    let cib = load(&text, &mut Report::new()).ok()?;
    let options = Options { clock: super::clock(), ..Options::default() };
    let start = std::time::Instant::now();
    for _ in 0..repeat.max(1) {
        policy_core::pacemaker::schedule(&cib, &options).ok()?;
    }
    Some(start.elapsed())
}

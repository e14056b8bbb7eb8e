//! Runs the passes of the scheduler in order.

use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{CompactGraph, Graph};
use crate::scheduler::model::{Document, Level, Model, Wants};
use crate::scheduler::strict::Strict;
use crate::scheduler::{actions, config, graph, ordering, placement, planned, planner, status};
use cib_core::rules::DateTime;

/// The options of a run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// "Now"; `None` to use the document's `execution-date` [IN-7].
    pub now: Option<DateTime>,
    /// Offset from UTC, in seconds, for dates without a zone, and for printed dates.
    pub utc_offset: i32,
    /// The real time, in seconds since the epoch, which is used if neither `now` nor the document has a time.
    pub clock: i64,
    /// What to record beside the decisions.
    pub wants: Wants,
}

impl Options {
    /// Options for a run at this time.
    #[must_use]
    pub fn at(now: i64) -> Self {
        Self { now: Some(DateTime::from_epoch(now, 0)), clock: now, ..Self::default() }
    }
}

/// Why a document cannot be scheduled.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The root element is not `cib`.
    #[error("root element is <{0}>, not <cib>")]
    NotACib(String),
    /// The document has a newer feature set than this scheduler.
    #[error("the configuration has feature set {0}, which is newer than that of this release")]
    Newer(String),
}

/// The planned actions, and all data that led to them.
#[derive(Debug)]
pub struct Schedule {
    /// The model with all data and decisions.
    pub model: Model,
    /// The transition graph.
    pub graph: Graph,
}

/// Makes Pacemaker's plan, as `crm_simulate` shows it: a pure function of the document and the time.
///
/// That plan can be unsafe, or never finish. For a graph to execute, call [`plan_transition`](crate::plan_transition).
///
/// # Errors
/// [`Error`] if the document is not a CIB at all. Invalid parts of one are reported in [`Model::messages`] and skipped.
pub fn schedule(cib: &Document, options: &Options) -> Result<Schedule, Error> {
    let mut model = Model::read(cib, options)?;
    let graph = model.decide();
    for deadlock in Sequence::of(&graph).deadlocks {
        let keys: Vec<&str> = deadlock.cycle.iter().map(|&at| graph.synapses[at].action.element.key.as_str()).collect();
        if let Some(first) = keys.first() {
            model.tell(Level::Info, format!("Ordering cycle: {} after {first}", keys.join(" after ")));
        }
    }
    Ok(Schedule { model, graph })
}

impl Model {
    /// Reads configuration and status: steps 2 to 9 of a run. A status display needs only this.
    ///
    /// # Errors
    /// [`Error`] if the document is not a CIB at all.
    pub fn read(cib: &Document, options: &Options) -> Result<Self, Error> {
        Self::read_with(cib, options, |_| {})
    }

    pub(super) fn read_with(cib: &Document, options: &Options, set: impl FnOnce(&mut Strict)) -> Result<Self, Error> {
        let mut model = config::unpack(cib, options)?;
        set(&mut model.strict);
        if !model.unreadable {
            if model.strict.enabled {
                config::resources::monitor_connections(&mut model);
            }
            status::unpack(&mut model, cib);
        }
        Ok(model)
    }

    /// Decides on the necessary actions: steps 11 to 26 of a run. Call it only once.
    pub fn decide(&mut self) -> Graph {
        self.decide_compact().into()
    }

    /// Like [`Model::decide`], but if thousands of actions wait for each other, this graph needs much less
    /// memory.
    pub fn decide_compact(&mut self) -> CompactGraph {
        if self.unreadable {
            return graph::build_compact(self);
        }
        super::strict::read_revisions(self);
        actions::find_guests_without_key(self);
        super::strict::fence_unfinished_stops(self);
        super::strict::fence_required(self);
        super::survivors::exclude_fenced_nodes(self);
        placement::health(self);
        config::constraints::unpack(self);
        super::strict::fence_guests_with_hosts(self);
        placement::criteria(self);
        actions::implicit(self);
        planner::keep_prerequisites_outside(self);
        actions::changes(self);
        placement::assign(self);
        if self.wants.location_only {
            return CompactGraph::default();
        }
        actions::deferred_changes(self);
        actions::probes(self);
        actions::removed_failcounts(self);
        actions::resources(self);
        actions::remote_orderings(self);
        // That pass can find further remote hosts to fence.
        super::strict::fence_guests_with_hosts(self);
        // This orders existing starts and stops after the fencing, so it must follow the passes that create them.
        actions::fencing_and_shutdown(self);
        if self.strict.enabled {
            self.strict.dependencies = planner::dependencies(self);
            self.strict.without_ticket = planner::without_ticket(self);
        }
        planner::revise_actions(self);
        ordering::apply(self);
        planned::settle(self);
        graph::build_compact(self)
    }
}

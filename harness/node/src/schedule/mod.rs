//! Runs the scheduler: from the CIB to a graph of actions.

mod departures;
mod failed_probes;
pub(crate) mod saved_inputs;

pub(crate) use departures::Leaving;

use crate::Series;
use crate::risks::unfenceable;
use crate::schedule::departures::{Departure, plan_before_departures};
use crate::schedule::saved_inputs::record_context;
use cib_core::xml::Document;
use policy_core::coordinator::controller::ScheduleRequest;
use policy_core::display::report::{Display, Report};
use policy_core::scheduler::Reprobes;
use policy_core::scheduler::choices::IGNORED_QUORUM;
use policy_core::scheduler::graph::CompactGraph;
use policy_core::scheduler::model::{Level, Model};
use policy_core::{Options, PlanContext, TransitionPlan, plan_transition, prepare};
use std::collections::{BTreeMap, BTreeSet};

/// A plan of the coordinator: its input and the resulting graph.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The number of the transition.
    pub number: u32,
    /// The prepared document.
    pub input: Document,
    /// What the coordinator knew beyond that document.
    pub context: PlanContext,
    /// The actions to execute. Those that must wait for the supervisor of an absent node are left to a later plan.
    pub graph: CompactGraph,
    /// The offset of local time from UTC at which it was made.
    pub utc_offset: i32,
    /// The time of the plan, in seconds since 1970.
    pub(crate) clock: i64,
    /// The series in which its input is kept.
    pub(crate) series: Series,
    /// What the scheduler finds wrong in the configuration, and which actions are blocked.
    pub(crate) complaints: BTreeSet<String>,
    /// The nodes that it fences, each with the cause.
    pub(crate) fencings: Vec<(String, String)>,
    pub(crate) reprobes: Reprobes,
    /// The resources that wait for an administrator, each with the reason.
    pub waiting: BTreeMap<String, String>,
    /// The nodes and fence devices, to find the nodes that cannot be fenced.
    pub(crate) devices: unfenceable::State,
    /// Whether its shutdowns are left to a later plan.
    pub(crate) delays_shutdowns: bool,
    /// Whether they wait for the end of a migration.
    pub(crate) awaits_migration: bool,
}

/// Why there is no plan.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PlanError {
    #[error(transparent)]
    Prepare(#[from] policy_core::PrepareError),
    #[error(transparent)]
    Schedule(#[from] policy_core::Error),
    #[error("the scheduler has hit a bug in this program. Please report it")]
    Panicked,
}

/// Prepares the stored CIB for a request, and plans from it. Returns the prepared document with the plan.
pub(crate) fn prepare_and_plan(
    stored: Document,
    request: &ScheduleRequest,
    context: &PlanContext,
    options: &Options,
) -> Result<(Document, TransitionPlan), PlanError> {
    let input = request.prepare(stored, options.clock)?;
    let plan = plan_transition(&input, context, options)?;
    Ok((input, plan))
}

/// Makes the plan for a transition, with what the coordinator logs and saves about it.
pub(crate) fn plan(
    stored: Document,
    request: &ScheduleRequest,
    context: PlanContext,
    options: &Options,
    leaving: Option<&Leaving>,
) -> Result<Plan, PlanError> {
    let (mut input, plan, departure) = match leaving {
        Some(leaving) => plan_before_departures(stored, request, &context, options, leaving)?,
        None => prepare_and_plan(stored, request, &context, options).map(|it| (it.0, it.1, Departure::default()))?,
    };
    let (reprobes, fencings, shutdowns) = (plan.reprobes(), plan.fencing_causes(), plan.blocked_shutdowns());
    let TransitionPlan { mut model, mut graph, blocked, waiting, .. } = plan;
    graph.header.transition_id = request.transition;
    record_context(&mut input, &context);
    // Other warnings do not count: Pacemaker, too, keeps a plain `pe-input` when it warns that it may not fence unseen
    // nodes.
    let series = match () {
        () if model.messages.iter().any(|m| matches!(m.level, Level::ConfigError | Level::Error)) => Series::Wrong,
        () if graph.steps.iter().any(|s| s.action.element.operation == "stonith") => Series::Warned,
        () => Series::Plain,
    };
    // The other choices do what their names say.
    let warning =
        IGNORED_QUORUM.in_effect(&mut model).filter(|_| model.options.fencing_enabled).map(|it| it.to_string());
    let devices = unfenceable::State::of(&mut model);
    let advice = failed_probes::explain(&model).into_iter().chain(warning).chain(departure.warning);
    let wrong = model.messages.into_iter().filter(|message| matches!(message.level, Level::ConfigError | Level::Error));
    Ok(Plan {
        number: request.transition,
        input,
        context,
        graph,
        utc_offset: options.utc_offset,
        clock: options.clock,
        series,
        reprobes,
        waiting,
        fencings,
        devices,
        complaints: wrong.map(|message| message.text).chain(blocked).chain(shutdowns).chain(advice).collect(),
        delays_shutdowns: departure.is_delayed,
        awaits_migration: false,
    })
}

/// The status display, as `crm_mon` shows it; or the reason why there is none.
pub(crate) fn status_text(cib: &Document, options: &Options) -> String {
    let cib = match prepare(cib.clone()) {
        Ok(cib) => cib,
        Err(error) => return format!("{error}\n"),
    };
    let Ok(mut model) = Model::read(&cib, options) else {
        return String::new();
    };
    let mut report = Report::new();
    let display = Display { failcounts: true, ..Display::revised() };
    policy_core::display::report::status(&mut model, &cib, display, "Cluster status", &mut report);
    report.output()
}

//! Runs the scheduler: from the CIB to a graph of actions.

mod departures;
mod failed_probes;
pub(crate) mod saved_inputs;

use crate::cib::add_node;
use crate::membership::Quorum;
use crate::request::Writer;
use crate::risks::unfenceable;
use crate::schedule::departures::{Departure, plan_before_departures};
use crate::schedule::saved_inputs::record_context;
use crate::services::work::Task;
use crate::{NodeEvent, Series, Services, Snapshot};
use cib_core::xml::Document;
use policy_core::coordinator::controller::{CibWrite, ScheduleRequest};
use policy_core::display::report::{Display, Report};
use policy_core::scheduler::Reprobes;
use policy_core::scheduler::choices::IGNORED_QUORUM;
use policy_core::scheduler::graph::CompactGraph;
use policy_core::scheduler::model::{Level, Model};
use policy_core::{Options, PlanContext, TransitionPlan, plan_transition, prepare};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a coordinator waits for more requests to shut down before it lets the quorum go. Tools stop the nodes of a
/// cluster one after the other, with hardly a pause.
const DEPARTURE_DELAY: Duration = Duration::from_secs(3);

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
    complaints: BTreeSet<String>,
    /// The nodes that it fences, each with the cause.
    fencings: Vec<(String, String)>,
    reprobes: Reprobes,
    /// The nodes and fence devices, to find the nodes that cannot be fenced.
    devices: unfenceable::State,
    /// Whether its shutdowns are left to a later plan.
    delays_shutdowns: bool,
}

/// What a node keeps from one plan to the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct Planning {
    /// The errors that the last plan reported.
    complaints: BTreeSet<String>,
    unfenceable: unfenceable::Check,
    /// The last plan, if the node is [observed](crate::NodeConfig::observed).
    last: Option<Plan>,
    /// The nodes that were listed when this one started, and have not been in its CIB since.
    pub(crate) unseen: Vec<u32>,
    /// While the requested shutdowns would end the quorum: when the [`DEPARTURE_DELAY`] ends.
    departures_at: Option<Duration>,
    /// The request that waits for that.
    delayed: Option<Box<ScheduleRequest>>,
    /// If the last plan has left its shutdowns to the next one: the number of changes of the CIB before it ran.
    shutdowns_delayed_at: Option<u64>,
}

impl Planning {
    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.departures_at.filter(|_| self.delayed.is_some())
    }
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
    quorum: Option<&Quorum>,
) -> Result<Plan, PlanError> {
    let (mut input, plan, departure) = match quorum {
        Some(quorum) => plan_before_departures(stored, request, &context, options, quorum)?,
        None => prepare_and_plan(stored, request, &context, options).map(|it| (it.0, it.1, Departure::default()))?,
    };
    let (reprobes, fencings, shutdowns) = (plan.reprobes(), plan.fencing_causes(), plan.blocked_shutdowns());
    let TransitionPlan { mut model, mut graph, blocked, .. } = plan;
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
        fencings,
        devices,
        complaints: wrong.map(|message| message.text).chain(blocked).chain(shutdowns).chain(advice).collect(),
        delays_shutdowns: departure.is_delayed,
    })
}

impl Services {
    /// Runs the scheduler for the controller.
    pub(crate) fn schedule(&mut self, now: Duration, request: ScheduleRequest) {
        let at = self.strands_members(&request).then(|| self.planning.departures_at.unwrap_or(now + DEPARTURE_DELAY));
        (self.planning.departures_at, self.planning.delayed) = (at, None);
        if at.is_some_and(|at| now < at) {
            self.planning.delayed = Some(Box::new(request));
            return;
        }
        let (mut stored, options) = (self.replica.trusted().document().clone(), self.context(now).scheduling());
        self.add_unseen_nodes(now, &mut stored);

        let mut context = PlanContext::default();
        context.required_fencing = self.with_ownership(now, |it, cx, _| it.prepare_plan(cx, &mut stored));
        context.newcomers = self.controller.joined_without_quorum().collect();
        context.unfinished = self.controller.unfinished_actions();
        let quorum = self.watchdog.quorum_for_watchdogs(&self.last_context()).filter(|_| !request.leaving.is_empty());
        self.offload(now, Task::Schedule { request: Box::new(request), stored, context, options, quorum });
    }

    /// Whether the leaving nodes would take the quorum from a member that has not asked to leave.
    fn strands_members(&self, request: &ScheduleRequest) -> bool {
        let leaving: BTreeSet<u32> = request.leaving.iter().map(|(id, _)| *id).collect();
        !leaving.is_empty()
            && !self.controller.options().ignores_quorum
            && self.membership.group().iter().any(|id| !leaving.contains(id))
            && self.watchdog.present_quorum(&self.last_context()).is_some_and(|quorum| quorum.ends_without(&leaving))
    }

    pub(crate) fn take_planning_timeout(&mut self, now: Duration) {
        let is_due = self.planning.departures_at.is_some_and(|at| at <= now);
        if let Some(request) = self.planning.delayed.take_if(|_| is_due) {
            self.schedule(now, *request);
        }
    }

    /// A listed node that the CIB lacks may run services. With an entry, it is fenced before anything starts, and the
    /// status says why. One that a reload has added is about to start for the first time.
    fn add_unseen_nodes(&mut self, now: Duration, cib: &mut Document) {
        let Some(nodes) = cib.path(cib.root(), &["configuration", "nodes"]) else { return };
        let known: BTreeSet<u32> = cib.children(nodes).filter_map(|node| cib.id(node)?.parse().ok()).collect();
        self.planning.unseen.retain(|id| !known.contains(id) && self.config.totem.node(*id).is_some());
        // A machine that was replaced keeps its name, and the controller writes the entries of members.
        let has_name = |name: &str| cib.children(nodes).any(|node| cib.attr(node, "uname") == Some(name));
        let is_missing = |id: &u32| !has_name(&self.name_of(*id)) && !self.membership.group().contains(id);
        let missing: Vec<u32> = self.planning.unseen.iter().copied().filter(is_missing).collect();
        missing.iter().for_each(|&id| add_node(cib, id, &self.name_of(id)));
        if !missing.is_empty() {
            let entries = CibWrite::merge("nodes", |doc, root| {
                for &id in &missing {
                    doc.append_with(root, "node", &[("id", &id.to_string()), ("uname", &self.name_of(id))]);
                }
            });
            self.write_cib(now, Writer::Nobody, &[entries]);
        }
    }

    /// The copies of the CIB are equal. A cluster that already has a coordinator with quorum has dealt with the nodes that
    /// were listed at its start. Others in this node's list are being added by a rolling restart.
    pub(crate) fn trust_running_cluster(&mut self) {
        let cib = self.cib();
        let coordinator = cib.attr(cib.root(), "dc-uuid").and_then(|id| id.parse().ok());
        if coordinator.is_some_and(|id| id != self.config.id && self.membership.group().contains(&id))
            && cib_core::rules::is_true(cib.attr(cib.root(), "have-quorum"))
            && !self.config.totem.quorum.two_node
            && !self.controller.options().ignores_quorum
        {
            self.planning.unseen.clear();
        }
    }

    /// Passes the scheduler's result to the controller.
    pub(crate) fn planned(&mut self, now: Duration, request: &ScheduleRequest, plan: Result<Plan, PlanError>) {
        let mut source = None;
        self.planning.shutdowns_delayed_at = None;
        let graph = match plan {
            Ok(mut plan) => {
                source = self.save_input(&plan);
                let (devices, options) = (std::mem::take(&mut plan.devices), self.context(now).scheduling());
                let unfenceable = self.planning.unfenceable.run(devices, &plan.input, &options);
                plan.complaints.extend(unfenceable.iter().map(ToString::to_string));
                plan.complaints.extend(self.watchdog.explain_withdrawals(&self.context(now), &plan.fencings));
                // Each complaint is logged when it first appears, not again while it lasts.
                let known = std::mem::take(&mut self.planning.complaints);
                plan.complaints.difference(&known).for_each(|text| self.call_attention(text));
                self.planning.complaints = std::mem::take(&mut plan.complaints);
                for (target, cause) in std::mem::take(&mut plan.fencings) {
                    self.emit(NodeEvent::FencingCause { target, cause });
                }
                // An older release would record such a probe, and so hide a change of parameters.
                let mut reprobes = std::mem::take(&mut plan.reprobes);
                if self.membership.group().iter().any(|&id| self.last_context().has_inventory(id) == Some(false)) {
                    reprobes.forget_later();
                }
                self.controller.handle_reprobes(request.reference, reprobes);
                self.planning.shutdowns_delayed_at = plan.delays_shutdowns.then_some(self.cib_changes);
                let mut graph = if self.config.observed {
                    let graph = plan.graph.clone();
                    self.planning.last = Some(plan);
                    graph
                } else {
                    plan.graph
                };
                self.wait_for_supervisors(&mut graph);
                self.delay_shutdowns(&mut graph);
                graph
            }
            Err(reason) => {
                self.call_attention(format!(
                    "the configuration is invalid, so the cluster takes no action until it is changed: {reason}"
                ));
                let mut nothing = CompactGraph::default();
                nothing.header.transition_id = request.transition;
                nothing
            }
        };
        let source = source.unwrap_or_else(|| format!("pe-input-{}", request.transition));
        self.controller.handle_compact_graph(now, request.reference, graph, &source);
        if let Some(repetition) = self.controller.poll_repetition() {
            self.call_attention(repetition);
        }
    }

    pub(crate) fn take_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.config.epoch = calendar.saturating_sub(now);
        self.utc_offset = utc_offset;
        self.executor.set_calendar(now, calendar.as_secs());
        self.fencer.set_exact_calendar(now, calendar);
        self.controller.set_calendar(now, calendar, utc_offset);
    }

    /// The last plan of this node as coordinator, if it is [observed](crate::NodeConfig::observed).
    pub fn plan(&self) -> Option<&Plan> {
        self.planning.last.as_ref()
    }

    /// Drops that plan, which in a large cluster is as large as the CIB.
    pub fn forget_plan(&mut self) {
        self.planning.last = None;
    }

    /// The status display, as `crm_mon` shows it, from this node's copy of the CIB; or the reason why there is none.
    pub fn status_text(&self, now: Duration) -> String {
        let cib = match prepare(self.cib().clone()) {
            Ok(cib) => cib,
            Err(error) => return format!("{error}\n"),
        };
        let Ok(mut model) = Model::read(&cib, &self.context(now).scheduling()) else {
            return String::new();
        };
        let mut report = Report::new();
        let display = Display { failcounts: true, ..Display::revised() };
        policy_core::display::report::status(&mut model, &cib, display, "Cluster status", &mut report);
        report.output()
    }

    /// The actions that the scheduler would order now, as operation keys with nodes; empty if the cluster is as
    /// configured.
    pub fn wanted(&self, now: Duration) -> Vec<String> {
        self.snapshot(now).wanted()
    }

    /// The data that [`Services::wanted`] needs, to compute it elsewhere.
    pub fn snapshot(&self, now: Duration) -> Snapshot {
        let request = self.controller.schedule_request();
        let newcomers = self.controller.joined_without_quorum().collect();
        Snapshot { stored: self.replica.snapshot(), request, newcomers, options: self.context(now).scheduling() }
    }

    /// How many actions the scheduler would order now; 0 if the cluster is as configured.
    pub fn wanted_actions(&self, now: Duration) -> usize {
        self.wanted(now).len()
    }
}

impl Snapshot {
    /// The digest of the node's copy of the CIB, as [`Services::cib_digest`].
    pub fn cib_digest(&self) -> String {
        self.stored.digest()
    }

    /// The actions that the scheduler would order, as operation keys with nodes; empty if the cluster is as configured.
    pub fn wanted(self) -> Vec<String> {
        let stored = Arc::unwrap_or_clone(self.stored).into_document();
        let mut context = PlanContext::default();
        context.newcomers = self.newcomers;
        let Ok((input, plan)) = prepare_and_plan(stored, &self.request, &context, &self.options) else {
            return vec!["another configuration".to_owned()];
        };
        let planned = plan.outstanding(&input).into_iter().map(|action| match &action.node {
            Some(node) => format!("{} on {}", action.key, node.name),
            None => action.key.clone(),
        });
        planned.chain(plan.pending.iter().cloned()).collect()
    }
}

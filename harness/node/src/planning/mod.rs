//! Decides when the scheduler runs and on what input, and what of its plan the controller gets.

use crate::cib::add_node;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::risks::unfenceable;
use crate::schedule::saved_inputs::Inputs;
use crate::schedule::{Leaving, PlanError};
use crate::supervisor::{Notice, Notices};
use crate::watchdog::Watchdog;
use crate::work::Task;
use crate::{NodeConfig, NodeEvent, Plan, SavedInput};
use cib_core::xml::Document;
use policy_core::PlanContext;
use policy_core::coordinator::controller::{CibWrite, NodeId, ScheduleRequest, State};
use policy_core::scheduler::Reprobes;
use policy_core::scheduler::graph::CompactGraph;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// How long a coordinator waits for more requests to shut down before it lets the quorum go. Tools stop the nodes of a
/// cluster one after the other, with hardly a pause.
const DEPARTURE_DELAY: Duration = Duration::from_secs(3);

/// What a node keeps from one plan to the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct Planning {
    /// The errors that the last plan reported.
    complaints: BTreeSet<String>,
    unfenceable: unfenceable::Check,
    /// The last plan, if the node is [observed](crate::NodeConfig::observed).
    last: Option<Plan>,
    /// The nodes that were listed when this one started, and have not been in its CIB since.
    unseen: Vec<u32>,
    /// While the requested shutdowns would end the quorum: when the [`DEPARTURE_DELAY`] ends.
    departures_at: Option<Duration>,
    /// The request that waits for that.
    delayed: Option<Box<ScheduleRequest>>,
    /// If the last plan has left its shutdowns to the next one: the number of changes of the CIB before it ran.
    shutdowns_delayed_at: Option<u64>,
    /// What supervisors say may be active on their machines.
    notices: Notices,
    /// Where the inputs of plans go, if they are kept.
    inputs: Option<Inputs>,
    /// Those that wait for the driver.
    saved: VecDeque<SavedInput>,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// Add the entries of unseen nodes to the CIB.
    Write(CibWrite),
    /// For the controller, with the reference of its request: the probes to repeat.
    Reprobes(u64, Reprobes),
    /// The same for the actions. `source` names the input in the log.
    Graph {
        reference: u64,
        graph: CompactGraph,
        source: String,
    },
    PlanAgain(&'static str),
}

impl Planning {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        Planning { unseen: config.whole_cluster(), ..Planning::default() }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.departures_at.filter(|_| self.delayed.is_some()).into_iter().chain(self.notices.poll_timeout()).min()
    }

    pub(crate) fn unseen(&self) -> &[NodeId] {
        &self.unseen
    }

    pub(crate) fn last_plan(&self) -> Option<&Plan> {
        self.last.as_ref()
    }

    pub(crate) fn forget_plan(&mut self) {
        self.last = None;
    }

    pub(crate) fn keep_inputs(&mut self, inputs: Inputs) {
        self.inputs = Some(inputs);
    }

    pub(crate) fn poll_input(&mut self) -> Option<SavedInput> {
        self.saved.pop_front()
    }

    /// Returns a request of the controller, unless it has to wait for more nodes to ask for their shutdown.
    pub(crate) fn admit(
        &mut self,
        cx: &Context<'_>,
        watchdog: &Watchdog,
        request: ScheduleRequest,
    ) -> Option<ScheduleRequest> {
        let at =
            strands_members(cx, watchdog, &request).then(|| self.departures_at.unwrap_or(cx.now + DEPARTURE_DELAY));
        (self.departures_at, self.delayed) = (at, None);
        if at.is_some_and(|at| cx.now < at) {
            self.delayed = Some(Box::new(request));
            return None;
        }
        Some(request)
    }

    /// The request that has waited long enough, if there is one.
    pub(crate) fn poll_delayed(&mut self, now: Duration) -> Option<ScheduleRequest> {
        debug_assert!(self.delayed.is_none() || self.departures_at.is_some(), "or it would wait forever");
        let is_due = self.departures_at.is_some_and(|at| at <= now);
        self.delayed.take_if(|_| is_due).map(|request| *request)
    }

    /// The document to plan from.
    pub(crate) fn input(&mut self, cx: &Context<'_>) -> Document {
        let mut cib = cx.replica.trusted().document().clone();
        self.add_unseen_nodes(cx, &mut cib);
        cib
    }

    /// Handles the scheduler's result. Unless this node `may_save` its input, the directory is another program's.
    pub(crate) fn handle_plan(
        &mut self,
        cx: &Context<'_>,
        watchdog: &Watchdog,
        request: &ScheduleRequest,
        plan: Result<Plan, PlanError>,
        may_save: bool,
    ) {
        self.shutdowns_delayed_at = None;
        let source = plan.as_ref().ok().filter(|_| may_save).and_then(|plan| self.save_input(plan));
        let graph = match plan {
            Ok(mut plan) => {
                self.report(cx, watchdog, &mut plan);
                // Pacemaker would record such a probe, and so hide a change of parameters.
                let mut reprobes = std::mem::take(&mut plan.reprobes);
                if cx.is_in_pacemaker_group() {
                    reprobes.forget_later();
                }
                self.outbox.push(Output::Reprobes(request.reference, reprobes));
                self.executable_part(cx, plan)
            }
            Err(reason) => {
                self.outbox.call_attention(format!(
                    "the configuration is invalid, so the cluster takes no action until it is changed: {reason}"
                ));
                let mut nothing = CompactGraph::default();
                nothing.header.transition_id = request.transition;
                nothing
            }
        };
        let source = source.unwrap_or_else(|| format!("pe-input-{}", request.transition));
        self.outbox.push(Output::Graph { reference: request.reference, graph, source });
    }

    /// Keeps the input of a plan. Returns the file name for the log.
    fn save_input(&mut self, plan: &Plan) -> Option<String> {
        let Some((saved, source)) = self.inputs.as_mut()?.save(plan) else { return Some("unknown".to_owned()) };
        self.saved.push_back(saved);
        Some(source)
    }

    /// Logs what is wrong, and why nodes are fenced.
    fn report(&mut self, cx: &Context<'_>, watchdog: &Watchdog, plan: &mut Plan) {
        let unfenceable = self.unfenceable.run(std::mem::take(&mut plan.devices), &plan.input, &cx.scheduling());
        plan.complaints.extend(unfenceable.iter().map(ToString::to_string));
        plan.complaints.extend(watchdog.explain_unlimited_leases(cx, &plan.fencings));
        // Each complaint is logged when it first appears, not again while it lasts.
        plan.complaints.difference(&self.complaints).for_each(|text| self.outbox.call_attention(text));
        self.complaints = std::mem::take(&mut plan.complaints);
        for (target, cause) in std::mem::take(&mut plan.fencings) {
            self.outbox.emit(NodeEvent::FencingCause { target, cause });
        }
    }

    /// The graph without the actions that are left to a later plan.
    fn executable_part(&mut self, cx: &Context<'_>, plan: Plan) -> CompactGraph {
        self.shutdowns_delayed_at = plan.delays_shutdowns.then_some(cx.cib_changes);
        let omits_shutdowns = plan.delays_shutdowns || plan.awaits_migration;
        let mut graph = if cx.config.observed { self.last.insert(plan).graph.clone() } else { plan.graph };
        for name in self.notices.delay_actions(cx, &mut graph).into_iter().map(|id| cx.name_of(id)) {
            self.outbox.call_attention(format!(
                "the supervisor on {name} reports that resources may still be active there: \
                 their recovery waits until they have stopped, or the node is back"
            ));
        }
        if omits_shutdowns {
            // Only other shutdowns wait for them.
            graph.steps.retain(|step| step.action.element.operation != "do_shutdown");
        }
        graph
    }

    /// Asks for the plan with the delayed shutdowns once the transition has had an effect, and has ended. Returns
    /// whether it has.
    pub(crate) fn plan_delayed_shutdowns(&mut self, cx: &Context<'_>) -> bool {
        let is_due =
            self.shutdowns_delayed_at.take_if(|at| *at != cx.cib_changes && cx.state() == State::Idle).is_some();
        if is_due {
            self.outbox.push(Output::PlanAgain("Leaving nodes are idle"));
        }
        is_due
    }

    pub(crate) fn handle_notice(&mut self, now: Duration, notice: Notice) {
        if self.notices.take(now, notice) {
            self.plan_delayed_actions();
        }
    }

    pub(crate) fn expire_notices(&mut self, now: Duration) {
        if self.notices.expire(now) {
            self.plan_delayed_actions();
        }
    }

    fn plan_delayed_actions(&mut self) {
        if self.notices.are_awaited() {
            self.outbox.push(Output::PlanAgain("Resources of a lost node have changed"));
        }
    }

    /// A listed node that the CIB lacks may run services. With an entry, it is fenced before anything starts, and the
    /// status says why. One that a reload has added is about to start for the first time.
    fn add_unseen_nodes(&mut self, cx: &Context<'_>, cib: &mut Document) {
        let Some(nodes) = cib.path(cib.root(), &["configuration", "nodes"]) else { return };
        let known: BTreeSet<u32> = cib.children(nodes).filter_map(|node| cib.id(node)?.parse().ok()).collect();
        self.unseen.retain(|id| !known.contains(id) && cx.config.totem.node(*id).is_some());
        // A machine that was replaced keeps its name, and the controller writes the entries of members.
        let has_name = |name: &str| cib.children(nodes).any(|node| cib.attr(node, "uname") == Some(name));
        let is_missing = |id: &u32| !has_name(&cx.name_of(*id)) && !cx.group().contains(id);
        let missing: Vec<u32> = self.unseen.iter().copied().filter(is_missing).collect();
        missing.iter().for_each(|&id| add_node(cib, id, &cx.name_of(id)));
        if !missing.is_empty() {
            let entries = CibWrite::merge("nodes", |doc, root| {
                for &id in &missing {
                    doc.append_with(root, "node", &[("id", &id.to_string()), ("uname", &cx.name_of(id))]);
                }
            });
            self.outbox.push(Output::Write(entries));
        }
    }

    /// The copies of the CIB are equal. A cluster that already has a coordinator with quorum has dealt with the nodes
    /// that were listed at its start. Others in this node's list are being added by a rolling restart.
    pub(crate) fn trust_running_cluster(&mut self, cx: &Context<'_>) {
        let cib = cx.cib();
        let coordinator = cib.attr(cib.root(), "dc-uuid").and_then(|id| id.parse().ok());
        if coordinator.is_some_and(|id| id != cx.config.id && cx.group().contains(&id))
            && cib_core::rules::is_true(cib.attr(cib.root(), "have-quorum"))
            && !cx.config.totem.quorum.two_node
            && !cx.controller.options().ignores_quorum
        {
            self.unseen.clear();
        }
    }
}

/// Whether the leaving nodes would take the quorum from a member that has not asked to leave.
fn strands_members(cx: &Context<'_>, watchdog: &Watchdog, request: &ScheduleRequest) -> bool {
    let leaving: BTreeSet<u32> = request.leaving.iter().map(|(id, _)| *id).collect();
    !leaving.is_empty()
        && !cx.controller.options().ignores_quorum
        && cx.group().iter().any(|id| !leaving.contains(id))
        && watchdog.present_quorum(cx).is_some_and(|quorum| quorum.ends_without(&leaving))
}

/// The run of the scheduler for a request. `context` and `migrations` have what the ownership record knows.
pub(crate) fn task(
    cx: &Context<'_>,
    watchdog: &Watchdog,
    mut request: ScheduleRequest,
    stored: Document,
    mut context: PlanContext,
    migrations: Vec<[String; 2]>,
) -> Task {
    context.unfinished = cx.controller.unfinished_actions();
    context.switchovers = cx.controller.switchovers();
    // A coordinator without a watchdog of its own would take the cluster to have no fencing, and manage nothing.
    request.have_watchdog |= watchdog.is_in_use();
    let quorum = watchdog.quorum_for_watchdogs(cx).filter(|_| !request.leaving.is_empty());
    let leaving = quorum.map(|quorum| Leaving { quorum, migrations });
    Task::Schedule { request: Box::new(request), stored, context, options: cx.scheduling(), leaving }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn a_listed_node_that_nobody_has_seen_is_added_to_the_input_and_to_the_cib() {
        let node = Fixture::new(2, "node 1: n1").with_group(&[1]);
        let mut planning = Planning::new(&node.config);
        let input = planning.input(&node.at(0));
        assert_eq!(Vec::from_iter(crate::cib::configured_members(&input)), [(1, "n1"), (2, "n2")]);
        std::assert_matches!(planning.outbox.take()[..], [Output::Write(_)]);
        assert_eq!(planning.unseen(), [2]);
    }
}

//! Plans the shutdowns that take the quorum along, in a cluster with watchdogs ([OW-10.4]).
//!
//! A machine is reset if it loses quorum while it runs resources. So `no-quorum-policy` applies before those nodes
//! leave, but only after their own resources have stopped: another node may join meanwhile.

use super::{PlanError, prepare_and_plan};
use crate::membership::Quorum;
use cib_core::cib::pairs;
use cib_core::xml::Document;
use policy_core::coordinator::controller::ScheduleRequest;
use policy_core::scheduler::model::{
    ActionFlags, Model, NodeFlags, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, Task,
};
use policy_core::{Options, PlanContext, TransitionPlan};

/// What decides whether the shutdowns of a plan may end the quorum.
#[derive(Clone, Debug)]
pub(crate) struct Leaving {
    pub(crate) quorum: Quorum,
    /// The sources and targets of the migrations that a fencing of the source may yet end.
    pub(crate) migrations: Vec<[String; 2]>,
}

/// What follows from the shutdowns of a plan.
#[derive(Default)]
pub(super) struct Departure {
    /// They have to be left out of the graph.
    pub(super) is_delayed: bool,
    /// Tells the administrator what else will stop.
    pub(super) warning: Option<String>,
}

pub(super) fn plan_before_departures(
    mut stored: Document,
    request: &ScheduleRequest,
    context: &PlanContext,
    options: &Options,
    Leaving { quorum, migrations }: &Leaving,
) -> Result<(Document, TransitionPlan, Departure), PlanError> {
    let (input, plan) = prepare_and_plan(stored.clone(), request, context, options)?;
    let m = &plan.model;
    // Unlike the graph, the model also has the actions that wait for a pending one.
    let planned =
        |task: Task| m.actions.iter().filter(move |it| it.task == task && it.flags.has(ActionFlags::IN_GRAPH));
    let leaving: Vec<NodeIx> = planned(Task::DoShutdown).filter_map(|it| it.node).collect();
    if !quorum.ends_without(&leaving.iter().filter_map(|&it| m.text(m[it].id).parse().ok()).collect()) {
        return Ok((input, plan, Departure::default()));
    }
    let stays = |&it: &NodeIx| m[it].online() && !m[it].is_remote_type() && !m[it].is(NodeFlags::SHUTDOWN);
    let staying: Vec<NodeIx> = m.nodes_in_order().filter(stays).collect();
    let warning = warning(m, &leaving, &staying);
    let mut stops =
        planned(Task::Stop).filter(|it| !it.pseudo() && it.node.is_some_and(|node| leaving.contains(&node)));
    let is_draining = stops.any(|it| it.resource.is_some_and(|r| !m[r].is(ResourceFlags::FENCE_DEVICE)));
    // A fencing can be ordered after the shutdowns, and those stops after it.
    let can_drain = is_draining && !staying.is_empty() && planned(Task::Stonith).next().is_none();
    // Without quorum the source could not be fenced, and the resource would arrive on a node that has left ([OW-4.4]).
    let awaits_fencing = |[source, target]: &[String; 2]| {
        m.node(target).is_some_and(|it| leaving.contains(&it))
            && planned(Task::Stonith).any(|it| it.node == m.node(source) && it.node != m.dc)
    };
    if can_drain || migrations.iter().any(awaits_fencing) {
        return Ok((input, plan, Departure { is_delayed: true, warning }));
    }
    // Replicas that stayed would need an unlimited lease, which outlasts their stop and blocks the next start
    // without them.
    if let (QuorumPolicy::Demote, Some(all)) =
        (m.options.no_quorum_policy, stored.path(stored.root(), &["configuration", "crm_config"]))
    {
        pairs::put(&mut stored, all, "cluster_property_set", "cib-bootstrap-options", "no-quorum-policy", "stop");
    }
    let request = ScheduleRequest { have_quorum: false, have_watchdog: true, ..request.clone() };
    let (input, plan) = prepare_and_plan(stored, &request, context, options)?;
    Ok((input, plan, Departure { is_delayed: false, warning }))
}

fn warning(m: &Model, leaving: &[NodeIx], staying: &[NodeIx]) -> Option<String> {
    let is_managed = |r: ResourceIx| m[r].is(ResourceFlags::MANAGED) && !m[r].is(ResourceFlags::FENCE_DEVICE);
    let has_services = staying.iter().any(|&node| m[node].active.iter().copied().any(is_managed));
    let names = |nodes: &[NodeIx]| nodes.iter().map(|&it| m.node_name(it)).collect::<Vec<_>>().join(", ");
    (has_services && !matches!(m.options.no_quorum_policy, QuorumPolicy::Freeze | QuorumPolicy::Ignore)).then(|| {
        format!(
            "the shutdown of {} ends the quorum, so the resources on {} are stopped before it completes, unless \
            another node joins. They start again when quorum is back",
            names(leaving),
            names(staying)
        )
    })
}

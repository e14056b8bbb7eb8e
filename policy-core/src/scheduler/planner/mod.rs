//! The planner: Pacemaker's plan, corrected where it is unsafe or cannot finish.

mod outstanding;

use super::graph::{Action, CompactGraph};
use super::model::{ActionFlags, ActionIx, Cause, Document, Model};
use super::{Error, Options, exclude_newcomers, reconnect_guests};

/// What a coordinator knows beyond the CIB. The default suits a caller that has only the CIB.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct PlanContext {
    /// The ids of the nodes that have joined this partition since it lost quorum. See [`exclude_newcomers`].
    pub newcomers: Vec<u32>,
    /// The names of nodes to fence if they are offline, although the status shows them as cleanly down ([OW-8]).
    pub required_fencing: Vec<String>,
    /// The actions of earlier transitions that have not ended. What depends on them is left out ([CT-5.16]).
    pub unfinished: Vec<Action>,
}

/// The result of [`plan_transition`].
#[derive(Debug)]
#[non_exhaustive]
pub struct TransitionPlan {
    /// All data and decisions. A blocked action is not runnable in it, and has its reason.
    pub model: Model,
    /// The actions to execute, in any order that their inputs allow. Each of them can be reached.
    pub graph: CompactGraph,
    /// Which actions are blocked and why, as text for an administrator.
    pub blocked: Vec<String>,
    /// The actions that are under way according to the status, such as `db_start_0 on n1`.
    pub pending: Vec<String>,
    /// The cycles of orderings whose actions are blocked. Each action waits for the next, and the last for the first.
    pub(crate) cycles: Vec<Vec<Action>>,
}

/// Plans the next transition.
///
/// # Errors
/// [`Error`] if the document is not a CIB at all.
pub fn plan_transition(prepared: &Document, context: &PlanContext, options: &Options) -> Result<TransitionPlan, Error> {
    let mut input = prepared.clone();
    super::strict::enable(&mut input);
    super::require_fencing(&mut input, &context.required_fencing);
    exclude_newcomers(&mut input, &context.newcomers, options);
    let mut model = Model::read(&input, options)?;
    if let Some(other) = reconnect_guests(&input, &model, options) {
        model = Model::read(&other, options)?;
        input = other;
    }
    let (mut graph, mut safeguards) = model.decide_for_execution();
    for _ in 0..32 {
        let Some(other) = model.revised_input(&input, &graph) else { break };
        model = Model::read(&other, options)?;
        (graph, safeguards) = model.decide_for_execution();
        input = other;
    }
    let deadlocks = super::graph::sequence::Sequence::of(&graph).deadlocks;
    let cycles = deadlocks.iter().filter(|it| !it.cycle.is_empty());
    let cycles = cycles.map(|it| it.cycle.iter().map(|&at| graph.steps[at].action.clone()).collect()).collect();
    let stuck: Vec<_> =
        deadlocks.iter().flat_map(|it| &it.stuck).map(|&at| graph.steps[at].action.element.id).collect();
    let mut unblocked = graph.clone();
    safeguards.apply(&mut unblocked);
    safeguards.withhold(&model, &graph, &context.unfinished);
    let kept: std::collections::BTreeSet<_> = unblocked.steps.iter().map(|it| it.action.element.id).collect();
    for id in graph.steps.iter().map(|it| it.action.element.id).filter(|id| !kept.contains(id) || stuck.contains(id)) {
        let a = ActionIx::new(id as usize - 1);
        let text = safeguards.reasons().find_map(|it| it.split_once(": ")).map_or("orderings form a cycle", |it| it.1);
        model[a].flags.remove(ActionFlags::RUNNABLE | ActionFlags::IN_GRAPH);
        model[a].reason = Some(text.into());
        model.decisions.actions.insert(a, Cause::Verbatim { text: text.into(), resource: None });
    }
    safeguards.apply(&mut graph);
    graph.steps.retain(|it| !stuck.contains(&it.action.element.id));
    graph.header.recheck_by = model.next_expiry();
    let blocked = safeguards.reasons().map(str::to_owned).collect();
    Ok(TransitionPlan { model, graph, blocked, pending: safeguards.pending().map(str::to_owned).collect(), cycles })
}

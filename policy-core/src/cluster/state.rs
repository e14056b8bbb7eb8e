//! The state of a cluster, and the defaults that are added to it for the planner.

use super::declaration::Fact;
use super::memory::Memory;
use super::time::EARLIEST;
use super::{ClusterError, Origin, StepResult, active_plan, fencing, history, promotion, status};
use crate::display::report::Report;
use crate::display::simulate::{Copy, execute_compact};
use crate::plan::Progress;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{Action, CompactGraph};
use crate::scheduler::model::Model;
use crate::{Error, Options, PlanContext, TransitionPlan, plan_transition};
use cib_core::Document;
use std::sync::Arc;

/// A configuration with its status. It has no defaults that depend on the status.
#[derive(Clone, Debug)]
pub(crate) struct State {
    pub(super) cib: Arc<Document>,
    pub(super) origin: Origin,
}

/// The planner's input for a state.
pub(crate) struct Situation {
    pub(crate) cib: Document,
    context: PlanContext,
    /// The nodes that only the caller can declare fenced.
    pub(crate) unfenced: Vec<String>,
}

impl Situation {
    pub(super) fn of(cib: &Document, origin: Origin, now: i64, unfinished: Vec<Action>) -> Result<Self, ClusterError> {
        let mut cib = cib.clone();
        let fencings = fencing::add_default(&mut cib, origin, now)?;
        promotion::add_default_scores(&mut cib, origin, now)?;
        let unfenced = fencings.iter().filter_map(|it| Some(it.element.node.as_ref()?.name.clone())).collect();
        let context = PlanContext { unfinished: [unfinished, fencings].concat(), ..PlanContext::default() };
        Ok(Situation { cib, context, unfenced })
    }

    pub(crate) fn plan(&self, options: &Options) -> Result<TransitionPlan, Error> {
        plan_transition(&self.cib, &self.context, options)
    }
}

impl State {
    pub(super) fn new(cib: Document, origin: Origin) -> State {
        State { cib: Arc::new(cib), origin }
    }

    /// The state as a document that also means the same to other readers.
    pub(super) fn save(&self) -> Result<Document, ClusterError> {
        let mut cib = Document::clone(&self.cib);
        // With fencing on and no device, other readers start nothing, which is safe while a node is lost.
        if fencing::is_left_to_caller(&cib, self.origin) && !fencing::has_lost_node(&cib) {
            fencing::assume_off(&mut cib);
        }
        promotion::add_default_scores(&mut cib, self.origin, EARLIEST)?;
        let mut memory = Memory::read(&cib)?;
        memory.origin = Some(self.origin).filter(|it| it.is_described());
        memory.write(&mut cib);
        Ok(cib)
    }

    /// Undoes [`save`](Self::save), also that of release 0.6.0.
    pub(super) fn restore(mut cib: Document) -> Result<State, ClusterError> {
        let origin = match Memory::read(&cib)?.origin {
            Some(origin) => {
                promotion::remove_scores(&mut cib, |id, _| id.starts_with(promotion::DEFAULT_PREFIX));
                fencing::forget_assumption(&mut cib);
                origin
            }
            None if history::has_only_declared_nodes(&cib) => {
                promotion::remove_scores(&mut cib, |_, score| score == "1");
                if fencing::forget_unmarked_assumption(&mut cib) { Origin::Calls } else { Origin::Text }
            }
            None => Origin::Cib,
        };
        Ok(State::new(cib, origin))
    }

    /// Whether promotion scores come from agents, which report them only once they run.
    pub(crate) fn has_agents(&self) -> bool {
        !self.origin.is_described()
    }

    pub(crate) fn situation(&self, now: i64) -> Result<Situation, ClusterError> {
        Situation::of(&self.cib, self.origin, now, Vec::new())
    }

    pub(crate) fn model(&self, now: i64) -> Result<Model, ClusterError> {
        let mut cib = Document::clone(&self.cib);
        fencing::add_default(&mut cib, self.origin, now)?;
        Ok(Model::read(&cib, &Options::at(now))?)
    }

    /// The state when the steps under way have succeeded.
    pub(crate) fn outlook(&self, now: i64) -> Result<State, ClusterError> {
        let mut memory = Memory::read(&self.cib)?;
        if memory.active_plan.is_empty() {
            return Ok(self.clone());
        }
        let steps =
            Vec::from_iter(memory.active_plan.under_way().filter(|step| history::is_reachable(&self.cib, step)));
        steps.iter().for_each(|step| _ = memory.take_overdue(step));
        let facts =
            Vec::from_iter(steps.into_iter().map(|step| Fact::Step { step, result: Some(StepResult::Ok), now }));
        let mut cib = Document::clone(&self.cib);
        memory.write(&mut cib);
        status::write(&mut cib, &Vec::from_iter(&facts), self.origin, Some(now))?;
        Ok(State::new(cib, self.origin))
    }

    /// The state when all actions of a graph have succeeded, and its model. `m` has decided the graph.
    pub(crate) fn after(&self, m: &Model, graph: &CompactGraph, now: i64) -> Result<(State, Model), ClusterError> {
        let mut cib = Document::clone(&self.cib);
        let mut memory = Memory::read(&cib)?;
        (memory.active_plan, memory.digests) = Default::default();
        execute_compact(&mut Copy::new(&mut cib, now, false), m, graph, &[], &mut Report::new());
        let mut copy = Copy::new(&mut cib, now, false);
        copy.tidy_up(m, Sequence::of(graph).order.iter().map(|&at| &graph.steps[at].action));
        if self.origin.is_described() {
            memory.replicas.observe_all(&mut copy, m, &memory.active_plan);
        }
        memory.write(&mut cib);
        let state = State::new(cib, self.origin);
        let model = state.model(now)?;
        Ok((state, model))
    }

    /// Where the execution stands. `fresh` is the plan for the [outlook](Self::outlook), and `input` its document.
    pub(crate) fn progress(&self, fresh: TransitionPlan, input: &Document, now: i64) -> Result<Progress, ClusterError> {
        let mut active_plan = Memory::read(&self.cib)?.active_plan;
        active_plan.expire(now);
        let header = fresh.graph.header.clone();
        let (under_way, monitors) = (active_plan.under_way().collect(), history::monitors(&self.cib, &active_plan));
        let mut stages = crate::plan::stages(&active_plan.waiting());
        if !active_plan.is_current() {
            stages.extend(crate::plan::stages(&fresh.graph));
        }
        let ready = if active_plan.is_empty() {
            let is_at_rest = fresh.outstanding(input).is_empty();
            if is_at_rest { Vec::new() } else { active_plan::first_steps(fresh.graph, |_| true) }
        } else {
            if !active_plan.is_current() {
                active_plan = active_plan.with_next_plan(&self.cib, self.origin, now)?;
            }
            active_plan.ready(header)
        };
        Ok(Progress { stages, ready, under_way, monitors })
    }
}

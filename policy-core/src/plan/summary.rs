//! Divides the needed changes into those that the graph carries out and those that it leaves out.

use super::{Change, Omission, Problem, Step};
use crate::TransitionPlan;
use crate::display::report::displayed_id;
use crate::scheduler::model::{ActionIx, Model, ResourceFlags, ResourceIx, Task};
use crate::scheduler::planned;
use crate::scheduler::planner::pending_actions;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The possible changes, and the problems of the others. `stuck` has the actions that an ordering cycle blocks.
pub(super) fn changes(transition: &mut TransitionPlan, stuck: &BTreeSet<ActionIx>) -> (Vec<Change>, Vec<Problem>) {
    let rows = planned::changes(&mut transition.model);
    let mut summary = Summary {
        transition,
        stuck,
        executed: transition.graph.steps.iter().map(|step| step.action.element.id).collect(),
        changes: Vec::new(),
        problems: Vec::new(),
    };
    rows.into_iter().for_each(|row| summary.add(row));
    let Summary { changes, mut problems, .. } = summary;
    let reasons = problems.iter().filter_map(|problem| match problem {
        Problem::Blocked { reason, .. } => reason.clone(),
        _ => None,
    });
    let reported: BTreeSet<String> = reasons.collect();
    let others = transition.blocked.iter().filter(|text| !reported.iter().any(|reason| text.ends_with(reason)));
    let m = &transition.model;
    let actions = (0..m.actions.len()).map(ActionIx::new).filter(|&a| m[a].required() && !m[a].runnable());
    let steps = actions.filter_map(|a| Some((m[a].reason.as_deref()?, Step::of_blocked(m, a)?)));
    let mut by_reason = BTreeMap::<&str, Vec<Step>>::new();
    steps.for_each(|(reason, step)| by_reason.entry(reason).or_default().push(step));
    let blocked = others.map(|text| {
        let steps = text.split_once(" is blocked: ").and_then(|(_, reason)| by_reason.get(reason));
        let step = steps.filter(|steps| steps.len() == 1).map(|steps| steps[0].clone());
        Omission::Blocked { step, description: text.clone() }
    });
    problems.extend(blocked.chain(under_way(m).map(Omission::UnderWay)).map(Problem::Incomplete));
    (changes, problems)
}

/// The steps that are pending in the status.
fn under_way(m: &Model) -> impl Iterator<Item = Step> {
    pending_actions(m).into_iter().map(|it| {
        let (service, on) = (Some(it.primitive.to_owned()), m.node_name(it.node).to_owned());
        let end = |name: &str| it.places.get(usize::from(name == "migrate_target")).map(|&node| m.node_name(node));
        Step::named(it.task.text(&m.symbols), service, on, Duration::ZERO, end)
    })
}

struct Summary<'a> {
    transition: &'a TransitionPlan,
    stuck: &'a BTreeSet<ActionIx>,
    /// The ids of the actions in the graph.
    executed: BTreeSet<u32>,
    changes: Vec<Change>,
    problems: Vec<Problem>,
}

impl Summary<'_> {
    fn add(&mut self, mut row: planned::Change) {
        let (m, r) = (&self.transition.model, row.resource);
        // The row of a restart or move says "Stop" if the start cannot run.
        if row.word == "Stop" && m[r].active.len() == 1 && self.planner_blocks_start(r) {
            row.word = if m[r].is(ResourceFlags::FAILED) { "Recover" } else { "Restart" };
        }
        if row.word != "Stop" {
            self.add_duplicates(r);
        }
        for change in Change::of(m, &row) {
            let (task, node) = change.last_action();
            let action = self.required(r, task, node);
            if action.map_or(!row.blocked, |a| self.executed.contains(&a.number())) {
                self.changes.push(change);
                continue;
            }
            if let Change::Move { service, from: on, .. }
            | Change::Restart { service, on }
            | Change::Recover { service, on } = &change
                && self.stops(r, on)
            {
                self.changes.push(Change::Stop { service: service.clone(), on: on.clone() });
            }
            let reason = action.and_then(|a| m[a].reason.as_deref()).or(row.reason.as_deref());
            self.problems.push(Problem::Blocked { change, reason: reason.map(str::to_owned) });
        }
    }

    /// A service that runs on several nodes and starts again has a row for only one of them.
    fn add_duplicates(&mut self, r: ResourceIx) {
        let m = &self.transition.model;
        for on in m[r].active.iter().filter(|&&node| Some(node) != m.current_node(r)).map(|&node| m.node_name(node)) {
            if self.stops(r, on) {
                self.changes.push(Change::Stop { service: displayed_id(m, r).into(), on: on.into() });
            }
        }
    }

    fn stops(&self, r: ResourceIx, node: &str) -> bool {
        self.required(r, Task::Stop, node).is_some_and(|a| self.executed.contains(&a.number()))
    }

    /// The needed action of a resource on a node; of several, one that is executed.
    fn required(&self, r: ResourceIx, task: Task, node: &str) -> Option<ActionIx> {
        let m = &self.transition.model;
        let actions = m[r].actions.iter().copied().filter(|&a| m[a].task == task && m[a].required());
        let there = actions.filter(|&a| m[a].node.is_some_and(|it| m.node_name(it) == node));
        there.min_by_key(|a| !self.executed.contains(&a.number()))
    }

    /// False where the configuration itself asks for the stop, as when a prerequisite is disabled.
    fn planner_blocks_start(&self, r: ResourceIx) -> bool {
        let TransitionPlan { model: m, blocked, .. } = self.transition;
        let is_listed = |reason: &str| blocked.iter().any(|text| text.ends_with(reason));
        let start = m[r].assigned_node().and_then(|node| self.required(r, Task::Start, m.node_name(node)));
        start.is_some_and(|a| self.stuck.contains(&a) || m[a].reason.as_deref().is_some_and(is_listed))
    }
}

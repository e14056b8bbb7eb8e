//! The plan that a program is carrying out: its actions that have not ended.
//!
//! Like a coordinator, a cluster follows one graph until a result is unexpected or something else changes. Planning
//! after each step would lose what only the graph knows, such as notifications, and might undo a half-finished move.

use super::{ClusterError, Origin, Situation, history};
use crate::coordinator::controller::op_digest;
use crate::coordinator::transition::{Limits, Transition};
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{self, Action, CompactGraph, ElementKind, Header};
use crate::{Options, Step};
use cib_core::Document;
use cib_core::patch::digest;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// The attribute of an action that stands for its parameters.
pub(super) const DIGEST: &str = "op-digest";
/// The meta-attributes that are needed to tell an action's step, and to record its result.
const KEPT_META: [&str; 10] = [
    "interval",
    "op_target_rc",
    "on_fail",
    "stonith_action",
    "migrate_source",
    "migrate_target",
    "notify_type",
    "notify_operation",
    "digests_all",
    "digests_secure",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Waiting,
    Begun,
}

#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) action: Action,
    /// The lower numbers of the tasks that it waits for. Those that are no longer in the plan have ended.
    pub(super) inputs: Vec<u32>,
    pub(super) priority: i32,
    pub(super) stage: Stage,
    /// Whether the rest of its plan has been given up or replaced.
    pub(super) is_superseded: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ActivePlan {
    tasks: BTreeMap<u32, Task>,
    by_step: FxHashMap<Step, Vec<u32>>,
    /// The digest of the configuration for which the tasks were planned.
    pub(super) configuration: String,
    pub(super) valid_until: Option<i64>,
}

impl Task {
    fn is_real(&self) -> bool {
        self.action.element.kind != ElementKind::Pseudo
    }
}

fn configuration_digest(cib: &Document) -> String {
    cib.child(cib.root(), "configuration").map(|it| digest::versioned_of(cib, it)).unwrap_or_default()
}

impl ActivePlan {
    pub(super) fn new(tasks: Vec<Task>, configuration: String, valid_until: Option<i64>) -> ActivePlan {
        let mut active_plan = ActivePlan { configuration, valid_until, ..ActivePlan::default() };
        tasks.into_iter().for_each(|task| active_plan.insert(task));
        active_plan
    }

    pub(super) fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.tasks.values()
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.tasks().any(Task::is_real)
    }

    /// Whether a plan that is still valid has steps left to begin.
    pub(super) fn is_current(&self) -> bool {
        self.tasks().any(|task| task.is_real() && task.stage == Stage::Waiting && !task.is_superseded)
    }

    pub(super) fn under_way(&self) -> impl Iterator<Item = Step> {
        self.tasks().filter(|task| task.stage == Stage::Begun).filter_map(|task| Step::of(&task.action))
    }

    /// The first task for a step at this stage.
    pub(super) fn find(&self, step: &Step, stage: Stage) -> Option<&Task> {
        self.by_step.get(step)?.iter().filter_map(|number| self.tasks.get(number)).find(|task| task.stage == stage)
    }

    /// Whether a step waits, and no other step has to end before it.
    pub(super) fn is_ready(&self, step: &Step) -> bool {
        let Some(task) = self.find(step, Stage::Waiting) else { return false };
        let (mut inputs, mut seen) = (task.inputs.clone(), FxHashSet::default());
        while let Some(number) = inputs.pop() {
            match self.tasks.get(&number).filter(|_| seen.insert(number)) {
                Some(input) if input.is_real() => return false,
                Some(input) => inputs.extend(&input.inputs),
                None => {}
            }
        }
        true
    }

    /// Whether a step waits or is under way.
    pub(super) fn has(&self, step: &Step) -> bool {
        [Stage::Begun, Stage::Waiting].into_iter().any(|stage| self.find(step, stage).is_some())
    }

    fn insert(&mut self, task: Task) {
        let number = task.action.element.id;
        if let Some(step) = Step::of(&task.action) {
            self.by_step.entry(step).or_default().push(number);
        }
        self.tasks.insert(number, task);
    }

    fn next_number(&self) -> u32 {
        self.tasks.last_key_value().map_or(1, |(number, _)| number + 1)
    }

    /// Adds an action that no plan has asked for. It ends the current plan, and stays when later ones are given up.
    pub(super) fn add_unplanned(&mut self, mut action: Action) {
        self.abort();
        action.element.id = self.next_number();
        self.insert(Task { action, inputs: Vec::new(), priority: 1, stage: Stage::Waiting, is_superseded: true });
    }

    /// Lets a step that is under way wait again.
    pub(super) fn offer_again(&mut self, step: &Step) {
        let number = self.find(step, Stage::Begun).map(|task| task.action.element.id);
        if let Some(task) = number.and_then(|number| self.tasks.get_mut(&number)) {
            task.stage = Stage::Waiting;
        }
    }

    /// Marks the waiting task for a step as begun, and returns its action.
    pub(super) fn begin(&mut self, step: &Step) -> Option<Action> {
        let number = self.find(step, Stage::Waiting)?.action.element.id;
        let task = self.tasks.get_mut(&number)?;
        task.stage = Stage::Begun;
        Some(task.action.clone())
    }

    /// Removes the begun task for a step, and returns its action.
    pub(super) fn end(&mut self, step: &Step, as_expected: bool) -> Option<Action> {
        let task = self.find(step, Stage::Begun)?;
        let (number, is_notification) = (task.action.element.id, task.action.element.operation == "notify");
        // The current plan lacks what had to wait for a superseded task.
        if task.is_superseded || !(as_expected || is_notification) {
            self.abort();
        }
        self.by_step.get_mut(step)?.retain(|&other| other != number);
        self.tasks.remove(&number).map(|task| task.action)
    }

    /// Gives up the tasks that have not begun, except for the notifications of what has ([CT-5.10]).
    pub(super) fn abort(&mut self) {
        if self.tasks().all(|task| task.is_superseded) {
            return;
        }
        let mut dropped = FxHashSet::default();
        self.retain(|task| {
            let is_owed = task.priority > 0 || !task.is_real();
            let stays = task.stage == Stage::Begun || is_owed && !task.inputs.iter().any(|it| dropped.contains(it));
            dropped.extend((!stays).then_some(task.action.element.id));
            stays
        });
        // A pseudo-action stays only for the sake of a real one.
        let mut needed = FxHashSet::default();
        for task in self.tasks.values_mut().rev() {
            task.is_superseded = true;
            if task.stage == Stage::Waiting && (task.is_real() || needed.contains(&task.action.element.id)) {
                needed.extend(task.inputs.iter().copied());
            }
        }
        self.retain(|task| task.is_real() || needed.contains(&task.action.element.id));
    }

    /// Keeps the tasks for which `stays` holds. Numbers are used again, so nothing may refer to the others.
    fn retain(&mut self, mut stays: impl FnMut(&Task) -> bool) {
        self.by_step.clear();
        for mut task in std::mem::take(&mut self.tasks).into_values().filter(|task| stays(task)) {
            task.inputs.retain(|input| self.tasks.contains_key(input));
            self.insert(task);
        }
    }

    /// Gives up the tasks on a node: those that wait, or all if nothing runs there any more.
    pub(super) fn leave(&mut self, node: &str, is_down: bool) {
        let is_there =
            |task: &Task| task.is_real() && task.action.element.node.as_ref().is_some_and(|it| it.name == node);
        self.retain(|task| !is_there(task) || task.stage == Stage::Begun && !is_down);
    }

    pub(super) fn expire(&mut self, now: i64) {
        if self.valid_until.take_if(|&mut end| end <= now).is_some() {
            self.abort();
        }
    }

    pub(super) fn abort_if_reconfigured(&mut self, cib: &Document) {
        if self.is_current() && self.configuration != configuration_digest(cib) {
            self.abort();
        }
    }

    /// A copy with a new plan in place of the current one. That leaves out what depends on the remaining tasks.
    pub(super) fn with_next_plan(&self, cib: &Document, origin: Origin, now: i64) -> Result<ActivePlan, ClusterError> {
        let mut next = self.clone();
        next.abort();
        let is_awaited = |action: &&Action| Step::of(action).is_some_and(|step| history::is_reachable(cib, &step));
        let unfinished = next.tasks().map(|task| &task.action).filter(is_awaited).cloned().collect();
        let situation = Situation::of(cib, origin, now, unfinished)?;
        let plan = situation.plan(&Options::at(now))?;
        if plan.outstanding(&situation.cib).is_empty() {
            return Ok(next);
        }
        (next.configuration, next.valid_until) = (configuration_digest(cib), plan.graph.header.recheck_by);
        let (sequence, mut numbers) = (Sequence::of(&plan.graph), vec![0; plan.graph.steps.len()]);
        for &at in &sequence.order {
            let step = &plan.graph.steps[at];
            numbers[at] = next.next_number();
            let inputs = sequence.inputs[at].iter().map(|&input| numbers[input]).collect();
            let action = essentials(&step.action, numbers[at]);
            next.insert(Task { action, inputs, priority: step.priority, stage: Stage::Waiting, is_superseded: false });
        }
        Ok(next)
    }

    /// The tasks at these stages, in that order, with the inputs among them.
    fn graph(&self, stages: &[Stage], header: Header) -> CompactGraph {
        let is_listed = |number: &u32| self.tasks.get(number).is_some_and(|task| stages.contains(&task.stage));
        let tasks = stages.iter().flat_map(|&stage| self.tasks().filter(move |task| task.stage == stage));
        let steps = tasks.map(|task| {
            let inputs = task.inputs.iter().copied().filter(|it| task.stage == Stage::Waiting && is_listed(it));
            graph::Step::new(task.priority, task.action.clone(), inputs.collect())
        });
        CompactGraph { header, steps: steps.collect(), ..CompactGraph::default() }
    }

    /// The tasks that have not begun.
    pub(super) fn waiting(&self) -> CompactGraph {
        self.graph(&[Stage::Waiting], Header::default())
    }

    /// The steps that may begin now, within the limits of this header.
    pub(super) fn ready(&self, header: Header) -> Vec<Step> {
        let is_waiting = |number| self.tasks.get(&number).is_some_and(|task| task.stage == Stage::Waiting);
        first_steps(self.graph(&[Stage::Begun, Stage::Waiting], header), is_waiting)
    }
}

/// The steps with which a coordinator would begin a graph, of those whose numbers are `wanted`.
pub(super) fn first_steps(graph: CompactGraph, wanted: impl Fn(u32) -> bool) -> Vec<Step> {
    let (mut transition, mut steps) = (Transition::of(graph), Vec::new());
    let limits = Limits { default_max: u32::MAX as usize, ..Limits::default() };
    loop {
        let fired = transition.pass(&limits).fired;
        if fired.is_empty() {
            return steps;
        }
        steps.extend(fired.into_iter().filter(|&it| wanted(it)).filter_map(|it| Step::of(transition.action(it)?)));
    }
}

/// An action with a new number, and a digest in place of its parameters.
fn essentials(action: &Action, number: u32) -> Action {
    let is_kept =
        |(name, _): &&(String, String)| name.strip_prefix("CRM_meta_").is_some_and(|it| KEPT_META.contains(&it));
    let mut kept = Action::new(number, action.element.kind, "", "");
    kept.element = graph::Element { id: number, ..action.element.clone() };
    if action.element.kind != ElementKind::Pseudo {
        let parameters = [&action.attributes[..], &action.params].concat();
        kept.primitive.clone_from(&action.primitive);
        kept.attributes.extend(action.attributes.iter().filter(is_kept).cloned());
        kept.attributes.push((DIGEST.to_owned(), op_digest(&parameters, action.interval_ms())));
    }
    kept
}

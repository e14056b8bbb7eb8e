//! The steps of a plan, in an order in which they can be taken.

use super::Circle;
use crate::display::report::displayed_id;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use crate::scheduler::model::{ActionFlags, ActionIx, Model};
use core::fmt;
use std::collections::BTreeSet;
use std::time::Duration;

/// One thing to do. It is displayed as `start db on m2`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Make sure that a service does not run on a node where nothing is known of it. If it does run, say so and plan
    /// again.
    Probe {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Start a service.
    Start {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Stop a service.
    Stop {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Promote a copy of a clone.
    Promote {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Demote a copy of a clone.
    Demote {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Begin to check a service regularly.
    Monitor {
        /// The service.
        service: String,
        /// The node.
        on: String,
        /// The interval.
        every: Duration,
    },
    /// Switch a node off or reboot it, and wait until that is certain.
    Fence {
        /// The node.
        node: String,
    },
    /// A rarer action.
    Other {
        /// Pacemaker's name for it, such as `migrate_to`, `notify`, `cancel` or `clear_failcount`, or `unfence`.
        action: String,
        /// The service, unless it concerns the whole node.
        service: Option<String>,
        /// The node.
        on: String,
    },
    /// A step that is needed, but can never run because of an ordering cycle. These come last.
    Never {
        /// The step.
        step: Box<Step>,
        /// The cycle that it is in or waits for.
        #[doc(alias = "cycle")]
        circle: Option<Circle>,
    },
}

impl Step {
    /// `None` for actions that only order others.
    fn of(action: &Action) -> Option<Step> {
        let element = Some(&action.element).filter(|element| element.kind != ElementKind::Pseudo)?;
        let on = element.node.as_ref()?.name.clone();
        let service = action.primitive.as_ref().map(|primitive| primitive.id.clone());
        let every =
            Duration::from_millis(action.attribute("CRM_meta_interval").and_then(|ms| ms.parse().ok()).unwrap_or(0));
        Some(Step::named(&element.operation, service, on, every, action.attribute("CRM_meta_stonith_action")))
    }

    /// The same for an action that is not in the graph.
    fn of_blocked(m: &Model, a: ActionIx) -> Option<Step> {
        let action = Some(&m[a]).filter(|action| !action.flags.has(ActionFlags::PSEUDO))?;
        let on = m.node_name(action.node?).to_owned();
        let service = action.resource.map(|r| displayed_id(m, r).to_owned());
        let meta = |name| Some(m.text(action.meta.get(m.symbols.find(name)?)?));
        let every = Duration::from_millis(meta("interval").and_then(|ms| ms.parse().ok()).unwrap_or(0));
        Some(Step::named(action.task.text(&m.symbols), service, on, every, meta("stonith_action")))
    }

    fn named(operation: &str, service: Option<String>, on: String, every: Duration, fencing: Option<&str>) -> Step {
        match (operation, service) {
            ("monitor", Some(service)) if every.is_zero() => Step::Probe { service, on },
            ("monitor", Some(service)) => Step::Monitor { service, on, every },
            ("start", Some(service)) => Step::Start { service, on },
            ("stop", Some(service)) => Step::Stop { service, on },
            ("promote", Some(service)) => Step::Promote { service, on },
            ("demote", Some(service)) => Step::Demote { service, on },
            ("stonith", service) if fencing == Some("on") => Step::Other { action: "unfence".into(), service, on },
            ("stonith", _) => Step::Fence { node: on },
            (action, service) => Step::Other { action: action.into(), service, on },
        }
    }
}

/// The steps that can be taken, in stages that wait only for earlier stages.
pub(super) fn stages(graph: &CompactGraph, sequence: &Sequence) -> Vec<Vec<Step>> {
    let mut stages: Vec<Vec<Step>> = Vec::new();
    // For each action, the first stage in which it is complete.
    let mut complete = vec![0; graph.steps.len()];
    for &at in &sequence.order {
        let stage = sequence.inputs[at].iter().map(|&input| complete[input]).max().unwrap_or(0);
        complete[at] = stage;
        if let Some(step) = Step::of(&graph.steps[at].action) {
            complete[at] += 1;
            stages.resize(stages.len().max(stage + 1), Vec::new());
            stages[stage].push(step);
        }
    }
    stages
}

/// Ordering cycles, and what they block.
#[derive(Default)]
pub(super) struct Stuck {
    pub(super) cycles: Vec<Circle>,
    pub(super) steps: Vec<Step>,
    pub(super) actions: BTreeSet<ActionIx>,
}

impl Stuck {
    pub(super) fn of(m: &Model, cycles: &[Vec<Action>]) -> Stuck {
        let mut stuck = Stuck::default();
        for actions in cycles {
            let steps = actions.iter().filter_map(Step::of).map(|step| step.to_string());
            let cycle = Circle::of(steps).or_else(|| Circle::of(actions.iter().map(|it| it.element.key.clone())));
            let mut open: BTreeSet<_> = actions.iter().map(|it| ActionIx::new(it.element.id as usize - 1)).collect();
            while let Some(a) = open.pop_first() {
                if m[a].required() && !m[a].runnable() && stuck.actions.insert(a) {
                    open.extend(m[a].after.iter().map(|relation| relation.then));
                    let never = |step| Step::Never { step: Box::new(step), circle: cycle.clone() };
                    stuck.steps.extend(Step::of_blocked(m, a).map(never));
                }
            }
            stuck.cycles.extend(cycle);
        }
        stuck
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Probe { service, on } => write!(f, "probe {service} on {on}"),
            Step::Start { service, on } => write!(f, "start {service} on {on}"),
            Step::Stop { service, on } => write!(f, "stop {service} on {on}"),
            Step::Promote { service, on } => write!(f, "promote {service} on {on}"),
            Step::Demote { service, on } => write!(f, "demote {service} on {on}"),
            Step::Monitor { service, on, every } => write!(f, "monitor {service} on {on} every {every:?}"),
            Step::Fence { node } => write!(f, "fence {node}"),
            Step::Other { action, service: Some(service), on } => write!(f, "{action} {service} on {on}"),
            Step::Other { action, service: None, on } => write!(f, "{action} {on}"),
            Step::Never { step, circle: Some(cycle) } => write!(f, "can never {step}: {cycle}"),
            Step::Never { step, circle: None } => write!(f, "can never {step}: it waits for something impossible"),
        }
    }
}

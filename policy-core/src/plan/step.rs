//! The steps of a plan, in an order in which they can be taken.

use super::Circle;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use core::fmt;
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
    /// A step that is needed, but can never run. These come last.
    Never {
        /// The step.
        step: Box<Step>,
        /// The cycle that it is in or waits for, or `None` if it waits for an action that is impossible.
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
        Some(match (element.operation.as_str(), service) {
            ("monitor", Some(service)) if every.is_zero() => Step::Probe { service, on },
            ("monitor", Some(service)) => Step::Monitor { service, on, every },
            ("start", Some(service)) => Step::Start { service, on },
            ("stop", Some(service)) => Step::Stop { service, on },
            ("promote", Some(service)) => Step::Promote { service, on },
            ("demote", Some(service)) => Step::Demote { service, on },
            ("stonith", service) if action.attribute("CRM_meta_stonith_action") == Some("on") => {
                Step::Other { action: "unfence".into(), service, on }
            }
            ("stonith", _) => Step::Fence { node: on },
            (action, service) => Step::Other { action: action.into(), service, on },
        })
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

/// The steps that cannot run, and the cycles that block them.
pub(super) fn never(graph: &CompactGraph, sequence: &Sequence) -> (Vec<Step>, Vec<Circle>) {
    let steps = |all: &[usize]| all.iter().filter_map(|&at| Step::of(&graph.steps[at].action)).collect::<Vec<_>>();
    let (mut stuck, mut cycles) = (Vec::new(), Vec::new());
    for deadlock in &sequence.deadlocks {
        let keys = deadlock.cycle.iter().map(|&at| graph.steps[at].action.element.key.clone());
        let cycle = Circle::of(steps(&deadlock.cycle).iter().map(Step::to_string)).or_else(|| Circle::of(keys));
        let never = |step| Step::Never { step: Box::new(step), circle: cycle.clone() };
        stuck.extend(steps(&deadlock.stuck).into_iter().map(never));
        cycles.extend(cycle);
    }
    (stuck, cycles)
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

//! The steps of a plan, in an order in which they can be taken.

use super::Cycle;
use crate::display::report::displayed_id;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use crate::scheduler::model::{ActionFlags, ActionIx, Model};
use core::fmt;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// One thing to do. It is displayed as `start db on m2`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Step {
    /// Find out whether a service runs on a node where nothing is known of it. The result is
    /// [`StepResult::Found`](crate::StepResult::Found).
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
    /// Begin to check a service regularly. It is then among [`Plan::monitors`](crate::Plan::monitors).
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
    /// End the [monitor](Step::Monitor) with this interval.
    Cancel {
        /// The service.
        service: String,
        /// The node.
        on: String,
        /// The interval.
        every: Duration,
    },
    /// Begin a live migration, on its source (`allow-migrate`).
    MigrateTo {
        /// The service.
        service: String,
        /// Where the service runs.
        from: String,
        /// Where the service will run.
        to: String,
    },
    /// Complete a live migration, on its target.
    MigrateFrom {
        /// The service.
        service: String,
        /// Where the service runs.
        from: String,
        /// Where the service will run.
        to: String,
    },
    /// Give a running service its new parameters.
    Reload {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Tell a copy of a clone about a change of its copies (`notify`).
    Notify {
        /// The service.
        service: String,
        /// The node.
        on: String,
        /// What the copy is told.
        notice: Notice,
    },
    /// Forget failures that have expired. A program only has to report this step.
    ClearFailures {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Forget a service that was removed. A program only has to report this step.
    Forget {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// Give a node access to the storage of the fence devices (`provides=unfencing`).
    Unfence {
        /// The node.
        node: String,
    },
    /// Let a node that has asked for it leave the cluster.
    ShutDown {
        /// The node.
        node: String,
    },
    /// An operation that only a text or a CIB can configure, such as a recurring one that is no monitor.
    Custom {
        /// The configured name of the operation.
        operation: String,
        /// The service, unless it concerns the whole node.
        service: Option<String>,
        /// The node.
        on: String,
        /// The interval, or zero.
        every: Duration,
    },
    /// A step that is needed, but can never run because of an ordering cycle. These come last.
    Never {
        /// The step.
        step: Box<Step>,
        /// The cycle that it is in or waits for.
        #[serde(rename = "circle")]
        cycle: Option<Cycle>,
    },
}

/// What a [`Step::Notify`] announces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Notice {
    /// Copies are about to start.
    BeforeStart,
    /// Copies have started.
    AfterStart,
    /// Copies are about to stop.
    BeforeStop,
    /// Copies have stopped.
    AfterStop,
    /// Copies are about to be promoted.
    BeforePromote,
    /// Copies have been promoted.
    AfterPromote,
    /// Copies are about to be demoted.
    BeforeDemote,
    /// Copies have been demoted.
    AfterDemote,
}

/// Each notice with its `notify_type` and `notify_operation`, in the order of the variants.
const NOTICES: [(Notice, &str, &str); 8] = [
    (Notice::BeforeStart, "pre", "start"),
    (Notice::AfterStart, "post", "start"),
    (Notice::BeforeStop, "pre", "stop"),
    (Notice::AfterStop, "post", "stop"),
    (Notice::BeforePromote, "pre", "promote"),
    (Notice::AfterPromote, "post", "promote"),
    (Notice::BeforeDemote, "pre", "demote"),
    (Notice::AfterDemote, "post", "demote"),
];

impl Step {
    /// The service that the step concerns, unless it concerns a whole node or can [never](Step::Never) run.
    #[must_use]
    pub fn service(&self) -> Option<&str> {
        self.parts().1
    }

    /// The node on which the step runs, or which it fences; `None` if it can [never](Step::Never) run.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        self.parts().2
    }

    /// Pacemaker's name for the step.
    pub(crate) fn operation(&self) -> &str {
        self.parts().0
    }

    fn parts(&self) -> (&str, Option<&str>, Option<&str>) {
        let (operation, service, node) = match self {
            Step::Probe { service, on } | Step::Monitor { service, on, .. } => ("monitor", service, on),
            Step::Start { service, on } => ("start", service, on),
            Step::Stop { service, on } => ("stop", service, on),
            Step::Promote { service, on } => ("promote", service, on),
            Step::Demote { service, on } => ("demote", service, on),
            Step::Cancel { service, on, .. } => ("cancel", service, on),
            Step::MigrateTo { service, from, .. } => ("migrate_to", service, from),
            Step::MigrateFrom { service, to, .. } => ("migrate_from", service, to),
            Step::Reload { service, on } => ("reload-agent", service, on),
            Step::Notify { service, on, .. } => ("notify", service, on),
            Step::ClearFailures { service, on } => ("clear_failcount", service, on),
            Step::Forget { service, on } => ("delete", service, on),
            Step::Fence { node } | Step::Unfence { node } => return ("stonith", None, Some(node)),
            Step::ShutDown { node } => return ("do_shutdown", None, Some(node)),
            Step::Custom { operation, service, on, .. } => return (operation, service.as_deref(), Some(on)),
            Step::Never { .. } => return ("", None, None),
        };
        (operation, Some(service), Some(node))
    }

    pub(crate) fn interval(&self) -> Duration {
        match self {
            Step::Monitor { every, .. } | Step::Cancel { every, .. } | Step::Custom { every, .. } => *every,
            _ => Duration::ZERO,
        }
    }

    /// The meta-attributes of the step's action that [`named`](Self::named) reads.
    pub(crate) fn meta(&self) -> Vec<(&str, &str)> {
        match self {
            Step::MigrateTo { from, to, .. } | Step::MigrateFrom { from, to, .. } => {
                vec![("migrate_source", from), ("migrate_target", to)]
            }
            Step::Notify { notice, .. } => {
                let (_, when, operation) = NOTICES[*notice as usize];
                vec![("notify_type", when), ("notify_operation", operation)]
            }
            Step::Unfence { .. } => vec![("stonith_action", "on")],
            _ => Vec::new(),
        }
    }

    /// `None` for actions that only order others.
    pub(crate) fn of(action: &Action) -> Option<Step> {
        let element = Some(&action.element).filter(|element| element.kind != ElementKind::Pseudo)?;
        let on = element.node.as_ref()?.name.clone();
        let service = action.primitive.as_ref().map(|primitive| primitive.id.clone());
        let every = Duration::from_millis(action.interval_ms());
        Some(Step::named(&element.operation, service, on, every, |name| action.meta(name)))
    }

    /// The same for an action that is not in the graph.
    pub(super) fn of_blocked(m: &Model, a: ActionIx) -> Option<Step> {
        let action = Some(&m[a]).filter(|action| !action.flags.has(ActionFlags::PSEUDO))?;
        let on = m.node_name(action.node?).to_owned();
        let service = action.resource.map(|r| displayed_id(m, r).to_owned());
        let meta = |name: &str| Some(m.text(action.meta.get(m.symbols.find(name)?)?));
        let every = Duration::from_millis(meta("interval").and_then(|ms| ms.parse().ok()).unwrap_or(0));
        Some(Step::named(action.task.text(&m.symbols), service, on, every, meta))
    }

    pub(crate) fn named<'a>(
        operation: &str,
        service: Option<String>,
        on: String,
        every: Duration,
        meta: impl Fn(&str) -> Option<&'a str>,
    ) -> Step {
        let other_end = |name| meta(name).unwrap_or_default().to_owned();
        let is_notice =
            |it: &&(Notice, &str, &str)| [Some(it.1), Some(it.2)] == ["notify_type", "notify_operation"].map(&meta);
        match (operation, service) {
            ("monitor", Some(service)) if every.is_zero() => Step::Probe { service, on },
            ("monitor", Some(service)) => Step::Monitor { service, on, every },
            ("start", Some(service)) => Step::Start { service, on },
            ("stop", Some(service)) => Step::Stop { service, on },
            ("promote", Some(service)) => Step::Promote { service, on },
            ("demote", Some(service)) => Step::Demote { service, on },
            ("cancel", Some(service)) => Step::Cancel { service, on, every },
            ("migrate_to", Some(service)) => Step::MigrateTo { service, from: on, to: other_end("migrate_target") },
            ("migrate_from", Some(service)) => Step::MigrateFrom { service, from: other_end("migrate_source"), to: on },
            ("reload" | "reload-agent", Some(service)) => Step::Reload { service, on },
            ("notify", Some(service)) if let Some(&(notice, ..)) = NOTICES.iter().find(is_notice) => {
                Step::Notify { service, on, notice }
            }
            ("clear_failcount", Some(service)) => Step::ClearFailures { service, on },
            ("delete" | "lrm_delete", Some(service)) => Step::Forget { service, on },
            ("stonith", _) if meta("stonith_action") == Some("on") => Step::Unfence { node: on },
            ("stonith", _) => Step::Fence { node: on },
            ("do_shutdown", _) => Step::ShutDown { node: on },
            (operation, service) => Step::Custom { operation: operation.into(), service, on, every },
        }
    }
}

/// The steps that can be taken, in stages that wait only for earlier stages.
pub(crate) fn stages(graph: &CompactGraph) -> Vec<Vec<Step>> {
    let sequence = Sequence::of(graph);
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
    pub(super) cycles: Vec<Cycle>,
    pub(super) steps: Vec<Step>,
    pub(super) actions: BTreeSet<ActionIx>,
}

impl Stuck {
    pub(super) fn of(m: &Model, cycles: &[Vec<Action>]) -> Stuck {
        let mut stuck = Stuck::default();
        for actions in cycles {
            let steps = actions.iter().filter_map(Step::of).map(|step| step.to_string());
            let cycle = Cycle::of(steps).or_else(|| Cycle::of(actions.iter().map(|it| it.element.key.clone())));
            let mut open: BTreeSet<_> = actions.iter().map(|it| ActionIx::new(it.element.id as usize - 1)).collect();
            while let Some(a) = open.pop_first() {
                if m[a].required() && !m[a].runnable() && stuck.actions.insert(a) {
                    open.extend(m[a].after.iter().map(|relation| relation.then));
                    let never = |step| Step::Never { step: Box::new(step), cycle: cycle.clone() };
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
            Step::Cancel { service, on, every } => write!(f, "cancel the monitor of {service} on {on} every {every:?}"),
            Step::MigrateTo { service, from, to } => write!(f, "begin to migrate {service} from {from} to {to}"),
            Step::MigrateFrom { service, from, to } => write!(f, "finish migrating {service} from {from} to {to}"),
            Step::Reload { service, on } => write!(f, "reload {service} on {on}"),
            Step::Notify { service, on, notice } => {
                let (_, when, operation) = NOTICES[*notice as usize];
                write!(f, "notify {service} on {on} ({when}-{operation})")
            }
            Step::ClearFailures { service, on } => write!(f, "clear the failures of {service} on {on}"),
            Step::Forget { service, on } => write!(f, "forget {service} on {on}"),
            Step::Unfence { node } => write!(f, "unfence {node}"),
            Step::ShutDown { node } => write!(f, "shut down {node}"),
            Step::Custom { operation, service: Some(service), on, .. } => write!(f, "{operation} {service} on {on}"),
            Step::Custom { operation, service: None, on, .. } => write!(f, "{operation} {on}"),
            Step::Never { step, cycle: Some(cycle) } => write!(f, "can never {step}: {cycle}"),
            Step::Never { step, cycle: None } => write!(f, "can never {step}: it waits for something impossible"),
        }
    }
}

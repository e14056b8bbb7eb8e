//! What keeps a plan from doing all that the configuration asks for.

use super::{Change, Step};
use crate::display::report::displayed_id;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::model::{Level, Message, Model, ResourceFlags};
use cib_core::crmsh::Running;
use cib_core::{Document, XmlNode};
use core::fmt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A problem that needs attention. The rest of the plan is still valid.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Problem {
    /// An ordering cycle: none of its steps can be the first.
    Cycle(Cycle),
    /// A constraint from a text or a CIB names a node that the cluster does not have, and has no effect.
    UnknownNode {
        /// The id of the constraint.
        constraint: String,
        /// The node.
        node: String,
    },
    /// A change is needed, but not possible.
    Blocked {
        /// The change.
        change: Change,
        /// Why the change is needed or what it waits for, if that is known.
        reason: Option<String>,
    },
    /// The configuration has a mistake, or is not kept.
    Configuration(Misconfiguration),
    /// Steps are left out for a reason that no blocked change gives.
    Incomplete(Omission),
    /// Without a fence device, the services of a node wait until it is declared [`fenced`](crate::Cluster::fenced).
    Unfenced {
        /// The node.
        node: String,
    },
    /// A node is being drained, and a service is stopped because no other node can take it.
    NoRoom {
        /// The service.
        service: String,
        /// Where the service runs.
        on: String,
    },
    /// A promotable clone runs, but no copy may be promoted. See [`promotion_score`](crate::Cluster::promotion_score).
    NoPrimary {
        /// The clone.
        clone: String,
    },
}

/// What is wrong in a [`Problem::Configuration`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Misconfiguration {
    /// The status shows a service on a node that is not configured. The steps ignore that copy.
    #[error("{service} may still run on '{node}', which is not configured; stop it there first")]
    ServiceOnUnknownNode {
        /// The service.
        service: String,
        /// The node.
        node: String,
    },
    /// A capacity or a need is too large, or is not a whole number.
    #[error("{owner} has {what}={amount}, but amounts must be whole numbers up to {}", i32::MAX)]
    InvalidAmount {
        /// The node or service.
        owner: String,
        /// What is measured, such as `cpu`.
        what: String,
        /// The configured amount.
        amount: String,
    },
    /// The services on a node need more than it has, as unmanaged ones can.
    #[error(
        "the services on {node} need {what}={needed}, but it has {capacity}{}",
        if *enforced { "" } else { "; placement-strategy=default ignores capacity" }
    )]
    OverCapacity {
        /// The node.
        node: String,
        /// What is measured, such as `cpu`.
        what: String,
        /// The sum of the needs.
        needed: i64,
        /// What the node has.
        capacity: i64,
        /// Whether the `placement-strategy` considers capacities.
        enforced: bool,
    },
    /// Fencing is on, and there is no fence device, so nothing starts.
    #[error("nothing starts: fencing is on, and there is no fence device")]
    NoFenceDevice,
    /// Any other error that `crm_verify` gives for a text or a CIB. The scheduler ignores that part.
    #[error("{0}")]
    Error(String),
    /// A warning that `crm_verify` gives.
    #[error("{0}")]
    Warning(String),
}

/// Why steps are left out in a [`Problem::Incomplete`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Omission {
    /// The CIB of a real cluster shows this step as under way.
    UnderWay(Step),
    /// A step such as a monitor or an unfencing is blocked.
    Blocked {
        /// The step, if it is a single one.
        step: Option<Step>,
        /// What is blocked and why, for an administrator.
        description: String,
    },
}

/// An ordering cycle: steps that wait for each other.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<String>", into = "Vec<String>")]
pub struct Cycle(Arc<[String]>);

impl From<Vec<String>> for Cycle {
    fn from(steps: Vec<String>) -> Cycle {
        Cycle(steps.into())
    }
}

impl From<Cycle> for Vec<String> {
    fn from(cycle: Cycle) -> Vec<String> {
        cycle.0.to_vec()
    }
}

impl Cycle {
    /// `None` without steps.
    pub(super) fn of(steps: impl Iterator<Item = String>) -> Option<Cycle> {
        Some(Cycle(steps.collect())).filter(|cycle| !cycle.0.is_empty())
    }

    /// The steps in words. Each waits for the next, and the last for the first.
    #[must_use]
    pub fn steps(&self) -> &[String] {
        &self.0
    }
}

fn constraints<'a>(cib: &'a Document, kind: &'a str) -> impl Iterator<Item = XmlNode> {
    let section = cib.path(cib.root(), &["configuration", "constraints"]);
    section.into_iter().flat_map(move |section| cib.children_named(section, kind))
}

pub(super) fn unknown_nodes(cib: &Document, m: &Model) -> Vec<Problem> {
    let named = constraints(cib, "rsc_location").filter_map(|n| Some((cib.id(n)?, cib.attr(n, "node")?)));
    let unknown = named.filter(|(_, node)| m.node(node).is_none());
    unknown.map(|(id, node)| Problem::UnknownNode { constraint: id.into(), node: node.into() }).collect()
}

/// The scheduler ignores the history of a node that is not configured, so it may start these services a second time.
pub(super) fn services_on_unknown_nodes(cib: &Document, m: &Model) -> Vec<Problem> {
    let mut states = cib.children_named(cib.root(), "status").flat_map(|status| cib.children(status));
    if states.all(|state| cib.attr(state, "uname").is_none_or(|name| m.node(name).is_some())) {
        return Vec::new();
    }
    let services: BTreeSet<_> = m.top.iter().flat_map(|&top| m.leaves(top)).map(|r| m.text(m[r].xml_id)).collect();
    let (running, mut found) = (Running::new(cib), Vec::new());
    for service in services {
        for (node, _) in running.places(service).iter().filter(|(node, _)| m.node(node).is_none()) {
            let (service, node) = (service.to_owned(), node.clone());
            found.push(Problem::Configuration(Misconfiguration::ServiceOnUnknownNode { service, node }));
        }
    }
    found
}

pub(super) fn configuration_problems(m: &Model) -> impl Iterator<Item = Problem> {
    let mistakes = m.messages.iter().filter_map(|Message { level, text }| match level {
        Level::ConfigError if text.starts_with(Message::NO_FENCE_DEVICE) => Some(Misconfiguration::NoFenceDevice),
        Level::ConfigError => Some(Misconfiguration::Error(text.clone())),
        Level::ConfigWarning => Some(Misconfiguration::Warning(text.clone())),
        _ => None,
    });
    mistakes.map(Problem::Configuration)
}

/// Services that the cluster leaves alone after a failure. The transition summary has no rows for them.
pub(super) fn blocked_services(m: &Model) -> impl Iterator<Item = Problem> {
    let services = m.top.iter().flat_map(|&top| m.leaves(top));
    services.filter(|&r| m[r].is(ResourceFlags::BLOCKED) && m[r].is(ResourceFlags::FAILED)).filter_map(|r| {
        let change = Change::Recover { service: displayed_id(m, r).into(), on: m.node_name(m.current_node(r)?).into() };
        Some(Problem::Blocked { change, reason: Some("it is blocked until its failure is cleaned up".into()) })
    })
}

/// Cycles among order constraints between two resources. They block nothing while their services run, but will at the
/// next start.
pub(super) fn ordering_cycles(cib: &Document) -> Vec<Cycle> {
    let mut waits: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for order in constraints(cib, "rsc_order").filter(|&n| cib.attr(n, "kind") != Some("Serialize")) {
        let Some((first, then)) = cib.attr(order, "first").zip(cib.attr(order, "then")) else { continue };
        let first_action = cib.attr(order, "first-action").unwrap_or("start");
        let then_action = cib.attr(order, "then-action").unwrap_or(first_action);
        waits.entry(format!("{then_action} {then}")).or_default().push(format!("{first_action} {first}"));
    }
    let steps: Vec<&String> = waits.keys().collect();
    let inputs =
        waits.values().map(|firsts| firsts.iter().filter_map(|first| steps.binary_search(&first).ok()).collect());
    let deadlocks = Sequence::new(inputs.collect()).deadlocks;
    deadlocks.iter().filter_map(|deadlock| Cycle::of(deadlock.cycle.iter().map(|&at| steps[at].clone()))).collect()
}

impl fmt::Display for Cycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ordering cycle: {} after {}", self.0.join(" after "), self.0.first().map_or("", String::as_str))
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Omission::UnderWay(step) => write!(f, "{step} is under way; plan again when it has ended"),
            Omission::Blocked { description, .. } => f.write_str(description),
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Problem::Cycle(cycle) => cycle.fmt(f),
            Problem::UnknownNode { constraint, node } => {
                write!(f, "constraint '{constraint}' has no effect: there is no node '{node}'")
            }
            Problem::Blocked { change, reason: Some(reason) } => write!(f, "cannot {change} ({reason})"),
            Problem::Blocked { change, reason: None } => write!(f, "cannot {change}"),
            Problem::Configuration(mistake) => mistake.fmt(f),
            Problem::Incomplete(omission) => omission.fmt(f),
            Problem::Unfenced { node } => {
                write!(f, "{node} may still run services; switch it off, and declare it fenced")
            }
            Problem::NoRoom { service, on } => write!(f, "{service} stops on {on}, and no other node can take it"),
            Problem::NoPrimary { clone } => {
                let advice = "give a promotion score to one that has the data, or call `forget` if the service is new";
                write!(f, "no copy of {clone} may be promoted; {advice}")
            }
        }
    }
}

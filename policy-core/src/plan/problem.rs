//! What keeps a plan from doing all that the configuration asks for.

use super::Change;
use crate::display::report::displayed_id;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::model::{Level, Model, ResourceFlags};
use cib_core::crmsh::Running;
use cib_core::{Document, XmlNode};
use core::fmt;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A problem that needs attention. The rest of the plan is still valid.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Problem {
    /// An ordering cycle: none of its steps can be the first.
    #[doc(alias = "Cycle")]
    Circle(Circle),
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
    /// An error or a warning about the configuration, as `crm_verify` gives it, or a capacity that is not kept.
    Configuration(String),
    /// Steps are left out for a reason that no blocked change gives: an action is still under way, or one such as a
    /// monitor or an unfencing is blocked.
    Incomplete(String),
}

/// An ordering cycle: steps that wait for each other.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "Cycle")]
pub struct Circle(Arc<[String]>);

impl Circle {
    /// `None` without steps.
    pub(super) fn of(steps: impl Iterator<Item = String>) -> Option<Circle> {
        Some(Circle(steps.collect())).filter(|cycle| !cycle.0.is_empty())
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
            let text = format!("{service} may still run on '{node}', which is not configured; stop it there first");
            found.push(Problem::Configuration(text));
        }
    }
    found
}

pub(super) fn configuration_problems(m: &Model) -> impl Iterator<Item = Problem> {
    let messages =
        m.messages.iter().filter(|message| matches!(message.level, Level::ConfigError | Level::ConfigWarning));
    messages.map(|message| Problem::Configuration(message.text.clone()))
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
pub(super) fn ordering_cycles(cib: &Document) -> Vec<Circle> {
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
    deadlocks.iter().filter_map(|deadlock| Circle::of(deadlock.cycle.iter().map(|&at| steps[at].clone()))).collect()
}

impl fmt::Display for Circle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ordering cycle: {} after {}", self.0.join(" after "), self.0[0])
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Problem::Circle(cycle) => cycle.fmt(f),
            Problem::UnknownNode { constraint, node } => {
                write!(f, "constraint '{constraint}' has no effect: there is no node '{node}'")
            }
            Problem::Blocked { change, reason: Some(reason) } => write!(f, "cannot {change} ({reason})"),
            Problem::Blocked { change, reason: None } => write!(f, "cannot {change}"),
            Problem::Configuration(text) | Problem::Incomplete(text) => f.write_str(text),
        }
    }
}

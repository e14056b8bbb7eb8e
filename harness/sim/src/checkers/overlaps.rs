//! Invariant 13: overlapping transitions violate no ordering and no colocation ([CT-5.16]).
//!
//! Within a transition the graph enforces them, but nothing orders the actions of two transitions. So while an action
//! changes a resource, a later transition must not change it, nor one that a constraint ties to it. And it must not
//! change a resource without the tied ones that its plan changes, too.
//!
//! The constraints are read from the XML, independently of the scheduler.

use super::configuration::top;
use crate::NodeIx;
use cib_core::cib::pairs;
use cib_core::rules::is_true;
use cib_core::xml::{Document, XmlNode};
use harness_node::Node;
use policy_core::coordinator::controller::{Event, State};
use policy_core::scheduler::model::base_name;
use policy_core::scheduler::model::{ActionFlags, ActionIx};
use policy_core::{Options, plan_transition};
use std::collections::{BTreeMap, BTreeSet};

/// An action that changes the state of a primitive.
#[derive(Clone, Debug)]
struct Change {
    primitive: String,
    task: String,
    node: String,
}

/// The primitive whose state an action changes.
pub(crate) fn changed<'k>(task: &str, key: &'k str) -> Option<&'k str> {
    let changes = matches!(task, "start" | "stop" | "promote" | "demote" | "migrate_to" | "migrate_from");
    key.strip_suffix("_0")?.strip_suffix(task)?.strip_suffix('_').filter(|_| changes).map(base_name)
}

/// The changes in flight, by coordinator, transition and action.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overlaps(BTreeMap<(NodeIx, i64, u32), Change>);

impl Overlaps {
    /// A node's transitions are over: its software has ended, or it was elected anew.
    pub(crate) fn forget(&mut self, at: NodeIx) {
        self.0.retain(|(coordinator, ..), _| *coordinator != at);
    }

    /// Checks an event of a controller. Returns the violation, if any.
    pub(crate) fn on_event(&mut self, at: NodeIx, coordinator: &Node, event: &Event) -> Option<String> {
        match event {
            Event::StateTransition { from: State::Election, to: State::Integration } => self.forget(at),
            Event::ActionEnded { number, action, .. } => _ = self.0.remove(&(at, *number, *action)),
            Event::Initiating { number, action, task, operation_key, node, awaited: true, .. } => {
                let primitive = changed(task, operation_key)?.to_owned();
                let new = Change { primitive, task: task.clone(), node: node.clone() };
                let mut earlier = self.0.range((at, i64::MIN, 0)..(at, *number, 0));
                let conflict = earlier.find(|(_, old)| depends(coordinator, *number, &new, old)).map(|(id, old)| {
                    format!(
                        "transition {number} asks for {operation_key} on {node}, which depends on the unfinished {} of \
                         {} on {} in transition {}",
                        old.task, old.primitive, old.node, id.1
                    )
                });
                self.0.insert((at, *number, *action), new);
                return conflict;
            }
            _ => {}
        }
        None
    }
}

fn depends(coordinator: &Node, number: i64, new: &Change, old: &Change) -> bool {
    let plan = coordinator.plan().filter(|plan| i64::from(plan.number) == number);
    let cib = plan.map_or(coordinator.cib(), |plan| &plan.input);
    let Some((this, busy)) = top(cib, &new.primitive).zip(top(cib, &old.primitive)) else {
        return new.primitive == old.primitive;
    };
    if this == busy {
        return new.node == old.node || !has_independent_instances(cib, this);
    }
    let ties = ties(cib);
    let is_reached = |leads_on: &dyn Fn(XmlNode) -> bool| {
        let (mut reached, mut open) = (BTreeSet::new(), vec![busy]);
        while let Some(from) = open.pop() {
            let tied = ties.iter().filter(|pair| pair.contains(&from)).flatten();
            open.extend(tied.filter(|&&to| reached.insert(to) && leads_on(to)));
        }
        reached.contains(&this)
    };
    // Most pairs are not tied at all, which saves planning again.
    if !is_reached(&|_| true) {
        return false;
    }
    let planned = plan.and_then(changing).unwrap_or_default();
    is_reached(&|resource| planned.contains(&resource))
}

/// The top-level resources that a plan changes, including those whose actions are withheld from its graph.
fn changing(plan: &harness_node::Plan) -> Option<BTreeSet<XmlNode>> {
    let options = Options { utc_offset: plan.utc_offset, ..Options::default() };
    let m = plan_transition(&plan.input, &plan.context, &options).ok()?.model;
    let is_real = |&a: &ActionIx| m[a].flags.has(ActionFlags::IN_GRAPH) && !m[a].flags.has(ActionFlags::PSEUDO);
    let resource = |a: ActionIx| top(&plan.input, changed(m[a].task.text(&m.symbols), &m.key(a))?);
    Some((0..m.actions.len()).map(ActionIx::new).filter(is_real).filter_map(resource).collect())
}

fn has_independent_instances(cib: &Document, top: XmlNode) -> bool {
    // Of several values, the first counts.
    let is_set = |name| {
        pairs::named(cib, top, "meta_attributes", name).first().is_some_and(|&it| is_true(cib.attr(it, "value")))
    };
    cib.name(top) == "clone" && !["promotable", "notify", "ordered", "globally-unique"].into_iter().any(is_set)
}

/// The pairs of top-level resources in orderings and colocations, and the neighbours in their sequential sets.
fn ties(cib: &Document) -> Vec<[XmlNode; 2]> {
    let mut pairs = Vec::new();
    for constraint in
        cib.path(cib.root(), &["configuration", "constraints"]).into_iter().flat_map(|it| cib.children(it))
    {
        let ends = match cib.name(constraint) {
            "rsc_order" => ["first", "then"],
            "rsc_colocation" if cib.attr(constraint, "score").is_some_and(|score| score != "0") => ["rsc", "with-rsc"],
            _ => continue,
        };
        pairs.push(ends.map(|end| cib.attr(constraint, end)));
        for set in cib.children(constraint).filter(|&set| is_true(cib.attr(set, "sequential").or(Some("true")))) {
            pairs.extend(cib.children(set).zip(cib.children(set).skip(1)).map(|(a, b)| [cib.id(a), cib.id(b)]));
        }
    }
    pairs.into_iter().filter_map(|[a, b]| Some([top(cib, a?)?, top(cib, b?)?])).collect()
}

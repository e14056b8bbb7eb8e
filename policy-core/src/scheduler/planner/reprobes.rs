//! Probes at the end of maintenance ([OW-11]).
//!
//! An administrator may start, stop or promote an unmanaged resource on any node. So the coordinator lists it in the
//! attribute `reprobe` of each `node_state`. Once it is managed again, or that node shuts down, it is probed there
//! although it has a history.

use super::TransitionPlan;
use super::presence::primitives;
use crate::scheduler::actions::{is_discoverable, set_meta};
use crate::scheduler::model::{ActionIx, Document, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, base_name};
use std::collections::{BTreeMap, BTreeSet};

/// The attribute of a `node_state`, and the meta-attribute by which such a probe names its item.
pub(crate) const REPROBE: &str = "reprobe";

/// Names of resources by the id of a node. No set is empty.
pub(crate) type Lists = BTreeMap<String, BTreeSet<String>>;

/// The resources whose histories may be outdated, according to a plan.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Reprobes {
    /// Those that the CIB lists.
    pub(crate) recorded: Lists,
    /// Those that cannot be confirmed yet.
    pub(crate) later: Lists,
    /// Those that have a probe in the plan.
    pub(crate) planned: Lists,
}

impl Reprobes {
    /// Leaves only the probes of this plan.
    pub fn forget_later(&mut self) {
        self.later.clear();
    }

    pub(super) fn read(cib: &Document) -> Self {
        let states = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status));
        let lists = states.filter_map(|state| {
            let names: BTreeSet<String> = cib.attr(state, REPROBE)?.split_whitespace().map(str::to_owned).collect();
            (!names.is_empty()).then_some((cib.id(state)?.to_owned(), names))
        });
        Reprobes { recorded: lists.collect(), ..Reprobes::default() }
    }
}

/// The name under which a node knows a resource.
fn name(m: &Model, r: ResourceIx) -> &str {
    if m[r].is(ResourceFlags::UNIQUE) { m.id(r) } else { base_name(m.id(r)) }
}

fn is_unmanaged(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    // Another instance of an anonymous clone says nothing about this node.
    let is_elsewhere = !m[r].is(ResourceFlags::UNIQUE) && m[r].active.iter().any(|&other| other != node);
    let subject = if is_elsewhere { m.top(r) } else { r };
    m[node].is(NodeFlags::MAINTENANCE) || !(m[subject].is(ResourceFlags::MANAGED) || is_blocked_by_failure(m, r))
}

fn is_blocked_by_failure(m: &Model, r: ResourceIx) -> bool {
    m[r].is(ResourceFlags::BLOCKED) && m[r].is(ResourceFlags::FAILED)
}

/// Whether a resource is to be probed although its state is known.
pub(crate) fn is_due(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m.strict.reprobes.recorded.get(m.text(m[node].id)).is_some_and(|names| names.contains(name(m, r)))
        && !is_blocked_by_failure(m, r)
        && (m[node].is(NodeFlags::SHUTDOWN) || !is_unmanaged(m, r, node))
}

/// Records that such a probe was created.
pub(crate) fn note_probe(m: &mut Model, probe: ActionIx, r: ResourceIx, node: NodeIx) {
    let (node, name) = (m.text(m[node].id).to_owned(), name(m, r).to_owned());
    set_meta(m, probe, REPROBE, &name);
    m.strict.reprobes.planned.entry(node).or_default().insert(name);
}

impl TransitionPlan {
    /// What the coordinator has to record before it executes this plan.
    #[doc(hidden)]
    #[must_use]
    pub fn reprobes(&self) -> Reprobes {
        let (m, mut reprobes) = (&self.model, self.model.strict.reprobes.clone());
        let internal = ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
        for node in m.nodes_in_order() {
            let id = m.text(m[node].id);
            let names: BTreeSet<String> = if !m[node].online() || m[node].unclean() {
                // It may come back with its history.
                reprobes.recorded.get(id).cloned().unwrap_or_default()
            } else if m[node].is(NodeFlags::SHUTDOWN) {
                continue;
            } else {
                let unmanaged = primitives(m).filter(|&r| is_unmanaged(m, r, node) && !m[r].flags.any(internal));
                let names = unmanaged.filter(|&r| is_discoverable(m, r, node)).map(|r| name(m, r).to_owned());
                names.filter(|name| reprobes.planned.get(id).is_none_or(|all| !all.contains(name))).collect()
            };
            reprobes.later.extend((!names.is_empty()).then(|| (id.to_owned(), names)));
        }
        reprobes
    }
}

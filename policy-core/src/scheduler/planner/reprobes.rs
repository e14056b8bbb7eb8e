//! Probes at the end of maintenance ([OW-11]).
//!
//! An administrator may start, stop or promote an unmanaged resource on any node. So the coordinator lists it in the
//! attribute `reprobe` of each `node_state`. Once it is managed again, or a plan relies on that history, it is probed
//! there although its state is known.

use super::TransitionPlan;
use super::presence::{action_of, is_planned, primitives};
use super::safeguards::Safeguards;
use crate::scheduler::actions::{histories, is_discoverable, set_meta};
use crate::scheduler::graph::CompactGraph;
use crate::scheduler::model::{
    ActionFlags, ActionIx, Document, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Role, Task, base_name,
};
use crate::scheduler::survivors::instances;
use std::collections::{BTreeMap, BTreeSet};

/// The attribute of a `node_state`, and the meta-attribute by which such a probe names its item.
pub(crate) const REPROBE: &str = "reprobe";

/// The meta-attribute of such a probe while the maintenance goes on. It looks only for a higher role.
pub(crate) const IN_MAINTENANCE: &str = "reprobe_in_maintenance";

/// Its value if the node is leaving. No later probe could correct its history, so a stop or a doubt counts, too.
pub(crate) const LEAVING: &str = "leaving";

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
    /// Those that are confirmed for this plan, and are in doubt again once the coordinator is idle.
    pub(crate) when_idle: Lists,
    pub(super) needs: Needs,
}

/// The histories on which a plan relies although their maintenance goes on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Needs {
    /// Those of the members that shut down, and of the remote hosts whose connections are closed.
    leaving: BTreeSet<NodeIx>,
    /// Those of all nodes: with watchdogs, they have to know what they run when a member takes its vote away.
    all_nodes: bool,
    /// Those of the primitives that are started or promoted.
    primitives: BTreeSet<String>,
}

impl Needs {
    /// Adds the needs of a plan.
    pub(super) fn with(mut self, m: &Model) -> Needs {
        for a in (0..m.actions.len()).map(ActionIx::new).filter(|&a| is_planned(m, a) && !m[a].pseudo()) {
            match (m[a].task, m[a].resource) {
                (Task::DoShutdown, _) => {
                    self.leaving.extend(m[a].node);
                    self.all_nodes |= m.options.have_watchdog;
                }
                (Task::Stop, Some(r)) if m[r].assigned.is_none() && !m[r].is(ResourceFlags::FAILED) => {
                    self.leaving.extend(m[r].remote_node.filter(|&node| m[node].is_remote()));
                }
                (Task::Start | Task::Promote, Some(r)) => _ = self.primitives.insert(base_name(m.id(r)).to_owned()),
                _ => {}
            }
        }
        self
    }

    fn include(&self, name: &str, node: NodeIx) -> bool {
        self.all_nodes || self.leaving.contains(&node) || self.primitives.contains(base_name(name))
    }
}

impl Reprobes {
    /// Leaves only the probes of this plan.
    pub fn forget_later(&mut self) {
        self.later.clear();
        self.when_idle.clear();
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

/// Whether the history under that name has no entries.
pub(crate) fn is_emptied(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    histories(m, r, node).any(|history| m[history].entries.is_empty() && m.text(m[history].id) == name(m, r))
}

/// That includes a resource that a failure on another node blocks: the usual repair is by hand, perhaps on this one.
fn is_unmanaged(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m[node].is(NodeFlags::MAINTENANCE) || !(m[r].is(ResourceFlags::MANAGED) || is_blocked_by_failure(m, r, node))
}

/// Whether the history on this node blocks a resource. Only an administrator may delete that.
fn is_blocked_by_failure(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    m[r].is(ResourceFlags::BLOCKED | ResourceFlags::FAILED)
        && (m[r].active.contains(&node) || m.failed.iter().any(|it| it.resource == r && it.node == node))
}

/// Whether a resource is to be probed although its state is known.
pub(crate) fn is_due(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let Reprobes { recorded, needs, .. } = &m.strict.reprobes;
    (recorded.get(m.text(m[node].id)).is_some_and(|names| names.contains(name(m, r))) || ends_migration(m, r, node))
        && !is_blocked_by_failure(m, r, node)
        && (!stays_unmanaged(m, r, node)
            || is_leaving(m, node)
            || (needs.include(m.id(r), node) && may_have_higher_role(m, r, node)))
}

/// Whether a node leaves without the stop that ends a migration, because the target was put in maintenance meanwhile.
fn ends_migration(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    is_leaving(m, node)
        && m[r].active.contains(&node)
        && m[r].active.iter().any(|&other| m[other].is(NodeFlags::MAINTENANCE))
}

/// A node in maintenance does not count: only its history keeps the others from taking its resources over.
fn is_leaving(m: &Model, node: NodeIx) -> bool {
    m.strict.reprobes.needs.leaving.contains(&node) && !m[node].is(NodeFlags::MAINTENANCE)
}

fn stays_unmanaged(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    instances(m, r).any(|it| name(m, it) == name(m, r) && is_unmanaged(m, it, node))
}

/// Whether a start or promotion by hand is possible, according to the history.
fn may_have_higher_role(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    // During a migration it counts as active on both nodes.
    !m[r].active.contains(&node) || m[r].active.len() > 1 || m[r].role == Role::Unpromoted
}

/// Records that such a probe was created.
pub(crate) fn note_probe(m: &mut Model, probe: ActionIx, r: ResourceIx, node: NodeIx) {
    if stays_unmanaged(m, r, node) {
        set_meta(m, probe, IN_MAINTENANCE, if is_leaving(m, node) { LEAVING } else { "true" });
    }
    let (node, name) = (m.text(m[node].id).to_owned(), name(m, r).to_owned());
    set_meta(m, probe, REPROBE, &name);
    m.strict.reprobes.planned.entry(node).or_default().insert(name);
}

impl Safeguards {
    /// A postponed action relies on no history. The probes for it would be repeated whenever the cluster is idle.
    pub(super) fn skip_needless_reprobes(&mut self, m: &mut Model, graph: &CompactGraph) {
        self.blocked.keys().for_each(|&a| m[a].flags.remove(ActionFlags::IN_GRAPH));
        m.strict.reprobes.needs = Needs::default().with(m);
        for a in graph.steps.iter().filter(|step| step.action.meta(IN_MAINTENANCE).is_some()).map(action_of) {
            if let Some((r, node)) = m[a].resource.zip(m[a].node).filter(|&(r, node)| !is_due(m, r, node)) {
                let (node, name) = (m.text(m[node].id).to_owned(), name(m, r).to_owned());
                m.strict.reprobes.planned.entry(node).or_default().remove(&name);
                self.skipped.insert(a.number());
            }
        }
        m.strict.reprobes.planned.retain(|_, names| !names.is_empty());
    }
}

impl TransitionPlan {
    /// What the coordinator has to record before it executes this plan.
    #[doc(hidden)]
    #[must_use]
    pub fn reprobes(&self) -> Reprobes {
        let (m, mut reprobes) = (&self.model, self.model.strict.reprobes.clone());
        let internal = ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
        let needs = std::mem::take(&mut reprobes.needs).with(m);
        for node in m.nodes_in_order() {
            let id = m.text(m[node].id);
            if !m[node].online() || m[node].unclean() {
                // It may come back with its history.
                reprobes.later.extend(reprobes.recorded.get(id).map(|names| (id.to_owned(), names.clone())));
                continue;
            }
            let unmanaged = primitives(m).filter(|&r| is_unmanaged(m, r, node) && !m[r].flags.any(internal));
            for name in unmanaged.filter(|&r| is_discoverable(m, r, node)).map(|r| name(m, r)) {
                let lists = if needs.include(name, node) { &mut reprobes.when_idle } else { &mut reprobes.later };
                lists.entry(id.to_owned()).or_default().insert(name.to_owned());
            }
        }
        reprobes
    }
}

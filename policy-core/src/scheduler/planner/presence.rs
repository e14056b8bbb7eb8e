//! Where a primitive has a role before, during and after a plan.

use crate::scheduler::actions::launcher;
use crate::scheduler::graph::Step;
use crate::scheduler::model::{
    ActionFlags, ActionIx, ActionKey, Kind, Model, NodeFlags, NodeIx, NodeKind, ResourceIx, Role, Task,
};
use smallvec::SmallVec;

/// A role that constraints and limits refer to. A promoted resource is also active.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Level {
    Active,
    Promoted,
}

impl Level {
    pub(super) const ALL: [Level; 2] = [Level::Active, Level::Promoted];

    /// The task that leads to this role, and the one that completes it for a collective.
    pub(super) fn tasks(self) -> [Task; 2] {
        match self {
            Level::Active => [Task::Start, Task::Running],
            Level::Promoted => [Task::Promote, Task::Promoted],
        }
    }

    pub(super) fn begun_by(key: Option<ActionKey>) -> Option<Level> {
        Level::ALL.into_iter().find(|level| key == Some(ActionKey::of(level.tasks()[0])))
    }
}

/// A role of a primitive on one node. A restart has both an end and a beginning, in this order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Presence {
    pub(super) resource: ResourceIx,
    pub(super) level: Level,
    pub(super) node: NodeIx,
    /// Whether it has the role before the plan.
    pub(super) before: bool,
    pub(super) end: Option<ActionIx>,
    /// The first and the last action of its beginning, which differ for a migration.
    pub(super) begin: Option<(ActionIx, ActionIx)>,
    /// Whether the node is the source or the target of a live migration.
    pub(super) migrates: bool,
}

impl Presence {
    pub(super) fn after(&self) -> bool {
        self.begin.is_some() || (self.before && self.end.is_none())
    }
}

pub(super) fn action_of(step: &Step) -> ActionIx {
    action_with_id(step.action.element.id)
}

pub(super) fn action_with_id(id: u32) -> ActionIx {
    ActionIx::new(id as usize - 1)
}

pub(super) fn fences(step: &Step) -> bool {
    step.action.meta("stonith_action").is_some_and(|it| it != "on")
}

pub(super) fn is_planned(m: &Model, a: ActionIx) -> bool {
    m[a].flags.has(ActionFlags::IN_GRAPH)
}

pub(super) fn is_probe(m: &Model, a: ActionIx) -> bool {
    m[a].key == ActionKey::of(Task::Monitor)
}

/// The action in the graph with this task, on this node or on any.
pub(super) fn planned(m: &Model, r: ResourceIx, task: Task, node: Option<NodeIx>) -> Option<ActionIx> {
    let matches = |&a: &ActionIx| m[a].task == task && is_planned(m, a) && (node.is_none() || m[a].node == node);
    m.candidates(r, ActionKey::of(task), None).iter().copied().find(matches)
}

pub(super) fn presences(m: &Model, r: ResourceIx, level: Level) -> SmallVec<Presence, 2> {
    presences_given(m, r, level, level == Level::Active || m[r].role == Role::Promoted)
}

/// The same if `has_role` says whether the primitive has the role where it is active.
pub(super) fn presences_given(m: &Model, r: ResourceIx, level: Level, has_role: bool) -> SmallVec<Presence, 2> {
    let arrival = planned(m, r, Task::MigrateFrom, None);
    let migrates = arrival.is_some();
    let absent = |node| Presence { resource: r, level, node, before: false, end: None, begin: None, migrates };
    let present = |&node: &NodeIx| {
        let demote = planned(m, r, Task::Demote, Some(node)).filter(|_| level == Level::Promoted);
        Presence { before: true, end: demote.or_else(|| planned(m, r, Task::Stop, Some(node))), ..absent(node) }
    };
    let mut all: SmallVec<Presence, 2> = m[r].active.iter().filter(|_| has_role).map(present).collect();
    let begin = match arrival.filter(|_| level == Level::Active) {
        Some(last) => Some((planned(m, r, Task::MigrateTo, None).unwrap_or(last), last)),
        None => planned(m, r, level.tasks()[0], None).filter(|&a| !m[a].pseudo()).map(|a| (a, a)),
    };
    if let Some(node) = begin.and_then(|(_, last)| m[last].node) {
        match all.iter_mut().find(|it| it.node == node) {
            Some(same) => same.begin = begin.filter(|_| same.end.is_some()),
            None => all.push(Presence { begin, ..absent(node) }),
        }
    }
    all.iter_mut().for_each(|it| it.migrates &= level == Level::Active);
    all
}

pub(super) fn primitives(m: &Model) -> impl Iterator<Item = ResourceIx> {
    (0..m.resources.len()).map(ResourceIx::new).filter(|&r| m[r].is_primitive())
}

/// The primitives or groups that can have a role on behalf of a resource. A bundle is active where its containers are.
pub(super) fn instances(m: &Model, r: ResourceIx, level: Level) -> Vec<ResourceIx> {
    match (m[r].bundle(), level) {
        (Some(bundle), Level::Active) => bundle.replicas.iter().map(|replica| replica.container).collect(),
        (Some(bundle), Level::Promoted) => bundle.replicas.iter().filter_map(|replica| replica.child).collect(),
        (None, _) if m[r].kind() == Kind::Clone => m[r].children.clone(),
        (None, _) => vec![r],
    }
}

/// The primitives of a group, or the primitive itself.
pub(super) fn members<'m>(m: &'m Model, instance: &'m ResourceIx) -> &'m [ResourceIx] {
    if m[*instance].is_primitive() { std::slice::from_ref(instance) } else { &m[*instance].children }
}

/// The node itself, or for that of a bundle's replica the one with its container, before or after the plan.
pub(super) fn host(m: &Model, node: NodeIx, after: bool) -> NodeIx {
    let Some(container) = launcher(m, node).filter(|_| m[node].kind == NodeKind::Bundle) else { return node };
    let places = presences(m, container, Level::Active);
    places.iter().find(|it| if after { it.after() } else { it.before }).map_or(node, |it| it.node)
}

/// Each primitive that is or will be on a remote host or guest, with the connection to that.
pub(super) fn hosted(m: &Model) -> impl Iterator<Item = (ResourceIx, ResourceIx)> {
    let nodes = |r: ResourceIx| m[r].active.iter().copied().chain(m[r].assigned_node());
    primitives(m).flat_map(move |r| nodes(r).filter_map(move |node| Some((r, m[node].connection?))))
}

/// Whether what is active on a node can be relied on, and be told to stop.
pub(super) fn is_reachable(m: &Model, node: NodeIx) -> bool {
    m[node].online()
        && !m[node].flags.any(NodeFlags::UNCLEAN | NodeFlags::REMOTE_RESET)
        && m[node].connection.is_none_or(|connection| is_connected(m, connection))
}

/// Whether a member has this connection, or opens it in the plan.
pub(super) fn is_connected(m: &Model, connection: ResourceIx) -> bool {
    is_open(m, connection) || planned(m, connection, Task::Start, None).is_some()
}

/// Whether a member has this connection before the plan.
pub(super) fn is_open(m: &Model, connection: ResourceIx) -> bool {
    m[connection].active.iter().any(|&member| m[member].online())
}

/// Whether an action runs on a remote host or guest whose connection has to start first.
pub(super) fn awaits_connection(m: &Model, a: ActionIx) -> bool {
    m[a].node.and_then(|node| m[node].connection).is_some_and(|r| planned(m, r, Task::Start, None).is_some())
}

//! What has to run before a remote host can be connected, or a guest be started.

use super::dependencies::{Dependency, dependencies};
use super::presence::Level;
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{Cause, Kind, Model, NodeIx, NodeKind, ResourceIx, Score};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

/// Primitives, each with a role.
pub(crate) type Roles = BTreeSet<(ResourceIx, Level)>;

/// For each remote host or guest, the roles that its connection or launcher is ordered after, directly or not. Only
/// mandatory orderings count.
pub(super) fn prerequisites_of_nodes(m: &Model, dependencies: &[Dependency]) -> BTreeMap<NodeIx, Roles> {
    let mut by_dependent = BTreeMap::<ResourceIx, Vec<&Dependency>>::new();
    dependencies.iter().for_each(|it| by_dependent.entry(it.then.0).or_default().push(it));
    let of_node = |node: NodeIx| {
        let (mut open, mut found) = (vec![(launcher(m, node).or(m[node].connection)?, Level::Active)], Roles::new());
        while let Some((r, level)) = open.pop() {
            let own = successors(Some(r), |&it| m[it].parent).filter_map(|it| by_dependent.get(&it)).flatten();
            for &(first, needed) in own.filter(|it| it.then.1 <= level).map(|it| &it.first) {
                let roles = m.leaves(first).into_iter().flat_map(|leaf| [(leaf, Level::Active), (leaf, needed)]);
                open.extend(roles.filter(|&role| found.insert(role)));
            }
        }
        (!found.is_empty()).then_some((node, found))
    };
    let is_machine = |&it: &NodeIx| matches!(m[it].kind, NodeKind::Remote | NodeKind::Guest);
    m.nodes_in_order().filter(is_machine).filter_map(of_node).collect()
}

/// Bans those from their nodes. The scheduler would place them there to balance the load, and then drop the ordering
/// ([OR-6.6]) or never finish. A clone is banned only from a guest, where it would have to outlast the VM.
pub(in crate::scheduler) fn keep_prerequisites_outside(m: &mut Model) {
    if !m.strict.enabled || !m.has_remote_nodes {
        return;
    }
    let needs = prerequisites_of_nodes(m, &dependencies(m));
    let all: BTreeSet<ResourceIx> = needs.values().flatten().map(|it| it.0).collect();
    for (&node, own) in &needs {
        let is_up = m[node].online();
        for &r in &all {
            // Two nodes that are down could each get the prerequisite of the other.
            let is_indifferent = !is_up && m[r].table.score(node).is_none_or(|score| score <= Score::raw(0));
            // To move one that runs on a remote host would restart its connection.
            let may_move = m[m.top(r)].kind() < Kind::Clone && !m[r].active.contains(&node);
            let is_own = own.contains(&(r, Level::Active));
            if (is_own && (may_move || m[node].is_guest())) || (may_move && is_indifferent && m[r].this_with.is_empty())
            {
                m.ban(r, Some(node), |_| Cause::PrerequisiteOfNode);
            }
        }
    }
}

impl Model {
    /// The prerequisites whose start restarts the connection or launcher.
    pub(in crate::scheduler) fn restarting_prerequisites(&self) -> BTreeMap<NodeIx, Roles> {
        let is_single = |r| self[self.top(r)].kind() < Kind::Clone;
        let restarts = |it: &Dependency| it.symmetric && is_single(it.first.0) && is_single(it.then.0);
        prerequisites_of_nodes(self, &Vec::from_iter(dependencies(self).into_iter().filter(restarts)))
    }
}

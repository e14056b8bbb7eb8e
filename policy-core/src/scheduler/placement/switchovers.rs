//! A switchover whose demotion has begun goes on to its promotion ([CT-5.17]).
//!
//! The status shows a demotion, but not for whose sake it was ordered. So each plan passes its switchovers on to the
//! next.

use super::promotion::promotion_attribute;
use crate::scheduler::actions::first;
use crate::scheduler::graph::{Action, CompactGraph};
use crate::scheduler::model::{ActionFlags, Kind, Model, NodeIx, ResourceFlags, ResourceIx, Role, Score, Task};
use crate::scheduler::planner::pending_actions;
use std::collections::{BTreeMap, BTreeSet};

/// A promotion for which a plan demotes another instance.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Switchover {
    clone: String,
    node: String,
    /// The promotion scores by which it was chosen, by node.
    scores: BTreeMap<String, i32>,
}

/// The promotion scores that are set, without the effects of constraints.
fn scores(m: &Model, clone: ResourceIx) -> BTreeMap<String, i32> {
    let of_instance = |&instance: &ResourceIx| {
        let node = m.assigned_location(instance).or_else(|| m.current_location(instance))?;
        let values = m.leaves(instance).into_iter().filter_map(|r| promotion_attribute(m, r, node));
        let sum = values.filter_map(|it| m.parse_score(it)).map(Score::value).reduce(i32::saturating_add)?;
        Some((m.node_name(node).to_owned(), sum))
    };
    m[clone].children.iter().filter_map(of_instance).collect()
}

/// Whether there is quorum, and no instance has failed or is lost.
fn is_healthy(m: &Model, clone: ResourceIx) -> bool {
    let works = |r: ResourceIx| !m[r].is(ResourceFlags::FAILED) && m[r].active.iter().all(|&node| !m[node].unclean());
    m.has_or_ignores_quorum() && m.leaves(clone).into_iter().all(works)
}

impl Switchover {
    /// Its clone and node, unless a failure or the agent speaks against it: the score of that node has fallen, or
    /// another has risen above it.
    fn resolve(&self, m: &Model) -> Option<(ResourceIx, NodeIx)> {
        let (clone, node) = m.resource(self.clone.as_str()).zip(m.node(&self.node))?;
        let now = scores(m, clone);
        let own = now.get(&self.node);
        let has_gained = |(node, score)| Some(score) > own.max(self.scores.get(node));
        (is_healthy(m, clone) && own >= self.scores.get(&self.node) && !now.iter().any(has_gained))
            .then_some((clone, node))
    }
}

/// Whether all that is to run with the promoted instance is allowed on a node.
fn admits_dependents(m: &Model, clone: ResourceIx, node: NodeIx) -> bool {
    let colocations = m[clone].with_this.iter().map(|&it| &m[it]);
    let bound = colocations.filter(|it| it.score.is_infinite() && it.primary_role == Some(Role::Promoted));
    let mut dependents = bound.filter(|it| m.text(it.node_attribute) == "#uname").flat_map(|it| m.leaves(it.dependent));
    dependents.all(|r| {
        let is_wanted = m[r].is(ResourceFlags::MANAGED) && m[r].target_role != Some(Role::Stopped);
        !is_wanted || m[r].instance.is_some() || m[r].table.score(node).is_some_and(|it| !it.is_neg_infinite())
    })
}

/// The nodes on which the switchovers of a clone are finished. There are none while no instance has been demoted.
pub(super) fn targets(m: &Model, clone: ResourceIx) -> Vec<NodeIx> {
    let own = m.strict.switchovers.iter().filter(|it| it.clone == m.id(clone));
    let promoted = || m[clone].children.iter().copied().filter(|&it| m.role(it) == Role::Promoted);
    let is_open = |&node: &NodeIx| promoted().all(|it| m.current_location(it) != Some(node));
    let vacant = || {
        let max = m[clone].clone_state().and_then(|it| usize::try_from(it.promoted_max).ok());
        max.unwrap_or(0).saturating_sub(promoted().count())
    };
    let nodes = own.filter_map(|it| Some(it.resolve(m)?.1)).filter(is_open);
    let open: Vec<_> = nodes.filter(|&node| admits_dependents(m, clone, node)).collect();
    if open.is_empty() { open } else { open.into_iter().take(vacant()).collect() }
}

/// The nodes on which the plan has this task for an instance. Withheld actions count.
fn planned_on(m: &Model, clone: ResourceIx, task: Task) -> BTreeSet<NodeIx> {
    let actions = m.leaves(clone).into_iter().filter_map(|r| first(m, r, task, None));
    actions.filter(|&a| m[a].flags.has(ActionFlags::IN_GRAPH) && !m[a].pseudo()).filter_map(|a| m[a].node).collect()
}

/// Records in the final graph the switchovers that it begins, and the earlier ones that are still to be finished.
pub(crate) fn pass_on(m: &Model, unfinished: &[Action], graph: &mut CompactGraph) {
    let mut busy: BTreeSet<&str> =
        unfinished.iter().filter_map(|it| Some(it.primitive.as_ref()?.id.as_str())).collect();
    if !m.strict.switchovers.is_empty() {
        busy.extend(pending_actions(m).iter().map(|it| it.primitive));
    }
    let promotions = graph.steps.iter().map(|it| &it.action).filter(|it| it.element.operation == "promote");
    let promoted: BTreeSet<&str> = promotions.filter_map(|it| Some(it.primitive.as_ref()?.id.as_str())).collect();
    let is_promotable = |&r: &ResourceIx| m[r].kind() == Kind::Clone && m[r].is(ResourceFlags::PROMOTABLE);
    for clone in (0..m.resources.len()).map(ResourceIx::new).filter(is_promotable) {
        let is_in = |ids: &BTreeSet<&str>| {
            m.leaves(clone).into_iter().any(|r| ids.contains(m.id(r)) || ids.contains(m.text(m[r].xml_id)))
        };
        let (targets, promotions) = (targets(m, clone), planned_on(m, clone, Task::Promote));
        let is_busy = is_in(&busy);
        let goes_on = |node| is_busy || (targets.contains(&node) && promotions.contains(&node));
        let earlier = m.strict.switchovers.iter().filter(|it| it.clone == m.id(clone));
        let mut next: Vec<_> = earlier.filter(|it| it.resolve(m).is_some_and(|it| goes_on(it.1))).cloned().collect();
        graph.needs_next_plan |= !targets.is_empty() && (next.is_empty() || is_in(&promoted));
        let demotions = planned_on(m, clone, Task::Demote);
        if next.is_empty() && !demotions.is_empty() && is_healthy(m, clone) {
            next.extend(promotions.difference(&demotions).map(|&node| Switchover {
                clone: m.id(clone).to_owned(),
                node: m.node_name(node).to_owned(),
                scores: scores(m, clone),
            }));
        }
        graph.switchovers.append(&mut next);
    }
}

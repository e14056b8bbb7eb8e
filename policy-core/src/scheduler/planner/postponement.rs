//! A change that would end a prerequisite under an unmanaged or blocked dependent waits, unless that costs a service.
//!
//! Connected resources either all stay as they are, or get the plan that they would get without this rule. It runs once,
//! on the final plan, and adds nothing but monitors.

use super::blocked::{is_fixed, is_held, needed_by, obstacle};
use super::presence::{
    Level, action_of, action_with_id, fences, host, is_planned, is_reachable, presences, primitives,
};
use super::probes::{capacity_freed, connected};
use super::safeguards::Safeguards;
use super::surplus::whole;
use crate::scheduler::actions::launcher;
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{self, CompactGraph, Step};
use crate::scheduler::model::{
    ActionFlags, ActionIx, CloneState, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task,
};
use std::collections::{BTreeMap, BTreeSet};

/// How many resources a message names.
const MAX_NAMES: usize = 8;

/// Resources that constraints or the graph connect, or that provide each other's nodes, with their steps.
#[derive(Default)]
struct Component<'g> {
    primitives: Vec<ResourceIx>,
    steps: Vec<&'g Step>,
}

/// Whether a step concerns a whole node, and so belongs to no component. An unfencing does: it restarts resources.
fn is_shared(m: &Model, step: &Step) -> bool {
    fences(step) || m[action_of(step)].task == Task::DoShutdown || frees_capacity(m, action_of(step))
}

fn frees_capacity(m: &Model, a: ActionIx) -> bool {
    m[a].resource.is_none() && m[a].node.is_some_and(|node| capacity_freed(m, node) == Some(a))
}

fn components<'g>(m: &Model, graph: &'g CompactGraph) -> impl Iterator<Item = Component<'g>> {
    let of = |r| whole(m, r).index();
    let of_action = |a: ActionIx| m[a].resource.map_or(m.resources.len() + a.index(), of);
    let steps = || graph.steps.iter().filter(|step| !is_shared(m, step));
    let parts = BTreeSet::from_iter(steps().map(action_of).filter(|&a| is_planned(m, a)));
    let mut sets = connected(m, m.actions.len());
    for step in steps().filter(|step| parts.contains(&action_of(step))) {
        let inputs = step.inputs.iter().map(|&id| action_with_id(id)).filter(|it| parts.contains(it));
        inputs.for_each(|input| _ = sets.union(of_action(input), of_action(action_of(step))));
    }
    let mut all = BTreeMap::<usize, Component<'_>>::new();
    primitives(m).for_each(|r| all.entry(sets.find(of(r))).or_default().primitives.push(r));
    steps().for_each(|step| all.entry(sets.find(of_action(action_of(step)))).or_default().steps.push(step));
    all.into_values()
}

/// Whether a primitive is active, and neither a stop nor a fencing ends it.
fn stays(m: &Model, r: ResourceIx) -> bool {
    is_fixed(m, r) && m[r].active.iter().any(|&node| !m[node].unclean())
}

impl Component<'_> {
    /// Whether safety, a recovery or a shutdown calls for its plan.
    fn is_urgent(&self, m: &Model) -> bool {
        let (fixed, managed): (Vec<ResourceIx>, Vec<_>) = self.primitives.iter().partition(|&&r| is_fixed(m, r));
        // The container of a replica that has failed stops all the same.
        let place = |r, node| if is_held(m, r) { node } else { host(m, node, false) };
        let staying = BTreeSet::from_iter(fixed.iter().flat_map(|&r| m[r].active.iter().map(move |&it| place(r, it))));
        let is_leaving = |node: NodeIx| m[node].is(NodeFlags::SHUTDOWN) && !staying.contains(&node);
        let is_left = |&node: &NodeIx| !is_reachable(m, node) || is_leaving(host(m, node, false));
        let needs_recovery = |&r: &ResourceIx| {
            let is_misplaced = m[r].partial_target.is_some() || !m[r].dangling.is_empty() || m[r].active.len() > 1;
            is_misplaced || m[r].active.iter().any(|node| m[r].is(ResourceFlags::FAILED) || is_left(node))
        };
        !m.has_or_ignores_quorum()
            || self.primitives.iter().any(|&r| m.strict.without_ticket.contains(&r) && !m[r].active.is_empty())
            || managed.iter().any(needs_recovery)
    }

    /// Whether its plan leaves more instances of a primitive active or promoted than there are now, or a clone is beyond
    /// its limits.
    fn needs_plan(&self, m: &Model) -> bool {
        let mut counts = BTreeMap::<_, [i32; 2]>::new();
        for it in self.primitives.iter().flat_map(|&r| Level::ALL.into_iter().flat_map(move |it| presences(m, r, it))) {
            let r = m.counterpart(it.resource).unwrap_or(it.resource);
            let [before, after] = counts.entry((m[r].xml_id, it.level)).or_default();
            (*before, *after) = (*before + i32::from(it.before), *after + i32::from(it.after()));
            let limit =
                |clone: &CloneState| if it.level == Level::Active { clone.clone_max } else { clone.promoted_max };
            if m[m.top(r)].clone_state().is_some_and(|clone| *before > limit(clone)) {
                return true;
            }
        }
        counts.values().any(|[before, after]| after > before)
    }

    /// A prerequisite that is to end, and the dependent that cannot.
    fn conflict(
        &self,
        m: &Model,
        found: &Safeguards,
        needed: &BTreeMap<ResourceIx, ResourceIx>,
    ) -> Option<[ResourceIx; 2]> {
        self.primitives.iter().filter(|&&r| !is_fixed(m, r)).find_map(|&r| {
            let dependent = *needed.get(&r)?;
            let is_end = |&a: &ActionIx| matches!(m[a].task, Task::Stop | Task::Demote) && m[a].required();
            let is_stuck = m[r].actions.iter().copied().filter(is_end).any(|a| !is_planned(m, a));
            let is_guest = m[dependent].active.iter().any(|&node| launcher(m, node) == Some(r));
            let ends_guest =
                is_guest && presences(m, r, Level::Active).iter().any(|it| it.end.is_some() && !it.migrates);
            let direct = found.conflicts.get(&r).copied().filter(|&it| stays(m, it));
            direct.or((is_stuck || ends_guest).then_some(dependent)).map(|dependent| [r, dependent])
        })
    }
}

impl Safeguards {
    pub(super) fn postpone(&mut self, m: &mut Model, graph: &mut CompactGraph) {
        let kept = self.drop_changes(m, graph);
        if !kept.is_empty() {
            self.keep_monitors(m, graph, kept);
            self.skip_needless_reprobes(m, graph);
        }
    }

    /// Returns the managed primitives that stay as they are.
    fn drop_changes(&mut self, m: &Model, graph: &mut CompactGraph) -> Vec<ResourceIx> {
        let mut kept = Vec::new();
        if !primitives(m).any(|r| is_fixed(m, r)) {
            return kept;
        }
        let (needed, mut dropped) = (needed_by(m, primitives(m).filter(|&r| stays(m, r))), BTreeMap::new());
        for component in components(m, graph).filter(|it| it.primitives.iter().any(|&r| is_fixed(m, r))) {
            let Some([first, dependent]) = component.conflict(m, self, &needed) else { continue };
            let ([state, remedy], [first_id, id]) =
                (obstacle(m, dependent), [first, dependent].map(|r| m.text(m[r].xml_id)));
            let node = m.current_node(dependent).map_or("", |it| m.node_name(it));
            let cause = format!("{id} {state} on {node}, and needs {first_id}");
            let (name, reason) = (|r| m.text(m.history_name(r)).to_owned(), format!("{cause}. {remedy} {id}"));
            if component.is_urgent(m) || component.needs_plan(m) {
                if Level::ALL.iter().flat_map(|&it| presences(m, first, it)).any(|it| it.end.is_some()) {
                    self.reasons.push((None, format!("{cause}, which ends all the same: it cannot wait")));
                } else {
                    self.postponed.insert(name(first), format!("{} cannot stop: {reason}", name(first)));
                }
                continue;
            }
            let is_change = |&a: &ActionIx| {
                let is_managed = m[a].resource.is_some_and(|r| !m[r].is_primitive() || !is_fixed(m, r));
                is_managed && !matches!(m[a].task, Task::Monitor | Task::ClearFailcount)
            };
            let changes = Vec::from_iter(component.steps.iter().map(|it| action_of(it)).filter(is_change));
            let real = changes.iter().filter(|&&a| !m[a].pseudo() && m[a].task != Task::Notify);
            let tops =
                BTreeSet::from_iter(real.filter_map(|&a| m[a].resource).chain([first]).map(|r| m.top_with_bundle(r)));
            let names = tops.iter().take(MAX_NAMES).map(|&r| m.id(r)).chain((tops.len() > MAX_NAMES).then_some("..."));
            let reason = format!("{reason}, or undo the change");
            let line = format!("changes of {} wait: {reason}", Vec::from_iter(names).join(", "));
            let named = tops.iter().take(MAX_NAMES).filter_map(|&r| m.leaves(r).first().copied()).chain([first]);
            self.postponed.extend(named.map(|r| (name(r), line.clone())));
            dropped.extend(changes.into_iter().map(|a| (a, reason.clone())));
            kept.extend(component.primitives.iter().filter(|&&r| !is_fixed(m, r)));
        }
        for at in Sequence::of(&*graph).order {
            let (a, step) = (action_of(&graph.steps[at]), &mut graph.steps[at]);
            // A node does not wait for another one whose shutdown is postponed. What needs the capacity of a postponed
            // stop waits for that directly.
            let is_apart =
                |input: ActionIx| frees_capacity(m, a) || (m[a].task == Task::DoShutdown && m[input].node != m[a].node);
            step.inputs.retain(|&id| !is_apart(action_with_id(id)) || !dropped.contains_key(&action_with_id(id)));
            if let Some(reason) = step.inputs.iter().find_map(|&id| dropped.get(&action_with_id(id))).cloned() {
                dropped.entry(a).or_insert(reason);
            }
        }
        self.reasons.retain(|(a, _)| a.is_none_or(|a| !dropped.contains_key(&a)));
        self.blocked.append(&mut dropped);
        kept
    }

    /// The plan has only the monitors of the next role on the next node. The present ones may have ended, as in a refresh.
    fn keep_monitors(&mut self, m: &mut Model, graph: &mut CompactGraph, kept: Vec<ResourceIx>) {
        let mut monitors = BTreeSet::from_iter(kept.into_iter().flat_map(|r| m.missing_monitors(r)));
        monitors.retain(|a| self.blocked.remove(a).is_some() || !is_planned(m, *a));
        graph.steps.retain(|step| !monitors.contains(&action_of(step)));
        for a in monitors {
            m[a].flags.insert(ActionFlags::RUNNABLE | ActionFlags::IN_GRAPH);
            let mut action = graph::action(m, a);
            let member = m[a].node.and_then(|node| m.current_node(m[node].connection?));
            action.element.router = member.map(|it| m.node_name(it).to_owned());
            graph.steps.push(Step::new(0, action, Vec::new()));
        }
    }
}

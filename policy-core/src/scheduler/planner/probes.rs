//! Actions that wait for probes, because an unexpected result aborts the transition.

use super::guests::probed;
use super::presence::{action_of, action_with_id};
use super::reprobes::REPROBE;
use super::safeguards::Safeguards;
use super::urgency::must_end;
use crate::scheduler::actions::is_discoverable;
use crate::scheduler::graph::{CompactGraph, Step};
use crate::scheduler::model::{ActionIx, Kind, Model, NodeFlags, NodeIx, NodeKind, ResourceFlags, ResourceIx, Task};
use std::collections::{BTreeMap, BTreeSet};

/// Actions by their top-level resources.
type ByResource = BTreeMap<ResourceIx, Vec<ActionIx>>;

impl Safeguards {
    /// Nothing is done to a resource while its history, or that of one that it depends on, is in doubt.
    pub(super) fn act_after_reprobes(&mut self, m: &Model, graph: &CompactGraph) {
        if m.strict.reprobes.planned.is_empty() {
            return;
        }
        let [mut probes, mut others] = [(); 2].map(|()| ByResource::new());
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(top) = m[a].resource.filter(|_| !m[a].pseudo()).map(|r| m.top_with_bundle(r)) else { continue };
            if step.inputs.is_empty() && step.action.meta(REPROBE).is_some() {
                probes.entry(top).or_default().push(a);
            } else if probed(step).is_none() && m[a].task != Task::Cancel {
                others.entry(top).or_default().push(a);
            }
        }
        for a in graph.steps.iter().map(action_of).filter(|&a| m[a].task == Task::DoShutdown && m.options.have_watchdog)
        {
            probes.values().flatten().for_each(|&probe| self.order(probe, a));
        }
        self.order_after(m, &probes, others, |_| true);
    }

    /// A remote node that the status knows nothing of may run a resource that is not probed there. Its inventory comes
    /// with its connection ([OW-9.3]). One that waits for other resources cannot come first.
    pub(super) fn start_after_first_connections(&mut self, m: &Model, graph: &CompactGraph) {
        let is_unknown = |&node: &NodeIx| {
            matches!(m[node].kind, NodeKind::Remote | NodeKind::Guest)
                && m[node].histories.is_empty()
                && !m[node].is(NodeFlags::REMOTE_FENCED)
        };
        let connection = |step: &Step| {
            let a = Some(action_of(step)).filter(|&a| m[a].task == Task::Start && step.action.connects())?;
            let r = m[a].resource.filter(|&r| m[r].active.is_empty())?;
            let is_free = step.inputs.iter().all(|&input| m[action_with_id(input)].task == Task::Monitor);
            Some((a, m.node(m.id(r)).filter(|node| is_free && is_unknown(node))?))
        };
        let connections: Vec<(ActionIx, NodeIx)> = graph.steps.iter().filter_map(connection).collect();
        for a in graph.steps.iter().map(action_of).filter(|&a| !connections.is_empty() && !m[a].pseudo()) {
            let internal = ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION;
            let is_service =
                |&r: &ResourceIx| m[r].is(ResourceFlags::NEEDS_FENCING) && !m[r].flags.any(internal) && !m.in_bundle(r);
            let Some(r) = m[a].resource.filter(is_service) else { continue };
            if m[a].task == Task::Promote || (m[a].task == Task::Start && m[r].active.is_empty()) {
                let unprobed = connections.iter().filter(|it| !is_discoverable(m, r, it.1));
                unprobed.for_each(|&(connect, _)| self.order(connect, a));
            }
        }
    }

    /// A healthy resource goes down only after the probes of its group, and of all that it depends on. After a refresh,
    /// those count as stopped until their probes find them.
    pub(super) fn stop_after_probes(&mut self, m: &Model, graph: &CompactGraph) {
        let [mut probes, mut ends] = [(); 2].map(|()| ByResource::new());
        for (step, a) in graph.steps.iter().map(|step| (step, action_of(step))) {
            let Some(r) = m[a].resource.filter(|_| !m[a].pseudo() && !self.blocked.contains_key(&a)) else { continue };
            let goes_down = matches!(m[a].task, Task::Stop | Task::Demote);
            // A probe with inputs, such as a connection or an unfencing, could hold up a recovery for long.
            if step.inputs.is_empty() && probed(step).is_some() {
                probes.entry(m.top_with_bundle(r)).or_default().push(a);
            } else if goes_down && m.strict.may_stay.binary_search(&r).is_ok() && !must_end(m, r) {
                ends.entry(m.top_with_bundle(r)).or_default().push(a);
            }
        }
        let is_group = |r: &ResourceIx| m[*r].kind() == Kind::Group;
        self.order_after(m, &probes, ends, |top| is_group(&top) || m[top].children.iter().any(is_group));
    }

    /// Orders actions after the probes of all that their resources depend on, and perhaps after their own.
    fn order_after(
        &mut self,
        m: &Model,
        probes: &ByResource,
        actions: ByResource,
        awaits_own: impl Fn(ResourceIx) -> bool,
    ) {
        if probes.is_empty() || actions.is_empty() {
            return;
        }
        let colocated = m.colocations.iter().filter(|it| it.score.is_infinite()).map(|it| (it.dependent, it.primary));
        let mut needs = BTreeMap::<ResourceIx, BTreeSet<ResourceIx>>::new();
        for (then, first) in m.strict.dependencies.iter().map(|it| (it.then.0, it.first.0)).chain(colocated) {
            needs.entry(m.top_with_bundle(then)).or_default().insert(m.top_with_bundle(first));
        }
        for (top, actions) in actions {
            for &probe in probes.get(&top).into_iter().flatten().filter(|_| awaits_own(top)) {
                actions.iter().for_each(|&a| self.order(probe, a));
            }
            let (mut seen, mut open) = (BTreeSet::from([top]), vec![top]);
            while let Some(r) = open.pop() {
                for &needed in needs.get(&r).into_iter().flatten().filter(|&&needed| seen.insert(needed)) {
                    open.push(needed);
                    for &probe in probes.get(&needed).into_iter().flatten() {
                        actions.iter().for_each(|&a| self.order(probe, a));
                    }
                }
            }
        }
    }
}

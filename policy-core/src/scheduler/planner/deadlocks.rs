//! Every step of a graph can be reached: none waits for an action that the graph lacks, or for itself.

use super::blocked::{is_fixed, is_held};
use super::guests::probed;
use super::presence::{action_of, action_with_id, is_planned, is_probe, planned, primitives};
use super::safeguards::Safeguards;
use super::urgency::{must_end, must_end_despite};
use crate::scheduler::graph::sequence::Sequence;
use crate::scheduler::graph::{CompactGraph, ElementKind};
use crate::scheduler::model::{ActionIx, Kind, Kinds, Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Task};
use crate::scheduler::ordering::subject;
use std::collections::{BTreeMap, BTreeSet};

fn goes_down(m: &Model, a: ActionIx) -> bool {
    matches!(subject(m, a), Task::Stop | Task::Demote)
}

/// Whether an action can do without an input that will never run. The rule for dependencies still protects the
/// resources that such an input stands for.
fn is_dispensable(m: &Model, missing: ActionIx, a: ActionIx) -> bool {
    let Some(r) = m[missing].resource else { return false };
    if !(goes_down(m, missing) && goes_down(m, a)) {
        // The other instances of a clone go on without an unmanaged one.
        let is_own_clone = m[a].resource.is_some_and(|it| m[it].kind() == Kind::Clone && m.top(r) == it);
        let only_excludes = m.relations.get(&(missing, a)) == Some(&Kinds::SERIALIZE);
        return only_excludes || (is_own_clone && !m[r].is(ResourceFlags::MANAGED));
    }
    // Without quorum a lost node cannot be fenced, and the rest has to stop all the same.
    let is_lost = !m.quorate && m[missing].node != m[a].node && m[r].is(ResourceFlags::MANAGED);
    // A managed member of an unmanaged group or clone could not start again.
    let stays = |it: ResourceIx| !m[r].is(ResourceFlags::MANAGED) && m.is_ancestor(r, it) && !must_end(m, it);
    // A failed resource ends under a blocked dependent. Under an unmanaged one, a failed stop would fence that.
    let is_unmanaged = |&it: &ResourceIx| !m[it].active.is_empty() && is_fixed(m, it) && !is_held(m, it);
    let is_in_use = |it| m.top_with_bundle(it) != m.top_with_bundle(r) && m.leaves(r).iter().any(is_unmanaged);
    is_lost || !(m[r].is_primitive() || m[a].resource.is_some_and(|it| stays(it) || is_in_use(it)))
}

/// Frees the steps that can or must go on from inputs that will never run. Those of `in_use` keep waiting.
pub(super) fn bypass_missing_inputs(m: &Model, graph: &mut CompactGraph, in_use: &BTreeSet<ResourceIx>) {
    if graph.others.is_empty() {
        return;
    }
    let is_in_use =
        |a: ActionIx| m[a].resource.is_some_and(|r| goes_down(m, a) && in_use.contains(&m.top_with_bundle(r)));
    bypass(m, graph, |a| is_planned(m, a), |input, a| is_dispensable(m, input, a) && !is_in_use(a));
    // What must end waits for other resources only if those can go down. That shows in the graph without such waits.
    let is_optional = |input: ActionIx, a: ActionIx| {
        let Some((other, r)) = m[input].resource.zip(m[a].resource) else { return false };
        goes_down(m, input) && goes_down(m, a) && must_end_despite(m, r, other)
    };
    let mut inputs = vec![vec![usize::MAX]; m.actions.len()];
    for step in &graph.steps {
        let needed = step.inputs.iter().map(|&id| action_with_id(id)).filter(|&it| !is_optional(it, action_of(step)));
        inputs[action_of(step).index()] = needed.map(ActionIx::index).collect();
    }
    let deadlocks = Sequence::new(inputs).deadlocks.into_iter().filter(|it| it.cycle.is_empty());
    let stuck: BTreeSet<usize> = deadlocks.flat_map(|it| it.stuck).collect();
    bypass(m, graph, |a| !stuck.contains(&a.index()), is_optional);
}

/// Replaces each input that never runs and that a step can do without, by the stops and demotions that it waits for.
fn bypass(
    m: &Model,
    graph: &mut CompactGraph,
    runs: impl Fn(ActionIx) -> bool,
    is_needless: impl Fn(ActionIx, ActionIx) -> bool,
) {
    for step in &mut graph.steps {
        let a = action_of(step);
        let is_bypassed = |&mut id: &mut u32| !runs(action_with_id(id)) && is_needless(action_with_id(id), a);
        let mut open: Vec<ActionIx> = step.inputs.extract_if(.., is_bypassed).map(action_with_id).collect();
        let mut seen = BTreeSet::from([a]);
        while let Some(missing) = open.pop() {
            let inputs = m[missing].before.iter().filter(|it| !it.kinds.is_empty()).map(|it| it.first);
            for input in inputs.filter(|&input| goes_down(m, input) && seen.insert(input)) {
                if runs(input) { step.inputs.push(input.number()) } else { open.push(input) }
            }
        }
        step.inputs.sort_unstable();
        step.inputs.dedup();
    }
}

/// The resources whose migration is deadlocked, half done and given up, or cannot run although another action
/// waits for it.
pub(super) fn stuck_migrations(m: &Model, graph: &CompactGraph) -> Vec<ResourceIx> {
    let migrated = |a: ActionIx| m[a].resource.filter(|_| matches!(m[a].task, Task::MigrateTo | Task::MigrateFrom));
    let of_step = |&at: &usize| migrated(action_of(&graph.steps[at]));
    let is_connection = |&r: &ResourceIx| m[r].is(ResourceFlags::REMOTE_CONNECTION);
    let is_abandoned =
        |r| planned(m, r, Task::MigrateFrom, None).is_none() && planned(m, r, Task::Stop, None).is_some();
    let missing = graph.others.iter().filter_map(|element| migrated(action_with_id(element.id)));
    let mut found: Vec<_> = missing.filter(|r| !is_connection(r)).collect();
    // The scheduler does not stop a resource on the target of a migration that it means to complete.
    found.extend(primitives(m).filter(|&r| m[r].partial_target.is_some() && is_abandoned(r)));
    if (0..graph.steps.len()).any(|at| of_step(&at).is_some()) {
        // One restart breaks a cycle. That of a connection is the last resort, because it affects a whole node.
        let cycles = Sequence::of(graph).deadlocks.into_iter().map(|deadlock| deadlock.cycle);
        found.extend(cycles.filter_map(|cycle| cycle.iter().filter_map(of_step).min_by_key(is_connection)));
    }
    found
}

/// Frees what the connection to a fenced remote host waits for from the probes on that host, which would need the
/// connection. Nothing has been started there since the fencing.
pub(super) fn bypass_probes_of_fenced_hosts(m: &Model, graph: &mut CompactGraph) {
    let is_fenced = |&node: &NodeIx| m[node].is_remote() && m[node].is(NodeFlags::REMOTE_FENCED);
    for host in m.nodes_in_order().filter(is_fenced) {
        let connection = m[host].connection.filter(|&it| m[it].active.is_empty());
        let mut open = Vec::from_iter(connection.and_then(|it| planned(m, it, Task::Start, None)));
        let mut unseen: BTreeMap<_, _> = graph.steps.iter_mut().map(|step| (action_of(step), step)).collect();
        while let Some(a) = open.pop() {
            let Some(step) = unseen.remove(&a).filter(|_| m[a].resource.is_some()) else { continue };
            step.inputs.retain(|&id| !is_probe(m, action_with_id(id)) || m[action_with_id(id)].node != Some(host));
            open.extend(step.inputs.iter().map(|&id| action_with_id(id)));
        }
    }
}

/// Why the steps of a cycle are blocked. Each waits for the next.
fn explain_cycle(m: &Model, graph: &CompactGraph, cycle: &[usize]) -> String {
    let steps = cycle.iter().map(|&at| &graph.steps[at]);
    let behind_connection = steps.clone().zip(steps.clone().cycle().skip(1)).find_map(|(step, input)| {
        let (host, primitive) = probed(step)?;
        (input.action.connects() && m[action_of(input)].resource.is_some_and(|it| m.id(it) == host)).then(|| {
            format!(
                "{primitive} must be probed on {host} first, but that connection is ordered after it. If it never runs \
                 there, ban it from {host} with resource-discovery=never"
            )
        })
    });
    let keys = Vec::from_iter(steps.take(8).map(|step| step.action.element.key.as_str()));
    behind_connection.unwrap_or_else(|| format!("orderings form a cycle, with {}", keys.join(" after ")))
}

impl Safeguards {
    /// Leaves out the blocked steps, those that can never begin, and all that wait for either.
    pub(super) fn remove_unreachable(&mut self, m: &Model, graph: &CompactGraph, sequence: &Sequence) {
        for deadlock in &sequence.deadlocks {
            let stuck = deadlock.stuck.iter().map(|&at| &graph.steps[at]);
            let mut inputs = stuck.clone().flat_map(|step| &step.inputs).map(|&id| action_with_id(id));
            let reason = match inputs.find(|&a| !is_planned(m, a)).filter(|_| deadlock.cycle.is_empty()) {
                Some(missing) => format!("{} cannot run", m.key(missing)),
                None => {
                    self.cycles.push(deadlock.cycle.iter().map(|&at| graph.steps[at].action.clone()).collect());
                    explain_cycle(m, graph, &deadlock.cycle)
                }
            };
            for step in stuck {
                self.blocked.entry(action_of(step)).or_insert_with(|| reason.clone());
            }
        }
        for step in graph.steps.iter().filter(|step| step.action.element.kind != ElementKind::Pseudo) {
            if let Some(reason) = self.blocked.get(&action_of(step)) {
                let name = match (step.action.meta("stonith_action"), &step.action.element.node) {
                    (Some("on"), Some(node)) => format!("the unfencing of {}", node.name),
                    _ => step.action.element.key.clone(),
                };
                self.reasons.push((Some(action_of(step)), format!("{name} is blocked: {reason}")));
            }
        }
        if self.blocked.is_empty() {
            return;
        }
        // In topological order, one pass also finds the steps that wait for a blocked one indirectly.
        for step in sequence.order.iter().map(|&at| &graph.steps[at]) {
            if let Some(reason) = step.inputs.iter().find_map(|&id| self.blocked.get(&action_with_id(id))).cloned() {
                self.blocked.entry(action_of(step)).or_insert(reason);
            }
        }
    }
}

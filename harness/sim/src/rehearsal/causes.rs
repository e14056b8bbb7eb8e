//! Names the constraint or option behind a decision of the scheduler, and the fixes that are worth a second run.

use super::cluster::Cluster;
use super::fixes::Fix;
use super::list;
use cib_core::xml::Document;
use policy_core::display::report::why;
use policy_core::scheduler::model::{
    Model, NodeIx, QuorumPolicy, ResourceFlags, ResourceIx, Role, Score, Task, Wants, base_name,
};
use policy_core::{Options, schedule};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub(super) struct Cause {
    pub(super) text: String,
    pub(super) fixes: Vec<Fix>,
    /// Whether the cluster is meant to behave so.
    pub(super) is_expected: bool,
    /// Whether the scheduler has found a better node.
    pub(super) is_move: bool,
}

impl Cause {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Cause { text: text.into(), ..Cause::default() }
    }

    pub(super) fn with(mut self, fixes: impl IntoIterator<Item = Fix>) -> Self {
        self.fixes.extend(fixes);
        self
    }
}

/// The scheduler's decisions for a prepared CIB, with their reasons.
pub(super) fn decide(cib: &Document, date: i64) -> Option<Model> {
    let options = Options { clock: date, wants: Wants { trace: true, ..Wants::default() }, ..Options::default() };
    Some(schedule(cib, &options).ok()?.model)
}

/// The instances of a service or fence device.
pub(super) fn instances<'m>(cluster: &'m Cluster, m: &'m Model, id: &'m str) -> impl Iterator<Item = ResourceIx> {
    let is_own = move |name: &str| cluster.service_of(name).map_or(base_name(name), |(service, _)| service) == id;
    (0..m.resources.len()).map(ResourceIx::new).filter(move |&r| m[r].is_primitive() && is_own(m.id(r)))
}

/// The answer of `why` in one line, about the nodes that could run something.
pub(super) fn placement(m: &Model, r: ResourceIx, only: Option<NodeIx>) -> Cause {
    let answer = why(m, r, only);
    let mut lines = answer.lines().map(|line| line.trim().trim_end_matches('.'));
    let headline = lines.next().unwrap_or_default();
    let mut parts: Vec<String> = headline.split_once(": ").map(|(_, reason)| reason.to_owned()).into_iter().collect();
    let mut nodes = BTreeMap::<&str, Vec<&str>>::new();
    let has_reason = !parts.is_empty();
    for line in lines.filter(|_| !has_reason) {
        match line.strip_prefix("not on ").and_then(|rest| rest.split_once(": ")) {
            Some((node, reason)) if m.node(node).is_some_and(|n| m[n].available()) => {
                nodes.entry(reason).or_default().push(node)
            }
            Some((node, reason)) if !m.nodes.iter().any(|it| it.available()) => {
                nodes.entry(reason).or_default().push(node)
            }
            Some(_) => {}
            None => parts.push(line.to_owned()),
        }
    }
    parts.extend(nodes.iter().map(|(reason, nodes)| format!("not on {}: {reason}", list(nodes))));
    let text = parts.join("; ");
    let named: BTreeSet<&str> = text.split([' ', ',', ';', '(', ')']).collect();
    let locations = m.locations.iter().map(|it| m.text(it.id)).filter(|id| named.contains(id));
    let apart = m.colocations.iter().filter(|it| it.score.is_neg_infinite() && named.contains(m.text(it.id)));
    let mut fixes: Vec<Fix> = apart.map(|it| Fix::Soften(m.text(it.id).to_owned())).collect();
    let id = base_name(m.id(r)).to_owned();
    fixes.extend(match () {
        () if m.options.maintenance_mode => Some(Fix::Option("maintenance-mode", "false")),
        () if m[r].is(ResourceFlags::MAINTENANCE) => Some(Fix::Meta(id, "maintenance", "false")),
        () if m[r].is(ResourceFlags::BLOCKED) || named.contains("on-fail=stop") => Some(Fix::DefaultOnFail(id)),
        () if !m[r].is(ResourceFlags::MANAGED) => Some(Fix::Meta(id, "is-managed", "true")),
        () if named.contains("cleanup") => Some(Fix::Cleanup(id)),
        () if named.contains("symmetric-cluster=false") => Some(Fix::Option("symmetric-cluster", "true")),
        () => None,
    });
    let leftovers_first: BTreeSet<_> = locations.map(|id| (!id.starts_with("cli-"), id)).collect();
    fixes.extend(leftovers_first.into_iter().map(|(_, id)| Fix::Delete(id.to_owned())));
    Cause::new(text).with(fixes)
}

/// The orderings that put a resource after one that the plan changes, or cannot start.
pub(super) fn orderings(cluster: &Cluster, m: &Model, r: ResourceIx) -> Option<String> {
    let top = m.id(m.top_with_bundle(r));
    let is_changing = |r: ResourceIx| {
        m[r].active.is_empty() || m[r].actions.iter().any(|&a| m[a].task != Task::Monitor && !m[a].optional())
    };
    let changes = |id: &&String| m.resource(id.as_str()).is_some_and(|it| m.leaves(it).into_iter().any(is_changing));
    let orders = cluster.constraints.iter().filter(|it| it.is_order).filter_map(|order| {
        let first = order.tops[..order.tops.iter().position(|id| id == top)?].iter().find(changes)?;
        Some(format!("{first} (constraint {})", order.id))
    });
    Some(list(orders)).filter(|all| !all.is_empty()).map(|all| format!("{top} is ordered after {all}"))
}

/// The `on-fail` settings of the resources that have failed.
pub(super) fn on_fail(m: &Model) -> Option<Cause> {
    let (r, setting) = m.failed.iter().find_map(|failed| {
        let mut ops = m[failed.resource].ops().filter(|&op| Some(m[op].name) == m[failed.entry].task);
        Some((failed.resource, ops.find_map(|op| m[op].on_fail)?))
    })?;
    let id = base_name(m.id(r));
    Some(Cause::new(format!("{id} has on-fail={}", m.text(setting))).with([Fix::DefaultOnFail(id.to_owned())]))
}

/// Why a plan stops or demotes a service on a healthy node.
pub(super) fn interrupted(cluster: &Cluster, m: &Model, id: &str, node: &str) -> Option<Cause> {
    let node = m.node(node)?;
    let r = instances(cluster, m, id).find(|&r| m[r].active.contains(&node))?;
    // The members of a group follow the first one that leaves.
    let siblings = m[r].parent.filter(|&parent| m[parent].group().is_some()).into_iter().flat_map(|it| &m[it].children);
    let r = siblings.copied().take_while(|&it| it != r).find(|&it| m[it].assigned_node() != Some(node)).unwrap_or(r);
    let (top, target) = (m.top_with_bundle(r), m[r].assigned_node());
    if !m.quorate && m.options.no_quorum_policy != QuorumPolicy::Ignore {
        return Some(Cause::new("the node has no quorum for a while (no-quorum-policy)"));
    }
    if !m[node].available() {
        return on_fail(m);
    }
    let is_demoted = m[r].role == Role::Promoted && m[r].next_role != Role::Promoted;
    if target == Some(node) && !is_demoted {
        let cause = Cause::new(orderings(cluster, m, r).unwrap_or_else(|| format!("it restarts with {}", m.id(top))));
        let interleave = m[top].clone_state().filter(|it| !it.interleave).map(|_| m.id(top).to_owned());
        return Some(cause.with(interleave.map(|id| Fix::Meta(id, "interleave", "true"))));
    }
    if target.is_none() || m[r].table.score(node).is_none_or(Score::is_negative) {
        return Some(placement(m, r, Some(node)));
    }
    let promoted = instances(cluster, m, id).find(|&other| is_demoted && m[other].next_role == Role::Promoted);
    let target = promoted.map_or(target, |other| m[other].assigned_node());
    let component = cluster.services[id].component;
    let related: BTreeSet<&str> =
        cluster.services.values().filter(|it| it.component == component).map(|it| &*it.top).collect();
    let attracts = |&(n, score): &(NodeIx, Score)| {
        (Some(n) == target && score > Score::ZERO) || (n == node && score.is_negative())
    };
    let locations = m
        .locations
        .iter()
        .filter(|it| related.contains(m.id(m.top_with_bundle(it.resource))) && it.nodes.iter().any(attracts));
    let ids: BTreeSet<&str> = locations.map(|it| m.text(it.id)).collect();
    let colocations = cluster.constraints.iter().filter(|it| !it.is_order && it.tops.iter().any(|id| id == m.id(top)));
    let stronger = if ids.is_empty() { list(colocations.map(|it| &it.id)) } else { list(&ids) };
    let text = match stronger.is_empty() || (ids.is_empty() && m[r].stickiness <= Score::ZERO) {
        true => format!("the scheduler spreads the resources, and resource-stickiness is only {}", m[r].stickiness),
        false => format!("constraint {stronger} outweighs resource-stickiness={}", m[r].stickiness),
    };
    let fixes = [Fix::Stickiness].into_iter().chain(ids.into_iter().map(|id| Fix::Delete(id.to_owned())));
    Some(Cause { is_move: true, ..Cause::new(text).with(fixes) })
}

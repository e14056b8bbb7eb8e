//! Names the constraint or option behind a decision of the scheduler, and the fixes that are worth a second run.

use super::cluster::Cluster;
use super::fixes::Fix;
use super::list;
use cib_core::xml::Document;
use policy_core::display::report::Explanation;
use policy_core::scheduler::model::{
    ActionKey, Cause as Reason, Colocation, Model, NodeIx, QuorumPolicy, ResourceIx, Role, Score, Task, Wants,
    base_name,
};
use policy_core::{Options, PlanContext, plan_transition};
use std::collections::BTreeSet;

/// The schema upgrade splits a constraint with several rules. Each part has this prefix, the id, and a number.
const SPLIT_CONSTRAINT: &str = "pcmk__3_10_upgrade-";

#[derive(Clone, Debug, Default)]
pub(super) struct Cause {
    pub(super) text: String,
    pub(super) fixes: Vec<Fix>,
    /// The setting behind it, if several texts can have the same one.
    pub(super) key: Option<String>,
    /// Whether it is only a note.
    pub(super) is_expected: bool,
    /// Whether the scheduler has no node for the service.
    pub(super) is_placement: bool,
    /// Whether it probably follows from what is wrong with another service.
    pub(super) is_derived: bool,
    /// Whether the scheduler has found a better node.
    pub(super) is_move: bool,
    /// Whether `on-fail=stop` keeps the service down.
    pub(super) is_stopped_on_failure: bool,
    /// The resources that the text names, in its order.
    pub(super) resources: Vec<String>,
}

impl Cause {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Cause { text: text.into(), ..Cause::default() }
    }

    pub(super) fn note(text: impl Into<String>) -> Self {
        Cause::new(text).note_if(true)
    }

    pub(super) fn note_if(self, is_expected: bool) -> Self {
        Cause { is_expected, ..self }
    }

    pub(super) fn about(self, setting: impl Into<String>) -> Self {
        Cause { key: Some(setting.into()), ..self }
    }

    /// A cluster option is the cause, and this value may be the fix.
    pub(super) fn option(self, name: &'static str, value: &'static str) -> Self {
        self.about(name).with([Fix::Option(name, value)])
    }

    pub(super) fn with(mut self, fixes: impl IntoIterator<Item = Fix>) -> Self {
        self.fixes.extend(fixes);
        self
    }
}

/// The scheduler's decisions for a prepared CIB, with their reasons.
pub(super) fn decide(cib: &Document, context: &PlanContext, date: i64) -> Option<Model> {
    let options = Options { clock: date, wants: Wants { trace: true, ..Wants::default() }, ..Options::default() };
    Some(plan_transition(cib, context, &options).ok()?.model)
}

/// The instances of a service or fence device.
pub(super) fn instances<'m>(cluster: &'m Cluster, m: &'m Model, id: &'m str) -> impl Iterator<Item = ResourceIx> {
    let is_own = move |name: &str| cluster.service_of(name).map_or(base_name(name), |(service, _)| service) == id;
    (0..m.resources.len()).map(ResourceIx::new).filter(move |&r| m[r].is_primitive() && is_own(m.id(r)))
}

/// The nodes that could take a resource over: all that are available, unless it has failed to start there in this run.
pub(super) fn candidates(m: &Model, r: ResourceIx) -> Vec<NodeIx> {
    let failed =
        || m.failed.iter().filter(|it| m.top(it.resource) == m.top(r) && m[it.entry].task == Some(Task::Start));
    m.nodes_in_order().filter(|&n| m[n].available() && failed().all(|it| it.node != n)).collect()
}

/// Whether the configuration plainly keeps a resource from running now.
fn is_intended(m: &Model, r: ResourceIx, locations: &BTreeSet<&str>) -> bool {
    let apart = m.colocations.iter().filter(|it| it.score.is_neg_infinite() && m.is_ancestor(it.dependent, r));
    let taken: Vec<NodeIx> = apart
        .clone()
        .flat_map(|it| {
            m.leaves(it.primary)
                .into_iter()
                .filter(|&other| it.primary_role != Some(Role::Promoted) || m[other].role == Role::Promoted)
        })
        .filter_map(|other| m[other].assigned_node())
        .collect();
    let candidates = candidates(m, r);
    // Such as a node that only gives its vote.
    let is_closed_to_both = |node: NodeIx| {
        let mut own =
            m.locations.iter().filter(|it| apart.clone().any(|with| m.is_ancestor(it.resource, with.primary)));
        own.any(|it| it.nodes.contains(&(node, Score::NEG_INFINITY)))
    };
    let gives_way = candidates.len() < m.nodes.len()
        && candidates.iter().any(|it| taken.contains(it))
        && candidates.iter().all(|&it| taken.contains(&it) || is_closed_to_both(it));
    let has_hours = |id: &&str| {
        let constraint = m.config.find_id(m.config.root(), id);
        constraint.is_some_and(|it| m.config.descendants(it).any(|part| m.config.name(part) == "date_spec"))
    };
    gives_way
        || (!locations.is_empty() && locations.iter().all(has_hours))
        || m[m.top(r)].tickets.iter().any(|it| !m[it.ticket].granted)
}

/// The scheduler's explanation, reduced to the cause of its outcome, or else to the nodes that could run something.
fn explain(m: &Model, r: ResourceIx, only: Option<NodeIx>) -> Explanation {
    let (mut why, candidates) = (Explanation::of(m, r, only), candidates(m, r));
    if why.outcome.cause().is_some() {
        (why.notes, why.chosen, why.rejected) = Default::default();
    } else if only.is_none() && !candidates.is_empty() {
        why.rejected.retain(|(node, _)| candidates.iter().any(|&it| m.node_name(it) == node));
    }
    why.rejected.sort_by_cached_key(|(_, reason)| reason.to_string());
    why
}

/// An explanation in one line. Nodes with the same reason are listed together.
fn one_line(why: &Explanation) -> String {
    let general = why.outcome.cause().into_iter().chain(&why.notes).map(Reason::to_string);
    let chosen = why.chosen.iter().map(|(node, reason)| format!("on {node}: {reason}"));
    let groups = why.rejected.chunk_by(|a, b| a.1 == b.1);
    let rejected = groups.map(|group| format!("not on {}: {}", list(group.iter().map(|it| &it.0)), group[0].1));
    general.chain(chosen).chain(rejected).collect::<Vec<_>>().join("; ")
}

/// The id that a constraint had before the schema upgrade.
fn original_id(id: &str) -> &str {
    id.strip_prefix(SPLIT_CONSTRAINT).and_then(|rest| rest.rsplit_once('-')).map_or(id, |(original, _)| original)
}

/// A location constraint in terms of the input: by its original id, or as the fact of the status that it represents.
pub(super) fn location(cluster: &Cluster, id: &str) -> Reason {
    let recorded = cluster.restrictions.get(id).map(|it| it.reason.clone());
    let plain = Reason::Location { id: original_id(id).to_owned() };
    let tested = cluster.tested_attributes.get(id).map(|names| Reason::Verbatim {
        text: format!("{plain}, which tests the node attribute {}", list(names)),
        resource: None,
    });
    recorded.or(tested).unwrap_or(plain)
}

/// Applies [`location`] to all parts of a reason.
fn restate(cluster: &Cluster, reason: &mut Reason) {
    match reason {
        Reason::Location { id } => *reason = location(cluster, id),
        Reason::Scored(part, _) => restate(cluster, part),
        Reason::All(causes) | Reason::NegativeScore { causes, .. } => {
            causes.iter_mut().for_each(|part| restate(cluster, part));
        }
        _ => {}
    }
}

/// Why a resource is not placed on any node, or on one.
pub(super) fn placement(cluster: &Cluster, m: &Model, r: ResourceIx, only: Option<NodeIx>) -> Cause {
    if m.options.maintenance_mode {
        return Cause::new("maintenance is on (maintenance-mode=true)");
    }
    let mut why = explain(m, r, only);
    let named: BTreeSet<&str> = why.causes().filter_map(Reason::constraint).collect();
    let locations: BTreeSet<&str> =
        m.locations.iter().map(|it| m.text(it.id)).filter(|id| named.contains(id)).collect();
    let colocations: Vec<&Colocation> = m.colocations.iter().filter(|it| named.contains(m.text(it.id))).collect();
    why.chosen.iter_mut().chain(&mut why.rejected).for_each(|(_, reason)| restate(cluster, reason));
    let cause = Cause {
        is_expected: is_intended(m, r, &locations),
        is_stopped_on_failure: why.causes().any(|it| matches!(it, Reason::OnFailStop { .. })),
        resources: why.causes().filter_map(Reason::resource).map(str::to_owned).collect(),
        ..by_constraints(one_line(&why), &locations)
    };
    if !locations.is_empty() {
        return cause;
    }
    let is_waiting = m[r].assigned.is_some() && m[r].active.is_empty();
    let is_derived = is_waiting || colocations.iter().any(|it| it.score.is_infinite());
    let key = colocations.first().map(|it| m.text(it.id).to_owned());
    let reasons: BTreeSet<String> = why.rejected.iter().map(|(_, reason)| reason.to_string()).collect();
    Cause { is_derived, key: key.or((!reasons.is_empty()).then(|| list(reasons))), ..cause }
}

/// A cause that consists of these location constraints.
pub(super) fn by_constraints(text: String, ids: &BTreeSet<&str>) -> Cause {
    let key = (!ids.is_empty()).then(|| Vec::from_iter(ids.iter().copied()).join(" "));
    Cause { key, is_placement: true, ..Cause::new(text).with(ids.iter().filter_map(|id| Fix::leftover(id))) }
}

/// The orderings that put a resource after one that the plan changes, or cannot start.
pub(super) fn orderings(cluster: &Cluster, m: &Model, r: ResourceIx) -> Option<Cause> {
    let top = m.id(m.top_with_bundle(r));
    let is_changing = |r: ResourceIx| {
        m[r].active.is_empty() || m[r].actions.iter().any(|&a| m[a].task != Task::Monitor && !m[a].optional())
    };
    let changes = |id: &&String| m.resource(id.as_str()).is_some_and(|it| m.leaves(it).into_iter().any(is_changing));
    let orders = cluster.constraints.iter().filter(|it| it.is_order).filter_map(|order| {
        let first = order.tops[..order.tops.iter().position(|id| id == top)?].iter().find(changes)?;
        Some((first.clone(), format!("{first} (constraint {})", order.id)))
    });
    let (mut resources, texts): (Vec<_>, Vec<_>) = orders.unzip();
    resources.insert(0, top.to_owned());
    (!texts.is_empty()).then(|| Cause { resources, ..Cause::new(format!("{top} is ordered after {}", list(texts))) })
}

/// The `on-fail` settings of the resources that have failed.
pub(super) fn on_fail(m: &Model) -> Option<Cause> {
    let (r, setting) = m.failed.iter().find_map(|failed| {
        let mut ops = m[failed.resource].ops().filter(|&op| Some(m[op].name) == m[failed.entry].task);
        Some((failed.resource, ops.find_map(|op| m[op].on_fail)?))
    })?;
    let id = base_name(m.id(r));
    let cause = Cause::note(format!("{id} has on-fail={}", m.text(setting)));
    (m.text(setting) != "restart").then(|| Cause { resources: vec![id.to_owned()], ..cause })
}

/// Why a plan restarts a resource where it is.
fn restarted(cluster: &Cluster, m: &Model, r: ResourceIx) -> Cause {
    let top = m.top_with_bundle(r);
    let cause = orderings(cluster, m, r)
        .unwrap_or_else(|| Cause::new(format!("{} restarts with what it contains or depends on", m.id(top))))
        .about(format!("orderings of {}", m.id(top)));
    let is_own = |it: Option<ResourceIx>| it.is_some_and(|it| m.top_with_bundle(it) == top);
    let follows_clone = m.orders.iter().any(|it| {
        is_own(it.then.resource)
            && it.first.key == Some(ActionKey::of(Task::Start))
            && it.first.resource.is_some_and(|first| first != top && m[first].clone_state().is_some())
    });
    if follows_clone && m[top].clone_state().is_some_and(|it| !it.interleave) {
        let fix = Fix::Meta(m.id(top).to_owned(), "interleave", "true");
        return Cause { text: format!("{}, and has interleave=false", cause.text), ..cause }.with([fix]);
    }
    let is_restarted = |r: ResourceIx| m[r].assigned_node().is_some_and(|node| m[r].active.contains(&node));
    let mut firsts =
        m.orders.iter().filter(|it| is_own(it.then.resource) && it.first.key == Some(ActionKey::of(Task::Start)));
    // The resources before it stay where they are too, so the cause is further up.
    let is_derived =
        firsts.all(|it| it.first.resource.is_none_or(|first| m.leaves(first).into_iter().any(is_restarted)));
    Cause { is_derived, ..cause.note_if(true) }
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
        return Some(restarted(cluster, m, r));
    }
    if target.is_none() || m[r].table.score(node).is_none_or(Score::is_negative) {
        let cause = placement(cluster, m, r, Some(node));
        return Some(Cause { is_expected: cause.fixes.is_empty(), ..cause });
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
    let ids: BTreeSet<&str> =
        locations.map(|it| m.text(it.id)).filter(|id| !cluster.restrictions.contains_key(*id)).collect();
    let colocations = cluster.constraints.iter().filter(|it| !it.is_order && it.tops.iter().any(|id| id == m.id(top)));
    let stronger =
        if ids.is_empty() { list(colocations.map(|it| &it.id)) } else { list(ids.iter().map(|id| original_id(id))) };
    let follows =
        m.colocations.iter().any(|it| it.explicit && !it.score.is_mandatory() && m.is_ancestor(it.dependent, r));
    let text = match stronger.is_empty() || (ids.is_empty() && !follows && m[r].stickiness <= Score::ZERO) {
        true => format!("the scheduler spreads the resources, and resource-stickiness is only {}", m[r].stickiness),
        false => format!("constraint {stronger} outweighs resource-stickiness={}", m[r].stickiness),
    };
    let cause = by_constraints(text, &ids);
    Some(Cause { is_move: true, is_expected: cause.fixes.is_empty(), ..cause })
}

//! Reads the mandatory constraints. Those with tags, templates or `node-attribute`, sets with `require-all=false`, and
//! colocation sets are left out. Of a clone with `clone-min`, one instance counts as enough.

use crate::execution::service;
use cib_core::rules::{HealthScores, Score, is_true, parse_boolean};
use policy_core::INFINITY;
use policy_core::scheduler::model::{Element, Kind, Model, NodeFlags, ResourceFlags, ResourceIx, Role};

/// A resource in the role `Started` or `Promoted`.
pub(crate) type Side = (ResourceIx, Role);

pub(crate) struct Ordering {
    pub(crate) first: Side,
    pub(crate) then: Side,
    pub(crate) symmetric: bool,
    /// Whether it holds on each node by itself.
    pub(crate) local: bool,
}

/// The different instances of a side, each as its primitives. A bundle is started where its containers are.
pub(crate) fn instances(m: &Model, (r, role): Side) -> Vec<Vec<ResourceIx>> {
    let roots = match m[r].bundle() {
        Some(bundle) if role == Role::Started => bundle.replicas.iter().map(|it| it.container).collect(),
        Some(bundle) => bundle.replicas.iter().filter_map(|it| it.child).collect(),
        None if m[r].kind() == Kind::Clone => m[r].children.clone(),
        None => vec![r],
    };
    let mut all: Vec<_> = roots.into_iter().map(|root| m.leaves(root)).collect();
    all.dedup_by_key(|members| members.first().map(|&r| service(m, r)));
    all
}

fn elements<'m>(m: &'m Model, name: &'m str) -> impl Iterator<Item = Element> {
    let section = m.config.path(m.config.root(), &["configuration", "constraints"]);
    section.into_iter().flat_map(move |section| m.config.children_named(section, name))
}

fn side(m: &Model, id: Option<&str>, role: Option<&str>) -> Option<Side> {
    let r = m.resource(id?).filter(|&r| Some(m.id(r)) == id && m[r].instance.is_none())?;
    let leaves = m.leaves(r);
    let is_promotable = leaves.iter().any(|&r| m[m.top(r)].is(ResourceFlags::PROMOTABLE));
    match role {
        None | Some("start" | "Started") if !leaves.is_empty() => Some((r, Role::Started)),
        Some("promote" | "Promoted" | "Master") if is_promotable => Some((r, Role::Promoted)),
        _ => None,
    }
}

/// The ordered pairs in the sets of a constraint.
fn pairs_of_sets(m: &Model, constraint: Element) -> Vec<(Side, Side)> {
    let doc = &m.config;
    let mut stages: Vec<Vec<Side>> = Vec::new();
    for set in doc.children_named(constraint, "resource_set") {
        let members = doc.children(set).map(|it| side(m, doc.id(it), doc.attr(set, "action")));
        let is_plain =
            doc.attrs(set).all(|it| matches!(it, ("id" | "action" | "sequential", _) | ("require-all", "true")));
        match doc.attr(set, "sequential").and_then(parse_boolean) {
            _ if !is_plain => stages.push(Vec::new()),
            Some(false) => stages.push(members.flatten().collect()),
            _ => stages.extend(members.map(Vec::from_iter)),
        }
    }
    stages
        .array_windows()
        .flat_map(|[first, then]| first.iter().flat_map(|&a| then.iter().map(move |&b| (a, b))))
        .collect()
}

pub(crate) fn orderings(m: &Model) -> Vec<Ordering> {
    let (mut all, colocations) = (Vec::new(), colocations(m));
    for constraint in elements(m, "rsc_order") {
        let attr = |name| m.config.attr(constraint, name);
        let is_mandatory = attr("kind").map_or(attr("score") != Some("0"), |kind| kind == "Mandatory");
        let first = side(m, attr("first"), attr("first-action"));
        let has_minimum = first.and_then(|it| m[it.0].clone_state()).is_some_and(|clone| {
            clone.clone_min.map_or(attr("require-all").is_some_and(|it| !is_true(Some(it))), |minimum| minimum > 0)
        });
        let pair = first.zip(side(m, attr("then"), attr("then-action").or(attr("first-action"))));
        for (first, then) in pair.into_iter().chain(pairs_of_sets(m, constraint)) {
            let are_cloned = m[first.0].kind() >= Kind::Clone && m[then.0].kind() >= Kind::Clone;
            let symmetric = attr("symmetrical").and_then(parse_boolean) != Some(false);
            if is_mandatory && !m.is_ancestor(first.0, then.0) && !m.is_ancestor(then.0, first.0) {
                let local = are_cloned && !has_minimum && is_true(m.meta(then.0, "interleave"));
                all.push(Ordering { first, then, symmetric, local });
                // A dependent that is colocated with a clone also needs the instance on its own node.
                let implies = |stronger: Side, weaker: Side| stronger.0 == weaker.0 && stronger.1 >= weaker.1;
                let is_colocated = || colocations.iter().any(|it| it.2 && implies(then, it.0) && implies(it.1, first));
                if !local && m[first.0].kind() >= Kind::Clone && is_colocated() {
                    all.push(Ordering { first, then, symmetric, local: true });
                }
            }
        }
    }
    for group in m.resources.iter().filter(|it| it.group().is_some_and(|group| group.ordered)) {
        let local = !group.is(ResourceFlags::UNIQUE);
        for &[first, then] in group.children.array_windows().filter(|_| !local || group.instance == Some(0)) {
            for role in [Role::Started, Role::Promoted] {
                all.push(Ordering { first: (first, role), then: (then, role), symmetric: true, local });
            }
        }
    }
    all
}

/// The dependent, the primary, and whether they have to be together or apart.
pub(crate) fn colocations(m: &Model) -> Vec<(Side, Side, bool)> {
    let read = |constraint| {
        let attr = |name| m.config.attr(constraint, name);
        let score = Score::parse(attr("score")?, &HealthScores::default()).ok()?.get();
        (score.abs() == INFINITY && attr("node-attribute").is_none()).then_some(())?;
        let dependent = side(m, attr("rsc"), attr("rsc-role"))?;
        Some((dependent, side(m, attr("with-rsc"), attr("with-rsc-role"))?, score > 0))
    };
    let groups = m.resources.iter().filter(|it| it.group().is_some_and(|group| group.colocated));
    let members = groups.flat_map(|group| group.children.array_windows());
    let implied = members.map(|&[primary, dependent]| ((dependent, Role::Started), (primary, Role::Started), true));
    elements(m, "rsc_colocation").filter_map(read).chain(implied).collect()
}

/// The side of a constraint whose ticket is not granted, and its `loss-policy`.
fn lost_tickets(m: &Model) -> impl Iterator<Item = (Side, &str)> {
    elements(m, "rsc_ticket").filter_map(|constraint| {
        let attr = |name| m.config.attr(constraint, name);
        let is_granted = m.tickets.iter().any(|it| it.granted && Some(m.text(it.id)) == attr("ticket"));
        Some((side(m, attr("rsc"), attr("rsc-role")).filter(|_| !is_granted)?, attr("loss-policy").unwrap_or("stop")))
    })
}

/// Without its ticket, an active resource is blocked by the policy `freeze`. With `fence` its members are unclean, also
/// in a graph that leaves their fencing to a later one.
pub(crate) fn apply_loss_policies(m: &mut Model) {
    let lost: Vec<(Side, String)> = lost_tickets(m).map(|(side, policy)| (side, policy.to_owned())).collect();
    for ((top, role), policy) in lost {
        for r in m.leaves(top) {
            if m[r].active.is_empty() || (role == Role::Promoted && m[r].role != role) {
                continue;
            }
            if policy == "freeze" {
                m[r].flags.remove(ResourceFlags::MANAGED);
                m[r].flags.insert(ResourceFlags::BLOCKED);
            } else if policy == "fence" && m.options.fencing_enabled {
                let members = Vec::from_iter(m[r].active.iter().copied().filter(|&it| !m[it].is_remote_type()));
                members.into_iter().for_each(|it| m[it].flags.insert(NodeFlags::UNCLEAN));
            }
        }
    }
}

/// The roles that have to end, because a ticket is not granted: their own, or that of something that they need.
/// The loss passes from a resource to its dependents if all its primitives pass the test `ends`.
pub(crate) fn without_ticket(m: &Model, ends: impl Fn(ResourceIx) -> bool) -> Vec<Side> {
    let mut all = Vec::from_iter(lost_tickets(m).filter(|it| matches!(it.1, "stop" | "demote")).map(|it| it.0));
    let ordered = orderings(m).into_iter().filter(|it| it.symmetric && !(it.local && it.first.1 == Role::Promoted));
    let colocated = colocations(m).into_iter().filter(|it| it.2).map(|(dependent, primary, _)| (primary, dependent));
    let mut needs = Vec::from_iter(ordered.map(|it| (it.first, it.then)).chain(colocated));
    let mut done = 0;
    while let Some(&(r, role)) = all.get(done) {
        let is_lost = |first: Side| role <= first.1 && m.leaves(first.0).iter().any(|it| m.leaves(r).contains(it));
        all.extend(needs.extract_if(.., |it| is_lost(it.0) && m.leaves(r).into_iter().all(&ends)).map(|it| it.1));
        done += 1;
    }
    all
}

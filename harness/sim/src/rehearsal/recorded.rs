//! Reads from the status what simulated agents would not repeat: promotion scores, missing software and failures.

use super::causes::Cause;
use super::input::configured;
use super::list;
use policy_core::scheduler::model::{
    Cause as Reason, Kind, Model, NodeIx, ResourceFlags, ResourceIx, Role, Score, Task, base_name,
};
use std::collections::{BTreeMap, BTreeSet};

/// The `op-status` of an operation that has timed out, and of one whose agent is missing.
const TIMED_OUT: i32 = 2;
const NO_AGENT: i32 = 7;
/// A simulated replica has the promotion score 5, and must stay above 0.
const LOWEST_RANK: usize = 4;

/// A fact of the status, which a location constraint represents in the simulation.
pub(super) struct Restriction {
    pub(super) resource: String,
    pub(super) node: String,
    pub(super) role: Role,
    pub(super) score: Score,
    /// What a report says instead of the constraint's id.
    pub(super) reason: Reason,
}

/// The restrictions, by the ids of their constraints. The model must have its own constraints.
pub(super) fn restrictions(m: &Model) -> BTreeMap<String, Restriction> {
    let is_promotable = |&r: &ResourceIx| m[r].kind() == Kind::Clone && m[r].is(ResourceFlags::PROMOTABLE);
    let clones = (0..m.resources.len()).map(ResourceIx::new).filter(is_promotable);
    let all = hard_errors(m).into_iter().chain(clones.flat_map(|clone| promotion_scores(m, clone)));
    all.enumerate().map(|(at, it)| (format!("recorded-{at}-in-status"), it)).collect()
}

fn in_status(fact: &str, id: &str, node: &str) -> Reason {
    Reason::Verbatim { text: format!("the status has {fact} for {id} on {node}"), resource: Some(id.to_owned()) }
}

/// The results after which a resource is not tried on that node again.
fn hard_errors(m: &Model) -> Vec<Restriction> {
    let mut found = Vec::new();
    for (node, history) in m.nodes_in_order().flat_map(|n| m[n].histories.iter().map(move |&it| (n, &m[it]))) {
        let id = base_name(m.text(history.id));
        let Some(r) = m.resource(id).or_else(|| m.resource(format!("{id}:0").as_str())) else { continue };
        let result = history.entries().find_map(|entry| match (m[entry].rc?, m[entry].status) {
            (5, _) | (_, Some(NO_AGENT)) => Some(("not installed", false)),
            (2, _) => Some(("invalid parameter", false)),
            (4, _) => Some(("insufficient privileges", false)),
            (6, _) => Some(("not configured", true)),
            _ => None,
        });
        let top = m.top_with_bundle(r);
        let runs = || m[node].active.iter().any(|&it| m[it].xml_id == m[r].xml_id && !m[it].is(ResourceFlags::FAILED));
        let Some((result, is_fatal)) = result.filter(|_| !runs() && !m[top].is(ResourceFlags::REMOVED)) else {
            continue;
        };
        let is_fatal = is_fatal && m[top].active.is_empty();
        found.extend(m.nodes_in_order().filter(|&n| is_fatal || n == node).map(|banned| Restriction {
            resource: m.id(if m[top].kind() < Kind::Clone { r } else { top }).to_owned(),
            node: m.node_name(banned).to_owned(),
            role: Role::Started,
            score: Score::NEG_INFINITY,
            reason: in_status(&format!("the result '{result}'"), id, m.node_name(node)),
        }));
    }
    let mut seen = BTreeSet::new();
    found.retain(|it| seen.insert((it.resource.clone(), it.node.clone())));
    found
}

/// Keeps the order of the running replicas, and lets none be promoted whose score forbids that.
fn promotion_scores(m: &Model, clone: ResourceIx) -> Vec<Restriction> {
    let top = m.top_with_bundle(clone);
    let replicas = m[clone].children.iter().filter(|&&it| m.role(it) != Role::Promoted).filter_map(|&instance| {
        let node = m.attribute_node(instance, m.current_node(instance)?, false)?;
        Some((node, promotion_score(m, instance, node)))
    });
    let replicas: Vec<(NodeIx, Option<Score>)> = replicas.collect();
    let restrict = |&(node, recorded): &(NodeIx, Option<Score>)| {
        let rules = m.locations.iter().filter(|it| it.role == Some(Role::Promoted) && m.is_ancestor(top, it.resource));
        let bonus = rules.flat_map(|it| &it.nodes).filter(|it| it.0 == node && it.1 > Score::ZERO).map(|it| it.1);
        let rank = replicas.iter().filter(|other| other.1 > recorded).count().min(LOWEST_RANK);
        let is_banned = bonus.fold(recorded.unwrap_or(Score::raw(-1)), Score::add).is_negative();
        let score = recorded.map_or("no promotion score".to_owned(), |it| format!("the promotion score {it}"));
        (is_banned || rank > 0).then(|| Restriction {
            resource: m.id(top).to_owned(),
            node: m.node_name(node).to_owned(),
            role: Role::Promoted,
            score: if is_banned { Score::NEG_INFINITY } else { Score::clamped(-(rank as i64)) },
            reason: in_status(&score, m.id(top), m.node_name(node)),
        })
    };
    replicas.iter().filter_map(restrict).collect()
}

/// The sum of the scores of an instance's primitives [CL-7.2].
fn promotion_score(m: &Model, instance: ResourceIx, node: NodeIx) -> Option<Score> {
    let score = |r: ResourceIx| {
        let names = [m.text(m.history_name(r)), base_name(m.id(r))];
        let text = names.iter().find_map(|name| m.attribute(node, format!("master-{name}").as_str()))?;
        Some(Score::raw(text.parse::<cib_core::rules::Score>().ok()?.get()))
    };
    m.leaves(instance).into_iter().filter_map(score).reduce(Score::add)
}

/// The fence devices that have failed and not recovered: on a node, or on all if they work nowhere.
pub(super) fn failed_devices(m: &Model) -> BTreeSet<(String, Option<String>)> {
    let failures = m.failed.iter().filter(|it| m[it.resource].is(ResourceFlags::FENCE_DEVICE));
    let failures = failures.map(|it| (it.resource, it.node, m[it.entry].task == Some(Task::Start)));
    // A fail count can outlive the history.
    let devices = configured(m).filter(|&r| m[r].is(ResourceFlags::FENCE_DEVICE));
    let counted = devices.flat_map(|r| {
        let name = format!("fail-count-{}#start_0", base_name(m.id(r)));
        let has_failed = move |&n: &NodeIx| m.attribute(n, name.as_str()).is_some_and(|count| count != "0");
        m.nodes_in_order().filter(has_failed).map(move |node| (r, node, true))
    });
    let lasting = failures.chain(counted).filter_map(|(device, node, is_start)| {
        let is_well = |&r: &ResourceIx| m[r].xml_id == m[device].xml_id && !m[r].is(ResourceFlags::FAILED);
        let works_on = |node: NodeIx| m[node].active.iter().any(is_well);
        let id = base_name(m.id(device)).to_owned();
        if !m.nodes_in_order().any(works_on) {
            return Some((id, None));
        }
        (is_start && !works_on(node)).then(|| (id, Some(m.node_name(node).into())))
    });
    lasting.collect()
}

/// What is wrong now, and is assumed to be repaired in the runs. Each with the resource or node that it concerns.
pub(super) fn findings(m: &Model) -> Vec<(String, Cause)> {
    let is_down = |&n: &NodeIx| {
        let is_disabled = m[n].connection.is_some_and(|r| m[r].target_role == Some(Role::Stopped));
        !m.histories.is_empty() && !m[n].online() && !m[n].is_guest() && !is_disabled
    };
    let text = "offline according to the status, and unable to take over; the runs assume that all nodes are up";
    let offline = m.nodes_in_order().filter(is_down).map(|n| (m.node_name(n).to_owned(), Cause::new(text)));
    let mut failures = BTreeMap::<_, BTreeSet<String>>::new();
    for it in m.failed.iter().filter(|it| !m[m.top(it.resource)].is(ResourceFlags::REMOVED)) {
        let task = m[it.entry].task.map_or("operation", |task| task.text(&m.symbols));
        let how = if m[it.entry].status == Some(TIMED_OUT) { "timed-out" } else { "failed" };
        let key = (base_name(m.id(it.resource)), m[it.resource].is(ResourceFlags::BLOCKED));
        failures.entry(key).or_default().insert(format!("a {how} {task} on {}", m.node_name(it.node)));
    }
    let failed = failures.into_iter().map(|((id, is_blocked), all)| {
        let state = if is_blocked { "blocked until a cleanup, since " } else { "" };
        (id.to_owned(), Cause::new(format!("{state}the status has {}", list(all))).note_if(!is_blocked))
    });
    offline.chain(failed).collect()
}

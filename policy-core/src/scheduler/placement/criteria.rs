//! The criteria for nodes that are known before the assignment: locks, locations, stickiness, failures [PL-9].

use super::{explained, locations};
use crate::scheduler::actions::create_op;
use crate::scheduler::model::{
    ActionIx, Cause, Kind, LocationIx, Model, NodeFlags, NodeIx, ProbeMode, ResourceFlags, ResourceIx, Score, Task, sym,
};
use crate::scheduler::status::{causes, fail_count, has_fail_counts};
use cib_core::rules::parse_integer;

/// Shutdown locks, locations, stickiness, thresholds, exclusive discovery [PL-9].
pub(crate) fn criteria(m: &mut Model) {
    if m.options.shutdown_lock {
        for r in m.top.clone() {
            lock(m, r);
        }
    }
    apply_locations(m);
    for r in m.top.clone() {
        for leaf in m.leaves(r) {
            stick(m, leaf);
        }
    }
    let nodes: Vec<_> = m.nodes_in_order().map(|node| (node, has_fail_counts(m, node))).collect();
    // Resource by resource, because each has a table of its own.
    for r in m.top.clone() {
        for &(node, has_failures) in &nodes {
            if has_failures {
                ban_failed(m, r, node);
            }
            ban_unless_exclusive(m, r, node);
        }
    }
}

/// Applies all location constraints, the newest first [PL-6.6].
pub(crate) fn apply_locations(m: &mut Model) {
    for at in (0..m.locations.len()).rev() {
        let location = LocationIx::new(at);
        let resource = m[location].resource;
        for (node, score) in m[location].nodes.clone() {
            m.reason(resource, Some(node), score, |m| Cause::Location { id: m.text(m[location].id).to_owned() });
        }
        m.trace(resource, |m| {
            let of = &m[location];
            let nodes: Vec<String> = of.nodes.iter().map(|&(n, s)| format!("{s} on {}", m.node_name(n))).collect();
            let role = of.role.map_or(String::new(), |role| format!(" (only as {role})"));
            let effect = if nodes.is_empty() { "no node fits".to_owned() } else { nodes.join(", ") };
            format!("{}{role}: {effect}", m.text(of.id))
        });
        locations::apply(m, resource, location);
    }
}

/// Shutdown locks: a stopped resource waits for its node to come back [PL-9.1].
fn lock(m: &mut Model, r: ResourceIx) {
    match m[r].kind() {
        Kind::Group => {
            for member in m[r].children.clone() {
                lock(m, member);
            }
        }
        Kind::Primitive => lock_primitive(m, r),
        Kind::Clone | Kind::Bundle => {}
    }
}

fn lock_primitive(m: &mut Model, r: ResourceIx) {
    if m[r].flags.any(ResourceFlags::FENCE_DEVICE | ResourceFlags::REMOTE_CONNECTION) {
        return;
    }
    if let Some(node) = m[r].lock_node {
        if !m[r].active.is_empty() {
            m[r].lock_node = None;
            m[r].lock_time = 0;
            // It runs elsewhere, so its history there is obsolete [AC-8].
            create_op(m, r, Task::LrmDelete, Some(node), false);
        }
    } else if let [node] = m[r].active[..]
        && m[node].is(NodeFlags::SHUTDOWN)
        && !m[node].unclean()
    {
        let since = m.attribute(node, sym::SHUTDOWN).and_then(parse_integer);
        m[r].lock_node = Some(node);
        m[r].lock_time = since.filter(|&since| since > 0).unwrap_or(m.now);
    }
    let Some(home) = m[r].lock_node else { return };
    if m.options.shutdown_lock_limit_ms > 0 {
        let limit = i64::from(m.options.shutdown_lock_limit_ms / 1000);
        m.recheck_at(m[r].lock_time.saturating_add(limit).saturating_add(1));
    }
    let cause = |m: &Model| Cause::ShutdownLock(m.node_name(home).to_owned());
    explained(m, r, cause, |m| {
        for node in m.nodes_in_order() {
            if node != home {
                m.adjust(r, Some(node), Score::NEG_INFINITY);
            }
        }
    });
}

/// Adds the stickiness of a managed primitive to its current node [PL-9.3].
fn stick(m: &mut Model, r: ResourceIx) {
    let resource = &m[r];
    if let [node] = resource.active[..]
        && resource.is(ResourceFlags::MANAGED)
        && resource.stickiness >= Score::raw(1)
        && (m.options.symmetric_cluster || resource.table.contains(node))
    {
        m.trace(r, |m| format!("{} on {}: stickiness", m[r].stickiness, m.node_name(node)));
        m.reason(r, Some(node), m[r].stickiness, |_| Cause::Stickiness);
        m.adjust(r, Some(node), m[r].stickiness);
    }
}

/// Bans a leaf that has failed too often on a node; an anonymous instance together with its whole clone [PL-9.4],
/// [CL-6.2].
fn ban_failed(m: &mut Model, r: ResourceIx, node: NodeIx) {
    if !m[r].is_primitive() {
        for at in 0..m[r].children.len() {
            let child = m[r].children[at];
            ban_failed(m, child, node);
        }
    } else if let Some(target) = reached_threshold(m, r, node) {
        m.ban(target, Some(node), |m| causes::exhausted(m, r, node));
    }
}

/// The resource to ban from a node because a primitive's failures there have reached its threshold [PL-9.4] (a).
#[must_use]
pub(crate) fn reached_threshold(m: &mut Model, r: ResourceIx, node: NodeIx) -> Option<ResourceIx> {
    if clears_failcount(m, r, node) { None } else { banned_by_failures(m, r, node) }
}

/// Like [`reached_threshold`], but also counts failures that are about to be cleared.
pub(crate) fn banned_by_failures(m: &mut Model, r: ResourceIx, node: NodeIx) -> Option<ResourceIx> {
    if m[r].migration_threshold == Score::ZERO || m[r].is(ResourceFlags::IGNORE_FAILURE) {
        return None;
    }
    let (count, _) = fail_count(m, r, node, true, true, None);
    if count <= Score::ZERO || m[r].migration_threshold.value() > count.value() {
        return None;
    }
    Some(if m[r].is(ResourceFlags::UNIQUE) { r } else { m.top(r) })
}

/// Whether clearing the fail count has been scheduled already.
fn clears_failcount(m: &Model, r: ResourceIx, node: NodeIx) -> bool {
    let clears = |&&action: &&ActionIx| m[action].task == Task::ClearFailcount && m[action].node == Some(node);
    m[r].actions.iter().any(|action| clears(&action))
}

/// Exclusive discovery: only nodes marked so are allowed [PL-9.4] (b).
fn ban_unless_exclusive(m: &mut Model, r: ResourceIx, node: NodeIx) {
    if !m[r].is(ResourceFlags::EXCLUSIVE_PROBES) && !m[m.top(r)].is(ResourceFlags::EXCLUSIVE_PROBES) {
        return;
    }
    for at in 0..m[r].children.len() {
        let child = m[r].children[at];
        ban_unless_exclusive(m, child, node);
    }
    let cause = |_: &Model| Cause::ExclusiveDiscovery;
    explained(m, r, cause, |m| {
        if let Some(entry) = m[r].table.get_mut(node)
            && entry.probe != ProbeMode::Exclusive
        {
            entry.score = Score::NEG_INFINITY;
        }
    });
}

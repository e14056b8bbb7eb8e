//! Records how the steps of placement change a resource's scores, for [`crate::Schedule::explain`]. Has no cost unless
//! a trace is wanted.

use super::colocations::Side;
use crate::scheduler::model::{Cause, ColocationIx, Kind, Model, NodeIx, NodeTable, ResourceIx, Role, Score};
use std::collections::BTreeSet;

/// The most nodes that one line names.
const NODES: usize = 6;

/// Carries out a step, and if a trace is wanted, records its effect on the resource's scores.
pub(crate) fn explained<T>(
    m: &mut Model,
    r: ResourceIx,
    cause: impl FnOnce(&Model) -> Cause,
    step: impl FnOnce(&mut Model) -> T,
) -> T {
    let describe = |m: &mut Model| {
        let cause = cause(m);
        (cause.to_string(), cause)
    };
    explained_by(m, r, describe, step)
}

/// Like [`explained`], for a step that applies one side of a colocation.
pub(super) fn colocation(m: &mut Model, r: ResourceIx, c: ColocationIx, side: Side, step: impl FnOnce(&mut Model)) {
    let describe = |m: &mut Model| {
        m.decisions.colocations.push((r, m[c].id));
        let (id, primary) = (m.text(m[c].id).to_owned(), m.id(m[c].primary).to_owned());
        if side == Side::WithThis {
            let cause = Cause::Dependent(m.id(m[c].dependent).to_owned());
            return (format!("{id}, {cause}"), cause);
        }
        let node = m.assigned_location(m[c].primary).map(|node| m.node_name(node).to_owned());
        let label = format!("{id}, with {primary} (on {})", node.as_deref().unwrap_or("nowhere"));
        let node = node.or_else(|| nodes_of_instances(m, m[c].primary, m[c].primary_role));
        match id.starts_with('#') {
            true => (label, Cause::ImplicitColocation { primary, node }),
            false => (label, Cause::Colocation { id, primary, node }),
        }
    };
    explained_by(m, r, describe, step);
}

/// Where the instances of a clone are placed, or those with this role.
fn nodes_of_instances(m: &Model, clone: ResourceIx, role: Option<Role>) -> Option<String> {
    let instances = m.leaves(clone).into_iter().filter(|&r| role.is_none_or(|role| m[r].next_role == role));
    let nodes = BTreeSet::from_iter(instances.filter_map(|r| m[r].assigned_node()).map(|node| m.node_name(node)));
    (m[clone].kind() >= Kind::Clone && !nodes.is_empty()).then(|| Vec::from_iter(nodes).join(", "))
}

/// If the step changes a score, `describe` gives the label of its line in the trace, and the cause.
fn explained_by<T>(
    m: &mut Model,
    r: ResourceIx,
    describe: impl FnOnce(&mut Model) -> (String, Cause),
    step: impl FnOnce(&mut Model) -> T,
) -> T {
    if !m.wants.trace {
        return step(m);
    }
    let before = m[r].table.clone();
    let result = step(m);
    if let Some(effect) = difference(m, &before, &m[r].table) {
        let (label, cause) = describe(m);
        m.trace(r, |_| format!("{label}: {effect}"));
        for node in m.nodes_in_order() {
            let (old, new) = (before.score(node).unwrap_or(Score::ZERO), m[r].table.score(node));
            if let Some(new) = new.filter(|new| *new != old) {
                let by = if new.is_infinite() || new.is_neg_infinite() { new } else { new.add(old.negated()) };
                m.reason(r, Some(node), by, |_| cause.clone());
            }
        }
    }
    result
}

/// How the scores differ, if they do.
fn difference(m: &Model, before: &NodeTable, after: &NodeTable) -> Option<String> {
    let mut banned: Vec<NodeIx> = Vec::new();
    let mut changed: Vec<String> = Vec::new();
    for node in m.nodes_in_order() {
        let Some(now) = after.score(node) else { continue };
        let old = before.score(node).unwrap_or(Score::ZERO);
        if now == old {
            continue;
        }
        if now.is_neg_infinite() {
            banned.push(node);
        } else if now.is_infinite() || old.is_infinite() || old.is_neg_infinite() {
            changed.push(format!("{now} on {}", m.node_name(node)));
        } else {
            changed.push(format!("{:+} on {}", i64::from(now.value()) - i64::from(old.value()), m.node_name(node)));
        }
    }
    if !banned.is_empty() {
        let names: Vec<&str> = banned.iter().map(|&node| m.node_name(node)).collect();
        changed.push(format!("banned from {}", shortened(&names)));
    }
    let parts: Vec<&str> = changed.iter().map(String::as_str).collect();
    (!parts.is_empty()).then(|| shortened(&parts))
}

fn shortened(parts: &[&str]) -> String {
    let shown = parts[..parts.len().min(NODES)].join(", ");
    if parts.len() > NODES { format!("{shown} and {} more", parts.len() - NODES) } else { shown }
}

/// Records the equal nodes among which one was chosen.
pub(super) fn tie(m: &mut Model, r: ResourceIx, nodes: &[(NodeIx, Score)], chosen: NodeIx, home: Option<NodeIx>) {
    if !m.wants.trace {
        return;
    }
    let Some(&(_, best)) = nodes.first() else { return };
    let equal: Vec<NodeIx> = nodes.iter().take_while(|&&(_, score)| score == best).map(|&(node, _)| node).collect();
    if equal.len() < 2 || !equal.contains(&chosen) {
        return;
    }
    let why = if Some(chosen) == home {
        Cause::TieByCurrentNode
    } else if equal.iter().any(|&node| node != chosen && m[node].assigned == m[chosen].assigned) {
        Cause::TieByName
    } else {
        Cause::TieByLoad
    };
    m.trace(r, |m| format!("{} of {} equal nodes: {why}", m.node_name(chosen), equal.len()));
    m.decisions.ties.insert(r, why);
}

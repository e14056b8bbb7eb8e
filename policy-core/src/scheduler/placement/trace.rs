//! Records how the steps of placement change a resource's scores, for [`crate::Schedule::explain`]. Has no cost unless
//! a trace is wanted.

use crate::scheduler::model::{Model, NodeIx, NodeTable, ResourceIx, Score};

/// The most nodes that one line names.
const NODES: usize = 6;

/// Carries out a step, and if a trace is wanted, records its effect on the resource's scores under a label.
pub(crate) fn explained<T>(
    m: &mut Model,
    r: ResourceIx,
    label: impl FnOnce(&Model) -> String,
    step: impl FnOnce(&mut Model) -> T,
) -> T {
    let both = |m: &Model| {
        let label = label(m);
        (label.clone(), label)
    };
    explained_by(m, r, both, step)
}

/// The same with two texts: the label of its line, and the cause in words for
/// [`Reason`](crate::scheduler::model::Reason).
pub(super) fn explained_by<T>(
    m: &mut Model,
    r: ResourceIx,
    texts: impl FnOnce(&Model) -> (String, String),
    step: impl FnOnce(&mut Model) -> T,
) -> T {
    if !m.wants.trace {
        return step(m);
    }
    let before = m[r].table.clone();
    let result = step(m);
    if let Some(effect) = difference(m, &before, &m[r].table) {
        let (label, cause) = texts(m);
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
        "it is there already"
    } else if equal.iter().any(|&node| node != chosen && m[node].assigned == m[chosen].assigned) {
        "of those with the fewest resources, the first by name"
    } else {
        "it has the fewest resources so far"
    };
    m.trace(r, |m| format!("{} of {} equal nodes: {why}", m.node_name(chosen), equal.len()));
}

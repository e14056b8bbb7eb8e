//! The planned change of each resource, for summaries [SM-6].

use super::actions::find_loose;
use super::model::{ActionIx, ActionKey, Kind, Model, MultipleActive, NodeIx, ResourceFlags, ResourceIx, Role, Task};

/// The planned change of a resource; a row of the transition summary.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The kind of change: `Start`, `Move`, …
    pub word: &'static str,
    /// The resource.
    pub resource: ResourceIx,
    /// The nodes and roles before and after, each with its name, in printed order.
    pub details: Vec<(&'static str, String)>,
    /// The reason.
    pub reason: Option<String>,
    /// Whether the change is blocked.
    pub blocked: bool,
}

/// Computes the changes, because that assigns nodes to actions without one [SM-6.6].
pub fn settle(m: &mut Model) {
    let _ = changes(m);
}

/// The planned changes, in the order of resources [SM-6.2].
pub fn changes(m: &mut Model) -> Vec<Change> {
    let mut rows = Vec::new();
    for at in 0..m.top.len() {
        collect(m, m.top[at], &mut rows);
    }
    rows
}

fn collect(m: &mut Model, r: ResourceIx, rows: &mut Vec<Change>) {
    match m[r].kind() {
        Kind::Primitive => primitive(m, r, rows),
        Kind::Bundle => {
            let replicas = m[r].bundle().map_or(Vec::new(), |b| b.replicas.clone());
            for replica in replicas {
                let parts = [replica.ip, Some(replica.container), replica.connection, replica.child];
                for part in parts.into_iter().flatten() {
                    collect(m, part, rows);
                }
            }
        }
        Kind::Group | Kind::Clone => {
            for at in 0..m[r].children.len() {
                collect(m, m[r].children[at], rows);
            }
        }
    }
}

/// The actions on which a row depends.
struct Acts {
    start: Option<ActionIx>,
    stop: Option<ActionIx>,
    promote: Option<ActionIx>,
    demote: Option<ActionIx>,
}

/// The earliest action of the resource for this task on the node, or on any node.
fn find(m: &mut Model, r: ResourceIx, task: Task, node: Option<NodeIx>) -> Option<ActionIx> {
    find_loose(m, r, ActionKey::of(task), node).first().copied()
}

fn acts(m: &mut Model, r: ResourceIx, current: Option<NodeIx>, next: Option<NodeIx>) -> Acts {
    let start = find(m, r, Task::Start, next);
    let stop_on = if start.is_some_and(|s| m[s].runnable()) { current } else { None };
    let mut stop = find(m, r, Task::Stop, stop_on);
    let unexpected = m[r].active.len() > 1 && m[r].multiple_active == MultipleActive::StopUnexpected;
    if stop.is_none() && unexpected {
        stop = find(m, r, Task::Stop, None);
    }
    Acts { start, stop, promote: find(m, r, Task::Promote, next), demote: find(m, r, Task::Demote, next) }
}

/// The content of a row.
struct Row {
    word: &'static str,
    from: Option<NodeIx>,
    to: Option<NodeIx>,
    action: Option<ActionIx>,
    source: Option<ActionIx>,
}

/// [SM-6.3]
fn primitive(m: &mut Model, r: ResourceIx, rows: &mut Vec<Change>) {
    let current = m.current_node(r);
    let next = m[r].assigned_node();
    if current.is_none() && m[r].is(ResourceFlags::REMOVED) {
        return;
    }
    if !m[r].active.is_empty() && m[r].role == Role::Stopped {
        m[r].role = Role::Started;
    }
    if !m[r].is(ResourceFlags::MANAGED) || (current.is_none() && next.is_none()) {
        return;
    }
    let acts = acts(m, r, current, next);
    let found = if m[r].role == m[r].next_role {
        same_role(m, r, current, next, &acts)
    } else if is_plain_stop(m, r, &acts) {
        for node in m[r].active.clone() {
            let stop = find(m, r, Task::Stop, Some(node));
            let source = if stop.is_some_and(|s| m[s].reason.is_some()) { stop } else { acts.start };
            add(m, r, Row { word: "Stop", from: Some(node), to: None, action: stop, source }, rows);
        }
        None
    } else {
        other_role(m, r, current, next, &acts)
    };
    if let Some(row) = found {
        add(m, r, row, rows);
    }
}

fn same_role(m: &mut Model, r: ResourceIx, current: Option<NodeIx>, next: Option<NodeIx>, acts: &Acts) -> Option<Row> {
    next?;
    let plain = |word, from, to, action| Row { word, from, to, action, source: action };
    let migrate = find(m, r, Task::MigrateFrom, next);
    if current.is_some() && migrate.is_some_and(|a| m[a].runnable()) {
        return Some(plain("Migrate", current, next, acts.start));
    }
    if m[r].is(ResourceFlags::RELOAD) {
        return Some(plain("Reload", current, next, acts.start));
    }
    let Some(start) = acts.start.filter(|&s| m[s].required()) else {
        let both = acts.demote.is_some_and(|d| m[d].required()) && acts.promote.is_some_and(|p| m[p].required());
        return both.then_some(Row {
            word: "Re-promote",
            from: current,
            to: next,
            action: acts.promote,
            source: acts.demote,
        });
    };
    let failed = m[r].is(ResourceFlags::FAILED);
    if !m[start].runnable() {
        let source = if acts.stop.is_some_and(|s| m[s].reason.is_some()) { acts.stop } else { acts.start };
        return Some(Row { word: "Stop", from: current, to: None, action: acts.stop, source });
    }
    if current.is_some() && current != next {
        return Some(plain(if failed { "Recover" } else { "Move" }, current, next, acts.stop));
    }
    if failed {
        return Some(plain("Recover", current, None, acts.stop));
    }
    Some(plain("Restart", current, next, acts.start))
}

fn is_plain_stop(m: &Model, r: ResourceIx, acts: &Acts) -> bool {
    acts.stop.is_some() && (m[r].next_role == Role::Stopped || acts.start.is_some_and(|s| !m[s].runnable()))
}

fn other_role(m: &Model, r: ResourceIx, current: Option<NodeIx>, next: Option<NodeIx>, acts: &Acts) -> Option<Row> {
    let row = |word, action: Option<ActionIx>| Row { word, from: current, to: next, action, source: action };
    let must_stop = m[r].is(ResourceFlags::FAILED) && m[r].is(ResourceFlags::STOP_IF_FAILED);
    if acts.stop.is_some() && must_stop {
        return Some(Row { source: acts.start, ..row("Recover", acts.stop) });
    }
    if current.is_some() && next.is_some() && current != next {
        return Some(row("Move", acts.stop));
    }
    if m[r].is(ResourceFlags::RELOAD) {
        return Some(row("Reload", acts.start));
    }
    if acts.stop.is_some_and(|s| m[s].required()) {
        return Some(row("Restart", acts.start));
    }
    if m[r].role == Role::Promoted {
        return Some(row("Demote", acts.demote));
    }
    if m[r].next_role == Role::Promoted {
        return Some(row("Promote", acts.promote));
    }
    if m[r].role == Role::Stopped && m[r].next_role > Role::Stopped {
        return Some(row("Start", acts.start));
    }
    None
}

fn add(m: &Model, r: ResourceIx, row: Row, rows: &mut Vec<Change>) {
    rows.push(Change {
        word: row.word,
        resource: r,
        details: details(m, r, row.from, row.to),
        reason: row.source.or(row.action).and_then(|a| m[a].reason.as_deref()).map(str::to_owned),
        blocked: !row.action.is_some_and(|a| m[a].runnable()),
    });
}

/// [SM-6.4]
fn details(m: &Model, r: ResourceIx, from: Option<NodeIx>, to: Option<NodeIx>) -> Vec<(&'static str, String)> {
    let (role, next) = (m[r].role, m[r].next_role);
    let need_role = role > Role::Started || next > Role::Unpromoted;
    let same_role = role == next;
    let same_host = from.is_some() && from == to;
    let name = |n: Option<NodeIx>| n.map_or("", |n| m.node_name(n)).to_owned();
    let (f, t) = (name(from), name(to));
    let (role, next) = (("role", role.to_string()), ("next-role", next.to_string()));
    match (from, to) {
        (None, _) if need_role => vec![role, next, ("dest", t)],
        (None, _) => vec![("node", t)],
        (_, None) if need_role => vec![role, ("node", f)],
        (_, None) => vec![("node", f)],
        _ if need_role && same_role && same_host => vec![role, ("source", f)],
        _ if same_role && same_host => vec![("source", f)],
        _ if need_role && same_role => vec![("source", f), ("dest", t), role],
        _ if same_role => vec![("source", f), ("dest", t)],
        _ if same_host => vec![role, next, ("source", f)],
        _ => vec![role, ("source", f), next, ("dest", t)],
    }
}

//! Answers in sentences why a resource runs where it does, and not elsewhere.

use crate::scheduler::Schedule;
use crate::scheduler::model::{
    ActionFlags, Model, Node, NodeFlags, NodeIx, QuorumPolicy, Reason, ResourceFlags, ResourceIx, Role, Score, Task,
};
use std::fmt::Write;

/// With the name of a resource appended, the attribute in which a node says why its ownership record has repeatedly
/// refused an operation ([OW-8]).
pub const REFUSED: &str = "refused-";

/// Explains why a resource runs where it does, why not on the other nodes, or why it is stopped. For a collective it
/// explains the primitives. If a node is given, it covers only that one. The schedule must have been made with
/// [`crate::scheduler::model::Wants::trace`].
#[must_use]
pub fn why(m: &Model, resource: ResourceIx, node: Option<NodeIx>) -> String {
    let mut text = String::new();
    for leaf in m.leaves(resource) {
        headline(m, leaf, &mut text);
        refusals(m, leaf, &mut text);
        if m[leaf].is(ResourceFlags::MANAGED) && stop_reason(m, leaf).is_none() {
            places(m, leaf, node, &mut text);
        }
    }
    text
}

impl Schedule {
    /// Explains in sentences why the resource with this name runs where it does and not elsewhere, or why it is
    /// stopped. With a node, it covers only that node. `None` if there is no such resource or node. Needs
    /// [`Wants::trace`](crate::scheduler::model::Wants::trace).
    #[must_use]
    pub fn why(&self, resource: &str, node: Option<&str>) -> Option<String> {
        let m = &self.model;
        let found = m.resource(resource).or_else(|| m.resource(format!("{resource}:0").as_str()))?;
        let node = node.map(|name| m.node(name).ok_or(())).transpose().ok()?;
        Some(why(m, found, node))
    }
}

fn sentence(text: &mut String, words: &str) {
    let _ = writeln!(text, "{words}");
}

/// What will happen to it, and the reasons that do not depend on nodes.
fn headline(m: &Model, r: ResourceIx, text: &mut String) {
    let (id, here, there) = (m.id(r), m.current_node(r), m[r].assigned_node());
    let name = |node: NodeIx| m.node_name(node);
    let role = |role: Role| if role == Role::Promoted { " as promoted" } else { "" };
    let (next, waits) = (m[r].next_role, blocked_reason(m, r));
    sentence(
        text,
        &match (here, there) {
            _ if !m[r].is(ResourceFlags::MANAGED) => {
                let place = here.map_or("is stopped".to_owned(), |node| format!("runs on {}", name(node)));
                format!("{id} {place}, and the cluster leaves it alone: {}.", unmanaged(m, r))
            }
            (Some(here), Some(_)) if must_stop(m, r) && waits.is_some() => {
                format!("{id} runs on {}, and is to be stopped: {}.", name(here), waits.unwrap_or_default())
            }
            (Some(here), Some(there)) if here == there && m[r].role == next => {
                format!("{id} runs on {}{}, and stays there.", name(here), role(next))
            }
            (Some(here), Some(there)) if here == there => {
                format!(
                    "{id} runs on {}, and is to be {} there.",
                    name(here),
                    if next == Role::Promoted { "promoted" } else { "demoted" }
                )
            }
            (Some(here), Some(there)) => {
                format!("{id} runs on {}, and is to move to {}{}.", name(here), name(there), role(next))
            }
            (Some(here), None) => format!("{id} runs on {}, and is to be stopped.", name(here)),
            (None, Some(there)) => match waits {
                Some(reason) => {
                    format!("{id} is stopped. It would run on {}, but it has to wait: {reason}.", name(there))
                }
                None => format!("{id} is stopped, and is to be started on {}{}.", name(there), role(next)),
            },
            (None, None) => format!("{id} is stopped."),
        },
    );
    if let Some(setting) = stop_reason(m, r) {
        sentence(text, &format!("  {setting}"));
    }
}

/// The recent refusals, unless the resource has reached its planned state since.
fn refusals(m: &Model, r: ResourceIx, text: &mut String) {
    let is_settled = m.current_node(r) == m[r].assigned_node() && m[r].role == m[r].next_role;
    let name = format!("{REFUSED}{}", m.text(m.history_name(r)));
    for refusal in m.nodes_in_order().filter(|_| !is_settled).filter_map(|node| m.attribute(node, name.as_str())) {
        sentence(text, &format!("  Refused the {refusal}."));
    }
}

fn unmanaged(m: &Model, r: ResourceIx) -> &'static str {
    let resource = &m[r];
    if resource.is(ResourceFlags::BLOCKED) {
        "it is blocked after a failure; mend it, then clean it up"
    } else if resource.is(ResourceFlags::MAINTENANCE) {
        "maintenance is on"
    } else if m.options.fencing_enabled && !m.has_fence_device {
        "fencing is wanted, and there is no fence device"
    } else {
        "it is not managed"
    }
}

/// The setting that stops it on all nodes, if there is one.
fn stop_reason(m: &Model, r: ResourceIx) -> Option<String> {
    if m.options.stop_all_resources {
        return Some("The cluster is to stop all resources (stop-all-resources).".to_owned());
    }
    if m[r].target_role == Some(Role::Stopped) {
        return Some("It is to be stopped (target-role).".to_owned());
    }
    if !m.quorate && m[r].assigned_node().is_none() {
        match m.options.no_quorum_policy {
            QuorumPolicy::Ignore => {}
            _ => return Some("These nodes have no quorum (no-quorum-policy).".to_owned()),
        }
    }
    None
}

fn must_stop(m: &Model, r: ResourceIx) -> bool {
    m[r].actions.iter().any(|&a| m[a].task == Task::Stop && !m[a].optional())
}

/// Why a planned start is not possible.
fn blocked_reason(m: &Model, r: ResourceIx) -> Option<String> {
    let starts = m[r].actions.iter().map(|&a| &m[a]).filter(|action| action.task == Task::Start);
    let start = starts.min_by_key(|action| action.optional())?;
    if start.flags.has(ActionFlags::RUNNABLE) {
        return None;
    }
    if !m.quorate && m.options.no_quorum_policy != QuorumPolicy::Ignore {
        return Some("there is no quorum, because too many nodes are down or cut off (no-quorum-policy)".to_owned());
    }
    let reason = start.reason.as_deref().unwrap_or("something that it needs cannot be had");
    Some(
        reason.strip_prefix("unrunnable ").map_or_else(|| reason.to_owned(), |what| format!("'{what}' cannot be done")),
    )
}

/// One line for each node: the chosen one first.
fn places(m: &Model, r: ResourceIx, only: Option<NodeIx>, text: &mut String) {
    let chosen = m[r].assigned_node();
    let mut nodes: Vec<NodeIx> =
        m.node_order.iter().copied().filter(|&node| only.is_none_or(|one| one == node)).collect();
    nodes.sort_by_key(|&node| Some(node) != chosen);
    let best = chosen.and_then(|node| m[r].table.score(node));
    for node in nodes {
        let name = m.node_name(node);
        let score = m[r].table.score(node);
        let said = if Some(node) == chosen {
            let positive = listed(m, r, node, |score| score > Score::ZERO);
            let equal = tie(m, r);
            match (positive, equal) {
                (Some(reasons), None) => format!("on {name}: {reasons}"),
                (Some(reasons), Some(equal)) => format!("on {name}: {reasons}; {equal}"),
                (None, Some(equal)) => format!("on {name}: {equal}"),
                (None, None) => format!("on {name}: nothing speaks against it"),
            }
        } else if !m.quorate && !m[node].online() {
            format!("not on {name}: it cannot be reached from here")
        } else if let Some(state) = absent(&m[node]) {
            format!("not on {name}: {state}")
        } else if score.is_none() {
            format!("not on {name}: no constraint opens this node to it (symmetric-cluster=false)")
        } else if score.is_some_and(Score::is_neg_infinite) {
            let against = listed(m, r, node, Score::is_neg_infinite);
            format!("not on {name}: {}", against.unwrap_or_else(|| "it may not run there".to_owned()))
        } else if score.is_some_and(Score::is_negative) {
            let against =
                listed(m, r, node, Score::is_negative).map_or_else(String::new, |reasons| format!(" ({reasons})"));
            format!("not on {name}: its score there is {}{against}", score.unwrap_or(Score::ZERO))
        } else if let (Some(score), Some(best)) = (score, best) {
            match score == best {
                true => format!("not on {name}: as good, but not chosen"),
                false => format!(
                    "not on {name}: its score there is {score}, on {} it is {best}",
                    chosen.map_or("", |n| m.node_name(n))
                ),
            }
        } else {
            format!("not on {name}: {}", blocked_reason(m, r).unwrap_or_else(|| "it is not to run".to_owned()))
        };
        sentence(text, &format!("  {said}."));
    }
}

/// Why a node can run no resources, if that is so.
fn absent(node: &Node) -> Option<&'static str> {
    let has = |flag| node.flags.has(flag);
    Some(match () {
        () if has(NodeFlags::UNCLEAN) => "it was lost, and has to be fenced first",
        () if has(NodeFlags::PENDING) => "it has not joined the cluster yet",
        () if !node.online() => "it is offline",
        () if has(NodeFlags::SHUTDOWN) => "it is leaving the cluster",
        () if has(NodeFlags::FAIL_STANDBY) => "it is in standby after a failure",
        () if has(NodeFlags::STANDBY) => "it is in standby",
        () if has(NodeFlags::MAINTENANCE) => "it is in maintenance",
        () => return None,
    })
}

/// The recorded decisions about a resource, or its parents, for a node.
fn listed(m: &Model, r: ResourceIx, node: NodeIx, counts: impl Fn(Score) -> bool) -> Option<String> {
    let about = |reason: &&Reason| {
        m.is_ancestor(reason.resource, r) && reason.node.is_none_or(|one| one == node) && counts(reason.score)
    };
    let mut said: Vec<String> = Vec::new();
    for reason in m.reasons.iter().filter(about) {
        let line = match reason.score.is_neg_infinite() {
            true => reason.cause.clone(),
            false => format!("{} ({})", reason.cause, reason.score),
        };
        // A failure is a separate reason, and also the prefix of the text about the fail count.
        said.retain(|before| !line.starts_with(&format!("{before};")));
        if !said.contains(&line) {
            said.push(line);
        }
    }
    (!said.is_empty()).then(|| said.join("; "))
}

/// How the node was chosen among equal ones.
fn tie(m: &Model, r: ResourceIx) -> Option<&str> {
    let of_it = m.trace.iter().filter(|(subject, _)| *subject == r);
    let mut lines = of_it.filter_map(|(_, line)| line.split_once(" equal nodes: "));
    lines.next_back().map(|(_, why)| why)
}

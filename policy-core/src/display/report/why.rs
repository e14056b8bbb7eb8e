//! Answers in sentences why a resource runs where it does, and not elsewhere.

use crate::scheduler::Schedule;
use crate::scheduler::model::{
    Cause, Model, NodeFlags, NodeIx, QuorumPolicy, Reason, ResourceFlags, ResourceIx, Role, Score, Task,
};
use std::fmt;

/// The prefix of the attribute in which a node says why its ownership record has repeatedly refused an operation
/// ([OW-8]). The name of the resource follows it.
pub const REFUSED: &str = "refused-";

/// Explains why a resource runs where it does, why not on the other nodes, or why it is stopped. For a collective it
/// explains the primitives. If a node is given, it covers only that one. The schedule must have been made with
/// [`crate::scheduler::model::Wants::trace`].
#[must_use]
pub fn why(m: &Model, resource: ResourceIx, node: Option<NodeIx>) -> String {
    m.leaves(resource).into_iter().map(|leaf| Explanation::of(m, leaf, node).to_string()).collect()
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

/// The answer of [`why`] for one primitive, as data.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Explanation {
    pub resource: String,
    pub outcome: Outcome,
    /// The causes that hold for all nodes.
    pub notes: Vec<Cause>,
    /// The assigned node, and why it was chosen.
    pub chosen: Option<(String, Cause)>,
    /// The other nodes, and why each was not.
    pub rejected: Vec<(String, Cause)>,
}

/// What happens to a primitive. The text continues a sentence that begins with its id.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Outcome {
    #[error("runs on {node}{}, and stays there", role(*promoted))]
    Stays { node: String, promoted: bool },
    #[error("runs on {node}, and is to be {} there", if *promoted { "promoted" } else { "demoted" })]
    ChangesRole { node: String, promoted: bool },
    #[error("runs on {node}, and is to move to {target}{}", role(*promoted))]
    Moves { node: String, target: String, promoted: bool },
    #[error("runs on {node}, and is to be stopped")]
    Stops { node: String },
    #[error("runs on {node}, and is to be stopped: {cause}")]
    StopsAndWaits { node: String, cause: Cause },
    #[error("runs on {node}, and the cluster leaves it alone: {cause}")]
    RunsUnmanaged { node: String, cause: Cause },
    #[error("is stopped, and the cluster leaves it alone: {cause}")]
    StoppedUnmanaged { cause: Cause },
    #[error("is stopped. It would run on {node}, but it has to wait: {cause}")]
    Waits { node: String, cause: Cause },
    #[error("is stopped, and is to be started on {node}{}", role(*promoted))]
    Starts { node: String, promoted: bool },
    #[error("is stopped")]
    Stopped,
}

fn role(promoted: bool) -> &'static str {
    if promoted { " as promoted" } else { "" }
}

impl Outcome {
    fn of(m: &Model, r: ResourceIx) -> Outcome {
        let name = |node| m.node_name(node).to_owned();
        let (is_managed, promoted) = (m[r].is(ResourceFlags::MANAGED), m[r].next_role == Role::Promoted);
        let must_stop = m[r].actions.iter().any(|&a| m[a].task == Task::Stop && m[a].required());
        let stays = m.current_node(r) == m[r].assigned_node();
        match (m.current_node(r).map(name), m[r].assigned_node().map(name), blocked(m, r)) {
            (Some(node), ..) if !is_managed => Outcome::RunsUnmanaged { node, cause: unmanaged(m, r) },
            (None, ..) if !is_managed => Outcome::StoppedUnmanaged { cause: unmanaged(m, r) },
            (Some(node), Some(_), Some(cause)) if must_stop => Outcome::StopsAndWaits { node, cause },
            (Some(node), ..) if stays && m[r].role == m[r].next_role => Outcome::Stays { node, promoted },
            (Some(node), ..) if stays => Outcome::ChangesRole { node, promoted },
            (Some(node), Some(target), _) => Outcome::Moves { node, target, promoted },
            (Some(node), None, _) => Outcome::Stops { node },
            (None, Some(node), Some(cause)) => Outcome::Waits { node, cause },
            (None, Some(node), None) => Outcome::Starts { node, promoted },
            (None, None, _) => Outcome::Stopped,
        }
    }

    /// Why the primitive is unmanaged, or cannot start.
    #[must_use]
    pub fn cause(&self) -> Option<&Cause> {
        match self {
            Outcome::StopsAndWaits { cause, .. } | Outcome::Waits { cause, .. } => Some(cause),
            Outcome::RunsUnmanaged { cause, .. } | Outcome::StoppedUnmanaged { cause } => Some(cause),
            _ => None,
        }
    }
}

impl Explanation {
    /// Explains a primitive, for all nodes or only one.
    #[must_use]
    pub fn of(m: &Model, r: ResourceIx, only: Option<NodeIx>) -> Explanation {
        let stopped = stopped_everywhere(m, r);
        let depends_on_nodes = m[r].is(ResourceFlags::MANAGED) && stopped.is_none();
        let is_covered = |node: &NodeIx| depends_on_nodes && only.is_none_or(|one| one == *node);
        let others = m.nodes_in_order().filter(|&node| Some(node) != m[r].assigned_node());
        let name = |node| m.node_name(node).to_owned();
        Explanation {
            resource: m.id(r).to_owned(),
            outcome: Outcome::of(m, r),
            notes: stopped.into_iter().chain(refusals(m, r)).collect(),
            chosen: m[r].assigned_node().filter(is_covered).map(|node| (name(node), choice(m, r, node))),
            rejected: others.filter(is_covered).map(|node| (name(node), rejection(m, r, node))).collect(),
        }
    }

    /// The [parts](Cause::parts) of all causes, in the order of the text.
    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        let of_nodes = self.chosen.iter().chain(&self.rejected).map(|(_, cause)| cause);
        self.outcome.cause().into_iter().chain(&self.notes).chain(of_nodes).flat_map(Cause::parts)
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} {}.", self.resource, self.outcome)?;
        self.notes.iter().try_for_each(|note| writeln!(f, "  {note}."))?;
        self.chosen.iter().try_for_each(|(node, cause)| writeln!(f, "  on {node}: {cause}."))?;
        self.rejected.iter().try_for_each(|(node, cause)| writeln!(f, "  not on {node}: {cause}."))
    }
}

/// The recent refusals, unless the resource has reached its planned state since.
fn refusals(m: &Model, r: ResourceIx) -> Vec<Cause> {
    let is_settled = m.current_node(r) == m[r].assigned_node() && m[r].role == m[r].next_role;
    let name = format!("{REFUSED}{}", m.text(m.history_name(r)));
    let all = m.nodes_in_order().filter(|_| !is_settled).filter_map(|node| m.attribute(node, name.as_str()));
    all.map(|refusal| Cause::Refused(refusal.to_owned())).collect()
}

fn unmanaged(m: &Model, r: ResourceIx) -> Cause {
    match () {
        () if m[r].is(ResourceFlags::BLOCKED) => Cause::Blocked,
        () if m[r].is(ResourceFlags::MAINTENANCE) => Cause::Maintenance,
        () if m.options.fencing_enabled && !m.has_fence_device => Cause::NoFenceDevice,
        () => Cause::Unmanaged,
    }
}

fn lacks_quorum(m: &Model) -> bool {
    !m.quorate && m.options.no_quorum_policy != QuorumPolicy::Ignore
}

/// The setting that stops a resource on all nodes, if there is one.
fn stopped_everywhere(m: &Model, r: ResourceIx) -> Option<Cause> {
    match () {
        () if m.options.stop_all_resources => Some(Cause::StopAllResources),
        () if m[r].target_role == Some(Role::Stopped) => Some(Cause::TargetRole),
        () if lacks_quorum(m) && m[r].assigned_node().is_none() => Some(Cause::StoppedWithoutQuorum),
        () => None,
    }
}

/// Why a planned start is not possible.
fn blocked(m: &Model, r: ResourceIx) -> Option<Cause> {
    let starts = m[r].actions.iter().copied().filter(|&a| m[a].task == Task::Start);
    let start = starts.min_by_key(|&a| m[a].optional()).filter(|&a| !m[a].runnable())?;
    Some(match (m.decisions.actions.get(&start), &m[start].reason) {
        _ if lacks_quorum(m) => Cause::AwaitsQuorum,
        (Some(cause), _) => cause.clone(),
        (None, Some(text)) => Cause::Verbatim { text: text.to_string(), resource: None },
        (None, None) => Cause::UnknownPrerequisite,
    })
}

/// Why a resource is assigned to this node.
fn choice(m: &Model, r: ResourceIx, node: NodeIx) -> Cause {
    let mut causes = recorded(m, r, node, |score| score > Score::ZERO);
    causes.extend(m.decisions.ties.get(&r).cloned());
    if causes.is_empty() { Cause::NoObjection } else { Cause::All(causes) }
}

/// Why a resource is not assigned to this node.
fn rejection(m: &Model, r: ResourceIx, node: NodeIx) -> Cause {
    let best = m[r].assigned_node().and_then(|chosen| Some((m.node_name(chosen), m[r].table.score(chosen)?)));
    match (m[r].table.score(node), best) {
        _ if !m.quorate && !m[node].online() => Cause::NodeUnreachable,
        _ if m[node].is(NodeFlags::UNCLEAN) => Cause::NodeUnclean,
        _ if m[node].is(NodeFlags::PENDING) => Cause::NodePending,
        _ if !m[node].online() => Cause::NodeOffline,
        _ if m[node].is(NodeFlags::SHUTDOWN) => Cause::NodeLeaving,
        _ if m[node].is(NodeFlags::FAIL_STANDBY) => Cause::NodeFailStandby,
        _ if m[node].is(NodeFlags::STANDBY) => Cause::NodeStandby,
        _ if m[node].is(NodeFlags::MAINTENANCE) => Cause::NodeMaintenance,
        (None, _) => Cause::NotOptedIn,
        (Some(score), _) if score.is_neg_infinite() => {
            let causes = recorded(m, r, node, Score::is_neg_infinite);
            if causes.is_empty() { Cause::Banned } else { Cause::All(causes) }
        }
        (Some(score), _) if score.is_negative() => {
            Cause::NegativeScore { score, causes: recorded(m, r, node, Score::is_negative) }
        }
        (Some(score), Some((_, best))) if score == best => Cause::LostTie,
        (Some(score), Some((chosen, best))) => Cause::LowerScore { score, node: chosen.to_owned(), best },
        (Some(_), None) => blocked(m, r).unwrap_or(Cause::Unassigned),
    }
}

/// The recorded causes of the score of a resource, or of its parents, on a node.
fn recorded(m: &Model, r: ResourceIx, node: NodeIx, counts: impl Fn(Score) -> bool) -> Vec<Cause> {
    let about = |reason: &&Reason| {
        m.is_ancestor(reason.resource, r) && reason.node.is_none_or(|one| one == node) && counts(reason.score)
    };
    let mut causes = Vec::new();
    for Reason { typed, score, .. } in m.reasons.iter().filter(about) {
        // A failure is a cause of its own, and also a part of the one about the fail count.
        if let Cause::All(parts) = typed {
            causes.retain(|earlier| !parts.contains(earlier));
        }
        let cause = if score.is_neg_infinite() { typed.clone() } else { Cause::Scored(typed.clone().into(), *score) };
        if !causes.contains(&cause) {
            causes.push(cause);
        }
    }
    causes
}

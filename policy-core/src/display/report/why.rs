//! Answers in sentences why a resource runs where it does, and not elsewhere.

use super::explain::find;
use crate::scheduler::model::{
    ActionFlags, ActionIx, Cause, Model, NodeFlags, NodeIx, QuorumPolicy, Reason, ResourceFlags, ResourceIx, Role,
    Score, Task,
};
use crate::scheduler::{Schedule, TransitionPlan};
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
        why_by_name(&self.model, resource, node)
    }
}

impl TransitionPlan {
    /// Like [`Schedule::why`], for the plan that is executed.
    #[must_use]
    pub fn why(&self, resource: &str, node: Option<&str>) -> Option<String> {
        why_by_name(&self.model, resource, node)
    }
}

fn why_by_name(m: &Model, resource: &str, node: Option<&str>) -> Option<String> {
    let node = node.map(|name| m.node(name).ok_or(())).transpose().ok()?;
    Some(why(m, find(m, resource)?, node))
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
    #[error("runs on {node}, and is to be restarted there{}", role(*promoted))]
    Restarts { node: String, promoted: bool },
    #[error("runs on {node}. It would be restarted, but it has to wait: {cause}")]
    RestartBlocked { node: String, cause: Cause },
    #[error("runs on {node}. It would move to {target}, but it has to wait: {cause}")]
    MoveBlocked { node: String, target: String, cause: Cause },
    #[error("runs on {node}. It would be stopped, but it has to wait: {cause}")]
    StopBlocked { node: String, cause: Cause },
    #[error("runs on {node}. It would be demoted, but it has to wait: {cause}")]
    DemotionBlocked { node: String, cause: Cause },
    #[error("{meanwhile}. It would be promoted, but it has to wait: {cause}")]
    PromotionBlocked { meanwhile: Box<Outcome>, cause: Cause },
}

fn role(promoted: bool) -> &'static str {
    if promoted { " as promoted" } else { "" }
}

impl Outcome {
    fn of(m: &Model, r: ResourceIx) -> Outcome {
        let promoted = m[r].next_role == Role::Promoted;
        let must_promote = promoted && (m[r].role != Role::Promoted || required(m, r, Task::Demote).next().is_some());
        let Some(cause) = blocked(m, r, Task::Promote).filter(|_| must_promote) else {
            return Outcome::reaching(m, r, promoted);
        };
        match Outcome::reaching(m, r, false) {
            earlier if earlier.cause().is_some() => earlier,
            meanwhile => Outcome::PromotionBlocked { meanwhile: Box::new(meanwhile), cause },
        }
    }

    /// What happens on the way to the assigned node, in the promoted role or not.
    fn reaching(m: &Model, r: ResourceIx, promoted: bool) -> Outcome {
        let name = |node| m.node_name(node).to_owned();
        let is_managed = m[r].is(ResourceFlags::MANAGED);
        match (m.current_node(r).map(name), m[r].assigned_node().map(name)) {
            (Some(node), _) if !is_managed => Outcome::RunsUnmanaged { node, cause: unmanaged(m, r) },
            (None, _) if !is_managed => Outcome::StoppedUnmanaged { cause: unmanaged(m, r) },
            (Some(node), Some(target)) => Outcome::between(m, r, node, target, promoted),
            (Some(node), None) => match blocked_end(m, r, Task::Stop) {
                Some(cause) => Outcome::StopBlocked { node, cause },
                None => Outcome::Stops { node },
            },
            (None, Some(node)) => match blocked(m, r, Task::Start) {
                Some(cause) => Outcome::Waits { node, cause },
                None => Outcome::Starts { node, promoted },
            },
            (None, None) => Outcome::Stopped,
        }
    }

    /// What happens to a managed primitive that runs on `node` and is assigned to `target`, which may be the same.
    fn between(m: &Model, r: ResourceIx, node: String, target: String, promoted: bool) -> Outcome {
        let must_stop = required(m, r, Task::Stop).next().is_some();
        // With `multiple-active=stop_unexpected`, the start of the copy that stays is a pseudo-action.
        let restarts = must_stop && required(m, r, Task::Start).any(|a| !m[a].flags.has(ActionFlags::PSEUDO));
        let moves = node != target;
        match (blocked_end(m, r, Task::Stop), blocked(m, r, Task::Start)) {
            (None, Some(cause)) if must_stop => Outcome::StopsAndWaits { node, cause },
            (Some(cause), _) | (_, Some(cause)) if moves => Outcome::MoveBlocked { node, target, cause },
            (Some(cause), _) if restarts => Outcome::RestartBlocked { node, cause },
            (Some(cause), _) => Outcome::StopBlocked { node, cause },
            _ if moves => Outcome::Moves { node, target, promoted },
            _ if restarts => Outcome::Restarts { node, promoted },
            _ if promoted == (m[r].role == Role::Promoted) => Outcome::Stays { node, promoted },
            _ => match blocked_end(m, r, Task::Demote) {
                Some(cause) => Outcome::DemotionBlocked { node, cause },
                None => Outcome::ChangesRole { node, promoted },
            },
        }
    }

    /// Why the primitive is unmanaged, or its change is blocked.
    #[must_use]
    pub fn cause(&self) -> Option<&Cause> {
        match self {
            Outcome::StopsAndWaits { cause, .. } | Outcome::Waits { cause, .. } => Some(cause),
            Outcome::RunsUnmanaged { cause, .. } | Outcome::StoppedUnmanaged { cause } => Some(cause),
            Outcome::RestartBlocked { cause, .. } | Outcome::MoveBlocked { cause, .. } => Some(cause),
            Outcome::StopBlocked { cause, .. } | Outcome::DemotionBlocked { cause, .. } => Some(cause),
            Outcome::PromotionBlocked { cause, .. } => Some(cause),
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
        let outcome = Outcome::of(m, r);
        let skipped = m.skipped_restart(r).map(|reason| format!("its restart waits: {reason}"));
        let waits = skipped.or(super::why_waiting(m, r).filter(|_| outcome.cause().is_none()).map(str::to_owned));
        let waits = waits.map(|text| Cause::Verbatim { text, resource: None });
        Explanation {
            resource: m.id(r).to_owned(),
            outcome,
            notes: stopped.into_iter().chain(refusals(m, r)).chain(waits).collect(),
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

fn required(m: &Model, r: ResourceIx, task: Task) -> impl Iterator<Item = ActionIx> {
    m[r].actions.iter().copied().filter(move |&a| m[a].task == task && m[a].required())
}

/// Why a planned start or promotion is not possible.
fn blocked(m: &Model, r: ResourceIx, task: Task) -> Option<Cause> {
    let actions = m[r].actions.iter().copied().filter(|&a| m[a].task == task);
    let a = actions.min_by_key(|&a| m[a].optional()).filter(|&a| !m[a].runnable())?;
    Some(match (m.decisions.actions.get(&a), &m[a].reason) {
        (Some(cause @ Cause::Verbatim { resource: None, .. }), _) => cause.clone(),
        _ if lacks_quorum(m) => Cause::AwaitsQuorum,
        (Some(cause), _) => cause.clone(),
        (None, Some(text)) => Cause::Verbatim { text: text.to_string(), resource: None },
        (None, None) => Cause::UnknownPrerequisite,
    })
}

/// Why a required stop or demotion is not possible. Pacemaker's reason for such an action mostly says why it is
/// required, so the obstacle is looked for among its inputs.
fn blocked_end(m: &Model, r: ResourceIx, task: Task) -> Option<Cause> {
    let a = required(m, r, task).find(|&a| !m[a].runnable())?;
    if let Some(node) = m[a].node.filter(|&node| m[node].unclean() || !m[node].online()) {
        let state = if m[node].unclean() { "has to be fenced first" } else { "is not online" };
        return Some(Cause::Verbatim { text: format!("{} {state}", m.node_name(node)), resource: None });
    }
    let inputs = m[a].before.iter().filter(|it| !it.kinds.is_empty()).map(|it| &m[it.first]);
    let obstacle = inputs.filter(|first| !first.runnable()).min_by_key(|first| first.optional()).map(|first| {
        let resource = first.resource.map(|other| m.id(other).to_owned());
        Cause::Unrunnable { resource, task: first.task.text(&m.symbols).to_owned() }
    });
    Some(match m.decisions.actions.get(&a) {
        Some(cause @ Cause::Verbatim { resource: Some(_), .. }) => obstacle.unwrap_or_else(|| cause.clone()),
        Some(cause) => cause.clone(),
        None => obstacle.unwrap_or(Cause::UnknownPrerequisite),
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
        (Some(_), None) => blocked(m, r, Task::Start).unwrap_or(Cause::Unassigned),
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

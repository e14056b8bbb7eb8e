//! The reasons for the scheduler's decisions, and their English texts.

use super::{ActionIx, Model, NodeIx, ResourceIx, Score, Symbol};
use rustc_hash::FxHashMap;

/// A reason why a node is better or worse for a resource. Recorded only with [`Wants::trace`](super::Wants::trace).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Reason {
    /// The resource.
    pub resource: ResourceIx,
    /// The node, or all of them.
    pub node: Option<NodeIx>,
    /// The amount added to the score there.
    pub score: Score,
    /// The cause: the id of a constraint, or a description.
    pub cause: String,
    pub(crate) typed: Cause,
}

/// Why the scheduler has decided something about a resource. Code matches on this type, and never on its text.
#[allow(missing_docs, reason = "the text of each variant describes it")]
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    // Constraints and settings that change scores.
    #[error("constraint {id}")]
    Location { id: String },
    #[error("constraint {id}, with {primary} (on {})", node.as_deref().unwrap_or("nowhere"))]
    Colocation { id: String, primary: String, node: Option<String> },
    #[error("it belongs to {primary} (on {})", node.as_deref().unwrap_or("nowhere"))]
    ImplicitColocation { primary: String, node: Option<String> },
    #[error("for the sake of {0}")]
    Dependent(String),
    #[error("it runs there already")]
    Stickiness,
    #[error("it runs there, and is not managed")]
    ActiveUnmanaged,
    #[error("ticket {0} is not in force")]
    Ticket(String),
    #[error("locked to {0}")]
    ShutdownLock(String),
    #[error("probed on other nodes only")]
    ExclusiveDiscovery,
    #[error("a guest or remote host cannot come up without it")]
    PrerequisiteOfNode,
    #[error("too little capacity")]
    Capacity,

    // Failures.
    #[error("the agent {0} is not installed there")]
    NoAgent(String),
    #[error("the agent {agent}, or something that it needs, is not installed there{}", aside(exit_reason))]
    NotInstalled { agent: String, exit_reason: String },
    #[error("the {task} of {resource} timed out{}", aside(exit_reason))]
    TimedOut { resource: String, task: String, exit_reason: String },
    #[error(
        "the {task} of {resource} failed: {}{}", code.map_or("no result", cib_core::cib::exit_text), aside(exit_reason)
    )]
    Failed { resource: String, task: String, code: Option<u8>, exit_reason: String },
    #[error("{0} has failed there")]
    UnrecordedFailure(String),
    #[error("its fail count of {count} has reached migration-threshold={threshold}")]
    Threshold { count: Score, threshold: Score },
    #[error("fix that, then run 'crm resource cleanup {0}'")]
    NeedsCleanup(String),
    #[error("on {node} {failure}, which rules out every node")]
    Fatal { node: String, failure: Box<Cause> },
    #[error("on {node} {failure}, and it is to stay stopped (on-fail=stop)")]
    OnFailStop { node: String, failure: Box<Cause> },
    #[error("failed there, on-fail=migrate")]
    OnFailMigrate,

    // The choice among nodes.
    #[error("nothing speaks against it")]
    NoObjection,
    #[error("it is there already")]
    TieByCurrentNode,
    #[error("it has the fewest resources so far")]
    TieByLoad,
    #[error("of those with the fewest resources, the first by name")]
    TieByName,
    #[error("as good, but not chosen")]
    LostTie,
    #[error("its score there is {score}, on {node} it is {best}")]
    LowerScore { score: Score, node: String, best: Score },
    #[error("its score there is {score}{}", aside(&joined(causes)))]
    NegativeScore { score: Score, causes: Vec<Cause> },
    #[error("no constraint opens this node to it (symmetric-cluster=false)")]
    NotOptedIn,
    #[error("it may not run there")]
    Banned,
    #[error("it is not to run")]
    Unassigned,

    // The state of a node.
    #[error("it cannot be reached from here")]
    NodeUnreachable,
    #[error("it was lost, and has to be fenced first")]
    NodeUnclean,
    #[error("it has not joined the cluster yet")]
    NodePending,
    #[error("it is offline")]
    NodeOffline,
    #[error("it is leaving the cluster")]
    NodeLeaving,
    #[error("it is in standby after a failure")]
    NodeFailStandby,
    #[error("it is in standby")]
    NodeStandby,
    #[error("it is in maintenance")]
    NodeMaintenance,

    // Why a resource is unmanaged.
    #[error("it is blocked after a failure; fix it, then clean it up")]
    Blocked,
    #[error("maintenance is on")]
    Maintenance,
    #[error("fencing is wanted, and there is no fence device")]
    NoFenceDevice,
    #[error("it is not managed")]
    Unmanaged,

    // Why a resource does not start.
    #[error("The cluster is to stop all resources (stop-all-resources)")]
    StopAllResources,
    #[error("It is to be stopped (target-role)")]
    TargetRole,
    #[error("These nodes have no quorum (no-quorum-policy)")]
    StoppedWithoutQuorum,
    #[error("Refused the {0}")]
    Refused(String),
    #[error("there is no quorum, because too many nodes are down or cut off (no-quorum-policy)")]
    AwaitsQuorum,
    #[error("'{}{task}' cannot be done", resource.as_ref().map_or(String::new(), |id| format!("{id} ")))]
    Unrunnable { resource: Option<String>, task: String },
    #[error("something that it needs is unavailable")]
    UnknownPrerequisite,

    /// A text to show as it is, such as Pacemaker's reason for an action, and the resource that it names.
    #[error("{text}")]
    Verbatim { text: String, resource: Option<String> },
    #[error("{0} ({1})")]
    Scored(Box<Cause>, Score),
    #[error("{}", joined(.0))]
    All(Vec<Cause>),
}

fn aside(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!(" ({text})") }
}

fn joined(causes: &[Cause]) -> String {
    causes.iter().map(Cause::to_string).collect::<Vec<_>>().join("; ")
}

impl Cause {
    /// This cause and all that are nested in it, in the order of the text, without `All` and `Scored`.
    #[must_use]
    pub fn parts(&self) -> Vec<&Cause> {
        match self {
            Cause::All(causes) => causes.iter().flat_map(Cause::parts).collect(),
            Cause::Scored(cause, _) => cause.parts(),
            Cause::NegativeScore { causes, .. } => {
                std::iter::once(self).chain(causes.iter().flat_map(Cause::parts)).collect()
            }
            Cause::Fatal { failure, .. } | Cause::OnFailStop { failure, .. } => vec![self, failure],
            _ => vec![self],
        }
    }

    /// The id of the configured constraint that this cause names.
    #[must_use]
    pub fn constraint(&self) -> Option<&str> {
        match self {
            Cause::Location { id } | Cause::Colocation { id, .. } => Some(id),
            _ => None,
        }
    }

    /// The id of the resource that this cause names.
    #[must_use]
    pub fn resource(&self) -> Option<&str> {
        match self {
            Cause::Colocation { primary, .. } | Cause::ImplicitColocation { primary, .. } => Some(primary),
            Cause::Dependent(id) | Cause::UnrecordedFailure(id) | Cause::NeedsCleanup(id) => Some(id),
            Cause::TimedOut { resource, .. } | Cause::Failed { resource, .. } => Some(resource),
            Cause::Unrunnable { resource, .. } | Cause::Verbatim { resource, .. } => resource.as_deref(),
            _ => None,
        }
    }
}

/// What explanations need besides [`Model::reasons`]. Most are empty unless a trace is wanted.
#[derive(Debug, Default)]
pub(crate) struct Decisions {
    /// How each resource's node was chosen among equal ones.
    pub(crate) ties: FxHashMap<ResourceIx, Cause>,
    /// Why actions were blocked or required by those of other resources.
    pub(crate) actions: FxHashMap<ActionIx, Cause>,
    /// The ids of the colocations that have changed a resource's scores.
    pub(crate) colocations: Vec<(ResourceIx, Symbol)>,
    /// Why guests are fenced whose resources have not failed. This is always recorded.
    pub(crate) guest_fencings: FxHashMap<NodeIx, String>,
}

impl Model {
    /// Records a reason, if wanted. The cause is made only in that case.
    pub(crate) fn reason(
        &mut self,
        resource: ResourceIx,
        node: Option<NodeIx>,
        score: Score,
        cause: impl FnOnce(&Self) -> Cause,
    ) {
        if self.wants.trace {
            let typed = cause(self);
            self.reasons.push(Reason { resource, node, score, cause: typed.to_string(), typed });
        }
    }

    /// Bans a resource from one or all nodes, and records the cause, if wanted.
    pub(crate) fn ban(&mut self, r: ResourceIx, node: Option<NodeIx>, cause: impl FnOnce(&mut Self) -> Cause) {
        if self.wants.trace {
            let cause = cause(self);
            self.trace(r, |m| format!("banned from {}: {cause}", node.map_or("all nodes", |n| m.node_name(n))));
            self.reason(r, node, Score::NEG_INFINITY, |_| cause);
        }
        self.adjust(r, node, Score::NEG_INFINITY);
    }
}

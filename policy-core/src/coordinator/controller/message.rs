//! The messages between controllers ([CT-1.4]).

use super::election::Ballot;
use super::feature::FeatureSet;
use super::record::Report;
use super::remote::RemoteNode;
use crate::coordinator::transition::LoadMode;
use crate::scheduler::graph::{Action, Place, Primitive};

/// Decimal id of a cluster node; its XML id is the same number as text.
pub type NodeId = u32;

/// The version of a CIB, as a joining node reports it ([CT-4.5]); -1 for a field that is not a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Default, serde::Serialize, serde::Deserialize)]
pub struct Generation {
    /// `admin_epoch`
    pub admin_epoch: i64,
    /// `epoch`
    pub epoch: i64,
    /// `num_updates`
    pub num_updates: i64,
}

/// Which failures to clear ([CT-5.14]).
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Clearing {
    /// The resource's name in fail counts.
    pub resource: String,
    /// Only of this operation and interval in milliseconds.
    pub operation: Option<(String, u64)>,
    /// On this node.
    pub place: Place,
    /// Key of the graph action that requests it.
    pub key: String,
}

/// Which history to delete ([CT-6.7], [CT-6.9]).
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Deletion {
    /// The resource, or `None` for all.
    pub resource: Option<String>,
    /// On this node; `None`: on the receiver.
    pub place: Option<Place>,
    /// Only in the CIB.
    pub cib_only: bool,
    /// Key of the graph action that requests it; `None`: a tool does.
    pub key: Option<String>,
}

/// One message of the controllers' group. All messages are in the group's total order, even those to a single node.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Message {
    /// Introduces the sender.
    Hello,
    /// Sent after every membership change; reveals a second coordinator.
    Noop {
        /// Whether the sender is coordinator.
        from_dc: bool,
    },
    /// A vote.
    Vote(Ballot),
    /// The answer of a better candidate.
    NoVote(Ballot),
    /// A node looks for the coordinator.
    JoinAnnounce,
    /// The coordinator offers to join.
    JoinOffer {
        /// Round of offers.
        join: u32,
        /// The coordinator is about to leave.
        dc_leaving: bool,
        /// The sender's feature set.
        feature_set: FeatureSet,
    },
    /// A node wants to join, with its version of the CIB.
    JoinRequest {
        /// Round of offers.
        join: u32,
        /// Feature set of the node.
        feature_set: FeatureSet,
        /// Version of its CIB, if it has one, and whether its schema is known.
        generation: Option<Generation>,
    },
    /// The coordinator accepts or refuses the join.
    JoinResult {
        /// Round of offers.
        join: u32,
        /// Accepted, or refused permanently.
        accepted: bool,
        /// The coordinator is about to leave.
        dc_leaving: bool,
        /// The sender's feature set.
        feature_set: FeatureSet,
        /// Remote nodes that have been connected.
        remotes: Vec<RemoteNode>,
    },
    /// The node has joined; with its state and the history of its resources as XML.
    JoinConfirm {
        /// Round of offers.
        join: u32,
        /// A `node_state` element.
        node_state: String,
    },
    /// The sender wants to leave.
    ShutdownRequest,
    /// The receiver may leave.
    DoShutdown,
    /// An operation for the receiver's executor.
    Invoke {
        /// The action of the graph.
        action: Box<Action>,
        /// The action's transition key.
        key: String,
        /// Feature set of the graph, recorded in the history.
        feature_set: String,
    },
    /// A result that is not recorded ([CT-6.2]).
    Result {
        /// The node on which it ran.
        place: Place,
        /// The resource it is for.
        resource: String,
        /// Key of the action.
        key: String,
        /// `TASK_INTERVAL` part and more of the operation.
        operation_key: String,
        /// What happened.
        report: Report,
    },
    /// Clear failures of a resource.
    ClearFailures(Clearing),
    /// Load of the sender.
    Throttle {
        /// How much.
        mode: LoadMode,
        /// The jobs that it accepts without load.
        max: u32,
    },
    /// The remote nodes that are in maintenance, according to a graph.
    MaintenanceNodes(Vec<(String, bool)>),
    /// Simulated failure of a resource ([CT-6.8]).
    FailResource {
        /// The resource.
        resource: String,
        /// On this remote node, or on the receiver itself.
        remote: Option<String>,
        /// The resource's agent, for a node that does not know the resource.
        agent: Option<Primitive>,
    },
    /// Delete the history of one or all resources ([CT-6.7], [CT-6.9]).
    DeleteHistory(Deletion),
    /// A remote node came or went.
    RemoteState(RemoteNode),
    /// Forget inactive nodes with that id or name.
    ForgetNode {
        /// Id of the node.
        id: Option<NodeId>,
        /// Name of the node.
        name: Option<String>,
    },
}

impl Message {
    /// The task, if only a coordinator sends this message.
    pub(super) fn of_dc(&self) -> Option<&'static str> {
        match self {
            Message::Noop { from_dc: true } => Some("noop"),
            Message::JoinOffer { .. } => Some("join_offer"),
            Message::JoinResult { .. } => Some("join_ack_nack"),
            _ => None,
        }
    }
}

/// The receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Receiver {
    /// Every controller, the sender included.
    All,
    /// The controller of one node.
    Node(NodeId),
    /// The coordinator.
    Dc,
}

//! Why a request is refused.

use crate::ConfigError;
use crate::risks::Fault;
use cib_core::cib::Code;
use cib_core::crmsh::{CommandOutput, ConfigureError, CrmError};
use cib_core::xml::TextError;
use policy_core::ClusterError;
use policy_core::coordinator::attributes::AttributeError;

/// Why a request was refused. Only [`NoQuorum`](Self::NoQuorum), [`NotNow`](Self::NotNow) and
/// [`FencingFailed`](Self::FencingFailed) can end without a change of the request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The node has no quorum, or has not joined its cluster yet. Try again later, or on another node.
    #[error("this node has no quorum")]
    NoQuorum,
    /// The state of the cluster does not allow it now. Try again later.
    #[error(transparent)]
    NotNow(#[from] Obstacle),
    /// A call of a change is wrong, or the configuration cannot be read.
    #[error("configuration: {0}")]
    Cluster(#[from] ClusterError),
    /// The configuration text is wrong.
    #[error("configuration: {0}")]
    Configuration(#[from] ConfigureError),
    /// The CIB has refused the write.
    #[error("{}", .0.text())]
    Cib(Code),
    /// The change would add safeguards that are unsafe or cannot be understood.
    #[error("{}", joined(.0, "; "))]
    Faults(Vec<Fault>),
    /// Two resources would use one disk or address, as this text says.
    #[error("{0}")]
    Duplicate(String),
    /// The line cannot be split into words.
    #[error(transparent)]
    Syntax(Box<CrmError>),
    /// This line is not a command that a node knows.
    #[error("unknown command: {0}")]
    Command(String),
    /// The command has failed with these messages.
    #[error("{}", joined(.0, "\n"))]
    CommandFailed(Vec<CommandOutput>),
    /// There is no node of that name.
    #[error("no node '{0}'")]
    Node(String),
    /// There is no resource of that name.
    #[error("Resource '{0}' not found")]
    Resource(String),
    /// The node's controller has ended, but it is still a member of the ring.
    #[error("Node is offline according to Pacemaker, but online according to corosync. First shut down node '{0}'")]
    StillMember(String),
    /// The caller has no right to do that.
    #[error("Permission denied")]
    Denied,
    /// Only root and the cluster's own user may do that ([CT-6.8]).
    #[error("Unprivileged user cannot fail resources")]
    CannotFail,
    /// The attribute manager refused it.
    #[error(transparent)]
    Attribute(#[from] AttributeError),
    /// A name or value that the configuration cannot hold.
    #[error(transparent)]
    Text(#[from] TextError),
    /// There is no fencing action of that name.
    #[error("'{0}' is not a fencing action. Use off, reboot or on")]
    FenceAction(String),
    /// A fence device or level cannot be registered, as this text says.
    #[error("{0}")]
    FenceDevice(String),
    /// The fencing has failed, for this reason. Its target does not count as fenced.
    #[error("the fencing has failed: {0}")]
    FencingFailed(String),
    /// The new list of members is invalid.
    #[error(transparent)]
    Members(#[from] ConfigError),
    /// The members come from a `corosync.conf`.
    #[error("only a node from `NodeConfig::builder` can change its members")]
    FixedMembers,
    /// A cluster of one member cannot get a second.
    #[error("a single member cannot grow: it would lose quorum until the new one runs")]
    SingleMember,
    /// The name of the member to remove is that of a resource.
    #[error("{0} is the name of a resource")]
    NotAMember(String),
    /// The node has ended before it began the request.
    #[error("the node has ended")]
    Ended,
}

/// What has to change before a request can succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Obstacle {
    /// This member was added, and has not joined yet.
    #[error("{0} has not joined yet")]
    NotJoined(String),
    /// This member has to be present.
    #[error("{0} is absent: start or remove it first")]
    Absent(String),
    /// This member has to be shut down.
    #[error("{0} is running: shut it down first")]
    Running(String),
    /// This member is absent, and has been neither shut down nor fenced.
    #[error("services may still run on {0}: wait until it has been shut down or fenced")]
    NotFenced(String),
    /// The cluster does not know yet what has become of this member.
    #[error("the cluster is starting, and has yet to account for {0}")]
    Starting(String),
    /// Services may run on a node or remote host that would be deleted, as this text says.
    #[error("{0}")]
    InUse(String),
    /// Absent nodes would miss a stricter setting.
    #[error(
        "{setting} cannot be made stricter now, because {nodes} could start without this change and run services by \
         the old configuration. Start all nodes first. Remove a node that is gone for good: \
         `metronome setup --remove NODE`"
    )]
    #[non_exhaustive]
    StricterSetting {
        /// The setting.
        setting: String,
        /// The absent nodes, as a text.
        nodes: String,
    },
    /// The members have not agreed on a change of their list, as this text says.
    #[error("{0}")]
    MemberChange(String),
    /// Other changes have come first so many times.
    #[error("other changes have come first {0} times")]
    OtherChanges(u32),
    /// So many requests wait for their turn.
    #[error("{0} requests are waiting")]
    TooManyRequests(usize),
}

fn joined(items: &[impl ToString], separator: &str) -> String {
    Vec::from_iter(items.iter().map(ToString::to_string)).join(separator)
}

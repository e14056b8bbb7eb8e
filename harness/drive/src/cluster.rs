//! Requests of tools to a whole cluster node over the control socket: the CIB, nodes, resources, fencing, attributes.
//! Requests to its ring are in [`control`](crate::control). A change is answered when it is done, not when it was
//! accepted.

use serde::{Deserialize, Serialize};

/// A request to the cluster above the ring.
///
/// This is a wire form within [`Question`](crate::control::Question): the driver answers queries itself, and converts
/// changes to inputs of the node such as [`harness_node::Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    /// The node's name and state, and how it sees the cluster.
    Status,
    /// A request to the CIB, in the form that CIB messages have: an element `cib_command`.
    Cib {
        /// The element as XML.
        command: String,
    },
    /// Forget failures and histories, so that resources are probed again.
    CleanUp {
        /// The resource; all if absent.
        resource: Option<String>,
        /// The node; all if absent.
        node: Option<String>,
    },
    /// Forget fail counts.
    ClearFailures {
        /// The resource; all if absent.
        resource: Option<String>,
        /// The operation and its interval in milliseconds; all if absent.
        operation: Option<(String, u64)>,
        /// The node; all if absent.
        node: Option<String>,
    },
    /// Treat a resource as failed on a node.
    Fail {
        /// The resource.
        resource: String,
        /// The node.
        node: String,
    },
    /// Put a node in standby, or back online.
    Standby {
        /// The node.
        node: String,
        /// Whether the node goes to standby.
        on: bool,
    },
    /// Put a node in maintenance, where its resources are left alone, or end that.
    Maintenance {
        /// The node.
        node: String,
        /// Whether the node goes to maintenance.
        on: bool,
    },
    /// Fence a node; the answer comes when that has ended.
    Fence {
        /// The node.
        target: String,
        /// `off`, `reboot` or `on`.
        action: String,
    },
    /// An administrator has checked that a node is down; answered like [`Request::Fence`].
    ConfirmDown {
        /// The node.
        target: String,
    },
    /// Forget the state of a node: resources on a node that is present are probed again, and one that is gone counts as
    /// down.
    ClearState {
        /// The node.
        node: String,
    },
    /// Past and current fencing operations.
    FencingHistory {
        /// The target; all if absent.
        target: Option<String>,
    },
    /// Forget finished fencing operations, on all nodes.
    ForgetFencing {
        /// The target; all if absent.
        target: Option<String>,
    },
    /// Transient node attributes, fail counts among them.
    Attributes {
        /// The attribute; all if absent.
        name: Option<String>,
        /// The node; all if absent.
        node: Option<String>,
    },
    /// Set or remove a node attribute.
    SetAttribute {
        /// The node; the asked one if absent.
        node: Option<String>,
        /// Name of the attribute.
        name: String,
        /// The value; absent to unset it.
        value: Option<String>,
        /// Dampening, milliseconds.
        delay_ms: Option<u64>,
        /// Whether the attribute outlives a reboot, as part of the configuration.
        permanent: bool,
    },
    /// Make the asked node leave the cluster; its resources move away first.
    Leave,
}

/// An answer of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Accepted: it takes effect in the order of the cluster's messages.
    Accepted,
    /// Refused.
    Refused {
        /// The reason.
        reason: String,
    },
    /// The reply to [`Request::Status`].
    Status(NodeReport),
    /// The result of a request to the CIB.
    Cib {
        /// 0, or an error code as in CIB messages.
        code: i32,
        /// The output, as XML.
        output: Option<String>,
    },
    /// The result of fencing.
    Fenced {
        /// Whether fencing succeeded.
        ok: bool,
        /// One line that explains it.
        reason: Option<String>,
    },
    /// Fencing operations, newest first.
    Fencing(Vec<FencingRow>),
    /// Attributes by name and node.
    Attributes(Vec<AttributeRow>),
}

/// A node as it sees itself and the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The node's id.
    pub id: u32,
    /// The node's name.
    pub name: String,
    /// State of its controller.
    pub state: String,
    /// Name of the coordinator, if one is known.
    pub dc: Option<String>,
    /// The ring: representative and sequence.
    pub ring: String,
    /// Whether the node's partition has quorum.
    pub quorate: bool,
    /// Names of the nodes whose controllers are online.
    pub online: Vec<String>,
    /// Version of its copy of the CIB.
    pub version: String,
    /// Digest of its copy.
    pub digest: String,
    /// Whether the copy is known to equal that of all members.
    pub synchronized: bool,
    /// Whether nothing is in progress and nothing is left to do.
    pub idle: bool,
}

impl NodeReport {
    /// The state of a node's controller, as known to the node that was asked.
    pub fn state_of(&self, node: &str) -> Option<String> {
        let is = |name: &str| name.eq_ignore_ascii_case(node);
        if is(&self.name) {
            return Some(self.state.clone());
        }
        self.online.iter().find(|name| is(name))?;
        let coordinates = self.dc.as_deref().is_some_and(is);
        Some(
            match (coordinates, self.idle) {
                (false, _) => "S_NOT_DC",
                (true, true) => "S_IDLE",
                (true, false) => "S_TRANSITION_ENGINE",
            }
            .to_owned(),
        )
    }
}

/// A fencing operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingRow {
    /// The node to fence.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node that owns it.
    pub origin: String,
    /// The node that carried it out, or `a human`.
    pub delegate: Option<String>,
    /// Who asked for it.
    pub client: String,
    /// The operation's state.
    pub state: String,
    /// When the operation ended, in seconds since 1970.
    pub completed: Option<u64>,
    /// The nanoseconds of that time.
    #[serde(default)]
    pub nanoseconds: u32,
    /// Why it failed.
    #[serde(default)]
    pub reason: Option<String>,
}

/// The value of an attribute on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeRow {
    /// Name of the attribute.
    pub name: String,
    /// The node.
    pub node: String,
    /// The value; absent if it was unset.
    pub value: Option<String>,
}

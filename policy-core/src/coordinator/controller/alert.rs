//! Alerts: the events, and the agents that get them ([CT-10]).

use super::{Controller, FencingOutcome, NodeId, Output};
use std::time::Duration;

/// An event for which there can be alerts ([CT-10.2]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Alert {
    /// A node appeared or was lost.
    Node {
        /// The node's name.
        node: String,
        /// The node's id, unless it is a remote node.
        id: Option<NodeId>,
        /// Whether the node is a member now.
        member: bool,
    },
    /// A fencing operation ended.
    Fencing(FencingOutcome),
    /// An operation of a resource ended.
    Resource {
        /// Where the operation ran.
        node: String,
        /// The resource.
        resource: String,
        /// The task.
        task: String,
        /// Interval in milliseconds.
        interval_ms: u64,
        /// Exit code.
        rc: i32,
        /// The exit code that was expected.
        target_rc: i32,
        /// Operation status.
        op_status: i32,
        /// How long it ran, milliseconds.
        exec_ms: u64,
        /// The operation's timeout, milliseconds.
        timeout_ms: u64,
    },
    /// A node attribute was written.
    Attribute {
        /// Whose.
        node: String,
        /// The node's id, unless it is a remote node or unknown.
        id: Option<NodeId>,
        /// Name of the attribute.
        name: String,
        /// The value; `None`: it was unset.
        value: Option<String>,
    },
}

/// One configured alert with one of its recipients ([CT-10.1]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertTarget {
    /// Id of the alert, or of the recipient.
    pub id: String,
    /// Full path of the agent.
    pub path: String,
    /// The recipient's value; empty where the alert has none.
    pub recipient: String,
    /// How long the agent may take.
    pub timeout: Duration,
    /// The format of times, as for `strftime`; `None`: the default.
    pub timestamp_format: Option<String>,
    /// Instance attributes, the recipient's before the alert's.
    pub attributes: Vec<(String, String)>,
}

impl Controller {
    /// Calls all agents that are configured for this event, the last configured first.
    pub(super) fn alert(&mut self, alert: &Alert) {
        let calls =
            self.settings.alerts().wanting(alert).map(|to| Output::Alert { to: to.clone(), alert: alert.clone() });
        self.outputs.extend(calls);
    }

    /// The attribute manager of this node has written a value ([CT-10.2]).
    pub fn handle_attribute_written(&mut self, node: &str, name: &str, value: Option<&str>) {
        let id = self.peers.named(node).map(|p| p.id);
        let (node, name, value) = (node.to_owned(), name.to_owned(), value.map(str::to_owned));
        self.alert(&Alert::Attribute { node, id, name, value });
    }
}

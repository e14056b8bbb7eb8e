//! Requests to attribute managers, and the messages between them ([CT-8.2], [CT-8.3]).

use std::collections::BTreeMap;

use super::values::Attribute;
use crate::coordinator::controller::{Ballot, NodeId};
use cib_core::xml::{TextError, check_text};

/// One value for one node.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Update {
    /// Name of the attribute.
    pub name: String,
    /// The value; `None` unsets it. `value++` and `value+=N` count up ([CT-8.5]).
    pub value: Option<String>,
    /// Name of the node; `None` is the requesting node.
    pub node: Option<String>,
    /// Dampening in milliseconds; used for a new attribute, or if `set_delay`.
    pub delay_ms: Option<u64>,
    /// Change the delay of an existing attribute, too.
    pub set_delay: bool,
    /// Never written to the CIB.
    pub private: bool,
    /// Written as utilization instead of as an instance attribute.
    pub utilization: bool,
    /// Id of the set in the CIB to put it in; `None`: `status-ID`. Used for a new attribute.
    pub set: Option<String>,
    /// The node is a remote one: its name is its id in the CIB.
    pub remote: bool,
    /// Write a dampened value at the next opportunity, even if it is not new ([CT-8.4]).
    pub force_write: bool,
}

impl Update {
    /// An undampened update.
    pub fn new(name: &str, value: Option<&str>, node: &str) -> Self {
        Update {
            name: name.to_owned(),
            value: value.map(str::to_owned),
            node: Some(node.to_owned()),
            delay_ms: None,
            set_delay: false,
            private: false,
            utilization: false,
            set: None,
            remote: false,
            force_write: false,
        }
    }

    /// This update, dampened by this many milliseconds.
    #[must_use]
    pub fn dampened(mut self, delay_ms: u64) -> Self {
        self.delay_ms = Some(delay_ms);
        self
    }
}

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Request {
    /// Set values, in order.
    Update(Vec<Update>),
    /// Set the value of every existing attribute whose name matches.
    UpdateMatching {
        /// Extended regular expression, not anchored.
        pattern: String,
        /// What to set; its name does not matter.
        update: Update,
    },
    /// Change the delay of an existing attribute.
    UpdateDelay {
        /// Name of the attribute.
        name: String,
        /// Milliseconds.
        delay_ms: u64,
    },
    /// Unset failure attributes ([CT-8.9]).
    ClearFailure {
        /// The resource, or `None` for all.
        resource: Option<String>,
        /// The operation and its interval in milliseconds, or `None` for all.
        operation: Option<(String, u64)>,
        /// On this node, or on all.
        node: Option<String>,
    },
    /// Forget a node's values.
    PeerRemove {
        /// The node's name.
        node: String,
        /// Forget the node, too.
        reap: bool,
    },
    /// Write everything now, ignoring delays.
    Refresh,
}

impl Update {
    /// Checks that all its texts are valid in the CIB.
    pub(super) fn check(&self) -> Result<(), TextError> {
        let value = format!("the value of attribute {}", self.name);
        let texts = [
            ("the attribute's name", Some(&self.name)),
            ("the attribute's node", self.node.as_ref()),
            ("the attribute's set", self.set.as_ref()),
            (&*value, self.value.as_ref()),
        ];
        texts.into_iter().try_for_each(|(what, text)| text.map_or(Ok(()), |text| check_text(what, text)))
    }
}

impl Request {
    /// One undampened update.
    pub fn update(name: &str, value: Option<&str>, node: &str) -> Self {
        Request::Update(vec![Update::new(name, value, node)])
    }
}

/// When a request that waits is answered ([CT-8.10]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum SyncPoint {
    /// The request has been applied on this node.
    Local,
    /// The request has been applied on every node.
    Cluster,
}

/// A message of the managers' group.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum Message {
    /// A checked and expanded request.
    Request(Request),
    /// A request whose client waits for an answer.
    Awaited {
        /// The client's number for it.
        ticket: u64,
        /// The event that it waits for.
        until: SyncPoint,
        /// The request.
        request: Request,
    },
    /// A request has been applied on the sender.
    Confirm {
        /// The requesting node.
        to: NodeId,
        /// The requesting node's number for the request.
        ticket: u64,
    },
    /// A vote, or the answer to one.
    Vote {
        /// The voter, for an answer.
        to: Option<NodeId>,
        /// The ballot.
        ballot: Ballot,
    },
    /// All values of the sender.
    Sync {
        /// A new node, or everybody.
        to: Option<NodeId>,
        /// The sender is the writer.
        from_writer: bool,
        /// The values.
        attributes: BTreeMap<String, Attribute>,
    },
}

/// A request that cannot be served.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AttributeError {
    /// The delay of an unknown attribute cannot be changed.
    #[error("Attribute {0} does not exist")]
    Unknown(String),
    /// The expression cannot be read.
    #[error("'{pattern}' is not a regular expression: {why}")]
    Pattern {
        /// The expression.
        pattern: String,
        /// What is wrong with it.
        why: String,
    },
    /// The name of the node is empty.
    #[error("the name of the node is empty")]
    Nameless,
    /// A name or value that is not valid in the CIB.
    #[error(transparent)]
    Text(#[from] TextError),
}

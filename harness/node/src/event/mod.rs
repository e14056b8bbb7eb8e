//! Events of a node, for logs and timelines.

pub(crate) mod released;
pub mod timeline;
pub(crate) mod typed;

use agents::ExitStatus;
use std::fmt;
use totem_core::ring::ConfigurationChange;
use totem_core::wire::RingId;

/// What the ring did with the messages of the group, for checkers. Only with
/// [`NodeConfig::observed`](crate::NodeConfig::observed).
#[derive(Clone, Debug, PartialEq)]
pub enum Order {
    /// The ring has accepted a message from this node.
    Submitted {
        /// The incarnation of this node.
        incarnation: u32,
        /// Counts its messages from 0.
        count: u32,
    },
    /// The ring has delivered a message.
    Delivered {
        /// Id of the sender.
        from: u32,
        /// The incarnation of the sender.
        incarnation: u32,
        /// Counts the sender's messages from 0.
        count: u32,
        /// The ring in which it was ordered.
        ring: RingId,
        /// The position of the message in that ring.
        seq: u32,
        /// The message was delivered only after every member of the ring had received it.
        safe: bool,
    },
    /// The ring's configuration changed at this point of the order.
    Changed(ConfigurationChange),
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Order::Submitted { incarnation, count } => write!(f, "Submitted {{ life: {incarnation}, count: {count} }}"),
            Order::Delivered { from, incarnation, count, ring, seq, safe } => write!(
                f,
                "Delivered {{ from: {from}, life: {incarnation}, count: {count}, ring: {ring:?}, seq: {seq}, \
                 safe: {safe} }}"
            ),
            Order::Changed(_) => write!(f, "{self:?}"),
        }
    }
}

/// An event of a node.
///
/// Those from `Started` to `Quorum` are for programs, and the others for logs. Those before `Quorum` come only from an
/// [`EmbeddedNode`](crate::EmbeddedNode), which reports them for the whole cluster. When it joins, it reports the
/// state that it finds.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// A resource was started, or was found running.
    Started {
        /// The service or fence device. The copies of a unique clone are called `NAME:NUMBER`.
        resource: String,
        /// The node.
        node: String,
    },
    /// A resource was stopped, was found dead, or has ended with its fenced node.
    Stopped {
        /// The service or fence device. The copies of a unique clone are called `NAME:NUMBER`.
        resource: String,
        /// The node.
        node: String,
    },
    /// A copy has become a primary.
    Promoted {
        /// The service or fence device. The copies of a unique clone are called `NAME:NUMBER`.
        resource: String,
        /// The node.
        node: String,
    },
    /// A copy is no longer a primary. This also precedes `Stopped` for a primary.
    Demoted {
        /// The service or fence device. The copies of a unique clone are called `NAME:NUMBER`.
        resource: String,
        /// The node.
        node: String,
    },
    /// An action has failed.
    #[non_exhaustive]
    Failed {
        /// The service or fence device.
        resource: String,
        /// The node.
        node: String,
        /// The action, such as `start` or `monitor`.
        action: String,
        /// The agent's answer; `None` if it has given none, as after a timeout.
        status: Option<ExitStatus>,
        /// The agent's explanation, or else the name of the result.
        reason: String,
    },
    /// A node was fenced, so its resources can start elsewhere.
    Fenced {
        /// The node.
        node: String,
    },
    /// An attempt to fence a node has failed. Its resources wait.
    FencingFailed {
        /// The node.
        node: String,
    },
    /// A member has joined this node's partition. This node is the first.
    Joined {
        /// The member.
        node: String,
    },
    /// A member has left it, cleanly or not.
    Left {
        /// The member.
        node: String,
    },
    /// Quorum was gained or lost.
    Quorum(bool),
    /// A ring was formed.
    Ring {
        /// Representative and sequence.
        id: String,
        /// Names of the members.
        members: Vec<String>,
    },
    /// An event of the controller.
    Controller(policy_core::coordinator::controller::Event),
    /// A node attribute has a new value.
    Attribute {
        /// The attribute's name.
        name: String,
        /// The node that has it.
        node: String,
        /// Value before.
        old: Option<String>,
        /// Value now.
        new: Option<String>,
    },
    /// An alert agent is called.
    Alert {
        /// The agent's path.
        path: String,
        /// The recipient.
        recipient: String,
    },
    /// A write that a client asked for has ended.
    Acknowledged {
        /// The client's number.
        number: u64,
        /// Whether the write succeeded.
        ok: bool,
    },
    /// The process group of the nodes changed.
    Group {
        /// Ids of its members.
        members: Vec<u32>,
        /// Ids of the nodes that left.
        left: Vec<u32>,
        /// Ids of the nodes that joined.
        joined: Vec<u32>,
    },
    /// All members of the group hold one CIB.
    Synchronized {
        /// The CIB's version.
        version: String,
        /// The node whose copy the others took over; `None` if all copies were equal.
        owner: Option<String>,
    },
    /// The stored CIB was read.
    CibLoaded(String),
    /// What the ring did with a message.
    Order(Order),
    /// Something an administrator should look at.
    Warning(String),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Started { resource, node } => write!(f, "{resource} has started on {node}"),
            Event::Stopped { resource, node } => write!(f, "{resource} has stopped on {node}"),
            Event::Promoted { resource, node } => write!(f, "{resource} is promoted on {node}"),
            Event::Demoted { resource, node } => write!(f, "{resource} is no longer promoted on {node}"),
            Event::Failed { resource, node, action, reason, .. } => {
                write!(f, "{action} of {resource} has failed on {node}: {reason}")
            }
            Event::Fenced { node } => write!(f, "{node} was fenced"),
            Event::FencingFailed { node } => write!(f, "{node} could not be fenced"),
            Event::Joined { node } => write!(f, "{node} has joined"),
            Event::Left { node } => write!(f, "{node} has left"),
            Event::Ring { id, members } => {
                write!(f, "A new membership ({id}) was formed. Members: {}", members.join(" "))
            }
            Event::Quorum(true) => f.write_str("This node is within the primary component and will provide service."),
            Event::Quorum(false) => {
                f.write_str("This node is within the non-primary component and will NOT provide any service.")
            }
            Event::Controller(event) => event.fmt(f),
            Event::Attribute { name, node, old, new } => {
                let shown = |value: &String| agents::redact::value(name, value);
                let [old, new] = [old, new].map(|it| it.as_ref().map_or_else(|| "(unset)".to_owned(), shown));
                write!(f, "Setting {name}[{node}] in instance_attributes: {old} -> {new}")
            }
            // The URL of a webhook is its password.
            Event::Alert { path, recipient } => match recipient.split_once("://") {
                Some((scheme, _)) => write!(f, "Calling alert agent {path} for '{scheme}://****'"),
                None => write!(f, "Calling alert agent {path} for '{recipient}'"),
            },
            Event::Acknowledged { number, ok } => {
                write!(f, "write {number} {}", if *ok { "acknowledged" } else { "refused" })
            }
            Event::Group { members, left, joined } => {
                write!(f, "group is {members:?}, left {left:?}, joined {joined:?}")
            }
            Event::Synchronized { version, owner: None } => write!(f, "all copies of the CIB are equal: {version}"),
            Event::Synchronized { version, owner: Some(owner) } => {
                write!(f, "all nodes have taken the CIB of {owner}: {version}")
            }
            Event::Order(order) => write!(f, "{order}"),
            Event::CibLoaded(text) | Event::Warning(text) => f.write_str(text),
        }
    }
}

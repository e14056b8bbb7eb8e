//! The declarations that the builder methods of [`Cluster`](super::Cluster) record.

use super::StepResult;
use super::time::Date;
use crate::Step;
use std::time::Duration;

#[derive(Clone, Debug)]
pub(super) enum Call {
    Declaration(Declaration),
    Fact(Fact),
}

impl Call {
    pub(super) fn fact(&self) -> Option<&Fact> {
        if let Call::Fact(fact) = self { Some(fact) } else { None }
    }
}

/// A part of the configuration.
#[derive(Clone, Debug)]
pub(super) enum Declaration {
    Object(Object),
    Setting(Setting),
    Monitor {
        service: String,
        every: Duration,
        promoted: bool,
    },
    /// An edit of everything that was declared before it.
    Edit(Edit),
}

/// One statement of `crm configure`.
#[derive(Clone, Debug)]
pub(super) enum Object {
    Service { name: String, agent: String },
    Group { name: String, members: Vec<String> },
    Clone { name: String, of: String, promotable: bool },
    Location { resource: String, node: String, score: i32, promoted: bool },
    Colocation { resource: String, with: String, score: i32, promoted: bool },
    Order { first: String, then: String, promoted: bool },
}

impl Object {
    /// An object refers only to those of lower ranks.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Object::Service { .. } => 0,
            Object::Group { .. } => 1,
            Object::Clone { .. } => 2,
            Object::Location { .. } | Object::Colocation { .. } | Object::Order { .. } => 3,
        }
    }
}

/// A name with its value in one of the sets of the configuration.
#[derive(Clone, Debug)]
pub(super) struct Setting {
    pub(super) set: Set,
    pub(super) name: String,
    pub(super) value: String,
}

/// A set of values, with the resource or node that has it.
#[derive(Clone, Debug)]
pub(super) enum Set {
    Options,
    Defaults,
    Parameters(String),
    Meta(String),
    CloneMeta(String),
    Needs(String),
    /// The timeouts of a service, by action.
    Timeouts(String),
    Attributes(String),
    /// The attributes of a node, only if they have the name already.
    PresentAttributes(String),
    Capacity(String),
    /// The values that the node of a resource must have, by attribute.
    OnlyOn(String),
    /// The resources whose nodes must differ from that of this one, by attribute.
    Spread(String),
}

#[derive(Clone, Debug)]
pub(super) enum Edit {
    Text(String),
    Remove(String),
    Forget(String),
    Clear { resource: String, node: String },
}

/// A part of the status.
#[derive(Clone, Debug)]
pub(super) enum Fact {
    Quorum(bool),
    Node {
        name: String,
        event: NodeEvent,
        may_add: bool,
    },
    Resource {
        name: String,
        node: String,
        condition: Condition,
        date: Date,
    },
    /// A step has begun, or has ended with a result.
    Step {
        step: Step,
        result: Option<StepResult>,
        now: i64,
    },
    /// The time of all that was saved without one.
    Undated(Date),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeEvent {
    Up,
    Down,
    Lost,
    /// The node exists, and keeps its state.
    Named,
}

/// The declared state of a service on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Running,
    Promoted,
    Stopped,
    Failed,
    FailedToStart,
    FailedToStop,
    CleanedUp,
    PromotionScore(i32),
}

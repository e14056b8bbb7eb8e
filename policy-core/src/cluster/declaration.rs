//! The declarations that the builder methods of [`Cluster`](super::Cluster) record.

use crate::display::simulate::{Condition, Target};
use std::time::Duration;

/// A part of the configuration.
#[derive(Clone, Debug)]
pub(super) enum Declaration {
    Object(Object),
    Setting(Setting),
    /// An edit of everything that was declared before it.
    Edit(Edit),
}

/// One statement of `crm configure`.
#[derive(Clone, Debug)]
pub(super) enum Object {
    Service { name: String, agent: String },
    Monitor { service: String, every: Duration, promoted: bool },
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
            Object::Monitor { .. } | Object::Group { .. } => 1,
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
}

#[derive(Clone, Debug)]
pub(super) enum Edit {
    Text(String),
    Remove { name: String, earlier_facts: usize },
    Clear { resource: String, node: String },
}

/// A part of the status.
#[derive(Clone, Debug)]
pub(super) enum Fact {
    Quorum(bool),
    Node { name: String, state: Target },
    Resource { name: String, node: String, condition: Condition },
}

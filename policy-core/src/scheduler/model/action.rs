//! Actions and their ordering relations.

use super::{ActionFlags, ActionIx, ActionKey, Kinds, NodeIx, OpIx, ResourceIx, Task, TextMap};
use std::sync::Arc;

/// The requirement of an action [AC-3.5].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Needs {
    /// Nothing.
    #[default]
    Nothing,
    /// Quorum.
    Quorum,
    /// Quorum, and the fencing of all nodes that need it.
    Fencing,
}

/// An action that may have to be executed [AC-1.3].
#[derive(Clone, Debug)]
pub struct Action {
    /// The action's key.
    pub key: ActionKey,
    /// The action's task; differs from the key's task for `cancel`.
    pub task: Task,
    /// The action's resource.
    pub resource: Option<ResourceIx>,
    /// The action's node.
    pub node: Option<NodeIx>,
    /// The action's configuration.
    pub op: Option<OpIx>,
    /// The action's meta-attributes, printed as `CRM_meta_*`.
    pub meta: TextMap,
    /// Instance attributes of its configuration, evaluated for the node.
    pub extra: Option<Arc<TextMap>>,
    /// The action's requirement.
    pub needs: Needs,
    /// Why the action is executed, or not.
    pub reason: Option<Box<str>>,
    /// For `cancel`: the cancelled operation.
    pub cancelled: Option<Task>,
    /// State.
    pub flags: ActionFlags,
    /// Relations in which this action is "then". The last is the newest [OR-1.1].
    pub before: Vec<Input>,
    /// Relations in which this action is "first". The last is the newest.
    pub after: Vec<Relation>,
    /// Priority in the graph [OR-8.6].
    pub priority: i32,
    /// How many runnable firsts are needed (min-runnable).
    pub required_count: i32,
    /// How many runnable firsts were seen (min-runnable).
    pub seen_count: i32,
}

impl Action {
    /// A runnable, required action without configuration.
    #[must_use]
    pub fn new(key: ActionKey, task: Task) -> Self {
        Self {
            key,
            task,
            resource: None,
            node: None,
            op: None,
            meta: TextMap::new(),
            extra: None,
            needs: Needs::Nothing,
            reason: None,
            cancelled: None,
            flags: ActionFlags::RUNNABLE,
            before: Vec::new(),
            after: Vec::new(),
            priority: 0,
            required_count: 0,
            seen_count: 0,
        }
    }

    /// Whether the action need not be executed.
    #[must_use]
    #[inline]
    pub fn optional(&self) -> bool {
        self.flags.has(ActionFlags::OPTIONAL)
    }

    /// Whether the action has to be executed.
    #[must_use]
    #[inline]
    pub fn required(&self) -> bool {
        !self.optional()
    }

    /// Whether the action can be executed.
    #[must_use]
    #[inline]
    pub fn runnable(&self) -> bool {
        self.flags.has(ActionFlags::RUNNABLE)
    }

    /// Whether nothing is executed for it.
    #[must_use]
    #[inline]
    pub fn pseudo(&self) -> bool {
        self.flags.has(ActionFlags::PSEUDO)
    }
}

/// A relation, in the list of the later action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Input {
    /// The earlier action.
    pub first: ActionIx,
    /// Kinds that still apply.
    pub kinds: Kinds,
    /// Written to the graph as a trigger.
    pub graphed: bool,
}

/// A relation, in the list of the earlier action. Its kinds never change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Relation {
    /// The later action.
    pub then: ActionIx,
    /// The relation's original kinds.
    pub kinds: Kinds,
}

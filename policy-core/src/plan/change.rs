//! What a plan does to each service.

use crate::display::report::displayed_id;
use crate::scheduler::model::{Model, NodeIx, Role, Task};
use crate::scheduler::planned;
use core::fmt;
use serde::{Deserialize, Serialize};

/// What happens to a service, or to one copy of a clone. It is displayed as `move db from m1 to m2`.
///
/// A copy that changes both its place and its role has two changes, such as `Start` and `Promote`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Change {
    /// The service does not run, and is started.
    Start {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// The service is stopped, and not started again.
    Stop {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// The service goes to another node, also after a failure.
    Move {
        /// The service.
        service: String,
        /// Where the service runs.
        from: String,
        /// Where the service will run.
        to: String,
        /// Whether the service migrates without being stopped (`allow-migrate`).
        live: bool,
    },
    /// The service is restarted in place, because its parameters have changed or something that it needs restarts.
    Restart {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// The service has failed, and is restarted where it is.
    Recover {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// The service takes new parameters while it runs.
    Reload {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// A copy of a promotable clone is promoted.
    Promote {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
    /// A promoted copy is demoted.
    Demote {
        /// The service.
        service: String,
        /// The node.
        on: String,
    },
}

impl Change {
    /// The service that it happens to.
    #[must_use]
    pub fn service(&self) -> &str {
        self.parts().1
    }

    /// The verb, the service, and the node that it ends on.
    fn parts(&self) -> (&str, &str, &str) {
        match self {
            Change::Start { service, on } => ("start", service, on),
            Change::Stop { service, on } => ("stop", service, on),
            Change::Restart { service, on } => ("restart", service, on),
            Change::Recover { service, on } => ("recover", service, on),
            Change::Reload { service, on } => ("reload", service, on),
            Change::Promote { service, on } => ("promote", service, on),
            Change::Demote { service, on } => ("demote", service, on),

            Change::Move { service, to, live, .. } => (if *live { "migrate" } else { "move" }, service, to),
        }
    }

    /// The action that completes it, and the node of that action.
    pub(super) fn last_action(&self) -> (Task, &str) {
        let task = match self {
            Change::Start { .. } | Change::Move { .. } | Change::Restart { .. } | Change::Recover { .. } => Task::Start,
            Change::Stop { .. } => Task::Stop,
            Change::Reload { .. } => Task::ReloadAgent,
            Change::Promote { .. } => Task::Promote,
            Change::Demote { .. } => Task::Demote,
        };
        (task, self.parts().2)
    }

    /// The changes in one row of the transition summary [SM-6.3].
    pub(super) fn of(m: &Model, row: &planned::Change) -> impl Iterator<Item = Change> + use<> {
        let (r, word) = (row.resource, row.word);
        let name = |node: Option<NodeIx>| node.map(|node| m.node_name(node).to_owned());
        let service = displayed_id(m, r).to_owned();
        let (from, to) = match word {
            "Stop" => (row.details.iter().find(|(key, _)| *key == "node").map(|(_, node)| node.clone()), None),
            _ => (name(m.current_node(r)), name(m[r].assigned_node())),
        };
        let (was_promoted, is_promoted) = (m[r].role == Role::Promoted, m[r].next_role == Role::Promoted);
        let keeps_role = was_promoted == is_promoted && from == to && word != "Re-promote";
        let demote = from
            .clone()
            .filter(|_| was_promoted && !keeps_role)
            .map(|on| Change::Demote { service: service.clone(), on });
        let promote = to
            .clone()
            .filter(|_| is_promoted && !keeps_role)
            .map(|on| Change::Promote { service: service.clone(), on });
        let main = match (from, to, word) {
            (None, Some(on), _) => Some(Change::Start { service, on }),
            (Some(on), None, _) => Some(Change::Stop { service, on }),
            (Some(from), Some(to), _) if from != to => {
                Some(Change::Move { service, from, to, live: word == "Migrate" })
            }
            (Some(on), _, "Restart") => Some(Change::Restart { service, on }),
            (Some(on), _, "Recover") => Some(Change::Recover { service, on }),
            (Some(on), _, "Reload") => Some(Change::Reload { service, on }),
            _ => None,
        };
        [demote, main, promote].into_iter().flatten()
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, service, node) = self.parts();
        match self {
            Change::Move { from, .. } => write!(f, "{verb} {service} from {from} to {node}"),
            _ => write!(f, "{verb} {service} on {node}"),
        }
    }
}

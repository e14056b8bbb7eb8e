//! Aborts of a transition ([CT-5.10]).

use crate::coordinator::transition::{Completion, Exempt, INFINITY, Transition};

/// Why and how a transition is aborted.
#[derive(Clone, Debug)]
pub(crate) struct Abort {
    priority: i32,
    completion: Completion,
    reason: String,
    exempt: Exempt,
}

impl Abort {
    pub(crate) fn new(priority: i32, completion: Completion, reason: &str) -> Self {
        Abort { priority, completion, reason: reason.to_owned(), exempt: Exempt::Nothing }
    }

    /// Highest priority, schedule again.
    pub(crate) fn restart(reason: &str) -> Self {
        Abort::new(INFINITY, Completion::Restart, reason)
    }

    /// An abort because a remote node has joined. Other connections still start.
    pub(crate) fn for_remote(reason: &str) -> Self {
        Abort { exempt: Exempt::Connections, ..Abort::restart(reason) }
    }

    /// The same abort, except that probes still start.
    pub(crate) fn except_probes(self) -> Self {
        Abort { exempt: Exempt::ConnectionsAndProbes, ..self }
    }

    pub(crate) fn into_reason(self) -> String {
        self.reason
    }

    /// Returns whether the transition runs.
    pub(super) fn apply_to(&self, transition: &mut Transition) -> bool {
        transition.abort_except(self.exempt, self.priority, self.completion, &self.reason)
    }
}

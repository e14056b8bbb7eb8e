//! The meta-data of agents, and the operations that wait for it ([CT-6.1] step 4).

use super::agent::agent_of;
use super::{AgentKey, AgentMeta, Operation};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Operations wait only for an agent about which no answer has come yet.
#[derive(Clone, Debug, Default)]
pub(super) struct AgentCache {
    /// `None`: the agent has no meta-data.
    known: BTreeMap<AgentKey, Option<Arc<AgentMeta>>>,
    waiting: BTreeMap<AgentKey, Vec<Operation>>,
}

impl AgentCache {
    /// The meta-data on which the result of an operation depends, if it is known.
    pub(super) fn get(&self, operation: &Operation) -> Option<Arc<AgentMeta>> {
        self.of(&agent_of(&operation.agent, &operation.task)?)
    }

    pub(super) fn of(&self, agent: &AgentKey) -> Option<Arc<AgentMeta>> {
        self.known.get(agent)?.clone()
    }

    /// Whether the executor of an operation has to be asked for the meta-data. A start reads it again.
    pub(super) fn must_ask(&self, agent: &AgentKey, operation: &Operation) -> bool {
        // Another host may be dead, and never answer.
        let is_asked = || self.waiting.get(agent).is_some_and(|all| all.iter().any(|it| it.remote == operation.remote));
        (!self.known.contains_key(agent) || operation.task == "start") && !is_asked()
    }

    /// Returns an operation that can be executed now, and keeps one that has to wait.
    pub(super) fn admit(&mut self, agent: AgentKey, operation: Operation) -> Option<Operation> {
        if self.known.contains_key(&agent) {
            debug_assert!(!self.waiting.contains_key(&agent), "an operation overtakes others of {agent:?}");
            return Some(operation);
        }
        self.waiting.entry(agent).or_default().push(operation);
        None
    }

    /// Records an answer. Returns the operations that have waited for it.
    pub(super) fn learn(&mut self, agent: AgentKey, meta: Option<AgentMeta>) -> Vec<Operation> {
        let waiting = self.waiting.remove(&agent).unwrap_or_default();
        // A host that is lost, or lacks the agent, does not undo the answer of another.
        let known = self.known.entry(agent).or_default();
        *known = meta.map(Arc::new).or(known.take());
        waiting
    }

    /// Removes an operation from those that wait. Returns whether it was there.
    pub(super) fn withdraw(&mut self, operation: &Operation) -> bool {
        let same = |o: &Operation| o.call == operation.call && o.remote == operation.remote;
        let waiting = self.waiting.values_mut().find(|all| all.iter().any(same));
        waiting.map(|all| all.retain(|o| !same(o))).is_some()
    }
}

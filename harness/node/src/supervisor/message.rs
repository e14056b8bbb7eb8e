//! What a node tells its supervisor. Both run the same release, but [recorded](Message::is_recorded) messages are a
//! stored format.

use crate::cib::configuration_of;
use crate::context::Context;
use crate::inventory::{Inventory, Resource};
use agents::standard::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the scheduler needs to plan a shutdown of this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    pub(super) id: u32,
    pub(super) name: String,
    /// The CIB without its status section.
    pub(super) cib: String,
    pub(super) utc_offset: i32,
    /// Corosync would log each notice as a bad packet.
    pub(super) beside_pacemaker: bool,
}

/// The reason for a deliberate exit of a node. It is not restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExitReason {
    /// The node has left the cluster cleanly.
    Left,
    /// Another process of this node takes over, with a supervisor of its own.
    Replaced,
    /// The node has not stopped its resources.
    StaysDown,
}

/// A message of a node to its supervisor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Message {
    /// The node is up and working.
    Serving,
    /// The node has joined a cluster with quorum, whose coordinator will probe its resources.
    Joined,
    /// The configuration has changed.
    Configured(Configuration),
    /// Whether other nodes may rely on this machine's watchdog. The disk may be too full to tell.
    WatchdogFencing(bool),
    /// This resource may be active.
    Active(String, Resource),
    /// This resource is stopped.
    Inactive(String),
    /// An agent that [changes its resource](super::changes_resource) has started. It would outlive the node.
    AgentStarted {
        /// The node's number for it.
        run: RunId,
        /// The agent's process id.
        process: u32,
        /// The timeout of its operation.
        timeout_ms: u64,
    },
    /// The agent of this run has ended.
    AgentEnded(RunId),
    /// The node is about to end.
    Ends(ExitReason),
    /// Whether the node has quorum as the last one of two.
    LastOfTwo(bool),
}

impl Message {
    /// Whether the next process of the node needs it.
    pub fn is_recorded(&self) -> bool {
        matches!(self, Message::Active(..) | Message::Inactive(_) | Message::WatchdogFencing(_) | Message::LastOfTwo(_))
    }
}

/// The state accumulated from a node's messages.
#[derive(Clone, Debug, Default)]
pub struct NodeState {
    pub(super) serving: bool,
    pub(super) joined: bool,
    pub(crate) watchdog_fencing: bool,
    pub(crate) is_last_of_two: bool,
    pub(super) configuration: Option<Configuration>,
    pub(crate) resources: BTreeMap<String, Resource>,
    /// Process id and timeout of each agent.
    pub(super) agents: BTreeMap<RunId, (u32, u64)>,
    pub(super) exit_reason: Option<ExitReason>,
}

impl NodeState {
    /// Handles the next message.
    pub fn apply(&mut self, message: Message) {
        match message {
            Message::Serving => self.serving = true,
            Message::WatchdogFencing(on) => self.watchdog_fencing = on,
            Message::LastOfTwo(is) => self.is_last_of_two = is,
            Message::Joined => self.joined = true,
            Message::Configured(configuration) => self.configuration = Some(configuration),
            Message::Active(name, resource) => _ = self.resources.insert(name, resource),
            Message::Inactive(name) => _ = self.resources.remove(&name),
            Message::AgentStarted { run, process, timeout_ms } => _ = self.agents.insert(run, (process, timeout_ms)),
            Message::AgentEnded(run) => _ = self.agents.remove(&run),
            Message::Ends(exit_reason) => self.exit_reason = Some(exit_reason),
        }
    }

    /// Messages that bring a new supervisor to this state.
    pub fn replay(&self) -> Vec<Message> {
        let mut all = Vec::new();
        all.extend(self.serving.then_some(Message::Serving));
        all.extend(self.joined.then_some(Message::Joined));
        all.extend(self.watchdog_fencing.then_some(Message::WatchdogFencing(true)));
        all.extend(self.is_last_of_two.then_some(Message::LastOfTwo(true)));
        all.extend(self.configuration.clone().map(Message::Configured));
        all.extend(self.resources().map(|(name, resource)| Message::Active(name, resource)));
        for (&run, &(process, timeout_ms)) in &self.agents {
            all.push(Message::AgentStarted { run, process, timeout_ms });
        }
        all.extend(self.exit_reason.map(Message::Ends));
        all
    }

    /// The resources that may be active.
    pub fn resources(&self) -> impl Iterator<Item = (String, Resource)> {
        self.resources.iter().map(|(name, resource)| (name.clone(), resource.clone()))
    }
}

/// The exit code of a node that must not be restarted automatically.
pub(crate) const STAY_DOWN: u8 = 100;

/// The next change to record.
pub(crate) fn poll_change(inventory: &mut Inventory) -> Option<Message> {
    Some(match inventory.poll_change()? {
        (name, Some(entry)) => Message::Active(name.to_string(), Resource::of(entry)),
        (name, None) => Message::Inactive(name.to_string()),
    })
}

impl Configuration {
    pub(crate) fn of(cx: &Context<'_>) -> Configuration {
        Configuration {
            id: cx.config.id,
            name: cx.config.name.clone(),
            cib: configuration_of(cx.cib()).write(),
            utc_offset: cx.utc_offset,
            beside_pacemaker: cx.is_beside_pacemaker(),
        }
    }
}

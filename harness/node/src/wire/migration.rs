//! The messages between the two ends of a live migration.

use crate::inventory::Definition;
use policy_core::coordinator::controller::NodeId;
use serde::{Deserialize, Serialize};

/// The incarnation of the node that announces a migration, and its number for it.
pub(crate) type Id = (u32, u64);

/// A message between the two ends of a migration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message(pub(crate) Content);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Content {
    /// To the target, or to the member that is connected to it.
    Announcement {
        to: NodeId,
        id: Id,
        remote: Option<String>,
        resource: String,
        definition: Definition,
    },
    Answer {
        to: NodeId,
        id: Id,
        is_recorded: bool,
    },
}

/// A message of each kind, for the test that pins their bytes.
#[cfg(test)]
pub(crate) fn samples() -> [Message; 2] {
    let agent = agents::standard::AgentName::ocf("heartbeat", "Xen");
    let definition = serde_json::from_value(serde_json::json!({"agent": agent, "parameters": {"a": "b"}})).unwrap();
    let (id, remote, resource) = ((300, 7), Some("far".to_owned()), "vm".to_owned());
    [
        Content::Announcement { to: 2, id, remote, resource, definition },
        Content::Answer { to: 1, id, is_recorded: true },
    ]
    .map(Message)
}

//! The messages about the promises of watchdogs.

use harness_ownership::watchdogs;
use policy_core::coordinator::controller::NodeId;
use serde::{Deserialize, Serialize};
/// A message about watchdogs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message(pub(crate) Content);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Content {
    Promises(watchdogs::Message),
    /// The sender is about to leave, and to take its votes along.
    Leaving,
    /// The sender is not reset if this node leaves, or cannot prevent that.
    Ready(NodeId),
}

/// A message of each kind, for the test that pins their bytes.
#[cfg(test)]
pub(crate) fn samples() -> [Message; 4] {
    let file = r#"{"1":[[8,1],{"Given":10}],"2":[[8,2],{"Withdrawn":10}],"3":[[4,3],"Ended"],"4":[[4,2],"InCib"]}"#;
    let known = watchdogs::Message::Known(serde_json::from_str(file).unwrap());
    let [known, stored] = [known, watchdogs::Message::Stored(2, (8, 2))].map(Content::Promises);
    [known, stored, Content::Leaving, Content::Ready(3)].map(Message)
}

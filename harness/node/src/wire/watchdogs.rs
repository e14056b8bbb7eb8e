//! The messages about the leases of watchdogs, other than their [requests](crate::ring::leases).

use harness_ownership::leases;
use policy_core::coordinator::controller::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A message about watchdogs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message(pub(crate) Content);

impl Message {
    /// Its second field: the totals of a table, if there are any.
    pub(super) fn totals(&self) -> Option<BTreeMap<u32, u64>> {
        let Content::Declarations(leases::Message::Known(table)) = &self.0 else { return None };
        Some(table.totals()).filter(|totals| !totals.is_empty())
    }

    pub(super) fn with_totals(mut self, totals: &BTreeMap<u32, u64>) -> Message {
        if let Content::Declarations(leases::Message::Known(table)) = &mut self.0 {
            table.set_totals(totals);
        }
        self
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Content {
    Declarations(leases::Message),
    /// The sender is about to leave, and to take its votes along.
    Leaving,
    /// The sender is not reset if this node leaves, or cannot prevent that.
    Ready(NodeId),
}

/// A message of each kind, for the test that pins their bytes.
#[cfg(test)]
pub(crate) fn samples() -> [Message; 4] {
    let file = r#"{"1":[[8,1],{"Given":10}],"2":[[8,2],{"Withdrawn":10}],"3":[[4,3],"Ended"],"4":[[4,2],"InCib"]}"#;
    let known = leases::Message::Known(serde_json::from_str(file).unwrap());
    let [known, stored] = [known, leases::Message::Stored(2, (8, 2))].map(Content::Declarations);
    [known, stored, Content::Leaving, Content::Ready(3)].map(Message)
}

//! Batches of operation requests.

use policy_core::coordinator::controller::{self, NodeId};
use serde::{Deserialize, Serialize};

/// A batch of operation requests for one node, which handles them as separate messages. Batches are sent only if all
/// members have announced support for them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Orders {
    pub(crate) to: NodeId,
    pub(crate) all: Vec<controller::Message>,
}

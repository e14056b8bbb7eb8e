//! A node's slot on the shared disk: a block of 4096 bytes at its position in the node list [QG-4.9].

#[cfg(feature = "disk")]
mod block;

use crate::wire::{NodeId, RingId};

/// Bytes of a slot on the disk.
pub const SLOT_BYTES: usize = 4096;

/// A node's slot on the shared disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slot {
    /// Who.
    pub node: NodeId,
    /// The node's ring.
    pub ring: RingId,
    /// The members of the node's ring, at most 1009.
    pub members: Vec<NodeId>,
    /// Grows with every write. If it does not change, the node is not running.
    pub generation: u64,
    /// The node's score; higher is better.
    pub score: i64,
    /// Whether the node has stopped voting for this ring, or has not begun.
    pub silent: bool,
}

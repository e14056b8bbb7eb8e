//! The formats of typed values that the members of one view have announced. [SV-22.1]

use crate::wire::NodeId;
use std::collections::BTreeSet;

/// The newest format of typed values.
const TYPED: u8 = 2;

/// It ends with its view, because a member may return with an older release.
#[derive(Default)]
pub(in crate::services) struct Formats {
    is_announced: bool,
    upgraded: BTreeSet<NodeId>,
}

impl Formats {
    /// The format that this member reads, unless it has announced that already.
    pub(in crate::services) fn announce(&mut self) -> Option<u8> {
        (!std::mem::replace(&mut self.is_announced, true)).then_some(TYPED)
    }

    pub(in crate::services) fn note(&mut self, from: NodeId, typed: u8) {
        self.upgraded.extend((typed >= TYPED).then_some(from));
    }

    /// Whether a member reads the newest format.
    pub(in crate::services) fn is_upgraded(&self, node: &NodeId) -> bool {
        self.upgraded.contains(node)
    }
}

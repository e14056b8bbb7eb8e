//! What a member records about how its cluster began. It tells a directory that is still empty from one that has lost
//! its data, and one restore of a backup from the next. [SV-19.1]

use super::ClusterId;
use super::codec::wire;

/// Part of the commit record. The default is encoded as zeros, which is what release 0.4.0 wrote in its place.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Provenance {
    /// No majority is known to have stored the cluster's first view, so empty voters may have lost nothing.
    pub(super) bootstrapping: bool,
    /// The backup that the cluster was restored from, until all voters have stored a later state.
    pub(super) backup: Option<ClusterId>,
    /// The last ring that continued without a majority of trusted replicas, and may have lost changes; 0 if none did.
    pub(super) forced_ring: u64,
}

wire!(struct Provenance { bootstrapping, backup, forced_ring });

//! The handles for locks, maps, jobs, events, shards, placement and backups.

pub(crate) mod backup;
pub(crate) mod errors;
pub(crate) mod events;
pub(crate) mod jobs;
pub(crate) mod limits;
pub(crate) mod lock;
pub(crate) mod map;
#[cfg(feature = "placement")]
pub(crate) mod placement;
pub(crate) mod shards;
pub(crate) mod transaction;
pub(crate) mod typed_map;

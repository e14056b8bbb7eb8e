//! Requests of administrators to a running ring, and the configuration versions of its members.
//!
//! [`Control`] kills nodes, shuts down, reloads and changes keys, for `corosync-cfgtool`. [`ConfigVersions`] makes sure
//! that the nodes of a ring have the same `config_version`. Both are services of the ring, and their messages are
//! ordered like all others.

mod service;
mod versions;

pub use service::{Control, ControlMessage, ControlOutput, CryptoPhase, ShutdownFlag};
pub use versions::{Announcement, ConfigVersion, ConfigVersions, VersionOutput};

//! Commands that run a ring member, and the tools for ring and quorum.

mod access;
pub(crate) mod cfgtool;
pub(crate) mod cmapctl;
pub(crate) mod conf;
pub(crate) mod corosync;
#[cfg(test)]
mod corpus;
pub(crate) mod cpgtool;
mod daemon;
pub(crate) mod distribution;
pub(crate) mod keygen;
pub(crate) mod logger;
pub(crate) mod member;
pub(crate) mod notifyd;
pub(crate) mod qnetd;
pub(crate) mod quorumtool;

pub use cfgtool::corosync_cfgtool;
pub use cmapctl::corosync_cmapctl;
pub use corosync::corosync;
pub use cpgtool::corosync_cpgtool;
pub(crate) use distribution::{DistributionError, Members};
pub use keygen::corosync_keygen;
pub use member::ring;
pub use notifyd::corosync_notifyd;
pub use qnetd::corosync_qnetd;
pub use quorumtool::corosync_quorumtool;

//! Commands that run a ring member, and the tools for ring and quorum.

mod access;
mod cfgtool;
mod cmapctl;
pub(crate) mod conf;
mod corosync;
#[cfg(test)]
mod corpus;
mod cpgtool;
mod daemon;
mod getopt;
mod keygen;
pub(crate) mod logbook;
mod member;
mod notifyd;
mod qnetd;
mod quorumtool;
mod spread;

#[doc(hidden)]
pub use cfgtool::OPTIONS as CFGTOOL;
pub use cfgtool::corosync_cfgtool;
#[doc(hidden)]
pub use cmapctl::OPTIONS as CMAPCTL;
pub use cmapctl::corosync_cmapctl;
#[doc(hidden)]
pub use conf::text as conf_text;
#[doc(hidden)]
pub use corosync::OPTIONS as COROSYNC;
pub use corosync::corosync;
#[doc(hidden)]
pub use cpgtool::OPTIONS as CPGTOOL;
pub use cpgtool::corosync_cpgtool;
#[doc(hidden)]
pub use keygen::OPTIONS as KEYGEN;
pub use keygen::corosync_keygen;
#[doc(hidden)]
pub use member::Arguments as RingArguments;
pub use member::ring;
#[doc(hidden)]
pub use notifyd::OPTIONS as NOTIFYD;
pub use notifyd::corosync_notifyd;
#[doc(hidden)]
pub use qnetd::OPTIONS as QNETD;
pub use qnetd::corosync_qnetd;
#[doc(hidden)]
pub use quorumtool::OPTIONS as QUORUMTOOL;
pub use quorumtool::corosync_quorumtool;
#[doc(hidden)]
pub use spread::{Members, Spread, Unspread};

//! The simulated machines and what connects them: power, clocks, disks, processes and the network.

pub(crate) mod arbiter;
pub(crate) mod clock;
pub(crate) mod corosync_conf;
mod detailed_model;
pub(crate) mod disk;
mod dispatch;
pub(crate) mod driver;
pub(crate) mod host;
pub(crate) mod network;
pub(crate) mod observer;
pub(crate) mod pacemaker;
pub(crate) mod remote;
mod sbd;
pub(crate) mod supervision;
mod takeover;
#[cfg(test)]
mod unsupported;
pub(crate) mod watchdog;

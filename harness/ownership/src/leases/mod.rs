//! The leases under which watchdogs are fed ([OW-10]).
//!
//! A machine that may run something feeds its watchdog only for a while after it has sent a request that a quorum has
//! acknowledged ([`Renewal`]). Its node has declared how long that can keep it alive ([`Declarations`]). So the others
//! know that it is off once they have had quorum for longer than that, and have heard no request ([`Waits`]).

mod declarations;
mod renewal;
#[cfg(test)]
mod tests;
mod waits;

pub use declarations::{Declaration, Declarations, Message, Output, ResetTime, Stored, Table, Votes};
pub use renewal::{Renewal, Request};
pub use waits::Waits;

use std::time::Duration;

/// How often a node asks for its lease.
pub const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

//! The barrier after each membership change: the services exchange their state one after another, in step on all
//! members, before new application messages are sent. [TM-14.3]

mod barrier;
mod service;

pub use barrier::{Step, Synchroniser};
pub use service::{Outgoing, Progress, Service, ServiceId, ServiceMessage, SyncPhase};

//! Quorum: the calculation of votes as pure functions, the service that uses it, and quorum devices.
//!
//! Start with [`Quorum`], which needs only a list of nodes. A [`Member`](crate::Member) takes it with
//! [`Config::quorum`](crate::Config::quorum()).
//!
//! [`threshold`] and [`decide`] compute from votes, expected votes and options whether a partition has quorum.
//! [`VoteQuorum`] keeps their inputs the same on all members of a ring, and [`QuorumView`] passes the result to users.

mod agreement;
pub mod arbiter;
mod calculator;
mod custom;
mod device;
mod device_slot;
mod disk;
mod fixed;
mod log;
mod messages;
mod options;
mod output;
mod ping;
mod recalculation;
mod records;
mod requests;
mod service;
mod slot;
mod tie_breaker;
mod view;
mod wire;

pub use calculator::{Change, Decision, Electorate, History, Situation, Threshold, Voter, decide, threshold};
pub use device::{Device, DeviceInput, DeviceOutput};
pub use device_slot::{ARBITER_HAS_LEASES, ARBITER_KEPT_VOTE};
pub use disk::SharedDisk;
pub use fixed::Quorum;
pub use log::{Level, LogLine};
pub use options::{DeviceOptions, Options, Refusal, Roster};
pub use output::{Info, Output};
pub use ping::{PingRule, PingTarget};
pub use records::{NodeState, Record};
pub use service::VoteQuorum;
pub use slot::{SLOT_BYTES, Slot};
pub use tie_breaker::TieBreaker;
pub use view::{QuorumView, ViewOutput};
pub use wire::{Flags, Message, Parameter};

const SUBSYSTEM: &str = "VOTEQ";

//! The scheduler decides what should run where. It is a pure function from a CIB document and a time to a [`Schedule`].
//!
//! [`schedule`](fn@schedule) is a sequence of passes, each of which reads the results of the earlier ones:
//!
//! | Pass | Question | Module |
//! | --- | --- | --- |
//! | 1 | what is configured? | [`config`] |
//! | 2 | what has happened so far? | [`status`] |
//! | 3 | where should everything be? | [`placement`] |
//! | 4 | which actions lead there? | [`actions`] |
//! | 5 | in which order? | [`ordering`], [`collectives`] |
//! | 6 | how is it written down, to be carried out? | [`graph`] |
//!
//! They share one [`model`] of the cluster.

pub mod actions;
pub mod collectives;
pub mod config;
mod expiry;
pub mod fencing;
pub mod graph;
pub mod model;
pub mod ordering;
pub mod placement;
pub(crate) mod planned;
mod prepare;
mod schedule;
pub(crate) mod sources;
pub mod status;

pub use prepare::{PrepareError, ScheduleRequest, prepare, prepare_for};
pub use schedule::{Error, Options, Schedule, schedule};

//! The scheduler decides what should run where. It is a pure function from a CIB document and a time to a [`Schedule`].
//!
//! [`schedule`](crate::pacemaker::schedule) is a sequence of passes, each of which reads the results of the
//! earlier ones:
//!
//! | Pass | Question | Module |
//! | --- | --- | --- |
//! | 1 | what is configured? | [`config`] |
//! | 2 | what has happened so far? | [`status`] |
//! | 3 | where should everything be? | [`placement`] |
//! | 4 | which actions lead there? | [`actions`] |
//! | 5 | in which order? | `ordering`, `collectives` |
//! | 6 | how is it written down, to be carried out? | [`graph`] |
//!
//! They share one [`model`] of the cluster. Their result is Pacemaker's plan. [`plan_transition`] checks and corrects
//! it for execution.

pub mod actions;
#[doc(hidden)]
pub mod choices;
pub(crate) mod collectives;
pub mod config;
mod expiry;
pub mod fencing;
pub mod graph;
#[doc(hidden)]
pub mod holdings;
pub mod model;
pub(crate) mod ordering;
pub mod placement;
pub(crate) mod planned;
pub(crate) mod planner;
mod prepare;
#[doc(hidden)]
pub mod safety_settings;
pub(crate) mod schedule;
pub(crate) mod sources;
pub mod status;
mod strict;
mod survivors;

pub use placement::switchovers::Switchover;
#[doc(hidden)]
pub use planner::reprobes::Reprobes;
pub use planner::{PlanContext, TransitionPlan, plan_transition};
pub use prepare::{PrepareError, ScheduleRequest, prepare};
pub use schedule::{Error, Options, Schedule};

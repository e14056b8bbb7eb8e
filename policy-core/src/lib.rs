//! Decides which services run on which nodes, and the steps that lead there, as Pacemaker's scheduler does.
//!
//! ```
//! use policy_core::Cluster;
//!
//! let cluster = Cluster::new().online("m1").online("m2").offline("m5")
//!     .service("db", "ocf:heartbeat:pgsql").service("web", "ocf:heartbeat:nginx")
//!     .order("db", "web").prefers("db", "m2", 100);
//! let now = std::time::SystemTime::now();
//! let plan = cluster.plan(now)?;
//! assert_eq!(plan.place("db"), Some("m2"));
//! assert_eq!(plan.to_string(), "start db on m2\nstart web on m1");
//!
//! let without_m2 = plan.apply().lost("m2").fenced("m2").plan(now)?;
//! assert_eq!(without_m2.difference(&plan).to_string(), "db: m2 -> m1");
//! # Ok::<(), policy_core::ClusterError>(())
//! ```
//!
//! - A [`Cluster`] has nodes, services, groups and clones, their constraints, and what runs at the moment. It is built
//!   with calls, from the text of `crm configure` or from a CIB, and can be written as either.
//! - Its [`Plan`] says where everything will run and why, with each [`Change`], the [`Step`]s in order, and any
//!   [`Problem`].
//! - A program that carries it out begins the steps that are [ready](Plan::ready), and reports them with
//!   [`Cluster::begun`] and [`Cluster::ended`].
//!
//! Planning does no I/O: the same calls and the same times give the same plans.
//!
//! Below these, [`prepare`] and [`plan_transition`] turn a CIB into scores and a transition graph, which can be
//! converted for `petgraph`. [`coordinator`] carries out such graphs in a running cluster, and [`display`] prints what
//! `crm_mon` and `crm_simulate` do. [`pacemaker`] has Pacemaker's own plan.
//!
//! Tags in brackets cite the rules in [`behaviour`]. What differs from Pacemaker is listed in `docs/differences.md` of
//! the repository.

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod cluster;
pub mod coordinator;
pub mod display;
mod plan;
pub mod scheduler;

/// Pacemaker's plan, for comparisons and for tools that show it. Do not execute it: it can be unsafe, or never finish.
pub mod pacemaker {
    pub use crate::scheduler::schedule::schedule;
}

#[doc(hidden)]
pub use cluster::copies;
pub use cluster::{
    Cluster, ClusterError, INFINITY, Node, NodeState, Role, Service, StepResult, Time, decode_name, encode_name,
};
pub use plan::{
    Change, Cycle, Difference, Misconfiguration, Notice, Omission, Place, Plan, Problem, Shift, Step, Verdict, Why,
};
pub use scheduler::model::Cause;
pub use scheduler::{Error, Options, PlanContext, PrepareError, Schedule, TransitionPlan, plan_transition, prepare};

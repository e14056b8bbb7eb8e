//! Decides which services run on which nodes, and the steps that lead there, as Pacemaker's scheduler does.
//!
//! ```
//! use policy_core::Cluster;
//!
//! let cluster = Cluster::new().online("m1").online("m2").lost("m5")
//!     .service("db", "ocf:heartbeat:pgsql").service("web", "ocf:heartbeat:nginx")
//!     .order("db", "web").prefers("db", "m2", 100);
//! let now = std::time::SystemTime::now();
//! let plan = cluster.plan(now)?;
//! assert_eq!(plan.place("db"), Some("m2"));
//! assert_eq!(plan.to_string(), "start db on m2\nstart web on m1");
//!
//! let without_m2 = plan.apply().lost("m2").plan(now)?;
//! assert_eq!(without_m2.difference(&plan).to_string(), "db: m2 -> m1");
//! # Ok::<(), policy_core::ClusterError>(())
//! ```
//!
//! - A [`Cluster`] has nodes, services, groups and clones, their constraints, and what runs at the moment. It is built
//!   with calls, from the text of `crm configure` or from a CIB, and can be written as either.
//! - Its [`Plan`] says where everything will run and why, with each [`Change`], the [`Step`]s in order, and any
//!   [`Problem`].
//!
//! Planning does no I/O and keeps no state: the same cluster at the same time gives the same plan.
//!
//! Below these, [`prepare`] and [`schedule`] turn a CIB into scores and Pacemaker's transition graph, which can be
//! converted for `petgraph`. [`coordinator`] carries out such graphs in a running cluster, and [`display`] prints what
//! `crm_mon` and `crm_simulate` do.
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

pub use cluster::{Cluster, ClusterError, INFINITY, Time, decode_name, encode_name};
pub use plan::{Change, Circle, Difference, Place, Plan, Problem, Shift, Step};
pub use scheduler::{
    Error, Options, PlanContext, PrepareError, Schedule, TransitionPlan, plan_transition, prepare, schedule,
};

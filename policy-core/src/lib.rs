//! Decides which resources run where, and carries that out: the scheduler as a pure function, transitions, and the coordinator.
//!
//! The scheduler reads a CIB document and computes the actions that are necessary: `cib × time → Schedule`. It has no state
//! between two runs, no clock and no I/O; the same document at the same time gives the same [`Schedule`], bit for bit.
//!
//! ```toml
//! [dependencies]
//! cib-core = "0.3"
//! policy-core = "0.3"
//! ```
//!
//! ```
//! use cib_core::xml::Document;
//! use policy_core::{Options, schedule};
//!
//! let cib = Document::parse(
//!     r#"<cib have-quorum="1" validate-with="pacemaker-4.0">
//!          <configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/>
//!        </cib>"#,
//! )
//! .unwrap();
//! let schedule = schedule(&cib, &Options::at(1_700_000_000)).unwrap();
//! assert!(schedule.graph.synapses.is_empty());
//! ```
//!
//! The stored document of a cluster may follow an older schema: [`prepare`] converts it into one that can be scheduled.
//!
//! The crate has three parts: [`scheduler`] decides, [`coordinator`] carries out the decisions, and [`display`] shows them to people.
//!
//! # What differs from Pacemaker
//!
//! The scheduler gives the same answers. For differences of a running cluster, and their reasons, see
//! [`controller`](coordinator::controller).

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

mod cluster;
pub mod coordinator;
pub mod display;
mod plan;
pub mod scheduler;

pub use cluster::{Cluster, ClusterError, INFINITY, Time};
pub use plan::{Change, Circle, Difference, Place, Plan, Problem, Shift, Step};
pub use scheduler::{Error, Options, PrepareError, Schedule, prepare, prepare_for, schedule};

/// Keeps the module names of the first release.
macro_rules! moved {
    ($($note:literal $wing:ident { $($old:ident),* $(,)? })*) => {$($(
        #[doc(hidden)]
        #[deprecated(since = "0.2.0", note = $note)]
        pub mod $old {
            pub use crate::$wing::$old::*;
        }
    )*)*};
}

moved! {
    "moved into `policy_core::scheduler`"
    scheduler { actions, collectives, config, graph, model, ordering, placement, status }

    "moved into `policy_core::coordinator`"
    coordinator { attributes, controller, transition }

    "moved into `policy_core::display`"
    display { report, simulate }
}

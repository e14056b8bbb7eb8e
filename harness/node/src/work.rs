//! Long computations on a snapshot. A driver can run them in another thread while everything else continues.

use crate::schedule::{Leaving, PlanError, plan, prepare_and_plan};
use crate::{Plan, Reply};
use cib_core::cib::{Cib, Code, Request};
use cib_core::xml::Document;
use policy_core::coordinator::controller::ScheduleRequest;
use policy_core::scheduler::graph::Action;
use policy_core::{Options, PlanContext};
use std::sync::Arc;

/// A computation that can run in any thread.
#[derive(Clone, Debug)]
pub struct Work(pub(crate) Task);

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "few at a time, and their documents are far larger")]
pub(crate) enum Task {
    /// Run the scheduler.
    Schedule {
        request: Box<ScheduleRequest>,
        stored: Document,
        context: PlanContext,
        options: Options,
        leaving: Option<Leaving>,
    },
    /// A CIB query.
    Query { number: u64, cib: Arc<Cib>, request: Box<Request> },
}

/// The result of a [`Work`].
#[derive(Debug)]
pub struct Done(pub(crate) Outcome);

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "few at a time")]
pub(crate) enum Outcome {
    Schedule { request: Box<ScheduleRequest>, plan: Box<Result<Plan, PlanError>> },
    Query { number: u64, reply: Reply },
}

impl Done {
    /// The resulting plan of a scheduler run. A simulation may alter it to inject bugs.
    pub fn plan(&mut self) -> Option<&mut Plan> {
        match &mut self.0 {
            Outcome::Schedule { plan, .. } => plan.as_mut().as_mut().ok(),
            Outcome::Query { .. } => None,
        }
    }
}

impl Work {
    /// The result to pass on if the computation panicked, so that the cluster, or the client that asked, is told
    /// instead of waiting forever.
    pub fn given_up(&self) -> Done {
        Done(match &self.0 {
            Task::Schedule { request, .. } => {
                Outcome::Schedule { request: request.clone(), plan: Box::new(Err(PlanError::Panicked)) }
            }
            Task::Query { number, .. } => {
                Outcome::Query { number: *number, reply: Reply::Cib { result: Err(Code::Error), output: None } }
            }
        })
    }

    /// The input of a scheduler run: the stored CIB, and the nodes that are shutting down, with their request times. A
    /// simulation may alter it to inject bugs.
    pub fn scheduled(&mut self) -> Option<(&mut Document, &mut Vec<(u32, u64)>)> {
        match &mut self.0 {
            Task::Schedule { request, stored, .. } => Some((stored, &mut request.leaving)),
            Task::Query { .. } => None,
        }
    }

    /// The actions of earlier transitions that a scheduler run has to respect. A simulation may alter them, too.
    pub fn unfinished_actions(&mut self) -> Option<&mut Vec<Action>> {
        match &mut self.0 {
            Task::Schedule { context, .. } => Some(&mut context.unfinished),
            Task::Query { .. } => None,
        }
    }

    /// Runs the computation. The same work always gives the same result.
    pub fn perform(self) -> Done {
        Done(match self.0 {
            Task::Schedule { request, stored, context, options, leaving } => {
                let plan = Box::new(plan(stored, &request, context, &options, leaving.as_ref()));
                Outcome::Schedule { request, plan }
            }
            Task::Query { number, cib, request } => {
                let outcome = cib.query(&request);
                Outcome::Query { number, reply: Reply::Cib { result: outcome.result, output: outcome.output } }
            }
        })
    }
}

/// The state of a node at one moment, to ask what the scheduler would order then.
#[derive(Debug)]
pub struct Snapshot {
    pub(crate) stored: Arc<Cib>,
    pub(crate) request: ScheduleRequest,
    pub(crate) context: PlanContext,
    pub(crate) options: Options,
}

impl Snapshot {
    /// The digest of the node's copy of the CIB, as [`cib_digest`](crate::Services::cib_digest).
    pub fn cib_digest(&self) -> String {
        self.stored.digest()
    }

    /// The resources whose units must not be enabled.
    #[doc(hidden)]
    pub fn limited_units(&self) -> std::collections::BTreeSet<crate::risks::units::LimitedUnit> {
        crate::risks::units::LimitedUnit::all(&self.stored, &self.options)
    }

    /// The actions that the scheduler would order, as operation keys with nodes; empty if the cluster is as configured.
    pub fn wanted(self) -> Vec<String> {
        let stored = Arc::unwrap_or_clone(self.stored).into_document();
        let Ok((input, plan)) = prepare_and_plan(stored, &self.request, &self.context, &self.options) else {
            return vec!["another configuration".to_owned()];
        };
        let planned = plan.outstanding(&input).into_iter().map(|action| match &action.node {
            Some(node) => format!("{} on {}", action.key, node.name),
            None => action.key.clone(),
        });
        planned.chain(plan.pending.iter().cloned()).collect()
    }
}

//! Long computations on a snapshot. A driver can run them in another thread while everything else continues.

use super::Services;
use crate::membership::Quorum;
use crate::schedule::{PlanError, plan};
use crate::{Output, Plan, Reply};
use cib_core::cib::{Cib, Code, Request};
use cib_core::xml::Document;
use policy_core::coordinator::controller::ScheduleRequest;
use policy_core::scheduler::graph::Action;
use policy_core::{Options, PlanContext};
use std::sync::Arc;
use std::time::Duration;

/// A computation that can run in any thread.
#[derive(Clone, Debug)]
pub struct Work(Task);

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "few at a time, and their documents are far larger")]
pub(crate) enum Task {
    /// Run the scheduler.
    Schedule {
        request: Box<ScheduleRequest>,
        stored: Document,
        context: PlanContext,
        options: Options,
        quorum: Option<Quorum>,
    },
    /// A CIB query.
    Query { number: u64, cib: Arc<Cib>, request: Box<Request> },
}

/// The result of a [`Work`].
#[derive(Debug)]
pub struct Done(Outcome);

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "few at a time")]
enum Outcome {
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
            Task::Schedule { request, stored, context, options, quorum } => {
                let plan = Box::new(plan(stored, &request, context, &options, quorum.as_ref()));
                Outcome::Schedule { request, plan }
            }
            Task::Query { number, cib, request } => {
                let outcome = cib.look(&request);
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
    pub(crate) newcomers: Vec<u32>,
    pub(crate) options: Options,
}

impl Services {
    /// From now on the driver does long computations, which it gets from [`Services::poll`].
    pub fn lend_work(&mut self) {
        self.offloads_work = true;
    }

    /// Handles the result of a computation.
    pub fn handle_done(&mut self, now: Duration, done: Done) {
        self.take_done(now, done);
        self.pump(now);
    }

    pub(crate) fn offload(&mut self, now: Duration, task: Task) {
        let work = Work(task);
        if self.offloads_work {
            self.work.push_back(work);
        } else {
            self.take_done(now, work.perform());
        }
    }

    fn take_done(&mut self, now: Duration, done: Done) {
        match done.0 {
            Outcome::Query { number, reply } => self.output(Output::Reply { number, reply }),
            Outcome::Schedule { request, plan } => self.planned(now, &request, *plan),
        }
    }
}

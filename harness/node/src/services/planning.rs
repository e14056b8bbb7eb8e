//! Routes between [`Planning`], the controller and the driver's computations.

use super::Services;
use crate::context::Context;
use crate::planning::{self, Output, Planning};
use crate::request::Writer;
use crate::schedule::saved_inputs::Inputs;
use crate::supervisor::Notice;
use crate::watchdog::Watchdog;
use crate::work::{Outcome, Task};
use crate::{Done, Plan, Series, Snapshot, Work, schedule};
use policy_core::coordinator::controller::ScheduleRequest;
use std::time::Duration;

impl Services {
    pub(super) fn with_planning<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Planning, &Context<'_>, &Watchdog) -> T,
    ) -> T {
        let result = input(&mut self.planning, &context!(self, now), &self.watchdog);
        self.route(|it| it.planning.outbox(), |it, output| it.on_planning(now, output));
        result
    }

    fn on_planning(&mut self, now: Duration, output: Output) {
        match output {
            Output::Write(write) => self.write_cib(now, Writer::Nobody, &[write]),
            Output::Reprobes(reference, reprobes) => self.controller.handle_reprobes(reference, reprobes),
            Output::Graph { reference, graph, source } => {
                self.controller.handle_graph(now, reference, graph, &source);
                if let Some(repetition) = self.controller.poll_repetition() {
                    self.call_attention(repetition);
                }
            }
            Output::PlanAgain(reason) => self.controller.plan_again(now, reason),
        }
    }

    /// Runs the scheduler for the controller.
    pub(super) fn schedule(&mut self, now: Duration, request: ScheduleRequest) {
        let Some(request) = self.with_planning(now, |it, cx, watchdog| it.admit(cx, watchdog, request)) else { return };
        let mut input = self.with_planning(now, |it, cx, _| it.input(cx));
        let context = self.with_ownership(now, |it, cx, _| it.prepare_plan(cx, &mut input));
        let migrations = self.ownership.open_migrations(&self.context(now));
        self.offload(now, planning::task(&self.context(now), &self.watchdog, request, input, context, migrations));
    }

    /// From now on the driver does long computations, which it gets from [`Services::poll`].
    pub fn lend_work(&mut self) {
        self.work.get_or_insert_default();
    }

    /// Handles the result of a computation.
    pub fn handle_done(&mut self, now: Duration, done: Done) {
        self.take_done(now, done);
        self.pump(now);
    }

    pub(super) fn offload(&mut self, now: Duration, task: Task) {
        match &mut self.work {
            Some(work) => work.push_back(Work(task)),
            None => self.take_done(now, Work(task).perform()),
        }
    }

    fn take_done(&mut self, now: Duration, done: Done) {
        match done.0 {
            Outcome::Query { number, reply } => self.output(crate::Output::Reply { number, reply }),
            Outcome::Schedule { request, mut plan } => {
                if let Ok(plan) = &mut *plan {
                    self.with_ownership(now, |it, cx, _| it.keep_migration_targets(cx, plan));
                    self.with_ownership(now, |it, cx, _| it.show_waiting(cx, &plan.waiting));
                }
                // The directory is Pacemaker's, which may be started again.
                let may_save = !self.peers.awaits_pacemaker(&self.last_context());
                self.with_planning(now, |it, cx, watchdog| it.handle_plan(cx, watchdog, &request, *plan, may_save));
            }
        }
    }

    /// The last plan of this node as coordinator, if it is [observed](crate::NodeConfig::observed).
    pub fn plan(&self) -> Option<&Plan> {
        self.planning.last_plan()
    }

    /// The status display, as `crm_mon` shows it, from this node's copy of the CIB; or the reason why there is none.
    pub fn status_text(&self, now: Duration) -> String {
        schedule::status_text(self.cib(), &self.context(now).scheduling())
    }

    /// Drops that plan, which in a large cluster is as large as the CIB.
    pub fn forget_plan(&mut self) {
        self.planning.forget_plan();
    }

    /// The actions that the scheduler would order now, as operation keys with nodes; empty if the cluster is as
    /// configured.
    pub fn wanted(&self, now: Duration) -> Vec<String> {
        self.snapshot(now).wanted()
    }

    /// The data that [`Services::wanted`] needs, to compute it elsewhere.
    pub fn snapshot(&self, now: Duration) -> Snapshot {
        let request = self.controller.schedule_request();
        let (cx, mut context) = (self.context(now), policy_core::PlanContext::default());
        (context.newcomers, context.outdated) = (self.ownership.newcomers(&cx), self.ownership.outdated_holdings(&cx));
        Snapshot { stored: self.replica.snapshot(), request, context, options: cx.scheduling() }
    }

    /// How many actions the scheduler would order now; 0 if the cluster is as configured.
    pub fn wanted_actions(&self, now: Duration) -> usize {
        self.wanted(now).len()
    }

    /// Makes [`Services::poll`] give the scheduler's inputs. `next` has the number with which each series continues.
    /// The log names files as `directory`, the name, and `ending`.
    pub fn keep_inputs(&mut self, directory: &str, ending: &str, next: impl IntoIterator<Item = (Series, u32)>) {
        self.planning.keep_inputs(Inputs::new(directory, ending, next.into_iter().collect()));
    }

    /// Handles a notice of a supervisor. The driver has checked that it comes from this cluster.
    pub fn handle_notice(&mut self, now: Duration, notice: Notice) {
        self.with_planning(now, |it, _, _| it.handle_notice(now, notice));
        self.pump(now);
    }
}

//! Routes between the [`Ownership`] record and the parts that feed it.

use super::Services;
use crate::context::Context;
use crate::ownership::{Output, Ownership};
use crate::watchdog::Watchdog;
use crate::wire;
use policy_core::coordinator::controller::NodeId;
use std::time::Duration;

impl Services {
    pub(super) fn with_ownership<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Ownership, &Context<'_>, &Watchdog) -> T,
    ) -> T {
        let result = input(&mut self.ownership, &context!(self, now), &self.watchdog);
        self.route_ownership(now);
        result
    }

    fn route_ownership(&mut self, now: Duration) {
        self.route(|it| it.ownership.outbox(), |it, output| it.on_ownership(now, output));
    }

    fn on_ownership(&mut self, now: Duration, output: Output) {
        match output {
            Output::Send(message) => self.send_message(&wire::Message::Ownership(message)),
            Output::Execute(operation) => self.with_machines(now, |it, cx, claims| it.execute(cx, claims, operation)),
            Output::Refuse(operation, reason) => self.controller.handle_refusal(now, &operation, &reason),
            Output::Drain => _ = self.drain_ownership(now),
            // It names one attribute, so it is never refused.
            Output::Attribute(request) => _ = self.attributes.request(request),
            Output::PlanAgain(reason) => self.controller.plan_again(now, reason),
            Output::Probe { remote, claimed, refused } => self.with_machines(now, |it, cx, claims| {
                it.probe_disputed(cx, claims, remote.as_deref(), &claimed, &refused)
            }),
            Output::ConfirmedOff(id) => self.with_watchdog(now, |it, cx| it.end_unlimited_lease(cx, id)),
        }
    }

    /// Carries out the outputs of the record. Returns whether there were any.
    pub(super) fn drain_ownership(&mut self, now: Duration) -> bool {
        self.ownership.review(&context!(self, now), &self.fencer, &self.connections);
        self.route_ownership(now);
        let (mut busy, is_leaving) = (false, self.shutdown.is_leaving());
        while self.with_ownership(now, |it, cx, watchdog| it.advance(cx, watchdog, is_leaving)) {
            busy = true;
        }
        self.controller.set_down(self.ownership.down_nodes());
        busy
    }

    pub(super) fn receive_ownership(&mut self, now: Duration, from: NodeId, message: wire::ownership::Message) {
        self.ownership.handle_message(&context!(self, now), &self.connections, from, message);
        self.route_ownership(now);
        self.machines.note_claims_changed();
    }

    pub(super) fn take_ownership_timeout(&mut self, now: Duration) {
        for (obstacle, times) in self.ownership.take_due_obstacles(&context!(self, now)) {
            self.with_ownership(now, |it, cx, _| it.review_obstacle(cx, obstacle, times));
        }
        self.with_ownership(now, |it, cx, _| it.expire_refusals(cx));
        self.with_ownership(now, |it, cx, _| it.expire_migrations(cx));
    }

    /// Call this when the group has changed, or the new ring is synchronised.
    pub(super) fn begin_ownership_view(&mut self) {
        if self.ownership.can_begin_view(&context!(self, self.last_pass)) {
            self.with_ownership(self.last_pass, |it, cx, _| it.begin_view(cx));
            self.update_ownership_support();
        }
    }

    /// Call this when a member has introduced itself.
    pub(super) fn update_ownership_support(&mut self) {
        self.with_watchdog(self.last_pass, Watchdog::note_pacemaker_peers);
        self.with_ownership(self.last_pass, |it, cx, _| it.update_support(cx));
    }

    /// Lets every operation run, so that a simulation can show what the record prevents.
    #[doc(hidden)]
    pub fn disable_ownership(&mut self) {
        self.ownership.disable();
    }

    /// Earlier processes have left nothing on this machine but what [`Services::supervise`] is told, if it is called.
    #[doc(hidden)]
    pub fn note_inheritance_complete(&mut self) {
        self.ownership.note_inheritance_complete();
    }
}

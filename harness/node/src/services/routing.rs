//! The loop that drains the cores and the components. Its order is that of the outputs of a node.

use super::Services;
use crate::machines::Machines;
use crate::outbox::Outbox;
use crate::{EventOr, Output};
use std::time::Duration;

impl Services {
    /// Passes outputs between the components until there are none left.
    pub(super) fn pump(&mut self, now: Duration) {
        while self.pass(now) {}
        self.end_iteration();
    }

    /// Drains each component once. Returns whether there were any outputs.
    pub(crate) fn pass(&mut self, now: Duration) -> bool {
        self.last_pass = now;
        let mut busy = false;
        while let Some(output) = self.replica.poll_output() {
            busy = true;
            self.on_replica(now, output);
        }
        while let Some(output) = self.controller.poll_output() {
            busy = true;
            self.on_controller(now, output);
        }
        busy |= self.drain_ownership(now);
        self.outgoing.flush(&context!(self, now));
        while let Some(output) = self.attributes.poll_output() {
            busy = true;
            self.on_attributes(now, output);
        }
        while let Some(timeout) = self.executor.poll_tolerated_timeout() {
            self.emit(crate::NodeEvent::tolerated(timeout, &self.config.name));
        }
        while let Some(output) = self.executor.poll_output() {
            busy = true;
            self.on_executor(now, output);
        }
        while let Some(output) = self.fencer.poll_output() {
            busy = true;
            self.on_fencer(now, output);
        }
        busy |= self.with_fencing(now, |it, cx, _| it.answer_deferred(cx));
        busy |= self.with_machines(now, Machines::review_entries);
        busy |= self.probe_connections(now);
        busy |= self.review_scores(now);
        busy |= self.update_leases(now);
        busy |= self.with_planning(now, |it, cx, _| it.plan_delayed_shutdowns(cx));
        busy |= self.update_priority(now);
        busy | self.advance_shutdown(now)
    }

    /// Ends an iteration, after all components are drained. If one has requested an exit, the node leaves the ring
    /// first.
    pub(crate) fn end_iteration(&mut self) {
        debug_assert!(self.are_outboxes_empty(), "an input with outputs has bypassed its `with_*` method");
        self.iterations += 1;
        if let Some(code) = self.ending.take() {
            self.report_exit(code);
            self.outgoing.leave();
            self.output(Output::Exit { code });
        }
        self.wake = self.next_timeout();
    }

    /// Carries out the outputs that the last input of a component has left.
    pub(super) fn route<T>(
        &mut self,
        outbox: fn(&mut Self) -> &mut Outbox<T>,
        mut carry_out: impl FnMut(&mut Self, T),
    ) {
        for _ in 0..outbox(self).begin_batch() {
            match outbox(self).pop().expect("a nested batch takes only its own outputs") {
                EventOr::Event(event) => self.emit(event),
                EventOr::Output(output) => carry_out(self, output),
            }
        }
    }

    fn are_outboxes_empty(&mut self) -> bool {
        self.connections.outbox().is_empty()
            && self.fencing.outbox().is_empty()
            && self.machines.outbox().is_empty()
            && self.ownership.outbox().is_empty()
            && self.peers.outbox().is_empty()
            && self.planning.outbox().is_empty()
            && self.requests.outbox().is_empty()
            && self.shutdown.outbox().is_empty()
            && self.storage.outbox().is_empty()
            && self.watchdog.outbox().is_empty()
    }
}

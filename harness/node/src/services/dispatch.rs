//! Passes operations to the executor and to those of remote hosts, and their results back.

use super::Services;
use crate::inventory::Observation;
use crate::remote::ToRemote;
use crate::{Output, translate};
use agents::executor;
use agents::standard::Exit;
use harness_ownership::Outcome;
use policy_core::coordinator::controller;
use std::time::Duration;

impl Services {
    pub(super) fn send_to_executor(&mut self, now: Duration, operation: &controller::Operation) {
        if let Some(remote) = &operation.remote {
            self.fencing.mark_remote_used(now, remote, self.config.id);
            return self.send_to_remote(remote, &ToRemote::Execute(Box::new(operation.clone())));
        }
        if let Err(error) = self.executor.request(now, translate::operation(operation)) {
            let of = (&*operation.resource, operation.call);
            self.ownership.note_result(&context!(self, now), None, of, Outcome::Unknown);
            self.ownership.end_holding(&context!(self, now), None, of.0, of.1);
            self.controller.handle_report(now, operation.call, translate::refused(&error));
        }
    }

    pub(super) fn on_executor(&mut self, now: Duration, output: executor::Output) {
        match output {
            executor::Output::Spawn(call) => {
                if let Some(call) = self.scores.admit(call) {
                    self.spawn(call);
                }
            }
            executor::Output::Device(call) => self.fencer.handle_device_call(now, call),
            executor::Output::Kill { run, .. } if self.scores.cancel(run) => self.take_exit(now, run, Exit::killed()),
            executor::Output::Kill { run, scope } => self.output(Output::Kill { run, scope }),
            executor::Output::Finished(report) => self.finished(now, &report),
            executor::Output::WillNotDie { key, .. } => self.warn(format!("{key} will not die")),
            executor::Output::Alerted(report) if report.is_ok() => {}
            executor::Output::Alerted(report) => self.call_attention(report),
            executor::Output::Merged { .. } => {}
        }
    }

    fn finished(&mut self, now: Duration, report: &executor::Report) {
        let Some((call, mut result)) = translate::report(report) else { return self.take_forced_result(now, report) };
        if let Some(seen) = Observation::of(report) {
            let Some(judged) = self.observe(now, (None, call), &seen, result) else { return };
            result = judged;
        }
        if report.action == "monitor" && report.interval_ms == 0 {
            self.peers.reject_guest_probe(&self.last_context(), &report.resource, &mut result);
        }
        self.controller.handle_report(now, call, result);
    }
}

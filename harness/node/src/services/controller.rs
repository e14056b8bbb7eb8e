//! Routes the outputs of the controller and of the attribute manager.

use super::Services;
use crate::remote::ToRemote;
use crate::request::Writer;
use crate::wire::Envelope;
use crate::{Event, translate};
use cib_core::replica::Phase;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, Report, op_status};
use std::time::Duration;

impl Services {
    pub(super) fn on_controller(&mut self, now: Duration, output: controller::Output) {
        match output {
            controller::Output::Send { to, message } => {
                self.fencing.note_request(now, to, &message);
                if let Some(envelope) = self.outgoing.batch(&context!(self, now), to, message) {
                    self.broadcast(envelope);
                }
            }
            controller::Output::Write { call, writes } => self.write_cib(now, Writer::Controller(call), &writes),
            controller::Output::SyncCib { call, holder } if self.is_beside_pacemaker() => {
                self.with_peers(now, |it, cx, _| it.broadcast_copy(cx, call, holder))
            }
            controller::Output::SyncCib { call, .. } => {
                // The copies of the CIB agree on the newest one by themselves after each change of the membership.
                if self.replica.phase() == Phase::Synchronized {
                    self.controller.handle_synced(now, call, true);
                } else {
                    self.syncing = Some(call);
                }
            }
            controller::Output::Schedule(request) => self.schedule(now, request),
            controller::Output::Execute(operation) => {
                self.with_ownership(now, |it, cx, _| it.request_operation(cx, operation));
                // An operation that need not wait reaches its executor before the next output does.
                self.drain_ownership(now);
            }
            controller::Output::Cancel { remote: Some(remote), resource, task, interval_ms, .. } => {
                self.send_to_remote(&remote, &ToRemote::Cancel { resource, task, interval_ms });
            }
            controller::Output::Cancel { remote: None, call, resource, task, interval_ms } => {
                if self.executor.cancel(now, &resource, &task, interval_ms).is_err() {
                    // The executor had nothing to cancel, and will send no report.
                    let report = Report { op_status: op_status::CANCELLED, ..Report::default() };
                    self.controller.handle_report(now, call, report);
                }
            }
            controller::Output::Unregister { remote: Some(remote), resource } => {
                self.with_machines(now, |it, cx, claims| it.note_deleted_history(cx, claims, Some(&remote), &resource));
                self.send_to_remote(&remote, &ToRemote::Unregister { resource });
            }
            controller::Output::Unregister { remote: None, resource } => {
                self.with_machines(now, |it, cx, claims| it.note_deleted_history(cx, claims, None, &resource));
                self.executor.unregister(now, &resource);
            }
            controller::Output::AskAgent { agent, remote: None } => self.describe_here(now, &agent),
            controller::Output::AskAgent { agent, remote: Some(remote) } => {
                self.with_connection(now, &remote, |it, _| it.describe(&remote, agent))
            }
            controller::Output::Remote { remote, command } => {
                self.with_connection(now, &remote, |it, _| it.handle_command(&remote, command))
            }
            controller::Output::SyncFencing => self.fencer.synchronize(now),
            controller::Output::Attribute(request) => {
                // Requests of the controller name existing or new attributes, so they are never refused.
                let _ = self.attributes.request(request);
            }
            controller::Output::Fence(request) => {
                let request = translate::fencing(&request, &self.config.name);
                self.fencer.request(now, request);
            }
            controller::Output::Alert { to, alert } => {
                let moment = translate::moment(self.config.epoch + now, self.utc_offset);
                let mut target = translate::alert_target(&to);
                if let Some(sentence) = self.alert_sentences.of(&alert) {
                    target.attributes.entry("METRONOME_alert_sentence".to_owned()).or_insert(Some(sentence));
                }
                self.executor.alert(now, &target, &translate::alert_event(&alert), moment);
                self.emit(Event::Alert { path: to.path, recipient: to.recipient });
            }
            controller::Output::Log(event) => {
                let time = i64::try_from((self.config.epoch + now).as_millis()).unwrap_or(i64::MAX);
                self.alert_sentences.take(&event, time);
                self.emit(Event::Controller(event));
            }
            controller::Output::Exit { code: 0 } => self.exit_cleanly(now),
            controller::Output::Exit { code } => self.ending = Some(code),
            controller::Output::Panic if !self.membership.is_quorate() && self.config.watchdog.is_some() => {
                self.reset_machine("it has lost quorum, and the others rely on its watchdog");
            }
            controller::Output::Panic => self.reset_machine("it was reported as fenced, and fence-reaction is panic"),
        }
    }

    pub(super) fn on_attributes(&mut self, now: Duration, output: attributes::Output) {
        match output {
            attributes::Output::Broadcast(message) => self.broadcast(Envelope::Attributes(message)),
            attributes::Output::Write { call, writes } => self.write_cib(now, Writer::Attributes(call), &writes),
            attributes::Output::Written { name, node, value } => {
                self.controller.handle_attribute_written(&node, &name, value.as_deref());
            }
            attributes::Output::Answered { ticket, in_time } => {
                self.emit(Event::Acknowledged { number: ticket, ok: in_time });
            }
            attributes::Output::Changed { name, node, old, new } => {
                self.scores.note_attribute(&name, node == self.config.name, old.as_deref(), new.as_deref());
                self.emit(Event::Attribute { name, node, old, new })
            }
        }
    }

    /// Has the status show these problems with enabled units, instead of the last ones.
    #[doc(hidden)]
    pub fn report_enabled_units(&mut self, now: Duration, problems: &[String]) {
        let text = Some(problems.join("; ")).filter(|text| !text.is_empty());
        if self.problems.set(policy_core::display::report::ENABLED_UNITS, text.as_deref()) {
            problems.iter().for_each(|problem| self.call_attention(problem));
            self.announce_problems(now);
            self.pump(now);
        }
    }

    pub(super) fn announce_problems(&mut self, now: Duration) {
        for request in self.problems.announce(&context!(self, now)) {
            self.announce_attribute(now, request);
        }
    }

    /// Sends a change of an attribute at once, ahead of the messages that follow.
    pub(super) fn announce_attribute(&mut self, now: Duration, request: attributes::Request) {
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(request);
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}

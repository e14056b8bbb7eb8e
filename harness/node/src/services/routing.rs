//! Routes outputs between the components of a node until all are drained.

use super::Services;
use crate::agent_writes::describe_superseded;
use crate::machines::Machines;
use crate::ownership::Ownership;
use crate::pacemaker::codec::Group;
use crate::remote::ToRemote;
use crate::request::{Requests, Writer};
use crate::ring::waiting;
use crate::storage::cluster_identity::describe_conflict;
use crate::supervisor::STAY_DOWN;
use crate::watchdog::Watchdog;
use crate::wire::Envelope;
use crate::{Event, Output, RemoteEvent, translate};
use agents::standard::{Exit, RunId};
use cib_core::patch;
use cib_core::replica::{self, MemberId, Phase};
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, ChangeKind, CibChange, Report, op_status};
use std::time::Duration;
use totem_core::config::Value;
use totem_core::member;

impl Services {
    /// Handles the next output of the ring member, other than datagrams.
    pub fn handle_ring(&mut self, now: Duration, output: member::Output) {
        if !self.is_for_another_node(&output) {
            self.take_ring(now, output);
            self.pump(now);
        }
    }

    /// An agent's run has ended.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.take_exit(now, run, exit);
        self.pump(now);
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        if self.is_due(now) {
            self.take_timeout(now);
            self.pump(now);
        }
    }

    /// Handles the load of this machine. Call it every 30 seconds.
    pub fn handle_load(&mut self, now: Duration, load: controller::Load) {
        self.controller.handle_load(now, load);
        self.pump(now);
    }

    /// Handles an event of a connection to a remote host.
    pub fn handle_remote(&mut self, now: Duration, remote: &str, event: RemoteEvent) {
        self.take_remote(now, remote, event);
        self.pump(now);
    }

    /// Sets the clock, as [`Node::handle_calendar`](crate::Node::handle_calendar).
    pub fn handle_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.take_calendar(now, calendar, utc_offset);
        self.pump(now);
    }

    /// Asks the node to leave the cluster cleanly: its resources move away first.
    pub fn shutdown(&mut self, now: Duration) {
        self.take_shutdown(now);
        self.pump(now);
    }

    /// Passes outputs between the components until there are none left.
    pub(crate) fn pump(&mut self, now: Duration) {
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
        busy |= self.update_promises(now);
        busy |= self.with_planning(now, |it, cx, _| it.plan_delayed_shutdowns(cx));
        busy |= self.update_priority(now);
        busy | self.advance_shutdown(now)
    }

    /// Ends an iteration, after all components are drained. If one has requested an exit, the node leaves the ring
    /// first.
    pub(crate) fn end_iteration(&mut self) {
        self.iterations += 1;
        if let Some(code) = self.ending.take() {
            self.report_exit(code);
            self.outgoing.leave();
            self.output(Output::Exit { code });
        }
        self.wake = self.next_timeout();
    }

    // --- the ring ----------------------------------------------------------------------------------------------------

    pub(crate) fn take_ring(&mut self, now: Duration, output: member::Output) {
        use member::Output as Ring;
        match output {
            // These services have ended. They must not act on the loss of their own group or quorum.
            Ring::Configuration(_)
            | Ring::Synchronized(_)
            | Ring::Quorum(_)
            | Ring::Message { .. }
            | Ring::Group(_)
                if self.is_drained() => {}
            Ring::Group(change) if change.group == waiting::group() => {
                self.watchdog.set_waiting(change.members.iter().map(|process| process.node.0).collect());
            }
            Ring::PersistRingSequence(sequence) => {
                self.outputs
                    .extend(crate::storage::ring_steps(sequence).map(Output::Persist).map(crate::EventOr::Output));
            }
            Ring::Configuration(change) => self.configuration(now, &change),
            Ring::Synchronized(_) => self.ring_synchronized(now),
            Ring::PersistTracking(votes) => self.with_storage(now, |it, _| it.store_votes(votes)),
            Ring::Stop => self.ending = Some(1),
            Ring::Quorum(change) => self.quorum(now, &change),
            Ring::Message { group, from, ring, seq, payload, .. } => match Group::named(&group) {
                Some(group) => {
                    self.fencing.mark_alive(from.0);
                    self.with_peers(now, |it, cx, standing| it.handle_message(cx, standing, group, from.0, &payload));
                }
                None => self.ordered(now, from.0, ring, seq, &payload),
            },
            Ring::Group(change) => match Group::named(&change.group) {
                Some(group) => {
                    let holds_resources = self.executor.may_hold_something();
                    self.with_peers(now, |it, cx, _| it.handle_group(cx, group, &change, holds_resources));
                }
                None => self.group_changed(now, &change),
            },
            Ring::Key(key, Value::Str(text)) => {
                if self.problems.handle_ring_key(&key, &text) {
                    self.announce_problems(now);
                }
                self.output(Output::Member(member::Output::Key(key, Value::Str(text))));
            }
            Ring::Key(key, Value::U8(on)) if key == totem_core::quorum::ARBITER_HAS_LEASES => {
                self.with_watchdog(now, |it, cx| it.handle_arbiter(cx, on != 0));
                self.output(Output::Member(member::Output::Key(key, Value::U8(on))));
            }
            Ring::Notice(notice) => {
                self.watchdog.handle_notice(&notice);
                self.output(Output::Member(member::Output::Notice(notice)));
            }
            other => self.output(Output::Member(other)),
        }
    }

    // --- the CIB -----------------------------------------------------------------------------------------------------

    pub(crate) fn take_replica(&mut self, now: Duration, output: replica::Output) {
        match output {
            replica::Output::Broadcast(bytes) => self.broadcast(Envelope::Cib(bytes)),
            replica::Output::Share(request) => self.with_peers(now, |it, cx, _| it.share(cx, request)),
            replica::Output::Persist(step) => self.output(Output::Persist(step)),
            replica::Output::Changed(changed) => self.cib_changed(now, changed, true),
            replica::Output::Overwritten(changed) => self.cib_changed(now, changed, false),
            replica::Output::Recorded => self.history_recorded(now),
            replica::Output::Reply { id, result, output } => {
                self.with_requests(now, |it, cx| it.handle_reply(cx, id, result, output))
            }
            replica::Output::Failed { origin, operation, why } => {
                // In a simulation, this must fail the run.
                assert!(!self.config.observed, "{operation:?} panicked: {why}");
                let (from, what) = (self.name_of(origin.0), operation.wire_name());
                self.call_attention(format!(
                    "a request of {from} ({what}) hit a bug in this program and was refused by all nodes: \
                     {why}. Please report it"
                ));
            }
            replica::Output::Synchronized { version, owner } => {
                self.emit(Event::Synchronized {
                    version: version.to_string(),
                    owner: owner.map(|m| self.name_of(m.0)),
                });
                self.synchronized(now);
            }
            replica::Output::Discarded { file, content, .. } => {
                self.with_storage(now, |it, _| it.keep_discarded(&file, content))
            }
            replica::Output::Conflict(conflict) => {
                self.call_attention(describe_conflict(&self.context(now), &conflict));
                if conflict.refused.contains(&MemberId(self.config.id)) {
                    self.ending = Some(STAY_DOWN);
                }
            }
            replica::Output::Superseded(change) => self.call_attention(describe_superseded(&self.context(now), change)),
            replica::Output::Diverged { member, version } => {
                self.warn(format!("the CIB of {} differs at version {version}", self.name_of(member.0)));
            }
            _ => {}
        }
    }

    /// The CIB has changed. Unless that is `trusted`, its changes of the status say nothing about the cluster.
    fn cib_changed(&mut self, now: Duration, changed: replica::Changed, trusted: bool) {
        self.cib_changes += 1;
        self.with_requests(now, Requests::restore_status);
        let doc = self.replica.trusted().document();
        match &changed.patch {
            Some(patch) => {
                let of_status = |change: &CibChange| {
                    change.path.starts_with("/cib/status")
                        || change.object.is_some_and(|n| patch.document().name(n) == "status")
                };
                let changes = patch.changes().filter_map(|c| change_of(patch, &c));
                let changes: Vec<CibChange> = changes.filter(|change| trusted || !of_status(change)).collect();
                self.controller.handle_cib(now, doc, &changes, Some(patch.document()));
            }
            None => self.controller.handle_cib(now, doc, &[], None),
        }
        // Beside Pacemaker, copies come in a join. If all take part in it, they confirm their histories anyway.
        let is_foreign =
            matches!(changed.cause, replica::Cause::Synchronization { owner } if owner.0 != self.config.id);
        if is_foreign && !(self.is_beside_pacemaker() && self.controller.status().confirmed.is_empty()) {
            self.controller.renew_remote_histories(doc);
            self.controller.handle_foreign_copy(now);
        }
        if is_foreign && !self.is_beside_pacemaker() {
            self.attributes.handle_foreign_copy(doc);
        }
        if let Some(news) = &mut self.news {
            news.note_change(&context!(self, now), &changed, trusted, |node| self.connections.contains(node));
        }
        if changed.configuration {
            self.link.note_configuration();
            self.machines.note_configuration();
            self.configure_fencer(now);
            self.with_ownership(now, Ownership::configure);
            self.quorum_of_cib(now);
            self.with_peers(now, |it, cx, _| it.warn_of_unsupported(cx));
        }
        self.peers.note_service(&context!(self, now));
        let requested = matches!(changed.cause, replica::Cause::Request { .. });
        self.last_patch = changed.patch.filter(|_| requested && self.config.observed);
    }

    /// Results of other nodes are in the CIB. This node does not coordinate, so only the version concerns it.
    fn history_recorded(&mut self, now: Duration) {
        self.cib_changes += 1;
        let doc = self.replica.cib().document();
        self.controller.handle_cib(now, doc, &[], Some(doc));
        self.peers.note_service(&context!(self, now));
        self.last_patch = None;
    }

    /// All copies are equal: parts that waited for that continue.
    fn synchronized(&mut self, now: Duration) {
        self.with_peers(now, |it, cx, _| it.forget_pacemaker(cx));
        self.planning.trust_running_cluster(&context!(self, now));
        self.with_watchdog(now, Watchdog::review);
        if let Some(call) = self.syncing.take() {
            self.controller.handle_synced(now, call, true);
        }
    }

    // --- controller and attributes -----------------------------------------------------------------------------------

    fn on_controller(&mut self, now: Duration, output: controller::Output) {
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
                self.with_ownership(now, |it, cx, watchdog| it.request_operation(cx, watchdog, operation));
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

    pub(crate) fn on_attributes(&mut self, now: Duration, output: attributes::Output) {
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
                self.emit(Event::Attribute { name, node, old, new })
            }
        }
    }

    pub(crate) fn announce_problems(&mut self, now: Duration) {
        for request in self.problems.announce(&context!(self, now)) {
            self.announce_attribute(now, request);
        }
    }

    /// Sends a change of an attribute at once, ahead of the messages that follow.
    pub(crate) fn announce_attribute(&mut self, now: Duration, request: attributes::Request) {
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(request);
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}

fn change_of(patch: &patch::Patch, change: &patch::Change<'_>) -> Option<CibChange> {
    let doc = patch.document();
    let (kind, object) = match change.operation? {
        patch::Operation::Create => (ChangeKind::Create, doc.children(change.node).next()),
        patch::Operation::Modify => {
            (ChangeKind::Modify, doc.child(change.node, "change-result").and_then(|r| doc.children(r).next()))
        }
        patch::Operation::Delete => (ChangeKind::Delete, None),
        patch::Operation::Move => (ChangeKind::Move, None),
    };
    Some(CibChange { kind, path: change.path.to_owned(), object })
}

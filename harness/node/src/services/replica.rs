//! Routes the outputs of this node's copy of the CIB.

use super::Services;
use crate::agent_writes::describe_superseded;
use crate::ownership::Ownership;
use crate::request::Requests;
use crate::storage::cluster_identity::describe_conflict;
use crate::supervisor::STAY_DOWN;
use crate::watchdog::Watchdog;
use crate::wire::Envelope;
use crate::{Event, Output, translate};
use cib_core::replica::{self, MemberId};
use std::time::Duration;

impl Services {
    pub(super) fn take_replica(&mut self, now: Duration, output: replica::Output) {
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
            replica::Output::Confirmed { id, holders, is_complete } => {
                self.requests.durability().handle_confirmed(id, &holders, is_complete)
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
            replica::Output::Unsupported => self.refuse_unsupported(now),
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
                self.controller.handle_cib(now, doc, &translate::cib_changes(patch, trusted), Some(patch.document()))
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
            self.scores.note_configuration();
            self.configure_fencer(now);
            self.with_ownership(now, Ownership::configure);
            self.update_voters();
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
}

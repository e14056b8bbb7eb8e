//! The inputs of a driver that concern more than one component.

use super::Services;
use crate::metadata_runs::MetadataRuns;
use crate::pacemaker::codec::Group;
use crate::ring::{PAUSE_KEY, leases, waiting};
use crate::storage::durable::Storage;
use crate::supervisor::STAY_DOWN;
use crate::watchdog::Watchdog;
use crate::{EventOr, Output, RemoteEvent, storage};
use agents::executor::KillScope;
use agents::standard::{Exit, RunId};
use policy_core::coordinator::controller::{self, Controller};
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
        self.take_load(now, load);
        self.pump(now);
    }

    pub(crate) fn take_load(&mut self, now: Duration, load: controller::Load) {
        self.controller.handle_load(now, load);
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

    /// Lets a simulation call the controller directly.
    pub fn with_controller(&mut self, now: Duration, tell: impl FnOnce(&mut Controller)) {
        tell(&mut self.controller);
        self.pump(now);
    }

    /// Whether the node was started [held](crate::Node::held), and has not been released.
    pub fn is_held(&self) -> bool {
        self.outgoing.is_held() && !self.shutdown.is_leaving()
    }

    /// Lets a node that was [held](crate::Node::held) join.
    pub fn release(&mut self, now: Duration) {
        if !self.is_drained() {
            self.outgoing.release();
        }
        self.pump(now);
    }

    pub(crate) fn take_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        // The fencer counts its runs from 2^63 + 1.
        if MetadataRuns::owns(run) {
            if let Some((agent, meta)) = self.runs.finish(run, &exit) {
                self.controller.handle_agent(now, agent, meta);
            }
        } else if run.0 > 1 << 63 {
            self.fencer.handle_exit(now, run, exit);
        } else {
            self.link.exited(run);
            self.executor.handle_exit(now, run, exit);
        }
    }

    /// Whether a timer is due.
    pub(crate) fn is_due(&self, now: Duration) -> bool {
        self.wake.is_some_and(|at| at <= now)
    }

    pub(crate) fn take_timeout(&mut self, now: Duration) {
        let due = |at: Option<Duration>| at.is_some_and(|at| at <= now);
        if due(self.releases.ends_at()) {
            self.ending = Some(STAY_DOWN);
        }
        if due(self.replica.poll_timeout()) {
            self.replica.handle_timeout(now);
        }
        if due(self.controller.poll_timeout()) {
            self.controller.handle_timeout(now);
        }
        if due(self.attributes.poll_timeout()) {
            self.attributes.handle_timeout(now);
        }
        if due(self.executor.poll_timeout()) {
            self.executor.handle_timeout(now);
        }
        if due(self.fencer.poll_timeout()) {
            self.fencer.handle_timeout(now);
        }
        if due(self.storage.poll_timeout()) {
            self.with_storage(now, Storage::handle_timeout);
        }
        self.with_peers(now, |it, cx, _| it.handle_timeout(cx));
        self.with_planning(now, |it, _, _| it.expire_notices(now));
        self.take_ownership_timeout(now);
        if let Some(request) = self.planning.poll_delayed(now) {
            self.schedule(now, request);
        }
        for (run, agent) in self.runs.late(now) {
            self.output(Output::Kill { run, scope: KillScope::Group });
            self.controller.handle_agent(now, agent, None);
        }
    }

    /// When to call [`Services::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.wake
    }

    /// When the first of the components has a timer due.
    pub(super) fn next_timeout(&self) -> Option<Duration> {
        [
            self.replica.poll_timeout(),
            self.controller.poll_timeout(),
            self.attributes.poll_timeout(),
            self.executor.poll_timeout(),
            self.fencer.poll_timeout(),
            self.fencing.poll_timeout(),
            self.runs.poll_timeout(),
            self.ownership.poll_timeout(),
            self.storage.poll_timeout(),
            self.peers.poll_timeout(),
            self.shutdown.poll_timeout(),
            self.planning.poll_timeout(),
            self.watchdog.poll_timeout(),
            self.releases.ends_at(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    pub(crate) fn take_calendar(&mut self, now: Duration, calendar: Duration, utc_offset: i32) {
        self.config.epoch = calendar.saturating_sub(now);
        self.utc_offset = utc_offset;
        self.executor.set_calendar(now, calendar.as_secs());
        self.fencer.set_exact_calendar(now, calendar);
        self.controller.set_calendar(now, calendar, utc_offset);
    }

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
            // This node has missed the requests before its own join.
            Ring::Group(change) if change.group == leases::group() => {
                if change.joined.iter().any(|process| process.node.0 == self.config.id) {
                    self.with_watchdog(now, Watchdog::restart_waits);
                }
            }
            Ring::Message { group, from, payload, .. } if group == leases::group() => {
                let sent = leases::request_in(&payload).map_or(Duration::ZERO, |request| request.sent);
                self.with_watchdog(now, |it, cx| it.handle_request(cx, from.0, sent));
            }
            Ring::Key(key, _) if key == PAUSE_KEY => self.with_watchdog(now, Watchdog::handle_pause),
            Ring::PersistRingSequence(sequence) => {
                self.ownership.absences.note_stored_sequence(sequence);
                self.outputs.extend(storage::ring_steps(sequence).map(Output::Persist).map(EventOr::Output));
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
            Ring::Key(key, Value::U64(sequence)) if key == totem_core::quorum::ARBITER_KEPT_VOTE => {
                self.with_watchdog(now, |it, cx| it.handle_kept_vote(cx, sequence));
            }
            Ring::Notice(notice) => {
                self.watchdog.handle_notice(&notice);
                self.output(Output::Member(member::Output::Notice(notice)));
            }
            other => self.output(Output::Member(other)),
        }
    }
}

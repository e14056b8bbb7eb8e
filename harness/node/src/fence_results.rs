//! Decides which incarnation of its target the result of a fencing operation is about ([CT-9.12]).
//!
//! Success means that the target was off at some time during the operation. It may be back before the result.

use super::{Services, translate};
use agents::fencer::{A_HUMAN, Record, Verdict};
use policy_core::coordinator::controller::{FencingOutcome, Message, Receiver, op_status};
use std::collections::BTreeMap;
use std::time::Duration;

/// Records when each node joined the group, to decide whether a fencing target has rebooted since it was fenced.
#[derive(Debug, Default)]
pub(super) struct JoinTimes {
    /// When this node started.
    started: Duration,
    /// When each of the other nodes joined the group.
    since: BTreeMap<u32, Duration>,
    /// The same for the last incarnation of each node that may have started resources. Entries outlast a departure.
    used: BTreeMap<u32, Duration>,
    last_reset: BTreeMap<u32, Reset>,
    /// A member has left at some time, so this node may have been cut off.
    saw_departure: bool,
    /// Nodes that were back in the group before their fencing had ended, with the time by which the ring would have
    /// noticed their reset. They stay here until they show that they are alive, or are asked for an operation.
    unconfirmed: BTreeMap<u32, (Duration, FencingOutcome)>,
    /// Answers for this node's transitions, which wait while their targets are unconfirmed.
    deferred: Vec<(u32, Verdict)>,
}

/// A successful fencing operation.
#[derive(Debug)]
struct Reset {
    reported: Duration,
    /// Whether the target may have started resources since it was off.
    is_stale: bool,
}

impl JoinTimes {
    pub(super) fn of(started: Duration) -> Self {
        Self { started, ..Self::default() }
    }

    pub(super) fn uptime(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started)
    }

    /// A fencing operation has ended after its target was back in the group. Either the target had rebooted by then, or
    /// it was reset just now and the ring has yet to notice.
    fn mark_unconfirmed(&mut self, node: u32, deadline: Duration, outcome: FencingOutcome) {
        self.unconfirmed.insert(node, (deadline, outcome));
    }

    fn is_unconfirmed(&self, now: Duration, node: u32) -> bool {
        self.unconfirmed.get(&node).is_some_and(|(deadline, _)| now < *deadline)
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.deferred.iter().filter_map(|(node, _)| self.unconfirmed.get(node)).map(|(deadline, _)| *deadline).min()
    }

    /// The next deferred answer whose wait is over.
    pub(super) fn poll_verdict(&mut self, now: Duration) -> Option<Verdict> {
        let ready = self.deferred.iter().position(|&(node, _)| !self.is_unconfirmed(now, node))?;
        Some(self.deferred.remove(ready).1)
    }

    /// Notes which node may run operations. A coordinator sends itself no requests for them.
    pub(super) fn note_message(&mut self, from: u32, to: Receiver, message: &Message) {
        match (message, to) {
            (Message::Invoke { .. }, Receiver::Node(to)) => self.mark_used(to),
            (Message::JoinResult { .. }, _) => self.mark_used(from),
            _ => {}
        }
    }

    /// A node may run operations. A coordinator requests none while it fences the node, so fencing cannot loop.
    pub(super) fn mark_used(&mut self, node: u32) {
        if let Some(&since) = self.since.get(&node) {
            self.used.insert(node, since);
            self.unconfirmed.remove(&node);
            self.last_reset.entry(node).and_modify(|reset| reset.is_stale = true);
        }
    }

    /// A node has sent a message, so it is alive.
    pub(super) fn mark_alive(&mut self, node: u32) {
        self.unconfirmed.remove(&node);
    }

    /// The fencing that explains why a node is gone, if it is unconfirmed. A node that was still there at the deadline
    /// had survived the fencing, and is gone for another reason.
    pub(super) fn reset_of(&mut self, now: Duration, node: u32) -> Option<FencingOutcome> {
        let (deadline, outcome) = self.unconfirmed.remove(&node)?;
        (now < deadline).then_some(outcome)
    }

    pub(super) fn note(&mut self, now: Duration, joined: &[u32], left: &[u32]) {
        self.saw_departure |= !left.is_empty();
        self.since.retain(|id, _| !left.contains(id));
        self.since.extend(joined.iter().map(|&id| (id, now)));
    }
}

impl Services {
    /// Passes the result of an operation to the controller.
    pub(super) fn fencing_ended(&mut self, now: Duration, mut record: Record) {
        // Pacemaker and older releases pass the name on as it was typed.
        record.target = self.canonical_name(&record.target);
        let outcome = translate::outcome(&record, &self.config.name);
        let Some((&id, _)) = self.names.iter().find(|(_, name)| **name == record.target) else {
            return self.controller.handle_fenced(now, &outcome);
        };
        // After a power cut of the whole cluster, nobody has seen a node that stays off.
        self.controller.know_node(id, &record.target);
        let off = outcome.ok && outcome.action != "on";
        if id == self.config.id {
            // A node that was up when the operation began, or may have been cut off then, was meant to be reset and was
            // not. Any other receives the result of its own reset, and must not end because of it.
            if self.join_times.saw_departure || !is_by_device(&record) || !self.may_predate_start(now, &record) {
                return self.controller.handle_fenced(now, &outcome);
            }
            self.controller.handle_fenced_before(now, &outcome);
            if off {
                self.rejoin_after_fencing(now);
            }
            return;
        }
        let began_before = |time: &Duration| self.began_before(now, &record, *time);
        let times = &self.join_times;
        let is_back = times.since.get(&id).is_some_and(began_before);
        let is_stale = match times.last_reset.get(&id) {
            // Operations that overlap may share one run of the agent ([CT-9.6]).
            Some(last) if began_before(&last.reported) => last.is_stale,
            // This node was absent when it began, and cannot know what the target did in that time.
            _ if off && is_by_device(&record) && !self.fencer.witnessed(&record.id) => true,
            _ => times.used.get(&id).is_some_and(began_before),
        };
        if off {
            self.join_times.last_reset.insert(id, Reset { reported: now, is_stale });
        }
        if !is_back && !is_stale {
            return self.controller.handle_fenced(now, &outcome);
        }
        if off && !is_stale {
            // Nothing was started there since the reset, so the result counts if the target now disappears.
            self.join_times.mark_unconfirmed(id, now + self.detection_bound(), outcome.clone());
        }
        self.controller.handle_fenced_before(now, &outcome);
    }

    /// Lets the transition that has asked for a fencing continue. It waits while the target is unconfirmed: requests for
    /// operations there would void the result, and a machine that boots quickly would be fenced repeatedly.
    pub(super) fn answer_transition(&mut self, now: Duration, verdict: &Verdict) {
        let waits = |&&id: &&u32| self.join_times.is_unconfirmed(now, id) && self.name_of(id) == verdict.target;
        if let Some(&id) = self.join_times.unconfirmed.keys().find(waits) {
            return self.join_times.deferred.push((id, verdict.clone()));
        }
        // The next transition fences the target again, if it still has to.
        let ok = verdict.result.is_ok() && (verdict.action == "on" || !self.fencing_is_stale(&verdict.target));
        let no_device = verdict.result.status.code() == op_status::NO_FENCE_DEVICE;
        self.controller.handle_fencing_answer(now, &verdict.token, ok, no_device);
    }

    /// Whether a node may have started resources since its last fencing.
    fn fencing_is_stale(&self, target: &str) -> bool {
        self.join_times.last_reset.iter().any(|(&id, reset)| reset.is_stale && self.name_of(id) == target)
    }

    /// Whether an operation may have begun before this time of the node's monotonic clock.
    fn began_before(&self, now: Duration, record: &Record, time: Duration) -> bool {
        self.fencer.began(&record.id).is_some_and(|began| time > began)
            || (is_by_device(record) && self.may_predate(now, record, time))
    }

    /// Whether an operation may have begun before this node started.
    pub(super) fn may_predate_start(&self, now: Duration, record: &Record) -> bool {
        self.may_predate(now, record, self.join_times.started)
    }

    /// An operation may have begun where this node could not see it, but not longer ago than its timeout.
    fn may_predate(&self, now: Duration, record: &Record, time: Duration) -> bool {
        !self.fencer.witnessed(&record.id) && now.saturating_sub(time) < Duration::from_millis(record.timeout_ms)
    }
}

/// A human who confirms that a node is down refers to its current incarnation.
fn is_by_device(record: &Record) -> bool {
    record.delegate.as_deref().is_some_and(|by| by != A_HUMAN)
}

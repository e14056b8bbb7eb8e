//! Decides which incarnation of its target the result of a fencing operation is about ([CT-9.12]).
//!
//! Success means that the target was off at some time during the operation. It may be back before the result.

use super::{Fencing, Output};
use crate::cib::configured_members;
use crate::context::Context;
use crate::fencing::target::Target;
use crate::{NodeConfig, translate};
use agents::fencer::{A_HUMAN, Fencer, Record, Verdict};
use policy_core::coordinator::controller::{FencingOutcome, Message, Receiver, op_status};
use std::time::Duration;

/// A remote host or guest. Each new connection may reach a new incarnation.
#[derive(Clone, Debug, Default)]
pub(super) struct Remote {
    target: Target,
    /// The member that made the last connection.
    holder: Option<u32>,
}

impl Fencing {
    pub(crate) fn uptime(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started)
    }

    /// A fencing operation has ended after its target was back in the group. Either the target had rebooted by then, or
    /// it was reset just now and the ring has yet to notice.
    fn mark_unconfirmed(&mut self, node: u32, deadline: Duration, outcome: FencingOutcome) {
        debug_assert!(was_off(&outcome), "only a reset can explain a departure");
        self.unconfirmed.insert(node, (deadline, outcome));
    }

    fn is_unconfirmed(&self, now: Duration, node: u32) -> bool {
        self.unconfirmed.get(&node).is_some_and(|(deadline, _)| now < *deadline)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.deferred.iter().filter_map(|(node, _)| self.unconfirmed.get(node)).map(|(deadline, _)| *deadline).min()
    }

    /// Notes which node may run operations. A coordinator sends itself no requests for them.
    pub(crate) fn note_message(&mut self, from: u32, to: Receiver, message: &Message) {
        match (message, to) {
            (Message::Invoke { .. }, Receiver::Node(to)) => self.mark_used(to),
            (Message::JoinResult { .. }, _) => self.mark_used(from),
            _ => {}
        }
    }

    /// A node may run operations.
    pub(crate) fn mark_used(&mut self, node: u32) {
        if let Some(target) = self.members.get_mut(&node) {
            target.mark_used();
            self.unconfirmed.remove(&node);
        }
    }

    /// A remote host may run operations, which go through `holder`.
    pub(crate) fn mark_remote_used(&mut self, now: Duration, name: &str, holder: u32) {
        let remote = self.remotes.entry(name.to_owned()).or_default();
        // Pacemaker does not announce a connection that it has taken over.
        if remote.holder.replace(holder) != Some(holder) {
            remote.target.since = Some(now);
        }
        remote.target.mark_used();
    }

    /// Notes whether a message of this node's controller requests an operation on a remote host.
    pub(crate) fn note_request(&mut self, now: Duration, to: Receiver, message: &Message) {
        if let (Message::Invoke { action, .. }, Receiver::Node(holder)) = (message, to)
            && let (Some(place), Some(_)) = (&action.element.node, &action.element.router)
        {
            self.mark_remote_used(now, &place.name, holder);
        }
    }

    /// A node has sent a message, so it is alive.
    pub(crate) fn mark_alive(&mut self, node: u32) {
        self.unconfirmed.remove(&node);
    }

    /// Quorum was gained or lost.
    pub(crate) fn handle_quorum_change(&mut self, cx: &Context<'_>) {
        // A node that fences without quorum would otherwise void each result when its target boots.
        if cx.is_quorate() && !cx.controller.options().ignores_quorum {
            self.quorate_since = Some(cx.now);
        }
    }

    pub(crate) fn handle_group(&mut self, now: Duration, joined: &[u32], left: &[u32]) {
        for node in left {
            // A node that was still there at the deadline had survived its fencing, and is gone for another reason.
            if let Some((_, outcome)) = self.unconfirmed.remove(node).filter(|(deadline, _)| now < *deadline) {
                self.outbox.push(Output::Reset(outcome));
            }
        }
        self.saw_departure |= !left.is_empty();
        for (nodes, since) in [(left, None), (joined, Some(now))] {
            for &id in nodes {
                self.members.entry(id).or_default().since = since;
            }
        }
    }

    /// A member has connected to a remote host.
    pub(crate) fn note_connection(&mut self, now: Duration, name: &str, holder: u32) {
        let remote = self.remotes.entry(name.to_owned()).or_default();
        (remote.target.since, remote.holder) = (Some(now), Some(holder));
    }

    /// Gives the deferred answers whose wait is over. Returns whether there were any.
    pub(crate) fn answer_deferred(&mut self, cx: &Context<'_>) -> bool {
        let mut any = false;
        while let Some(ready) = self.deferred.iter().position(|&(node, _)| !self.is_unconfirmed(cx.now, node)) {
            let (_, verdict) = self.deferred.remove(ready);
            self.answer_transition(cx, &verdict);
            any = true;
        }
        any
    }

    /// Passes the result of an operation to the controller.
    pub(crate) fn handle_result(&mut self, cx: &Context<'_>, fencer: &Fencer, record: Record) {
        let outcome = translate::outcome(&record, &cx.config.name);
        let Some(id) = member_named(cx, &record.target) else {
            return self.remote_fencing_ended(cx, fencer, &record, outcome);
        };
        // After a power cut of the whole cluster, nobody has seen a node that stays off.
        self.outbox.push(Output::Member(id, record.target.clone()));
        let off = was_off(&outcome);
        if id == cx.config.id {
            // A node that was up when the operation began, or may have been cut off then, was meant to be reset and was
            // not. Any other receives the result of its own reset, and must not end because of it.
            if self.saw_departure || !is_by_device(&record) || !self.may_predate_start(cx, fencer, &record) {
                return self.outbox.push(Output::Fenced(outcome));
            }
            self.outbox.push(Output::FencedBefore(outcome));
            if off {
                self.outbox.push(Output::Rebooted);
            }
            return;
        }
        let mut target = self.members.remove(&id).unwrap_or_default();
        let is_back = target.since.is_some_and(|since| self.began_before(cx, fencer, &record, since));
        let is_stale = off && self.note_reset(cx, fencer, &record, &mut target, None);
        self.members.insert(id, target);
        if !is_back && !is_stale {
            return self.outbox.push(Output::Fenced(outcome));
        }
        if off && !is_stale {
            // Nothing was started there since the reset, so the result counts if the target now disappears.
            self.mark_unconfirmed(id, cx.now + detection_bound(cx.config), outcome.clone());
        }
        self.outbox.push(Output::FencedBefore(outcome));
    }

    /// Only the coordinator, which records the result, and the holder, which drops the connection, know what is
    /// requested of a remote host. A new coordinator does not know what its predecessor has requested.
    fn remote_fencing_ended(&mut self, cx: &Context<'_>, fencer: &Fencer, record: &Record, outcome: FencingOutcome) {
        if was_off(&outcome) {
            let mut remote = self.remotes.remove(&record.target).unwrap_or_default();
            let is_stale = self.note_reset(cx, fencer, record, &mut remote.target, cx.controller.dc_since());
            self.remotes.insert(record.target.clone(), remote);
            if is_stale {
                return self.outbox.push(Output::FencedBefore(outcome));
            }
        }
        self.outbox.push(Output::Fenced(outcome));
    }

    /// Records a successful operation, and returns whether its result is stale. Before `informed_since`, the target may
    /// have started resources without this node noticing.
    fn note_reset(
        &self,
        cx: &Context<'_>,
        fencer: &Fencer,
        record: &Record,
        target: &mut Target,
        informed_since: Option<Duration>,
    ) -> bool {
        let began_before = |time| self.began_before(cx, fencer, record, time);
        let missed_request = is_by_device(record) && !fencer.witnessed(&record.id);
        let is_stale = target.is_stale(began_before, missed_request, informed_since.max(self.quorate_since));
        target.note_reset(cx.now, is_stale);
        is_stale
    }

    /// Lets the transition that has asked for a fencing continue. It waits while the target is unconfirmed: requests
    /// for operations there would void the result, and a machine that boots quickly would be fenced repeatedly.
    pub(super) fn answer_transition(&mut self, cx: &Context<'_>, verdict: &Verdict) {
        let waits = |&&id: &&u32| self.is_unconfirmed(cx.now, id) && cx.name_of(id) == verdict.target;
        if let Some(&id) = self.unconfirmed.keys().find(waits) {
            return self.deferred.push((id, verdict.clone()));
        }
        // The next transition fences the target again, if it still has to.
        let ok = verdict.result.is_ok() && (verdict.action == "on" || !self.fencing_is_stale(cx, &verdict.target));
        let no_device = verdict.result.status.code() == op_status::NO_FENCE_DEVICE;
        self.outbox.push(Output::Answer { token: verdict.token.clone(), ok, no_device });
    }

    /// Whether a node may have started resources since its last fencing.
    fn fencing_is_stale(&self, cx: &Context<'_>, target: &str) -> bool {
        let Fencing { members, remotes, .. } = self;
        match member_named(cx, target) {
            Some(id) => members.get(&id).is_some_and(Target::last_reset_is_stale),
            None => remotes.get(target).is_some_and(|remote| remote.target.last_reset_is_stale()),
        }
    }

    /// Whether an operation may have begun before this time of the node's monotonic clock.
    fn began_before(&self, cx: &Context<'_>, fencer: &Fencer, record: &Record, time: Duration) -> bool {
        fencer.began(&record.id).is_some_and(|began| time > began)
            || (is_by_device(record) && self.may_predate(cx, fencer, record, time))
    }

    /// Whether an operation may have begun before this node started.
    pub(crate) fn may_predate_start(&self, cx: &Context<'_>, fencer: &Fencer, record: &Record) -> bool {
        self.may_predate(cx, fencer, record, self.started)
    }

    /// An operation may have begun where this node could not see it, but not longer ago than its timeout.
    fn may_predate(&self, cx: &Context<'_>, fencer: &Fencer, record: &Record, time: Duration) -> bool {
        !fencer.witnessed(&record.id) && cx.now.saturating_sub(time) < Duration::from_millis(record.timeout_ms)
    }
}

/// A human who confirms that a node is down refers to its current incarnation.
fn is_by_device(record: &Record) -> bool {
    record.delegate.as_deref().is_some_and(|by| by != A_HUMAN)
}

fn was_off(outcome: &FencingOutcome) -> bool {
    outcome.ok && outcome.action != "on"
}

fn member_named(cx: &Context<'_>, target: &str) -> Option<u32> {
    // A loaded configuration may have a member that the node list has lost.
    let listed = cx.names().iter().map(|(&id, name)| (id, name.as_str()));
    listed.chain(configured_members(cx.cib())).find(|(_, name)| *name == target).map(|(id, _)| id)
}

/// The longest time the ring takes to notice that a member is gone and to form without it [TM-8.8, TM-8.9].
fn detection_bound(config: &NodeConfig) -> Duration {
    let timers = &config.totem.totem.timers;
    timers.token + 2 * timers.consensus
}

//! Decides which incarnation of its target the result of a fencing operation is about ([CT-9.12]).
//!
//! Success means that the target was off at some time during the operation. It may be back before the result.

use crate::cib::configured_members;
use crate::fencing::target::Target;
use crate::{Services, translate};
use agents::fencer::{A_HUMAN, Record, Verdict};
use policy_core::coordinator::controller::{FencingOutcome, Message, Receiver, op_status};
use std::collections::BTreeMap;
use std::time::Duration;

/// Records when each node joined the group, to decide whether a fencing target has rebooted since it was fenced.
#[derive(Clone, Debug, Default)]
pub(crate) struct JoinTimes {
    /// When this node started.
    started: Duration,
    members: BTreeMap<u32, Target>,
    remotes: BTreeMap<String, Remote>,
    /// When this node last gained quorum. It has not seen what another partition did until then.
    quorate_since: Option<Duration>,
    /// A member has left at some time, so this node may have been cut off.
    saw_departure: bool,
    /// Nodes that were back in the group before their fencing had ended, with the time by which the ring would have
    /// noticed their reset. They stay here until they show that they are alive, or are asked for an operation.
    unconfirmed: BTreeMap<u32, (Duration, FencingOutcome)>,
    /// Answers for this node's transitions, which wait while their targets are unconfirmed.
    deferred: Vec<(u32, Verdict)>,
}

/// A remote host or guest. Each new connection may reach a new incarnation.
#[derive(Clone, Debug, Default)]
struct Remote {
    target: Target,
    /// The member that made the last connection.
    holder: Option<u32>,
}

impl JoinTimes {
    pub(crate) fn of(started: Duration) -> Self {
        Self { started, ..Self::default() }
    }

    pub(crate) fn uptime(&self, now: Duration) -> Duration {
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

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.deferred.iter().filter_map(|(node, _)| self.unconfirmed.get(node)).map(|(deadline, _)| *deadline).min()
    }

    /// The next deferred answer whose wait is over.
    pub(crate) fn poll_verdict(&mut self, now: Duration) -> Option<Verdict> {
        let ready = self.deferred.iter().position(|&(node, _)| !self.is_unconfirmed(now, node))?;
        Some(self.deferred.remove(ready).1)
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

    /// The fencing that explains why a node is gone, if it is unconfirmed. A node that was still there at the deadline
    /// had survived the fencing, and is gone for another reason.
    pub(crate) fn reset_of(&mut self, now: Duration, node: u32) -> Option<FencingOutcome> {
        let (deadline, outcome) = self.unconfirmed.remove(&node)?;
        (now < deadline).then_some(outcome)
    }

    pub(crate) fn note_quorum(&mut self, now: Duration) {
        self.quorate_since = Some(now);
    }

    pub(crate) fn note(&mut self, now: Duration, joined: &[u32], left: &[u32]) {
        self.saw_departure |= !left.is_empty();
        for (nodes, since) in [(left, None), (joined, Some(now))] {
            for &id in nodes {
                self.members.entry(id).or_default().since = since;
            }
        }
    }
}

impl Services {
    /// A member has connected to a remote host.
    pub(crate) fn note_connection(&mut self, now: Duration, name: &str, holder: u32) {
        let remote = self.join_times.remotes.entry(name.to_owned()).or_default();
        (remote.target.since, remote.holder) = (Some(now), Some(holder));
        self.fencer.handle_remote_connected(name);
    }

    /// Passes the result of an operation to the controller.
    pub(crate) fn fencing_ended(&mut self, now: Duration, mut record: Record) {
        // Pacemaker and older releases pass the name on as it was typed.
        record.target = self.canonical_name(&record.target);
        self.note_fencing_result(now, &record);
        let outcome = translate::outcome(&record, &self.config.name);
        let Some(id) = self.member_named(&record.target) else {
            return self.remote_fencing_ended(now, &record, &outcome);
        };
        // After a power cut of the whole cluster, nobody has seen a node that stays off.
        self.controller.know_node(id, &record.target);
        let off = was_off(&outcome);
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
        let mut target = self.join_times.members.remove(&id).unwrap_or_default();
        let is_back = target.since.is_some_and(|since| self.began_before(now, &record, since));
        let is_stale = off && self.note_reset(now, &record, &mut target, None);
        self.join_times.members.insert(id, target);
        if !is_back && !is_stale {
            return self.controller.handle_fenced(now, &outcome);
        }
        if off && !is_stale {
            // Nothing was started there since the reset, so the result counts if the target now disappears.
            self.join_times.mark_unconfirmed(id, now + self.detection_bound(), outcome.clone());
        }
        self.controller.handle_fenced_before(now, &outcome);
    }

    /// Only the coordinator, which records the result, and the holder, which drops the connection, know what is
    /// requested of a remote host. A new coordinator does not know what its predecessor has requested.
    fn remote_fencing_ended(&mut self, now: Duration, record: &Record, outcome: &FencingOutcome) {
        if was_off(outcome) {
            let mut remote = self.join_times.remotes.remove(&record.target).unwrap_or_default();
            let is_stale = self.note_reset(now, record, &mut remote.target, self.controller.dc_since());
            self.join_times.remotes.insert(record.target.clone(), remote);
            if is_stale {
                return self.controller.handle_fenced_before(now, outcome);
            }
        }
        self.controller.handle_fenced(now, outcome);
    }

    /// Records a successful operation, and returns whether its result is stale. Before `informed_since`, the target may
    /// have started resources without this node noticing.
    fn note_reset(
        &self,
        now: Duration,
        record: &Record,
        target: &mut Target,
        informed_since: Option<Duration>,
    ) -> bool {
        let began_before = |time| self.began_before(now, record, time);
        let missed_request = is_by_device(record) && !self.fencer.witnessed(&record.id);
        let is_stale = target.is_stale(began_before, missed_request, informed_since.max(self.join_times.quorate_since));
        target.note_reset(now, is_stale);
        is_stale
    }

    /// Lets the transition that has asked for a fencing continue. It waits while the target is unconfirmed: requests
    /// for operations there would void the result, and a machine that boots quickly would be fenced repeatedly.
    pub(crate) fn answer_transition(&mut self, now: Duration, verdict: &Verdict) {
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
        let JoinTimes { members, remotes, .. } = &self.join_times;
        match self.member_named(target) {
            Some(id) => members.get(&id).is_some_and(Target::last_reset_is_stale),
            None => remotes.get(target).is_some_and(|remote| remote.target.last_reset_is_stale()),
        }
    }

    fn member_named(&self, target: &str) -> Option<u32> {
        // A loaded configuration may have a member that the node list has lost.
        let listed = self.membership.names().iter().map(|(&id, name)| (id, name.as_str()));
        listed.chain(configured_members(self.cib())).find(|(_, name)| *name == target).map(|(id, _)| id)
    }

    /// Whether an operation may have begun before this time of the node's monotonic clock.
    fn began_before(&self, now: Duration, record: &Record, time: Duration) -> bool {
        self.fencer.began(&record.id).is_some_and(|began| time > began)
            || (is_by_device(record) && self.may_predate(now, record, time))
    }

    /// Whether an operation may have begun before this node started.
    pub(crate) fn may_predate_start(&self, now: Duration, record: &Record) -> bool {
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

fn was_off(outcome: &FencingOutcome) -> bool {
    outcome.ok && outcome.action != "on"
}

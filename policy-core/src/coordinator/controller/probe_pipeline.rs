//! Pipelined probes: sent ahead by the coordinator, and queued on their node.
//!
//! A node takes only a few jobs at once ([CT-5.7]). If the coordinator sent each probe only when another has ended, a
//! first start would need a request and a write for every few probes, and every member receives each of those. So in a
//! large cluster it sends a node many probes together, and tells it how many may run at once.
//!
//! An aborted transition has to wait for every action that it has sent. Therefore a node rejects a probe that has not
//! started within [`QUEUE_TIMEOUT`]. The coordinator resends it later, and shrinks that node's window by one.

use super::record::op_status;
use super::{ActionEnd, ActionRef, Controller, Event, Message, Receiver, Report, Timer};
use crate::scheduler::graph::Action;
use std::time::Duration;

/// How long a probe may stay queued.
pub(super) const QUEUE_TIMEOUT: Duration = Duration::from_secs(1);

/// The attribute of an action that says how many probes may run at once. Agents do not get it.
const AT_ONCE: &str = "CRM_meta_probes_at_once";

/// The exit reason of a rejected probe. Coordinators match on this text, so it is part of the wire format. The status
/// is that of any refused operation, so the reply cannot be mistaken for a result.
const REJECTED: &str = "The probe did not get its turn";

/// A probe that is queued on its node.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    action: Box<Action>,
    key: String,
    feature_set: String,
    at_once: usize,
    /// When it is rejected.
    until: Duration,
}

/// Whether a reply rejects a queued probe.
pub(super) fn is_probe_rejection(report: &Report) -> bool {
    report.op_status == op_status::INVALID && report.exit_reason == REJECTED
}

impl Controller {
    /// Enables pipelining of probes while this node is coordinator: many are sent at once, and queued on their node. It
    /// saves most messages of a first start, and all members must support it. Off by default.
    pub fn send_probes_ahead(&mut self, may: bool) {
        self.compatibility.allow_probes_ahead(may);
    }

    /// For a probe that is sent ahead: how many may run at once on its node.
    pub(super) fn probes_at_once(&self, at: ActionRef) -> Option<usize> {
        self.transitions()?.get(at.transition)?.probes_at_once(at.id)
    }

    /// An action as it is sent to its node.
    pub(super) fn request_for(&self, at: ActionRef, action: &Action) -> Box<Action> {
        let mut order = Box::new(action.clone());
        let at_once = self.probes_at_once(at);
        order.attributes.extend(at_once.map(|number| (AT_ONCE.to_owned(), number.to_string())));
        order
    }

    /// Handles an action from the coordinator. It is executed at once, unless it is a pipelined probe.
    pub(super) fn handle_invoke(&mut self, now: Duration, mut action: Box<Action>, key: String, feature_set: String) {
        let is_probe = action.is_probe();
        match action.attributes.pop_if(|(name, _)| is_probe && name == AT_ONCE) {
            None => self.invoke(now, &action, &key, feature_set),
            Some((_, number)) => {
                let at_once = number.parse().unwrap_or(1).max(1);
                self.ahead.push_back(Waiting { action, key, feature_set, at_once, until: now + QUEUE_TIMEOUT });
            }
        }
    }

    /// Starts queued probes up to the job limit, and rejects those that have timed out.
    pub(super) fn start_queued_probes(&mut self, now: Duration) {
        while let Some(first) = self.ahead.front() {
            let is_over = first.until <= now || self.refusal_to_run("monitor").is_some();
            if !is_over && self.running_probes() >= first.at_once {
                return self.timers.insert(Timer::ProbeQueue, first.until);
            }
            let Some(Waiting { action, key, feature_set, .. }) = self.ahead.pop_front() else { return };
            self.timers.remove(&Timer::ProbeQueue);
            if is_over {
                self.reject_probe(*action, key);
            } else {
                self.invoke(now, &action, &key, feature_set);
            }
        }
    }

    fn running_probes(&self) -> usize {
        self.own.operations.values().filter(|record| record.operation.is_probe()).count()
    }

    fn reject_probe(&mut self, action: Action, key: String) {
        let report =
            Report { rc: 1, op_status: op_status::INVALID, exit_reason: REJECTED.to_owned(), ..Report::default() };
        let (resource, operation_key) = (action.primitive.unwrap_or_default().id, action.element.key);
        self.send(Receiver::Dc, Message::Result { place: self.place_of(None), resource, key, operation_key, report });
    }

    /// Requeues the rejected probe with this transition key, unless its transition is over.
    pub(super) fn requeue_probe(&mut self, key: &str) {
        let Some(at) = key.parse().ok().and_then(|key| self.own_action(&key)) else { return };
        if self.transitions_mut().is_some_and(|it| it.requeue_probe(at)) {
            self.timers.remove(&Timer::Action(at));
            // The rejection ends this request. The probe is sent again in a new one.
            self.log(Event::ActionEnded { number: at.transition, action: at.id, end: ActionEnd::Confirmed });
            self.want_pass();
        }
    }
}

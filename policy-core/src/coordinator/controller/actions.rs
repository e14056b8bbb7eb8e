//! Sends the actions of transitions to their nodes, and records how they end ([CT-5.6], [CT-5.13]).

use super::coordinate::Abort;
use super::probe_pipeline::QUEUE_TIMEOUT;
use super::{ActionEnd, ActionRef, Clearing, Controller, Deletion, Event, Message, Receiver, Timer};
use crate::coordinator::transition::{Completion, Transition, TransitionKey};
use crate::scheduler::graph::{Action, ElementKind};
use std::time::Duration;

/// The actions that need a node and have not ended.
///
/// Fencing is exempt: the loss of its target is expected, and only the fencer can tell whether the node is off or
/// merely unreachable.
fn needing(transition: &Transition, node: &str) -> impl Iterator<Item = ActionRef> {
    transition
        .unconfirmed()
        .filter(|a| a.element.kind != ElementKind::Pseudo && a.element.operation != "stonith")
        .filter(move |a| {
            a.element.router.as_deref() == Some(node) || a.element.node.as_ref().is_some_and(|p| p.name == node)
        })
        .map(|a| ActionRef::of(transition, a))
}

impl Controller {
    pub(super) fn key_of(&self, at: ActionRef, action: &Action) -> TransitionKey {
        TransitionKey {
            action: i64::from(action.element.id),
            transition: at.transition,
            target_rc: action.target_rc(),
            uuid: self.me.uuid.clone(),
        }
    }

    /// Starts one action ([CT-5.6]).
    pub(super) fn start_action(&mut self, now: Duration, at: ActionRef) {
        let Some(action) = self.transitions.action(at).cloned() else { return };
        self.transitions.sent.insert(at, now);
        match (action.element.kind, action.element.operation.as_str()) {
            // To every controller, this one included.
            (ElementKind::Pseudo, "maintenance_nodes") => {
                self.send(Receiver::All, Message::MaintenanceNodes(action.maintenance));
            }
            (ElementKind::Pseudo, "stonith") => {
                if let [name] = action.downed.as_slice()
                    && self.place_with_id(name).is_some_and(|p| self.is_remote(&p.name))
                {
                    self.remote_down(name, true);
                }
            }
            (ElementKind::Pseudo, _) => {}
            (ElementKind::Cluster, "stonith") => self.start_fencing(at, &action),
            (ElementKind::Cluster, "do_shutdown") => self.start_shutdown(now, at, &action),
            (ElementKind::Cluster, "clear_failcount") => self.start_clearing(now, at, &action),
            (ElementKind::Cluster, "lrm_delete") | (ElementKind::Resource, "delete") => {
                self.start_deletion(now, at, &action)
            }
            (ElementKind::Cluster | ElementKind::Resource, _) => {
                let key = self.key_of(at, &action).to_string();
                let feature_set = self.me.feature_set.to_string();
                self.start_remote(
                    now,
                    at,
                    &action,
                    Message::Invoke { action: self.request_for(at, &action), key, feature_set },
                );
            }
        }
    }

    /// Sends an action to the node that carries it out, and waits for its end if the action asks for that.
    fn start_remote(&mut self, now: Duration, at: ActionRef, action: &Action, message: Message) {
        let Some(to) = self.receiver_of(action).map(|p| p.id) else { return self.end_undeliverable(now, at, action) };
        self.send(Receiver::Node(to), message);
        if action.no_wait() {
            self.log_initiating(at, action, false, None);
            self.confirm_unawaited(at);
        } else {
            let timeout = self.timeout_for(at, action);
            self.log_initiating(at, action, true, Some(timeout));
            self.start_timer(Timer::Action(at), now, timeout);
        }
    }

    /// How long to wait for the end of an action ([CT-5.8]).
    fn timeout_for(&self, at: ActionRef, action: &Action) -> Duration {
        let network = self.transitions.current.network_delay_ms();
        let own = match action.timeout_ms() {
            0 => network,
            timeout => timeout.saturating_mul(1 + action.timeout_retries()),
        };
        let queued = self.probes_at_once(at).map_or(Duration::ZERO, |_| QUEUE_TIMEOUT);
        // Longer than the executor's own timeout, so that a node that is alive reports the real result first.
        Duration::from_millis(own.saturating_add(network)) + queued
    }

    pub(super) fn log_initiating(&mut self, at: ActionRef, action: &Action, awaited: bool, within: Option<Duration>) {
        let element = &action.element;
        self.log(Event::Initiating {
            number: at.transition,
            action: element.id,
            task: element.operation.clone(),
            operation_key: element.key.clone(),
            node: element.node.as_ref().map_or_else(String::new, |p| p.name.clone()),
            awaited,
            within,
        });
    }

    fn start_shutdown(&mut self, now: Duration, at: ActionRef, action: &Action) {
        let Some(peer) = action.receiver().and_then(|name| self.peers.named(name)).map(|p| p.id) else {
            return self.end_undeliverable(now, at, action);
        };
        if peer == self.me.id {
            self.transitions.current.complete_with(Completion::Shutdown);
            self.confirm_unawaited(at);
            return;
        }
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.expected = Some(super::Expected::Down);
        }
        self.start_remote(now, at, action, Message::DoShutdown);
    }

    fn start_clearing(&mut self, now: Duration, at: ActionRef, action: &Action) {
        let (Some(primitive), Some(place)) = (&action.primitive, &action.element.node) else {
            return self.end_undeliverable(now, at, action);
        };
        let operation = action.meta("clear_failure_op").map(|task| {
            let interval = action.meta("clear_failure_interval").and_then(|t| t.parse().ok()).unwrap_or(0);
            (task.to_owned(), interval)
        });
        let message = Message::ClearFailures(Clearing {
            resource: primitive.id.clone(),
            operation,
            place: place.clone(),
            key: self.key_of(at, action).to_string(),
        });
        self.start_remote(now, at, action, message);
    }

    fn start_deletion(&mut self, now: Duration, at: ActionRef, action: &Action) {
        let mut action = action.clone();
        if action.element.on_cib {
            action.element.router = Some(self.me.name.clone());
        }
        let deletion = Deletion {
            resource: action.primitive.as_ref().map(|p| p.id.clone()),
            place: action.element.node.clone(),
            cib_only: action.element.on_cib,
            key: Some(self.key_of(at, &action).to_string()),
        };
        self.start_remote(now, at, &action, Message::DeleteHistory(deletion));
    }

    /// The end of an action is known.
    pub(super) fn confirm(&mut self, at: ActionRef, failed: bool) {
        self.end_action(at, ActionEnd::Confirmed, failed);
        self.pass_wanted = true;
    }

    /// Records the end of an action. Only the first call for an action counts.
    pub(super) fn end_action(&mut self, at: ActionRef, end: ActionEnd, failed: bool) {
        self.timers.remove(&Timer::Action(at));
        self.transitions.sent.remove(&at);
        let Some(transition) = self.transitions.get_mut(at.transition) else { return };
        let was_sent = transition.is_in_flight(at.id) && !transition.is_deferred(at.id);
        match end {
            ActionEnd::LostWithNode => transition.fail(at.id),
            ActionEnd::Confirmed | ActionEnd::Lost => transition.confirm(at.id, failed),
        }
        let Some(action) = transition.action(at.id) else { return };
        if failed {
            self.repetitions.note_failure(action.name());
        }
        if transition.is_superseded() {
            (self.transitions.needs_plan, self.pass_wanted) = (true, true);
        }
        if was_sent {
            self.log(Event::ActionEnded { number: at.transition, action: at.id, end });
        }
    }

    fn confirm_unawaited(&mut self, at: ActionRef) {
        if let Some(transition) = self.transitions.get_mut(at.transition) {
            transition.confirm(at.id, false);
        }
    }

    pub(super) fn drop_action_timers(&mut self) {
        self.timers.retain(|timer| !matches!(timer, Timer::Action(_)));
    }

    /// A node was lost, and will not answer for its actions any more: they fail.
    pub(super) fn fail_actions_of(&mut self, now: Duration, node: &str) {
        self.fail_lost(now, self.transitions.running().flat_map(|it| needing(it, node)).collect());
    }

    /// The current transition has taken a node down, but earlier ones did not plan for that.
    pub(super) fn fail_superseded_actions_of(&mut self, now: Duration, node: &str) {
        self.fail_lost(now, self.transitions.superseded().flat_map(|it| needing(it, node)).collect());
    }

    fn fail_lost(&mut self, now: Duration, lost: Vec<ActionRef>) {
        if self.is_dc() && !lost.is_empty() {
            lost.into_iter().for_each(|at| self.end_action(at, ActionEnd::LostWithNode, true));
            self.abort(now, Abort::restart(Event::NODE_FAILURE));
        }
    }
}

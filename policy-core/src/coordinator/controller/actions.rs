//! Sends the actions of transitions to their nodes, and records how they end ([CT-5.6], [CT-5.13]).

use super::probe_pipeline::QUEUE_TIMEOUT;
use super::{
    Abort, ActionEnd, ActionRef, Clearing, Controller, Deletion, Event, Message, Receiver, Timer, Transitions,
};
use crate::coordinator::transition::{Transition, TransitionKey};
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

    /// The action with this key, if it belongs to a running transition of this coordinator.
    pub(super) fn own_action(&self, key: &TransitionKey) -> Option<ActionRef> {
        self.transitions()?.get(key.transition).filter(|_| key.uuid == self.me.uuid.trim_end())?;
        Some(ActionRef { transition: key.transition, id: u32::try_from(key.action).ok()? })
    }

    /// An action of a running transition.
    pub(super) fn action(&self, at: ActionRef) -> Option<&Action> {
        self.transitions()?.action(at)
    }

    /// Starts one action ([CT-5.6]).
    pub(super) fn start_action(&mut self, now: Duration, at: ActionRef) {
        let Some(action) = self.transitions_mut().and_then(|it| it.note_sent(now, at)) else { return };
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
        let network = self.current_transition().map_or(0, Transition::network_delay_ms);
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
            if let Some(transitions) = self.transitions_mut() {
                transitions.end_with_shutdown();
            }
            return self.confirm_unawaited(at);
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
        self.want_pass();
    }

    /// Records the end of an action. Only the first call for an action counts.
    pub(super) fn end_action(&mut self, at: ActionRef, end: ActionEnd, failed: bool) {
        self.timers.remove(&Timer::Action(at));
        if self.coordinating.as_mut().is_some_and(|role| role.end_action(at, end, failed)) {
            self.log(Event::ActionEnded { number: at.transition, action: at.id, end });
        }
    }

    fn confirm_unawaited(&mut self, at: ActionRef) {
        if let Some(transitions) = self.transitions_mut() {
            transitions.confirm_unawaited(at);
        }
    }

    /// A node was lost, and will not answer for its actions any more: they fail.
    pub(super) fn fail_actions_of(&mut self, now: Duration, node: &str) {
        let running = self.transitions().into_iter().flat_map(Transitions::running);
        self.fail_lost(now, running.flat_map(|it| needing(it, node)).collect());
    }

    /// The current transition has taken a node down, but earlier ones did not plan for that.
    pub(super) fn fail_superseded_actions_of(&mut self, now: Duration, node: &str) {
        self.fail_lost(now, self.superseded().flat_map(|it| needing(it, node)).collect());
    }

    fn fail_lost(&mut self, now: Duration, lost: Vec<ActionRef>) {
        if !lost.is_empty() {
            lost.into_iter().for_each(|at| self.end_action(at, ActionEnd::LostWithNode, true));
            self.abort(now, Abort::restart(Event::NODE_FAILURE));
        }
    }
}

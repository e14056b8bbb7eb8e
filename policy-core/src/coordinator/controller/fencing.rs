//! The controller's part in fencing ([CT-9.11], [CT-9.12]).

use super::{
    Abort, ActionEnd, ActionRef, Alert, CibWrite, Controller, Event, Expected, JoinPhase, Membership, NodeId, Output,
    WriteEnd, status,
};
use crate::coordinator::attributes;
use crate::coordinator::transition::{Completion, INFINITY, Transition};
use crate::scheduler::graph::Action;
use std::time::Duration;

/// Ask the fencer to fence a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FencingRequest {
    /// Name of the target.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// How long it may take.
    pub timeout: Duration,
    /// How long to wait first, by priority.
    pub delay: Duration,
    /// The node may fence itself, because it is alone.
    pub allow_self: bool,
    /// Given back with the outcome.
    pub token: String,
}

/// The end of a fencing operation, broadcast to all nodes.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FencingOutcome {
    /// Name of the target.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// Whether the target is in the requested state.
    pub ok: bool,
    /// Name of the node that did it.
    pub by: String,
    /// The client that requested it, and its node.
    pub client: String,
    /// Whether the controller that receives this has requested it.
    pub own: bool,
    /// Id of the operation.
    pub reference: String,
    /// Operation status, see [`super::op_status`].
    pub op_status: i32,
    /// Reason given for a failure.
    pub reason: Option<String>,
}

impl Controller {
    pub(super) fn start_fencing(&mut self, at: ActionRef, action: &Action) {
        let Some(place) = &action.element.node else {
            return self.confirm(at, true);
        };
        let what = action.meta("stonith_action").unwrap_or("reboot").to_owned();
        let delay = action.meta("priority_fencing_delay").and_then(|t| t.parse().ok()).unwrap_or(0);
        let timeout = Duration::from_millis(self.current_transition().map_or(0, Transition::fencing_timeout_ms));
        self.log(Event::FencingAsked { action: what.clone(), target: place.name.clone() });
        self.log_initiating(at, action, true, None);
        self.outputs.push_back(Output::Fence(FencingRequest {
            target: place.name.clone(),
            action: what,
            timeout,
            delay: Duration::from_secs(delay),
            // A node cannot confirm its own power-off, so any other member is preferred.
            allow_self: self.peers.in_phase(JoinPhase::Confirmed) == 1,
            token: self.key_of(at, action).to_string(),
        }));
    }

    /// Registers the id and name of a node that may never have been seen, so that its fencing can be recorded.
    pub fn know_node(&mut self, id: NodeId, name: &str) {
        self.peers.learn(id, name);
    }

    /// A fencing operation has ended; every controller is notified.
    pub fn handle_fenced(&mut self, now: Duration, outcome: &FencingOutcome) {
        self.report_fenced(outcome);
        if outcome.action != "on" {
            self.note_fenced(now, outcome);
        }
        self.run(now);
    }

    /// A fencing operation has ended, but its target has booted since the operation began, and is back. So the
    /// operation says nothing about its current state.
    pub fn handle_fenced_before(&mut self, now: Duration, outcome: &FencingOutcome) {
        self.report_fenced(outcome);
        if outcome.action != "on" {
            if !self.is_dc() {
                self.fencing.count(&outcome.target, outcome.ok);
            } else if outcome.ok && !outcome.own {
                self.abort(now, Abort::restart("External Fencing Operation"));
            }
        }
        self.run(now);
    }

    /// A node was lost after a fencing operation that was reported by
    /// [`handle_fenced_before`](Controller::handle_fenced_before). So the operation has reset it after all.
    pub fn handle_reset(&mut self, now: Duration, outcome: &FencingOutcome) {
        self.note_fenced(now, outcome);
        self.run(now);
    }

    fn report_fenced(&mut self, outcome: &FencingOutcome) {
        self.alert(&Alert::Fencing(outcome.clone()));
        self.log(Event::Fenced {
            action: outcome.action.clone(),
            target: outcome.target.clone(),
            by: outcome.by.clone(),
            client: outcome.client.clone(),
            ok: outcome.ok,
        });
    }

    /// The answer to a request of this controller, whose transition then continues ([CT-9.12]). Results for a
    /// completed transition are ignored here; [`Controller::handle_fenced`] handles the outcome in any case.
    pub fn handle_fencing_answer(&mut self, now: Duration, token: &str, ok: bool, no_device: bool) {
        let Ok(key) = token.parse::<crate::coordinator::transition::TransitionKey>() else { return };
        // Action ids are reused by every graph. Without these checks, a late answer could confirm the fencing of
        // another node, and release the recovery of its resources.
        if let Some(at) = self.own_action(&key) {
            self.finish_fencing(now, at, ok, no_device);
        }
        self.run(now);
    }

    fn note_fenced(&mut self, now: Duration, outcome: &FencingOutcome) {
        // The others consider this node down and recover its resources, so it must not continue.
        if outcome.ok && outcome.target == self.me.name {
            match self.options().fencing_panics {
                true => self.outputs.push_back(Output::Panic),
                false => self.outputs.push_back(Output::Exit { code: 100 }),
            }
            return;
        }
        if !self.is_dc() {
            self.fencing.count(&outcome.target, outcome.ok);
        }
        // After a failure the target may still run resources. It must keep its history and stay unclean.
        if !outcome.ok {
            return;
        }
        self.abort_migrations_from(now, &outcome.target);
        let Some(target) = self.peers.named(&outcome.target).map(|p| p.id) else {
            return self.note_remote_fenced(now, outcome);
        };
        if self.is_dc() {
            self.mark_fenced(target, &outcome.target);
            if !outcome.own {
                self.abort(now, Abort::restart("External Fencing Operation"));
            }
        } else if self.dc.is_none_or(|dc| dc == target) {
            // There is no coordinator to record the result. The node that fenced writes it now, and the next
            // coordinator writes it again, because the join may choose a CIB that lacks it.
            if outcome.by == self.me.name {
                self.mark_fenced(target, &outcome.target);
            }
            self.fencing.note_unrecorded(target, &outcome.target);
        }
        let Some(peer) = self.peers.get_mut(target) else { return };
        if peer.state.is_none() {
            peer.state = Some(Membership::Lost);
            peer.online = false;
        }
        peer.set_phase(JoinPhase::None);
        peer.expected = Some(Expected::Down);
    }

    /// A remote node was fenced. If this node has its connection, that is broken.
    fn note_remote_fenced(&mut self, now: Duration, outcome: &FencingOutcome) {
        let name = outcome.target.as_str();
        // The coordinator records its own fencing of a host that was never connected when it gets the answer.
        let is_connected_before = self.remotes.contains_key(name);
        if !is_connected_before && (outcome.own || !self.settings.has_remote_host(name)) {
            return;
        }
        if self.is_dc() {
            self.mark_remote_fenced(now, name);
            if !outcome.own {
                self.abort(now, Abort::restart("External Fencing Operation"));
            }
        }
        if is_connected_before {
            self.connection_fenced(now, name);
        }
    }

    fn finish_fencing(&mut self, now: Duration, at: ActionRef, ok: bool, no_device: bool) {
        let Some(action) = self.action(at) else { return };
        let on = action.meta("stonith_action") == Some("on");
        let Some(target) = action.element.node.as_ref().map(|p| p.name.clone()) else { return };
        let is_remote = action.element.node.as_ref().is_some_and(|place| place.uuid == target);
        self.fencing.count(&target, ok);
        if ok {
            if on {
                self.mark_unfenced(now, at, &target);
            } else if is_remote && !self.remotes.contains_key(&target) && self.peers.named(&target).is_none() {
                // A remote node that was never connected would otherwise be fenced in every plan.
                self.mark_remote_fenced(now, &target);
            }
            if self.superseded().next().is_some() || (is_remote && !on) {
                // Without the node's history, less may have to be withheld, and the failure of a connection can expire.
                // This plan is carried out first.
                self.abort(now, Abort::new(0, Completion::Restart, "Node fenced"));
            }
            return self.confirm(at, false);
        }
        let failures = self.fencing.failures(&target);
        let wait = no_device || failures >= self.options().fencing_max_attempts;
        let completion = if wait { Completion::Wait } else { Completion::Restart };
        // The action fails even when no attempts are left: recovery must never go ahead without fencing.
        self.end_action(at, ActionEnd::Confirmed, true);
        self.abort(now, Abort::new(INFINITY, completion, "Stonith failed"));
    }

    fn mark_unfenced(&mut self, now: Duration, at: ActionRef, target: &str) {
        let epoch = self.epoch_seconds(now).to_string();
        let Some(action) = self.action(at) else { return };
        let mut updates = vec![attributes::Update::new("#node-unfenced", Some(&epoch), target)];
        for (name, meta) in [("#digests-all", "digests_all"), ("#digests-secure", "digests_secure")] {
            if let Some(value) = action.meta(meta) {
                updates.push(attributes::Update::new(name, Some(value), target));
            }
        }
        let is_remote = action.element.node.as_ref().is_some_and(|place| place.uuid == target);
        updates.iter_mut().for_each(|update| update.remote = is_remote);
        self.outputs.push_back(Output::Attribute(attributes::Request::Update(updates)));
    }

    /// Records that a node is down: state, no history, no attributes ([CT-9.12]).
    pub(super) fn mark_fenced(&mut self, target: NodeId, name: &str) {
        let peer = self.peers.learn(target, name);
        if peer.state.is_none() {
            peer.state = Some(Membership::Lost);
        }
        // Also for a node that was never seen: unless the CIB says that it is not a member, it would be fenced
        // repeatedly.
        let absent = peer.state == Some(Membership::Lost);
        peer.set_phase(JoinPhase::None);
        peer.expected = Some(Expected::Down);
        let fields = status::Fields { in_ccm: absent, ..status::Fields::FENCED };
        let state = self.node_state_write(&[target], fields, "send_stonith_update");
        let history = CibWrite::Delete { xpath: format!("//node_state[@id='{target}']/lrm") };
        // Deleting the history tells the scheduler that nothing runs there, which is safe only after fencing. One
        // transaction keeps it consistent with the node's state.
        self.write(vec![state, history], WriteEnd::Fenced);
        self.outputs
            .push_back(Output::Attribute(attributes::Request::PeerRemove { node: name.to_owned(), reap: false }));
        self.fencing.forget_failures(name);
    }
}

//! Membership, peers, quorum, messages and shutdown ([CT-1.5], [CT-1.6], [CT-7]).

use super::fsa::{Act, Input};
use super::probe_pipeline::is_probe_rejection;
use super::record::is_notification;
use super::{
    Abort, ActionRef, Alert, CibWrite, Controller, Event, ExitReason, Expected, JoinPhase, Membership, Message, NodeId,
    Output, Peer, Receiver, Report, State, Timer, VersionMismatch, WriteEnd, status,
};
use crate::coordinator::attributes;
use std::time::Duration;

/// How long after the arrival of a controller the fencers exchange their histories ([CT-9.10]).
const FENCING_HISTORY_AFTER: Duration = Duration::from_secs(5);

/// If the group has had a node for this long, it counts as a member, even if the last view did not contain it
/// ([CT-1.6]).
const MEMBERSHIP_GRACE: Duration = Duration::from_secs(60);

/// A membership view of the messaging layer, and whether it has quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// Grows from view to view.
    pub sequence: u64,
    /// Ids and names of the members.
    pub members: Vec<(NodeId, String)>,
    /// Whether this partition has quorum.
    pub quorate: bool,
}

/// A change of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    Member,
    Lost,
    Online,
    Offline,
}

impl Controller {
    /// A new membership view ([CT-1.6]).
    pub fn handle_view(&mut self, now: Duration, view: View) {
        if view.members.is_empty() && self.view.is_none() {
            return;
        }
        let quorum_changed = self.quorum.update(now, view.quorate);
        if quorum_changed && view.quorate {
            self.note_quorum_gained();
        }
        let epoch = self.epoch_seconds(now);
        let mut changes = Vec::new();
        for (id, name) in &view.members {
            let peer = self.peers.learn(*id, name);
            if peer.state != Some(Membership::Member) {
                peer.state = Some(Membership::Member);
                peer.when_member = epoch.max(2);
                changes.push((*id, Change::Member));
            }
        }
        for peer in self.peers.iter_mut() {
            if peer.state == Some(Membership::Member) && !view.members.iter().any(|(id, _)| *id == peer.id) {
                peer.state = Some(Membership::Lost);
                peer.when_member = 0;
                peer.lost_at = epoch;
                changes.push((peer.id, Change::Lost));
            }
        }
        if quorum_changed {
            self.handle_quorum(now);
        }
        for (id, change) in changes {
            self.peer_changed(now, id, change);
        }
        self.after_view(now, view.sequence);
        self.run(now);
    }

    fn after_view(&mut self, now: Duration, sequence: u64) {
        self.view = Some(sequence);
        for id in self.peers.ids() {
            let Some(peer) = self.peers.get_mut(id) else { continue };
            if peer.is_active() {
                continue;
            }
            peer.set_phase(JoinPhase::None);
            let (name, lost) = (peer.name.clone(), peer.state == Some(Membership::Lost));
            if id == self.me.id && lost {
                self.machine.raise_error(Input::Error);
            }
            if self.dc == Some(id) && id != self.me.id {
                self.dc = None;
                self.machine.append(Input::Election);
            }
            if self.machine.is_joining() {
                self.join_check();
            }
            self.fail_actions_of(now, &name);
        }
        if self.is_dc() {
            self.write_all_nodes(now, status::Fields::MEMBERSHIP);
        }
        self.machine.add_act(Act::CheckElection);
        self.send(Receiver::All, Message::Noop { from_dc: self.is_dc() });
    }

    /// Controllers have joined the group or left it.
    pub fn handle_group(&mut self, now: Duration, joined: &[NodeId], left: &[NodeId]) {
        self.candidacy.update_age(now);
        let epoch = self.epoch_seconds(now);
        for (ids, online) in [(joined, true), (left, false)] {
            for &id in ids {
                let peer = match self.peers.get_mut(id) {
                    Some(peer) => peer,
                    None if online => self.peers.learn(id, ""),
                    None => continue,
                };
                if peer.online == online {
                    continue;
                }
                peer.online = online;
                peer.when_online = if online { epoch.max(1) } else { 0 };
                if !online {
                    peer.lost_at = epoch;
                }
                self.peer_changed(now, id, if online { Change::Online } else { Change::Offline });
            }
        }
        self.reconcile_membership(now);
        self.check_discovery(now);
        self.run(now);
    }

    /// Views and group have disagreed about a node for too long, so it counts as a member ([CT-1.6]).
    fn reconcile_membership(&mut self, now: Duration) {
        let epoch = self.epoch_seconds(now);
        let since = |p: &Peer| p.lost_at.max(p.when_online);
        let disagrees =
            |p: &&Peer| p.online && p.state == Some(Membership::Lost) && epoch > since(p) + MEMBERSHIP_GRACE.as_secs();
        let there: Vec<NodeId> = self.peers.iter().filter(disagrees).map(|p| p.id).collect();
        for id in there {
            if let Some(peer) = self.peers.get_mut(id) {
                peer.state = Some(Membership::Member);
                peer.when_member = epoch;
            }
            self.peer_changed(now, id, Change::Member);
        }
    }

    /// Reaction to a change of one peer ([CT-1.6]).
    fn peer_changed(&mut self, now: Duration, id: NodeId, change: Change) {
        let Some(peer) = self.peers.get(id) else { return };
        let (active, node) = (peer.is_active(), peer.name.clone());
        let has_left = matches!(change, Change::Lost | Change::Offline);
        if let Some(role) = &mut self.coordinating {
            role.repetitions_mut().forget();
            if has_left {
                role.note_left(id);
            }
        }
        // Every member processes a `Hello`, whatever its receiver. So one is enough for all nodes that join together.
        let is_hello = |output: &Output| matches!(output, Output::Send { message: Message::Hello, .. });
        if change == Change::Online && !self.is_dc() && id != self.me.id && !self.outputs.iter().any(is_hello) {
            self.send(Receiver::Node(id), Message::Hello);
        }
        if change == Change::Online {
            self.note_arrival(id);
        }
        if change == Change::Member {
            self.fencing.note_return(id);
        }
        if has_left {
            self.rounds.forget(id);
            self.candidacy.forget(id, self.dc == Some(id));
        }
        if matches!(change, Change::Member | Change::Lost) {
            let member = change == Change::Member;
            self.log(Event::NodeState { node: node.clone(), member });
            self.alert(&Alert::Node { node, id: Some(id), member });
        } else {
            if self.generation.is_none() || self.state() == State::Stopping {
                return;
            }
            if change == Change::Online && (self.is_dc() || self.dc.is_none()) {
                self.start_timer(Timer::FencingHistory, now, FENCING_HISTORY_AFTER);
            }
            if id == self.me.id && change == Change::Offline {
                self.machine.raise_error(Input::Error);
            } else if self.dc == Some(id) && id != self.me.id && !active {
                self.dc = None;
                self.machine.append(Input::Election);
            }
        }
        if self.is_dc() {
            self.coordinate_peer(now, id, change);
        }
    }

    /// The coordinator's reaction ([CT-7.4]).
    fn coordinate_peer(&mut self, now: Duration, id: NodeId, change: Change) {
        let Some(peer) = self.peers.get(id) else { return };
        let (active, member, online) = (peer.is_active(), peer.state == Some(Membership::Member), peer.online);
        let (name, xml_id) = (peer.name.clone(), peer.xml_id());
        let appeared = matches!(change, Change::Member | Change::Online);
        let mut fields = status::Fields::CRMD;
        // Ring and group may report a node in any order. It gets an offer to join after both have.
        if appeared && active {
            self.machine.prepend(Input::NodeJoin);
        }
        let Some(current) = self.current_transition() else { return };
        let is_idle = !current.is_active();
        let taking_down = current.takes_down(&xml_id).map(|a| (ActionRef::of(current, a), a.element.operation.clone()));
        if taking_down.is_some() && !appeared {
            self.fail_superseded_actions_of(now, &name);
        }
        match taking_down {
            // It may be back before the result of its fencing, and then has to join like any other node.
            Some((_, task)) if task == "stonith" && !appeared => {
                if let Some(peer) = self.peers.get_mut(id) {
                    peer.set_phase(JoinPhase::None);
                }
                self.join_check();
                if is_idle && self.fencing.failures(&name) > 0 {
                    // Fencing was given up while the node was there, so this loss was not planned.
                    self.abort(now, Abort::restart(Event::NODE_FAILURE));
                }
            }
            Some((action, task)) if task == "do_shutdown" && !appeared => {
                if let Some(peer) = self.peers.get_mut(id) {
                    peer.set_phase(JoinPhase::None);
                    peer.expected = Some(Expected::Down);
                }
                self.join_check();
                fields = status::Fields::DOWN;
                if !online && !member {
                    self.confirm(action, false);
                }
            }
            Some(_) => {}
            None if !appeared => {
                if let Some(peer) = self.peers.get_mut(id) {
                    peer.set_phase(JoinPhase::None);
                }
                self.join_check();
                self.abort(now, Abort::restart(Event::NODE_FAILURE));
                self.fail_actions_of(now, &name);
            }
            None => {}
        }
        if change == Change::Offline && member {
            let peer = self.peers.get_mut(id).expect("looked up above");
            if peer.when_member > 1 {
                peer.when_member = 1;
                fields.in_ccm = true;
            }
        }
        self.update_pending_timer(now, id);
        self.write_node(now, id, fields);
    }

    /// A member without its controller is pending, and fenced in the end if so configured ([CT-7.5]).
    pub(super) fn update_pending_timer(&mut self, now: Duration, id: NodeId) {
        let Some(peer) = self.peers.get(id) else { return };
        let timeout = self.options().node_pending_timeout;
        let pending = peer.state == Some(Membership::Member) && !peer.online && peer.when_member > 1;
        if !pending || timeout.is_zero() {
            self.timers.remove(&Timer::PendingNode(id));
            return;
        }
        let due = Duration::from_secs(peer.when_member) + timeout;
        let wait = due.saturating_sub(self.me.epoch + now).max(Duration::from_millis(1));
        self.start_timer(Timer::PendingNode(id), now, wait);
    }

    /// Whether this node is about to end, and all its resources are stopped.
    fn has_left_nothing_running(&mut self) -> bool {
        self.machine.is_ending()
            && self.lrm(None).is_some_and(|lrm| lrm.remembered.values().all(|it| it.shows_stopped()))
    }

    /// Quorum was gained or lost, or a join has ended ([CT-7.6]).
    pub(super) fn handle_quorum(&mut self, now: Duration) {
        let is_armed = self.me.watchdog && self.settings.panics_without_quorum();
        if self.quorum.is_lost() && is_armed && !self.has_left_nothing_running() {
            self.outputs.push_back(Output::Panic);
        }
        if !self.is_dc() {
            return;
        }
        if self.compatibility.is_beside_pacemaker()
            && self.quorum.is_held()
            && self.cib_consistent()
            && self.state() == State::PolicyEngine
        {
            self.write_dc_options();
        }
        let quorate = u8::from(self.quorum.is_held()).to_string();
        let write = CibWrite::root(&[("have-quorum", quorate), ("dc-uuid", self.me.id.to_string())]);
        self.write(vec![write], WriteEnd::Nothing);
        // More nodes usually follow the one that brings quorum, and planning at once would fence them. A loss cannot
        // wait: another partition may have quorum and recover the resources.
        if self.quorum.is_held() {
            self.delay_abort(now, Duration::from_secs(5), "Quorum gained");
        } else {
            self.abort(now, Abort::restart("Quorum lost"));
        }
    }

    /// Handles an ordered message of the group, which is addressed to `to`.
    pub fn handle_message(&mut self, now: Duration, from: NodeId, to: Receiver, message: Message) {
        if let Some(peer) = self.peers.get_mut(from)
            && !peer.online
            && peer.state == Some(Membership::Member)
        {
            peer.online = true;
            peer.when_online = (self.me.epoch + now).as_secs().max(1);
            self.peer_changed(now, from, Change::Online);
        }
        if from != self.me.id && message.of_dc().is_some() {
            self.rounds.note_leader(from);
        }
        let for_me = match to {
            Receiver::All => true,
            Receiver::Node(id) => id == self.me.id,
            Receiver::Dc => self.is_dc(),
        };
        self.discovery.note_message(from, &message);
        if matches!(message, Message::Vote(_) | Message::NoVote(_)) {
            self.candidacy.cancel_answer_to(from);
        }
        if for_me && !matches!(self.state(), State::Terminate) {
            self.dispatch(now, from, message);
        }
        self.check_discovery(now);
        self.run(now);
    }

    fn dispatch(&mut self, now: Duration, from: NodeId, message: Message) {
        if let Some(task) = message.of_dc().filter(|_| self.is_dc() && from != self.me.id) {
            // There are two coordinators: they hold an election, and ignore each other's messages ([CT-1.5]).
            let node = self.peers.get(from).map_or_else(String::new, |p| p.name.clone());
            self.log(Event::AnotherDc { node, task });
            if self.state() != State::Election {
                self.machine.raise_error(Input::Election);
            }
            return;
        }
        match message {
            Message::Hello | Message::Noop { .. } => {}
            Message::Vote(ballot) | Message::NoVote(ballot) => self.count_vote(now, from, &ballot),
            Message::JoinAnnounce => self.machine.append_message(Input::NodeJoin, from, message),
            Message::JoinOffer { ref feature_set, .. } => {
                match self.compatibility.formats().version_mismatch(feature_set) {
                    // It has become coordinator of nodes that did not know the confirmed format.
                    Some(VersionMismatch::TooOld { .. }) => self.machine.append(Input::Election),
                    None if feature_set.admits(&self.me.feature_set) => {
                        self.machine.append_message(Input::JoinOffer, from, message);
                    }
                    _ => {
                        self.shutdown.note(ExitReason::StayDown);
                        self.machine.append(Input::Terminate);
                    }
                }
            }
            Message::JoinRequest { .. } => self.machine.append_message(Input::JoinRequest, from, message),
            Message::JoinResult { .. } | Message::JoinConfirm { .. } => {
                self.machine.append_message(Input::JoinResult, from, message);
            }
            Message::ShutdownRequest => self.shutdown_requested(now, from),
            Message::DoShutdown => self.do_shutdown(from),
            // A coordinator that was paused or cut off sends what it had planned before.
            Message::Invoke { .. }
                if !self.compatibility.is_beside_pacemaker() && self.dc.is_some_and(|dc| dc != from) => {}
            Message::Invoke { action, key, feature_set } => self.handle_invoke(now, action, key, feature_set),
            // The answer to a deletion goes to the node that asked, which may have given up its transition since.
            Message::Result { .. } if !self.is_dc() => {}
            Message::Result { key, report, .. } if is_probe_rejection(&report) => self.requeue_probe(&key),
            Message::Result { place, resource, key, operation_key, report } => {
                // No answer to a notification counts as a failure, whatever its sender reports.
                let is_notify = is_notification(&resource, &operation_key);
                let report = if is_notify { Report::default() } else { report };
                self.match_result(now, &place, &key, &operation_key, &report, true);
            }
            Message::ClearFailures(clearing) => self.clear_failures(from, &clearing),
            Message::Throttle { mode, max } => {
                if let Some(peer) = self.peers.get(from) {
                    self.throttle.note_announcement(&peer.name, mode, max);
                }
                self.want_pass();
            }
            Message::MaintenanceNodes(nodes) => self.note_maintenance(&nodes),
            Message::FailResource { resource, remote, agent } => {
                self.fail_resource(now, &resource, remote.as_deref(), agent, "Simulated failure");
            }
            Message::DeleteHistory(deletion) => self.delete_history(now, Some(from), deletion),
            Message::RemoteState(node) => self.note_remote(now, node),
            Message::ForgetNode { id, name } => {
                for name in self.peers.forget(id, name.as_deref()).iter().chain(&name) {
                    self.fencing.forget_failures(name);
                }
            }
        }
    }

    /// A node wants to leave ([CT-7.2]).
    pub(super) fn shutdown_requested(&mut self, now: Duration, from: NodeId) {
        let epoch = self.epoch_seconds(now);
        let Some(peer) = self.peers.get_mut(from) else { return };
        peer.expected = Some(Expected::Down);
        let node = peer.name.clone();
        if !self.is_dc() {
            return;
        }
        let request = attributes::Request::update("shutdown", Some(&epoch.to_string()), &node);
        self.log(Event::ShutdownAsked { node });
        self.outputs.push_back(Output::Attribute(request));
        if self.coordinating.as_mut().is_some_and(|role| role.note_leaving(from, epoch)) {
            // Until the attribute is in the CIB, the current graph might still start something there.
            self.abort(now, Abort::restart("Shutdown requested"));
        }
    }

    fn do_shutdown(&mut self, from: NodeId) {
        if self.is_dc() {
            if self.shutdown.has_begun() {
                self.machine.append(Input::Stop);
            } else if from == self.me.id {
                self.machine.append(Input::Terminate);
            } else if self.state() != State::Stopping {
                self.machine.append(Input::Election);
            }
        } else if self.dc == Some(from) {
            if !self.shutdown.has_begun() {
                self.shutdown.note(ExitReason::StayDown);
            }
            self.machine.append(Input::Stop);
        }
    }
}

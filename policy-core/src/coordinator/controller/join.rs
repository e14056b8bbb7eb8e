//! The join, in which the coordinator gives all active nodes the same CIB ([CT-4]).

use super::fsa::{Act, Input};
use super::join_history::REFRESH;
use super::perform::Outcome;
use super::{
    Abort, CallId, CibWrite, Controller, Coordinating, Event, ExitReason, Expected, FeatureSet, Generation, JoinPhase,
    Message, NodeId, Output, Receiver, State, WriteEnd, status,
};
use crate::coordinator::FEW_MEMBERS;
use crate::coordinator::attributes;
use cib_core::xml::Document;
use std::time::Duration;

impl Controller {
    /// Whether this node coordinates, and has the newest CIB of all that have joined.
    pub(super) fn cib_consistent(&self) -> bool {
        self.coordinating.as_ref().is_some_and(|role| role.round().is_consistent())
    }

    /// The feature set that this node sends in a join.
    fn features_to_join(&self) -> FeatureSet {
        self.me.feature_set.with_format(self.compatibility.formats().newest)
    }

    /// The sequence number of the last view, or 0.
    fn sequence(&self) -> u64 {
        self.view.unwrap_or(0)
    }

    // --- coordinator -------------------------------------------------------------------------------------------------

    pub(super) fn offer_all(&mut self) {
        let Some(role) = &mut self.coordinating else { return };
        role.round_mut().restart();
        self.rounds.begin();
        self.dc = None;
        for peer in self.peers.iter_mut() {
            peer.set_phase(JoinPhase::None);
        }
        for id in self.peers.ids() {
            self.offer(id, false);
        }
    }

    /// Makes one offer ([CT-4.3]).
    fn offer(&mut self, to: NodeId, only_unconfirmed: bool) {
        let sequence = self.sequence();
        let Some(role) = &mut self.coordinating else { return };
        let Some(peer) = self.peers.get_mut(to) else { return };
        if !peer.is_active() || peer.name.is_empty() {
            return;
        }
        role.round_mut().note_offer(sequence);
        if only_unconfirmed && peer.phase > JoinPhase::None {
            return;
        }
        peer.set_phase(JoinPhase::None);
        peer.set_phase(JoinPhase::Welcomed);
        let offer = Message::JoinOffer {
            join: self.rounds.number(),
            dc_leaving: self.shutdown.has_begun(),
            feature_set: self.features_to_join(),
        };
        self.send(Receiver::Node(to), offer);
    }

    pub(super) fn offer_one(&mut self, now: Duration) {
        let Some(message) = self.machine.message() else {
            for id in self.peers.ids() {
                self.offer(id, true);
            }
            self.join_check();
            return;
        };
        let from = message.0;
        if let Some(peer) = self.peers.get_mut(from) {
            peer.set_phase(JoinPhase::None);
        }
        self.offer(from, false);
        // The coordinator joins again, so that its current CIB version is compared with that of the new node.
        if from != self.me.id {
            if let Some(me) = self.peers.get_mut(self.me.id) {
                me.set_phase(JoinPhase::None);
            }
            self.offer(self.me.id, false);
        }
        // The graph was computed without the history of the new node, which may be running resources.
        self.abort(now, Abort::restart("Node join"));
    }

    /// Accepts or refuses a request ([CT-4.5]).
    pub(super) fn handle_join_request(&mut self) {
        let Some(message) = self.machine.message() else { return };
        let (from, Message::JoinRequest { join, feature_set, generation }) = &*message else { return };
        if *join != self.rounds.number() {
            self.join_check();
            return;
        }
        let refusal = self.refusal(*from, feature_set, *generation);
        // Only an accepted node may supply the CIB.
        if let (None, Some(generation)) = (&refusal, *generation) {
            self.note_copy(*from, generation);
        }
        let Some(peer) = self.peers.get_mut(*from) else { return };
        match refusal {
            None => {
                peer.set_phase(JoinPhase::Integrated);
                peer.expected = Some(Expected::Member);
            }
            Some(why) => {
                // A node with an incompatible release ends by itself. If it has just started, no resources run on it;
                // fencing it would only make it start, be refused and be fenced again.
                let was_away = matches!(peer.expected, None | Some(Expected::Down)) && !self.rounds.has_led(*from);
                let harmless = was_away && self.compatibility.formats().version_mismatch(feature_set).is_some();
                peer.set_phase(JoinPhase::Nack);
                peer.expected = Some(if harmless { Expected::Down } else { Expected::Banned });
                let node = peer.name.clone();
                self.log(Event::Refused { node, why });
            }
        }
        self.join_check();
    }

    fn note_copy(&mut self, holder: NodeId, generation: Generation) {
        // A coordinator that does not join again has sent no version since it last joined.
        let adds_own = self.compatibility.is_beside_pacemaker() && self.my_peer().phase == JoinPhase::Confirmed;
        let Some(role) = &mut self.coordinating else { return };
        if adds_own {
            role.round_mut().note_copy(self.generation.unwrap_or_default(), self.me.id, self.me.id);
        }
        role.round_mut().note_copy(generation, holder, self.me.id);
    }

    fn refusal(&self, from: NodeId, features: &FeatureSet, generation: Option<Generation>) -> Option<String> {
        let why = if self.rounds.has_failed_sync(from) {
            "its CIB could not be distributed"
        } else if !self.peers.get(from).is_some_and(super::Peer::is_active) {
            "it is not active"
        } else if generation.is_none() {
            "it reported no CIB"
        } else if !self.me.feature_set.admits(features) {
            "its feature set is incompatible"
        } else {
            return self.compatibility.formats().version_mismatch(features).map(|mismatch| mismatch.to_string());
        };
        Some(why.to_owned())
    }

    pub(super) fn finalize(&mut self) -> Outcome {
        // Actions that waited for the end of a transition mean nothing after the role is given up, and must not delay
        // that.
        let Some(role) = &mut self.coordinating else { return Outcome::Done };
        // A node that has not answered its offer may have the newest CIB.
        if self.peers.in_phase(JoinPhase::Welcomed) > 0 {
            return Outcome::Done;
        }
        if self.peers.in_phase(JoinPhase::Integrated) + self.peers.in_phase(JoinPhase::Nack) == 0 {
            // The node for which the CIB was to be distributed has left, and those that have joined have the same.
            if !role.round().is_syncing() && self.peers.learn(self.me.id, &self.me.name).phase == JoinPhase::Confirmed {
                role.round_mut().note_consistent();
            }
            self.join_check();
            return Outcome::Done;
        }
        let holder = role.round_mut().choose_holder(self.me.id);
        // Actions in flight report their results through the CIB. Replacing it now could discard them.
        // Slow actions are not awaited: if a copy lacks their results, all nodes join again with their histories.
        if role.transitions().current().is_active() {
            return Outcome::Stalled;
        }
        let call = self.calls.begin();
        role.round_mut().begin_sync(call);
        self.outputs.push_back(Output::SyncCib { call, holder });
        Outcome::Done
    }

    /// All nodes have the best copy, or distributing it has failed ([CT-4.6] step 5).
    pub fn handle_synced(&mut self, now: Duration, call: CallId, ok: bool) {
        let Some(round) = self.coordinating.as_mut().map(Coordinating::round_mut) else { return };
        if !round.end_sync(call) {
            return;
        }
        if !ok {
            if let Some(holder) = round.holder() {
                // The next round refuses this node. Otherwise it would choose the same copy, and fail again.
                self.rounds.note_failed_sync(holder);
            }
            self.machine.raise_error(Input::ElectionDc);
        } else if self.machine.state() == State::FinalizeJoin {
            round.note_consistent();
            let decided = self.join_check();
            // Refused nodes must be told even if no other node joins.
            if !decided || self.peers.in_phase(JoinPhase::Nack) > 0 {
                self.answer_requests();
            }
        }
        self.run(now);
    }

    fn answer_requests(&mut self) {
        let mut results = Vec::new();
        for id in self.peers.ids() {
            let Some(peer) = self.peers.get_mut(id) else { continue };
            if !matches!(peer.phase, JoinPhase::Integrated | JoinPhase::Nack) {
                continue;
            }
            if !peer.is_active() {
                // A refused node that may leave has left.
                if peer.expected != Some(Expected::Down) {
                    peer.expected = Some(Expected::Pending);
                }
                continue;
            }
            let accepted = peer.phase == JoinPhase::Integrated;
            if accepted {
                peer.set_phase(JoinPhase::Finalized);
                peer.expected = Some(Expected::Member);
            }
            let result = Message::JoinResult {
                join: self.rounds.number(),
                accepted,
                dc_leaving: self.shutdown.has_begun(),
                feature_set: self.features_to_join(),
                remotes: self.connected_remotes(),
            };
            results.push((id, result));
        }
        // Every member validates and stores each write.
        let together = if results.len() > FEW_MEMBERS { results.len() } else { 1 };
        for results in results.chunks(together) {
            let ids: Vec<NodeId> = results.iter().map(|(id, _)| *id).collect();
            self.write(vec![self.nodes_write(&ids)], WriteEnd::Nothing);
            results.iter().for_each(|(id, result)| self.send(Receiver::Node(*id), result.clone()));
        }
    }

    /// Handles the confirmation of a node ([CT-4.7]).
    pub(super) fn handle_join_confirm(&mut self, _now: Duration) {
        let Some(message) = self.machine.message() else { return };
        let (from, Message::JoinConfirm { join, node_state }) = &*message else { return };
        let current = *join == self.rounds.number();
        let Some(peer) = self.peers.get_mut(*from) else { return };
        if peer.phase != JoinPhase::Finalized {
            return;
        }
        // A history from another round may lack operations that have run since.
        if !current {
            peer.set_phase(JoinPhase::Nack);
            return;
        }
        peer.set_phase(JoinPhase::Confirmed);
        let name = peer.name.clone();
        // The coordinator reads its own history again: operations may have ended since it sent the confirmation.
        let xml = if *from == self.me.id { self.my_node_state() } else { node_state.clone() };
        let mut writes = self.clear_history(&format!("/cib/status/node_state[@uname='{name}']"));
        writes.push(CibWrite::Merge { xml: format!("<status>{xml}</status>") });
        // One transaction, so that the scheduler never sees the node without its history.
        self.write(writes, WriteEnd::JoinCommitted);
    }

    /// Decides whether the join can go on ([CT-4.8]); `false`: nothing was decided.
    pub(super) fn join_check(&mut self) -> bool {
        let sequence = self.sequence();
        let Some(round) = self.coordinating.as_mut().map(Coordinating::round_mut) else { return false };
        // The membership has changed since the last offer, so the counts below may miss a node.
        if !round.covers(sequence) {
            if round.note_uncovered(sequence) {
                self.machine.prepend(Input::NodeJoin);
            }
            return false;
        }
        match self.state() {
            State::Integration if self.peers.in_phase(JoinPhase::Welcomed) == 0 => {
                self.machine.prepend(Input::Integrated);
                true
            }
            State::FinalizeJoin if !self.cib_consistent() => true,
            State::FinalizeJoin => {
                let open = [JoinPhase::Welcomed, JoinPhase::Integrated, JoinPhase::Finalized];
                let done = open.iter().all(|&phase| self.peers.in_phase(phase) == 0);
                if done {
                    self.machine.append(Input::Finalized);
                }
                done
            }
            _ => false,
        }
    }

    /// Checks, on entering the scheduling state, that all active nodes have confirmed ([CT-2.6]).
    pub(super) fn count_joined(&mut self) {
        if self.peers.in_phase(JoinPhase::Finalized) > 0 {
            return;
        }
        let (confirmed, active) = (self.peers.in_phase(JoinPhase::Confirmed), self.peers.active());
        let misses_view = self.coordinating.as_ref().is_some_and(|role| !role.round().covers(self.sequence()));
        if confirmed > active {
            self.machine.append(Input::Election);
        } else if confirmed < active && misses_view {
            self.machine.prepend(Input::NodeJoin);
        }
    }

    // --- member ------------------------------------------------------------------------------------------------------

    /// Accepts a node as coordinator, unless another one is known ([CT-2.6]).
    pub(super) fn set_dc(&mut self, from: NodeId) -> bool {
        // A node follows one coordinator at a time. Two could each plan to start the same resource.
        let refused = (self.is_dc() && from != self.me.id) || self.dc.is_some_and(|dc| dc != from);
        if refused {
            self.machine.add_act(Act::AskDc);
            self.machine.add_act(Act::DcTimerStart);
            return false;
        }
        if self.dc != Some(from)
            && let Some(peer) = self.peers.get_mut(from)
        {
            peer.expected = Some(Expected::Member);
        }
        self.dc = Some(from);
        true
    }

    /// Answers an offer with the version of the own CIB ([CT-4.4]).
    pub(super) fn request_join(&mut self, now: Duration) {
        let Some(message) = self.machine.message() else { return };
        let (from, Message::JoinOffer { join, dc_leaving, .. }) = &*message else { return };
        if !self.set_dc(*from) {
            return;
        }
        self.note_leaving(*from, *dc_leaving);
        self.timers.remove(&super::Timer::Dc);
        self.timers.remove(&super::Timer::AskDc);
        self.own_join.ask((*from, *join));
        self.start_join_retry(now);
        let request = Message::JoinRequest {
            join: *join,
            feature_set: self.features_to_join(),
            generation: Some(self.generation.unwrap_or_default()),
        };
        self.send(Receiver::Node(*from), request);
    }

    fn note_leaving(&mut self, dc: NodeId, leaving: bool) {
        if leaving && let Some(peer) = self.peers.get_mut(dc) {
            peer.expected = Some(Expected::Down);
        }
    }

    /// Handles the coordinator's join result ([CT-4.4]).
    pub(super) fn handle_join_result(&mut self, _now: Duration) {
        let Some(message) = self.machine.message() else { return };
        let (from, Message::JoinResult { join, accepted, dc_leaving, remotes, .. }) = &*message else { return };
        if !accepted {
            self.shutdown.note(ExitReason::StayDown);
            self.machine.raise_error(Input::Error);
            return;
        }
        if *from == self.me.id && !self.is_dc() {
            return;
        }
        // A result of an earlier round must not confirm the current one.
        if Some((*from, *join)) != self.own_join.asked() || !self.set_dc(*from) {
            return;
        }
        self.note_leaving(*from, *dc_leaving);
        for remote in remotes {
            self.remotes.insert(remote.name.clone(), remote.clone());
        }
        let me = self.me.name.clone();
        let features = self.me.feature_set.to_string();
        self.outputs.push_back(Output::Attribute(attributes::Request::update("#feature-set", Some(&features), &me)));
        // Flush buffered probe results first, so that they are ordered before the history that replaces them.
        self.write_results();
        let node_state = self.my_node_state();
        let is_first = self.own_join.confirm((*from, *join));
        self.timers.remove(&super::Timer::JoinRetry);
        self.send(Receiver::Node(*from), Message::JoinConfirm { join: *join, node_state });
        self.since_confirmed.begin(!self.is_dc());
        if is_first && !self.shutdown.has_begun() {
            self.apply_start_state();
        }
        if !self.is_dc() {
            self.machine.prepend(Input::NotDc);
        }
    }

    fn apply_start_state(&mut self) {
        let Some(standby) = self.me.start_state else { return };
        let write = status::standby_write(&self.me.id.to_string(), &self.me.name, false, standby);
        self.write(vec![write], WriteEnd::Nothing);
    }

    /// The `node_state` of this node, with the history of all its resources ([CT-6.6]).
    pub(super) fn my_node_state(&self) -> String {
        let mut doc = Document::new("node_state");
        let root = doc.root();
        self.fill_node_state(&mut doc, root, self.me.id, status::Fields::CONFIRMED, "do_lrm_query_internal");
        let lrm = doc.append(root, "lrm");
        doc.set_attr(lrm, "id", &self.me.id.to_string());
        let resources = doc.append(lrm, "lrm_resources");
        for (name, remembered) in &self.own.remembered {
            let in_flight = Self::in_flight(&self.own, name);
            remembered.write(name, in_flight.as_ref(), &mut doc, resources, &self.me.name, REFRESH);
        }
        doc.write_node(root, cib_core::xml::Style::PacemakerCompact)
    }
}

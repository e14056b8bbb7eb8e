//! When a controller calls an election, and how it reacts to ballots ([CT-3]).

use super::fsa::{Act, Input};
use super::{Ballot, Candidate, Controller, ElectionState, FeatureSet, Message, NodeId, Receiver, State, Timer};
use std::time::Duration;

impl Controller {
    /// Names all nodes of the cluster, including this one. Without this the first election always waits for
    /// `dc-deadtime`.
    pub fn set_nodes(&mut self, nodes: impl IntoIterator<Item = NodeId>) {
        self.discovery.set_nodes(nodes);
    }

    /// Reports whether this node's disk fails; call it again after each failed write. Meanwhile the node votes with age
    /// zero, and so loses to all others. A coordinator calls an election if `others` says that another
    /// member can still write.
    pub fn handle_disk(&mut self, now: Duration, fails: bool, others: bool) {
        self.candidacy.note_disk(now, fails, others);
        if self.is_dc() && self.machine.is_established() && others && self.candidacy.tries_to_step_down(now) {
            self.machine.append(Input::Election);
            self.run(now);
        }
    }

    pub(super) fn start_dc_timer(&mut self, now: Duration) {
        if self.is_dc() {
            self.machine.append(Input::Election);
        }
        self.start_timer(Timer::Dc, now, self.options().dc_deadtime);
        self.check_discovery(now);
    }

    /// Ends the search for a coordinator if all nodes are present and none is coordinator, or if this node only wants
    /// to leave.
    pub(super) fn check_discovery(&mut self, now: Duration) {
        if self.state() != State::Pending || self.dc.is_some() || !self.timers.contains_key(&Timer::Dc) {
            return;
        }
        // Without quorum its election starts nothing and fences nobody, and only a coordinator can stop what runs here.
        let is_alone =
            || self.am_active() && self.peers.active() == 1 && !self.quorum.is_held() && !self.options().ignores_quorum;
        if (self.shutdown.has_begun() && is_alone()) || self.discovery.has_heard_all(self.me.id, &self.peers) {
            self.discovery.end_early();
            self.timers.insert(Timer::Dc, now);
        }
    }

    pub(super) fn vote(&mut self, now: Duration) {
        if matches!(self.state(), State::Starting | State::Recovery | State::Stopping | State::Terminate) {
            self.machine.append(if self.is_dc() { Input::ReleaseDc } else { Input::Pending });
        } else if self.am_active() {
            let ballot = self.candidacy.vote(now, self.me.id, self.features_to_vote());
            self.send(Receiver::All, Message::Vote(ballot));
        }
    }

    /// Counts a vote or an answer and reacts ([CT-3.5], [CT-3.6]).
    pub(super) fn count_vote(&mut self, now: Duration, from: NodeId, ballot: &Ballot) {
        let Some(peer) = self.peers.get(from) else { return };
        let me = Candidate { id: self.me.id, name: &self.me.name, active: self.am_active() };
        let other = Candidate { id: peer.id, name: &peer.name, active: peer.is_active() };
        let has_started = self.state() != State::Starting;
        let features = self.features_to_vote();
        let (state, answer) =
            self.candidacy.count(now, (me, &features), has_started, (other, ballot), self.peers.len());
        if let Some(answer) = answer {
            self.send(Receiver::Node(from), Message::NoVote(answer));
        }
        match state {
            ElectionState::Start => self.machine.append(Input::Election),
            ElectionState::Lost => {
                self.dc = None;
                if self.is_dc() {
                    self.machine.append(Input::ReleaseDc);
                } else if has_started {
                    self.machine.append(Input::Pending);
                }
            }
            ElectionState::InProgress | ElectionState::Won => {}
        }
        self.machine.add_act(Act::CheckElection);
    }

    /// The feature set in this node's ballots.
    fn features_to_vote(&self) -> FeatureSet {
        self.me.feature_set.ranked(self.compatibility.formats().confirmed)
    }
}

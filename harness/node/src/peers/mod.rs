//! Membership in a Pacemaker cluster ([PP-1] to [PP-10]).
//!
//! The node's components are unchanged. The [codec] translates their messages for Pacemaker's process groups,
//! and the CIB follows Pacemaker's replication protocol (`replication`). The node also stays in its own group, where
//! Metronome nodes exchange introductions and journals. `negotiation` selects the protocol.

mod negotiation;
mod rebooted;
mod replication;
#[cfg(test)]
mod tests;
mod unsupported;

pub use crate::pacemaker::codec;
pub(crate) use negotiation::Neighbours;

use crate::pacemaker::codec::{Asked, Codec, Group, Heard, Scene, Tool};
use crate::request::{Permissions, Writer};
use crate::wire::{Envelope, Unread};
use crate::{Asker, Event, Parcel, Services, Wish};
use bytes::Bytes;
use cib_core::cib::peer::Release;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, CibWrite, FeatureSet, NodeId, Receiver};
use std::time::Duration;
use totem_core::groups::Address;
use totem_core::member::GroupChange;

/// The state of a node while it is in Pacemaker's groups.
#[derive(Clone, Debug)]
pub(crate) struct Peers {
    codec: Codec,
    /// The processes in each group.
    processes: [Vec<Address>; 4],
    /// Whether the feature set that it claims is another coordinator's. Until then it is the lowest one heard.
    offered: bool,
    replication: replication::Replication,
    rebooted: rebooted::Rebooted,
    /// The last warnings about unsupported configuration.
    unsupported: Vec<String>,
}

impl Peers {
    fn nodes(&self, group: Group) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = self.processes[group as usize].iter().map(|process| process.node.0).collect();
        nodes.sort();
        nodes.dedup();
        nodes
    }

    /// Handles a change of a group, and returns the nodes that have left and those that have come. A node stays if one
    /// of its processes does.
    fn regroup(&mut self, group: Group, change: &GroupChange) -> (Vec<NodeId>, Vec<NodeId>) {
        let among =
            |list: &[Address], process: &Address| list.iter().any(|p| (p.node, p.pid) == (process.node, process.pid));
        let before = self.nodes(group);
        let processes = std::mem::replace(&mut self.processes[group as usize], change.members.clone());
        let join_times =
            |p: &&Address| among(&change.members, p) && !among(&change.left, p) && !among(&change.joined, p);
        let staying: Vec<NodeId> = processes.iter().filter(join_times).map(|process| process.node.0).collect();
        let others = |nodes: Vec<NodeId>| nodes.into_iter().filter(|node| !staying.contains(node)).collect();
        (others(before), others(self.nodes(group)))
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.replication.poll_timeout()
    }
}

impl Services {
    /// Whether this node speaks Pacemaker's protocol: since it has met one of its nodes, and until the upgrade is
    /// confirmed.
    pub fn is_beside_pacemaker(&self) -> bool {
        self.replica.is_beside_pacemaker()
    }

    /// Calls the codec; `None` if this node is not in Pacemaker's groups.
    fn with_codec<T>(&mut self, now: Duration, call: impl FnOnce(&mut Codec, Scene<'_>) -> T) -> Option<T> {
        let scene = Scene {
            names: self.membership.names(),
            cib: self.replica.cib().document(),
            clock: (self.config.epoch + now).as_secs(),
            is_writer: self.attributes.is_writer(),
        };
        Some(call(&mut self.peers.as_mut()?.codec, scene))
    }

    fn send_to(&mut self, group: Group, payload: Bytes) {
        self.outgoing.push(Wish::Send(Parcel::for_peers(group, payload)));
    }

    /// Sends a message of one of the components.
    pub(crate) fn send_to_peers(&mut self, now: Duration, envelope: &Envelope) {
        match envelope {
            // Pacemaker's managers leave it to the controllers to clean the CIB.
            Envelope::Attributes(attributes::Message::Request(attributes::Request::PeerRemove { node, .. })) => {
                self.erase_attributes(now, node);
            }
            Envelope::Attributes(attributes::Message::Request(attributes::Request::Refresh)) => {
                self.rewrite_attributes(now)
            }
            _ => {}
        }
        if let Some((group, messages)) = self.with_codec(now, |codec, scene| codec.encode(envelope, scene)) {
            messages.into_iter().for_each(|message| self.send_to(group, message));
        }
    }

    fn erase_attributes(&mut self, now: Duration, node: &str) {
        let xpath = format!("/cib/status/node_state[@uname='{node}']/transient_attributes");
        self.write_cib(now, Writer::Nobody, &[CibWrite::Delete { xpath }]);
    }

    /// Has this node write all attributes again, if it is their writer.
    fn rewrite_attributes(&mut self, now: Duration) {
        self.attributes.handle_message(now, self.config.id, attributes::Message::Request(attributes::Request::Refresh));
    }

    /// Handles a message of one of Pacemaker's groups.
    pub(crate) fn receive_from_peer(&mut self, now: Duration, group: Group, from: NodeId, payload: &[u8]) {
        self.fencing.mark_alive(from);
        let read =
            |codec: &mut Codec, scene: Scene<'_>| (codec.decode(group, from, payload, scene), codec.take_feature_set());
        let Some((decoded, feature_set)) = self.with_codec(now, read) else { return };
        if let Some(feature_set) = feature_set {
            let offer = |message: &_| matches!(message, controller::Message::JoinOffer { .. });
            let is_offer = matches!(&decoded, Ok(Heard::Part(Envelope::Controller(_, message))) if offer(message));
            if is_offer && self.runs_pacemaker(from) && self.refuses_release(from, &feature_set) {
                return;
            }
            self.learn_feature_set(feature_set, is_offer && from != self.config.id);
        }
        let unreadable = match decoded {
            Ok(Heard::Part(Envelope::Controller(to, message))) if self.defers_join(now, from, to, &message) => return,
            Ok(Heard::Part(envelope)) => return self.receive(now, from, envelope),
            Ok(Heard::Manager(message)) => return self.receive_from_manager(now, from, message),
            Ok(Heard::Tool(tool)) => return self.serve_tool(now, from, &tool),
            Ok(Heard::FencerPing(reply)) => return self.answer_fencer_ping(now, reply),
            Ok(Heard::FencerPong) => return self.note_fencing_history(),
            Ok(Heard::Nothing) => return,
            Ok(Heard::Refused(why, refusal)) => {
                self.send_to(group, refusal);
                why
            }
            Err(why) => why,
        };
        self.log_unreadable(from, Unread::Pacemakers(unreadable.to_string()));
    }

    /// Claims the feature set of the cluster, so that nothing newer is expected of anybody ([PP-10.2]).
    fn learn_feature_set(&mut self, theirs: FeatureSet, is_offer: bool) {
        let Some(peers) = self.peers.as_mut().filter(|_| self.replica.is_beside_pacemaker()) else { return };
        let own = &self.config.feature_set;
        let counts = is_offer || (!peers.offered && theirs < peers.codec.feature_set);
        if counts && theirs.number(0) == own.number(0) {
            peers.offered |= is_offer;
            self.replica.set_pacemaker_release(Release::of(&theirs.to_string()));
            peers.codec.feature_set = theirs.min(own.clone());
            self.claim_feature_set();
        }
    }

    fn claim_feature_set(&mut self) {
        let Some(peers) = &mut self.peers else { return };
        peers.codec.release = self.replica.pacemaker_release();
        self.controller.set_beside_pacemaker(true, peers.codec.feature_set.clone());
        self.attributes.set_beside_pacemaker(true, peers.codec.feature_set.clone());
    }

    /// Executes the request of a tool on another node. Its answer follows the changes that it has caused.
    fn serve_tool(&mut self, now: Duration, from: NodeId, tool: &Tool) {
        let me = self.config.id;
        let caller = Asker { user: tool.user.clone(), groups: Vec::new() };
        let (order, allowed) = match tool.asked.clone() {
            Asked::State { of_dc } if of_dc && !self.is_dc() => (None, false),
            Asked::State { .. } => (None, true),
            Asked::Deletion(deletion) => {
                let node = deletion.place.as_ref().map_or_else(|| me.to_string(), |place| place.uuid.clone());
                let of =
                    deletion.resource.as_ref().map_or_else(String::new, |id| format!("//lrm_resource[@id='{id}']"));
                let xpath = format!("/cib/status/node_state[@id='{node}']/lrm{of}");
                (
                    Some(controller::Message::DeleteHistory(deletion)),
                    Permissions::new(self.context(now), &caller).permit_writes(&[CibWrite::Delete { xpath }]).is_ok(),
                )
            }
            Asked::Failure { resource, remote } => {
                let (resource, agent) = (resource.id.clone(), Some(resource));
                (Some(controller::Message::FailResource { resource, remote, agent }), caller.is_privileged())
            }
        };

        match order {
            None if !allowed => return,
            Some(order) if allowed => self.controller.handle_message(now, from, Receiver::Node(me), order),
            _ => {}
        }
        while self.pass(now) {}
        let state = self.controller.state();
        if let Some(answer) = self.with_codec(now, |codec, scene| codec.answer_tool(tool, state, allowed, scene)) {
            self.send_to(Group::Controllers, answer);
        }
    }

    /// Handles a change of one of Pacemaker's groups. Each component follows its own group.
    pub(crate) fn peers_changed(&mut self, now: Duration, group: Group, change: &GroupChange) {
        // Without this node among the members, it is what the ring member has seen from outside.
        let is_member = change.members.iter().any(|process| process.node.0 == self.config.id);
        let peers = match &mut self.peers {
            Some(peers) if is_member => peers,
            None if !is_member && change.left.is_empty() => return self.notice_pacemaker(now, &change.members),
            _ => return,
        };
        let (left, joined) = peers.regroup(group, change);
        let members = peers.nodes(group);
        if !self.is_beside_pacemaker() || (left.is_empty() && joined.is_empty()) {
            return;
        }
        match group {
            Group::Cib => {}
            Group::Fencers => self.update_fencer_peers(now),
            Group::Attributes => {
                let named: Vec<(NodeId, String)> = joined.iter().map(|&id| (id, self.name_of(id))).collect();
                self.attributes.handle_group(now, &[], &left);
                // Every surviving node erases them ([PP-9.5]).
                left.iter().for_each(|&id| self.erase_attributes(now, &self.name_of(id)));
                self.attributes.handle_group(now, &named, &[]);
            }
            Group::Controllers => {
                self.emit(Event::Group { members: members.clone(), left: left.clone(), joined: joined.clone() });
                self.holders_left(now, &left);
                self.membership.set_group(members);
                self.with_fencing(now, |it, _, _| it.handle_group(now, &joined, &left));
                self.update_failure_detection();
                self.update_disk_health(now);
                self.controller.handle_group(now, &[], &left);
                self.controller.handle_group(now, &joined, &[]);
            }
        }
    }

    /// The nodes whose fencers take part.
    pub(crate) fn fencers(&self) -> Vec<NodeId> {
        let peers = self.peers.as_ref().filter(|_| self.is_beside_pacemaker());
        peers.map_or_else(|| self.membership.group().to_vec(), |peers| peers.nodes(Group::Fencers))
    }
}

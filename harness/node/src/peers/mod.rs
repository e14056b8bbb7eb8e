//! Membership in a Pacemaker cluster ([PP-1] to [PP-10]).
//!
//! The node's components are unchanged. The [codec] translates their messages for Pacemaker's process groups,
//! and the CIB follows Pacemaker's replication protocol (`replication`). The node also stays in its own group, where
//! Metronome nodes exchange introductions and journals. `negotiation` selects the protocol.

mod negotiation;
mod rebooted;
mod replication;
mod unsupported;

pub use crate::pacemaker::codec;

use crate::context::Context;
use crate::fencing::Fencing;
use crate::outbox::Outbox;
use crate::pacemaker::codec::{Asked, Client, Codec, Group, Heard, Scene, Tool};
use crate::request::Permissions;
use crate::wire::{Envelope, Unread};
use crate::{Caller, Event, OutgoingMessage, RingCommand};
use agents::fencer::Fencer;
use bytes::Bytes;
use cib_core::cib::peer::Release;
use cib_core::cib::{Code, Request};
use cib_core::xml::Document;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, CibWrite, FeatureSet, NodeId};
use std::time::Duration;
use totem_core::groups::Address;
use totem_core::member::GroupChange;

/// What a node knows of Pacemaker's nodes in its ring, and its side of their protocol.
#[derive(Clone, Debug, Default)]
pub(crate) struct Peers {
    /// Set while it is in Pacemaker's groups.
    joined: Option<Box<Joined>>,
    neighbours: negotiation::Neighbours,
    /// Whether the driver can connect to `pacemaker-remoted`.
    pacemaker_remote: bool,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    Ring(RingCommand),
    /// End the node with this code.
    Exit(u8),
    /// Replace the cores with new ones that have seen no group, and call [`Peers::join_groups`].
    Switch,
    /// The cores have to behave like this release, and claim this feature set.
    Imitate(Release, FeatureSet),
    /// Drain the cores before the outputs that follow, so that their messages go first.
    Drain,
    /// Pass this to [`Peers::resume`].
    Resume(Step),
    /// A message for one of the cores.
    Receive(NodeId, Envelope),
    Unreadable(NodeId, Unread),
    /// A tool on that node has a request for the controller.
    Order(NodeId, controller::Message),
    /// The controller's synchronisation with this number has succeeded or failed.
    Synced(u64, bool),
    RestartJoin,
    Write(CibWrite),
    /// Apply this request of a member to the CIB, and call [`Peers::handle_applied`].
    Apply(NodeId, Client, Box<Request>),
    /// The result of this node's request with this call id.
    Answer(i32, Result<(), Code>),
    /// A member has sent its copy. With a document, it replaces this node's.
    Copy(NodeId, Option<Box<Document>>),
    /// Write all attributes again, if this node is their writer.
    RewriteAttributes,
    ElectAttributeWriter,
    SyncFencing,
    FencersChanged,
    AttributeManagersChanged {
        joined: Vec<NodeId>,
        left: Vec<NodeId>,
    },
    ControllersChanged {
        group: Vec<NodeId>,
        joined: Vec<NodeId>,
        left: Vec<NodeId>,
    },
}

/// The rest of an input, which has to see the effects of the outputs before it.
#[derive(Clone, Debug)]
pub(crate) struct Step(Pending);

#[derive(Clone, Debug)]
enum Pending {
    Heard(Group, NodeId, Result<Heard, codec::Unreadable>),
    AnswerTool { tool: Tool, allowed: bool },
    PingFencer(NodeId),
    AnnounceJoin,
    AskForCopy(replication::PendingSync),
}

/// What a message of Pacemaker is judged by, beside the context.
#[derive(Clone, Copy)]
pub(crate) struct Standing<'a> {
    pub(crate) fencing: &'a Fencing,
    pub(crate) fencer: &'a Fencer,
    /// The exit code, if the node is about to end.
    pub(crate) ending: Option<u8>,
}

/// The state of a node while it is in Pacemaker's groups.
#[derive(Clone, Debug)]
struct Joined {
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

impl Joined {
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
}

impl Peers {
    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.joined.as_ref()?.replication.poll_timeout()
    }

    fn continue_with(&mut self, pending: Pending) {
        self.outbox.push(Output::Resume(Step(pending)));
    }

    pub(crate) fn resume(&mut self, cx: &Context<'_>, standing: Standing<'_>, Step(pending): Step) {
        match pending {
            Pending::Heard(group, from, heard) => self.handle_heard(cx, standing, group, from, heard),
            Pending::AnswerTool { tool, allowed } => {
                let answer = |codec: &mut Codec, scene: Scene<'_>| codec.answer_tool(&tool, cx.state(), allowed, scene);
                if let Some(answer) = self.with_codec(cx, answer) {
                    self.send_to(Group::Controllers, answer);
                }
            }
            Pending::PingFencer(id) => self.ping_fencer(cx, id),
            Pending::AnnounceJoin => self.announce_join(cx),
            Pending::AskForCopy(pending_sync) => self.ask_for_copy(cx, pending_sync),
        }
    }

    /// Calls the codec; `None` if this node is not in Pacemaker's groups.
    fn with_codec<T>(&mut self, cx: &Context<'_>, call: impl FnOnce(&mut Codec, Scene<'_>) -> T) -> Option<T> {
        let scene = Scene {
            names: cx.names(),
            cib: cx.cib(),
            clock: cx.calendar().as_secs(),
            is_writer: cx.attributes.is_writer(),
        };
        Some(call(&mut self.joined.as_mut()?.codec, scene))
    }

    fn send_to(&mut self, group: Group, payload: Bytes) {
        self.outbox.push(Output::Ring(RingCommand::Send(OutgoingMessage::for_peers(group, payload))));
    }

    /// Sends a message of one of the components.
    pub(crate) fn send(&mut self, cx: &Context<'_>, envelope: &Envelope) {
        match envelope {
            // Pacemaker's managers leave it to the controllers to clean the CIB.
            Envelope::Attributes(attributes::Message::Request(attributes::Request::PeerRemove { node, .. })) => {
                self.erase_attributes(node);
            }
            Envelope::Attributes(attributes::Message::Request(attributes::Request::Refresh)) => {
                self.outbox.push(Output::RewriteAttributes)
            }
            _ => {}
        }
        if let Some((group, messages)) = self.with_codec(cx, |codec, scene| codec.encode(envelope, scene)) {
            messages.into_iter().for_each(|message| self.send_to(group, message));
        }
    }

    fn erase_attributes(&mut self, node: &str) {
        let xpath = format!("/cib/status/node_state[@uname='{node}']/transient_attributes");
        self.outbox.push(Output::Write(CibWrite::Delete { xpath }));
    }

    /// Handles a message of one of Pacemaker's groups.
    pub(crate) fn handle_message(
        &mut self,
        cx: &Context<'_>,
        standing: Standing<'_>,
        group: Group,
        from: NodeId,
        payload: &[u8],
    ) {
        let read =
            |codec: &mut Codec, scene: Scene<'_>| (codec.decode(group, from, payload, scene), codec.take_feature_set());
        let Some((decoded, feature_set)) = self.with_codec(cx, read) else { return };
        if let Some(feature_set) = feature_set {
            let offer = |message: &_| matches!(message, controller::Message::JoinOffer { .. });
            let is_offer = matches!(&decoded, Ok(Heard::Part(Envelope::Controller(_, message))) if offer(message));
            if is_offer
                && self.runs_pacemaker(cx, from)
                && self.refuses_release(cx, standing.ending, from, &feature_set)
            {
                return;
            }
            self.learn_feature_set(cx, feature_set, is_offer && from != cx.config.id);
        }
        self.continue_with(Pending::Heard(group, from, decoded));
    }

    fn handle_heard(
        &mut self,
        cx: &Context<'_>,
        standing: Standing<'_>,
        group: Group,
        from: NodeId,
        heard: Result<Heard, codec::Unreadable>,
    ) {
        let unreadable = match heard {
            Ok(Heard::Part(Envelope::Controller(to, message)))
                if self.defers_join(cx, standing, from, to, &message) =>
            {
                return;
            }
            Ok(Heard::Part(envelope)) => return self.outbox.push(Output::Receive(from, envelope)),
            Ok(Heard::Manager(message)) => return self.receive_from_manager(cx, standing.ending, from, message),
            Ok(Heard::Tool(tool)) => return self.serve_tool(cx, from, tool),
            Ok(Heard::FencerPing(reply)) => return self.answer_fencer_ping(reply),
            Ok(Heard::FencerPong) => return self.note_fencing_history(),
            Ok(Heard::Nothing) => return,
            Ok(Heard::Refused(why, refusal)) => {
                self.send_to(group, refusal);
                why
            }
            Err(why) => why,
        };
        self.outbox.push(Output::Unreadable(from, Unread::Pacemakers(unreadable.to_string())));
    }

    /// Claims the feature set of the cluster, so that nothing newer is expected of anybody ([PP-10.2]).
    fn learn_feature_set(&mut self, cx: &Context<'_>, theirs: FeatureSet, is_offer: bool) {
        let Some(joined) = self.joined.as_mut().filter(|_| cx.is_beside_pacemaker()) else { return };
        let own = &cx.config.feature_set;
        let counts = is_offer || (!joined.offered && theirs < joined.codec.feature_set);
        if counts && theirs.number(0) == own.number(0) {
            joined.offered |= is_offer;
            joined.codec.release = Release::of(&theirs.to_string());
            joined.codec.feature_set = theirs.min(own.clone());

            self.outbox.push(Output::Imitate(joined.codec.release, joined.codec.feature_set.clone()));
        }
    }

    /// Executes the request of a tool on another node. Its answer follows the changes that it has caused.
    fn serve_tool(&mut self, cx: &Context<'_>, from: NodeId, tool: Tool) {
        let me = cx.config.id;
        let caller = Caller { user: tool.user.clone(), groups: vec![cib_core::acl::UNKNOWN_GROUPS.to_owned()] };
        let (order, allowed) = match tool.asked.clone() {
            Asked::State { of_dc } if of_dc && !cx.is_dc() => (None, false),
            Asked::State { .. } => (None, true),
            Asked::Deletion(deletion) => {
                let node = deletion.place.as_ref().map_or_else(|| me.to_string(), |place| place.uuid.clone());
                let of =
                    deletion.resource.as_ref().map_or_else(String::new, |id| format!("//lrm_resource[@id='{id}']"));
                let xpath = format!("/cib/status/node_state[@id='{node}']/lrm{of}");
                (
                    Some(controller::Message::DeleteHistory(deletion)),
                    Permissions::new(*cx, &caller).permit_writes(&[CibWrite::Delete { xpath }]).is_ok(),
                )
            }
            Asked::Failure { resource, remote } => {
                let (resource, agent) = (resource.id.clone(), Some(resource));
                (Some(controller::Message::FailResource { resource, remote, agent }), caller.is_privileged())
            }
        };
        match order {
            None if !allowed => return,
            Some(order) if allowed => self.outbox.push(Output::Order(from, order)),
            _ => {}
        }
        self.outbox.push(Output::Drain);
        self.continue_with(Pending::AnswerTool { tool, allowed });
    }

    /// Handles a change of one of Pacemaker's groups. Each core follows its own group.
    pub(crate) fn handle_group(&mut self, cx: &Context<'_>, group: Group, change: &GroupChange, holds_resources: bool) {
        // Without this node among the members, it is what the ring member has seen from outside.
        let is_member = change.members.iter().any(|process| process.node.0 == cx.config.id);
        let state = match &mut self.joined {
            Some(state) if is_member => state,
            None if !is_member && change.left.is_empty() => {
                return self.notice_pacemaker(cx, &change.members, holds_resources);
            }
            _ => return,
        };
        let (left, joined) = state.regroup(group, change);
        let members = state.nodes(group);
        if !cx.is_beside_pacemaker() || (left.is_empty() && joined.is_empty()) {
            return;
        }
        match group {
            Group::Cib => {}
            Group::Fencers => self.outbox.push(Output::FencersChanged),
            Group::Attributes => {
                self.outbox.push(Output::AttributeManagersChanged { joined: Vec::new(), left: left.clone() });
                // Every surviving node erases them ([PP-9.5]).
                left.iter().for_each(|&id| self.erase_attributes(&cx.name_of(id)));
                self.outbox.push(Output::AttributeManagersChanged { joined, left: Vec::new() });
            }
            Group::Controllers => {
                self.outbox.emit(Event::Group { members: members.clone(), left: left.clone(), joined: joined.clone() });
                self.holders_left(&left);
                self.outbox.push(Output::ControllersChanged { group: members, joined, left });
            }
        }
    }

    /// The nodes whose fencers take part.
    pub(crate) fn fencers(&self, cx: &Context<'_>) -> Vec<NodeId> {
        let state = self.joined.as_ref().filter(|_| cx.is_beside_pacemaker());
        state.map_or_else(|| cx.group().to_vec(), |joined| joined.nodes(Group::Fencers))
    }
}

//! The Pacemaker codec: translates between this node's messages and the wire protocol of a [`Release`]. No I/O.
//!
//! A [`Codec`] keeps only what that protocol needs beyond a message itself: counters, and the fields of a fencing
//! request that its answers repeat.

mod action;
mod attributes;
mod controller;
pub mod element;
mod fencer;
mod frame;
mod manager;
#[cfg(test)]
mod tests;

pub use controller::{Asked, Tool};
pub(crate) use fencer::DEFAULT_TIMEOUT_MS as DEFAULT_FENCING_TIMEOUT_MS;
pub use fencer::with_result;
pub use manager::{Client, Manager};

use crate::wire::Envelope;
use bytes::Bytes;
use cib_core::cib::Version;
use cib_core::cib::peer::Release;
use cib_core::xml::{Document, Limits, XmlError};
use element::{Draft, Element};
use frame::{Frame, Party};
use policy_core::coordinator::controller::FeatureSet;
use std::collections::BTreeMap;
use totem_core::groups::GroupName;

/// One of the process groups in which Pacemaker's nodes talk ([PP-1]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Group {
    /// The managers of the CIB.
    Cib,
    /// The fencers.
    Fencers,
    /// The attribute managers.
    Attributes,
    /// The controllers. A node is online when it is in this one.
    Controllers,
}

impl Group {
    /// All of them, in the order in which a node joins them.
    pub const ALL: [Group; 4] = [Group::Cib, Group::Fencers, Group::Attributes, Group::Controllers];

    fn bytes(self) -> &'static [u8] {
        match self {
            Group::Cib => b"cib\0",
            Group::Fencers => b"stonith-ng\0",
            Group::Attributes => b"attrd\0",
            Group::Controllers => b"crmd\0",
        }
    }

    /// The group's name for Corosync.
    pub fn name(self) -> GroupName {
        GroupName::new(self.bytes()).expect("short enough")
    }

    /// The group of this name.
    pub fn named(name: &GroupName) -> Option<Group> {
        Group::ALL.into_iter().find(|group| group.bytes() == name.as_bytes())
    }

    /// The number of its members in a frame.
    fn kind(self, release: Release) -> u32 {
        Dialect::of(release).kinds[self as usize]
    }
}

/// The numbers and names that differ between releases ([PP-19]).
struct Dialect {
    /// Of the members of each [`Group`] in a frame.
    kinds: [u32; 4],
    executor: u32,
    /// The elements of a controller's request and reply.
    request: &'static str,
    reply: &'static str,
    /// As whom attribute managers vote.
    voters: (Group, &'static str),
    attribute_protocol: u8,
}

impl Dialect {
    fn of(release: Release) -> Dialect {
        match release.is_version_3 {
            true => Dialect {
                kinds: [2, 5, 1, 3],
                executor: 4,
                request: "message",
                reply: "message",
                voters: (Group::Attributes, "attrd"),
                attribute_protocol: 7,
            },
            false => Dialect {
                kinds: [3, 9, 5, 4],
                executor: 2,
                request: "create_request_adv",
                reply: "create_reply_adv",
                voters: (Group::Controllers, "crmd"),
                attribute_protocol: 4,
            },
        }
    }
}

/// Why a message cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Unreadable {
    /// The bytes around the text are wrong.
    #[error("its frame is cut or damaged")]
    Frame,
    /// The text is too long.
    #[error("it has {length} bytes, and the limit is {limit}")]
    TooLong {
        /// The length that the frame gives, in bytes.
        length: usize,
        /// The longest text that is read.
        limit: usize,
    },
    /// The text is not an XML element.
    #[error("it is not XML: {0}")]
    Xml(#[from] XmlError),
    /// An attribute or element is missing or has no usable value.
    #[error("it has no usable '{0}'")]
    Lacks(&'static str),
    /// The message's task or operation is unknown.
    #[error("'{0}' is not known here")]
    Task(String),
}

impl Unreadable {
    /// [`Unreadable::Task`], with a name that is safe to log.
    pub fn task(name: &str) -> Unreadable {
        Unreadable::Task(name.escape_debug().take(40).collect())
    }
}

/// The context that the codec needs from its node.
#[derive(Clone, Copy)]
pub struct Scene<'a> {
    /// Ids and names of the members.
    pub names: &'a BTreeMap<u32, String>,
    /// The node's copy of the CIB.
    pub cib: &'a Document,
    /// The time, in seconds since 1970.
    pub clock: u64,
    /// Whether the node writes the attributes.
    pub is_writer: bool,
}

impl Scene<'_> {
    fn id_of(&self, name: &str) -> Option<u32> {
        self.names.iter().find(|(_, known)| known.eq_ignore_ascii_case(name)).map(|(&id, _)| id)
    }
}

/// A decoded message.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Heard {
    /// One for the controller, the attribute manager or the fencer.
    Part(Envelope),
    /// One between managers of the CIB.
    Manager(Manager),
    /// A tool on another node asks this node's controller, and waits for [`Codec::answer_tool`].
    Tool(Tool),
    /// A request that the fencer does not know, with the refusal to send.
    Refused(Unreadable, Bytes),
    /// The message is for another node, or needs no reaction.
    Nothing,
    /// Another node waits until this fencer has handled its earlier messages. These bytes are the reply.
    FencerPing(Bytes),
    /// The sender's fencer has handled this node's messages up to its ping.
    FencerPong,
}

/// A message before it is framed.
struct Outgoing {
    /// The name of the receiving node; `None`: all.
    to: Option<String>,
    /// The kind of receiver, unless it is that of the group.
    kind: Option<u32>,
    text: Draft,
}

impl Outgoing {
    fn to(to: Option<&str>, text: Draft) -> Outgoing {
        Outgoing { to: to.map(str::to_owned), kind: None, text }
    }
}

/// Writes and reads the messages of one node.
#[derive(Clone, Debug)]
pub struct Codec {
    name: String,
    process: u32,
    /// Identifies this incarnation of the node wherever Pacemaker expects a client id.
    client: String,
    /// The feature set that it claims.
    pub feature_set: FeatureSet,
    /// The release whose forms it writes; at first 2.1.5. It reads those of all.
    pub release: Release,
    /// The feature set in the last message between controllers or voters.
    received_feature_set: Option<FeatureSet>,
    /// The sender's version of the CIB, if the last message between managers was a [`Manager::Pong`].
    pub(crate) received_version: Option<Version>,
    /// Number of messages sent, by group.
    sent: [u32; 4],
    references: u32,
    fencings: fencer::Fencings,
    tickets: attributes::Tickets,
}

impl Codec {
    /// For the node of this name, whose process has this id. `client` is a UUID that no other incarnation of any node
    /// has.
    pub fn new(name: &str, process: u32, client: String, feature_set: FeatureSet) -> Codec {
        Codec {
            name: name.to_owned(),
            process,
            client,
            feature_set,
            release: Release::V2_1_5,
            received_feature_set: None,
            received_version: None,
            sent: [0; 4],
            references: 0,
            fencings: fencer::Fencings::default(),
            tickets: attributes::Tickets::default(),
        }
    }

    /// Encodes `envelope` as Pacemaker messages, and returns them with their group. There are none if Pacemaker has no
    /// equivalent.
    pub fn encode(&mut self, envelope: &Envelope, scene: Scene<'_>) -> (Group, Vec<Bytes>) {
        let (group, outgoing) = match envelope {
            Envelope::Controller(to, message) => {
                (Group::Controllers, Vec::from_iter(self.encode_controller(*to, message, scene)))
            }
            Envelope::Attributes(message) => (Group::Attributes, self.encode_attributes(message, scene)),
            Envelope::Fencer(to, message) => (Group::Fencers, vec![self.encode_fencer(to.as_deref(), message)]),
            Envelope::Cib(_) => (Group::Cib, Vec::new()),
        };
        (group, outgoing.into_iter().map(|outgoing| self.frame(group, outgoing, scene)).collect())
    }

    /// Reads a message of a group, which the node `from` has sent.
    ///
    /// # Errors
    /// It cannot be read, and is to be ignored.
    pub fn decode(&mut self, group: Group, from: u32, bytes: &[u8], scene: Scene<'_>) -> Result<Heard, Unreadable> {
        let frame = Frame::decode(bytes)?;
        let named = Some(frame.to.name.as_str()).filter(|name| !name.is_empty());
        let to = named.or_else(|| scene.names.get(&frame.to.id).map(String::as_str));
        // Controllers learn from all messages who is online, and who coordinates.
        if group != Group::Controllers && !to.is_none_or(|to| self.is_me(to)) {
            return Ok(Heard::Nothing);
        }
        let limits = Limits::file().with_bytes(frame::MAX_TEXT_LEN).with_depth(512);
        let doc = Document::parse_bytes(&frame.text, &limits)?;
        let (root, sender) = (Element::root(&doc), frame.from.name.as_str());
        if root.attr("crm_task").is_some() {
            self.received_feature_set = root.attr("version").and_then(|text| text.parse().ok());
        }
        match group {
            Group::Cib => {
                let cib = doc.path(doc.root(), &["cib_calldata", "ping_response", "cib_calldata", "cib"]);
                self.received_version = cib.map(|cib| Version::of(&doc, cib, 0));
                manager::decode(root, &self.name).map(|decoded| decoded.map_or(Heard::Nothing, Heard::Manager))
            }
            Group::Fencers => self.decode_fencer(root, sender, to, scene),
            Group::Attributes => {
                attributes::decode(root, to, &self.tickets, scene).map(|m| Heard::Part(Envelope::Attributes(m)))
            }
            Group::Controllers => self.decode_controller(root, (from, sender), to, scene),
        }
    }

    /// The feature set in the last decoded message, if it had one.
    pub fn take_feature_set(&mut self) -> Option<FeatureSet> {
        self.received_feature_set.take()
    }

    fn is_me(&self, node: &str) -> bool {
        self.name.eq_ignore_ascii_case(node)
    }

    fn frame(&mut self, group: Group, outgoing: Outgoing, scene: Scene<'_>) -> Bytes {
        let text = self.release.write(&outgoing.text.0, outgoing.text.0.root());
        let number = &mut self.sent[group as usize];
        *number = number.wrapping_add(1);
        let name = outgoing.to.unwrap_or_default();
        let id = scene.id_of(&name).unwrap_or(0);
        let to = Party { id, process: 0, kind: outgoing.kind.unwrap_or(group.kind(self.release)), name };
        let from = Party { id: 0, process: self.process, kind: group.kind(self.release), name: self.name.clone() };
        Frame { number: *number, to, from, text: text.as_bytes().into() }.encode()
    }
}

/// A text as the node `from` would send it, for tests that emulate Pacemaker.
pub fn framed(group: Group, from: &str, to: Option<&str>, text: &[u8]) -> Bytes {
    let party = |name: &str| Party { id: 0, process: 1, kind: group.kind(Release::V2_1_5), name: name.to_owned() };
    Frame { number: 1, to: party(to.unwrap_or_default()), from: party(from), text: text.into() }.encode()
}

#[cfg(test)]
pub(crate) fn unframed(bytes: &[u8]) -> Vec<u8> {
    Frame::decode(bytes).expect("a frame").text.into()
}

//! Questions of tools beyond the first format, and the replies to them. For how to add one, see the
//! [module's documentation](super).

use super::{Answer, Request, line};
use crate::cluster;
use harness_node::upgrade::Status;
use harness_node::{FencingQuestion, FencingReply, RecordPart, RecordQuestion, admin};
use policy_core::coordinator::attributes::{self, SyncPoint};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Everything that a tool can ask of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Question {
    /// A request of format 1, which every release knows.
    #[serde(skip)]
    Request(Request),
    /// Which release runs there, and which formats it knows. Everybody who can connect may ask.
    About,
    /// A question or an order about fencing. It needs the same permissions as fencing.
    Fencing(FencingQuestion),
    /// How far the upgrade of the cluster has come. Everybody who can connect may ask.
    Upgrade,
    /// Confirm the upgrade, after which old releases can no longer take part. Only for root and the cluster's own user.
    ConfirmUpgrade {
        /// Nodes that are gone for good.
        without: Vec<String>,
    },
    /// An admin RPC, as [`Client::admin`](super::Client::admin) sends it. Only for root on a member.
    #[serde(rename = "errand")]
    Admin {
        /// The members by name; all if there are none.
        nodes: Vec<String>,
        /// What to do.
        #[serde(rename = "errand")]
        request: admin::Request,
    },
    /// One part of the journal or of other records of a node. Only for users who may see the whole configuration.
    Record {
        /// The node; the asked one if absent.
        node: Option<String>,
        /// What to read.
        question: RecordQuestion,
    },
    /// Forget several histories at once, so that no plan is made from a part of them. At most [`Question::HISTORIES`].
    CleanUp {
        /// Resource and node of each, as in [`cluster::Request::CleanUp`].
        histories: Vec<(Option<String>, Option<String>)>,
    },
    /// Set or remove a private node attribute, which is not written to the CIB. It needs the same permissions as other
    /// attributes.
    SetPrivateAttribute {
        /// The node; the asked one if absent.
        node: Option<String>,
        /// Name of the attribute.
        name: String,
        /// The value; absent to unset it.
        value: Option<String>,
    },
    /// Change node attributes in a way that format 1 cannot say: their delay or set, or all whose names match. It needs
    /// the same permissions.
    ChangeAttributes {
        /// The change.
        request: attributes::Request,
        /// Who must have the change before the reply comes; nobody if absent.
        until: Option<SyncPoint>,
    },
}

/// The reply to a [`Question`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Reply {
    /// The reply to [`Question::Request`]: a line of format 1.
    #[serde(skip)]
    Answer(Answer),
    /// The reply to [`Question::About`].
    About(About),
    /// The reply to [`Question::Fencing`].
    Fencing(FencingReply),
    /// The reply to [`Question::Upgrade`], and to [`Question::ConfirmUpgrade`] when the cluster has been asked to
    /// confirm.
    Upgrade(Status),
    /// The reply to [`Question::Admin`].
    #[serde(rename = "errand")]
    Admin(admin::Responses),
    /// The reply to [`Question::Record`].
    Record(RecordPart),
    /// The reply to [`Question::SetPrivateAttribute`] and [`Question::ChangeAttributes`]: the change is on its way to
    /// all nodes.
    Accepted,
    /// The node's release does not know this question, or not in this form.
    Unknown {
        /// What the node did not understand.
        reason: String,
    },
    /// The node knows the question and refuses.
    Refused {
        /// The reason.
        reason: String,
    },
}

impl Question {
    /// The most histories in a [`Question::CleanUp`].
    pub const HISTORIES: usize = 256;

    pub(crate) fn cluster(request: cluster::Request) -> Question {
        Question::Request(Request::Cluster(request))
    }

    /// Whether the question is for the ring member, and not for the cluster above it.
    pub(crate) fn is_for_ring(&self) -> bool {
        matches!(self, Question::Request(request) if !matches!(request, Request::Cluster(_)))
    }
}

impl Reply {
    pub(crate) fn cluster(answer: cluster::Answer) -> Reply {
        Reply::Answer(Answer::Cluster(answer))
    }

    pub(crate) fn refused(reason: impl ToString) -> Reply {
        Reply::Refused { reason: reason.to_string() }
    }
}

/// The program that runs as a node, a ring member or a remote host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct About {
    /// The node's name, if it has one.
    pub node: Option<String>,
    /// The release that runs, which may differ from the one that is installed.
    pub release: String,
    /// The newest format that it knows, for everything that has formats; `control` is this socket.
    pub formats: BTreeMap<String, u32>,
    /// The remote hosts that a node is connected to, and their releases.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, String>,
}

/// What messages call a node whose name is not known.
pub(super) const UNNAMED: &str = "the node at this socket";

impl About {
    /// Describes this program, running as this node.
    pub fn here(node: Option<String>) -> About {
        let formats = [("control", line::NEWEST)].map(|(name, newest)| (name.to_owned(), newest));
        let release = env!("CARGO_PKG_VERSION").to_owned();
        About { node, release, formats: formats.into(), ..About::default() }
    }

    /// A name for messages.
    pub(super) fn name(&self) -> &str {
        self.node.as_deref().unwrap_or(UNNAMED)
    }
}

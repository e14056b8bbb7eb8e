//! Admin RPC as the control socket carries it. Use [`Client::admin`] and the types of [`harness_node::admin`].
//!
//! Conversions between the two fail for a path that is not UTF-8, and for a file without owner and permissions.

#![allow(deprecated, reason = "defines and converts the deprecated types")]

use crate::control::{Client, Question, Reply, Unanswered, from_hex, to_hex};
pub use crate::node::admin::files::File;
use harness_node::admin::{self, Permissions, Request};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// The rollback timeout: how long a member waits for the next step of a change.
#[doc(alias = "rollback timeout")]
pub const TRIAL: Duration = admin::ROLLBACK_TIMEOUT;
/// The largest file that is sent, in bytes. The cluster's own messages wait behind it.
pub const LARGEST_FILE: u64 = admin::MAX_FILE_SIZE;

/// An admin RPC request to members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[deprecated(note = "use `admin::Request` of `harness::node`, with `Client::admin`")]
pub enum Errand {
    /// Report the result of the last reload, and what of it does not work yet.
    Look,
    /// Send a file.
    Fetch {
        /// The absolute path; the member's `corosync.conf` if absent.
        path: Option<PathBuf>,
    },
    /// Write a file.
    Put {
        /// The absolute path.
        path: PathBuf,
        /// The file.
        file: File,
    },
    /// Check a change, and remember it.
    Offer {
        /// A number by which later steps name it.
        change: u64,
        /// The new `corosync.conf`, if that changes.
        conf: Option<Content>,
        /// The new key, if that changes.
        key: Option<Content>,
    },
    /// Go on with a change.
    Step {
        /// The id of the change.
        change: u64,
        /// What to do.
        step: Step,
    },
}

/// A step of a change that was offered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[deprecated(note = "use `admin::Step` of `harness::node`, with `Client::admin`")]
pub enum Step {
    /// Write its files.
    Write,
    /// Read the files again.
    Use,
    /// Commit it.
    Keep,
    /// Roll it back.
    Undo,
}

/// The bytes of a file. They may be secret, so `Debug` shows only how many they are.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Content(pub Vec<u8>);

impl std::fmt::Debug for Content {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl From<Content> for String {
    fn from(content: Content) -> String {
        to_hex(&content.0)
    }
}

impl TryFrom<String> for Content {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Content, Self::Error> {
        from_hex(&text).map(Content).ok_or("not hexadecimal digits")
    }
}

impl Content {
    /// The SHA-256 of the bytes, in hexadecimal digits.
    pub fn digest(&self) -> String {
        admin::Content::from(self.0.clone()).digest()
    }

    /// Whether a `corosync.conf` has the key itself in it. Zero bytes are ignored, for UTF-16.
    pub fn holds_key(&self) -> bool {
        admin::Content::from(self.0.clone()).holds_key()
    }
}

/// The response of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[deprecated(note = "use `admin::Response` of `harness::node`, with `Client::admin`")]
pub struct Finding {
    /// What the administrator should know.
    pub remarks: Vec<String>,
    /// Why a change that is valid would do harm.
    pub risks: Vec<String>,
    /// Why its last reload has failed.
    pub refused: Option<String>,
    /// Links to other members that do not answer.
    pub silent: Vec<String>,
    /// Whether the member still accepts another key than that of its configuration.
    pub old_key: bool,
    /// Equal on members that would have the same key after the change.
    pub key_digest: Option<String>,
    /// The file that was asked for.
    pub file: Option<File>,
    /// After [`Errand::Put`]: whether its release writes ACLs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub writes_acls: bool,
    /// See [`admin::Response::change`].
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    risk_unless_stopped: Option<usize>,
}

/// The responses to one request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[deprecated(note = "use `admin::Responses` of `harness::node`, with `Client::admin`")]
pub struct Round {
    /// The name of the node that was asked.
    pub here: String,
    /// The path of that node's `corosync.conf`.
    pub conf: PathBuf,
    /// Whether the ring is encrypted.
    pub encrypted: bool,
    /// The ids of the members that were asked.
    pub asked: Vec<u32>,
    /// The response of each member, or why it has failed, by name.
    pub findings: BTreeMap<String, Result<Finding, String>>,
    /// Nodes that are listed, and not in the ring.
    pub absent: Vec<String>,
    /// Members without admin RPC: older releases, and rings without a node.
    pub older: Vec<String>,
}

impl Client {
    /// Sends an admin RPC to these members, or to all if none is named. Only root on a member may. Returns `None` if
    /// the node is too busy or has ended.
    ///
    /// # Errors
    /// As [`inquire`](Client::inquire), or a path is not UTF-8.
    pub fn admin(&mut self, nodes: &[String], request: admin::Request) -> Result<Option<admin::Responses>, Unanswered> {
        match self.inquire(Question::Errand { nodes: nodes.to_vec(), errand: request.try_into()? })? {
            Reply::Errand(round) => Ok(Some(round.try_into()?)),
            _ => Ok(None),
        }
    }
}

fn utf8(path: PathBuf) -> io::Result<PathBuf> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, "path contains invalid UTF-8 characters");
    if path.to_str().is_some() { Ok(path) } else { Err(invalid()) }
}

impl TryFrom<File> for admin::File {
    type Error = io::Error;

    fn try_from(File { content, mode, user, group, enclosed, acl, folders }: File) -> io::Result<Self> {
        Ok(Self::new(content.0.into(), Permissions { mode, user, group, enclosed, acl, folders }))
    }
}

impl TryFrom<admin::File> for File {
    type Error = io::Error;

    fn try_from(file: admin::File) -> io::Result<Self> {
        let missing = || io::Error::new(io::ErrorKind::InvalidData, "the file has no valid owner and permissions");
        let Permissions { mode, user, group, enclosed, acl, folders } = file.permissions().ok_or_else(missing)?.clone();
        Ok(File { content: Content(file.content.bytes), mode, user, group, enclosed, acl, folders })
    }
}

impl TryFrom<Errand> for admin::Request {
    type Error = io::Error;

    fn try_from(errand: Errand) -> io::Result<Self> {
        let bytes = |content: Content| content.0.into();
        Ok(match errand {
            Errand::Look => Self::Status,
            Errand::Fetch { path } => Self::Fetch { path: path.map(utf8).transpose()? },
            Errand::Put { path, file } => Self::Put { path: utf8(path)?, file: file.try_into()? },
            Errand::Offer { change, conf, key } => Self::Prepare { change, conf: conf.map(bytes), key: key.map(bytes) },
            Errand::Step { change, step: Step::Write } => Self::Step { change, step: admin::Step::Write },
            Errand::Step { change, step: Step::Use } => Self::Step { change, step: admin::Step::Reload },
            Errand::Step { change, step: Step::Keep } => Self::Step { change, step: admin::Step::Commit },
            Errand::Step { change, step: Step::Undo } => Self::Step { change, step: admin::Step::Abort },
        })
    }
}

impl TryFrom<admin::Request> for Errand {
    type Error = io::Error;

    fn try_from(request: admin::Request) -> io::Result<Self> {
        let bytes = |content: admin::Content| Content(content.bytes);
        Ok(match request {
            Request::Status => Self::Look,
            Request::Fetch { path } => Self::Fetch { path: path.map(utf8).transpose()? },
            Request::Put { path, file } => Self::Put { path: utf8(path)?, file: file.try_into()? },
            Request::Prepare { change, conf, key } => {
                Self::Offer { change, conf: conf.map(bytes), key: key.map(bytes) }
            }
            Request::Step { change, step: admin::Step::Write } => Self::Step { change, step: Step::Write },
            Request::Step { change, step: admin::Step::Reload } => Self::Step { change, step: Step::Use },
            Request::Step { change, step: admin::Step::Commit } => Self::Step { change, step: Step::Keep },
            Request::Step { change, step: admin::Step::Abort } => Self::Step { change, step: Step::Undo },
            _ => return Err(io::ErrorKind::Unsupported.into()),
        })
    }
}

/// Converts responses in one direction. The arguments name the types and the fields whose names differ.
macro_rules! convert_responses {
    ($from:ty => $to:ty, $one:ty, $all_from:ident => $all_to:ident, $links_from:ident => $links_to:ident) => {
        impl TryFrom<$from> for $to {
            type Error = io::Error;

            fn try_from(from: $from) -> io::Result<Self> {
                let mut to = Self::default();
                (to.here, to.conf, to.encrypted) = (from.here, utf8(from.conf)?, from.encrypted);
                (to.asked, to.absent, to.older) = (from.asked, from.absent, from.older);
                for (name, response) in from.$all_from {
                    let response = match response {
                        Ok(from) => {
                            let mut to = <$one>::default();
                            (to.remarks, to.risks, to.refused) = (from.remarks, from.risks, from.refused);
                            (to.old_key, to.key_digest, to.change) = (from.old_key, from.key_digest, from.change);
                            (to.$links_to, to.writes_acls) = (from.$links_from, from.writes_acls);
                            to.risk_unless_stopped = from.risk_unless_stopped;
                            to.file = from.file.map(TryInto::try_into).transpose()?;
                            Ok(to)
                        }
                        Err(error) => Err(error),
                    };
                    to.$all_to.insert(name, response);
                }
                Ok(to)
            }
        }
    };
}

convert_responses!(Round => admin::Responses, admin::Response, findings => by_name, silent => links_down);
convert_responses!(admin::Responses => Round, Finding, by_name => findings, links_down => silent);

#[cfg(test)]
mod tests {
    use super::*;
    use harness_node::admin::{Access, AclEntry};
    use serde_json::json;

    #[test]
    fn conversions_lose_nothing() {
        let (text, texts) = (|| "a".to_owned(), || vec!["b".to_owned()]);
        let acl = vec![AclEntry { tag: 2, permissions: 4, name: Some(text()) }];
        let folders = vec![Access { mode: 0o700, user: text(), group: text(), acl: acl.clone() }];
        let content = Content(vec![0, 255]);
        let file = File { content, mode: 0o640, user: text(), group: text(), enclosed: true, acl, folders };
        let requests = [
            Errand::Look,
            Errand::Fetch { path: Some("/a".into()) },
            Errand::Put { path: "/a".into(), file: file.clone() },
            Errand::Offer { change: 7, conf: Some(Content(vec![1])), key: Some(Content(vec![2])) },
        ];
        let steps = [Step::Write, Step::Use, Step::Keep, Step::Undo].map(|step| Errand::Step { change: 7, step });
        for request in requests.into_iter().chain(steps) {
            let converted = Request::try_from(request.clone()).unwrap();
            assert_eq!(json!(converted), json!(request));
            assert_eq!(Request::deserialize(json!(request)).unwrap(), converted);
            assert_eq!(Errand::try_from(converted).unwrap(), request);
        }
        let finding = Finding {
            remarks: texts(),
            risks: texts(),
            refused: Some(text()),
            silent: texts(),
            old_key: true,
            key_digest: Some(text()),
            file: Some(file),
            writes_acls: true,
            change: Some(u64::MAX),
            risk_unless_stopped: Some(0),
        };
        let (findings, conf) = ([(text(), Ok(finding))].into(), "/a".into());
        let round =
            Round { here: text(), conf, encrypted: true, asked: vec![1], findings, absent: texts(), older: texts() };
        let converted = admin::Responses::try_from(round.clone()).unwrap();
        assert_eq!(json!(converted), json!(round));
        assert_eq!(Round::try_from(converted).unwrap(), round);
    }
}

//! Admin RPC on the control socket: root on one node reads and writes files on all members, and changes
//! `corosync.conf` and the key.
//!
//! [`harness_node::admin`] describes and implements the protocol. These types convert to and from its messages.

use super::{from_hex, to_hex};
use harness_node::admin;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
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
#[doc(alias = "admin RPC")]
pub enum Errand {
    /// Report the result of the last reload, and what of it does not work yet.
    Look,
    /// Send a file.
    Fetch {
        /// Its whole path; the member's `corosync.conf` if absent.
        path: Option<PathBuf>,
    },
    /// Write a file.
    Put {
        /// Its whole path.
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
        /// Its number.
        change: u64,
        /// What to do.
        step: Step,
    },
}

/// A step of a change that was offered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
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
    /// Its SHA-256, in hexadecimal digits.
    pub fn digest(&self) -> String {
        to_hex(&Sha256::digest(&self.0))
    }

    /// Whether a `corosync.conf` has the key itself in it. Zero bytes are ignored, for UTF-16.
    pub fn holds_key(&self) -> bool {
        admin::Content::from(self.0.clone()).holds_key()
    }
}

/// A file with its permissions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct File {
    /// What is in it.
    pub content: Content,
    /// Its permissions. With an ACL, those that are safe without it: release 0.3.0 takes only these.
    pub mode: u32,
    /// Its owner: the name, or the number if there is none.
    pub user: String,
    /// Its group, likewise.
    pub group: String,
    /// Whether a folder around it is closed to other users. Then so is one that has to be made for it.
    pub enclosed: bool,
    /// Its access ACL; empty if it has only a mode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) acl: Vec<AclEntry>,
    /// The folders around it, the innermost first. Release 0.3.0 sends none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) folders: Vec<Access>,
}

/// Who may use a file or folder. The fields mean the same as in [`File`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) mode: u32,
    pub(crate) user: String,
    pub(crate) group: String,
    pub(crate) acl: Vec<AclEntry>,
}

/// An entry of a POSIX ACL, see acl(5).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AclEntry {
    pub(crate) tag: u16,
    pub(crate) permissions: u16,
    /// The user or group, if the entry names one.
    pub(crate) name: Option<String>,
}

/// The response of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[doc(alias = "response")]
pub struct Finding {
    /// What the administrator should know.
    pub remarks: Vec<String>,
    /// Why a change that is valid would do harm.
    pub risks: Vec<String>,
    /// Why its last reload has failed.
    pub refused: Option<String>,
    /// Links to other members that do not answer.
    pub silent: Vec<String>,
    /// Whether it still accepts another key than that of its configuration.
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
}

/// The responses to one request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[doc(alias = "responses")]
pub struct Round {
    /// The name of the node that was asked.
    pub here: String,
    /// Where its `corosync.conf` is.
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

/// Converts between types that have the same JSON. That fails for a path that is not UTF-8, or an incomplete file.
macro_rules! convert {
    ($($from:ty => $to:ty),+) => {$(
        impl TryFrom<$from> for $to {
            type Error = std::io::Error;

            fn try_from(value: $from) -> std::io::Result<$to> {
                Ok(serde_json::from_value(serde_json::to_value(value)?)?)
            }
        }
    )+};
}

convert!(Errand => admin::Request, admin::Request => Errand);
convert!(Round => admin::Responses, admin::Responses => Round);
convert!(File => admin::File, admin::File => File);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conversions_lose_nothing() {
        let (text, texts) = (|| "a".to_owned(), || vec!["b".to_owned()]);
        let acl = vec![AclEntry { tag: 2, permissions: 4, name: Some(text()) }];
        let folders = vec![Access { mode: 0o700, user: text(), group: text(), acl: acl.clone() }];
        let content = Content(vec![0, 255]);
        let file = File { content, mode: 0o640, user: text(), group: text(), enclosed: true, acl, folders };
        for request in
            [Errand::Fetch { path: Some("/a".into()) }, Errand::Put { path: "/a".into(), file: file.clone() }]
        {
            assert_eq!(admin::Request::try_from(request.clone()).and_then(Errand::try_from).unwrap(), request);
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
        };
        let (findings, conf) = ([(text(), Ok(finding))].into(), "/a".into());
        let round =
            Round { here: text(), conf, encrypted: true, asked: vec![1], findings, absent: texts(), older: texts() };
        assert_eq!(admin::Responses::try_from(round.clone()).and_then(Round::try_from).unwrap(), round);
    }
}

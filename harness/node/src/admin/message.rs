//! Requests and responses. Their JSON is a wire format, on the ring and on the control socket.
//!
//! A new field is optional.

use super::PushError;
use super::permissions::{Metadata, Permissions};
use crate::hex;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

/// A request to a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Request {
    /// Report the result of the last reload, and what does not work yet.
    #[serde(rename = "look")]
    Status,
    /// Read a file.
    Fetch {
        /// The file's absolute path; the member's `corosync.conf` if absent.
        path: Option<PathBuf>,
    },
    /// Write a file.
    Put {
        /// The file's absolute path.
        path: PathBuf,
        /// The file.
        file: File,
    },
    /// Validate a change, and remember it.
    #[serde(rename = "offer")]
    Prepare {
        /// The id by which later steps name it.
        change: u64,
        /// The new `corosync.conf`, if that changes.
        conf: Option<Content>,
        /// The new key, if that changes.
        key: Option<Content>,
    },
    /// Continue a prepared change.
    Step {
        /// The change's id.
        change: u64,
        /// What to do.
        step: Step,
    },
}

/// A step of a prepared change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Step {
    /// Write its files.
    #[serde(rename = "write")]
    Write,
    /// Put them into use.
    #[serde(rename = "use")]
    Reload,
    /// Make it permanent.
    #[serde(rename = "keep")]
    Commit,
    /// Roll it back.
    #[serde(rename = "undo")]
    Abort,
}

/// The bytes of a file. They may be secret, so `Debug` shows only their number.
#[derive(Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Content {
    /// The bytes.
    pub bytes: Vec<u8>,
}

impl Content {
    /// The SHA-256 of the bytes, in hexadecimal digits.
    pub fn digest(&self) -> String {
        hex::encode(&Sha256::digest(&self.bytes))
    }

    /// Whether a `corosync.conf` contains the key itself. Zero bytes are ignored, for UTF-16.
    pub fn holds_key(&self) -> bool {
        let text = String::from_utf8_lossy(&self.bytes).replace('\0', "");
        text.split(['\n', '\r']).any(|line| line.split_once(':').is_some_and(|(name, _)| name.trim() == "key"))
    }
}

impl From<Vec<u8>> for Content {
    fn from(bytes: Vec<u8>) -> Content {
        Content { bytes }
    }
}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl Serialize for Content {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex::encode(&self.bytes))
    }
}

impl<'de> Deserialize<'de> for Content {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Content, D::Error> {
        let text = String::deserialize(deserializer)?;
        hex::decode(&text).map(Content::from).ok_or_else(|| de::Error::custom("not hexadecimal digits"))
    }
}

/// A file with its owner and permissions, which only the [`Storage`](super::Storage) interprets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// The file's content.
    pub content: Content,
    #[serde(flatten)]
    metadata: Metadata,
}

impl File {
    /// A file of a real node.
    #[doc(hidden)]
    pub fn new(content: Content, permissions: Permissions) -> File {
        File { content, metadata: Metadata { permissions: Some(permissions.into()), ..Metadata::default() } }
    }

    /// The permissions, if the file comes from a real node.
    #[doc(hidden)]
    pub fn permissions(&self) -> Option<&Permissions> {
        self.metadata.permissions.as_deref()
    }

    /// A file with this one's owner and permissions, and another content.
    pub fn with(&self, content: Content) -> File {
        File { content, metadata: self.metadata.clone() }
    }
}

/// The response of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Response {
    /// Warnings for the administrator.
    pub remarks: Vec<String>,
    /// Why a valid change would do harm.
    pub risks: Vec<String>,
    /// The index of the risk that exists only while the added or removed nodes run.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub risk_unless_stopped: Option<usize>,
    /// Why its last reload has failed.
    pub refused: Option<String>,
    /// Links to other members that do not answer.
    #[serde(rename = "silent")]
    pub links_down: Vec<String>,
    /// Whether the member still accepts another key than that of its configuration.
    pub old_key: bool,
    /// Equal on members that would have the same key after the change.
    pub key_digest: Option<String>,
    /// The file that was asked for.
    pub file: Option<File>,
    /// After [`Request::Put`]: whether its release writes ACLs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub writes_acls: bool,
    /// The id of its uncommitted change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub change: Option<u64>,
}

/// The responses to one request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Responses {
    /// The name of the tool's node.
    pub here: String,
    /// The path of its `corosync.conf`.
    pub conf: PathBuf,
    /// Whether the ring is encrypted.
    pub encrypted: bool,
    /// The ids of the members that were asked.
    pub asked: Vec<u32>,
    /// The response of each of them, or the text of its error.
    #[serde(rename = "findings")]
    pub by_name: BTreeMap<String, Result<Response, String>>,
    /// Nodes that are listed, and not in the ring.
    pub absent: Vec<String>,
    /// Members without a server: ring members without a node.
    pub older: Vec<String>,
}

impl Responses {
    pub(super) fn get(&self, name: &str) -> Option<&Response> {
        self.by_name.get(name)?.as_ref().ok()
    }

    /// The errors of members, and the texts that `select` takes from their responses. Equal texts share a line.
    pub fn lines(&self, select: impl Fn(&str, &Response) -> Vec<String>) -> Vec<String> {
        let mut names: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (name, response) in &self.by_name {
            for text in response.as_ref().map_or_else(|error| vec![error.clone()], |response| select(name, response)) {
                names.entry(text).or_default().push(name);
            }
        }
        names.into_iter().map(|(text, names)| format!("{}: {text}", names.join(", "))).collect()
    }

    /// Requires success on all `nodes` of the call, or on all running nodes if it named none.
    ///
    /// # Errors
    /// One of them has failed, has no server, or is not in the ring.
    pub fn require_all(self, nodes: &[String]) -> Result<Responses, PushError> {
        if !self.older.is_empty() {
            return Err(PushError::Unsupported(self.older));
        }
        let mut problems = self.lines(|_, _| Vec::new());
        if !nodes.is_empty() {
            problems.extend(self.absent.iter().map(|node| format!("{node} is not in the ring")));
        }
        if problems.is_empty() { Ok(self) } else { Err(PushError::Members(problems)) }
    }
}

//! The owner and permissions of a file on a real node. Users and groups go by name.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The permissions of a file and of the directories around it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permissions {
    /// The permission bits. With an ACL, those that are safe without it.
    pub mode: u32,
    /// The owner: the name, or the number if there is none.
    pub user: String,
    /// The group: the name, or the number if there is none.
    pub group: String,
    /// Whether a directory around the file is closed to other users.
    pub enclosed: bool,
    /// The access ACL; empty if the file has only a mode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acl: Vec<AclEntry>,
    /// The directories around the file, the innermost first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub folders: Vec<Access>,
}

/// What a storage says about a file: permissions, or fields that only it knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Map<String, Value>", into = "Map<String, Value>")]
pub(super) struct Metadata {
    pub(super) permissions: Option<Box<Permissions>>,
    /// The fields that `permissions` does not hold as they were sent.
    pub(super) other: Map<String, Value>,
}

impl From<Map<String, Value>> for Metadata {
    fn from(mut other: Map<String, Value>) -> Metadata {
        let permissions = Deserialize::deserialize(&other).ok();
        let known = fields(&permissions);
        other.retain(|name, value| known.get(name) != Some(value));
        Metadata { permissions, other }
    }
}

impl From<Metadata> for Map<String, Value> {
    fn from(metadata: Metadata) -> Self {
        fields(&metadata.permissions).into_iter().chain(metadata.other).collect()
    }
}

fn fields(value: &impl Serialize) -> Map<String, Value> {
    if let Ok(Value::Object(fields)) = serde_json::to_value(value) { fields } else { Map::new() }
}

/// Who may use a file or directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are those of `Permissions`")]
pub struct Access {
    pub mode: u32,
    pub user: String,
    pub group: String,
    pub acl: Vec<AclEntry>,
}

/// An entry of a POSIX ACL, see acl(5).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the fields are those of acl(5)")]
pub struct AclEntry {
    pub tag: u16,
    pub permissions: u16,
    /// The user or group, if the entry names one.
    pub name: Option<String>,
}

impl Access {
    /// Whether some users cannot enter this directory.
    pub fn is_closed(&self) -> bool {
        self.mode & 0o001 == 0
    }

    /// Whether this directory keeps out all users that `other` does. Its owner does not count.
    pub fn is_as_closed_as(&self, other: &Access) -> bool {
        let same_group = self.mode & 0o010 == 0 || self.group == other.group;
        self.mode & !other.mode & 0o011 == 0 && same_group && (self.acl.is_empty() || self.acl == other.acl)
    }
}

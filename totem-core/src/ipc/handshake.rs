//! The beginning of a connection: who may have one, and the two messages that open it [CI-3].

use std::collections::BTreeSet;

use crate::config::{Cmap, Value};

/// Bytes of a client's first message.
pub const HELLO: usize = 24;
/// The number of the first message and of its answer.
const AUTHENTICATE: i32 = -1;
/// Bytes of a path in the answer, with the zero that ends it.
const PATH: usize = 4096;
/// Where the paths begin.
const PATHS: usize = 40;
/// The kind of transport: rings in shared memory [CI-1].
const SHARED_MEMORY: u32 = 1;

/// What a client connects to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Service {
    /// The key store.
    Cmap = 0,
    /// Requests of administrators.
    Cfg = 1,
    /// Process groups.
    Cpg = 2,
    /// Members and quorum.
    Quorum = 3,
    /// Votes, and quorum devices.
    Votequorum = 5,
}

impl Service {
    /// All services.
    pub const ALL: [Service; 5] = [Self::Cmap, Self::Cfg, Self::Cpg, Self::Quorum, Self::Votequorum];

    /// The name of its socket [CI-2].
    pub fn name(self) -> &'static str {
        match self {
            Self::Cmap => "cmap",
            Self::Cfg => "cfg",
            Self::Cpg => "cpg",
            Self::Quorum => "quorum",
            Self::Votequorum => "votequorum",
        }
    }
}

/// Why a client gets no connection. The numbers are Linux's `errno`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// The member is in no ring yet.
    TryAgain = 11,
    /// The user may not connect.
    Access = 13,
    /// There are too many connections, or no memory for another.
    Full = 24,
}

/// The access control list: who may connect [CI-3.1]. The default admits nobody.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessList {
    ready: bool,
    users: BTreeSet<u32>,
    groups: BTreeSet<u32>,
}

impl AccessList {
    /// Those whom the keys `uidgid.*` name.
    pub(super) fn of(keys: &Cmap, ready: bool) -> AccessList {
        let named = |kind: &str| {
            let mut ids = BTreeSet::new();
            for prefix in [format!("uidgid.{kind}."), format!("uidgid.config.{kind}.")] {
                let allowed = keys.prefixed(&prefix).filter(|(_, value)| **value == Value::U8(1));
                ids.extend(allowed.filter_map(|(key, _)| key[prefix.len()..].parse::<u32>().ok()));
            }
            ids
        };
        AccessList { ready, users: named("uid"), groups: named("gid") }
    }

    /// Checks a client by its effective user and group.
    ///
    /// # Errors
    /// If neither is root or named in `uidgid`, or it is too early.
    pub fn admit(&self, uid: u32, gid: u32) -> Result<(), Refusal> {
        if !self.ready {
            return Err(Refusal::TryAgain);
        }
        let known = uid == 0 || gid == 0 || self.users.contains(&uid) || self.groups.contains(&gid);
        if known { Ok(()) } else { Err(Refusal::Access) }
    }
}

/// Whether these are the first bytes of a client.
pub fn is_hello(bytes: &[u8; HELLO]) -> bool {
    bytes[..4] == AUTHENTICATE.to_le_bytes() && bytes[8..12] == (HELLO as u32).to_le_bytes()
}

/// The answer to them: a refusal, or the paths of the rings for requests, responses and events, without their endings.
/// A path has up to 4095 bytes.
pub fn welcome(rings: Result<[&[u8]; 3], Refusal>) -> Vec<u8> {
    let mut bytes = vec![0; PATHS + 3 * PATH];
    let size = bytes.len() as u32;
    let mut put = |at: usize, field: &[u8]| bytes[at..at + field.len()].copy_from_slice(field);
    put(0, &AUTHENTICATE.to_le_bytes());
    put(8, &size.to_le_bytes());
    match rings {
        Err(refusal) => put(16, &(-(refusal as i32)).to_le_bytes()),
        Ok(paths) => {
            put(24, &SHARED_MEMORY.to_le_bytes());
            put(28, &(super::MAX_MESSAGE as u32).to_le_bytes());
            for (n, path) in paths.into_iter().enumerate() {
                put(PATHS + n * PATH, &path[..path.len().min(PATH - 1)]);
            }
        }
    }
    bytes
}

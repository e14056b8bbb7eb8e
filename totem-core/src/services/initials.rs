//! The initial values of the users' states. [SV-17.5]
//!
//! Until its first snapshot is stored, a state consists of commands, and the next program may register it with another
//! initial value. So the sender of the first command records its own in the map, and a replay begins with that.

use super::ledger::Map;
use super::{Batch, Request, Session};
use bytes::Bytes;
use std::collections::BTreeMap;

pub(super) const INITIAL_PREFIX: &[u8] = b"\0initial\0";
/// A larger value is not recorded, since the entry stays for good.
const MAX_LEN: usize = 64 << 10;

fn key(state: &str) -> Vec<u8> {
    [INITIAL_PREFIX, state.as_bytes()].concat()
}

/// The snapshot that the first command of a state was applied to.
pub(super) fn recorded(map: &Map, state: &str) -> Option<Bytes> {
    Some(map.entries().get(&key(state)[..])?.value.clone())
}

struct Initial {
    snapshot: Option<Bytes>,
    /// The last session that has sent a command.
    sender: Option<Session>,
}

/// This program's initial values.
#[derive(Default)]
pub(super) struct Initials(BTreeMap<String, Initial>);

impl Initials {
    pub(super) fn set(&mut self, state: &str, snapshot: Bytes) {
        let snapshot = (snapshot.len() <= MAX_LEN).then_some(snapshot);
        self.0.insert(state.to_owned(), Initial { snapshot, sender: None });
    }

    /// The write that has to precede a command for an unused state, once in each session. It replaces the record of a
    /// program whose command never took effect.
    pub(super) fn record(&mut self, state: &str, session: Session, map: &Map) -> Option<Request> {
        let Initial { snapshot, sender } = self.0.get_mut(state)?;
        if sender.replace(session) == Some(session) || recorded(map, state) == *snapshot {
            return None;
        }
        let batch = match map.entries().get(&key(state)[..]) {
            Some(entry) => Batch::new().if_version(key(state), entry.version),
            None => Batch::new().if_absent(key(state)),
        };
        Some(Request::write(match snapshot {
            Some(snapshot) => batch.put(key(state), snapshot.clone()),
            None => batch.delete(key(state)),
        }))
    }
}

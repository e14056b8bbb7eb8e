//! Splits the end of a large session into small requests. [SV-12.14]

use super::ledger::Map;
use super::{Batch, Request, RequestId, Session};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

/// This many entries, and as many locks, end in one step.
const MAX_AT_ONCE: usize = 10_000;
/// Entries or locks in one part.
const PART: usize = 1000;
/// A part takes no further key after this many bytes.
const PART_BYTES: usize = 1 << 20;

/// How far this member has come. Refused parts are repeated while that helps; the final request ends what remains.
#[derive(Default)]
pub(super) struct Leaving {
    last_key: Option<Bytes>,
    /// How many entries were left after the last pass over the keys.
    remainder: Option<usize>,
    last_number: u64,
    /// When the last part was requested.
    pub(super) progress: Option<Duration>,
}

impl Leaving {
    pub(super) fn is_large(map: &Map, session: Session, claims: &BTreeMap<u64, RequestId>) -> bool {
        map.owned_by(session).max(claims.len()) > MAX_AT_ONCE
    }

    /// The requests of the next part, if any. Entries go first: the next holder of a lock must not see them.
    pub(super) fn next_part(&mut self, map: &Map, session: Session, claims: &BTreeMap<u64, RequestId>) -> Vec<Request> {
        if map.owned_by(session) > 0 {
            let batch = self.next_deletes(map, session).or_else(|| {
                let has_shrunk = self.remainder.replace(map.owned_by(session)) != Some(map.owned_by(session));
                self.last_key.take_if(|_| has_shrunk).and_then(|_| self.next_deletes(map, session))
            });
            return Vec::from_iter(batch.map(Request::write));
        }
        let claims = claims.range(self.last_number + 1..).take(PART);
        claims.inspect(|(number, _)| self.last_number = **number).map(|(_, id)| Request::release(*id)).collect()
    }

    fn next_deletes(&mut self, map: &Map, session: Session) -> Option<Batch> {
        let after = self.last_key.clone();
        let rest = (after.as_deref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let owned = map.entries().range::<[u8], _>(rest).filter(|(_, entry)| entry.owner == Some(session));
        let (mut batch, mut bytes) = (Batch::new(), 0);
        for (key, entry) in owned.take(PART) {
            // Another member may overwrite the entry meanwhile.
            batch = batch.if_version(key.clone(), entry.version).delete(key.clone());
            (self.last_key, bytes) = (Some(key.clone()), bytes + key.len());
            if bytes >= PART_BYTES {
                break;
            }
        }
        (self.last_key != after).then_some(batch)
    }
}

//! Refuses a command if another with its idempotency key was ordered after the lookup of that key. [SV-22.2]
//!
//! The command is sent under a lock that nobody holds, so that the ledger would refuse it. Without a conflict, the
//! members remove that guard before the command enters the log. So no replay depends on this check.

use super::codec::Wire;
use super::ledger::{Change, EncodedChange};
use super::replica::link;
use super::{IdempotencyTable, Services, Token};
use std::collections::BTreeMap;

/// Begins the name of the lock. The key's digest follows; a collision only costs another lookup.
const PREFIX: &str = "\0key\0";

type Guard = (String, Token);

/// The keys that were last ordered in this view. Changes are counted from its activation, which is the first, because
/// a member does not know their positions during a state transfer.
#[derive(Default)]
pub(super) struct Conflicts {
    view: u64,
    changes: u64,
    /// The last change with each key, in two generations.
    young: BTreeMap<u64, u64>,
    old: BTreeMap<u64, u64>,
    /// The keys up to this change are unknown.
    forgotten: u64,
}

impl Conflicts {
    /// The key of a guard, if it has not been used since its lookup.
    fn unused_key(&self, (name, lookup): &Guard) -> Option<u64> {
        let key = u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok()?;
        let used = self.young.get(&key).or(self.old.get(&key)).unwrap_or(&self.forgotten);
        (lookup.ring == self.view && lookup.grant >= *used).then_some(key)
    }

    fn insert(&mut self, key: u64) {
        if self.young.len() >= IdempotencyTable::KEYS {
            let dropped = std::mem::replace(&mut self.old, std::mem::take(&mut self.young));
            self.forgotten = dropped.into_values().fold(self.forgotten, u64::max);
        }
        self.young.insert(key, self.changes);
    }
}

impl Services {
    /// The arguments of [`Request::under`](super::Request::under) for a command whose idempotency key is looked up at
    /// the present [position](Self::position). After [`Superseded`](super::Refusal::Superseded), look it up again.
    pub fn key_guard(&self, state: &str, key: &[u8]) -> (String, Token) {
        let unread = self.delivered().number.saturating_sub(self.position().number);
        let read = if self.is_open() { self.conflicts.changes.saturating_sub(unread) } else { 0 };
        let digest = link(link(0, state.as_bytes()), key) as u64;
        (format!("{PREFIX}{digest:x}"), Token { ring: self.conflicts.view, grant: read })
    }

    /// Takes each change of a view, and returns what enters the log.
    pub(super) fn check_conflict(&mut self, mut next: EncodedChange) -> EncodedChange {
        self.conflicts.changes += 1;
        if let Change::Activate { ring, .. } = next.change {
            let view = link(0, &(ring, self.view.agreement().map(|it| it.source())).encoded()) as u64;
            self.conflicts = Conflicts { view, changes: 1, forgotten: 1, ..Conflicts::default() };
        } else if let Change::Command(command) = &mut next.change
            && let Some(key) = command.guard.as_ref().and_then(|guard| self.conflicts.unused_key(guard))
        {
            self.conflicts.insert(key);
            command.guard = None;
            return next.change.into();
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forgotten_key_or_another_view_counts_as_a_conflict() {
        let (mut conflicts, last) = (Conflicts::default(), 2 * IdempotencyTable::KEYS as u64 + 1);
        for key in 1..=last {
            conflicts.changes = key;
            conflicts.insert(key);
        }
        assert_eq!(conflicts.young.len() + conflicts.old.len(), IdempotencyTable::KEYS + 1);
        for key in [1, last / 2, last - 1, last] {
            let passes = |ring, grant| conflicts.unused_key(&(format!("{PREFIX}{key:x}"), Token { ring, grant }));
            assert_eq!([passes(0, key - 1), passes(1, last), passes(0, last)], [None, None, Some(key)]);
        }
    }
}

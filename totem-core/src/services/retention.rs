//! Keeps idempotency keys until their calls and a retry have timed out. [SV-22.2]
//!
//! The [`IdempotencyTable`] evicts by size, alike in every release. So each member also remembers the keys that it has
//! seen evicted, and answers a retry itself instead of sending it. That never affects how a command is applied.

use super::codec::{Malformed, Wire};
use super::extension::Extension;
use super::replica::link;
use super::{IdempotencyTable, Services};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A longer timeout, such as one that means "never", would stop new keys for good.
const LONGEST_PATIENCE: Duration = Duration::from_secs(3600);
/// The rate limit lets two and a half tables be evicted within the retention time.
const EVICTED_KEYS: usize = 5 * IdempotencyTable::KEYS;
const EVICTED_BYTES: usize = 3 * IdempotencyTable::BYTES;

/// The longest request timeout that a member has announced, in any view.
#[derive(Default)]
pub(super) struct Retention(Duration);

impl Retention {
    pub(super) fn note_timeout(&mut self, timeout: Duration) {
        self.0 = self.0.max(timeout);
    }
}

impl Services {
    pub(super) fn announce_timeout(&mut self) {
        if self.config.check_interval.is_some() {
            self.send_extension(&Extension::Timeout { patience: self.config.patience });
        }
    }

    /// How long idempotency keys are kept: twice the longest [timeout](super::Config::patience) of any member that
    /// this one has met, up to two hours.
    pub fn key_retention(&self) -> Duration {
        2 * self.config.patience.max(self.retention.0).min(LONGEST_PATIENCE)
    }
}

/// What a member knows of an idempotency key.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum KeyStatus {
    /// Its command was applied. The reply is `None` if it was dropped to bound the memory.
    Applied(Option<Bytes>),
    /// Its command may be sent now.
    New,
    /// It is new, and the rate limit holds it back until this time.
    Throttled(Duration),
}

/// Evicted keys, by their digests.
#[derive(Debug, Default)]
struct Evicted {
    replies: BTreeMap<u128, Option<Bytes>>,
    /// With the time of their eviction, the oldest first.
    keys: VecDeque<(u128, Duration)>,
    /// How many of the oldest have lost their replies.
    stripped: usize,
    bytes: usize,
}

impl Evicted {
    fn push(&mut self, now: Duration, key: u128, reply: Option<Bytes>) {
        if self.replies.contains_key(&key) {
            return;
        }
        self.bytes += reply.as_ref().map_or(0, Bytes::len);
        self.replies.insert(key, reply);
        self.keys.push_back((key, now));
        if self.keys.len() > EVICTED_KEYS {
            self.pop();
        }
        while self.bytes > EVICTED_BYTES
            && let Some((key, _)) = self.keys.get(self.stripped)
        {
            self.bytes -= self.replies.insert(*key, None).flatten().map_or(0, |reply| reply.len());
            self.stripped += 1;
        }
    }

    fn pop(&mut self) {
        let reply = self.keys.pop_front().and_then(|(key, _)| self.replies.remove(&key)?);
        self.bytes -= reply.map_or(0, |reply| reply.len());
        self.stripped = self.stripped.saturating_sub(1);
    }
}

/// An [`IdempotencyTable`] with its recently evicted keys, and a rate limit for new ones. Send a command with a key
/// only if that is [new](KeyStatus::New), and under its [guard](Services::key_guard).
#[derive(Debug, Default)]
pub struct RetainedKeys {
    table: IdempotencyTable,
    evicted: Evicted,
    retention: Duration,
    /// When the leaky bucket of new keys is empty. `None` before the first lookup, so that a replay does not fill it.
    drained_at: Option<Duration>,
}

impl RetainedKeys {
    /// Sets the time from [`Services::key_retention`].
    pub fn set_retention(&mut self, retention: Duration) {
        self.retention = retention;
    }

    /// Looks a key up. New keys may fill one table in half the retention time, and half a table at once.
    pub fn status(&mut self, now: Duration, key: &[u8]) -> KeyStatus {
        let admitted_at = self.drained_at.get_or_insert(now).saturating_sub(self.retention / 4);
        match (self.table.reply(key), self.evicted.replies.get(&link(0, key))) {
            (Some(reply), _) => KeyStatus::Applied(Some(reply.clone())),
            (None, Some(reply)) => KeyStatus::Applied(reply.clone()),
            (None, None) if now < admitted_at => KeyStatus::Throttled(admitted_at),
            (None, None) => KeyStatus::New,
        }
    }

    /// Forgets the evicted keys whose retention time is over. Returns whether there were any.
    pub fn expire(&mut self, now: Duration) -> bool {
        let count = self.evicted.keys.partition_point(|(_, since)| now.saturating_sub(*since) > self.retention);
        (0..count).for_each(|_| self.evicted.pop());
        count > 0
    }

    /// Like [`IdempotencyTable::apply`].
    ///
    /// # Errors
    /// The bytes are not from [`IdempotencyTable::command`].
    pub fn apply<E>(
        &mut self,
        now: Duration,
        command: Bytes,
        apply: impl FnOnce(Bytes) -> Result<Bytes, E>,
    ) -> Result<Result<Bytes, E>, Malformed> {
        self.expire(now);
        let Self { table, evicted, retention, drained_at } = self;
        table.apply_with(command, apply, |table, key, reply| {
            table.record(key, reply, |key, reply| evicted.push(now, link(0, &key), Some(reply)));
            let (period, bytes) = (*retention / 2, (key.len() + reply.len()).min(IdempotencyTable::BYTES));
            let by_size = period.saturating_mul(bytes as u32) / IdempotencyTable::BYTES as u32;
            let cost = by_size.max(period / IdempotencyTable::KEYS as u32);
            *drained_at = drained_at.map(|at| at.max(now).saturating_add(cost).min(now.saturating_add(period)));
        })
    }

    /// Like [`IdempotencyTable::snapshot`] of an empty state. The table reads it too, without the evicted keys.
    pub fn snapshot(&self) -> Vec<u8> {
        let Evicted { keys, replies, .. } = &self.evicted;
        let evicted: Vec<_> = keys.iter().map(|(key, _)| (*key, replies[key].clone())).collect();
        self.table.encode((!evicted.is_empty()).then(|| evicted.encoded()))
    }

    /// Replaces the keys with those of a snapshot, and returns the rest of it. Their retention time begins again.
    ///
    /// # Errors
    /// The bytes are no such snapshot. Nothing has changed.
    pub fn restore(&mut self, now: Duration, mut snapshot: Bytes) -> Result<Bytes, Malformed> {
        let (table, attachment) = IdempotencyTable::decode(&mut snapshot)?;
        let keys = attachment.map(|mut bytes| Vec::<(u128, Option<Bytes>)>::take(&mut bytes)).transpose()?;
        *self = Self { table, retention: self.retention, ..Self::default() };
        for (key, reply) in keys.into_iter().flatten() {
            self.evicted.push(now, key, reply.as_deref().map(Bytes::copy_from_slice));
        }
        Ok(snapshot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RETENTION: Duration = Duration::from_secs(60);
    const MIB: usize = 1 << 20;

    fn keys() -> RetainedKeys {
        RetainedKeys { retention: RETENTION, ..RetainedKeys::default() }
    }

    /// Returns whether the command has run.
    fn apply(keys: &mut RetainedKeys, now: Duration, key: u32, reply: usize) -> bool {
        let (command, mut has_run) = (IdempotencyTable::command(Some(&key.to_be_bytes()), b""), false);
        let run = |_| {
            has_run = true;
            Ok::<Bytes, ()>(vec![0; reply].into())
        };
        keys.apply(now, command, run).unwrap().unwrap();
        has_run
    }

    #[test]
    fn a_key_and_its_reply_outlive_the_retention_time_at_the_highest_rate() {
        for (reply, per_table) in [(0, 100_000), (2044, 8192), (MIB - 4, 16)] {
            let (mut keys, mut now, mut sent) = (keys(), Duration::ZERO, 0_u32);
            while now <= RETENTION {
                match keys.status(now, &sent.to_be_bytes()) {
                    KeyStatus::Throttled(until) => now = until + Duration::from_millis(10),
                    _ => sent += u32::from(apply(&mut keys, now, sent, reply)),
                }
            }
            assert_eq!((sent * 10 + per_table / 4) / per_table, 25);
            keys.restore(now, keys.snapshot().into()).unwrap();
            assert!(keys.status(now, &[0; 4]) == KeyStatus::Applied(Some(vec![0; reply].into())));
            apply(&mut keys, now + 2 * RETENTION, sent, reply);
            assert_eq!((keys.status(now + 2 * RETENTION, &[0; 4]), keys.evicted.keys.len()), (KeyStatus::New, 1));
        }
    }

    #[test]
    fn a_burst_or_replay_loses_replies_but_no_keys() {
        let (mut keys, now) = (keys(), Duration::ZERO);
        assert!((0..70).all(|key| apply(&mut keys, now, key, MIB)));
        assert_eq!((keys.status(now, &[0; 4]), keys.evicted.bytes), (KeyStatus::Applied(None), EVICTED_BYTES));
        assert_eq!(keys.status(now, b"new"), KeyStatus::New);
    }

    #[test]
    fn a_plain_table_restores_the_same_keys() {
        let (mut keys, mut now) = (keys(), Duration::ZERO);
        for (reply, key) in [1, 9 * MIB, 9 * MIB, 1, 17 * MIB, 1, 1].into_iter().zip(0..) {
            now += RETENTION / 3;
            apply(&mut keys, now, key, reply);
            // Without their replies, the evicted keys would fit into the table.
            keys.evicted.replies.values_mut().for_each(|reply| *reply = None);
            assert!(IdempotencyTable::restore(keys.snapshot().into()).unwrap().0 == keys.table);
        }
    }
}

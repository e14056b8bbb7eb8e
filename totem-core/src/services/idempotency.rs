//! Idempotency keys: a command that is sent again applies once, and gets its first reply. [SV-22.2]

use super::codec::{Malformed, Wire, take_format};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// Begins commands and snapshots. The limits are part of the format: all members must forget the same keys.
const FORMAT: u8 = 1;

/// The replies to the latest commands with an idempotency key. It is part of a replicated [`State`](super::State),
/// and wraps its commands and snapshots.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct IdempotencyTable {
    replies: BTreeMap<Bytes, Bytes>,
    /// The oldest first.
    keys: VecDeque<Bytes>,
    bytes: usize,
}

impl IdempotencyTable {
    /// How many keys are kept.
    pub const KEYS: usize = 100_000;
    /// How many bytes of keys and replies are kept. The newest key is kept whatever its size.
    pub const BYTES: usize = 16 << 20;

    /// Wraps a command for [`apply`](Self::apply).
    pub fn command(key: Option<&[u8]>, command: &[u8]) -> Bytes {
        [&(FORMAT, key.map(Bytes::copy_from_slice)).encoded(), command].concat().into()
    }

    /// Unwraps a command, and passes it to `apply` unless its key is known. Returns the reply, or the error of `apply`,
    /// which is not recorded.
    ///
    /// # Errors
    /// The bytes are not from [`command`](Self::command). Nothing has changed.
    pub fn apply<E>(
        &mut self,
        mut command: Bytes,
        apply: impl FnOnce(Bytes) -> Result<Bytes, E>,
    ) -> Result<Result<Bytes, E>, Malformed> {
        take_format(&mut command, FORMAT)?;
        let Some(key) = <Option<Bytes> as Wire>::take(&mut command)? else { return Ok(apply(command)) };
        Ok(match self.replies.get(&key) {
            Some(first) => Ok(first.clone()),
            None => apply(command).inspect(|reply| self.record(&key, reply)),
        })
    }

    /// Copies both, because a slice would keep its whole message or snapshot in memory.
    fn record(&mut self, key: &[u8], reply: &[u8]) {
        if self.replies.contains_key(key) {
            return;
        }
        self.bytes += key.len() + reply.len();
        while (self.keys.len() >= Self::KEYS || self.bytes > Self::BYTES)
            && let Some(oldest) = self.keys.pop_front()
        {
            self.bytes -= oldest.len() + self.replies.remove(&oldest).map_or(0, |reply| reply.len());
        }
        let key = Bytes::copy_from_slice(key);
        self.keys.push_back(key.clone());
        self.replies.insert(key, Bytes::copy_from_slice(reply));
    }

    /// This table, followed by the snapshot of the rest of the state.
    pub fn snapshot(&self, state: &[u8]) -> Bytes {
        let pairs: Vec<_> = self.keys.iter().map(|key| (key.clone(), self.replies[key].clone())).collect();
        [&(FORMAT, pairs).encoded(), state].concat().into()
    }

    /// Splits a [`snapshot`](Self::snapshot) into the table and the rest.
    ///
    /// # Errors
    /// The bytes are no such snapshot.
    pub fn restore(mut snapshot: Bytes) -> Result<(Self, Bytes), Malformed> {
        take_format(&mut snapshot, FORMAT)?;
        let mut table = Self::default();
        Vec::<(Bytes, Bytes)>::take(&mut snapshot)?.iter().for_each(|(key, reply)| table.record(key, reply));
        Ok((table, snapshot))
    }
}

//! Idempotency keys: a command that is sent again applies once, and gets its first reply. [SV-22.2]

use super::codec::{Malformed, Wire, take_format};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// Begins commands and snapshots. The limits are part of the format: all members must forget the same keys.
const FORMAT: u8 = 1;
/// The key of a snapshot's first entry, if that holds other data and is too large for the table. It is not UTF-8.
const ATTACHMENT: &[u8] = b"\xffevicted";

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
        command: Bytes,
        apply: impl FnOnce(Bytes) -> Result<Bytes, E>,
    ) -> Result<Result<Bytes, E>, Malformed> {
        self.apply_with(command, apply, |table, key, reply| table.record(key, reply, |_, _| {}))
    }

    pub(super) fn reply(&self, key: &[u8]) -> Option<&Bytes> {
        self.replies.get(key)
    }

    pub(super) fn apply_with<E>(
        &mut self,
        mut command: Bytes,
        apply: impl FnOnce(Bytes) -> Result<Bytes, E>,
        record: impl FnOnce(&mut Self, &[u8], &[u8]),
    ) -> Result<Result<Bytes, E>, Malformed> {
        take_format(&mut command, FORMAT)?;
        let Some(key) = <Option<Bytes> as Wire>::take(&mut command)? else { return Ok(apply(command)) };
        Ok(match self.replies.get(&key) {
            Some(first) => Ok(first.clone()),
            None => apply(command).inspect(|reply| record(self, &key, reply)),
        })
    }

    /// Copies both, because a slice would keep its whole message or snapshot in memory.
    pub(super) fn record(&mut self, key: &[u8], reply: &[u8], mut evict: impl FnMut(Bytes, Bytes)) {
        if self.replies.contains_key(key) {
            return;
        }
        self.bytes += key.len() + reply.len();
        while (self.keys.len() >= Self::KEYS || self.bytes > Self::BYTES)
            && let Some(oldest) = self.keys.pop_front()
        {
            let reply = self.replies.remove(&oldest).unwrap_or_default();
            self.bytes -= oldest.len() + reply.len();
            evict(oldest, reply);
        }
        let key = Bytes::copy_from_slice(key);
        self.keys.push_back(key.clone());
        self.replies.insert(key, Bytes::copy_from_slice(reply));
    }

    /// This table, followed by the snapshot of the rest of the state.
    pub fn snapshot(&self, state: &[u8]) -> Bytes {
        [&self.encode(None), state].concat().into()
    }

    /// The attachment is padded until every release evicts it on reading.
    pub(super) fn encode(&self, attachment: Option<Vec<u8>>) -> Vec<u8> {
        let free = if self.keys.len() < Self::KEYS { Self::BYTES.saturating_sub(self.bytes) } else { 0 };
        let attachment = attachment.filter(|_| self.reply(ATTACHMENT).is_none()).map(|mut bytes| {
            bytes.resize(bytes.len().max(free), 0);
            (Bytes::from(ATTACHMENT), Bytes::from(bytes))
        });
        let pairs = self.keys.iter().map(|key| (key.clone(), self.replies[key].clone()));
        (FORMAT, Vec::from_iter(attachment.into_iter().chain(pairs))).encoded()
    }

    /// Splits a [`snapshot`](Self::snapshot) into the table and the rest.
    ///
    /// # Errors
    /// The bytes are no such snapshot.
    pub fn restore(mut snapshot: Bytes) -> Result<(Self, Bytes), Malformed> {
        Ok((Self::decode(&mut snapshot)?.0, snapshot))
    }

    /// Reads a table and its attachment.
    pub(super) fn decode(from: &mut Bytes) -> Result<(Self, Option<Bytes>), Malformed> {
        take_format(from, FORMAT)?;
        let (mut table, mut attachment) = (Self::default(), None);
        for (key, reply) in Vec::<(Bytes, Bytes)>::take(from)? {
            table.record(&key, &reply, |key, bytes| attachment = (key == ATTACHMENT).then_some(bytes));
        }
        Ok((table, attachment))
    }
}

//! The datagrams of the fast path. [SV-18.5]

use crate::wire::{HEADER_LEN, MAGIC, NodeId, VERSION};
use bytes::{Buf, BufMut, Bytes};

/// The ring's header prefix, with a message type that the ring does not use, and the format number.
const PREFIX: [u8; 5] = [MAGIC.to_le_bytes()[0], MAGIC.to_le_bytes()[1], VERSION, 76, 1];
/// Bytes before the first entry, at most.
pub(super) const HEAD: usize = HEADER_LEN + 34;
/// Bytes of an entry beside its content.
pub(super) const ENTRY: usize = 9;

/// What an entry is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// A part of a message, and more follow.
    More = 0,
    /// The last part, or the only one.
    Last = 1,
    /// Its member leads from here on.
    Handover = 2,
}

/// A part of a member's message, or a handover to that member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    pub(super) member: NodeId,
    pub(super) kind: Kind,
    pub(super) bytes: Bytes,
}

/// The type of a datagram, with its fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Body {
    /// The entries are in order, and all members hold those up to `stable`.
    Order { stable: u64 },
    /// The sender acknowledges the log up to `holds`, and submits the entries for ordering. With `asks` it requests the
    /// stable position.
    Report { holds: u64, digest: u64, asks: bool },
    /// The sender's disk has the services' changes up to this number. There are no entries.
    Stored { number: u64 },
}

/// One datagram.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Packet {
    pub(super) from: NodeId,
    pub(super) term: u64,
    pub(super) body: Body,
    /// The number of the first entry: in the order, or among the sender's parts.
    pub(super) first: u64,
    pub(super) entries: Vec<Entry>,
}

impl Packet {
    /// Whether a datagram is one of these, and nothing for the ring.
    pub(super) fn matches(datagram: &[u8]) -> bool {
        datagram.starts_with(&PREFIX)
    }

    pub(super) fn encoded(&self, to: NodeId) -> Bytes {
        let mut out = Vec::with_capacity(HEAD + self.entries.iter().map(|e| ENTRY + e.bytes.len()).sum::<usize>());
        out.put_slice(&PREFIX);
        out.put_u32_le(self.from.0);
        out.put_u32_le(to.0);
        out.put_u8(match self.body {
            Body::Order { .. } => 0,
            Body::Report { .. } => 1,
            Body::Stored { .. } => 2,
        });
        out.put_u64_le(self.term);
        match self.body {
            Body::Order { stable: number } | Body::Stored { number } => out.put_u64_le(number),
            Body::Report { holds, digest, asks } => {
                out.put_u64_le(holds);
                out.put_u64_le(digest);
                out.put_u8(asks.into());
            }
        }
        out.put_u64_le(self.first);
        for entry in &self.entries {
            out.put_u32_le(entry.member.0);
            out.put_u8(entry.kind as u8);
            // No part is longer than a datagram.
            out.put_u32_le(entry.bytes.len() as u32);
            out.put_slice(&entry.bytes);
        }
        out.into()
    }

    /// `None` if it ends too early, or has a kind that does not exist.
    pub(super) fn decoded(mut bytes: Bytes) -> Option<Self> {
        take(&mut bytes, PREFIX.len())?;
        let from = NodeId(bytes.try_get_u32_le().ok()?);
        bytes.try_get_u32_le().ok()?;
        let (kind, term) = (bytes.try_get_u8().ok()?, number(&mut bytes)?);
        let body = match kind {
            0 => Body::Order { stable: number(&mut bytes)? },
            1 => {
                let (holds, digest) = (number(&mut bytes)?, number(&mut bytes)?);
                Body::Report { holds, digest, asks: bytes.try_get_u8().ok()? != 0 }
            }
            2 => Body::Stored { number: number(&mut bytes)? },
            _ => return None,
        };
        let (first, mut entries) = (number(&mut bytes)?, Vec::new());
        while !bytes.is_empty() {
            let member = NodeId(bytes.try_get_u32_le().ok()?);
            let kind = *[Kind::More, Kind::Last, Kind::Handover].get(usize::from(bytes.try_get_u8().ok()?))?;
            let len = bytes.try_get_u32_le().ok()? as usize;
            entries.push(Entry { member, kind, bytes: take(&mut bytes, len)? });
        }
        Some(Self { from, term, body, first, entries })
    }
}

fn number(bytes: &mut Bytes) -> Option<u64> {
    bytes.try_get_u64_le().ok()
}

fn take(bytes: &mut Bytes, len: usize) -> Option<Bytes> {
    (len <= bytes.len()).then(|| bytes.split_to(len))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_as_it_was_written_and_one_that_is_cut_off_is_not() {
        let entries = vec![Entry { member: NodeId(2), kind: Kind::Last, bytes: "abc".into() }];
        for body in
            [Body::Order { stable: 4 }, Body::Report { holds: 5, digest: 6, asks: true }, Body::Stored { number: 8 }]
        {
            let packet = Packet { from: NodeId(1), term: 9, body, first: 7, entries: entries.clone() };
            let bytes = packet.encoded(NodeId(3));
            assert!(Packet::matches(&bytes) && bytes.len() <= HEAD + ENTRY + 3);
            assert_eq!(Packet::decoded(bytes.clone()), Some(packet));
            let cut = (0..bytes.len()).filter_map(|len| Packet::decoded(bytes.slice(..len)));
            assert!(cut.map(|packet| packet.entries).eq([Vec::new()]), "only where the entry begins");
        }
    }
}

//! The datagrams of the short way. [SV-18.5]

use crate::wire::{HEADER_LEN, MAGIC, NodeId, VERSION};
use bytes::{Buf, BufMut, Bytes};

/// How they begin: as those of the ring, with a type that it does not have, and their format.
const BEGINNING: [u8; 5] = [MAGIC.to_le_bytes()[0], MAGIC.to_le_bytes()[1], VERSION, 76, 1];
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

/// What a datagram says beside its entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Says {
    /// The entries are in order, and all members hold those up to `stable`.
    Order { stable: u64 },
    /// The sender holds the order up to `holds`, and the entries are parts that it wants in there. It `asks` to be told
    /// what is stable.
    Report { holds: u64, digest: u64, asks: bool },
    /// The sender's disk has the services' changes up to this number. There are no entries.
    Stored { number: u64 },
}

/// One datagram.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Note {
    pub(super) from: NodeId,
    pub(super) term: u64,
    pub(super) says: Says,
    /// The number of the first entry: in the order, or among the sender's parts.
    pub(super) first: u64,
    pub(super) entries: Vec<Entry>,
}

impl Note {
    /// Whether a datagram is one of these, and nothing for the ring.
    pub(super) fn is_one(datagram: &[u8]) -> bool {
        datagram.starts_with(&BEGINNING)
    }

    pub(super) fn encoded(&self, to: NodeId) -> Bytes {
        let mut out = Vec::with_capacity(HEAD + self.entries.iter().map(|e| ENTRY + e.bytes.len()).sum::<usize>());
        out.put_slice(&BEGINNING);
        out.put_u32_le(self.from.0);
        out.put_u32_le(to.0);
        out.put_u8(match self.says {
            Says::Order { .. } => 0,
            Says::Report { .. } => 1,
            Says::Stored { .. } => 2,
        });
        out.put_u64_le(self.term);
        match self.says {
            Says::Order { stable: number } | Says::Stored { number } => out.put_u64_le(number),
            Says::Report { holds, digest, asks } => {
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
        take(&mut bytes, BEGINNING.len())?;
        let from = NodeId(bytes.try_get_u32_le().ok()?);
        bytes.try_get_u32_le().ok()?;
        let (kind, term) = (bytes.try_get_u8().ok()?, number(&mut bytes)?);
        let says = match kind {
            0 => Says::Order { stable: number(&mut bytes)? },
            1 => {
                let (holds, digest) = (number(&mut bytes)?, number(&mut bytes)?);
                Says::Report { holds, digest, asks: bytes.try_get_u8().ok()? != 0 }
            }
            2 => Says::Stored { number: number(&mut bytes)? },
            _ => return None,
        };
        let (first, mut entries) = (number(&mut bytes)?, Vec::new());
        while !bytes.is_empty() {
            let member = NodeId(bytes.try_get_u32_le().ok()?);
            let kind = *[Kind::More, Kind::Last, Kind::Handover].get(usize::from(bytes.try_get_u8().ok()?))?;
            let len = bytes.try_get_u32_le().ok()? as usize;
            entries.push(Entry { member, kind, bytes: take(&mut bytes, len)? });
        }
        Some(Self { from, term, says, first, entries })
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
        for says in
            [Says::Order { stable: 4 }, Says::Report { holds: 5, digest: 6, asks: true }, Says::Stored { number: 8 }]
        {
            let note = Note { from: NodeId(1), term: 9, says, first: 7, entries: entries.clone() };
            let bytes = note.encoded(NodeId(3));
            assert!(Note::is_one(&bytes) && bytes.len() <= HEAD + ENTRY + 3);
            assert_eq!(Note::decoded(bytes.clone()), Some(note));
            let cut = (0..bytes.len()).filter_map(|len| Note::decoded(bytes.slice(..len)));
            assert!(cut.map(|note| note.entries).eq([Vec::new()]), "only where the entry begins");
        }
    }
}

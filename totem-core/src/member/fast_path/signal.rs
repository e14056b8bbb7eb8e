//! Fast path signals between the services and their member. They are sent in band, so drivers need not know them.

use crate::wire::NodeId;
use bytes::{Buf, BufMut, Bytes};

/// The first byte of a signal. That of a message of the services is its format, 1.
const MARK: u8 = 2;

/// A signal. Those that name a term mean nothing in another one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Signal {
    /// The sender has no more to send through the ring, and is ready for this term.
    Begin(u64),
    /// Makes the token come.
    Call,
    /// The fast path is stuck in the ring of this sequence. The members change the view, and fall back to the ring.
    Quit(u64),
    /// A message of this term follows, on its way out or in.
    Led(u64),
    /// This term is over. Its messages that still follow may be missing at other members.
    Cut(u64),
    /// The sender's disk has the changes up to this number. It goes straight to one member, beside the order, and may
    /// be lost. [SV-18.6]
    Stored { term: u64, to: NodeId, number: u64 },
    /// The sender has timed out waiting for `Stored`. All repeat theirs in the total order.
    Remind(u64),
}

impl Signal {
    /// Bytes of a signal that has only one number.
    pub(crate) const LEN: usize = 10;

    /// The signal with which these bytes begin.
    pub(crate) fn read(mut bytes: &[u8]) -> Option<Self> {
        if bytes.len() < Self::LEN || bytes.get_u8() != MARK {
            return None;
        }
        match (bytes.get_u8(), bytes.get_u64_le()) {
            (0, term) => Some(Self::Begin(term)),
            (1, _) => Some(Self::Call),
            (2, ring) => Some(Self::Quit(ring)),
            (3, term) => Some(Self::Led(term)),
            (4, term) => Some(Self::Cut(term)),
            (5, term) => {
                let (to, number) = (NodeId(bytes.try_get_u32_le().ok()?), bytes.try_get_u64_le().ok()?);
                Some(Self::Stored { term, to, number })
            }
            (6, term) => Some(Self::Remind(term)),
            _ => None,
        }
    }

    pub(crate) fn put(self, out: &mut Vec<u8>) {
        let (kind, number) = match self {
            Self::Begin(term) => (0, term),
            Self::Call => (1, 0),
            Self::Quit(ring) => (2, ring),
            Self::Led(term) => (3, term),
            Self::Cut(term) => (4, term),
            Self::Stored { term, .. } => (5, term),
            Self::Remind(term) => (6, term),
        };
        out.put_slice(&[MARK, kind]);
        out.put_u64_le(number);
        if let Self::Stored { to, number, .. } = self {
            out.put_u32_le(to.0);
            out.put_u64_le(number);
        }
    }

    pub(crate) fn encoded(self) -> Bytes {
        let mut out = Vec::with_capacity(Self::LEN);
        self.put(&mut out);
        out.into()
    }
}

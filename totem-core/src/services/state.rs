//! What a user brings to have it replicated.

use super::{Position, Session};
use bytes::Bytes;
use std::any::Any;
use std::fmt;

/// State of a user's own that all members keep equal: it changes by commands only, which every member applies in the
/// same order.
///
/// ```
/// use bytes::Bytes;
/// use totem_core::services::{Context, Snapshot, State};
///
/// #[derive(Default)]
/// struct Counter(u64);
///
/// impl State for Counter {
///     fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
///         let step = <[u8; 8]>::try_from(&command[..]).map_err(|_| Bytes::from("a step has 8 bytes"))?;
///         self.0 = self.0.checked_add(u64::from_le_bytes(step)).ok_or("full")?;
///         Ok(Bytes::copy_from_slice(&self.0.to_le_bytes()))
///     }
///     fn snapshot(&self) -> Snapshot {
///         self.0.to_le_bytes().to_vec().into()
///     }
///     fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
///         let bytes = <[u8; 8]>::try_from(&snapshot[..]).map_err(|e| e.to_string())?;
///         self.0 = u64::from_le_bytes(bytes);
///         Ok(())
///     }
/// }
/// ```
///
/// # Rules [SV-1.4]
///
/// The same commands give the same state and the same answers everywhere: no clock, no random numbers, no setting of
/// one node, no order of a hash map. All members begin with the same value. Commands are small; what is large travels
/// beside the ring and is named.
pub trait State: Any + Send + Sync {
    /// Carries out a command, and answers whoever sent it.
    ///
    /// # Errors
    /// A refusal, in words or bytes of the state's own. It has left the state as it was.
    fn apply(&mut self, command: Bytes, context: &Context) -> Result<Bytes, Bytes>;

    /// The whole state, for members that join and for the disk. Large states give it [in pieces](Snapshot::pieces),
    /// made when they are sent.
    fn snapshot(&self) -> Snapshot;

    /// Takes the place of whatever was here.
    ///
    /// # Errors
    /// If the bytes are no snapshot of such a state; the reason is shown to administrators.
    fn restore(&mut self, snapshot: Bytes) -> Result<(), String>;

    /// About how many bytes it has, for metrics; `None` unless it says so. It is asked often, and must be quick.
    fn size_hint(&self) -> Option<u64> {
        None
    }

    /// A number that is equal for equal states, and quick to get. Members compare it every few seconds while commands
    /// come. Without one they compare snapshots of up to 4 MiB, ignoring the order of the bytes.
    fn checksum(&self) -> Option<u64> {
        None
    }
}

/// Where a command stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Context {
    /// Its place in the order of all changes.
    pub at: Position,
    /// Who sent it.
    pub from: Session,
}

/// The bytes of a state, in one piece or made piece by piece.
pub struct Snapshot(Box<dyn Iterator<Item = Bytes> + Send + Sync>);

impl Snapshot {
    /// Pieces that are made as they are needed, from a copy that costs nothing or little: until the last one is taken,
    /// commands go on changing the state itself.
    pub fn pieces(pieces: impl Iterator<Item = Bytes> + Send + Sync + 'static) -> Self {
        Self(Box::new(pieces))
    }
}

impl From<Bytes> for Snapshot {
    fn from(bytes: Bytes) -> Self {
        Self(Box::new(std::iter::once(bytes)))
    }
}

impl From<Vec<u8>> for Snapshot {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl Iterator for Snapshot {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        self.0.next()
    }
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Snapshot")
    }
}

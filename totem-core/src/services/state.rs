//! The interface of a user's replicated state machine.

use super::{Position, Session};
use bytes::Bytes;
use std::any::Any;
use std::fmt;

/// A replicated state machine. It changes only through commands, which every member applies in the same order.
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
/// `apply` must be deterministic: no clock, random numbers, node-local settings or hash map iteration order. All
/// members start from the same value. Keep commands small: transfer large data separately, and refer to it by name.
pub trait State: Any + Send + Sync {
    /// Applies a command, and returns the reply for its sender.
    ///
    /// # Errors
    /// An application-defined refusal. The state must be unchanged.
    fn apply(&mut self, command: Bytes, context: &Context) -> Result<Bytes, Bytes>;

    /// The whole state, for members that join and for the disk. Large states give it [in pieces](Snapshot::pieces),
    /// made when they are sent.
    fn snapshot(&self) -> Snapshot;

    /// Replaces the state with a snapshot.
    ///
    /// # Errors
    /// If the bytes are no snapshot of such a state; the reason is shown to administrators.
    fn restore(&mut self, snapshot: Bytes) -> Result<(), String>;

    /// About how many bytes it has, for metrics; `None` unless it says so. It is asked often, and must be quick.
    fn size_hint(&self) -> Option<u64> {
        None
    }

    /// A number that is equal for equal states, and quick to get. Members compare it every few seconds while commands
    /// come. Without one they compare snapshots, ignoring the order of the bytes; above 4 MiB, only those of a slow or
    /// async state.
    fn checksum(&self) -> Option<u64> {
        None
    }
}

/// The position and the sender of a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Context {
    /// The command's position in the total order of all changes.
    pub at: Position,
    /// The session that sent the command.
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

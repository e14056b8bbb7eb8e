//! The results of reads and of writes of bytes.

use crate::{CodecError, NotDone, Outcome, Position, Refusal, RequestError};
use thiserror::Error;

/// Why a read of the local replica has no result. The entry may exist all the same.
#[derive(Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The member has not got a committed replica within [`Config::patience`](crate::Config::patience).
    #[error("cannot read: this member has no replica yet; its view says who is missing")]
    NoReplica,
    /// The member has left the fleet without a replica.
    #[error("cannot read: this member has left the fleet without a replica")]
    Left,
    /// The value does not decode.
    #[error(transparent)]
    Codec(#[from] CodecError),
}

/// For a function that reads and then writes: after a failed read, nothing was written.
impl From<ReadError> for RequestError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NoReplica => Refusal::TimedOut.into(),
            ReadError::Left => Refusal::Withdrawn.into(),
            ReadError::Codec(error) => error.into(),
        }
    }
}

/// The position of a request that is done.
pub(crate) fn position(outcome: Outcome) -> Result<Position, NotDone> {
    match outcome {
        Outcome::Done { at, .. } => Ok(at),
        Outcome::Refused(refusal) => Err(refusal.into()),
        _ => Err(NotDone::Unknown),
    }
}

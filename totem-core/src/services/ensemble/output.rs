//! The outputs of an ensemble, and why it may not start.

use super::members::MAX_MEMBERS;
use super::{FileWrite, Ticket};
use crate::ring;
use crate::services::typed::RequestError;
use crate::services::{RequestId, RunError, StartError, StateFault, View};
use crate::wire::NodeId;
use bytes::Bytes;
use std::net::SocketAddr;
use thiserror::Error;

/// An output of an [`Ensemble`](super::Ensemble) whose commands have replies of type `R`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum EnsembleOutput<R> {
    /// Send a datagram. It has at most 1500 bytes, and is neither encrypted nor authenticated.
    Transmit {
        /// The receiver.
        to: SocketAddr,
        /// The bytes.
        datagram: Bytes,
    },
    /// Change this member's file, and pass the result to [`handle_stored`](super::Ensemble::handle_stored). The next
    /// write comes only after that. Whatever relies on the write waits for it, so go on with the other outputs.
    Store {
        /// Names this write.
        ticket: Ticket,
        /// The change.
        write: FileWrite,
    },
    /// A request has ended. Each one does, once.
    Ended {
        /// What the call has returned.
        request: RequestId,
        /// The reply to a command, or `None` for another request.
        result: Result<Option<R>, RequestError>,
    },
    /// The members that reach each other have changed. The view says whether they can act, or what they wait for.
    View(View),
    /// This member's copy of the state cannot be used until a restart. It still stores the commands, and votes.
    Stopped(StateFault),
    /// The copies of these members differ from this one's: `apply` is not deterministic, or the initial values differ.
    /// No copy stops, because no majority agrees.
    Differs(Vec<NodeId>),
    /// This member was removed, and has left for good.
    Removed,
}

/// Why an [`Ensemble`](super::Ensemble) cannot start.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The list of members or the failure timeout cannot work.
    #[error(transparent)]
    Members(ring::ConfigError),
    /// The list has this many members.
    #[error("{0} members are more than the {MAX_MEMBERS} that an ensemble may have")]
    TooManyMembers(usize),
    /// The services cannot start.
    #[error(transparent)]
    Services(#[from] StartError),
    /// The file does not begin as that of an ensemble does.
    #[error("the file is not that of an ensemble, or is from a newer release")]
    UnknownFormat,
    /// The file is damaged at this offset.
    #[error(
        "the file is damaged at byte {0}. If the other members have theirs, start this one with an empty file: it then \
         gets the state from them"
    )]
    Damaged(u64),
    /// The file is that of this other member.
    #[error("the file belongs to the member {0}. Each member needs its own, and a new member an empty one")]
    OtherMember(NodeId),
    /// This program cannot read the stored state or commands, or cannot encode its initial value.
    #[error("the state cannot be used: {0}")]
    State(#[from] RunError),
    /// This program must not use the stored state.
    #[error("the state cannot be used: {0}")]
    Stopped(StateFault),
}

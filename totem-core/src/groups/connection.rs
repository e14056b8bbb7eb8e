//! A local client of the service: its state, the messages that it still has to send, and the large messages that it is
//! receiving [QG-5.2, QG-5.3].

use std::collections::{BTreeMap, VecDeque};

use bytes::{Bytes, BytesMut};

use super::{GroupName, Part};
use crate::config::CsError;
use crate::ring::Guarantee;
use crate::wire::NodeId;

/// Longest message that goes out in one piece, and longest part of a longer one.
pub const MAX_PART: usize = 1024 * 1024 - 1024;

/// The number of a client, which is also the token in its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ConnectionId(pub u64);

/// The state of a connection. It can join a group only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unjoined,
    JoinStarted,
    Joined,
    LeaveStarted,
}

/// A large message that is being sent, or a message that waits behind it.
#[derive(Clone, Debug)]
pub(super) struct Sending {
    pub(super) payload: Bytes,
    pub(super) guarantee: Guarantee,
    /// The number of bytes that were sent and have come back.
    pub(super) done: usize,
    /// The size of the part that is under way.
    pub(super) in_flight: usize,
    /// Whether the group has changed since the first part, so that new members have not received that.
    pub(super) interrupted: bool,
}

/// One client.
#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) pid: u32,
    pub(super) state: State,
    pub(super) group: Option<GroupName>,
    pub(super) wants_ring: bool,
    pub(super) sending: VecDeque<Sending>,
    assemblies: BTreeMap<(NodeId, u32), BytesMut>,
}

impl Connection {
    pub(super) fn new(id: ConnectionId, pid: u32) -> Self {
        Connection {
            id,
            pid,
            state: State::Unjoined,
            group: None,
            wants_ring: false,
            sending: VecDeque::new(),
            assemblies: BTreeMap::new(),
        }
    }

    /// Whether this client gets messages and changes of the group.
    pub(super) fn hears(&self, group: &[u8]) -> bool {
        matches!(self.state, State::Joined | State::LeaveStarted)
            && self.group.as_ref().is_some_and(|own| own.as_bytes() == group)
    }

    /// Checks whether the state allows this request.
    pub(super) fn check_join(&self) -> Result<(), CsError> {
        match self.state {
            State::Unjoined => Ok(()),
            State::JoinStarted | State::Joined => Err(CsError::Exist),
            State::LeaveStarted => Err(CsError::Busy),
        }
    }

    pub(super) fn check_leave(&self) -> Result<(), CsError> {
        match self.state {
            State::Joined => Ok(()),
            State::JoinStarted => Err(CsError::Busy),
            State::Unjoined | State::LeaveStarted => Err(CsError::NotExist),
        }
    }

    pub(super) fn check_multicast(&self) -> Result<(), CsError> {
        match self.state {
            State::Joined | State::JoinStarted => Ok(()),
            State::Unjoined | State::LeaveStarted => Err(CsError::NotExist),
        }
    }

    /// Takes a part. Returns the message when it is complete. `limit` is the largest size that is kept.
    pub(super) fn assemble(&mut self, from: (NodeId, u32), part: Part, bytes: &[u8], limit: usize) -> Option<Bytes> {
        if part == Part::First {
            self.assemblies.insert(from, BytesMut::new());
        }
        let buffer = self.assemblies.get_mut(&from)?;
        if buffer.len() + bytes.len() > limit {
            self.assemblies.remove(&from);
            return None;
        }
        buffer.extend_from_slice(bytes);
        if part == Part::Last { self.assemblies.remove(&from).map(BytesMut::freeze) } else { None }
    }

    /// A process has left, so its unfinished messages are dropped.
    pub(super) fn forget(&mut self, from: (NodeId, u32)) {
        self.assemblies.remove(&from);
    }
}

//! The size of the state and the queues of locks, for display only.

use super::{Limits, Services, Session};

/// How much of its [`Limits`] the replicated state uses.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Usage {
    /// Entries of the map.
    pub entries: u64,
    /// Bytes of their keys and values.
    pub entry_bytes: u64,
    /// Locks that are held or waited for, or whose holder has died.
    pub locks: u64,
    /// Messages in all queues.
    pub messages: u64,
    /// The bytes of the messages in all queues.
    pub message_bytes: u64,
    /// The users' states with their bytes, as far as they [tell](super::State::size_hint).
    pub states: Vec<(String, u64)>,
}

impl Services {
    /// The bounds in force; the configured ones before there is a state.
    pub fn limits(&self) -> Limits {
        if self.replica.ledger.voters.is_empty() { self.config.limits } else { self.replica.ledger.limits }
    }

    /// How much this member's copy holds. Takes time in proportion to the number of queues and states.
    pub fn usage(&self) -> Usage {
        let ledger = &self.replica.ledger;
        let (messages, message_bytes) = ledger.queues.usage();
        Usage {
            entries: ledger.map.entries().len() as u64,
            entry_bytes: ledger.map.bytes(),
            locks: ledger.locks.len(),
            messages,
            message_bytes,
            states: self.replica.copies.sizes(),
        }
    }

    /// Who waits for a lock and is here, in the order in which they will get it.
    pub fn waiters(&self, lock: &str) -> impl Iterator<Item = Session> {
        let ledger = &self.replica.ledger;
        ledger
            .locks
            .waiters(lock)
            .filter(|session| ledger.sessions.get(session).is_some_and(|session_state| session_state.present))
    }
}

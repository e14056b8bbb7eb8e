//! The outputs of the services, for the driver and for users.

use super::{Commit, Malformed, Outcome, Position, Refusal, RequestId, Session, Token};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::time::Duration;

/// An action for the driver, or a notification.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Output {
    /// Write this to disk, after what was written before; then tell
    /// [`Services::handle_stored`](super::Services::handle_stored) its ticket. Only with
    /// [`Config::durable`](super::Config::durable). Nothing waits for it but answers.
    Persist {
        /// Confirms this write and all before it.
        ticket: u64,
        /// What to do.
        write: Write,
    },
    /// A request has ended.
    Answer {
        /// The id of the request.
        request: RequestId,
        /// How.
        outcome: Outcome,
    },
    /// Something happened.
    Event(Event),
}

/// A change of the file that keeps a member's state.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Write {
    /// Append these bytes to the file.
    Append(Bytes),
    /// Replace the file atomically: write these bytes to a new file, and rename it.
    Replace(Bytes),
    /// Continue the file after a restart or a failure. Store `commit`, truncate the file to `len`, then append `bytes`.
    /// Fail unless `commit` [describes](Commit::describes) what remains. Only after
    /// [`handle_capacity`](super::Services::handle_capacity).
    Resume {
        /// The size of the file at its last acknowledged write.
        len: u64,
        /// The commit record for that size.
        commit: Box<Commit>,
        /// The changes since.
        bytes: Bytes,
    },
    /// Like `Replace`, but delete the file first, and keep its commit record. After a crash in between, the member gets
    /// the state from the others. Only after [`handle_capacity`](super::Services::handle_capacity).
    Overwrite(Bytes),
}

/// What happened.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Event {
    /// The members changed, and have agreed on what they know: one event for each view.
    View(View),
    /// This lock request was granted or lost: see [`Services::standing`](super::Services::standing). There is no event
    /// for the expiry of a lease: compare its end with the clock.
    Standing(RequestId),
    /// Somebody waits for this lock. Nothing is forced.
    Wanted(RequestId),
    /// A message that was asked for.
    Taken(Taken),
    /// An entry of the map that is watched was written or deleted.
    Changed {
        /// The entry's key.
        key: Bytes,
        /// What is there now.
        entry: Option<Entry>,
        /// Where in the order.
        at: Position,
    },
    /// A snapshot from another member has replaced this member's state. The differences follow as [`Event::Changed`].
    Replaced {
        /// The position of the old state.
        from: Position,
        /// The position of the new state.
        to: Position,
    },
    /// An event of a topic that was subscribed to.
    Published {
        /// The topic.
        topic: String,
        /// What was published.
        payload: Bytes,
        /// By whom.
        from: Session,
        /// Where in the order.
        at: Position,
    },
    /// This member has missed the events published between these positions.
    Gap {
        /// Last place before the gap.
        from: Position,
        /// The first position after the gap.
        to: Position,
    },
    /// A member sent a message that cannot be decoded: it runs another version, or another program.
    Malformed {
        /// The node.
        from: NodeId,
        /// What is wrong.
        error: Malformed,
    },
    /// Changes of a state that nobody has registered here pile up.
    Unregistered {
        /// The state's name.
        state: String,
    },
    /// The next [`Write::Replace`] overwrites a file that is damaged, or has changes that the others do not. Keep that
    /// file under another name.
    Discarded,
    /// The next [`Write::Replace`] overwrites a file that is behind the state of the others. It can have acknowledged
    /// changes that they lack only if their disks were rolled back. Keep the latest such file under another name.
    Superseded,
    /// [`Services::poll_job`](super::Services::poll_job) may have a job now.
    #[non_exhaustive]
    JobDue {
        /// The job's queue.
        queue: String,
    },
    /// A limit keeps the oldest message of a queue from becoming a job. It stays in the queue, and is tried again.
    #[non_exhaustive]
    MessageRefused {
        /// The queue.
        queue: String,
        /// The limit.
        refusal: Refusal,
    },
}

/// The members and what they can do.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct View {
    /// The ring.
    pub ring: RingId,
    /// Who is in it and runs these services, ascending by node.
    pub members: Vec<Participant>,
    /// Who was not in the last view, or has restarted since.
    pub came: Vec<NodeId>,
    /// Who was in the last view and is gone, or has restarted since.
    pub went: Vec<NodeId>,
    /// Whether anything can change here.
    pub standing: Primary,
    /// The voters that a bootstrap by [a majority](super::BootstrapRule::Majority) waits for, since they may have a
    /// state. Locks and events work, and everything else is refused with [`Refusal::Unfounded`](super::Refusal).
    /// [SV-10.6]
    ///
    /// With [`Primary::NoMemory`], the nodes whose votes the voters without state may have changed. [SV-19]
    pub awaited: Vec<NodeId>,
}

/// Whether a view may change the state of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Primary {
    /// The view may change the state.
    Yes,
    /// The view becomes primary when the state has been sent to enough voters.
    Transferring,
    /// Fewer voters are present than needed.
    NoMajority {
        /// Voters present.
        present: usize,
        /// Voters needed.
        needed: usize,
    },
    /// Enough voters are present, but too few have state. It takes more of those, all voters, or
    /// [`Services::force_bootstrap`](super::Services::force_bootstrap).
    NoMemory {
        /// Voters that have state.
        remember: usize,
        /// Voters needed.
        needed: usize,
    },
    /// So many voters have damaged files, or none, that an acknowledged change may be lost. A backup or
    /// [`Services::force_bootstrap`](super::Services::force_bootstrap) helps.
    #[non_exhaustive]
    Damaged {
        /// The number of voters with damaged or missing files.
        lost: usize,
        /// All voters.
        voters: usize,
    },
    /// At least as many members have the state of [another cluster](super::Health::foreign).
    Foreign,
}

/// A member that runs these services.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Participant {
    /// The member's node.
    pub node: NodeId,
    /// The member's incarnation number, which changes with each restart.
    pub incarnation: u64,
}

/// An entry of the map.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// The entry's value.
    pub value: Bytes,
    /// Where in the order it was written: its version.
    pub version: Position,
    /// The session with which it is deleted.
    pub owner: Option<Session>,
    /// How long it lives after it was written.
    pub lifetime: Option<Duration>,
}

/// A message that this member took from a queue, and has to [confirm](super::Request::confirm).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Taken {
    /// The request that the message answers.
    pub request: RequestId,
    /// The queue.
    pub queue: String,
    /// Names the message; equal when it comes again.
    pub message: Position,
    /// How often it was given out before.
    pub attempts: u32,
    /// What was sent.
    pub payload: Bytes,
}

/// The status of a lock request at one instant. [SV-12.13]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[doc(alias = "LockStatus")]
pub enum Standing {
    /// Not granted yet.
    Waiting,
    /// Held. Operations must take effect before `until`, which each token visit extends.
    Held {
        /// The fencing token, for the protected resource.
        token: Token,
        /// End of the lease on this member's clock.
        until: Duration,
        /// The former holder ended without giving the lock up: what it guards may be half changed.
        poisoned: Option<Token>,
    },
    /// The lease has expired, but no other holder is known: stop acting, and stay ready. The lock is either held again
    /// with the next token of a primary view, or lost.
    Doubtful {
        /// The token under which the lock was held.
        token: Token,
    },
    /// Released, or granted to another member. This is final.
    Lost,
}

/// Who has a lock, as far as this member knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Holder {
    /// The member's session.
    pub session: Session,
    /// The token.
    pub token: Token,
    /// Whether the lock is shared.
    pub shared: bool,
}

//! What the services tell their driver and their users, in order.

use super::{Malformed, Outcome, Position, RequestId, Session, Token};
use crate::wire::{NodeId, RingId};
use bytes::Bytes;
use std::time::Duration;

/// One thing to carry out or to tell.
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
        /// Which.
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
    /// These bytes go to the end.
    Append(Bytes),
    /// These bytes take the place of everything: write a new file, and give it the old one's name.
    Replace(Bytes),
}

/// What happened.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Event {
    /// The members changed, and have agreed on what they know: one event for each view.
    View(View),
    /// Look at [`Services::standing`](super::Services::standing) of this lock request: it was granted, or lost. That a
    /// lease runs out is told by no event: compare its end with the clock.
    Standing(RequestId),
    /// Somebody waits for this lock. Nothing is forced.
    Wanted(RequestId),
    /// A message that was asked for.
    Taken(Taken),
    /// An entry of the map that is watched was written or deleted.
    Changed {
        /// Its key.
        key: Bytes,
        /// What is there now.
        entry: Option<Entry>,
        /// Where in the order.
        at: Position,
    },
    /// This member took over the state of others, which its own is not a beginning of. The differences follow as
    /// [`Event::Changed`].
    Replaced {
        /// What it had.
        from: Position,
        /// What it has.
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
    /// Whatever was published between these two places, this member has not heard.
    Gap {
        /// Last place before the gap.
        from: Position,
        /// First place behind it.
        to: Position,
    },
    /// A member sent something that cannot be read: it runs another version, or is not one of us.
    Malformed {
        /// The node.
        from: NodeId,
        /// What is wrong.
        error: Malformed,
    },
    /// Changes of a state that nobody has registered here pile up.
    Unregistered {
        /// Its name.
        state: String,
    },
    /// The next [`Write::Replace`] overwrites a file that is damaged, or has changes that the others do not. Keep that
    /// file under another name.
    Discarded,
    /// [`Services::poll_job`](super::Services::poll_job) may have a job now.
    #[non_exhaustive]
    JobDue {
        /// Its queue.
        queue: String,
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
    /// Voters that have to be here once before anything is kept; none as a rule. Most voters are here, and none of them
    /// remembers anything, but these may: so locks and events work, and everything else is refused with
    /// [`Refusal::Unfounded`](super::Refusal). [SV-10.6]
    pub awaited: Vec<NodeId>,
}

/// Whether a view may change the state of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Primary {
    /// It may.
    Yes,
    /// It will, when the state has been sent to enough voters.
    Transferring,
    /// Fewer voters are present than needed.
    NoMajority {
        /// Voters present.
        present: usize,
        /// Voters needed.
        needed: usize,
    },
    /// Enough voters are present, but too few of them remember. More of them, all voters, or
    /// [`Services::found`](super::Services::found) help.
    NoMemory {
        /// Voters that remember.
        remember: usize,
        /// Voters needed.
        needed: usize,
    },
    /// So many voters have damaged files, or none, that an acknowledged change may be lost. A backup or
    /// [`Services::found`](super::Services::found) helps.
    #[non_exhaustive]
    Damaged {
        /// Those voters.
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
    /// Its node.
    pub node: NodeId,
    /// Its run: another number after a restart.
    pub run: u64,
}

/// An entry of the map.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Entry {
    /// Its value.
    pub value: Bytes,
    /// Where in the order it was written: its version.
    pub version: Position,
    /// Whose end it shares.
    pub owner: Option<Session>,
    /// How long it lives after it was written.
    pub lifetime: Option<Duration>,
}

/// A message that this member took from a queue, and has to [confirm](super::Request::confirm).
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Taken {
    /// The request it answers.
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

/// How a lock request stands at one moment. [SV-12.13]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Standing {
    /// Not granted yet.
    Waiting,
    /// Held: what is begun must have its effect before the clock shows `until`, which moves on with each visit of the
    /// token.
    Held {
        /// For whatever is acted upon.
        token: Token,
        /// End of the lease on this member's clock.
        until: Duration,
        /// The former holder ended without giving the lock up: what it guards may be half changed.
        poisoned: Option<Token>,
    },
    /// The lease has run out, and nobody else is known to have the lock: stop acting, keep the preparation. It is held
    /// again with the next token of a primary view, or lost.
    Doubtful {
        /// The token it was held under.
        token: Token,
    },
    /// Given up, or given to somebody else: for good.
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
    /// Whether others share it.
    pub shared: bool,
}

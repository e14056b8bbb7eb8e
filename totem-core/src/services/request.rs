//! Requests and their outcomes.

use super::codec::wire;
use super::label::Label;
use super::{LimitKind, Limits, Position, RequestId, Token, VoterFault};
use crate::wire::NodeId;
use bytes::Bytes;
use std::fmt;
use std::time::Duration;
use thiserror::Error;

/// Something to be done in the common order of all members. Give it to [`Services::request`](super::Services::request);
/// the answer is an [`Outcome`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Request {
    pub(super) what: What,
    /// Only while this lock is held under this token.
    pub(super) guard: Option<Box<(String, Token)>>,
    /// The state version that it needs.
    pub(super) version: u32,
    /// It is a command that deletes data.
    pub(super) frees_space: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum What {
    Operation(Operation),
    /// Gives up what another request holds or waits for.
    Release(RequestId),
}

impl From<Operation> for Request {
    fn from(operation: Operation) -> Self {
        Self { what: What::Operation(operation), guard: None, version: 0, frees_space: false }
    }
}

impl Request {
    /// A read barrier: after its answer, local reads include every change that was done before the request.
    pub fn read_barrier() -> Self {
        Operation::Nothing.into()
    }

    /// A command for the [state](super::State) that was registered under this name.
    pub fn command(state: impl Into<String>, command: impl Into<Bytes>) -> Self {
        Operation::Apply { state: Label::new(&state.into()), command: command.into() }.into()
    }

    /// Changes of the map, all of them or none.
    pub fn write(batch: Batch) -> Self {
        Operation::Write { batch }.into()
    }

    /// The exclusive lock of this name, as soon as it is free: [`Services::standing`](super::Services::standing) says
    /// how it stands. A lock without holder and waiters is forgotten; there is nothing to open. Leadership is a lock:
    /// its holder leads.
    pub fn lock(name: impl Into<String>) -> Self {
        Self::locks([name.into()])
    }

    /// Several exclusive locks, all of them or none.
    pub fn locks(names: impl IntoIterator<Item = String>) -> Self {
        let mut names: Vec<_> = names.into_iter().collect();
        names.sort();
        names.dedup();
        Operation::Lock { names, shared: false, wait: true }.into()
    }

    /// Makes a lock one that others may share.
    #[must_use]
    pub fn shared(mut self) -> Self {
        if let What::Operation(Operation::Lock { shared, .. }) = &mut self.what {
            *shared = true;
        }
        self
    }

    /// Refuses a lock that is not free, instead of waiting for it.
    #[must_use]
    pub fn at_once(mut self) -> Self {
        if let What::Operation(Operation::Lock { wait, .. }) = &mut self.what {
            *wait = false;
        }
        self
    }

    /// Gives up a lock or its place in the queue, or a message that is waited for. **Stop acting first**: the next
    /// holder begins with the delivery of this. [SV-12.14]
    pub fn release(request: RequestId) -> Self {
        Self { what: What::Release(request), guard: None, version: 0, frees_space: false }
    }

    /// Releases all locks, waits and ephemeral entries of this member for a graceful shutdown, so that others need not
    /// wait for its lease. **Stop acting first**, and leave the ring after the answer. [SV-12.14]
    pub fn leave() -> Self {
        Operation::Leave.into()
    }

    /// Publishes an event to all subscribers of a prefix of its topic.
    pub fn publish(topic: impl Into<String>, payload: impl Into<Bytes>) -> Self {
        Operation::Publish { topic: topic.into(), payload: payload.into() }.into()
    }

    /// Puts a message into a queue; it is there until a receiver has confirmed it.
    pub fn send(queue: impl Into<String>, payload: impl Into<Bytes>) -> Self {
        Operation::Send { queue: queue.into(), payload: payload.into() }.into()
    }

    /// The next message of a queue, when there is one: [`Event::Taken`](super::Event). One message for each such
    /// request.
    pub fn receive(queue: impl Into<String>) -> Self {
        Operation::Receive { queue: queue.into() }.into()
    }

    /// The work of a taken message is done.
    pub fn confirm(queue: impl Into<String>, message: Position) -> Self {
        Operation::Settle { queue: queue.into(), message, done: true }.into()
    }

    /// The work of a taken message was not done: somebody else gets it, with one attempt more.
    pub fn give_back(queue: impl Into<String>, message: Position) -> Self {
        Operation::Settle { queue: queue.into(), message, done: false }.into()
    }

    /// Puts a message into a queue after this time, even if this member has failed. Replaces a timer of the same name.
    pub fn timer(
        name: impl Into<String>,
        after: Duration,
        queue: impl Into<String>,
        payload: impl Into<Bytes>,
    ) -> Self {
        let timer = TimerSpec { after, again: false, queue: queue.into(), payload: payload.into() };
        Operation::Timer { name: name.into(), timer: Some(Box::new(timer)) }.into()
    }

    /// Makes a timer periodic.
    #[must_use]
    pub fn periodic(mut self) -> Self {
        if let What::Operation(Operation::Timer { timer: Some(timer), .. }) = &mut self.what {
            timer.again = true;
        }
        self
    }

    /// Ends a timer.
    pub fn cancel_timer(name: impl Into<String>) -> Self {
        Operation::Timer { name: name.into(), timer: None }.into()
    }

    /// A further voter. One change at a time; the next one after this is done. [SV-12.8]
    pub fn add_voter(node: NodeId) -> Self {
        Operation::Voter { node, votes: true, after: Position::default() }.into()
    }

    /// One voter less: a node that is permanently lost, or was replaced by one that was added before.
    pub fn remove_voter(node: NodeId) -> Self {
        Operation::Voter { node, votes: false, after: Position::default() }.into()
    }

    /// Other bounds of the replicated state, for all members.
    pub fn limits(limits: Limits) -> Self {
        Operation::Limits { limits }.into()
    }

    /// Lets the request take effect only while this lock is held under this token: a change of a holder that was
    /// replaced meanwhile is refused, however late it comes. [SV-12.12]
    #[must_use]
    pub fn under(mut self, lock: impl Into<String>, token: Token) -> Self {
        self.guard = Some(Box::new((lock.into(), token)));
        self
    }

    /// Marks a command that older programs do not understand. It is refused until all members have this
    /// [state version](super::Config::state_version), and afterwards the states of older programs stop.
    #[must_use]
    pub fn since_version(self, version: u32) -> Self {
        Self { version, ..self }
    }

    /// Marks a command that deletes data from its state. Like a deletion from the map, it is accepted when the volumes
    /// are too full for other commands. Marked commands that add data can fill the volumes completely.
    #[must_use]
    pub fn frees_space(self) -> Self {
        Self { frees_space: true, ..self }
    }

    /// Whether it is a [read barrier](Self::read_barrier) without a condition.
    pub(super) fn is_barrier(&self) -> bool {
        matches!(self.what, What::Operation(Operation::Nothing)) && self.guard.is_none()
    }

    /// The locks that it asks for; none if it asks for something else.
    pub fn lock_names(&self) -> &[String] {
        if let What::Operation(Operation::Lock { names, .. }) = &self.what { names } else { &[] }
    }

    /// The state that it is a command for.
    pub fn state_name(&self) -> Option<&str> {
        if let What::Operation(Operation::Apply { state, .. }) = &self.what { Some(state.as_str()) } else { None }
    }

    /// Bytes of names and contents.
    pub(super) fn size(&self) -> usize {
        let What::Operation(operation) = &self.what else { return 0 };
        match operation {
            Operation::Apply { state, command } => state.as_bytes().len() + command.len(),
            Operation::Write { batch } => {
                let expected = batch.expected.iter().map(|(key, _)| key.len() + 32);
                let content = |content: &Option<Content>| content.as_ref().map_or(0, |content| content.value.len());
                expected.chain(batch.changes.iter().map(|(key, new)| key.len() + content(new) + 32)).sum()
            }
            Operation::Lock { names, .. } => names.iter().map(|name| name.len() + 4).sum(),
            Operation::Publish { topic: name, payload } | Operation::Send { queue: name, payload } => {
                name.len() + payload.len()
            }
            Operation::Timer { name, timer } => {
                name.len() + timer.as_ref().map_or(0, |timer| timer.queue.len() + timer.payload.len())
            }
            Operation::Receive { queue } | Operation::Settle { queue, .. } => queue.len(),
            Operation::Nothing
            | Operation::Leave
            | Operation::Release { .. }
            | Operation::Voter { .. }
            | Operation::Limits { .. } => 0,
        }
    }

    /// Whether it reads or writes stored data, which locks and events do not.
    pub fn needs_memory(&self) -> bool {
        use Operation::{Leave, Lock, Publish, Receive, Release};
        let fleeting = matches!(
            self.what,
            What::Release(_) | What::Operation(Lock { .. } | Release { .. } | Receive { .. } | Publish { .. } | Leave)
        );
        !fleeting
    }

    /// Whether it waits for something that others must give up or send.
    pub(super) fn waits(&self) -> bool {
        let waits = |o: &Operation| matches!(o, Operation::Lock { wait: true, .. } | Operation::Receive { .. });
        match &self.what {
            What::Operation(operation) => waits(operation),
            What::Release(_) => true,
        }
    }
}

/// The replicated part of a request, which every member applies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    Nothing,
    Apply {
        state: Label,
        command: Bytes,
    },
    Write {
        batch: Batch,
    },
    Lock {
        names: Vec<String>,
        shared: bool,
        wait: bool,
    },
    Release {
        number: u64,
    },
    Publish {
        topic: String,
        payload: Bytes,
    },
    Send {
        queue: String,
        payload: Bytes,
    },
    Receive {
        queue: String,
    },
    Settle {
        queue: String,
        message: Position,
        done: bool,
    },
    Timer {
        name: String,
        timer: Option<Box<TimerSpec>>,
    },
    /// `after`: the last change of voters that the sender knows to be done.
    Voter {
        node: NodeId,
        votes: bool,
        after: Position,
    },
    Limits {
        limits: Limits,
    },
    /// Ends what belongs to the session, which itself goes on.
    Leave,
}

wire!(enum Operation, "operation" {
    0 = Nothing,
    1 = Apply { state, command },
    2 = Write { batch },
    3 = Lock { names, shared, wait },
    4 = Release { number },
    5 = Publish { topic, payload },
    6 = Send { queue, payload },
    7 = Receive { queue },
    8 = Settle { queue, message, done },
    9 = Timer { name, timer },
    10 = Voter { node, votes, after },
    11 = Limits { limits },
    12 = Leave,
});

/// A cluster timer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TimerSpec {
    pub(super) after: Duration,
    pub(super) again: bool,
    pub(super) queue: String,
    pub(super) payload: Bytes,
}

wire!(struct TimerSpec { after, again, queue, payload });

/// Changes of the map that are applied atomically if all their preconditions hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Batch {
    pub(super) expected: Vec<(Bytes, Expected)>,
    pub(super) changes: Vec<(Bytes, Option<Content>)>,
}

wire!(struct Batch { expected, changes });

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Expected {
    Absent,
    Present,
    Version { at: Position },
}

wire!(enum Expected, "expectation" { 0 = Absent, 1 = Present, 2 = Version { at } });

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Content {
    pub(super) value: Bytes,
    /// Goes when the session of its writer ends.
    pub(super) bound: bool,
    /// Goes by itself after this time.
    pub(super) lifetime: Option<Duration>,
}

wire!(struct Content { value, bound, lifetime });

impl Batch {
    /// No change yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Only if there is no such entry.
    #[must_use]
    pub fn if_absent(mut self, key: impl Into<Bytes>) -> Self {
        self.expected.push((key.into(), Expected::Absent));
        self
    }

    /// Only if there is such an entry.
    #[must_use]
    pub fn if_present(mut self, key: impl Into<Bytes>) -> Self {
        self.expected.push((key.into(), Expected::Present));
        self
    }

    /// Only if the entry has this version: nobody has written it since it was read.
    #[must_use]
    pub fn if_version(mut self, key: impl Into<Bytes>, at: Position) -> Self {
        self.expected.push((key.into(), Expected::Version { at }));
        self
    }

    /// Writes an entry. It lives until it is deleted.
    #[must_use]
    pub fn put(mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Self {
        self.changes.push((key.into(), Some(Content { value: value.into(), bound: false, lifetime: None })));
        self
    }

    /// Makes the last written entry ephemeral: it is deleted when this member's session ends.
    #[must_use]
    pub fn with_session(mut self) -> Self {
        if let Some((_, Some(content))) = self.changes.last_mut() {
            content.bound = true;
        }
        self
    }

    /// Gives the last written entry a time to live, which applies until it is written again.
    #[must_use]
    #[doc(alias = "ttl")]
    pub fn for_time(mut self, lifetime: Duration) -> Self {
        if let Some((_, Some(content))) = self.changes.last_mut() {
            content.lifetime = Some(lifetime);
        }
        self
    }

    /// Deletes an entry, if it is there.
    #[must_use]
    pub fn delete(mut self, key: impl Into<Bytes>) -> Self {
        self.changes.push((key.into(), None));
        self
    }
}

/// How a request ended. [SV-1.3]
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[must_use = "the request may have been refused"]
pub enum Outcome {
    /// The request took effect, and stays in every later state of the cluster. For a lock or a receiver: it is in the
    /// queue at least.
    Done {
        /// Where in the order.
        at: Position,
        /// What a user's state answered; otherwise empty.
        reply: Bytes,
    },
    /// The request certainly has no effect, now or later.
    Refused(Refusal),
    /// The request was sent, but it is unknown whether it took effect or still will.
    Unknown,
}

impl Outcome {
    /// Converts the outcome to a `Result` with the reply.
    ///
    /// # Errors
    /// The request was refused, or its outcome is unknown. Check which before retrying.
    pub fn done(self) -> Result<Bytes, NotDone> {
        match self {
            Self::Done { reply, .. } => Ok(reply),
            Self::Refused(refusal) => Err(NotDone::Refused(refusal)),
            Self::Unknown => Err(NotDone::Unknown),
        }
    }
}

/// The error for a request that is not known to be done.
#[derive(Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum NotDone {
    /// The request certainly has no effect.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The request may have taken effect, or still may.
    #[error("nobody can say whether it was done: this member was cut off from the others in between")]
    Unknown,
}

/// Why a request has no effect.
#[derive(Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The state that it was for refused it.
    #[error("refused: {}", String::from_utf8_lossy(answer))]
    State {
        /// The state's answer.
        answer: Bytes,
    },
    /// An entry is not as expected.
    #[error("the entry {} is not as expected", String::from_utf8_lossy(key))]
    Changed {
        /// The entry's key.
        key: Bytes,
    },
    /// A lock is not free.
    #[error("the lock {name:?} is not free")]
    Taken {
        /// The lock's name.
        name: String,
    },
    /// The lock that the request relied on is not held under that token.
    #[error("the lock {name:?} is not held under this token")]
    Superseded {
        /// The lock's name.
        name: String,
    },
    /// A bound of the replicated state.
    #[error("{what}")]
    Limit {
        /// The limit, which tells what helps.
        kind: LimitKind,
        /// A sentence that names the limit and the excess.
        what: String,
    },
    /// There is no such thing, or it belongs to somebody else.
    #[error("no such {what}")]
    Missing {
        /// What was looked for.
        what: String,
    },
    /// The voters cannot be changed so, now.
    #[error("cannot change the voters: {reason}")]
    Voters {
        /// Why.
        reason: VoterFault,
    },
    /// No majority of the voters is present and has state.
    #[error("no majority of the members is present; the view says who is missing")]
    NoMajority,
    /// Too many requests of this member wait already.
    #[error("{} requests of this member are pending, which is the limit", super::requests::WAITING)]
    Busy,
    /// The request was not sent within the request timeout.
    #[error("timed out waiting for a majority")]
    TimedOut,
    /// The request was withdrawn before it was sent.
    #[error("withdrawn: it was cancelled, or this member has left")]
    Withdrawn,
    /// The cluster is not bootstrapped: no present member has state, but absent voters may. Nothing is stored until
    /// they have joined, or [`Services::force_bootstrap`](super::Services::force_bootstrap) is called. Never sent on
    /// the wire.
    #[error("writes are refused until all voters have joined once: an absent one may hold newer data")]
    #[doc(alias = "NotBootstrapped")]
    Unfounded,
    /// This member only has a copy to read. Never sent on the wire.
    #[error("this member is read_only: it cannot write, and gets no leases, locks or messages")]
    ReadOnly,
    /// A lock did not come before its deadline. Never sent on the wire.
    #[error("gave up after {waited:?}: {why}")]
    #[non_exhaustive]
    Overdue {
        /// How long the request waited.
        waited: Duration,
        /// Who holds it, or who is missing.
        why: String,
    },
    /// Not all members understand the command yet.
    #[error("the command needs state version {needed} at all members, but only {agreed} is confirmed by all")]
    #[non_exhaustive]
    Version {
        /// The version of the command.
        needed: u32,
        /// The highest accepted version.
        agreed: u32,
    },
    /// A state has stopped at this member, which therefore takes no locks or messages, and cannot read that state.
    #[error("the state '{state}' has stopped at this member: {reason}")]
    #[non_exhaustive]
    Stopped {
        /// The state's name.
        state: String,
        /// Why.
        reason: String,
    },
}

impl Refusal {
    /// [`Refusal::Overdue`], for drivers that give locks a deadline.
    pub fn overdue(waited: Duration, why: impl fmt::Display) -> Self {
        Self::Overdue { waited, why: why.to_string() }
    }
}

/// The same as `Display`, because this is what `main` prints for a returned error.
impl fmt::Debug for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The same as `Display`, as for [`Refusal`].
impl fmt::Debug for NotDone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

wire!(enum Refusal, "refusal" {
    0 = State { answer },
    1 = Changed { key },
    2 = Taken { name },
    3 = Superseded { name },
    4 = Limit { kind, what },
    5 = Missing { what },
    6 = Voters { reason },
    7 = NoMajority,
    8 = Busy,
    9 = TimedOut,
    10 = Withdrawn,
    11 = Unfounded,
    12 = ReadOnly,
    13 = Overdue { waited, why },
    14 = Version { needed, agreed },
    15 = Stopped { state, reason },
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outcome_that_is_not_certain_is_an_error() {
        let done = Outcome::Done { at: Position::default(), reply: "3".into() };
        assert_eq!(done.done(), Ok("3".into()));
        let refused = Outcome::Refused(Refusal::Changed { key: "tea".into() }).done();
        assert_eq!(refused.unwrap_err().to_string(), "the entry tea is not as expected");
        let unknown = Outcome::Unknown.done();
        assert!(unknown.unwrap_err().to_string().starts_with("nobody can say"));
    }
}

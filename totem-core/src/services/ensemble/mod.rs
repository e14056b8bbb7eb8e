//! A typed replicated state machine with locks, one configuration and one store. [SV-17.10]

mod config;
mod members;
mod output;
mod store;

pub use config::EnsembleConfig;
pub use output::{EnsembleOutput, OpenError};
pub use store::{FileWrite, Ticket};

use super::typed::{RequestError, StateMachine, Typed, decode_reply, result};
use super::{Event, ExternalState, Outcome, Output, Position, Progress, RawEnsemble, Refusal, Request, RequestId};
use super::{RunError, Runner, Services, Standing, Start, Told, VoterFault, Write};
use crate::member::{self, LinkIx, Member};
use crate::wire::NodeId;
use bytes::Bytes;
use members::{MAX_MEMBERS, Members};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::pin::pin;
use std::task::{self, Poll, Waker};
use std::time::Duration;
use std::{fmt, io};
use store::Store;

/// The name of the user's state.
const STATE: &str = "typed/state";

/// A request that the user waits for.
#[derive(Clone, Copy)]
enum Asked {
    Command,
    Lock,
    Addition(NodeId, SocketAddr),
    Other,
}

/// One member of a replicated [`StateMachine`], without I/O: what `RawNode` is to Raft.
///
/// You bring datagrams, the time and one file. After `new` and after every call with `now`, take the outputs of
/// [`poll_output`](Self::poll_output) until `None`, and call [`handle_timeout`](Self::handle_timeout) at
/// [`poll_timeout`](Self::poll_timeout). `now` is a monotonic clock that also runs while the machine is suspended.
///
/// A command that has ended with a reply is stored by a majority, and survives the crash of all members.
///
/// ```
/// use std::time::Duration;
/// use totem_core::{Context, Ensemble, EnsembleConfig, EnsembleOutput, NodeId, StateMachine};
///
/// #[derive(serde::Serialize, serde::Deserialize)]
/// struct Counter(u64);
///
/// impl StateMachine for Counter {
///     type Command = u64;
///     type Reply = u64;
///
///     fn apply(&mut self, step: u64, _: &Context) -> u64 {
///         self.0 = self.0.saturating_add(step);
///         self.0
///     }
/// }
///
/// let config = EnsembleConfig::new([(NodeId(1), "10.0.0.1:5405".parse()?)]);
/// let mut file = Vec::new();
/// for expected in [5, 10] {
///     // Each round is a restart, with what the last one has stored.
///     let mut now = Duration::ZERO;
///     let mut one = Ensemble::new(config.clone(), NodeId(1), Counter(0), file.clone(), 7, now)?;
///     if expected == 5 {
///         one.bootstrap(now); // only when the ensemble is first set up
///     }
///     one.propose(now, &5);
///     let reply = loop {
///         match one.poll_output() {
///             Some(EnsembleOutput::Store { ticket, write }) => {
///                 write.apply_to(&mut file);
///                 one.handle_stored(now, ticket, Ok(()));
///             }
///             Some(EnsembleOutput::Ended { result, .. }) => break result?,
///             Some(_) => {} // with more members, there are datagrams to send
///             None => {
///                 now = one.poll_timeout().unwrap().max(now);
///                 one.handle_timeout(now);
///             }
///         }
///     };
///     assert_eq!(reply, Some(expected));
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[doc(alias = "RawNode")]
pub struct Ensemble<S: StateMachine> {
    raw: RawEnsemble,
    /// `None` once the state has failed, and during a step, so that a state that has panicked is not used again.
    runner: Option<Box<Runner<Typed<S>>>>,
    store: Store,
    members: Members,
    /// The change of the voters that the ring's peers were last compared with; `None` if something else has changed.
    compared: Option<Position>,
    asked: BTreeMap<RequestId, Asked>,
    outputs: VecDeque<EnsembleOutput<S::Reply>>,
    has_reported_fault: bool,
    /// The members whose copies were last reported to differ.
    differing: Vec<NodeId>,
    has_left: bool,
}

impl<S: StateMachine> fmt::Debug for Ensemble<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ensemble").field("services", self.raw.services()).finish_non_exhaustive()
    }
}

impl<S: StateMachine> Ensemble<S> {
    /// Starts the member `id`, for the first time or again.
    ///
    /// `initial` is the state before the first command. `stored` is the content of this member's file, and empty if it
    /// has none. `entropy` is a random number, which tells a new ensemble from an earlier one at the same addresses.
    ///
    /// # Errors
    /// The configuration cannot work, or the file is damaged, or this program cannot read the state in it.
    pub fn new(
        config: EnsembleConfig,
        id: NodeId,
        initial: S,
        stored: impl Into<Bytes>,
        entropy: u64,
        now: Duration,
    ) -> Result<Self, OpenError> {
        if config.members.len() > MAX_MEMBERS {
            return Err(OpenError::TooManyMembers(config.members.len()));
        }
        let content = store::read(&stored.into(), id)?;
        let (state, commit) = (content.state.clone(), content.commit.clone().map(|commit| (commit, 0)));
        let start = Start { node: id, entropy, ring_sequence: content.ring_sequence, state, commit };
        let raw = RawEnsemble::open(config.services(), start, now, |services, identity| {
            services.watch(members::PREFIX, None);
            services.register_external(STATE);
            Member::new(config.member(), identity, now)
        })?
        .map_err(OpenError::Members)?;
        let mut ensemble = Self {
            store: Store::new(id, raw.services().incarnation, content),
            raw,
            runner: Some(Box::new(Runner::new(id, Typed::new(initial))?)),
            members: Members::new(id, &config.members),
            compared: None,
            asked: BTreeMap::new(),
            outputs: VecDeque::new(),
            has_reported_fault: false,
            differing: Vec::new(),
            has_left: false,
        };
        ensemble.update_peers(now);
        ensemble.run_state(now)?;
        if let Some(fault) = ensemble.services().faults.of(STATE) {
            return Err(OpenError::Stopped(fault.clone()));
        }
        ensemble.settle(now);
        Ok(ensemble)
    }

    // ---- inputs ------------------------------------------------------------------------------------------------

    /// Takes a datagram. Datagrams may be lost, duplicated and reordered.
    pub fn handle_datagram(&mut self, now: Duration, from: SocketAddr, datagram: impl Into<Bytes>) {
        if !self.has_left {
            self.raw.handle_datagram(now, LinkIx(0), from, datagram.into());
            self.settle(now);
        }
    }

    /// Handles expired timers.
    pub fn handle_timeout(&mut self, now: Duration) {
        if !self.has_left {
            self.store.retry_at.take_if(|at| *at <= now);
            self.raw.handle_timeout(now);
            self.settle(now);
        }
    }

    /// Takes the result of an [`EnsembleOutput::Store`]. A write that has failed comes again after a second.
    pub fn handle_stored(&mut self, now: Duration, ticket: Ticket, result: io::Result<()>) {
        if self.has_left {
            return;
        }
        let confirmed = self.store.handle_result(now, ticket, result.is_ok());
        if let Some(sequence) = confirmed.ring_sequence {
            self.raw.with_member(now, |member| member.handle_stored(sequence));
        }
        if let Some(ticket) = confirmed.state {
            self.raw.with_services(now, |services| services.handle_stored(now, ticket));
        }
        self.settle(now);
    }

    // ---- requests ----------------------------------------------------------------------------------------------

    /// Lets this member begin a new ensemble, once all members of its list have met and have had this call. Without it,
    /// a member with an empty file waits for one that has the state.
    ///
    /// Call it **only when the ensemble is first set up**, not whenever the file is empty: members that have lost their
    /// files would begin a second one.
    pub fn bootstrap(&mut self, now: Duration) {
        if !self.has_left {
            self.raw.with_services(now, |services| services.change_bootstrap(now, |config| config.existing = false));
            self.settle(now);
        }
    }

    /// Applies a command on all members. A member's commands take effect in the order in which it has proposed them.
    /// After [`RequestError::Unknown`], proposing it again may apply it twice.
    pub fn propose(&mut self, now: Duration, command: &S::Command) -> RequestId {
        self.ask(now, Asked::Command, Typed::<S>::request(STATE, None, command).map_err(Into::into))
    }

    /// Applies a command at most once for each key, and so is safe to repeat on any member: a duplicate gets the first
    /// reply. The latest 100,000 keys are kept, or fewer if they and their replies have 16 MiB.
    #[doc(alias = "idempotent")]
    pub fn propose_once(&mut self, now: Duration, key: &str, command: &S::Command) -> RequestId {
        self.ask(now, Asked::Command, Typed::<S>::request(STATE, Some(key.as_bytes()), command).map_err(Into::into))
    }

    /// A read barrier: when it ends, [`state`](Self::state) has every command that had ended anywhere before this call.
    #[doc(alias("linearizable", "read_index"))]
    pub fn current(&mut self, now: Duration) -> RequestId {
        self.ask(now, Asked::Other, Ok(Request::read_barrier()))
    }

    /// Asks for the lock with this name. The request ends when it is granted, however long that takes. From then on,
    /// check its [`standing`](Self::standing) before each step of the work.
    #[doc(alias = "leader")]
    pub fn lock(&mut self, now: Duration, name: &str) -> RequestId {
        self.ask(now, Asked::Lock, Ok(Request::lock(name)))
    }

    /// Gives up a lock, or the wait for it. Stop the work first.
    pub fn release(&mut self, now: Duration, lock: RequestId) -> RequestId {
        if matches!(self.asked.get(&lock), Some(Asked::Lock)) {
            self.end(lock, Err(Refusal::Withdrawn.into()));
        }
        self.ask(now, Asked::Other, Ok(Request::release(lock)))
    }

    /// Adds a member under an id that none has ever had. Start it with an empty file once this has ended. It becomes
    /// one of the [`voters`](Self::voters) when it has stored the state. The call is safe to repeat.
    pub fn add_member(&mut self, now: Duration, id: NodeId, at: SocketAddr) -> RequestId {
        self.ask(now, Asked::Addition(id, at), self.members.addition(self.services(), id, at).map_err(Into::into))
    }

    /// Removes a member for good, whether it runs or not. When this has ended, it has no vote and holds no lock. After
    /// any error the removal may be incomplete, and the call is safe to repeat.
    pub fn remove_member(&mut self, now: Duration, id: NodeId) -> RequestId {
        if self.has_left || !self.members.knows(self.services(), id) {
            return self.ask(now, Asked::Other, Err(Refusal::from(VoterFault::NoMember(id)).into()));
        }
        let request = self.raw.with_services(now, |services| services.remove_member(now, id, members::key(id)));
        self.asked.insert(request, Asked::Other);
        self.settle(now);
        request
    }

    /// Makes the present members the only voters, after a majority and its files are lost for good. **The lost members
    /// must be off and stay off**, or there are two ensembles. Commands that only they had are lost.
    #[doc(alias = "force_quorum")]
    pub fn go_on_without_majority(&mut self, now: Duration) {
        if !self.has_left {
            self.raw.with_services(now, |services| services.force_bootstrap(now));
            self.settle(now);
        }
    }

    /// Leaves the ring, so that the others need not wait for the failure timeout. Open requests end as unknown, and
    /// locks that were not released expire. Send the remaining datagrams.
    pub fn shutdown(&mut self, now: Duration) {
        if std::mem::replace(&mut self.has_left, true) {
            return;
        }
        self.raw.with_member(now, |member| member.shutdown(now));
        self.drain(now);
        while let Some(&request) = self.asked.keys().next() {
            self.end(request, Err(RequestError::Unknown));
        }
    }

    // ---- outputs -----------------------------------------------------------------------------------------------

    /// The next output, in order. Calls in between share one write.
    pub fn poll_output(&mut self) -> Option<EnsembleOutput<S::Reply>> {
        self.outputs.pop_front().or_else(|| {
            let (ticket, write) = if self.has_left { None } else { self.store.poll_write() }?;
            Some(EnsembleOutput::Store { ticket, write })
        })
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest; `None` after this member has left.
    pub fn poll_timeout(&self) -> Option<Duration> {
        crate::deadlines::earliest(&[self.raw.poll_timeout(), self.store.retry_at]).filter(|_| !self.has_left)
    }

    /// This member's copy of the state; `None` until it has one, and after it has [stopped](EnsembleOutput::Stopped).
    ///
    /// The copy has only committed commands, but may lack the latest, and on a member that is cut off it stays as it
    /// is. To be up to date, read it when [`current`](Self::current) has ended.
    pub fn state(&self) -> Option<&S> {
        let runner = self.runner.as_deref().filter(|_| self.services().has_state() && !self.has_reported_fault)?;
        Some(runner.state().state())
    }

    /// Whether this member is with a majority and has the state, so that its requests are accepted.
    pub fn is_ready(&self) -> bool {
        !self.has_left && self.services().is_primary() && self.state().is_some()
    }

    /// The status of a [`lock`](Self::lock) **now**. Act only while it is [`Standing::Held`].
    pub fn standing(&self, now: Duration, lock: RequestId) -> Standing {
        if self.has_left { Standing::Lost } else { self.services().standing(now, lock) }
    }

    /// The members of which a majority is needed, as far as this one knows.
    pub fn voters(&self) -> BTreeSet<NodeId> {
        self.services().voters()
    }

    /// The address at which this member receives.
    pub fn address(&self) -> SocketAddr {
        self.members.own_address()
    }

    fn services(&self) -> &Services {
        self.raw.services()
    }

    fn ask(&mut self, now: Duration, asked: Asked, request: Result<Request, RequestError>) -> RequestId {
        let running = match asked {
            _ if self.has_left => Err(Refusal::Withdrawn),
            Asked::Command => self.services().ensure_running(STATE),
            _ => Ok(()),
        };
        match running.map_err(Into::into).and(request) {
            Ok(request) => {
                let id = self.raw.request(now, request);
                self.asked.insert(id, asked);
                self.settle(now);
                id
            }
            Err(error) => {
                let id = self.raw.services.requests.take_id();
                self.end(id, Err(error));
                id
            }
        }
    }

    fn end(&mut self, request: RequestId, result: Result<Option<S::Reply>, RequestError>) {
        self.asked.remove(&request);
        self.outputs.push_back(EnsembleOutput::Ended { request, result });
    }

    /// Carries out what follows from an input.
    fn settle(&mut self, now: Duration) {
        self.drain(now);
        if self.compared != Some(self.services().replica.ledger.voters_changed) {
            self.update_peers(now);
        }
        if let Some(change) = self.members.vote_change(now, self.raw.services()) {
            self.members.note_vote_request(self.raw.request(now, change));
        }
        if self.raw.services.poll_checkpoint(now) {
            if let Some(mut runner) = self.runner.take() {
                runner.checkpoint(now);
                self.runner = Some(runner);
            }
            self.drain(now);
            self.raw.with_services(now, |services| services.store_checkpoint(now));
        }
        self.drain(now);
        // A removal of this member by itself has yet to end.
        if self.members.has_to_leave(self.services()) && self.services().removals.due().is_none() {
            self.shutdown(now);
            self.outputs.push_back(EnsembleOutput::Removed);
        }
    }

    fn update_peers(&mut self, now: Duration) {
        let peers = self.members.peers(self.raw.services(), self.raw.member());
        self.compared = Some(self.services().replica.ledger.voters_changed);
        self.raw.with_member(now, |member| member.set_peers(now, peers));
    }

    /// Takes the outputs of the ring and the services. Commands are applied first, because answers need their replies.
    fn drain(&mut self, now: Duration) {
        loop {
            if let Err(error) = self.run_state(now) {
                self.raw.with_services(now, |services| services.handle_state_failed(now, STATE, error.to_string()));
            }
            let Some(first) = self.raw.poll_output() else { break };
            self.handle_output(now, first);
            while let Some(told) = self.raw.poll_output() {
                self.handle_output(now, told);
            }
        }
        if self.raw.member.poll_lists().is_some() {
            self.compared = None;
        }
        if let Some(fault) = self.services().faults.of(STATE).filter(|_| !self.has_reported_fault).cloned() {
            self.has_reported_fault = true;
            self.outputs.push_back(EnsembleOutput::Stopped(fault));
        }
        if let Some((_, members)) = self.raw.services.view.checks().differing().find(|(_, it)| **it != self.differing) {
            self.differing.clone_from(members);
            self.outputs.push_back(EnsembleOutput::Differs(members.clone()));
        }
    }

    fn run_state(&mut self, now: Duration) -> Result<(), RunError> {
        let Some(mut runner) = self.runner.take() else {
            if !self.has_reported_fault {
                self.raw.with_services(now, |it| it.handle_state_failed(now, STATE, "it has panicked".to_owned()));
            }
            return Ok(());
        };
        // Passing on a snapshot or a report may commit further commands.
        while run_steps(&mut runner, &mut self.raw.services, now)? {
            self.raw.settle(now);
        }
        self.runner = Some(runner);
        Ok(())
    }

    /// Does not call the ring or the services, so that no command is committed meanwhile.
    fn handle_output(&mut self, now: Duration, told: Told) {
        match told {
            Told::Member(member::Output::Transmit { to, datagram, .. }) => {
                self.outputs.push_back(EnsembleOutput::Transmit { to, datagram });
            }
            Told::Member(member::Output::PersistRingSequence(sequence)) => self.store.queue_ring_sequence(sequence),
            Told::Services(Output::Persist { ticket, write }) => {
                let Some(commit) = self.services().commit(ticket) else { return };
                let (replaces, bytes) = match write {
                    Write::Append(bytes) => (false, bytes),
                    Write::Replace(bytes) | Write::Overwrite(bytes) => (true, bytes),
                    Write::Resume { .. } => unreachable!("only a member with a limited capacity resumes its file"),
                };
                self.store.queue_state(ticket, replaces, bytes, commit.encode(0).into());
            }
            Told::Services(Output::Answer { request, outcome }) => self.handle_answer(now, request, outcome),
            Told::Services(Output::Event(Event::Standing(lock))) if self.asked.contains_key(&lock) => {
                match self.services().standing(now, lock) {
                    Standing::Held { .. } | Standing::Doubtful { .. } => self.end(lock, Ok(None)),
                    Standing::Lost => self.end(lock, Err(Refusal::Withdrawn.into())),
                    Standing::Waiting => {}
                }
            }
            Told::Services(Output::Event(Event::View(view))) => {
                self.compared = None;
                self.outputs.push_back(EnsembleOutput::View(view));
            }
            Told::Services(Output::Event(Event::Changed { .. } | Event::Replaced { .. })) => self.compared = None,
            _ => {}
        }
    }

    fn handle_answer(&mut self, now: Duration, request: RequestId, outcome: Outcome) {
        self.members.note_answer(now, request);
        let Some(&asked) = self.asked.get(&request) else { return };
        let result = match (asked, outcome) {
            (Asked::Command, Outcome::Done { at, .. }) => {
                let outcome = self.runner.as_mut().map_or(Outcome::Unknown, |runner| runner.outcome(at));
                result(outcome).and_then(|(_, reply)| decode_reply(&reply).map(Some).map_err(RequestError::Reply))
            }
            // The request has only entered the lock's queue.
            (Asked::Lock, Outcome::Done { .. }) => return,
            (Asked::Addition(node, at), Outcome::Refused(Refusal::Changed { .. })) => {
                self.members.check_addition(self.services(), node, at).map(|()| None).map_err(Into::into)
            }
            (_, outcome) => result(outcome).map(|_| None),
        };
        self.end(request, result);
    }
}

/// Carries out the steps that are due, and returns whether the runner had outputs.
fn run_steps(
    runner: &mut Runner<impl ExternalState>,
    services: &mut Services,
    now: Duration,
) -> Result<bool, RunError> {
    while let Some(step) = services.poll_step(STATE) {
        match pin!(runner.handle_step(now, step)).poll(&mut task::Context::from_waker(Waker::noop())) {
            Poll::Ready(result) => result?,
            Poll::Pending => unreachable!("a typed state never waits"),
        }
    }
    let mut any = false;
    while let Some(progress) = runner.poll_output() {
        any = true;
        match progress {
            Progress::Snapshot { steps, snapshot } => services.handle_snapshot(STATE, steps, snapshot),
            Progress::Report(check, report) => services.handle_report(STATE, check, *report),
            // The commands are kept instead, up to the limit at which the state stops.
            Progress::SnapshotError(_) => {}
        }
    }
    Ok(any)
}

//! A member's services, and the requests that handles make to them. The [event loop](super::event_loop) drives them.

use super::clock::Clock;
use super::feed;
use super::ordered_watch as watch;
use super::reads::Reads;
use super::ring::{RingCommand, Waker};
use super::timers::Timers;
use super::vm_pauses::VmClock;
use crate::config::member_list::{Reconfiguration, Roster};
use crate::state::checkpoint::Checkpoint;
use crate::state::queues::WorkQueue;
use crate::status::monitor::Monitor;
use crate::status::telemetry::Level;
use crate::status::view::ViewDetails;
use crate::store::Job;
use crate::{Change, Config, Refusal, StoreError, Trouble, store};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::thread::{self, ThreadId};
use std::time::Duration;
use tokio::sync::{Notify, mpsc as to_runtime, oneshot};
use totem_core::member::{Difference, Lists};
use totem_core::ring::Visit;
use totem_core::services::{Event, Outcome, Output, Position, Primary, Request, RequestId, Services};
use totem_core::services::{LocalLease, Standing, Token, View};
use totem_core::wire::NodeId;

/// How long a leaving member waits for its releases to be committed.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long dropping the last handle blocks. Leaving usually takes milliseconds; without the wait, a program that exits
/// immediately would not notify the other members.
const DROP_TIMEOUT: Duration = Duration::from_millis(500);
/// How often to check whether the hypervisor has paused this machine.
const VM_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The state of a lock request, ignoring lease expiry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Claim {
    Waiting,
    Granted { token: Token, poisoned: Option<Token> },
    Lost,
    Refused(Refusal),
}

/// Startup progress. It never decreases.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Startup {
    Forming,
    /// Locks and events are available.
    Quorate,
    /// Writes are available too.
    Writable,
}

/// State that handles read without going through the event loop.
pub(crate) struct Shared {
    pub(crate) clock: Clock,
    /// Detects VM pauses, during which the clock stops.
    pub(crate) vm_clock: VmClock,
    /// Updated by the services, and renewed by whichever thread drives the ring.
    local_lease: Mutex<LocalLease>,
    /// End of this member's lease in nanoseconds of the clock; 0 if it has none.
    lease: AtomicU64,
    /// The latest time after which all other members are known to have seen this one, in the same unit.
    proven: AtomicU64,
    /// Notified when an expired lease is renewed.
    pub(crate) renewed: Notify,
    /// Notified when the end of the lease moves to an earlier time.
    pub(crate) shortened: Notify,
    /// Notified when `proven` changes.
    pub(crate) confirmed: Notify,
    pub(crate) view: watch::Receiver<Option<View>>,
    /// Configuration mismatches between members.
    pub(crate) differences: watch::Receiver<Vec<Difference>>,
    pub(crate) troubles: watch::Receiver<Vec<Trouble>>,
    seen: Mutex<ViewDetails>,
    /// The position of the last committed change. Only updated if this member serves watchers.
    pub(crate) position: watch::Receiver<Position>,
    pub(crate) startup: watch::Receiver<Startup>,
    /// Whether startup is complete: a lock-free copy, because every request checks it.
    pub(crate) writable: AtomicBool,
    /// When the first request began to wait for startup.
    pub(crate) first_request: OnceLock<Duration>,
    pub(crate) roster: watch::Receiver<Arc<Roster>>,
    /// What the member had when it left.
    pub(crate) last_replica: OnceLock<Mutex<Services>>,
}

impl Shared {
    pub(crate) fn seen(&self) -> MutexGuard<'_, ViewDetails> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// When this member's lease expires.
    pub(crate) fn lease(&self) -> Duration {
        // After a VM pause the clock is behind, so the stored expiry may have passed for the other members. Checked
        // here because the caller may run before the event loop has noticed the pause.
        if self.vm_clock.is_disrupted() {
            return Duration::ZERO;
        }
        Duration::from_nanos(self.lease.load(Ordering::Acquire))
    }

    /// The latest time after which all other members are known to have seen this one.
    pub(crate) fn proven(&self) -> Duration {
        Duration::from_nanos(self.proven.load(Ordering::Acquire))
    }

    /// When to recheck a lease that expires at `until`.
    pub(crate) fn next_check(&self, until: Duration) -> Duration {
        if self.vm_clock.is_available() { until.min(self.clock.now() + VM_POLL_INTERVAL) } else { until }
    }

    /// Publishes the current lease to the handles.
    pub(crate) fn publish_lease(&self, services: &mut Services) {
        self.change_lease(|lease| services.update_lease(lease));
        let proven = nanos(services.proven());
        if self.proven.swap(proven, Ordering::AcqRel) != proven {
            self.confirmed.notify_waiters();
        }
    }

    /// Renews the lease without the services, which may be busy with a large change.
    pub(crate) fn renew_lease(&self, visit: Visit) {
        self.change_lease(|lease| lease.handle_visit(visit));
    }

    fn change_lease(&self, change: impl FnOnce(&mut LocalLease)) {
        let mut lease = self.local_lease.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut lease);
        let until = nanos(lease.until());
        // Store before notifying, so that a woken handle reads the new expiry.
        let before = self.lease.swap(until, Ordering::AcqRel);
        drop(lease);
        if until < before {
            self.shortened.notify_waiters();
        }
        if before != until && Duration::from_nanos(before) <= self.clock.now() {
            self.renewed.notify_waiters();
        }
    }
}

fn nanos(time: Option<Duration>) -> u64 {
    u64::try_from(time.unwrap_or_default().as_nanos()).unwrap_or(u64::MAX)
}

/// The reply channel of a request.
pub(crate) type Caller = oneshot::Sender<Outcome>;

/// A closure that a handle runs on the event loop.
pub(crate) type Command = Box<dyn FnOnce(&mut Core) + Send>;

/// An input to the event loop.
pub(crate) enum Input {
    Command(Command),
    /// The most frequent command, unboxed.
    Request(Request, Caller),
    /// The result of a disk write: the ticket of a state write, or `None` for a ring sequence number.
    Stored(Result<Option<u64>, StoreError>),
    /// The last handle was dropped.
    HandlesDropped,
}

/// Sends inputs to the event loop. Unlike a [`Handle`], it does not keep the member alive.
#[derive(Clone)]
pub(crate) struct Mailbox {
    inputs: mpsc::Sender<Input>,
    /// Set if the loop blocks on sockets instead of the channel.
    pub(crate) waker: Option<Waker>,
    pub(crate) shared: Arc<Shared>,
}

impl Mailbox {
    pub(crate) fn new(inputs: mpsc::Sender<Input>, shared: Arc<Shared>) -> Mailbox {
        Mailbox { inputs, waker: None, shared }
    }

    pub(crate) fn send(&self, input: Input) -> bool {
        let sent = self.inputs.send(input).is_ok();
        self.waker.iter().for_each(Waker::wake);
        sent
    }

    /// Runs a closure on the loop. Returns `false` if the loop has ended.
    pub(crate) fn submit(&self, command: impl FnOnce(&mut Core) + Send + 'static) -> bool {
        self.send(Input::Command(Box::new(command)))
    }

    /// Submits a request. Returns `false` if the loop has ended.
    pub(crate) fn request(&self, request: Request, caller: Caller) -> bool {
        self.send(Input::Request(request, caller))
    }

    /// Runs a closure on the loop and returns its result.
    pub(crate) async fn call<T: Send + 'static>(&self, f: impl FnOnce(&mut Core) -> T + Send + 'static) -> Option<T> {
        let (sender, answer) = oneshot::channel();
        // The caller may have been cancelled.
        self.submit(move |core| _ = sender.send(f(core)));
        answer.await.ok()
    }

    pub(crate) fn roster(&self) -> Arc<Roster> {
        self.shared.roster.borrow().clone()
    }
}

/// Keeps the member alive. When it is dropped, the member releases its locks and leaves.
pub(crate) struct Handle {
    mailbox: Mailbox,
    /// Disconnected when the loop has ended.
    ended: Mutex<mpsc::Receiver<()>>,
    thread: ThreadId,
}

impl Handle {
    pub(crate) fn new(mailbox: Mailbox, ended: mpsc::Receiver<()>, thread: ThreadId) -> Handle {
        Handle { mailbox, ended: Mutex::new(ended), thread }
    }
}

impl std::ops::Deref for Handle {
    type Target = Mailbox;

    fn deref(&self) -> &Mailbox {
        &self.mailbox
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let sent = self.send(Input::HandlesDropped);
        // An unread reply may own the last handle and be dropped on the loop, which must not wait for itself.
        if sent
            && thread::current().id() != self.thread
            && let Ok(ended) = self.ended.get_mut()
        {
            let _ = ended.recv_timeout(DROP_TIMEOUT);
        }
    }
}

/// A request that awaits its outcome.
pub(crate) struct Pending {
    caller: Caller,
    since: Duration,
    /// The state whose task produces the reply.
    task: Option<String>,
}

/// The services state machine, and the callers that wait on it.
///
/// Invariants: `answers` is sorted; a request is in at most one of `answers` and `claims`; and a claim leaves
/// `claims` when it is lost or refused, so that it can never be granted again.
pub(crate) struct Core {
    pub(crate) services: Services,
    pub(crate) clock: Clock,
    /// The configuration at startup.
    pub(crate) config: Config,
    pub(crate) shared: Arc<Shared>,
    pub(crate) monitor: Monitor,
    pub(crate) started: Duration,
    pub(crate) reads: Reads,
    pub(crate) state_tasks: BTreeMap<String, WorkQueue>,
    pub(crate) checkpoint: Checkpoint,
    pub(crate) timers: Timers,
    /// Where a read-only member sends its read barriers.
    pub(crate) upstream: Option<to_runtime::UnboundedSender<Caller>>,
    pub(crate) troubles: watch::Sender<Vec<Trouble>>,
    position: watch::Sender<Position>,
    /// Sorted by ID, which is nearly the order of completion.
    pub(crate) answers: VecDeque<(RequestId, Pending)>,
    claims: BTreeMap<RequestId, watch::Sender<Claim>>,
    /// By job queue. Dropping the sender wakes the workers.
    pub(crate) idle_workers: BTreeMap<String, watch::Sender<()>>,
    watches: Vec<(bytes::Bytes, feed::Sender<feed::Changes>)>,
    subscriptions: Vec<(String, feed::Sender<feed::Events>)>,
    view: watch::Sender<Option<View>>,
    pub(crate) differences: watch::Sender<Vec<Difference>>,
    startup: watch::Sender<Startup>,
    pub(crate) roster: watch::Sender<Arc<Roster>>,
    pub(crate) reconfiguration: Reconfiguration,
    /// The member lists that the members were started with.
    pub(crate) lists: Lists,
    pub(crate) ring_commands: Vec<RingCommand>,
    /// The deadline for leaving, set once the member begins to leave.
    pub(crate) leave_deadline: Option<Duration>,
    left: Vec<oneshot::Sender<()>>,
    /// Logs warnings.
    pub(crate) log: Log,
}

impl Core {
    pub(crate) fn new(services: Services, roster: Roster, clock: Clock) -> (Core, Arc<Shared>) {
        let (view, seen) = watch::channel(None);
        let (differences, differ) = watch::channel(Vec::new());
        let (startup_sender, startup) = watch::channel(Startup::Forming);
        let (troubles, position) = (watch::Sender::default(), watch::Sender::default());
        let config = roster.config.clone();
        let (roster, members) = watch::channel(Arc::new(roster));
        let shared = Arc::new(Shared {
            vm_clock: if matches!(clock, Clock::System) { VmClock::open() } else { VmClock::default() },
            clock: clock.clone(),
            local_lease: Mutex::default(),
            lease: AtomicU64::new(0),
            proven: AtomicU64::new(0),
            renewed: Notify::new(),
            shortened: Notify::new(),
            confirmed: Notify::new(),
            view: seen,
            differences: differ,
            startup,
            writable: AtomicBool::new(false),
            first_request: OnceLock::new(),
            troubles: troubles.subscribe(),
            position: position.subscribe(),
            seen: Mutex::new(ViewDetails { voters: services.voters(), ..ViewDetails::default() }),
            roster: members,
            last_replica: OnceLock::new(),
        });
        let core = Core {
            services,
            started: clock.now(),
            clock,
            reads: Reads::default(),
            answers: VecDeque::new(),
            claims: BTreeMap::new(),
            idle_workers: BTreeMap::new(),
            watches: Vec::new(),
            subscriptions: Vec::new(),
            view,
            differences,
            startup: startup_sender,
            roster,
            reconfiguration: Reconfiguration::default(),
            lists: Lists::default(),
            ring_commands: Vec::new(),
            leave_deadline: None,
            left: Vec::new(),
            log: config.warnings(),
            config,
            shared: shared.clone(),
            monitor: Monitor::default(),
            state_tasks: BTreeMap::new(),
            checkpoint: Checkpoint::default(),
            timers: Timers::default(),
            upstream: None,
            troubles,
            position,
        };
        (core, shared)
    }

    /// Submits a request, and later sends its outcome to `caller`.
    pub(crate) fn request(&mut self, request: Request, caller: Caller) {
        self.request_at(self.clock.now(), request, caller);
    }

    pub(crate) fn request_at(&mut self, now: Duration, request: Request, caller: Caller) {
        if let Some(upstream) = &self.upstream
            && request == Request::read_barrier()
        {
            return drop(upstream.send(caller));
        }
        let task = request.state_name().and_then(|name| self.state_tasks.get_key_value(name));
        if let Some((name, _)) = task.filter(|(_, task)| task.is_closed()) {
            let what =
                format!("state {name:?} at this member: it has panicked, refused a snapshot or lost its runtime");
            return drop(caller.send(Outcome::Refused(Refusal::Missing { what })));
        }
        let pending = Pending { caller, since: now, task: task.map(|(name, _)| name.clone()) };
        let id = self.submit(now, request);
        self.answers.push_back((id, pending));
    }

    /// As [`Services::remove_member`].
    pub(crate) fn remove_member(&mut self, node: NodeId, key: bytes::Bytes, caller: Caller) {
        let since = self.clock.now();
        let id = self.services.remove_member(since, node, key);
        self.answers.push_back((id, Pending { caller, since, task: None }));
    }

    /// Passes a request to the services.
    fn submit(&mut self, now: Duration, request: Request) -> RequestId {
        let id = self.services.request(now, request);
        debug_assert!(
            self.answers.back().is_none_or(|(last, _)| *last < id)
                && self.claims.last_key_value().is_none_or(|(last, _)| *last < id),
            "{id:?} is not newer than the requests that wait"
        );
        id
    }

    /// Requests a lock, and reports its progress to `status`. Returns `None` if the member is leaving.
    pub(crate) fn claim(
        &mut self,
        request: Request,
        is_election: bool,
        status: watch::Sender<Claim>,
    ) -> Option<RequestId> {
        // Leaving revokes the claims only once, so a later one would outlive the member's release of its locks.
        if self.leave_deadline.is_some() {
            return None;
        }
        let names = request.lock_names().to_vec();
        let id = self.submit(self.clock.now(), request);
        self.claims.insert(id, status);
        self.note_claim(id, names, is_election);
        Some(id)
    }

    /// Releases a lock, or cancels the wait for it.
    pub(crate) fn release(&mut self, claim: RequestId, answer: oneshot::Sender<Outcome>) {
        if let Some(status) = self.claims.remove(&claim) {
            status.send_replace(Claim::Lost);
        }
        self.note_end(claim, Level::Info, "hands over");
        // Last: local handles must see the loss before another member can be granted the lock.
        self.request(Request::release(claim), answer);
    }

    /// Sends the existing entries under `prefix`, then every change to them.
    pub(crate) fn watch(&mut self, prefix: bytes::Bytes, changes: feed::Sender<feed::Changes>) {
        self.remove_closed_readers();
        let change =
            |(key, entry): (_, crate::Entry)| Change { key, at: entry.version, entry: Some(entry), lagged: false };
        // The entries are taken and the watch begins in one step of the loop, so no change falls between them.
        changes.begin_with(self.services.snapshot_entries(&prefix).map(change));
        self.watches.push((prefix.clone(), changes));
        self.services.watch(prefix, None);
    }

    /// Sends the events whose topic starts with `topic`.
    pub(crate) fn subscribe(&mut self, topic: String, events: feed::Sender<feed::Events>) {
        self.remove_closed_readers();
        self.subscriptions.push((topic.clone(), events));
        self.services.subscribe(topic);
    }

    /// Releases all locks and starts to leave the fleet.
    pub(crate) fn leave(&mut self, left: Option<oneshot::Sender<()>>) {
        self.left.extend(left);
        if self.leave_deadline.is_some() {
            return;
        }
        // Without a majority no member can take over, so there is nothing to wait for.
        let quorate = self
            .view
            .borrow()
            .as_ref()
            .is_some_and(|view| matches!(view.standing, Primary::Yes | Primary::Transferring));
        self.leave_deadline = Some(self.clock.now() + if quorate { LEAVE_TIMEOUT } else { Duration::ZERO });
        // Revoke locally first: once the request below commits, the others need not wait for the lease.
        for (claim, status) in std::mem::take(&mut self.claims) {
            self.note_end(claim, Level::Info, "hands over");
            status.send_replace(Claim::Lost);
        }
        // This is ordered after all earlier requests, so it completes last.
        let (answer, _) = oneshot::channel();
        self.request(Request::leave(), answer);
        self.begin_last_checkpoint(self.clock.now() + LEAVE_TIMEOUT);
    }

    /// Leaves because another member has removed this one. Holders rely on the rest of the lease, so their locks are
    /// not released: they expire, as after a crash.
    pub(crate) fn leave_removed(&mut self) {
        if !self.claims.values().any(|claim| matches!(*claim.borrow(), Claim::Granted { .. })) {
            return self.leave(None);
        }
        self.leave_deadline = Some(self.clock.now() + LEAVE_TIMEOUT);
        for claim in self.claims.keys().copied().collect::<Vec<_>>() {
            self.note_end(claim, Level::Info, "stops renewing");
        }
    }

    /// Whether a holder on this member was told of this grant.
    pub(crate) fn is_granted(&self, wanted: Token) -> bool {
        self.claims.values().any(|claim| matches!(*claim.borrow(), Claim::Granted { token, .. } if token == wanted))
    }

    /// Whether leaving has completed or timed out.
    pub(crate) fn has_left(&self) -> bool {
        let is_over = |until| (self.answers.is_empty() && !self.is_shrinking()) || self.clock.now() >= until;
        self.leave_deadline.is_some_and(is_over) && !self.awaits_checkpoint()
    }

    /// Notifies the callers of `leave`.
    pub(crate) fn end(mut self) {
        self.config.emit(Level::Info, &format!("{} has left the fleet", self.config.name));
        self.config.measure("fleet_can_act", None, crate::status::telemetry::Sample::Gauge(0));
        self.shared.last_replica.get_or_init(|| Mutex::new(self.services.into_final()));
        self.left.drain(..).for_each(|left| _ = left.send(()));
    }

    /// Updates handles, state tasks and watchers after the outputs are drained. Returns whether a read or a state task
    /// can make progress.
    pub(crate) fn publish(&mut self, now: Duration) -> bool {
        self.shared.publish_lease(&mut self.services);
        if let Some((deadline, progress)) = self.leave_deadline.as_mut().zip(self.services.leave_progress()) {
            *deadline = (*deadline).max(progress + LEAVE_TIMEOUT);
        }
        if self.config.watchers.is_some() {
            let at = self.services.position();
            self.position.send_if_modified(|before| std::mem::replace(before, at) != at);
        }
        if now >= self.monitor.due {
            self.monitor(now);
        }
        self.serve_reads(now) | self.serve_state_tasks(now) | self.serve_checkpoint(now) | self.timers.fire(now)
    }

    /// Handles the result of a disk write.
    pub(crate) fn stored(&mut self, done: Result<Option<u64>, impl ToString>) {
        match done {
            Ok(Some(ticket)) => self.services.handle_stored(self.clock.now(), ticket),
            // Keep a disk error: the ring sequence number may fit on a disk that is too full for the state.
            Ok(None) if self.services.has_state() || self.services.is_primary() => return,
            Ok(None) => {}
            Err(_) => self.services.handle_store_failed(self.clock.now()),
        }
        self.resume_voter_update();
        self.set_issues(
            |trouble| matches!(trouble, Trouble::Disk { .. }),
            done.err().map(|error| Trouble::Disk { reason: error.to_string() }),
        );
    }

    pub(crate) fn take_output(&mut self, output: Output) -> Option<Job> {
        match output {
            Output::Persist { ticket, write } => return Some(Job::State(ticket, write, self.services.commit(ticket)?)),
            Output::Event(Event::Discarded) => {
                let file = self.config.state_file(store::DISCARDED);
                (self.log)(&format!(
                    "this member has the state of the fleet again; what it had is kept as {}, or with the next free \
                     number appended",
                    file.display()
                ));
                return Some(Job::Discard);
            }
            Output::Event(Event::Superseded) => return Some(Job::Supersede),
            Output::Answer { request, outcome } => self.handle_outcome(request, outcome),
            Output::Event(event) => self.handle_event(event),
            _ => {}
        }
        None
    }

    fn handle_outcome(&mut self, request: RequestId, outcome: Outcome) {
        if self.handle_voter_outcome(request, &outcome) {
            return;
        }
        let index = match self.answers.front() {
            Some((first, _)) if *first == request => Some(0),
            _ => self.answers.binary_search_by_key(&request, |(id, _)| *id).ok(),
        };
        if let Some((_, Pending { caller, since, task })) = index.and_then(|index| self.answers.remove(index)) {
            self.note_outcome(&outcome, since);
            match (outcome, task) {
                (Outcome::Done { at, .. }, Some(task)) => self.answer_from_task(&task, at, caller, since),
                // The caller may have been cancelled.
                (outcome, _) => _ = caller.send(outcome),
            }
        } else if let Outcome::Refused(refusal) = outcome {
            self.note_refusal(&refusal);
            self.note_end(request, Level::Warn, "is refused");
            if let Some(status) = self.claims.remove(&request) {
                status.send_replace(Claim::Refused(refusal));
            }
        } else if outcome == Outcome::Unknown {
            // A non-blocking lock request was abandoned.
            self.update_claim(request);
        }
    }

    fn handle_event(&mut self, event: Event) {
        match event {
            Event::View(view) => {
                let startup = match view.standing {
                    Primary::Yes if view.awaited.is_empty() => Startup::Writable,
                    Primary::Yes => Startup::Quorate,
                    _ => Startup::Forming,
                };
                self.update_voters();
                self.shared.seen().voters = self.services.voters();
                self.shared.seen().waits.clear();
                self.view.send_replace(Some(view));
                self.startup.send_if_modified(|before| std::mem::replace(before, startup.max(*before)) < startup);
                self.shared.writable.fetch_or(startup == Startup::Writable, Ordering::Release);
                debug_assert_eq!(
                    self.shared.writable.load(Ordering::Relaxed),
                    *self.startup.borrow() == Startup::Writable,
                    "the copy of the startup progress differs"
                );
                self.monitor(self.clock.now());
            }
            Event::Malformed { from, error } => self.warn_rate_limited("malformed", |core| {
                format!("cannot use a message from {}: {error}", core.roster.borrow().name(from))
            }),
            Event::Standing(request) => self.update_claim(request),
            // A new member now has the state, and can ask to become a voter.
            Event::Replaced { .. } => self.update_voters(),
            Event::JobDue { queue, .. } => drop(self.idle_workers.remove(&queue)),
            // No handle reads the answer to `Request::receive`.
            Event::Taken(taken) => self.services.give_back_unseen(&taken.queue, taken.message),
            Event::MessageRefused { queue, refusal, .. } => self.warn_rate_limited("message", |_| {
                format!("a message of the queue '{queue}' cannot become a job yet: {refusal}")
            }),
            Event::Changed { key, entry, .. } if Roster::is_member_key(&key) => {
                // An entry vanishes only with a lost state. A removal leaves an empty one.
                entry.into_iter().for_each(|entry| self.member_changed(&key, &entry.value));
            }
            Event::Changed { key, entry, at } => {
                self.remove_closed_readers();
                for (_, changes) in self.watches.iter().filter(|(prefix, _)| key.starts_with(prefix)) {
                    changes.send(Change { key: key.clone(), entry: entry.clone(), at, lagged: false });
                }
            }
            Event::Published { topic, payload, from, at } => {
                self.remove_closed_readers();
                for (_, events) in self.subscriptions.iter().filter(|(prefix, _)| topic.starts_with(prefix.as_str())) {
                    let from = self.roster.borrow().name(from.node);
                    events.send(crate::News::Event { topic: topic.clone(), payload: payload.clone(), from, at });
                }
            }
            Event::Gap { from, to } => {
                for (_, events) in &self.subscriptions {
                    events.send(crate::News::Gap { from, to });
                }
            }
            _ => {}
        }
    }

    /// Ends watches and subscriptions whose handles were dropped.
    fn remove_closed_readers(&mut self) {
        for (prefix, _) in self.watches.extract_if(.., |(_, changes)| changes.is_closed()) {
            self.services.unwatch(&prefix);
        }
        for (topic, _) in self.subscriptions.extract_if(.., |(_, events)| events.is_closed()) {
            self.services.unsubscribe(&topic);
        }
    }

    fn update_claim(&mut self, request: RequestId) {
        let standing = self.services.standing(self.clock.now(), request);
        let Some(status) = self.claims.get(&request) else { return };
        std::debug_assert_matches!(*status.borrow(), Claim::Waiting | Claim::Granted { .. }, "{request:?} has ended");
        match standing {
            Standing::Waiting => {}
            // A doubtful grant is safe to pass on, because holders also check the lease each time.
            Standing::Held { token, .. } | Standing::Doubtful { token } => {
                status.send_replace(Claim::Granted { token, poisoned: self.services.poisoned(request) });
                self.note_grant(request, token);
            }
            _ => {
                status.send_replace(Claim::Lost);
                self.claims.remove(&request);
                self.note_end(request, Level::Warn, "has lost");
            }
        }
    }
}

/// The log callback.
pub(crate) type Log = Arc<dyn Fn(&str) + Send + Sync>;

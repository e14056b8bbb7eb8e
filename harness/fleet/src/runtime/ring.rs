//! Drives the member's ring protocol, one [iteration](harness_drive::event_loop) at a time.
//!
//! The [event loop](super::event_loop) drives the ring between its own steps, so a command crosses threads only at its
//! sender. Those steps run user code, and a member that delays the token is evicted. During a long step, a standby
//! thread therefore drives the ring, renews the lease and queues the events.

use super::clock;
use super::engine::Log;
use crate::store::Job;
use bytes::Bytes;
use harness_drive::event_loop::{self, Attention, Driver, Woken};
use harness_drive::keys;
use harness_drive::queues::{Backlog, Ordered, Orders};
use harness_drive::ring::RingError;
use harness_drive::threads;
use harness_drive::transport::Transport;
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use totem_core::config::Config;
use totem_core::control::{ControlOutput, CryptoPhase};
use totem_core::groups::ConnectionId;
use totem_core::link::{Introduction, VmEvent};
use totem_core::member::{Busy, FailureDetectors, Lists, Member, NodeList, Output};
use totem_core::quorum::{Level, LogLine};
use totem_core::ring::{Guarantee, Visit};
use totem_core::services::Services;
use totem_core::wire::NodeId;

/// How long the services may be blocked before the member stops receiving and drops out. Otherwise it would stall the
/// others, which need its reply after each membership change.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a new key is announced until all members have it.
const REKEY_INTERVAL: Duration = Duration::from_secs(1);
/// Checks by the standby thread per member's share of the token timeout. It takes over by the second check.
const STANDBY_CHECKS: u32 = 32;
/// The longest interval between checks. Shutdown waits for the next one.
const GRACE: Duration = Duration::from_millis(10);

/// A command from the services to the ring.
pub(crate) enum RingCommand {
    /// Apply new members or addresses, with the ports that differ from those of the local links.
    Configure(Box<Config>, BTreeMap<(NodeId, u8), u16>),
    /// Change the secret.
    Secret(Box<Config>),
    /// Announce this member list.
    Introduce(NodeList),
    /// Answer queries with this introduction.
    Describe(Introduction),
}

/// An event from the ring to the services.
pub(crate) enum RingEvent {
    /// A delivery or a membership change.
    Output(Output),
    /// The token was received.
    Visit(Visit),
    /// A VM pause or snapshot rollback was detected.
    VmPause(VmEvent),
    /// Members were started with these lists.
    Lists(Box<Lists>),
    /// The result of changing the secret.
    Secret(Result<(), RingError>),
}

/// An atomic `Option<Duration>`.
#[derive(Default)]
struct AtomicTime(AtomicU64);

impl AtomicTime {
    fn set(&self, time: Option<Duration>) {
        self.0.store(time.map_or(0, |time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)), Ordering::Release);
    }

    fn get(&self) -> Option<Duration> {
        Some(Duration::from_nanos(self.0.load(Ordering::Acquire))).filter(|time| !time.is_zero())
    }

    /// Whether it holds a timestamp that is at least `age` old.
    fn is_older(&self, age: Duration) -> bool {
        self.get().is_some_and(|since| clock::now().saturating_sub(since) >= age)
    }
}

/// The progress of the event loop, shared with the standby thread.
#[derive(Default)]
struct Shared {
    /// Deliveries that the services have not handled yet.
    behind: Backlog,
    /// When their current step began.
    busy: AtomicTime,
    /// When the oldest unhandled event arrived.
    oldest_event: AtomicTime,
    /// When the event loop stopped driving the ring.
    away: AtomicTime,
    /// How long after that the standby thread takes over.
    grace: AtomicTime,
    ended: AtomicBool,
}

/// The member and its sockets, driven by the thread that holds the lock.
struct Inner {
    driver: Loop,
    transport: Transport,
    failed: Option<RingError>,
}

impl Inner {
    fn run_once(&mut self) {
        if self.failed.is_none() {
            self.failed = event_loop::iterate(&mut self.driver, &mut self.transport).err();
        }
    }

    fn carry_out(&mut self) {
        let done = event_loop::carry_out(&mut self.driver, &mut self.transport);
        self.unless_failed(done);
    }

    fn unless_failed<T>(&mut self, result: Result<T, RingError>) -> Option<T> {
        result.map_err(|error| self.failed.get_or_insert(error)).ok()
    }
}

/// The arguments of [`Ring::start`].
pub(crate) struct Parts {
    pub(crate) member: Member,
    pub(crate) transport: Transport,
    /// Called for each token visit, before the services get it.
    pub(crate) on_visit: Box<dyn Fn(Visit) + Send + Sync>,
    pub(crate) log: Log,
    pub(crate) log_ring_line: Box<dyn Fn(&LogLine) + Send + Sync>,
}

/// Wakes the event loop while it blocks on the sockets.
pub(crate) type Waker = Orders<()>;

/// The event loop's handle to the ring. Dropping it leaves the ring cleanly and frees the address, even after a panic,
/// so the other members need not wait for a timeout.
pub(crate) struct Ring {
    inner: Arc<Mutex<Inner>>,
    shared: Arc<Shared>,
    /// Ring sequence numbers that are durable. Also wakes the standby thread.
    stored: Orders<u64>,
    standby: Option<JoinHandle<()>>,
}

impl Ring {
    /// Starts the ring. `wakeups` interrupts the event loop's waits. `disk` persists ring sequence numbers, and
    /// acknowledges them through the `stored` channel.
    pub(crate) fn start(
        Parts { mut member, transport, on_visit, log, log_ring_line }: Parts,
        connection: Option<ConnectionId>,
        wakeups: Ordered<()>,
        disk: Option<mpsc::Sender<Job>>,
        stored: (Orders<u64>, Ordered<u64>),
    ) -> io::Result<Ring> {
        detect_exits(&mut member);
        let shared = Arc::new(Shared::default());
        shared.grace.set(Some(GRACE));
        let driver = Loop {
            member,
            connection,
            owner: Owner::Standby,
            wakeups,
            stored: stored.1,
            shared: shared.clone(),
            on_visit,
            log,
            log_ring_line,
            disk,
            refused: None,
            events: Vec::new(),
            pending_visit: None,
            visit: None,
            listening: true,
            rekeying: None,
        };
        let inner = Arc::new(Mutex::new(Inner { driver, transport, failed: None }));
        let (served, seen) = (inner.clone(), shared.clone());
        let standby = threads::spawn("fleet-standby", move || run_standby(&served, &seen))?;
        Ok(Ring { inner, shared, stored: stored.0, standby: Some(standby) })
    }

    /// Applies commands and sends pending messages, then blocks until a datagram, a wake-up or `due`, which is
    /// evaluated last. Returns `None` if the ring has failed.
    pub(crate) fn wait(
        &self,
        services: &mut Services,
        ring_commands: &mut Vec<RingCommand>,
        due: impl FnOnce() -> Duration,
    ) -> Option<Woken> {
        self.with_lock(|inner| {
            inner.driver.apply_commands(ring_commands);
            inner.driver.send(services);
            inner.carry_out();
            inner.driver.owner = Owner::Services { due: due() };
            let woken = event_loop::wait(&mut inner.driver, &mut inner.transport);
            inner.unless_failed(woken)?.continue_value()
        })
    }

    /// Handles received datagrams. Replies and pending messages share one datagram per member.
    pub(crate) fn serve(&self, services: &mut Services, woken: Woken) -> Option<Vec<RingEvent>> {
        self.with_lock(|inner| {
            inner.driver.send(services);
            let served = event_loop::finish(&mut inner.driver, &mut inner.transport, woken);
            inner.unless_failed(served)?;
            let driver = &mut inner.driver;
            driver.flush_visit();
            let (events, config) = (std::mem::take(&mut driver.events), driver.member.config());
            let members = u32::try_from(config.peers.len()).unwrap_or(u32::MAX).max(1);
            self.shared.grace.set(Some(GRACE.min(config.ring.timers.token / STANDBY_CHECKS / members)));
            Some(events)
        })
    }

    /// Locks the ring for `serve`, then leaves it to the standby thread.
    fn with_lock<T>(&self, serve: impl FnOnce(&mut Inner) -> Option<T>) -> Option<T> {
        let served = serve(&mut *self.reclaim().filter(|inner| inner.failed.is_none())?);
        self.shared.away.set(Some(clock::now()));
        // No system call unless the standby thread is parked.
        self.standby.iter().for_each(|standby| standby.thread().unpark());
        served
    }

    /// Takes the ring back from the standby thread. Returns `None` if the lock is poisoned.
    fn reclaim(&self) -> Option<MutexGuard<'_, Inner>> {
        // Clear this before the wake-up, or the standby thread could block again while it holds the lock.
        self.shared.away.set(None);
        self.busy(None);
        match self.inner.try_lock() {
            Err(TryLockError::WouldBlock) => {
                self.stored.wake();
                self.inner.lock().ok()
            }
            free => free.ok(),
        }
    }

    /// Records that the services have handled an output.
    pub(crate) fn handled(&self, output: &Output) {
        self.shared.behind.take(output);
    }

    /// Records the start of a possibly long step, or with `None` its end.
    pub(crate) fn busy(&self, since: Option<Duration>) {
        self.shared.busy.set(since);
    }

    /// Records the arrival time of the oldest unhandled event.
    pub(crate) fn behind(&self, since: Option<Duration>) {
        self.shared.oldest_event.set(since);
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        if let Some(mut inner) = self.reclaim() {
            inner.driver.member.shutdown(clock::now());
            inner.carry_out();
            if let Some(error) = &inner.failed {
                (inner.driver.log)(&format!("sockets cannot be read any more: {error}"));
            }
        }
        self.shared.ended.store(true, Ordering::Release);
        if let Some(standby) = self.standby.take() {
            standby.thread().unpark();
            // An error means that the thread has panicked.
            let _ = standby.join();
        }
    }
}

/// The standby thread: drives the ring while the event loop is busy for too long. The loop unparks it each time it
/// releases the ring.
fn run_standby(inner: &Mutex<Inner>, shared: &Shared) {
    loop {
        thread::park();
        if shared.ended.load(Ordering::Acquire) {
            return;
        }
        let grace = shared.grace.get().unwrap_or_default();
        thread::sleep(grace);
        if shared.away.is_older(grace)
            && let Ok(mut inner) = inner.try_lock()
        {
            inner.driver.owner = Owner::Standby;
            while shared.away.get().is_some() && inner.failed.is_none() {
                inner.run_once();
            }
        }
    }
}

/// Detects an exited process immediately by its closed port. This is safe: however a failure is detected, the others
/// wait for the lease to expire. [SV-12.3]
pub(crate) fn detect_exits(member: &mut Member) {
    let mut detectors = FailureDetectors::default();
    detectors.closed_ports = true;
    member.set_failure_detectors(detectors);
}

/// Applies new members or addresses.
pub(crate) fn reconfigure(
    member: &mut Member,
    now: Duration,
    config: &Config,
    ports: BTreeMap<(NodeId, u8), u16>,
    log: &Log,
) {
    member.with_links(now, |links| links.set_ports(ports));
    if let Err(error) = member.reconfigure(now, config) {
        log(&format!("the fleet was not reconfigured: {error}"));
    }
}

/// The thread that drives the ring.
#[derive(Clone, Copy)]
enum Owner {
    /// The event loop, with its next deadline.
    Services {
        due: Duration,
    },
    Standby,
}

struct Loop {
    member: Member,
    connection: Option<ConnectionId>,
    owner: Owner,
    /// Readable when the services have an input.
    wakeups: Ordered<()>,
    /// Durable ring sequence numbers. Also readable when the event loop wants the ring back.
    stored: Ordered<u64>,
    shared: Arc<Shared>,
    on_visit: Box<dyn Fn(Visit) + Send + Sync>,
    log: Log,
    log_ring_line: Box<dyn Fn(&LogLine) + Send + Sync>,
    disk: Option<mpsc::Sender<Job>>,
    /// A message that the ring cannot accept yet. Later ones stay queued in the services.
    refused: Option<(Bytes, Guarantee)>,
    /// Events for the services.
    events: Vec<RingEvent>,
    /// The latest token visit, until it is added to `events`.
    pending_visit: Option<Visit>,
    /// Its number.
    visit: Option<u64>,
    /// Whether the services were keeping up at the start of the last iteration.
    listening: bool,
    /// The pending new secret, and when to announce it again.
    rekeying: Option<(Box<Config>, Duration)>,
}

impl Driver for Loop {
    const COLLECTS: bool = true;

    fn member(&mut self) -> &mut Member {
        &mut self.member
    }

    fn clock(&self) -> impl Fn() -> Duration + use<> {
        clock::now
    }

    fn attention(&mut self, _: Duration) -> Attention {
        let listening = !self.shared.busy.is_older(STALL_TIMEOUT)
            && !self.shared.oldest_event.is_older(STALL_TIMEOUT)
            && !self.shared.behind.is_full();
        if std::mem::replace(&mut self.listening, listening) && !listening {
            (self.log)(
                "this member cannot keep up: a state's apply or read takes too long. It rejoins when that returns",
            );
        }
        if listening { Attention::All } else { Attention::Nothing }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let due = match self.owner {
            Owner::Services { .. } if !self.events.is_empty() || self.pending_visit.is_some() => Some(Duration::ZERO),
            Owner::Services { due } => Some(due),
            Owner::Standby => None,
        };
        self.rekeying.as_ref().map(|(_, retry_at)| *retry_at).into_iter().chain(due).min()
    }

    fn fds(&self) -> Vec<BorrowedFd<'_>> {
        vec![match self.owner {
            Owner::Services { .. } => self.wakeups.as_fd(),
            Owner::Standby => self.stored.as_fd(),
        }]
    }

    fn woken(&mut self, _: &mut Transport, _: Option<Duration>, ready: &[bool]) -> ControlFlow<()> {
        match self.owner {
            Owner::Services { .. } if ready[0] => self.wakeups.silence(),
            Owner::Standby if ready[0] => self.stored.silence(),
            _ => {}
        }
        while let Ok(number) = self.stored.take() {
            self.member.handle_stored(number);
        }
        ControlFlow::Continue(())
    }

    fn offer(&mut self) -> bool {
        let (Some(connection), Some((message, guarantee))) = (self.connection, &self.refused) else { return false };
        // If the ring is busy, retry after the next token visit or the end of synchronisation.
        let taken =
            matches!(self.member.multicast(connection, message.clone(), *guarantee), Ok(()) | Err(Busy::Refused(_)));
        self.refused.take_if(|_| taken).is_some()
    }

    fn poll_output(&mut self) -> Option<Output> {
        // Report a pause before any later token visit, which would otherwise renew the lease from stale times.
        self.events.extend(self.member.take_vm_event().map(RingEvent::VmPause));
        let output = self.member.poll_output();
        if output.is_none() {
            self.note_visit();
        }
        output
    }

    fn store(&mut self, sequence: u64) -> Result<(), RingError> {
        if let Some(disk) = &self.disk {
            let _ = disk.send(Job::Ring(sequence));
        }
        Ok(())
    }

    fn take(&mut self, output: Output) {
        match output {
            Output::Control(ControlOutput::CryptoPhase { by, said }) => {
                keys::phase(&mut self.member, clock::now(), by, said);
            }
            Output::Log(line) if line.level <= Level::Notice => (self.log_ring_line)(&line),
            Output::Message { .. } | Output::Configuration(_) | Output::Synchronized(_) | Output::Group(_) => {
                // The services must get visits and deliveries in the order in which they happened.
                self.flush_visit();
                self.shared.behind.add(&output);
                self.events.push(RingEvent::Output(output));
            }
            _ => {}
        }
    }

    fn sent(&mut self) {
        self.events.extend(self.member.poll_lists().map(|lists| RingEvent::Lists(Box::new(lists))));
    }

    fn work(&mut self, _: &[bool]) -> bool {
        let due = self.rekeying.is_some();
        if due {
            self.rekey(clock::now());
        }
        due
    }
}

impl Loop {
    fn apply_commands(&mut self, ring_commands: &mut Vec<RingCommand>) {
        for command in ring_commands.drain(..) {
            match command {
                RingCommand::Configure(config, ports) => {
                    reconfigure(&mut self.member, clock::now(), &config, ports, &self.log);
                }
                RingCommand::Introduce(list) => self.member.introduce(list),
                RingCommand::Describe(own) => {
                    let now = clock::now();
                    self.member.with_links(now, |links| links.set_introduction(now, own));
                }
                RingCommand::Secret(config) => self.rekeying = Some((config, Duration::ZERO)),
            }
        }
    }

    /// Passes messages to the ring until it accepts no more.
    fn send(&mut self, services: &mut Services) {
        loop {
            // A refused message goes first, so that the ring gets them in the order of the services.
            self.refused = self.refused.take().or_else(|| services.poll_send());
            if !self.offer() {
                return;
            }
        }
    }

    /// Members get a new secret at different times, so it is announced until all present members have it.
    fn rekey(&mut self, now: Duration) {
        let Some((config, retry_at)) = &mut self.rekeying else { return };
        let changed = match keys::protection(config) {
            Ok(wanted) => {
                let links =
                    self.member.with_links(now, |links| (links.rekeying(), links.protection() == wanted.as_ref()));
                let (announced, loaded) = links.unwrap_or((None, true));
                if now < *retry_at && !(loaded && announced.is_none()) {
                    return;
                }
                *retry_at = now + REKEY_INTERVAL;
                match announced {
                    None if loaded => Ok(()),
                    Some(key) if loaded => {
                        self.member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 1, key }));
                        return;
                    }
                    _ => match keys::apply(&mut self.member, now, config, wanted) {
                        Ok(()) => return,
                        Err(error) => Err(error),
                    },
                }
            }
            Err(error) => Err(error),
        };
        self.rekeying = None;
        self.events.push(RingEvent::Secret(changed));
    }

    /// Coalesces token visits. The services see the last visit before each delivery, the last of each ring, and the
    /// latest.
    fn note_visit(&mut self) {
        let Some(visit) = self.member.visit().filter(|visit| self.visit != Some(visit.number)) else { return };
        (self.on_visit)(visit);
        if self.pending_visit.is_some_and(|pending_visit| pending_visit.ring != visit.ring) {
            self.flush_visit();
        }
        (self.pending_visit, self.visit) = (Some(visit), Some(visit.number));
    }

    fn flush_visit(&mut self) {
        self.events.extend(self.pending_visit.take().map(RingEvent::Visit));
    }
}

//! The ring's own thread, with the ring member and its sockets. Between their [iterations](crate::event_loop) it
//! answers tools about the ring and the clients of Corosync's libraries, and runs the quorum device.
//!
//! If the token is late, the others declare this member lost and start its services, which then run twice. So nothing
//! here waits for a disk, a log, a name service, a starting program or a long computation. All of that is done by the
//! loop of the [services](harness_node::Services).
//!
//! Two [bounded queues](crate::queues) connect the loops. While too much waits for the ring, the services take no more
//! requests.

use super::device::DeviceSlot;
use super::pauses::{Pause, Pauses};
use super::reloads::ReloadError;
use super::{Clock, ToolRequest};
use crate::control::{Event as ToolEvent, Question, Reply};
use crate::control_handler::ControlHandler;
use crate::event_loop::{self, Attention, Driver};
use crate::ipc::{self, Sockets};
use crate::queues::{self, Backlog, Ordered, Orders};
use crate::ring::RingError;
use crate::threads;
use crate::transport::Transport;
use crate::{keys, priority};
use bytes::Bytes;
use harness_node::admin::{self, ROLLBACK_TIMEOUT, RingStatus};
use harness_node::timeline::Kind;
use harness_node::{Event, NodeEvent, RingCommand, RingMember, RingOutput};
use std::collections::VecDeque;
use std::io;
use std::ops::ControlFlow;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::TryRecvError;
use std::thread;
use std::time::Duration;
use tokio::sync::{broadcast, mpsc as to_runtime, oneshot};
use totem_core::config::Config;
use totem_core::control::ControlOutput;
use totem_core::ipc::Server;
use totem_core::link::Guard;
use totem_core::member::{Busy, Member, Output};
use totem_core::quorum::{Level, LogLine};
use totem_core::ring::Guarantee;

/// How many messages may wait for the ring before tools are told to try again.
const MAX_UNSENT: usize = 4096;

/// A command to the ring's loop.
pub(super) enum Command {
    Ring(RingCommand),
    /// A tool's question about the ring. The loop answers the tool itself.
    Ask(ToolRequest),
    /// A ring sequence is on disk.
    Stored(u64),
    /// The configuration was read again, with the keys that it names.
    Reload(Box<Config>, Option<Guard>),
    /// The configuration could not be read.
    NotReloaded,
    /// Check that such a reload would work, and accept its keys already.
    Prepare(Box<Config>, Option<Guard>, oneshot::Sender<Result<(), RingError>>),
    Status(oneshot::Sender<RingStatus>),
    /// Join the group of admin RPC.
    JoinAdmin,
    /// Send to that group.
    SendAdmin(Bytes),
    End,
}

/// An event from the ring's loop.
pub(super) enum RingEvent {
    /// Something for the services.
    Output(Output),
    /// This ring sequence is to be written to disk.
    Store(u64),
    Event(NodeEvent),
    /// A line of the quorum device for the log.
    Device(Kind, String),
    /// The result of a reload.
    Reloaded(Result<Box<Config>, RingError>),
    /// A message of this node to the group of admin RPC.
    Admin(u32, Bytes),
    /// The loop did not run for a while.
    Late(Pause),
    /// The loop has failed.
    Failed(io::Error),
}

/// Counters that both loops use.
#[derive(Default)]
struct Shared {
    /// What waits for the services.
    behind: Backlog,
    /// Messages that wait for the ring.
    unsent: AtomicUsize,
    /// The longest iteration of the services' loop, in microseconds.
    longest: AtomicU64,
    /// Number of iterations of the ring's loop.
    iterations: AtomicU64,
    /// [`RingMember::is_settled`] after the last of them.
    settled: AtomicBool,
    /// The last known [`RingMember::needed_votes`].
    needed_votes: AtomicU32,
    /// [`RingMember::lease_renewal`] in microseconds, or 0.
    lease_renewal: AtomicU64,
}

/// A handle for threads that may block until the loop answers.
#[derive(Clone)]
pub(super) struct RingClient(Orders<Command>);

impl RingClient {
    fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, ReloadError> {
        let (reply, replied) = oneshot::channel();
        self.0.give(command(reply));
        replied.blocking_recv().map_err(|_| ReloadError::Ended)
    }

    pub(super) fn prepare(&self, config: Config, protection: Option<Guard>) -> Result<(), ReloadError> {
        Ok(self.ask(|reply| Command::Prepare(Box::new(config), protection, reply))??)
    }

    pub(super) fn status(&self) -> Result<RingStatus, ReloadError> {
        self.ask(Command::Status)
    }

    pub(super) fn send(&self, command: Command) {
        self.0.give(command);
    }
}

/// The services' end.
pub(super) struct Ring {
    orders: Orders<Command>,
    said: to_runtime::UnboundedReceiver<RingEvent>,
    shared: Arc<Shared>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Ring {
    /// Starts the loop.
    ///
    /// # Errors
    /// The configuration of the quorum device is wrong, or the system refuses something that the loop needs.
    pub(super) async fn start(
        member: RingMember,
        clock: Clock,
        mut transport: Transport,
        handler: ControlHandler,
        events: broadcast::Sender<ToolEvent>,
        local_sockets: bool,
    ) -> Result<Ring, io::Error> {
        let (orders, commands) = queues::orders()?;
        let (to_services, said) = to_runtime::unbounded_channel();
        let shared = Arc::new(Shared::default());
        let common = shared.clone();
        let (opened, ready) = oneshot::channel();
        let run = move || {
            priority::of_ring(handler.config());
            // The device cannot move to another thread, so it is made in this one.
            let device = match DeviceSlot::open(handler.config()) {
                Ok(device) => device,
                Err(error) => return drop(opened.send(Err(error))),
            };
            let _ = opened.send(Ok(()));
            let pauses = Pauses::new(handler.config().totem.timers.token);
            let mut ring = RingLoop {
                member,
                clock,
                handler,
                device,
                sockets: None,
                events,
                commands,
                to_services,
                shared: common,
                pauses,
                posted: VecDeque::new(),
            };
            if local_sockets {
                ring.open_sockets();
            }
            match event_loop::run(&mut ring, &mut transport) {
                Ok(()) => {}
                Err(RingError::Poll(error)) => ring.emit(RingEvent::Failed(error)),
                Err(error) => ring.emit(RingEvent::Failed(io::Error::other(error))),
            }
        };
        let thread = threads::spawn("ring", run)?;
        ready.await.unwrap_or_else(|_| Err(io::Error::other("the ring's loop has not started")))?;
        Ok(Ring { orders, said, shared, thread: Some(thread) })
    }

    pub(super) fn remote(&self) -> RingClient {
        RingClient(self.orders.clone())
    }

    pub(super) fn send(&self, command: Command) {
        self.orders.give(command);
    }

    /// Whether so much waits for the ring that no more requests should be taken.
    pub(super) fn is_busy(&self) -> bool {
        self.shared.unsent.load(Ordering::Relaxed) > MAX_UNSENT
    }

    /// Number of iterations of the ring's loop. The token alone causes several in a second.
    pub(super) fn iterations(&self) -> u64 {
        self.shared.iterations.load(Ordering::Relaxed)
    }

    pub(super) fn is_settled(&self) -> bool {
        self.shared.settled.load(Ordering::Relaxed)
    }

    pub(super) fn lease_renewal(&self) -> Option<Duration> {
        Some(Duration::from_micros(self.shared.lease_renewal.load(Ordering::Relaxed))).filter(|at| !at.is_zero())
    }

    pub(super) fn needed_votes(&self) -> u32 {
        self.shared.needed_votes.load(Ordering::Relaxed)
    }

    /// Notes the length of an iteration of the services' loop.
    pub(super) fn note_iteration(&self, took: Duration) {
        let took = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.shared.longest.fetch_max(took, Ordering::Relaxed);
    }

    /// The next event of the ring; `None` if its loop has ended.
    pub(super) async fn next(&mut self) -> Option<RingEvent> {
        let said = self.said.recv().await;
        if let Some(RingEvent::Output(output)) = &said {
            self.shared.behind.take(output);
        }
        said
    }

    /// Ends the loop. All earlier commands are carried out first, and their datagrams sent.
    pub(super) fn end(&mut self) {
        self.orders.give(Command::End);
        if let Some(thread) = self.thread.take() {
            // An error means that it has panicked. Nothing is left to wait for.
            let _ = thread.join();
        }
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        self.end();
    }
}

struct RingLoop {
    member: RingMember,
    clock: Clock,
    handler: ControlHandler,
    device: DeviceSlot,
    sockets: Option<Sockets>,
    /// Tools that watch.
    events: broadcast::Sender<ToolEvent>,
    commands: Ordered<Command>,
    to_services: to_runtime::UnboundedSender<RingEvent>,
    shared: Arc<Shared>,
    pauses: Pauses,
    /// Messages of admin RPC that the ring has not taken yet.
    posted: VecDeque<Bytes>,
}

impl Driver for RingLoop {
    fn member(&mut self) -> &mut Member {
        self.member.member()
    }

    fn clock(&self) -> impl Fn() -> Duration + use<> {
        let clock = self.clock;
        move || clock.now()
    }

    fn attention(&mut self, _: Duration) -> Attention {
        if self.shared.behind.is_full() { Attention::Timers } else { Attention::All }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.device.poll_timeout().into_iter().chain(self.sockets.as_ref().and_then(Sockets::poll_timeout)).min()
    }

    fn fds(&self) -> Vec<BorrowedFd<'_>> {
        let sockets = self.sockets.as_ref().map(AsFd::as_fd);
        std::iter::once(self.commands.as_fd()).chain(sockets).chain(self.device.fds()).collect()
    }

    fn woken(&mut self, transport: &mut Transport, due: Option<Duration>, ready: &[bool]) -> ControlFlow<()> {
        self.shared.iterations.fetch_add(1, Ordering::Relaxed);
        self.pauses.begin(self.clock.now(), due);
        if let Some(sockets) = self.sockets.as_mut().filter(|_| ready[1]) {
            sockets.receive();
        }
        if ready[0] { self.handle_commands(transport) } else { ControlFlow::Continue(()) }
    }

    fn offer(&mut self) -> bool {
        let waiting = self.posted.len();
        while let Some(message) = self.posted.front() {
            match self.member.member().send(&admin::group(), message.clone(), Guarantee::Agreed) {
                Err(Busy::Synchronising | Busy::Queue { .. }) => break,
                _ => self.posted.pop_front(),
            };
        }
        self.posted.len() < waiting
    }

    fn poll_output(&mut self) -> Option<Output> {
        loop {
            let output = self.member.poll_typed()?;
            let Some(output) = output.or_log(|event| self.emit(RingEvent::Event(event))) else { continue };
            match output {
                RingOutput::Transmit { link, to, datagram } => return Some(Output::Transmit { link, to, datagram }),
                RingOutput::Store(sequence) => return Some(Output::PersistRingSequence(sequence)),
                RingOutput::Tell(output) => return Some(output),
                _ => {}
            }
        }
    }

    fn store(&mut self, sequence: u64) -> Result<(), RingError> {
        self.emit(RingEvent::Store(sequence));
        Ok(())
    }

    fn take(&mut self, output: Output) {
        if self.sockets.as_mut().is_some_and(|sockets| sockets.note(&output)) {
            return;
        }
        match output {
            Output::Message { group, from, payload, .. } if group.as_bytes() == admin::GROUP => {
                self.emit(RingEvent::Admin(from.0, payload));
            }
            Output::Group(change) if change.group.as_bytes() == admin::GROUP => {}
            output => {
                let now = self.clock.now();
                let events = self.handler.note(&output);
                self.publish(events);
                self.device.note(now, &output);
                if let Output::Control(ControlOutput::CryptoPhase { by, said }) = output {
                    return keys::phase(self.member.member(), now, by, said);
                }
                self.shared.behind.add(&output);
                self.emit(RingEvent::Output(output));
            }
        }
    }

    fn sent(&mut self) {
        self.shared.unsent.store(self.member.unsent(), Ordering::Relaxed);
        let Some(sockets) = &mut self.sockets else { return };
        let (log, has_device) = (sockets.send(), sockets.has_device());
        log.into_iter().for_each(|line| self.take(Output::Log(line)));
        if let Some(line) = has_device.then(|| self.device.stand_aside()).flatten() {
            self.emit(RingEvent::Device(Kind::Detail, line));
        }
    }

    fn work(&mut self, ready: &[bool]) -> bool {
        let now = self.clock.now();
        if let Some(sockets) = &mut self.sockets {
            sockets.work(now, self.member.member(), &mut self.handler);
            let events = self.handler.events();
            self.publish(events);
        }
        let of_device = &ready[1 + usize::from(self.sockets.is_some())..];
        let due = of_device.contains(&true) || self.device.poll_timeout().is_some_and(|at| at <= now);
        if due {
            for (kind, line) in self.device.work_with_kinds(now, self.member.member()) {
                self.emit(RingEvent::Device(kind, line));
            }
        }
        due || self.sockets.is_some()
    }

    fn turned(&mut self) {
        if let Some(votes) = self.member.needed_votes() {
            self.shared.needed_votes.store(votes, Ordering::Relaxed);
        }
        let renewal = self.member.lease_renewal().and_then(|at| u64::try_from(at.as_micros()).ok());
        self.shared.lease_renewal.store(renewal.unwrap_or(0), Ordering::Relaxed);
        self.shared.settled.store(self.member.is_settled(), Ordering::Relaxed);
        if let Some(pause) = self.pauses.end(self.clock.now()) {
            self.handler.note_pause(self.clock.epoch() + pause.at, pause.span);
            self.emit(RingEvent::Late(pause));
        }
    }
}

impl RingLoop {
    /// A node works without them.
    fn open_sockets(&mut self) {
        match Sockets::open(Server::beside_resources(), self.handler.config()) {
            Ok(sockets) => self.sockets = Some(sockets),
            Err(error) => {
                self.take(Output::Log(LogLine {
                    level: Level::Notice,
                    subsystem: "MAIN",
                    text: ipc::not_opened(&error),
                }));
            }
        }
    }

    /// Carries out the commands that wait.
    fn handle_commands(&mut self, transport: &mut Transport) -> ControlFlow<()> {
        self.commands.silence();
        loop {
            let now = self.clock.now();
            match self.commands.take() {
                Err(TryRecvError::Empty) => return ControlFlow::Continue(()),
                Err(TryRecvError::Disconnected) | Ok(Command::End) => return ControlFlow::Break(()),
                Ok(Command::Ring(command)) => self.member.handle_command(now, command),
                Ok(Command::Stored(sequence)) => self.member.handle_stored(sequence),
                Ok(Command::Ask(ToolRequest { question, reply, .. })) => {
                    let said = self.answer(now, question);
                    // The tool may have gone.
                    let _ = reply.send(said);
                }
                Ok(Command::Reload(config, protection)) => {
                    let ended = self.reload(transport, now, &config, protection);
                    self.sockets.iter_mut().for_each(|sockets| sockets.reloaded(ended.is_ok()));
                    self.emit(RingEvent::Reloaded(ended.map(|()| config)));
                }
                Ok(Command::NotReloaded) => self.sockets.iter_mut().for_each(|sockets| sockets.reloaded(false)),
                Ok(Command::Prepare(config, protection, reply)) => {
                    drop(reply.send(self.prepare(transport, now, &config, protection)))
                }
                Ok(Command::Status(reply)) => {
                    drop(reply.send(RingStatus::of(self.member.member(), self.handler.config())))
                }
                // This fails only for a member that has joined already.
                Ok(Command::JoinAdmin) => drop(self.member.member().join(admin::group())),
                Ok(Command::SendAdmin(message)) => self.posted.push_back(message),
            }
        }
    }

    fn prepare(
        &mut self,
        transport: &Transport,
        now: Duration,
        config: &Config,
        protection: Option<Guard>,
    ) -> Result<(), RingError> {
        let member = self.member.member();
        transport.prepare(member, config, protection.as_ref())?;
        if let Some(protection) = protection {
            member.with_links(now, |links| links.expect_protection(now + ROLLBACK_TIMEOUT, protection));
        }
        Ok(())
    }

    fn reload(
        &mut self,
        transport: &mut Transport,
        now: Duration,
        config: &Config,
        protection: Option<Guard>,
    ) -> Result<(), RingError> {
        // Datagrams that wait name their sockets by the old numbers.
        event_loop::carry_out(self, transport)?;
        transport.reload(self.member.member(), now, config, protection)?;
        self.pauses.set_token(config.totem.timers.token);
        let events = self.handler.replace_config(config.clone());
        self.publish(events);
        if let Err(error) = self.device.reconfigure(now, config, self.member.member()) {
            self.emit(RingEvent::Event(
                Event::Warning(format!("the quorum device was not reconfigured: {error}")).into(),
            ));
        }
        Ok(())
    }

    fn answer(&mut self, now: Duration, question: Question) -> Reply {
        self.handler
            .note_longest(self.pauses.longest(), Duration::from_micros(self.shared.longest.load(Ordering::Relaxed)));
        let answer = self.handler.reply(now, self.member.member(), question);
        let events = self.handler.events();
        self.publish(events);
        answer
    }

    fn publish(&self, events: Vec<ToolEvent>) {
        for event in events {
            // An error means that no tool watches.
            let _ = self.events.send(event);
        }
    }

    fn emit(&self, said: RingEvent) {
        // An error means that the services are gone, and this loop ends soon.
        let _ = self.to_services.send(said);
    }
}

//! The thread that waits for all clients, and carries bytes between them and the ring's loop.

use super::acceptor::Acceptor;
use super::connection::Connection;
use super::warning;
use crate::queues::{Ordered, Orders};
use rustix::buffer::spare_capacity;
use rustix::event::Timespec;
use rustix::event::epoll::{self, CreateFlags, EventData, EventFlags};
use rustix::io::Errno;
use rustix::time::{Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, timerfd_create, timerfd_settime};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::TryRecvError;
use std::time::{Duration, Instant};
use totem_core::ipc::{ClientId, Output, Peer, Request};
use totem_core::quorum::LogLine;

/// What stands for the timer and the commands among the descriptors. Listeners have the numbers below them, clients
/// those above.
const TIMER: u64 = 7;
const COMMANDS: u64 = 8;
/// Nothing tells when a client has freed space in a ring. So it is checked soon while clients take something, and
/// seldom when they have not for a while.
const FAST_POLL: Duration = Duration::from_millis(1);
const SLOW_POLL: Duration = Duration::from_millis(50);
/// The time between two lines about refused callers, who may be anybody.
const LOG_INTERVAL: Duration = Duration::from_secs(1);

/// From the ring's loop.
pub(super) enum Command {
    /// Outputs of the server, and the bytes that they count for.
    Deliver(Vec<Output>, usize),
    /// A client has missed an event.
    Close(ClientId),
    End,
}

/// For the ring's loop.
pub(super) enum ClientEvent {
    Connected(ClientId, Peer),
    Request(ClientId, Request),
    HungUp(ClientId),
    Log(LogLine),
}

pub(super) struct IoThread {
    epoll: OwnedFd,
    acceptor: Acceptor,
    commands: Ordered<Command>,
    event_sender: Orders<Vec<ClientEvent>>,
    untaken: Arc<AtomicUsize>,
    client_events: Vec<ClientEvent>,
    /// Each with the events that it is watched for.
    connections: BTreeMap<ClientId, (Connection, EventFlags)>,
    last_id: u64,
    /// Connections for which something has changed in this iteration, or still waits.
    unflushed: BTreeSet<ClientId>,
    /// Connections whose requests gather until the timer runs out. The time limit of `epoll_wait` counts whole
    /// milliseconds.
    gathering: Vec<ClientId>,
    timer: OwnedFd,
    /// Listeners that may have more callers, and whether the system has refused to accept one.
    ready_listeners: BTreeSet<usize>,
    exhausted: bool,
    ring_changes: bool,
    /// When a client has last taken something, and when a refusal was last logged.
    moved: Instant,
    denied: Option<Instant>,
}

impl IoThread {
    pub(super) fn new(
        acceptor: Acceptor,
        commands: Ordered<Command>,
        event_sender: Orders<Vec<ClientEvent>>,
        untaken: Arc<AtomicUsize>,
    ) -> io::Result<IoThread> {
        let epoll = epoll::create(CreateFlags::CLOEXEC)?;
        epoll::add(&epoll, &commands, EventData::new_u64(COMMANDS), EventFlags::IN)?;
        let timer = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?;
        // Once each time that it runs out, so that it need not be read.
        epoll::add(&epoll, &timer, EventData::new_u64(TIMER), EventFlags::IN | EventFlags::ET)?;
        for (number, (_, listener)) in (0..).zip(&acceptor.listeners) {
            // Only once for each caller, because one that cannot be accepted stays.
            epoll::add(&epoll, listener, EventData::new_u64(number), EventFlags::IN | EventFlags::ET)?;
        }
        Ok(IoThread {
            epoll,
            acceptor,
            commands,
            event_sender,
            untaken,
            client_events: Vec::new(),
            connections: BTreeMap::new(),
            last_id: COMMANDS,
            unflushed: BTreeSet::new(),
            gathering: Vec::new(),
            timer,
            ready_listeners: BTreeSet::new(),
            exhausted: false,
            ring_changes: false,
            moved: Instant::now(),
            denied: None,
        })
    }

    pub(super) fn run(mut self) {
        let mut ready = Vec::with_capacity(64);
        let mut goes_on = true;
        while goes_on {
            let timeout = self.timeout().and_then(|time| Timespec::try_from(time).ok());
            match epoll::wait(&self.epoll, spare_capacity(&mut ready), timeout.as_ref()) {
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => {
                    self.client_events
                        .push(ClientEvent::Log(warning(format!("the local sockets are closed: {error}"))));
                    self.client_events.extend(self.connections.keys().copied().map(ClientEvent::HungUp));
                    goes_on = false;
                }
            }
            for event in ready.drain(..) {
                match event.data.u64() {
                    COMMANDS => goes_on &= self.handle_commands(),
                    TIMER => self.end_gathering(),
                    listener @ ..TIMER => drop(self.ready_listeners.insert(listener as usize)),
                    id if self.connections.contains_key(&ClientId(id)) => self.receive(ClientId(id)),
                    id => self.handshake(ClientId(id)),
                }
            }
            self.flush();
            self.accept();
            if !self.client_events.is_empty() {
                self.event_sender.give(std::mem::take(&mut self.client_events));
            }
        }
    }

    fn timeout(&self) -> Option<Duration> {
        let callers =
            (!self.ready_listeners.is_empty()).then_some(if self.exhausted { SLOW_POLL } else { Duration::ZERO });
        let rings =
            (!self.unflushed.is_empty()).then(|| if self.moved.elapsed() < SLOW_POLL { FAST_POLL } else { SLOW_POLL });
        callers.into_iter().chain(rings).min()
    }

    /// Returns whether to go on.
    fn handle_commands(&mut self) -> bool {
        self.commands.silence();
        loop {
            match self.commands.take() {
                Err(TryRecvError::Empty) => return true,
                Err(TryRecvError::Disconnected) | Ok(Command::End) => return false,
                Ok(Command::Close(id)) => self.close(id, Some("its events came faster than they could be passed on")),
                Ok(Command::Deliver(outputs, bytes)) => {
                    outputs.into_iter().for_each(|output| self.deliver(output));
                    self.untaken.fetch_sub(bytes, Ordering::Relaxed);
                    self.flush();
                }
            }
        }
    }

    fn deliver(&mut self, output: Output) {
        match output {
            Output::Event(id, event) => self.change(id, |connection| connection.tell(&event)),
            Output::Response(id, response) => self.change(id, |connection| connection.respond(&response)),
            Output::Receipt(id, weight) => self.change(id, |connection| connection.take_receipt(weight)),
            Output::Forgotten(id) => self.acceptor.forget(id),
            Output::AccessList(access_list) => self.acceptor.access_list = access_list,
            Output::Hold(on) => {
                self.ring_changes = on;
                self.unflushed.extend(self.connections.keys());
            }
            _ => {}
        }
    }

    fn change(&mut self, id: ClientId, change: impl FnOnce(&mut Connection)) {
        if let Some((connection, _)) = self.connections.get_mut(&id) {
            change(connection);
            self.unflushed.insert(id);
        }
    }

    /// Takes one caller of each listener, so that callers do not hold up clients.
    fn accept(&mut self) {
        self.exhausted = false;
        self.ready_listeners.retain(|listener| {
            self.last_id += 1;
            let (id, data) = (ClientId(self.last_id), EventData::new_u64(self.last_id));
            let watch = |stream| Ok(epoll::add(&self.epoll, stream, data, EventFlags::IN)?);
            let error = self.acceptor.accept(*listener, id).and_then(watch).err().map(|error| error.kind());
            self.exhausted |= error.is_some_and(|kind| kind != ErrorKind::WouldBlock);
            error != Some(ErrorKind::WouldBlock)
        });
    }

    fn handshake(&mut self, id: ClientId) {
        match self.acceptor.handshake(id) {
            Ok(Some(connection)) => {
                self.client_events.push(ClientEvent::Connected(id, connection.peer.clone()));
                self.connections.insert(id, (connection, EventFlags::IN));
                self.unflushed.insert(id);
            }
            Err(denied) if self.denied.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) => {
                self.denied = Some(Instant::now());
                self.client_events.push(ClientEvent::Log(warning(denied.to_string())));
            }
            Ok(None) | Err(_) => {}
        }
    }

    fn receive(&mut self, id: ClientId) {
        self.unflushed.insert(id);
        let Some((connection, _)) = self.connections.get_mut(&id).filter(|(connection, _)| connection.reads()) else {
            return;
        };
        match connection.receive() {
            Ok(Some(requests)) => {
                self.client_events.extend(requests.into_iter().map(|request| ClientEvent::Request(id, request)));
                if let Some(time) = connection.gathering()
                    && (!self.gathering.is_empty() || start(&self.timer, time).is_ok())
                {
                    connection.gathers = true;
                    self.gathering.push(id);
                }
            }
            Ok(None) => self.close(id, None),
            Err(error) => self.close(id, Some(&error.to_string())),
        }
    }

    fn end_gathering(&mut self) {
        for id in std::mem::take(&mut self.gathering) {
            self.change(id, |connection| connection.gathers = false);
        }
    }

    fn flush(&mut self) {
        let mut backlogs = Vec::new();
        for id in std::mem::take(&mut self.unflushed) {
            match self.flush_one(id) {
                Ok(0) => {}
                Ok(bytes) => backlogs.push((bytes, id)),
                Err(error) => self.close(id, Some(&error.to_string())),
            }
        }
        self.unflushed.extend(backlogs.iter().map(|(_, id)| id));
        let limit = self.acceptor.settings.backlog;
        if backlogs.iter().map(|(bytes, _)| bytes).sum::<usize>() > limit
            && let Some((_, id)) = backlogs.into_iter().max()
        {
            self.close(
                id,
                Some(&format!("it does not read its events, and at most {} MiB wait for all clients", limit >> 20)),
            );
        }
    }

    /// Returns the bytes that still wait for it.
    fn flush_one(&mut self, id: ClientId) -> io::Result<usize> {
        let Some((connection, watched)) = self.connections.get_mut(&id) else { return Ok(0) };
        if connection.flush(self.ring_changes)? {
            self.moved = Instant::now();
        }
        let mut wanted = EventFlags::empty();
        wanted.set(EventFlags::IN, connection.reads());
        wanted.set(EventFlags::OUT, connection.writes());
        let (stream, data) = (&connection.stream, EventData::new_u64(id.0));
        match std::mem::replace(watched, wanted) {
            before if before == wanted => {}
            before if before.is_empty() => epoll::add(&self.epoll, stream, data, wanted)?,
            // A closed stream is reported whatever it is watched for.
            _ if wanted.is_empty() => epoll::delete(&self.epoll, stream)?,
            _ => epoll::modify(&self.epoll, stream, data, wanted)?,
        }
        Ok(connection.backlog())
    }

    /// Ends a connection, with the reason unless the client has ended it.
    fn close(&mut self, id: ClientId, why: Option<&str>) {
        let Some((Connection { peer: Peer { service, pid, program, .. }, .. }, _)) = self.connections.remove(&id)
        else {
            return;
        };
        let line = why.map(|why| format!("{program}[{pid}] is disconnected from {}: {why}", service.name()));
        self.client_events.extend(line.map(warning).map(ClientEvent::Log));
        self.client_events.push(ClientEvent::HungUp(id));
    }
}

/// Lets a timer run out once, after `time`.
fn start(timer: &OwnedFd, time: Duration) -> io::Result<()> {
    let it_value = Timespec::try_from(time).map_err(io::Error::other)?;
    timerfd_settime(timer, TimerfdTimerFlags::empty(), &Itimerspec { it_interval: Timespec::default(), it_value })?;
    Ok(())
}

//! The node's side: passes its messages to the supervisor and the record, and starts another supervisor if that ends.

use super::notices::Peers;
use super::ports;
use super::{Feeding, Line, Record, Sbd, json_line};
use crate::ring::RingError;
use crate::threads;
use harness_node::Services;
use harness_node::supervisor::{ExitReason, Message, NodeState, Notice};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream as StdStream;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use totem_core::config::Config;

/// The least time between two starts of a supervisor.
const RESTART_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait for the supervisor to read the last message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts a supervisor process, and returns the node's end of the connection to it.
pub(super) type Launch = Arc<dyn Fn() -> io::Result<StdStream> + Send + Sync>;

/// A node's connection to its supervisor, and its watchdog. The default only receives the notices of other nodes'
/// supervisors.
#[derive(Default)]
pub struct Supervision {
    line: Option<(UnboundedSender<Line>, JoinHandle<()>)>,
    record: Option<Record>,
    peers: Option<Peers>,
    left: bool,
    /// Whether the node has ended in a way that allows it to stop its watchdog.
    pub(crate) may_disarm: bool,
    /// Resets this machine if the node hangs.
    pub watchdog: Option<Feeding>,
    /// Watches the node from outside.
    pub sbd: Option<Sbd>,
    /// Whether this is the node that the machine's units [start and stop](super::ring_only).
    #[doc(hidden)]
    pub follows_units: bool,
}

impl Supervision {
    /// Connects a starting node to the supervisor that has started it, or else to a new one. The supervisor keeps
    /// `ports` open for as long as services may run here. Needs a tokio runtime.
    pub fn open(started_by: Option<StdStream>, ports: Vec<OwnedFd>, record: Record, launch: Launch) -> Supervision {
        let (sender, lines) = unbounded_channel();
        let writer = Writer { lines, state: NodeState::default(), peers: None };
        let task = tokio::spawn(writer.run(started_by, ports, launch));
        Supervision { line: Some((sender, task)), record: Some(record), ..Supervision::default() }
    }

    /// For a node without a supervisor, whose next process still has to know what it has left running.
    pub(crate) fn recording(record: Record) -> Supervision {
        Supervision { record: Some(record), ..Supervision::default() }
    }

    /// The node begins to serve, and takes over what its last process has left.
    pub(crate) fn begin(&mut self, node: &mut Services) -> io::Result<()> {
        let Some(record) = &mut self.record else { return Ok(()) };
        node.supervise(record.state(), record.is_complete());
        record.claim(self.watchdog.as_ref().and_then(|watchdog| watchdog.armed.clone()))
    }

    /// The ring has this configuration from here on.
    pub(crate) fn configure(&mut self, config: &Config) -> Result<(), RingError> {
        let peers = Peers::of(config)?;
        self.send(Line::Peers(peers.clone()));
        self.peers = Some(peers);
        Ok(())
    }

    pub(crate) fn notice_in(&self, datagram: &[u8]) -> Option<Notice> {
        self.peers.as_ref()?.open(datagram)
    }

    pub(crate) fn compact_record(&mut self) -> io::Result<()> {
        self.record.as_mut().map_or(Ok(()), Record::compact)
    }

    /// Passes a message on. An error is about the record.
    pub(crate) fn tell(&mut self, node: &Services, message: Message) -> io::Result<()> {
        self.left |= message == Message::Ends(ExitReason::Left);
        if let (Message::Ends(ExitReason::StaysDown), Some(peers)) = (&message, &self.peers) {
            node.last_notice().iter().for_each(|notice| peers.send(notice));
        }
        // Written synchronously, so that the next process knows of a resource even if the supervisor dies, too.
        let noted = self.record.as_mut().map_or(Ok(()), |record| record.note(&message));
        self.send(Line::Message(message));
        noted
    }

    fn send(&self, line: Line) {
        if let Some((lines, _)) = &self.line {
            // The task that receives this ends only with the process.
            let _ = lines.send(line);
        }
    }

    /// Another process of this node takes over, and finds the watchdog running.
    pub async fn hand_over(&mut self) {
        self.watchdog.iter_mut().for_each(Feeding::abandon);
        self.send(Line::Message(Message::Ends(ExitReason::Replaced)));
        self.close().await;
    }

    /// The node has ended.
    pub async fn close(&mut self) {
        if self.may_disarm {
            // First, because a record must never name a watchdog that is stopped.
            match self.record.take() {
                Some(record) if self.left => record.close(),
                Some(mut record) => _ = record.claim(None),
                None => {}
            }
            if let Some(Err(error)) = self.watchdog.take().map(Feeding::disarm) {
                eprintln!("node: the watchdog cannot be stopped and will reset this machine: {error}");
            }
        }
        if let Some((lines, task)) = self.line.take() {
            drop(lines);
            let _ = tokio::time::timeout(CLOSE_TIMEOUT, task).await;
        }
    }
}

/// Tells the supervisor which started this process that another process of this node was faster. That one finds the
/// services, and has a supervisor of its own.
///
/// # Errors
/// It does not read.
pub fn step_aside(mut supervisor: &StdStream) -> io::Result<()> {
    ports::give(supervisor, &[] as &[OwnedFd])?;
    supervisor.write_all(&json_line(&Line::Message(Message::Ends(ExitReason::Replaced)))?)
}

/// The task that writes to the supervisor, with all that a new one has to be told.
struct Writer {
    lines: UnboundedReceiver<Line>,
    state: NodeState,
    peers: Option<Peers>,
}

impl Writer {
    async fn run(mut self, mut started_by: Option<StdStream>, ports: Vec<OwnedFd>, launch: Launch) {
        loop {
            let (again, launch) = (Instant::now() + RESTART_INTERVAL, launch.clone());
            let stream = match started_by.take() {
                Some(stream) => Ok(stream),
                None => threads::blocking("supervisor start", move || launch()).await.and_then(|stream| stream),
            };
            if let Ok(stream) = stream
                && self.inform(stream, &ports).await.is_ok()
            {
                return;
            }
            tokio::time::sleep_until(again).await;
            while let Ok(line) = self.lines.try_recv() {
                self.remember(line);
            }
        }
    }

    /// Sends everything to one supervisor, until the node ends. An error means that the supervisor has gone.
    async fn inform(&mut self, stream: StdStream, ports: &[OwnedFd]) -> io::Result<()> {
        ports::give(&stream, ports)?;
        stream.set_nonblocking(true)?;
        let mut stream = UnixStream::from_std(stream)?;
        let mut first = vec![Line::Process(std::process::id())];
        first.extend(self.peers.clone().map(Line::Peers));
        first.extend(self.state.replay().into_iter().map(Line::Message));
        for line in first {
            stream.write_all(&json_line(&line)?).await?;
        }
        loop {
            let line = tokio::select! {
                line = self.lines.recv() => line,
                // A supervisor never sends anything.
                _ = stream.read_u8() => return Err(io::ErrorKind::BrokenPipe.into()),
            };
            let Some(line) = line else { return Ok(()) };
            let text = json_line(&line)?;
            self.remember(line);
            stream.write_all(&text).await?;
        }
    }

    fn remember(&mut self, line: Line) {
        match line {
            Line::Message(message) => self.state.apply(message),
            Line::Peers(peers) => self.peers = Some(peers),
            Line::Process(_) => {}
        }
    }
}

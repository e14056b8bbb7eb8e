//! A remote host: [`RemoteExecutor`] with a listening socket, agents, a clock and tools around it.

use super::channel::{self, HandshakeError, Key, Receiver, Sender};
use super::{Frame, send_all};
use crate::Outdated;
use crate::cluster::Request;
use crate::control::{self, About, Question, Reply, line};
use crate::node::trace_events;
use crate::node::{Clock, ControlServer, Listener, Sink, ToolRequest};
use crate::supervisor::Record;
use agents::process::{Places, Runner};
use agents::standard::{Exit, RunId};
use agents::transcript::Transcript;
use harness_node::timeline::{Kind, Line};
use harness_node::{Caller, ConnectionId, RemoteExecutor, RemoteHostOutput, transcript_message};
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;

/// The most connections at a time. One is served, and others may be about to take over.
const CONNECTIONS: usize = 32;
/// How long a new connection may take for its handshake and greeting.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node has to close a connection that the host has shut down. A closed socket answers data with a reset,
/// which can discard the last message (RFC 9293, section 3.6.1).
const LINGER: Duration = Duration::from_secs(10);
/// The most events that wait for the host.
const QUEUE_CAPACITY: usize = 256;
/// The output of agents is not sent while this many messages wait.
const MAX_BEFORE_TRANSCRIPT: usize = 64;
/// The most answers that tools wait for.
const MAX_OUTSTANDING: usize = 1024;

/// Everything that a remote host needs from its machine.
pub struct HostAdapters {
    /// The host's clock.
    pub clock: Clock,
    /// The socket that nodes connect to, from [`listen`].
    pub listener: std::net::TcpListener,
    /// The secret that it shares with the nodes.
    pub key: Key,
    /// The directories of its agents.
    pub places: Places,
    /// Whether the host is in standby (`true`) or online (`false`) each time the cluster begins to use it; `None`
    /// leaves that as it was.
    pub start_state: Option<bool>,
    /// The socket for tools, if there is one.
    pub control: Option<Listener>,
    /// Takes the lines of its log.
    pub log: Sink,
    /// Completes when the host is to move its resources away, and to end once no node is connected any more.
    pub stop: Pin<Box<dyn Future<Output = ()>>>,
    /// Completes when the host is to end at once.
    pub abandon: Pin<Box<dyn Future<Output = ()>>>,
}

/// Listens for nodes.
///
/// # Errors
/// If the address cannot be used.
pub fn listen(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Runs a remote host until it is told to end. Needs a tokio runtime with I/O and time.
///
/// # Errors
/// If its sockets cannot be used with the runtime.
pub async fn serve(io: HostAdapters) -> io::Result<()> {
    Host::new(io)?.run().await;
    Ok(())
}

/// An event from the task of a connection.
enum ConnectionEvent {
    Open(SocketAddr, mpsc::Sender<Frame>),
    Refused(SocketAddr, String),
    Message(Vec<u8>),
    Answer(u64, String),
    Closed,
}

struct Host {
    executor: RemoteExecutor,
    record: Option<Record>,
    clock: Clock,
    runner: Runner,
    ends: UnboundedReceiver<(RunId, Exit)>,
    transcripts: mpsc::Receiver<Transcript>,
    control_server: ControlServer,
    log: Sink,
    stop: Option<Pin<Box<dyn Future<Output = ()>>>>,
    abandon: Pin<Box<dyn Future<Output = ()>>>,
    accepting: AbortHandle,
    heard: mpsc::Receiver<(ConnectionId, ConnectionEvent)>,
    connections: BTreeMap<ConnectionId, mpsc::Sender<Frame>>,
    asked: BTreeMap<u64, oneshot::Sender<Reply>>,
    next: u64,
    /// Whether the host is moving its resources away.
    leaving: bool,
    places: Places,
    /// The enabled units that were last sent, and over which connection.
    told_units: Option<(ConnectionId, BTreeMap<String, String>)>,
}

impl Host {
    fn new(io: HostAdapters) -> io::Result<Host> {
        let (mut runner, ends) = Runner::new(io.places.clone());
        io.control.iter().for_each(|control| runner.record_in(control.agents_directory()));
        let (tell, heard) = mpsc::channel(QUEUE_CAPACITY);
        let accepting = tokio::spawn(accept(TcpListener::from_std(io.listener)?, io.key, tell)).abort_handle();
        Ok(Host {
            executor: RemoteExecutor::new(io.clock.epoch(), io.clock.now()).with_start_state(io.start_state),
            record: io.control.as_ref().map(Listener::record),
            clock: io.clock,
            transcripts: runner.report_transcripts(),
            runner,
            ends,
            control_server: ControlServer::open(io.control)?,
            log: io.log,
            stop: Some(io.stop),
            abandon: io.abandon,
            accepting,
            heard,
            connections: BTreeMap::new(),
            asked: BTreeMap::new(),
            next: 1,
            leaving: false,
            places: io.places,
            told_units: None,
        })
    }

    fn adopt_orphans(&mut self) {
        let mut lines = Vec::new();
        let adopted = self.runner.adopt_orphans(|orphan| {
            lines.push(orphan.to_string());
            self.executor.adopt(self.clock.now(), orphan)
        });
        lines.extend(adopted.err().map(|error| format!("cannot keep track of agents across restarts: {error}")));
        lines.extend(agents::process::output_warning());
        lines.into_iter().for_each(|line| self.note(line));
    }

    fn write_record(&mut self, write: impl FnOnce(&mut Record) -> io::Result<()>) {
        if let Some(Err(error)) = self.record.as_mut().map(write) {
            self.note(format!("cannot record which resources are active: {error}"));
        }
    }

    async fn run(mut self) {
        self.record.iter().for_each(|record| self.executor.inherit(record.state()));
        if self.record.as_ref().is_some_and(|record| !record.is_complete()) {
            self.executor.note_incomplete_inventory();
        }
        self.write_record(|record| record.claim(None));
        self.adopt_orphans();
        self.note("waiting for a node of the cluster");
        let mut units = tokio::time::interval(crate::node::enabled_units::INTERVAL);
        units.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let served = self.executor.serving();
            let due = self.executor.poll_timeout().map(|at| self.clock.instant(at));
            tokio::select! {
                Some((connection, heard)) = self.heard.recv() => self.heard(connection, heard),
                Some((run, exit)) = self.ends.recv() => self.executor.handle_exit(self.clock.now(), run, exit),
                Some(transcript) = self.transcripts.recv() => self.log_transcript(transcript),
                Some(ask) = self.control_server.next() => self.ask(ask),
                () = async { tokio::time::sleep_until(due.expect("checked")).await }, if due.is_some() => {}
                () = async { self.stop.as_mut().expect("checked").await }, if self.stop.is_some() => {
                    self.stop = None;
                    self.leave();
                }
                _ = units.tick() => self.tell_enabled_units(),
                () = &mut self.abandon => break,
            }
            let now = self.clock.now();
            if self.executor.poll_timeout().is_some_and(|at| at <= now) {
                self.executor.handle_timeout(now);
            }
            self.drain();
            if self.executor.serving() != served {
                self.tell_enabled_units();
            }
            if self.leaving && self.executor.serving().is_none() {
                break;
            }
        }
        self.accepting.abort();
        self.note("has ended");
    }

    fn tell_enabled_units(&mut self) {
        let Some((id, to)) = self.executor.serving().and_then(|id| Some((id, self.connections.get(&id)?))) else {
            return;
        };
        let (units, told) = (self.places.enabled_units(), self.told_units.as_ref().filter(|(over, _)| *over == id));
        let is_new = told.map_or(!units.is_empty(), |(_, told)| *told != units);
        if is_new && to.try_send(Frame::Message(harness_node::enabled_units_message(units.clone()).to_vec())).is_ok() {
            self.told_units = Some((id, units));
        }
    }

    /// Asks the cluster to stop everything that runs here, like a cluster node that shuts down [CT-7.1].
    fn leave(&mut self) {
        self.note("waits for its resources to move away");
        self.leaving = true;
        let since = self.clock.epoch() + self.clock.now();
        let request = Request::SetAttribute {
            node: None,
            name: "shutdown".to_owned(),
            value: Some(since.as_secs().to_string()),
            delay_ms: None,
            permanent: false,
        };
        self.forward(Question::cluster(request), Caller::default(), None);
    }

    fn heard(&mut self, connection: ConnectionId, heard: ConnectionEvent) {
        let now = self.clock.now();
        match heard {
            ConnectionEvent::Open(from, messages) => {
                self.note(format!("a node is connected from {}", from.ip()));
                self.connections.insert(connection, messages);
            }
            ConnectionEvent::Refused(from, why) => self.note(format!("refused {}: {why}", from.ip())),
            ConnectionEvent::Message(message) => self.executor.handle_message(now, connection, &message),
            ConnectionEvent::Answer(number, text) => {
                if let (Some(tool), Some(reply)) = (self.asked.remove(&number), reply(&text)) {
                    // The tool may have gone.
                    let _ = tool.send(reply);
                }
            }
            ConnectionEvent::Closed => {
                if self.connections.remove(&connection).is_some() {
                    self.note("the connection has ended");
                }
                self.executor.handle_closed(connection);
                if self.executor.serving().is_none() {
                    self.asked.clear();
                }
            }
        }
    }

    /// Passes a question of a tool on this host to the node that is served.
    fn ask(&mut self, ask: ToolRequest) {
        self.asked.retain(|_, reply| !reply.is_closed());
        let reply = match ask.question {
            Question::About => Reply::About(About::here(None)),
            question if question.is_for_ring() => line::refusal("a remote host is not a member of the ring"),
            _ if self.asked.len() >= MAX_OUTSTANDING => line::refusal("too many concurrent requests"),
            question => return self.forward(question, ask.caller, Some(ask.reply)),
        };
        // The tool may have gone.
        let _ = ask.reply.send(reply);
    }

    fn forward(&mut self, question: Question, caller: Caller, tool: Option<oneshot::Sender<Reply>>) {
        let number = self.next;
        self.next += 1;
        let text = match question {
            Question::Request(control::Request::Cluster(request)) => {
                serde_json::to_string(&request).expect("requests are text")
            }
            question => line::text(line::of_question(question)),
        };
        let serving = self.executor.serving().and_then(|connection| self.connections.get(&connection));
        let sent = serving.is_some_and(|to| to.try_send(Frame::Ask(number, caller, text)).is_ok());
        if let Some(tool) = tool {
            if sent {
                self.asked.insert(number, tool);
            } else {
                let _ = tool.send(line::refusal("no node of the cluster is connected"));
            }
        }
    }

    /// Logs what an agent has printed, and sends it to the node for its journal.
    fn log_transcript(&mut self, transcript: Transcript) {
        transcript.log_lines().for_each(|line| self.tell(Kind::of_transcript(&transcript), line));
        let serving = self.executor.serving().and_then(|connection| self.connections.get(&connection));
        // Most of the queue is kept for results: if one of those does not fit, the connection ends.
        if let Some(to) = serving.filter(|to| to.max_capacity() - to.capacity() < MAX_BEFORE_TRANSCRIPT) {
            let _ = to.try_send(Frame::Message(transcript_message(transcript).to_vec()));
        }
    }

    fn drain(&mut self) {
        while let Ok(transcript) = self.transcripts.try_recv() {
            self.log_transcript(transcript);
        }
        while let Some(notice) = self.executor.poll_notice() {
            self.note(notice.to_string());
        }
        while let Some(change) = self.executor.poll_inventory() {
            self.write_record(|record| record.note(&change));
        }
        while let Some(output) = self.executor.poll_output() {
            match output {
                RemoteHostOutput::Send { connection, message } => {
                    let Some(to) = self.connections.get(&connection) else { continue };
                    if to.try_send(Frame::Message(message.to_vec())).is_err() {
                        // The node does not read its messages.
                        self.connections.remove(&connection);
                        self.executor.handle_closed(connection);
                    }
                }
                RemoteHostOutput::Close { connection } => drop(self.connections.remove(&connection)),
                RemoteHostOutput::Run(call) => self.runner.start(&call),
                RemoteHostOutput::Kill { run, scope } => self.runner.kill(run, scope),
            }
        }
    }

    fn note(&mut self, text: impl Into<String>) {
        self.tell(Kind::Fault, text.into());
    }

    fn tell(&mut self, kind: Kind, text: String) {
        let line = Line { time: self.clock.now(), node: None, kind, text };
        trace_events::line(&line, trace_events::About::default());
        (self.log)(&line);
    }
}

/// Reads the node's answer to a tool.
fn reply(text: &str) -> Option<Reply> {
    match serde_json::from_str(text) {
        Ok(answer) => Some(Reply::cluster(answer)),
        Err(_) => line::reply(text.as_bytes()).ok(),
    }
}

async fn accept(listener: TcpListener, key: Key, tell: mpsc::Sender<(ConnectionId, ConnectionEvent)>) {
    let places = Arc::new(Semaphore::new(CONNECTIONS));
    let mut next: ConnectionId = 1;
    while let Ok(permit) = places.clone().acquire_owned().await {
        match listener.accept().await {
            Ok((stream, from)) => {
                let (connection, key, tell) = (next, key.clone(), tell.clone());
                next += 1;
                tokio::spawn(async move {
                    run_connection(stream, from, connection, &key, &tell).await;
                    drop(permit);
                });
            }
            // Perhaps there are no descriptors left. Some are going to be closed.
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Runs a connection, from the handshake to its end.
async fn run_connection(
    stream: TcpStream,
    from: SocketAddr,
    connection: ConnectionId,
    key: &Key,
    tell: &mpsc::Sender<(ConnectionId, ConnectionEvent)>,
) {
    let (sender, receiver, greeting) = match tokio::time::timeout(HANDSHAKE_TIMEOUT, admit(stream, key)).await {
        Ok(Ok(admitted)) => admitted,
        Ok(Err(Some(why))) => {
            let _ = tell.send((connection, ConnectionEvent::Refused(from, why))).await;
            return;
        }
        Ok(Err(None)) | Err(_) => return,
    };
    let (messages, to_send) = mpsc::channel(super::MAX_UNSENT_MESSAGES);
    let _ = tell.send((connection, ConnectionEvent::Open(from, messages))).await;
    for message in greeting {
        let _ = tell.send((connection, ConnectionEvent::Message(message))).await;
    }
    let send_and_linger = async {
        send_all(sender, to_send).await;
        tokio::time::sleep(LINGER).await;
    };
    tokio::select! {
        () = send_and_linger => {}
        () = receive_all(connection, receiver, tell) => {}
    }
    let _ = tell.send((connection, ConnectionEvent::Closed)).await;
}

/// Makes the handshake, and reads the node's greeting: its hello and its introduction. A hello takes the host over, so
/// the executor must not get that of a node that is refused.
///
/// # Errors
/// The reason for a refusal; `None` if the connection has failed.
async fn admit(stream: TcpStream, key: &Key) -> Result<(Sender, Receiver, Vec<Vec<u8>>), Option<String>> {
    let (sender, mut receiver) = channel::accept(stream, key).await.map_err(|error| match error {
        HandshakeError::OtherKey => Some("it has a different key".to_owned()),
        HandshakeError::Outdated => Some(Outdated::new("it").to_string()),
        _ => None,
    })?;
    let (mut reader, mut greeting) = (RemoteExecutor::new(Duration::ZERO, Duration::ZERO), Vec::new());
    while greeting.len() < 2 {
        let frame = Frame::decode(&receiver.receive().await.map_err(|_| None)?);
        let Some(Frame::Message(message)) = frame else { return Err(None) };
        reader.handle_message(Duration::ZERO, 0, &message);
        greeting.push(message);
    }
    let node = reader.node().ok_or_else(|| "it has not introduced itself".to_owned())?;
    let name = node.node.as_deref().unwrap_or("it").escape_debug();
    Outdated::check(name, &node.release).map_err(|outdated| outdated.to_string())?;
    Ok((sender, receiver, greeting))
}

async fn receive_all(
    connection: ConnectionId,
    mut receiver: Receiver,
    tell: &mpsc::Sender<(ConnectionId, ConnectionEvent)>,
) {
    while let Ok(bytes) = receiver.receive().await {
        let heard = match Frame::decode(&bytes) {
            Some(Frame::Message(message)) => ConnectionEvent::Message(message),
            Some(Frame::Answer(number, text)) => ConnectionEvent::Answer(number, text),
            // Passed on as an empty message, so that the executor reports one that it cannot read.
            Some(Frame::Ask(..)) | None => ConnectionEvent::Message(Vec::new()),
        };
        if tell.send((connection, heard)).await.is_err() {
            return;
        }
    }
}

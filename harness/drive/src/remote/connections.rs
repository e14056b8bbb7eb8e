//! A node's end of its connections to remote hosts. Each connection has a task of its own, whose events wait until the
//! node takes them. A host that does not read its messages is disconnected.

use super::channel::{self, HandshakeError, Key, Receiver};
use super::{Frame, MAX_UNSENT_MESSAGES, send_all};
use crate::Outdated;
use crate::cluster::{Answer, Request};
use crate::control::{self, Question, Reply, line};
use crate::node::ToolRequest;
use crate::pacemaker::NodeHandle;
use bytes::Bytes;
use harness_node::{Caller, RemoteEvent, RemoteOutput};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;

/// The most events that wait for the node.
const QUEUE_CAPACITY: usize = 256;
/// How long an attempt to connect may take. The controller gives up after the same time [CT-7.8].
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How many questions of one host's tools are answered at the same time.
const QUESTIONS: usize = 16;
/// The answer to a question of a host's tool that cannot be read.
const NOT_UNDERSTOOD: &str = "not understood";

/// All connections of a node.
pub(crate) struct Connections {
    key: Option<Key>,
    node: NodeHandle,
    open: BTreeMap<String, Open>,
    events: mpsc::Receiver<Report>,
    tell: mpsc::Sender<Report>,
    next: u64,
    /// Connections that were given up, which the node has yet to be told.
    broken: VecDeque<String>,
    /// Lines for the log, in order.
    notes: Vec<String>,
}

struct Open {
    number: u64,
    messages: mpsc::Sender<Frame>,
    task: AbortHandle,
}

struct Report {
    remote: String,
    number: u64,
    event: RemoteEvent,
    /// A line about it for the log.
    note: Option<String>,
}

impl Connections {
    /// Begins without connections. Without a key none can be made. Questions of tools on the hosts go to `node`.
    pub(crate) fn new(key: Option<Key>, node: NodeHandle) -> Connections {
        let (tell, events) = mpsc::channel(QUEUE_CAPACITY);
        Connections {
            key,
            node,
            open: BTreeMap::new(),
            events,
            tell,
            next: 1,
            broken: VecDeque::new(),
            notes: Vec::new(),
        }
    }

    /// False if the key is of no use for TLS. A missing file may yet be installed.
    #[cfg(feature = "pacemaker-remote")]
    pub(crate) async fn can_reach_pacemaker_remote(&self) -> bool {
        let Some(key) = &self.key else { return false };
        match key.file_content().await {
            Ok(content) => content.is_some_and(|secret| secret.len() <= super::LONGEST_TLS_KEY),
            Err(_) => true,
        }
    }

    /// Carries out what the node wants for a connection. Needs a tokio runtime.
    pub(crate) fn carry_out(&mut self, remote: &str, output: RemoteOutput) {
        match output {
            RemoteOutput::Connect { address, port } => self.connect(remote, address, port),
            // Messages that were sent before still go out.
            RemoteOutput::Disconnect => drop(self.open.remove(remote)),
            RemoteOutput::Send(message) => {
                let Some(open) = self.open.get(remote) else { return };
                // A task that has ended reports that itself, after the host's last messages. If one of those announces a
                // takeover, the end is no failure.
                if let Err(TrySendError::Full(_)) = open.messages.try_send(Frame::Message(message.to_vec())) {
                    // The host does not read its messages.
                    open.task.abort();
                    self.open.remove(remote);
                    self.broken.push_back(remote.to_owned());
                }
            }
        }
    }

    fn connect(&mut self, remote: &str, address: String, port: u16) {
        let number = self.next;
        self.next += 1;
        let (messages, to_send) = mpsc::channel(MAX_UNSENT_MESSAGES);
        let line = Reporter { remote: remote.to_owned(), number, tell: self.tell.clone() };
        let task = tokio::spawn(run_connection(
            line,
            address,
            port,
            self.key.clone(),
            self.node.clone(),
            messages.clone().downgrade(),
            to_send,
        ));
        self.open.insert(remote.to_owned(), Open { number, messages, task: task.abort_handle() });
    }

    /// The next event of a connection that the node still wants.
    pub(crate) async fn next(&mut self) -> (String, RemoteEvent) {
        if let Some(remote) = self.broken.pop_front() {
            return (remote, RemoteEvent::Closed);
        }
        loop {
            let report = self.events.recv().await.expect("a sender is kept");
            self.notes.extend(report.note);
            // A late event of an earlier connection to the same host must not be attributed to this one.
            let current = self.open.get(&report.remote).is_some_and(|open| open.number == report.number);
            if current {
                if matches!(report.event, RemoteEvent::Closed | RemoteEvent::Refused { .. }) {
                    self.open.remove(&report.remote);
                }
                return (report.remote, report.event);
            }
        }
    }

    /// Lines for the log since the last call.
    pub(crate) fn take_notes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notes)
    }
}

/// Takes the events of one connection's task.
pub(super) struct Reporter {
    pub(super) remote: String,
    number: u64,
    tell: mpsc::Sender<Report>,
}

impl Reporter {
    /// Reports a failure that another attempt would not mend.
    pub(super) async fn refused(&self, why: &str) {
        let note = format!("remote host {} is not connected: {why}", self.remote);
        self.tell_why(RemoteEvent::Refused { bad_key: true }, Some(note)).await;
    }

    pub(super) async fn tell(&self, event: RemoteEvent) {
        self.tell_why(event, None).await;
    }

    pub(super) async fn tell_why(&self, event: RemoteEvent, note: Option<String>) {
        let report = Report { remote: self.remote.clone(), number: self.number, event, note };
        // An error means that the node has ended.
        let _ = self.tell.send(report).await;
    }
}

/// Runs a connection, from the attempt to its end.
async fn run_connection(
    line: Reporter,
    address: String,
    port: u16,
    key: Option<Key>,
    node: NodeHandle,
    answers: mpsc::WeakSender<Frame>,
    to_send: mpsc::Receiver<Frame>,
) {
    let Some(key) = key else { return line.refused("this node has no key for remote hosts").await };
    let attempt = async { channel::connect(crate::threads::connect(address.clone(), port).await?, &key).await };
    let (sender, receiver) = match tokio::time::timeout(CONNECT_TIMEOUT, attempt).await {
        Ok(Ok(halves)) => halves,
        Ok(Err(HandshakeError::OtherKey)) => return line.refused("it has a different key than this node").await,
        Ok(Err(HandshakeError::Outdated)) => return line.refused(&Outdated::new("it").to_string()).await,
        Ok(Err(HandshakeError::NoKey(error))) => {
            let why = format!("nodes and remote hosts need the same key file, but there is none here: {error}");
            return line.refused(&why).await;
        }
        #[cfg(feature = "pacemaker-remote")]
        Ok(Err(HandshakeError::Tls)) => {
            return super::pacemaker::run(&line, (address, port), &key, node, to_send).await;
        }
        #[cfg(not(feature = "pacemaker-remote"))]
        Ok(Err(HandshakeError::Tls)) => {
            let why = "it is not `metronome remote`. For pacemaker-remoted, use the packages or a build with the \
                       feature pacemaker-remote";
            return line.refused(why).await;
        }
        Ok(Err(HandshakeError::Io(_))) | Err(_) => return line.tell(RemoteEvent::Refused { bad_key: false }).await,
    };
    line.tell(RemoteEvent::Connected).await;
    tokio::select! {
        () = send_all(sender, to_send) => {}
        () = receive_all(&line, receiver, node.requests, answers) => {}
    }
    line.tell(RemoteEvent::Closed).await;
}

async fn receive_all(
    line: &Reporter,
    mut receiver: Receiver,
    requests: mpsc::Sender<ToolRequest>,
    answers: mpsc::WeakSender<Frame>,
) {
    let places = Arc::new(Semaphore::new(QUESTIONS));
    while let Ok(bytes) = receiver.receive().await {
        match Frame::decode(&bytes) {
            Some(Frame::Message(message)) => line.tell(RemoteEvent::Message(Bytes::from(message))).await,
            Some(Frame::Ask(number, caller, question)) => {
                let Ok(permit) = places.clone().acquire_owned().await else { return };
                let (remote, requests, answers) = (line.remote.clone(), requests.clone(), answers.clone());
                tokio::spawn(async move {
                    let text = answer(&remote, caller, &question, &requests).await;
                    if let Some(answers) = answers.upgrade() {
                        let _ = answers.send(Frame::Answer(number, text)).await;
                    }
                    drop(permit);
                });
            }
            // Passed on as an empty message, so that the node reports one that it cannot read.
            Some(Frame::Answer(..)) | None => line.tell(RemoteEvent::Message(Bytes::new())).await,
        }
    }
}

/// Answers a tool on a remote host, as if it ran on a node of that name, but with the rights of that host. Requests
/// and answers of format 1 are sent without the frame of their line.
async fn answer(remote: &str, caller: Caller, text: &str, requests: &mpsc::Sender<ToolRequest>) -> String {
    let question = match serde_json::from_str(text) {
        Ok(Request::Leave) => return refused("a remote host cannot request to leave the cluster"),
        Ok(request) => Question::cluster(request),
        Err(_) => match line::question(text.as_bytes()) {
            Ok(Question::Request(_)) => return refused(NOT_UNDERSTOOD),
            Ok(Question::Admin { .. }) => return refused("Permission denied: only root on a member may do this"),
            Ok(question) => question,
            Err(reply @ Reply::Unknown { .. }) => return line::text(line::of_reply(reply)),
            Err(_) => return refused(NOT_UNDERSTOOD),
        },
    };
    let (reply, replied) = oneshot::channel();
    if requests.send(ToolRequest { question, caller, host: Some(remote.to_owned()), reply }).await.is_err() {
        return refused("the node has ended");
    }
    match replied.await {
        Ok(Reply::Answer(control::Answer::Cluster(Answer::Status(mut report)))) => {
            report.name = remote.to_owned();
            plain(&Answer::Status(report))
        }
        Ok(Reply::Answer(control::Answer::Cluster(answer))) => plain(&answer),
        Ok(Reply::Answer(_)) | Err(_) => refused("try again"),
        Ok(reply) => line::text(line::of_reply(reply)),
    }
}

fn plain(answer: &Answer) -> String {
    serde_json::to_string(answer).expect("answers are text")
}

fn refused(reason: &str) -> String {
    plain(&Answer::Refused { reason: reason.to_owned() })
}

//! Serves the programs on a host, whose connections to Pacemaker's local sockets its daemon forwards [PP-18.6]. As on a
//! node, each connection has a thread, so that a large CIB is not parsed in the node's loop.

use crate::cluster::Request;
use crate::control::Question;
use crate::pacemaker::codec::{Output, Service, Session, View};
use crate::pacemaker::{NodeHandle, ToNode, ended, next_refresh};
use crate::{priority, threads};
use cib_core::acl::UNKNOWN_GROUPS;
use cib_core::xml::{Document, Limits};
use harness_node::Caller;
use harness_node::pacemaker_remote::{FromProgram, IpcRequest, ToProgram};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// The most connections of one host's programs.
const CONNECTIONS: usize = 256;
/// The most requests that wait on one connection, and the most answers that wait for one host.
const QUEUE_CAPACITY: usize = 16;

/// A message for the program with this session id.
type Answer = (String, ToProgram);

/// All programs of one host.
pub(super) struct Programs {
    host: Host,
    sessions: BTreeMap<String, mpsc::Sender<IpcRequest>>,
    permits: Arc<Semaphore>,
    answers: mpsc::Receiver<Answer>,
    shutdown: JoinSet<io::Result<()>>,
}

#[derive(Clone)]
struct Host {
    name: String,
    node: NodeHandle,
    answers: mpsc::Sender<Answer>,
}

impl Programs {
    pub(super) fn new(remote: &str, node: NodeHandle) -> Programs {
        let (sender, answers) = mpsc::channel(QUEUE_CAPACITY);
        let node = NodeHandle { host: Some(remote.to_owned()), ..node };
        let host = Host { name: remote.to_owned(), node, answers: sender };
        let permits = Arc::new(Semaphore::new(CONNECTIONS));
        Programs { host, sessions: BTreeMap::new(), permits, answers, shutdown: JoinSet::new() }
    }

    /// After an error, the program has to be disconnected.
    pub(super) fn handle(&mut self, session: &str, event: FromProgram) -> io::Result<()> {
        let Some(requests) = self.sessions.remove(session) else {
            return if let FromProgram::Opened(socket) = event { self.open(session, &socket) } else { Ok(()) };
        };
        if let FromProgram::Request(request) = event {
            requests.try_send(request).map_err(ended)?;
            self.sessions.insert(session.to_owned(), requests);
        }
        Ok(())
    }

    pub(super) async fn next(&mut self) -> Option<Answer> {
        self.answers.recv().await
    }

    /// Asks the cluster to stop everything on the host [CT-7.1].
    pub(super) fn request_shutdown(&mut self) {
        let Host { name, node, .. } = self.host.clone();
        self.shutdown = JoinSet::new();
        self.shutdown.spawn(async move {
            let request = Request::SetAttribute {
                node: Some(name),
                name: "shutdown".to_owned(),
                value: Some(node.view().await?.time.to_string()),
                delay_ms: None,
                permanent: false,
            };
            let question = Question::cluster(request);
            node.ask(&question, &Caller::default(), std::future::pending()).await.map(drop)
        });
    }

    fn open(&mut self, id: &str, socket: &str) -> io::Result<()> {
        // The supervisor's socket would let a program on the host stop this node.
        let is_meant = |service: &Service| service.name() == socket && *service != Service::Supervisor;
        let service = Service::ALL.into_iter().find(is_meant).ok_or(ErrorKind::Unsupported)?;
        let permit = self.permits.clone().try_acquire_owned().map_err(io::Error::other)?;
        let (sender, requests) = mpsc::channel(QUEUE_CAPACITY);
        let (host, session) = (self.host.clone(), id.to_owned());
        threads::spawn(service.name(), move || {
            priority::ordinary();
            host.serve(service, session, requests);
            drop(permit);
        })?;
        self.sessions.retain(|_, requests| !requests.is_closed());
        self.sessions.insert(id.to_owned(), sender);
        Ok(())
    }
}

impl Host {
    /// Serves a program on the calling thread, until it or the host disconnects.
    fn serve(&self, service: Service, id: String, requests: mpsc::Receiver<IpcRequest>) {
        let run = self.answer_all(Session::forwarded(service), &id, requests);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        if let Err(error) = runtime.and_then(|runtime| runtime.block_on(run))
            && self.answers.blocking_send((id, ToProgram::Close)).is_ok()
        {
            let line = format!("a program on {} is disconnected from {}: {error}", self.name, service.name());
            // The node may have ended.
            let _ = self.node.messages.blocking_send(ToNode::Log(line));
        }
    }

    async fn answer_all(
        &self,
        mut session: Session,
        id: &str,
        mut requests: mpsc::Receiver<IpcRequest>,
    ) -> io::Result<()> {
        let Some(mut last) = requests.recv().await else { return Ok(()) };
        // The daemon does not say which groups its user is in.
        let caller = Caller { user: Some(last.user.clone()), groups: vec![UNKNOWN_GROUPS.to_owned()] };
        let mut is_request = true;
        loop {
            let (view, begun) = (self.view().await?, Instant::now());
            let question = match is_request {
                true => session.handle_forwarded(&last, view).map_err(io::Error::other)?,
                false => session.refresh(&view),
            };
            if let Some(question) = question {
                let reply = self.node.ask(&question, &caller, self.answers.closed()).await?;
                session.handle_reply(reply).map_err(io::Error::other)?;
            }
            while let Some(Output::Forward(request, xml)) = session.poll_output() {
                let xml = Document::parse_with(&xml, &Limits::file()).map_err(io::Error::other)?;
                self.answers.send((id.to_owned(), ToProgram::Message(request, xml.into()))).await.map_err(ended)?;
            }
            tokio::select! {
                request = requests.recv() => match request {
                    Some(request) => (last, is_request) = (request, true),
                    None => return Ok(()),
                },
                () = sleep_until(next_refresh(begun)), if session.is_subscribed() => is_request = false,
            }
        }
    }

    async fn view(&self) -> io::Result<View> {
        Ok(View { remote: Some(self.name.clone()), ..self.node.view().await? })
    }
}

//! Accepts clients, and gives each a thread, so that one with a large CIB to compress does not delay sbd.

use super::NodeHandle;
use super::codec::{Service, View};
use super::connection::{self, Client};
use crate::node::ToolRequest;
use crate::users::{self, RingUsers};
use crate::{ipc, priority, threads};
use harness_node::sbd::Phase;
use rustix::process::{Resource, getrlimit};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use totem_core::ipc::{HELLO, Refusal, is_hello, welcome};

/// The most connections of root. Each has 3 MiB of shared memory.
const CONNECTIONS: u64 = 256;
/// The descriptors of a connection: its stream, six files, and those of its runtime.
const DESCRIPTORS: u64 = 11;
/// How long a client may take for its first bytes.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// From a connection to the node's loop.
pub(crate) enum ToNode {
    /// Every request begins with this, so a node that hangs answers none.
    View(oneshot::Sender<View>),
    SbdKnows(Phase),
    Log(String),
}

/// The node's end of its own sockets, and of those that remote hosts forward.
pub(crate) struct Sockets {
    pub(crate) node: NodeHandle,
    messages: mpsc::Receiver<ToNode>,
    listeners: JoinSet<()>,
}

#[derive(Clone)]
struct Listener {
    service: Service,
    node: NodeHandle,
    /// Root has connections of its own, so that no other user can keep out sbd or the DLM.
    of_root: Arc<Semaphore>,
    of_others: Arc<Semaphore>,
}

impl Sockets {
    pub(crate) fn new(requests: mpsc::Sender<ToolRequest>) -> Sockets {
        let (sender, messages) = mpsc::channel(64);
        Sockets { node: NodeHandle { requests, messages: sender, host: None }, messages, listeners: JoinSet::new() }
    }

    /// Opens all sockets or none. Needs a tokio runtime.
    pub(crate) fn open(&mut self) -> io::Result<()> {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let connections = CONNECTIONS.min(files / 3 / DESCRIPTORS) as usize;
        let [of_root, of_others] = [connections, connections / 4].map(|count| Arc::new(Semaphore::new(count)));
        let mut tasks = JoinSet::new();
        let common = Listener { service: Service::Cib, node: self.node.clone(), of_root, of_others };
        for service in Service::ALL {
            let socket = UnixListener::from_std(ipc::listen(service.name())?)?;
            tasks.spawn(Listener { service, ..common.clone() }.accept(socket));
        }
        self.listeners = tasks;
        Ok(())
    }

    pub(crate) async fn next(&mut self) -> Option<ToNode> {
        self.messages.recv().await
    }
}

impl Listener {
    async fn accept(self, socket: UnixListener) {
        loop {
            match socket.accept().await {
                // An error concerns only that client, which sees its connection end.
                Ok((stream, _)) => drop(tokio::spawn(self.clone().admit(stream))),
                // Perhaps there are no descriptors left. Some are going to be closed.
                Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
            tokio::task::yield_now().await;
        }
    }

    async fn admit(self, mut stream: UnixStream) -> io::Result<()> {
        let Listener { service, node, of_root, of_others } = self;
        if node.requests.is_closed() {
            return Ok(());
        }
        let permits = if users::is_owner(&stream) { of_root } else { of_others };
        let permit = permits.try_acquire_owned().map_err(io::Error::other)?;
        let mut hello = [0; HELLO];
        tokio::time::timeout(HELLO_TIMEOUT, stream.read_exact(&mut hello)).await??;
        // An abstract socket has no permissions (unix(7)), so the group is checked here.
        let permissions = users::permissions(&stream, &RingUsers::without_permissions()).await?;
        if !permissions.cluster || !is_hello(&hello) {
            return stream.write_all(&welcome(Err(Refusal::Access))).await;
        }
        let client = Client { service, peer: stream.peer_cred()?, caller: permissions.caller, node };
        let stream = stream.into_std()?;
        let serve = move || {
            priority::ordinary();
            connection::serve(&client, stream);
            drop(permit);
        };
        threads::spawn(service.name(), serve).map(drop)
    }
}

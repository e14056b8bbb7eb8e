//! The control socket of a node, on the tokio runtime. Each tool has a task of its own that reads its requests and
//! waits for the answers, so a slow tool or a slow answer delays no other tool.

use crate::control::line::{self, Lines};
use crate::control::{self, Answer, Event, Question, Reply, Request};
use crate::users::{self, Permissions, RingUsers};
use harness_node::Caller;
use std::io;
use std::os::unix::net::UnixListener as StdListener;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, broadcast, mpsc, oneshot};
use totem_core::config::Config;

/// The most tools that can be connected at once, not counting those that watch.
const MAX_TOOLS: usize = 256;
/// How many of these can belong to users other than root, so that agents on this machine can always connect.
const MAX_UNPRIVILEGED: usize = 32;
/// The most tools that can watch.
const MAX_WATCHERS: usize = 128;
/// How many tools at a time are told that the connection limit is reached, and how long each has to read it.
const MAX_REJECTING: usize = 64;
const REJECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The most requests that wait for the node.
const QUEUE_CAPACITY: usize = 64;
/// How many events a tool that watches may be behind before it is disconnected.
const LAG: usize = 1024;
/// Bytes that are read at a time.
const CHUNK: usize = 64 * 1024;

/// A socket that tools connect to. It is removed when this is dropped.
#[derive(Debug)]
pub struct Listener {
    listener: StdListener,
    path: PathBuf,
    ring_users: RingUsers,
}

impl Listener {
    /// Listens at `path`, for the owner and the members of the group `haclient`. Replaces a socket that a dead node has
    /// left there.
    ///
    /// # Errors
    /// If the socket cannot be made.
    pub fn open(path: impl Into<PathBuf>) -> io::Result<Listener> {
        let path = path.into();
        let listener = control::listen(&path)?;
        users::admit_group(&path)?;
        Ok(Listener { listener, path, ring_users: RingUsers::default() })
    }

    pub(crate) fn agents_directory(&self) -> PathBuf {
        crate::supervisor::agents_directory(&self.path)
    }

    /// What the last process with this socket has recorded.
    pub(crate) fn record(&self) -> crate::supervisor::Record {
        crate::supervisor::Record::read(&self.path, false)
    }

    /// Also admits the users and groups in the `uidgid` sections of the configuration. They may use everything of the
    /// ring, and nothing of the cluster above it.
    ///
    /// # Errors
    /// If the permissions of the socket cannot be changed.
    pub fn with_ring_users(mut self, config: &Config) -> io::Result<Listener> {
        self.ring_users = RingUsers::of(config);
        if self.ring_users.is_open() {
            users::admit_all(&self.path)?;
        }
        Ok(self)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // Another node may already have put its own socket there. Then this fails, or removes its name, and tools try
        // again.
        let _ = std::fs::remove_file(&self.path);
    }
}

/// A question of a tool, and where its reply goes.
pub(crate) struct ToolRequest {
    pub(crate) question: Question,
    /// The user who asks.
    pub(crate) caller: Caller,
    /// The remote host over whose connection the question has come.
    pub(crate) host: Option<String>,
    pub(crate) reply: oneshot::Sender<Reply>,
}

/// The node's side of the control socket.
pub(crate) struct ControlServer {
    requests: mpsc::Receiver<ToolRequest>,
    sender: mpsc::Sender<ToolRequest>,
    events: broadcast::Sender<Event>,
    ring_users: Arc<RwLock<RingUsers>>,
    listener: Option<Listener>,
}

impl ControlServer {
    /// Begins to accept tools; without a listener there are none. Needs a tokio runtime.
    ///
    /// # Errors
    /// If the runtime does not take the socket.
    pub(crate) fn open(listener: Option<Listener>) -> io::Result<ControlServer> {
        let (requests, received) = mpsc::channel(QUEUE_CAPACITY);
        let (events, _) = broadcast::channel(LAG);
        let ring_users = Arc::new(RwLock::new(RingUsers::default()));
        if let Some(listener) = &listener {
            *ring_users.write().unwrap_or_else(PoisonError::into_inner) = listener.ring_users.clone();
            let socket = UnixListener::from_std(listener.listener.try_clone()?)?;
            tokio::spawn(accept(socket, ring_users.clone(), requests.clone(), events.clone()));
        }
        Ok(ControlServer { requests: received, sender: requests, events, ring_users, listener })
    }

    /// Takes over `uidgid` sections that were read again. They count for tools that connect from now on.
    ///
    /// # Errors
    /// If the permissions of the socket cannot be changed.
    pub(crate) fn admit(&self, config: &Config) -> io::Result<()> {
        let is_open = {
            // The rules have to be in place before the socket is opened to more users.
            let mut present = self.ring_users.write().unwrap_or_else(PoisonError::into_inner);
            present.replace(RingUsers::of(config));
            present.is_open()
        };
        match &self.listener {
            Some(listener) if is_open => users::admit_all(&listener.path),
            _ => Ok(()),
        }
    }

    /// Lets other parts of the driver pass on questions, too.
    pub(crate) fn requests(&self) -> mpsc::Sender<ToolRequest> {
        self.sender.clone()
    }

    /// Takes no more questions.
    pub(super) fn close(&mut self) {
        self.requests.close();
    }

    /// The next question.
    pub(crate) async fn next(&mut self) -> Option<ToolRequest> {
        self.requests.recv().await
    }

    /// Sends events to all tools that watch.
    pub(super) fn events(&self) -> broadcast::Sender<Event> {
        self.events.clone()
    }
}

/// Limits the number of tools. One over the limit is told at once, because if it just waited, the node would seem
/// to hang.
struct Limits {
    tools: Arc<Semaphore>,
    unprivileged: Arc<Semaphore>,
    watchers: Arc<Semaphore>,
    rejecting: Arc<Semaphore>,
}

/// The permits that a connected tool holds.
struct Permits {
    _tool: OwnedSemaphorePermit,
    _unprivileged: Option<OwnedSemaphorePermit>,
}

impl Limits {
    fn permit(&self, stream: &UnixStream) -> Option<Permits> {
        let unprivileged = match users::is_owner(stream) {
            true => None,
            false => Some(self.unprivileged.clone().try_acquire_owned().ok()?),
        };
        Some(Permits { _tool: self.tools.clone().try_acquire_owned().ok()?, _unprivileged: unprivileged })
    }
}

async fn accept(
    socket: UnixListener,
    ring_users: Arc<RwLock<RingUsers>>,
    requests: mpsc::Sender<ToolRequest>,
    events: broadcast::Sender<Event>,
) {
    let semaphore = |count| Arc::new(Semaphore::new(count));
    let limits = Limits {
        tools: semaphore(MAX_TOOLS),
        unprivileged: semaphore(MAX_UNPRIVILEGED),
        watchers: semaphore(MAX_WATCHERS),
        rejecting: semaphore(MAX_REJECTING),
    };
    loop {
        match socket.accept().await {
            Ok((stream, _)) => match limits.permit(&stream) {
                permit @ Some(_) => {
                    let (requests, events, watchers) = (requests.clone(), events.clone(), limits.watchers.clone());
                    let ring_users = ring_users.read().unwrap_or_else(PoisonError::into_inner).clone();
                    tokio::spawn(async move {
                        // An error means that the tool has gone, which concerns only its own connection.
                        if let Ok(permissions) = users::permissions(&stream, &ring_users).await {
                            let (input, output) = stream.into_split();
                            let tool =
                                Tool { input, output, permissions, requests, events, permit, watchers, watch: None };
                            let _ = tool.serve().await;
                        }
                    });
                }
                None => reject(stream, &limits.rejecting),
            },
            // Perhaps there are no descriptors left. Some are going to be closed.
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

/// Tells a tool that the connection limit is reached, and waits a little until it has read that, since it may still be
/// writing its request.
fn reject(mut stream: UnixStream, semaphore: &Arc<Semaphore>) {
    let Ok(permit) = semaphore.clone().try_acquire_owned() else { return };
    tokio::spawn(async move {
        let rejection = async {
            stream.write_all(&line::of_reply(line::refusal(line::TOO_MANY))).await?;
            while stream.read(&mut [0; 4096]).await? > 0 {}
            io::Result::Ok(())
        };
        let _ = tokio::time::timeout(REJECT_TIMEOUT, rejection).await;
        drop(permit);
    });
}

struct Tool {
    input: OwnedReadHalf,
    output: OwnedWriteHalf,
    permissions: Permissions,
    requests: mpsc::Sender<ToolRequest>,
    events: broadcast::Sender<Event>,
    /// Its connection permits, until it watches.
    permit: Option<Permits>,
    watchers: Arc<Semaphore>,
    watch: Option<(broadcast::Receiver<Event>, OwnedSemaphorePermit)>,
}

/// Why a tool's task has woken up.
enum Wake {
    Read(usize),
    Event(Event),
}

impl Tool {
    async fn serve(mut self) -> io::Result<()> {
        let mut lines = Lines::default();
        let mut chunk = vec![0; CHUNK];
        loop {
            match self.wake(&mut chunk).await? {
                Wake::Event(event) => self.write(Reply::Answer(Answer::Event(event))).await?,
                Wake::Read(0) => return Ok(()),
                Wake::Read(length) => {
                    for question in lines.take(&chunk[..length]) {
                        let reply = match question {
                            Ok(question) => self.ask(question).await,
                            Err(reply) => reply,
                        };
                        self.write(reply).await?;
                    }
                }
            }
        }
    }

    /// Waits for a request to read, or an event to send.
    async fn wake(&mut self, chunk: &mut [u8]) -> io::Result<Wake> {
        let watch = async {
            match &mut self.watch {
                Some((events, _)) => events.recv().await.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe)),
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            read = self.input.read(chunk) => read.map(Wake::Read),
            event = watch => event.map(Wake::Event),
        }
    }

    async fn ask(&mut self, question: Question) -> Reply {
        // Corosync's `CS_ERR_ACCESS`. Some users may use the cluster but not the ring, and some the other way round.
        const NO_ACCESS: Reply = Reply::Answer(Answer::Error(11));
        match &question {
            Question::About => {}
            _ if question.is_for_ring() && self.permissions.ring => {}
            _ if question.is_for_ring() => return NO_ACCESS,
            _ if !self.permissions.cluster => return line::refusal("Permission denied"),
            _ => {}
        }
        if question == Question::Request(Request::Watch) {
            return self.begin_to_watch();
        }
        let (reply, replied) = oneshot::channel();
        // The node has ended. This is Corosync's error for "the library is not connected".
        const GONE: Reply = Reply::Answer(Answer::Error(2));
        match self
            .requests
            .send(ToolRequest { question, caller: self.permissions.caller.clone(), host: None, reply })
            .await
        {
            Ok(()) => replied.await.unwrap_or(GONE),
            Err(_) => GONE,
        }
    }

    /// A tool may watch for months, so it releases its connection permits.
    fn begin_to_watch(&mut self) -> Reply {
        if self.watch.is_none() {
            let Ok(permit) = self.watchers.clone().try_acquire_owned() else { return line::refusal(line::TOO_MANY) };
            self.watch = Some((self.events.subscribe(), permit));
            self.permit = None;
        }
        Reply::Answer(Answer::Ok)
    }

    async fn write(&mut self, reply: Reply) -> io::Result<()> {
        self.output.write_all(&line::of_reply(reply)).await
    }
}

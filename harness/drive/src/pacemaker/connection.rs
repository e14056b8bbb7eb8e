//! Carries the messages of one client between its shared memory, its [`Session`] and the node.

use super::ToNode;
use super::codec::{Output, Service, Session, View};
use crate::control::{self, Question, Reply};
use crate::ipc::{Owner, Rings, SHARED_MEMORY};
use crate::node::ToolRequest;
use harness_node::Asker;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream as StdStream;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::net::unix::UCred;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

/// The shortest time between two notifications.
const REFRESH: Duration = Duration::from_millis(200);
/// How often to check whether a client has freed space or has gone, or the node is no longer busy.
const RETRY: Duration = Duration::from_millis(50);

/// Who has connected, and the way to the node.
pub(super) struct Client {
    pub(super) service: Service,
    pub(super) peer: UCred,
    pub(super) caller: Asker,
    pub(super) requests: mpsc::Sender<ToolRequest>,
    pub(super) node: mpsc::Sender<ToNode>,
}

/// Serves a client on the calling thread, until it or the node ends.
pub(super) fn serve(client: &Client, stream: StdStream) {
    let pid = client.peer.pid().unwrap_or(0).unsigned_abs();
    let run = async {
        let owner = Owner { uid: client.peer.uid(), gid: client.peer.gid() };
        let (rings, welcome) = Rings::create(SHARED_MEMORY.as_ref(), client.service.name(), owner)?;
        let mut stream = UnixStream::from_std(stream)?;
        stream.write_all(&welcome).await?;
        tokio::select! {
            end = Connection { client, stream, rings, session: Session::new(client.service, pid) }.run() => end,
            () = client.node.closed() => Ok(()),
            () = client.requests.closed(), if client.service != Service::Supervisor => Ok(()),
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    if let Err(error) = runtime.and_then(|runtime| runtime.block_on(run))
        && !matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe | ErrorKind::ConnectionReset)
    {
        let line = format!("process {pid} is disconnected from {}: {error}", client.service.name());
        // The node may have ended.
        let _ = client.node.blocking_send(ToNode::Log(line));
    }
}

struct Connection<'c> {
    client: &'c Client,
    stream: UnixStream,
    rings: Rings,
    session: Session,
}

fn ended<E>(_: E) -> io::Error {
    ErrorKind::BrokenPipe.into()
}

impl Connection<'_> {
    async fn run(mut self) -> io::Result<()> {
        let mut refresh = Instant::now();
        loop {
            tokio::select! {
                // Each byte announces one request [CI-4.3].
                announced = self.stream.read_u8() => {
                    announced?;
                    for request in self.rings.take(1)? {
                        let view = self.view().await?;
                        let question = self.session.handle_request(&request, view).map_err(io::Error::other)?;
                        self.ask(question).await?;
                    }
                }
                () = sleep_until(refresh), if self.session.is_subscribed() => {
                    let (view, begun) = (self.view().await?, Instant::now());
                    let question = self.session.refresh(&view);
                    self.ask(question).await?;
                    // With a large CIB, a subscriber takes at most a fifth of the time.
                    refresh = Instant::now() + REFRESH.max(4 * begun.elapsed());
                }
            }
            self.send().await?;
        }
    }

    async fn view(&self) -> io::Result<View> {
        let (sender, view) = oneshot::channel();
        self.client.node.send(ToNode::View(sender)).await.map_err(ended)?;
        view.await.map_err(ended)
    }

    async fn ask(&mut self, question: Option<Question>) -> io::Result<()> {
        let Some(question) = question else { return Ok(()) };
        loop {
            let (reply, replied) = oneshot::channel();
            let ask = ToolRequest { question: question.clone(), caller: self.client.caller.clone(), reply };
            self.client.requests.send(ask).await.map_err(ended)?;
            let reply = tokio::select! {
                reply = replied => reply.map_err(ended)?,
                () = self.gone() => return Err(ended(())),
            };
            if reply != Reply::Answer(control::TRY_AGAIN) {
                return self.session.handle_reply(reply).map_err(io::Error::other);
            }
            sleep(RETRY).await;
        }
    }

    /// Completes when the client has closed its stream, and no request is left in it.
    async fn gone(&self) {
        while !self.is_closed() || rustix::io::ioctl_fionread(&self.stream).is_ok_and(|bytes| bytes > 0) {
            sleep(RETRY).await;
        }
    }

    fn is_closed(&self) -> bool {
        // A write of no bytes fails with `EPIPE` then (send(2)).
        rustix::net::send(&self.stream, &[], rustix::net::SendFlags::NOSIGNAL).is_err()
    }

    /// Waits until the client has space for all outputs, so nothing piles up for one that does not read.
    async fn send(&mut self) -> io::Result<()> {
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Response(bytes) => self.rings.responses.push([&bytes, &[]]),
                Output::Event(bytes) => self.rings.events.push([&bytes, &[]]),
                Output::SbdKnows(phase) if self.client.peer.uid() == 0 => {
                    self.client.node.send(ToNode::SbdKnows(phase)).await.map_err(ended)?;
                }
                Output::SbdKnows(_) => {}
            }
            loop {
                self.rings.responses.flush()?;
                if self.rings.events.flush()? > 0 {
                    // A client that has gone may have left further requests.
                    let _ = self.stream.write_u8(0).await;
                }
                match self.rings.backlog() {
                    0 => break,
                    _ if self.is_closed() => return Err(ended(())),
                    _ => sleep(RETRY).await,
                }
            }
        }
        Ok(())
    }
}
